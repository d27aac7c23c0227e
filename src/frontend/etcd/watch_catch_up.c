/* Reads of the history for cold watchers, which the ring cannot serve. A reply serves every cold
 * watcher whose span and next revision the read covers.
 *
 * Two reads run side by side. The span read takes the watchers in turn and asks for a single span,
 * so the state machine can skip the changes of other keys. The shared read scans for all watchers,
 * from the lowest revision. A catch-up thus takes at most twice the reads of the cheaper method, and
 * a watcher that is far behind delays no other watcher. */
#include "frontend/etcd/watch_internal.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "base/search.h"

#include <stdlib.h>

enum { READ_ROWS = 2000, JSON_READ_BYTES = 8 * KIB /* JSON costs ten times more than protobuf */ };
enum { LONG_REPLY_ROWS = 2 * READ_ROWS, LONG_REPLY_BYTES = 4 * MIB };

static struct etcd_watcher *watcher_of(struct list *link)
{
    return CONTAINER_OF(link, struct etcd_watcher, link);
}

/* ---- the events of a reply ---- */

struct batch_event {
    struct watch_event *event;
    u32 order; /* in the reply */
};

struct batch {
    struct batch_event *by_key;
    struct batch_event *matches; /* room for a single watcher's events */
    u32 count, cap;
    u64 through;
};

static int compare_keys(const void *a, const void *b)
{
    const struct batch_event *x = a, *y = b;

    return str_compare(x->event->key, y->event->key);
}

static int compare_order(const void *a, const void *b)
{
    const struct batch_event *x = a, *y = b;

    return (x->order > y->order) - (x->order < y->order);
}

static void batch_init(struct batch *b, struct mvcc_events events)
{
    struct mvcc_event event;

    *b = (struct batch){.through = events.through};
    for (; mvcc_event_next(&events.events, &event); b->count++) {
        b->by_key = mem_grow(b->by_key, b->count, &b->cap, sizeof *b->by_key);
        b->by_key[b->count] = (struct batch_event){watch_event_new(&event), b->count};
    }
    if (!b->count) return;
    qsort(b->by_key, b->count, sizeof *b->by_key, compare_keys);
    b->matches = mem_zalloc_array(b->count, sizeof *b->matches);
}

static void batch_done(struct batch *b)
{
    for (u32 i = 0; i < b->count; i++) mem_free(b->by_key[i].event);
    mem_free(b->by_key);
    mem_free(b->matches);
}

/* Adds its cost to `steps`. False: the events need fragments, and nothing was sent. */
static bool serve_from_batch(struct etcd_watcher *w, struct batch *b, size_t *steps)
{
    struct mvcc_span span = w->group->span;
    u32 first, at, count = 0;
    size_t bytes = 0;

    LOWER_BOUND(first, b->count, str_compare(b->by_key[first].event->key, span.key) < 0);
    for (at = first; at < b->count && mvcc_span_contains(span, b->by_key[at].event->key); at++)
        if (b->by_key[at].event->revision >= w->next) b->matches[count++] = b->by_key[at];
    if (count) qsort(b->matches, count, sizeof *b->matches, compare_order);
    for (u32 i = 0; i < count; i++) {
        if (!watcher_add_event(w, b->matches[i].event)) {
            buf_clear(&w->watches->response);
            return false;
        }
        bytes += b->matches[i].event->bytes;
    }
    watcher_send_events(w, b->through);
    w->next = b->through + 1;
    if (MUTANT(etcd_catch_up_repeats_revision) && w->next >= w->watches->ring_from) w->next--;
    w->is_unverified = false;
    *steps += (count ? WATCH_RESPONSE_STEPS : 1) + at - first + bytes / 256;
    return true;
}

/* ---- replies ---- */

static bool covers(const struct watch_catch_up *c, const struct etcd_watcher *w, u64 through)
{
    if (w->is_unverified && w->serial > c->verifies_through) return false;
    return (!c->group || c->group == w->group) && (c->prev_kv || !w->prev_kv) &&
           c->from <= w->next && w->next <= through;
}

/* A read ends with a whole revision, so its reply can far exceed its budget. */
static bool is_long(struct mvcc_events events)
{
    struct mvcc_event event;
    u32 count = 0;

    if (reader_left(&events.events) > LONG_REPLY_BYTES) return true;
    while (count <= LONG_REPLY_ROWS && mvcc_event_next(&events.events, &event)) count++;
    return count > LONG_REPLY_ROWS;
}

static void serve_long(struct watch_catch_up *c, struct etcd_watcher *w, struct mvcc_events events)
{
    if (w->watches->long_response.watcher) {
        c->retry_at = NANOS_NEVER;
        watcher_requeue(w);
    } else {
        watcher_serve_long_history(w, events);
    }
}

/* False: the read must be repeated, as when the replica has none of the revisions yet. */
static bool serve_covered(struct etcd_watches *ws, struct watch_catch_up *c,
                          const struct mvcc_reply *reply)
{
    struct mvcc_events events;
    struct batch batch = {0};
    size_t steps = 0;

    if (mvcc_events_decode(reply->body, &events) || events.through < c->from) return false;
    bool is_long_reply = is_long(events);
    if (!is_long_reply) batch_init(&batch, events);
    LIST_EACH_SAFE(l, &ws->cold)
    {
        struct etcd_watcher *w = watcher_of(l);
        if (steps >= WATCH_TURN_STEPS) break; /* the remaining watchers get another read */
        if (!covers(c, w, events.through)) continue;
        if (watch_stream_is_writable(w->stream) &&
            (is_long_reply || !serve_from_batch(w, &batch, &steps))) {
            serve_long(c, w, events);
            break;
        }
        watcher_requeue(w);
    }
    batch_done(&batch);
    return true;
}

static void cancel_compacted(struct etcd_watches *ws, u64 compacted)
{
    LIST_EACH_SAFE(l, &ws->cold)
    {
        struct etcd_watcher *w = watcher_of(l);
        if (w->next >= compacted) continue;
        if (MUTANT(etcd_compacted_watcher_goes_on)) {
            w->next = compacted;
            watcher_requeue(w);
        } else {
            watcher_cancel(w, compacted, "");
        }
    }
}

/* A revision may be too large for this read, and yet fit the read of another watcher. */
static void cancel_refused(struct etcd_watches *ws, const struct watch_catch_up *c,
                           enum etcd_error error)
{
    LIST_EACH_SAFE(l, &ws->cold)
    {
        struct etcd_watcher *w = watcher_of(l);
        if (w->group == c->group && w->next == c->from && w->prev_kv == c->prev_kv)
            watcher_cancel(w, 0, etcd_error_status(error).message);
    }
}

static void release_group(struct etcd_watches *ws, struct watch_catch_up *c)
{
    if (c->group) watch_index_release(&ws->index, c->group);
    c->group = NULL;
}

static void on_read(struct etcd_request *r, enum etcd_error error, struct mvcc_reply *reply)
{
    struct watch_catch_up *c = CONTAINER_OF(r, struct watch_catch_up, request);
    struct etcd_watches *ws = r->endpoint->watches;

    if (!reply) c->local_until = watch_now(ws) + 4 * WATCH_READ_TIMEOUT;
    if (reply && error == ETCD_COMPACTED) {
        cancel_compacted(ws, mvcc_reply_compacted(reply));
    } else if (reply && error) {
        cancel_refused(ws, c, error);
        if (c == &ws->shared_read) c->retry_at = watch_now(ws) + WATCH_READ_TIMEOUT;
    } else if (!reply || !serve_covered(ws, c, reply)) {
        c->retry_at = watch_now(ws) + WATCH_RETRY;
        if (!list_is_empty(&ws->cold)) watcher_requeue(watcher_of(ws->cold.next));
    }
    release_group(ws, c);
}

/* ---- reads ---- */

/* Reads the next changes of `wanted`'s span, or of all keys if `wanted` has no group. A new watcher
 * must learn of every acknowledged compaction, so a watcher's first read is linearizable while
 * there is a leader. */
static void start_read(struct watch_catch_up *c, const struct etcd_watcher *wanted)
{
    struct etcd_watches *ws = wanted->watches;
    struct buf *body = etcd_body(ws->endpoint);
    struct mvcc_changes changes = {.from = wanted->next,
                                   .to = ws->head,
                                   .flags = wanted->prev_kv ? MVCC_PREVIOUS : 0,
                                   .budget = {(u32)watch_config(ws)->etcd_piece_bytes, READ_ROWS}};
    bool asks_leader = wanted->is_unverified && watch_now(ws) >= c->local_until;

    if (grpc_call_is_json(&wanted->stream->call.grpc)) changes.budget.bytes_max = JSON_READ_BYTES;
    if (wanted->group) {
        changes.span = wanted->group->span;
        c->group = watch_index_hold(&ws->index, changes.span);
    }
    mvcc_encode_changes(&changes, body);
    c->from = wanted->next;
    c->prev_kv = wanted->prev_kv;
    c->verifies_through = wanted->is_unverified ? ws->last_serial : 0;
    c->request.level = asks_leader ? ETCD_LINEARIZABLE : ETCD_SERIALIZABLE;
    c->request.deadline = watch_now(ws) + WATCH_READ_TIMEOUT;
    c->request.done = on_read;
    etcd_request_submit(ws->endpoint, &c->request, buf_str(body));
}

static void start_shared_read(struct etcd_watches *ws)
{
    struct etcd_watcher all = *watcher_of(ws->cold.next);
    bool differ = false;

    LIST_EACH(l, &ws->cold)
    {
        const struct etcd_watcher *w = watcher_of(l);
        differ |= w->group != all.group || w->next != all.next;
        if (w->group != all.group) all.group = NULL;
        all.next = u64_min(all.next, w->next);
        all.prev_kv |= w->prev_kv;
        all.is_unverified |= w->is_unverified;
    }
    if (differ)
        start_read(&ws->shared_read, &all);
    else /* the span read serves all cold watchers */
        ws->shared_read.retry_at = watch_now(ws) + WATCH_RETRY;
}

static nanos due_at(const struct watch_catch_up *c)
{
    return c->request.entry ? NANOS_NEVER : c->retry_at;
}

void watch_catch_up_turn(struct etcd_watches *ws)
{
    if (list_is_empty(&ws->cold)) return;
    if (watch_now(ws) >= due_at(&ws->span_read))
        start_read(&ws->span_read, watcher_of(ws->cold.next));
    if (watch_now(ws) >= due_at(&ws->shared_read)) start_shared_read(ws);
}

nanos watch_catch_up_deadline(const struct etcd_watches *ws)
{
    if (list_is_empty(&ws->cold)) return NANOS_NEVER;
    return u64_max(watch_now(ws), u64_min(due_at(&ws->span_read), due_at(&ws->shared_read)));
}

void watch_catch_up_resume(struct etcd_watches *ws)
{
    if (ws->span_read.retry_at == NANOS_NEVER) ws->span_read.retry_at = 0;
    if (ws->shared_read.retry_at == NANOS_NEVER) ws->shared_read.retry_at = 0;
}

void watch_catch_up_stop(struct etcd_watches *ws)
{
    etcd_request_cancel(&ws->span_read.request);
    etcd_request_cancel(&ws->shared_read.request);
    release_group(ws, &ws->span_read);
    release_group(ws, &ws->shared_read);
}
