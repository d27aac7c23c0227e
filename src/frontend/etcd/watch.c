/* The requests of a watch stream, and the life of an endpoint's watch state. */
#include "frontend/etcd/watch_internal.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "frontend/etcd/audit_data.h"
#include "frontend/etcd/client.h"
#include "frontend/etcd/frontend.h"
#include "frontend/etcd/permissions.h"
#include "server/access/access.h"

#define WATCHERS_BYTES_MAX (256 * MIB) /* per endpoint, spans included: a million watchers */
#define TURN_FREES_MAX     512         /* watchers of closed streams */
#define PROBE_EVERY        NANOS_SEC
#define LEADERLESS_MAX     (3 * NANOS_SEC) /* then streams with `hasleader` end */

static struct etcd_watches *watches_of(struct etcd_endpoint *e)
{
    if (e->watches) return e->watches;
    struct etcd_watches *ws = e->watches = mem_zalloc(sizeof *ws);

    ws->endpoint = e;
    list_init(&ws->streams);
    list_init(&ws->ready);
    list_init(&ws->awaiting_head);
    list_init(&ws->cold);
    list_init(&ws->waking);
    list_init(&ws->closed);
    return ws;
}

/* ---- waiters ---- */

void etcd_waiter_start(struct etcd_endpoint *e, struct etcd_waiter *waiter, struct mvcc_span span,
                       u64 after)
{
    struct etcd_watches *ws = watches_of(e);
    struct etcd_watcher settings = {.watches = ws, .waiter = waiter, .next = after + 1};

    assert(!waiter->watcher);
    /* Under steady writes the head is always past `after`. The ring tells if that matters. */
    if (settings.next <= ws->head && settings.next >= ws->ring_from) {
        u32 at = watch_ring_find(ws, settings.next);
        while (at < ws->ring_end && !mvcc_span_contains(span, ws->ring[at]->key)) at++;
        if (at == ws->ring_end) settings.next = ws->head + 1;
    }
    waiter->watcher = watcher_new(&settings, span);
}

void etcd_waiter_cancel(struct etcd_waiter *waiter)
{
    if (waiter->watcher) watcher_free(waiter->watcher);
}

void etcd_watch_limits(const void *frontend, struct limits_now *out)
{
    const struct etcd_frontend *f = frontend;

    for (const struct etcd_endpoint *e = f->endpoints; e < f->endpoints + ARRAY_LEN(f->endpoints);
         e++)
        limit_see(&out->at[LIMIT_ETCD_WATCHERS], WATCHERS_BYTES_MAX,
                  e->watches ? e->watches->index.bytes : 0);
}

/* ---- requests ---- */

static struct etcd_watcher *find_watcher(const struct watch_stream *s, i64 id)
{
    for (struct hash_link *l = hash_table_find(&s->ids, watch_id_hash(id)); l;
         l = hash_table_next(l)) {
        struct etcd_watcher *w = CONTAINER_OF(l, struct etcd_watcher, by_id);
        if (w->id == id) return w;
    }
    return NULL;
}

static bool has_room(struct etcd_watches *ws)
{
    while (ws->index.bytes >= WATCHERS_BYTES_MAX)
        if (!watch_free_closed(ws)) return false;
    return true;
}

/* NULL: the watcher may be created. Clients match these texts. */
static const char *refusal_of(struct watch_stream *s, const Etcdserverpb__WatchCreateRequest *m,
                              struct mvcc_span span)
{
    bool is_bounded = span.end.len && !str_equal(span.end, STR("\0"));

    if (m->start_revision < 0) return etcd_error_status(ETCD_COMPACTED).message;
    if (!etcd_can_read(&s->call, span))
        return "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
    if (is_bounded && str_compare(span.key, span.end) >= 0) return "mvcc: watcher range is empty";
    if (m->watch_id && find_watcher(s, m->watch_id))
        return "mvcc: duplicate watch ID provided on the WatchStream";
    if (!has_room(s->call.endpoint->watches)) return "quorate: this endpoint has too many watchers";
    return NULL;
}

static void create(struct watch_stream *s, const Etcdserverpb__WatchCreateRequest *m)
{
    struct etcd_watches *ws = s->call.endpoint->watches;
    struct mvcc_span span = {m->key.len ? protobuf_str(m->key) : STR("\0"),
                             protobuf_str(m->range_end)};
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    u64 revision = MUTANT(etcd_watch_starts_behind_floor) ? ws->head : watch_revision(ws);
    const char *refusal = refusal_of(s, m, span);

    response.created = true;
    if (refusal) {
        response.watch_id = WATCH_WHOLE_STREAM;
        response.canceled = true;
        response.cancel_reason = (char *)refusal;
        watch_stream_send(s, &response, revision);
        return;
    }
    etcd_audit_span(&s->call, span);
    while (!m->watch_id && find_watcher(s, s->next_id)) s->next_id++;
    struct etcd_watcher settings = {.watches = ws,
                                    .stream = s,
                                    .id = m->watch_id ? m->watch_id : s->next_id++,
                                    .next = m->start_revision ? (u64)m->start_revision
                                                              : revision + 1,
                                    .prev_kv = m->prev_kv,
                                    .fragment = m->fragment,
                                    .progress_notify = m->progress_notify};
    for (size_t i = 0; i < m->n_filters; i++) {
        settings.no_put |= m->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
        settings.no_delete |= m->filters[i] ==
                              ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    }
    response.watch_id = watcher_new(&settings, span)->id;
    watch_stream_send(s, &response, revision);
}

static void cancel(struct watch_stream *s, i64 id)
{
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    struct etcd_watcher *w = find_watcher(s, id);

    if (!w) return;
    watcher_free(w);
    response.watch_id = id;
    response.canceled = true;
    watch_stream_send(s, &response, watch_revision(s->call.endpoint->watches));
}

/* The stream takes no requests until serve_stream finds it writable and the feed begun. */
static void pause_requests(struct watch_stream *s)
{
    s->is_paused = true;
    grpc_call_pause(&s->call.grpc);
    watch_stream_queue(s);
}

/* As etcd does, refuse the watcher and keep the stream. A client then logs in and tries again. */
static void refuse_token(struct etcd_call *call, const Etcdserverpb__WatchRequest *m)
{
    Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, 0);
    Etcdserverpb__WatchResponse response = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    char reason[] = "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";

    if (m->request_union_case != ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST) return;
    response.header = &header;
    response.watch_id = WATCH_WHOLE_STREAM;
    response.created = response.canceled = true;
    response.cancel_reason = reason;
    grpc_call_send(&call->grpc, &response.base);
    if (!grpc_call_is_writable(&call->grpc)) etcd_call_fail(call, ETCD_INVALID_TOKEN);
}

static void on_message(struct etcd_call *call, const ProtobufCMessage *message)
{
    struct watch_stream *s = CONTAINER_OF(call, struct watch_stream, call);
    const Etcdserverpb__WatchRequest *m = (const Etcdserverpb__WatchRequest *)message;

    if (!s->link.next) {
        refuse_token(call, m);
        return;
    }
    assert(call->endpoint->watches->head);
    switch (m->request_union_case) {
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST:
        create(s, m->create_request);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST:
        cancel(s, m->cancel_request->watch_id);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST:
        /* A later request does not postpone the answer to an earlier one. */
        s->progress_revision_next = watch_revision(call->endpoint->watches);
        if (!s->wants_progress) s->progress_revision = s->progress_revision_next;
        s->wants_progress = true;
        watch_stream_queue(s);
        break;
    default: break;
    }
    if (!watch_stream_is_writable(s)) pause_requests(s);
}

/* ---- streams ---- */

static void on_start(struct etcd_call *call)
{
    struct watch_stream *s = CONTAINER_OF(call, struct watch_stream, call);

    if (etcd_client_of(call)->refusal == ETCD_INVALID_TOKEN || !etcd_is_logged_in(call) ||
        !etcd_is_within_quota(call))
        return;
    struct etcd_watches *ws = watches_of(call->endpoint);
    if (list_is_empty(&ws->streams))
        ws->notify_at = watch_now(ws) + watch_config(ws)->etcd_progress_interval;
    list_init(&s->watchers);
    list_init(&s->busy);
    list_init(&s->queued);
    list_push(&ws->streams, &s->link);
    s->needs_leader = str_equal(grpc_call_metadata(&call->grpc, "hasleader"), STR("true"));
    if (s->needs_leader && ws->leader_streams++ == 0) ws->confirmed_at = watch_now(ws);
    if (!ws->head) pause_requests(s);
}

static void on_writable(struct etcd_call *call)
{
    struct watch_stream *s = CONTAINER_OF(call, struct watch_stream, call);

    if (s->link.next) watch_stream_queue(s);
}

static void on_close(struct etcd_call *call)
{
    struct watch_stream *s = CONTAINER_OF(call, struct watch_stream, call);

    if (!s->link.next) return;
    watch_stream_close_watchers(s);
    buf_done(&s->unsent);
    list_remove(&s->queued);
    list_remove(&s->link);
    s->link.next = NULL;
    call->endpoint->watches->leader_streams -= s->needs_leader;
}

/* ---- hasleader: a node that is cut off must not look like a quiet keyspace ---- */

static void on_probed(struct etcd_request *r, enum etcd_error error, struct mvcc_reply *reply)
{
    struct etcd_watches *ws = CONTAINER_OF(r, struct etcd_watches, probe);

    if (!reply && error != ETCD_TOO_MANY_REQUESTS) return;
    ws->confirmed_at = watch_now(ws);
}

static void check_leader(struct etcd_watches *ws)
{
    if (!ws->leader_streams || watch_now(ws) < ws->probe_at) return;
    ws->probe_at = watch_now(ws) + PROBE_EVERY / 4;
    if (watch_now(ws) >= ws->confirmed_at + LEADERLESS_MAX) {
        LIST_EACH(l, &ws->streams)
        {
            struct watch_stream *s = CONTAINER_OF(l, struct watch_stream, link);
            if (s->needs_leader) etcd_call_fail(&s->call, ETCD_NO_LEADER);
        }
    }
    if (ws->probe.entry || watch_now(ws) < ws->confirmed_at + PROBE_EVERY / 2) return;
    struct buf *body = etcd_body(ws->endpoint);
    mvcc_encode_changes(&(struct mvcc_changes){0}, body);
    ws->probe.level = ETCD_LINEARIZABLE;
    ws->probe.deadline = watch_now(ws) + PROBE_EVERY;
    ws->probe.done = on_probed;
    etcd_request_submit(ws->endpoint, &ws->probe, buf_str(body));
}

/* A watcher ends when its client loses the permission, by a change of the users or by hours=. */
static void check_permissions(struct etcd_watches *ws)
{
    if (list_is_empty(&ws->streams)) return;
    u64 version = access_version(node_access(ws->endpoint->frontend->node));
    u64 minute = etcd_minute(ws->endpoint);
    bool have_users_changed = version != ws->access_version;

    if (!have_users_changed && minute == ws->access_minute) return;
    ws->access_version = version;
    ws->access_minute = minute;
    LIST_EACH(at, &ws->streams)
    {
        struct watch_stream *s = CONTAINER_OF(at, struct watch_stream, link);
        if (!grpc_call_is_open(&s->call.grpc)) continue;
        if (!have_users_changed && !etcd_client_of(&s->call)->minute) continue;
        LIST_EACH_SAFE(l, &s->watchers)
        {
            struct etcd_watcher *w = CONTAINER_OF(l, struct etcd_watcher, in_stream);
            if (!etcd_can_read(&s->call, w->group->span))
                watcher_cancel(w, 0, etcd_error_status(ETCD_PERMISSION_DENIED).message);
        }
    }
}

/* ---- the service ---- */

static bool turn(struct etcd_endpoint *e)
{
    if (!e->watches) return false;
    for (u32 i = 0; i < TURN_FREES_MAX && watch_free_closed(e->watches); i++) continue;
    watch_feed_turn(e->watches);
    watch_catch_up_turn(e->watches);
    check_leader(e->watches);
    check_permissions(e->watches);
    return false;
}

static void flush(struct etcd_endpoint *e)
{
    if (e->watches) watch_delivery_turn(e->watches);
}

static nanos deadline(const struct etcd_endpoint *e)
{
    const struct etcd_watches *ws = e->watches;

    if (!ws) return NANOS_NEVER;
    if (!list_is_empty(&ws->closed)) return watch_now(ws);
    nanos at = u64_min(watch_feed_deadline(ws), watch_delivery_deadline(ws));
    return ws->leader_streams ? u64_min(at, ws->probe_at) : at;
}

static void reset(struct etcd_endpoint *e)
{
    struct etcd_watches *ws = e->watches;

    if (!ws) return;
    LIST_EACH_SAFE(l, &ws->streams) on_close(&CONTAINER_OF(l, struct watch_stream, link)->call);
    watch_feed_stop(ws);
    watch_catch_up_stop(ws);
    etcd_request_cancel(&ws->probe);
}

static void done(struct etcd_endpoint *e)
{
    if (!e->watches) return;
    reset(e);
    while (watch_free_closed(e->watches)) continue;
    watch_index_done(&e->watches->index);
    buf_done(&e->watches->response);
    mem_free(e->watches);
    e->watches = NULL;
}

static const struct etcd_method methods[] = {
    {.grpc = {.path = "/etcdserverpb.Watch/Watch",
              .json_paths = {"/v3/watch"},
              .request = &etcdserverpb__watch_request__descriptor,
              .response = &etcdserverpb__watch_response__descriptor,
              .client_streams = true,
              .server_streams = true},
     .call_bytes = sizeof(struct watch_stream),
     .is_public = true, /* on_start checks the login */
     .on_start = on_start,
     .on_message = on_message,
     .on_writable = on_writable,
     .on_close = on_close},
};

const struct etcd_service etcd_watch_service = {.methods = methods,
                                                .method_count = ARRAY_LEN(methods),
                                                .turn = turn,
                                                .flush = flush,
                                                .deadline = deadline,
                                                .reset = reset,
                                                .done = done};
