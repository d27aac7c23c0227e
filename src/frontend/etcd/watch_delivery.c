/* Serves busy watchers, a response at a time and in turn. A stream that is not writable is left
 * alone, and costs nothing until it is writable again. */
#include "frontend/etcd/watch_internal.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "runtime/env/owners.h"

enum { SHARED_TURN_STEPS = 8000 }; /* while tenants contend */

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

void watcher_requeue(struct etcd_watcher *w)
{
    list_remove(&w->link);
    if (w->next <= w->watches->head) {
        wait_for_stream(w);
        return;
    }
    w->is_busy = false;
    w->stream->busy_count--;
    list_push(&w->group->idle, &w->link);
    watch_stream_queue(w->stream); /* a progress request may wait for this */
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

void watcher_free(struct etcd_watcher *w)
{
    struct etcd_watches *ws = w->watches;

    if (ws->long_response.watcher == w) watch_long_response_drop(ws);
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

    if (served && served->stream == s) watch_long_response_drop(e->watches);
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
    if (!w->is_unverified && w->next >= ws->ring_from) return watcher_serve_from_ring(w);
    list_push(&ws->cold, &w->link);
    watch_stream_queue(s);
    return 1;
}

static void serve_streams(struct etcd_watches *ws)
{
    bool is_shared = owners_contend(ws->endpoint->frontend->self->env, watch_now(ws));

    for (u32 steps = 0; steps < (is_shared ? SHARED_TURN_STEPS : WATCH_TURN_STEPS) &&
                        !list_is_empty(&ws->ready) && !ws->long_response.watcher;) {
        struct watch_stream *s = CONTAINER_OF(ws->ready.next, struct watch_stream, queued);
        list_remove(&s->queued);
        steps += serve_stream(s);
    }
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
    bool is_ring_in_use = watch_is_ring_in_use(ws);
    if (ws->long_response.watcher) watch_long_response_continue(ws);
    /* Between two long responses from the ring, the catch-up reads get a turn. */
    if (!is_ring_in_use) serve_streams(ws);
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
