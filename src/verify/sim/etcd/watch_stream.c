/* A session's watch stream. The client chooses the ids of its watchers. */
#include "verify/sim/etcd/session.h"

enum { WHOLE_STREAM = -1 }; /* the watch id in the answer to a progress request */

static void send_request(struct client *c, const Etcdserverpb__WatchRequest *request)
{
    struct session *s = session_of(c);
    const struct http_field has_leader = {STR("hasleader"), STR("true")};
    const struct grpc_client_request call = {
        .path = "/etcdserverpb.Watch/Watch",
        .response = &etcdserverpb__watch_response__descriptor,
        .metadata = {&has_leader, session_workload_of(c)->needs_leader}};

    if (!s->watch_stream) s->watch_stream = grpc_client_start(s->grpc, &call);
    grpc_client_send(s->grpc, s->watch_stream, &request->base);
}

void session_watch(struct client *c, u32 slot, const struct etcd_watch_record *request)
{
    struct session *s = session_of(c);
    struct etcd_watch_record *r = etcd_history_add_watch(&session_shared(c)->history, request);
    Etcdserverpb__WatchCreateRequest__FilterType filters[2];
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest message = ETCDSERVERPB__WATCH_REQUEST__INIT;

    assert(!s->watchers[slot].record);
    r->client = c->number;
    r->endpoint = s->endpoint;
    s->watchers[slot] = (struct session_watcher){.record = r,
                                                 .id = ++s->watch_count,
                                                 .asked = client_now(c),
                                                 .next_revision = r->start_revision};
    create.key = protobuf_bytes(r->span.key);
    create.range_end = protobuf_bytes(r->span.end);
    create.start_revision = r->start_revision;
    create.prev_kv = r->prev_kv;
    create.watch_id = s->watch_count;
    create.progress_notify = chance_one_in(&c->chance, 2);
    create.filters = filters;
    if (r->no_put)
        filters[create.n_filters++] = ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
    if (r->no_delete)
        filters[create.n_filters++] = ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    message.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    message.create_request = &create;
    send_request(c, &message);
    world_say(c->host->world, c->host, "etcd: watch %lld at endpoint %u: %.*s from %lld",
              (long long)s->watch_count, s->endpoint, STR_ARG(r->span.key),
              (long long)r->start_revision);
}

void session_cancel_watch(struct client *c, u32 slot)
{
    struct session_watcher *w = &session_of(c)->watchers[slot];
    Etcdserverpb__WatchCancelRequest cancel = ETCDSERVERPB__WATCH_CANCEL_REQUEST__INIT;
    Etcdserverpb__WatchRequest message = ETCDSERVERPB__WATCH_REQUEST__INIT;

    if (!w->record) return;
    cancel.watch_id = w->id;
    message.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST;
    message.cancel_request = &cancel;
    send_request(c, &message);
    w->record = NULL;
}

void session_request_progress(struct client *c)
{
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    Etcdserverpb__WatchRequest message = ETCDSERVERPB__WATCH_REQUEST__INIT;

    if (session_of(c)->progress_asked) return;
    session_of(c)->progress_asked = client_now(c);
    message.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    message.progress_request = &progress;
    send_request(c, &message);
}

void session_stall(struct client *c, nanos time)
{
    struct session *s = session_of(c);

    if (!s->watch_stream) return;
    s->stalled_until = client_now(c) + time;
    grpc_client_pause(s->grpc, s->watch_stream, true);
}

void session_watch_turn(struct client *c, nanos timeout)
{
    struct session *s = session_of(c);
    nanos now = client_now(c);

    if (!s->watch_stream || now < s->stalled_until) return;
    grpc_client_pause(s->grpc, s->watch_stream, false);
    if (s->progress_asked && now >= u64_max(s->progress_asked, s->stalled_until) + timeout)
        client_hang_up(c);
}

void session_watch_lost(struct client *c)
{
    struct session *s = session_of(c);

    s->watch_stream = 0;
    s->has_watched = false;
    s->progress_asked = s->stalled_until = 0;
    for (u32 i = 0; i < SESSION_WATCHERS_MAX; i++) s->watchers[i].record = NULL;
}

/* ---- responses ---- */

static void deliver(struct client *c, struct session_watcher *w, const struct etcd_notice *n)
{
    static const char *const kinds[] = {"created", "events", "progress", "compacted"};
    i64 reached = n->event_count ? n->events[n->event_count - 1].kv.mod_revision : n->revision;

    world_say(c->host->world, c->host, "etcd: watch %lld: %s, up to %lld", (long long)w->id,
              kinds[n->kind], (long long)reached);
    etcd_history_add_notice(w->record, n);
    if (n->kind == ETCD_NOTICE_COMPACTED) {
        w->was_compacted = true;
        w->record = NULL;
    } else if (n->kind == ETCD_NOTICE_CREATED ? !w->next_revision : reached >= w->next_revision) {
        w->next_revision = reached + 1;
    }
    if (session_workload_of(c)->on_notice) session_workload_of(c)->on_notice(c, n);
}

static void read_events(struct client *c, const Etcdserverpb__WatchResponse *m,
                        struct etcd_notice *n)
{
    n->kind = ETCD_NOTICE_EVENTS;
    n->event_count = (u32)m->n_events;
    n->events = etcd_history_alloc(&session_shared(c)->history, m->n_events, sizeof *n->events);
    for (u32 i = 0; i < n->event_count; i++)
        n->events[i] = (struct etcd_change){m->events[i]->type == MVCCPB__EVENT__EVENT_TYPE__DELETE,
                                            session_read_kv(c, m->events[i]->kv),
                                            session_read_kv(c, m->events[i]->prev_kv)};
}

static void on_response(struct client *c, const Etcdserverpb__WatchResponse *m)
{
    struct session *s = session_of(c);
    struct etcd_notice n = {.kind = ETCD_NOTICE_PROGRESS, .received = client_now(c)};

    if (!m->header || (m->created && m->canceled)) {
        world_violation(c->host->world, "etcd: a watch was refused: %s", m->cancel_reason);
        return;
    }
    n.revision = m->compact_revision ? m->compact_revision : m->header->revision;
    s->has_watched = true;
    if (m->n_events) read_events(c, m, &n);
    if (m->created) n.kind = ETCD_NOTICE_CREATED;
    if (m->canceled) n.kind = ETCD_NOTICE_COMPACTED;
    if (m->watch_id == WHOLE_STREAM) {
        n.asked = s->progress_asked;
        s->progress_asked = 0;
    }
    for (u32 i = 0; i < SESSION_WATCHERS_MAX; i++) {
        struct session_watcher *w = &s->watchers[i];
        if (!w->record) continue;
        if (m->watch_id == WHOLE_STREAM ? !w->record->notice_count : m->watch_id != w->id) continue;
        if (m->created) n.asked = w->asked;
        if (!m->canceled) session_note_revision(c, n.revision);
        if (m->canceled && !m->compact_revision)
            world_violation(c->host->world, "etcd: a watch was cancelled: %s", m->cancel_reason);
        deliver(c, w, &n);
    }
}

void session_on_watch_event(struct client *c, const struct grpc_client_event *event)
{
    if (event->kind == GRPC_CLIENT_MESSAGE) {
        on_response(c, (const Etcdserverpb__WatchResponse *)event->message);
        return;
    }
    world_say(c->host->world, c->host, "etcd: the watch stream ended: %s", event->status.message);
    bool lacks_keyspace = event->status.code == GRPC_FAILED_PRECONDITION &&
                          !session_of(c)->has_watched;
    if (!lacks_keyspace && event->status.code != GRPC_UNAVAILABLE &&
        event->status.code != GRPC_RESOURCE_EXHAUSTED)
        world_violation(c->host->world, "etcd: a watch stream ended with %s: %s",
                        grpc_code_name(event->status.code), event->status.message);
    session_watch_lost(c);
    client_hang_up(c);
}
