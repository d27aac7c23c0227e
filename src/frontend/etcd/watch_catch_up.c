/* Reads of the history for cold watchers, which the ring cannot serve. A reply serves every cold
 * watcher whose span and next revision the read covers.
 *
 * Two reads run side by side. The span read takes the watchers in turn and asks for a single span,
 * so the state machine can skip the changes of other keys. The shared read scans for all watchers,
 * from the lowest revision. A catch-up thus takes at most twice the reads of the cheaper method, and
 * a watcher that is far behind delays no other watcher. */
#include "frontend/etcd/watch_internal.h"

#include "base/mutant.h"

enum { READ_ROWS = 2000, JSON_READ_BYTES = 8 * KIB /* JSON costs ten times more than protobuf */ };

static struct etcd_watcher *watcher_of(struct list *link)
{
    return CONTAINER_OF(link, struct etcd_watcher, link);
}

/* ---- replies ---- */

static bool covers(const struct watch_catch_up *c, const struct etcd_watcher *w)
{
    if (w->is_unverified && w->serial > c->verifies_through) return false;
    return (!c->group || c->group == w->group) && (c->prev_kv || !w->prev_kv) &&
           c->from <= w->next && w->next <= c->history.through;
}

static bool has_reply(const struct watch_catch_up *c)
{
    return c->history.through || c->history.count;
}

/* False: watchers remain for a later iteration. */
static bool serve_covered(struct etcd_watches *ws, struct watch_catch_up *c)
{
    size_t steps = 0;

    LIST_EACH_SAFE(l, &ws->cold)
    {
        struct etcd_watcher *w = watcher_of(l);
        if (!covers(c, w)) continue;
        if (steps >= WATCH_TURN_STEPS || ws->long_response.watcher) return false;
        if (watch_stream_is_writable(w->stream))
            steps += watcher_serve_from_history(w, &c->history);
        else
            watcher_requeue(w);
    }
    return ws->long_response.history != &c->history;
}

static void release_group(struct etcd_watches *ws, struct watch_catch_up *c)
{
    if (c->group) watch_index_release(&ws->index, c->group);
    c->group = NULL;
}

static void use_reply(struct etcd_watches *ws, struct watch_catch_up *c)
{
    if (c->history.unread.len || (c->history.through && !serve_covered(ws, c))) return;
    watch_history_free_batch(&c->history);
    release_group(ws, c);
}

/* False: the read must be repeated, as when the replica has none of the revisions yet. */
static bool take_reply(struct etcd_watches *ws, struct watch_catch_up *c,
                       const struct mvcc_reply *reply)
{
    struct mvcc_events events;

    if (mvcc_events_decode(reply->body, &events) || events.through < c->from) return false;
    watch_history_begin(&c->history, ws, events);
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
    } else if (!reply || !take_reply(ws, c, reply)) {
        c->retry_at = watch_now(ws) + WATCH_RETRY;
        if (!list_is_empty(&ws->cold)) watcher_requeue(watcher_of(ws->cold.next));
    }
    use_reply(ws, c);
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

static nanos due_at(const struct etcd_watches *ws, const struct watch_catch_up *c)
{
    if (has_reply(c)) return 0;
    return c->request.entry || list_is_empty(&ws->cold) ? NANOS_NEVER : c->retry_at;
}

static void turn(struct etcd_watches *ws, struct watch_catch_up *c)
{
    if (c->history.unread.len)
        watch_history_read_batch(&c->history, ws);
    else if (has_reply(c))
        use_reply(ws, c);
    else if (watch_now(ws) < due_at(ws, c))
        return;
    else if (c == &ws->shared_read)
        start_shared_read(ws);
    else
        start_read(c, watcher_of(ws->cold.next));
}

void watch_catch_up_turn(struct etcd_watches *ws)
{
    turn(ws, &ws->span_read);
    turn(ws, &ws->shared_read);
}

nanos watch_catch_up_deadline(const struct etcd_watches *ws)
{
    nanos at = u64_min(due_at(ws, &ws->span_read), due_at(ws, &ws->shared_read));

    return u64_max(watch_now(ws), at);
}

static void stop(struct etcd_watches *ws, struct watch_catch_up *c)
{
    etcd_request_cancel(&c->request);
    while (has_reply(c)) watch_history_free_batch(&c->history);
    release_group(ws, c);
}

void watch_catch_up_stop(struct etcd_watches *ws)
{
    stop(ws, &ws->span_read);
    stop(ws, &ws->shared_read);
}
