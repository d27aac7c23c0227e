/* Serves busy watchers, a response at a time and in turn. A stream that is not writable is left
 * alone, and costs nothing until it is writable again. */
#include "frontend/etcd/watch_internal.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "runtime/env/owners.h"
#include "wire/grpc/frame.h"

enum {
    SHARED_TURN_STEPS = 8000, /* while tenants contend */
    SCAN_STEPS = 2000,        /* for one response */
    START_BYTES_MAX = ETCD_HEADER_BYTES_MAX + 2 * (1 + PROTOBUF_VARINT_BYTES_MAX),
    FIELD_WATCH_ID = 2,
    FIELD_FRAGMENT = 7,
    FIELD_EVENTS = 11,
};

/* ---- watchers ---- */

void watch_stream_queue(struct watch_stream *s)
{
    list_remove(&s->queued);
    list_push(&s->call.endpoint->watches->ready, &s->queued);
}

static void wait_for_stream(struct etcd_watcher *w)
{
    list_push(&w->stream->busy, &w->link);
    watch_stream_queue(w->stream);
}

void watcher_wake(struct etcd_watcher *w, u64 revision)
{
    list_remove(&w->link);
    w->is_busy = true;
    w->next = revision;
    if (!w->stream) {
        list_push(&w->watches->waking, &w->link);
        return;
    }
    w->stream->busy_count++;
    wait_for_stream(w);
}

/* After a response. */
static void place(struct etcd_watcher *w)
{
    if (w->next <= w->watches->head) {
        wait_for_stream(w);
        return;
    }
    w->is_busy = false;
    w->stream->busy_count--;
    list_push(&w->group->idle, &w->link);
    watch_stream_queue(w->stream); /* a progress request may wait for this */
}

void watcher_requeue(struct etcd_watcher *w)
{
    list_remove(&w->link);
    place(w);
}

struct etcd_watcher *watcher_new(const struct etcd_watcher *settings, struct mvcc_span span)
{
    struct etcd_watcher *w = mem_copy_of(settings, sizeof *settings);
    struct etcd_watches *ws = w->watches;

    w->group = watch_index_hold(&ws->index, span);
    list_push(&w->group->idle, &w->link);
    if (w->stream) {
        struct list *watchers = &w->stream->watchers;
        w->is_future = w->next > ws->head + 1;
        list_insert_before(w->is_future ? watchers->next : watchers, &w->in_stream);
        hash_table_add(&w->stream->ids, &w->by_id, watch_id_hash(w->id));
        ws->endpoint->watchers++;
    } else {
        ws->waiter_count++;
    }
    w->serial = ++ws->last_serial;
    w->is_unverified = w->next <= ws->head;
    if (w->is_unverified) watcher_wake(w, w->next);
    return w;
}

static void drop_long_response(struct etcd_watches *ws)
{
    buf_done(&ws->long_response.frame);
    ws->long_response = (struct watch_long_response){0};
}

void watcher_free(struct etcd_watcher *w)
{
    struct etcd_watches *ws = w->watches;

    if (ws->long_response.watcher == w) drop_long_response(ws);
    list_remove(&w->link);
    watch_index_release(&ws->index, w->group);
    if (w->stream) {
        list_remove(&w->in_stream);
        hash_table_remove(&w->stream->ids, &w->by_id);
        w->stream->busy_count -= w->is_busy;
        ws->endpoint->watchers--;
        watch_stream_queue(w->stream);
    } else {
        w->waiter->watcher = NULL;
        ws->waiter_count--;
    }
    mem_free(w);
}

void watch_stream_close_watchers(struct watch_stream *s)
{
    struct etcd_endpoint *e = s->call.endpoint;
    const struct etcd_watcher *served = e->watches->long_response.watcher;

    if (served && served->stream == s) drop_long_response(e->watches);
    LIST_EACH(l, &s->watchers) list_remove(&CONTAINER_OF(l, struct etcd_watcher, in_stream)->link);
    list_splice(&e->watches->closed, &s->watchers);
    e->watchers -= s->ids.count;
    hash_table_done(&s->ids);
}

bool watch_free_closed(struct etcd_watches *ws)
{
    if (list_is_empty(&ws->closed)) return false;
    struct etcd_watcher *w = CONTAINER_OF(ws->closed.next, struct etcd_watcher, in_stream);

    list_remove(&w->in_stream);
    watch_index_release(&ws->index, w->group);
    mem_free(w);
    return true;
}

/* ---- responses ---- */

static void send_progress(struct watch_stream *s, i64 id)
{
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;

    response.watch_id = id;
    watch_stream_send(s, &response, s->call.endpoint->watches->head);
}

/* The fields of a response that come before its events. */
static str encode_start(const struct etcd_watcher *w, u64 through, bool is_fragment,
                        u8 out[START_BYTES_MAX])
{
    u8 *at = etcd_encode_header(out, w->watches->endpoint, through);

    at = protobuf_put_number(at, FIELD_WATCH_ID, (u64)w->id);
    at = protobuf_put_number(at, FIELD_FRAGMENT, is_fragment);
    return str_from(out, (size_t)(at - out));
}

/* Sends the events that watcher_add_event has gathered. Some clients resume after the header's revision, so
 * that is the last one which the response covers, not the current one. */
void watcher_send_events(struct etcd_watcher *w, u64 through, bool is_fragment)
{
    struct etcd_watches *ws = w->watches;
    u8 start[START_BYTES_MAX];

    if (!ws->response.len) return;
    const str pieces[] = {encode_start(w, through, is_fragment, start), buf_str(&ws->response)};
    watch_stream_send_encoded(w->stream, pieces, ARRAY_LEN(pieces));
    w->had_events = true;
    buf_clear(&ws->response);
    if (ws->response.cap > 4 * MIB) buf_done(&ws->response);
}

static void append_event(struct etcd_watcher *w, const struct watch_event *e, struct buf *out)
{
    size_t bytes = w->prev_kv ? e->bytes : e->plain_bytes;

    if (e->is_delete ? w->no_delete : w->no_put) return;
    if (w->fragment && out->len + bytes > watch_config(w->watches)->etcd_request_bytes_max)
        watcher_send_events(w, e->revision, true);
    u8 *at = buf_reserve(out, 1 + PROTOBUF_VARINT_BYTES_MAX);
    buf_extend(out, (size_t)(protobuf_put_length(at, FIELD_EVENTS, bytes) - at));
    buf_append(out, e->encoded, bytes);
}

void watcher_add_event(struct etcd_watcher *w, const struct watch_event *e)
{
    append_event(w, e, &w->watches->response);
}

static u64 revision_at(const struct etcd_watches *ws, u32 at)
{
    return at < ws->ring_end ? ws->ring[at]->revision : ws->head + 1;
}

/* Takes the events gathered so far. The response ends with the revision of the event `at`. */
static void begin_long_response(struct etcd_watcher *w, u32 at)
{
    struct etcd_watches *ws = w->watches;
    struct watch_long_response *r = &ws->long_response;
    u8 start[START_BYTES_MAX];

    *r = (struct watch_long_response){
        .watcher = w, .at = at, .end = watch_ring_find(ws, revision_at(ws, at) + 1)};
    buf_append(&r->frame, (u8[GRPC_FRAME_HEAD_BYTES]){0}, GRPC_FRAME_HEAD_BYTES);
    buf_append_str(&r->frame, encode_start(w, revision_at(ws, r->end) - 1, false, start));
    r->empty_bytes = r->frame.len;
    buf_append_str(&r->frame, buf_str(&ws->response));
    buf_done(&ws->response);
}

static void continue_long_response(struct etcd_watches *ws)
{
    struct watch_long_response *r = &ws->long_response;
    struct etcd_watcher *w = r->watcher;
    size_t before = r->frame.len, steps = 0;

    for (; r->at < r->end; r->at++) {
        if (steps++ + (r->frame.len - before) / 256 >= watch_part_steps(ws)) return;
        const struct watch_event *e = ws->ring[r->at];
        if (mvcc_span_contains(w->group->span, e->key)) append_event(w, e, &r->frame);
    }
    w->next = revision_at(ws, r->end);
    if (r->frame.len > r->empty_bytes) {
        watch_stream_send_frame(w->stream, r->frame);
        r->frame = (struct buf){0};
        w->had_events = true;
    }
    drop_long_response(ws);
    place(w);
}

/* One response of whole revisions. Returns the steps that it took. */
static u32 serve_from_ring(struct etcd_watcher *w)
{
    struct etcd_watches *ws = w->watches;
    size_t bytes_max = watch_config(ws)->etcd_piece_bytes, bytes = 0;
    u32 first = watch_ring_find(ws, w->next), at = first;

    for (; at < ws->ring_end; at++) {
        const struct watch_event *e = ws->ring[at];
        bool is_spent = bytes >= bytes_max || at - first >= SCAN_STEPS;
        if (is_spent && at > first && e->revision != ws->ring[at - 1]->revision) break;
        /* No other response may come between two fragments, so those are built at once. */
        if (is_spent && !w->fragment &&
            at - first + ws->response.len / 256 >= watch_part_steps(ws)) {
            begin_long_response(w, at);
            return watch_part_steps(ws);
        }
        if (!mvcc_span_contains(w->group->span, e->key)) continue;
        watcher_add_event(w, e);
        bytes += e->plain_bytes;
    }
    w->next = revision_at(ws, at);
    watcher_send_events(w, w->next - 1, false);
    place(w);
    return WATCH_RESPONSE_STEPS + at - first + (u32)(bytes / 256);
}

void watcher_cancel(struct etcd_watcher *w, u64 compacted, const char *reason)
{
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;

    response.watch_id = w->id;
    response.canceled = true;
    response.compact_revision = (i64)compacted;
    response.cancel_reason = (char *)reason;
    watch_stream_send(w->stream, &response, watch_revision(w->watches));
    watcher_free(w);
}

/* ---- streams ---- */

/* A client resumes after the revision of a progress notification, so none may lie before the start
 * of a watcher. Each call checks one future watcher, and queues the stream for the next. */
static bool have_all_started(struct watch_stream *s)
{
    if (list_is_empty(&s->watchers)) return true;
    struct etcd_watcher *w = CONTAINER_OF(s->watchers.next, struct etcd_watcher, in_stream);

    if (!w->is_future) return true;
    if (w->next > w->watches->head + 1) return false;
    w->is_future = false;
    list_remove(&w->in_stream);
    list_push(&s->watchers, &w->in_stream);
    watch_stream_queue(s);
    return false;
}

static void answer_progress(struct watch_stream *s)
{
    struct etcd_watches *ws = s->call.endpoint->watches;

    if (s->busy_count && !MUTANT(etcd_progress_ahead_of_events)) return;
    if (!ws->matching.is_active && ws->head >= s->progress_revision && have_all_started(s)) {
        send_progress(s, WATCH_WHOLE_STREAM);
        s->progress_revision = s->progress_revision_next;
        s->wants_progress = ws->head < s->progress_revision;
    }
    if (s->wants_progress && list_is_empty(&s->queued)) list_push(&ws->awaiting_head, &s->queued);
}

/* Returns the steps that it took. */
static u32 serve_stream(struct watch_stream *s)
{
    struct etcd_watches *ws = s->call.endpoint->watches;

    if (s->call.encoding) return 1; /* its end queues the stream */
    if (!grpc_call_is_writable(&s->call.grpc)) {
        s->was_stalled = true;
        grpc_call_want_writable(&s->call.grpc);
        return 1;
    }
    if (s->is_paused) grpc_call_resume(&s->call.grpc);
    s->is_paused = false;
    if (s->wants_progress) answer_progress(s);
    if (list_is_empty(&s->busy)) {
        s->was_stalled = false;
        return 1;
    }
    struct etcd_watcher *w = CONTAINER_OF(s->busy.next, struct etcd_watcher, link);
    list_remove(&w->link);
    if (s->was_stalled && MUTANT(etcd_stalled_watcher_skips)) w->next = u64_max(w->next, ws->head);
    if (!w->is_unverified && w->next >= ws->ring_from) return serve_from_ring(w);
    list_push(&ws->cold, &w->link);
    watch_stream_queue(s);
    return 1;
}

static void notify_progress(struct etcd_watches *ws)
{
    LIST_EACH(at, &ws->streams)
    {
        struct watch_stream *s = CONTAINER_OF(at, struct watch_stream, link);
        LIST_EACH(l, &s->watchers)
        {
            struct etcd_watcher *w = CONTAINER_OF(l, struct etcd_watcher, in_stream);
            bool is_idle = !w->is_busy && !w->had_events && w->next <= ws->head + 1;
            if (w->progress_notify && is_idle && watch_stream_is_writable(s))
                send_progress(s, w->id);
            w->had_events = false;
        }
    }
}

void watch_delivery_turn(struct etcd_watches *ws)
{
    struct list woken;

    watch_feed_match(ws); /* here, so that progress is reported before the feed reads again */
    if (!ws->head) return;
    list_init(&woken);
    list_splice(&woken, &ws->waking);
    while (!list_is_empty(&woken)) {
        struct etcd_waiter *waiter = CONTAINER_OF(woken.next, struct etcd_watcher, link)->waiter;
        watcher_free(waiter->watcher);
        waiter->wake(waiter);
    }
    if (ws->long_response.watcher) continue_long_response(ws);
    bool is_shared = owners_contend(ws->endpoint->frontend->self->env, watch_now(ws));
    for (u32 steps = 0; steps < (is_shared ? SHARED_TURN_STEPS : WATCH_TURN_STEPS) &&
                        !list_is_empty(&ws->ready) && !ws->long_response.watcher;) {
        struct watch_stream *s = CONTAINER_OF(ws->ready.next, struct watch_stream, queued);
        list_remove(&s->queued);
        steps += serve_stream(s);
    }
    if (watch_now(ws) >= ws->notify_at) {
        ws->notify_at = watch_now(ws) + watch_config(ws)->etcd_progress_interval;
        if (!ws->notify_revision) ws->notify_revision = watch_revision(ws);
    }
    if (ws->notify_revision && ws->head >= ws->notify_revision && !ws->matching.is_active) {
        ws->notify_revision = 0;
        notify_progress(ws);
    }
}

nanos watch_delivery_deadline(const struct etcd_watches *ws)
{
    if (!ws->head) return NANOS_NEVER;
    if (ws->long_response.watcher || !list_is_empty(&ws->ready) || !list_is_empty(&ws->waking))
        return watch_now(ws);
    return u64_min(ws->notify_at, watch_catch_up_deadline(ws));
}
