#include "cli/import/etcd_source.h"

#include "model/mvcc/request.h"
#include "runtime/env/env_real.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>

enum { DIAL_MS = 5000, RETRY_MS = 200, WINDOW_BYTES = 4 * MIB, CHANGES_BYTES_MAX = 4 * MIB };
#define ANSWER_TIME (60 * NANOS_SEC)
#define RETRY_TIME  (60 * NANOS_SEC) /* from the first failure of a call on */

static bool fail(struct etcd_source *s, bool is_transient, const char *format, ...)
    PRINTF_LIKE(3, 4);
static bool fail(struct etcd_source *s, bool is_transient, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(s->problem, sizeof s->problem, format, arguments);
    va_end(arguments);
    s->is_transient = is_transient;
    return false;
}

static bool fail_with_status(struct etcd_source *s, const struct grpc_client_event *end)
{
    enum grpc_code code = end->status.code;
    const char *text = end->status.message, *hint = "";
    bool is_token_stale = code == GRPC_UNAUTHENTICATED || strstr(text, "auth store is old");

    if (!end->is_from_server && !s->cluster_id && !s->line.tls)
        hint = "; is this etcd's client port? For TLS use etcds://";
    else if (code == GRPC_PERMISSION_DENIED || strstr(text, "user name is empty"))
        hint = "; name a user with the role root: etcd://USER:PASSWORD@HOST:PORT";
    else if (strstr(text, "has been compacted"))
        hint = "; run the command again with --resume";
    if (line_was_rejected(&s->line, &s->place, s->problem, sizeof s->problem))
        return fail(s, false, "the source %s:%u refuses the TLS connection: %s (see --source-cert)",
                    s->place.host, s->place.port, tls_problem(s->line.tls));
    return fail(s,
                is_token_stale || code == GRPC_UNAVAILABLE || code == GRPC_DEADLINE_EXCEEDED ||
                    code == GRPC_CANCELLED || strstr(text, "too many requests"),
                "the source %s:%u: %s%s", s->place.host, s->place.port, text, hint);
}

/* ---- the connection ---- */

static void disconnect(struct etcd_source *s)
{
    line_close(&s->line);
    grpc_client_free(s->client);
    s->client = NULL;
    s->watch = 0;
    buf_clear(&s->out);
    buf_clear(&s->token);
}

void etcd_source_close(struct etcd_source *s)
{
    disconnect(s);
    buf_done(&s->out);
    buf_done(&s->token);
}

static bool note_stop(struct etcd_source *s)
{
    s->is_stopped = true;
    return fail(s, false, "stopped");
}

static bool is_fatal(ssize_t result) { return result < 0 && errno != EAGAIN && errno != EINTR; }

/* Sends what it can, and receives once. Returns false if nothing arrived within `wait_ms`. */
static bool transfer(struct etcd_source *s, u32 wait_ms)
{
    u8 piece[64 * KIB];

    grpc_client_flush(s->client, &s->out);
    ssize_t sent = s->out.len ? line_send(&s->line, buf_bytes(&s->out), s->out.len) : 0;
    if (sent > 0) buf_consume(&s->out, (size_t)sent);
    bool has_output = s->out.len || line_has_unsent(&s->line);
    struct pollfd fds[] = {
        {.fd = s->stop_fd, .events = POLLIN},
        {.fd = s->line.fd, .events = (short)(POLLIN | (has_output ? POLLOUT : 0))}};
    poll(fds, ARRAY_LEN(fds), line_has_bytes(&s->line) ? 0 : (int)wait_ms);
    if (fds[0].revents) return note_stop(s);

    ssize_t got = line_receive(&s->line, piece, sizeof piece);
    if (got < 0 && !is_fatal(got) && !is_fatal(sent)) return false;
    if (got <= 0 || grpc_client_receive(s->client, str_from(piece, (size_t)got)))
        grpc_client_on_closed(s->client);
    return true;
}

/* The next event of a call that is not paused. False: stopped, or none came by `deadline`. */
static bool next_event(struct etcd_source *s, nanos deadline, struct grpc_client_event *out)
{
    while (!grpc_client_next(s->client, out)) {
        nanos now = env_real_mono();
        u64 wait_ms = deadline > now ? (deadline - now) / NANOS_MS + 1 : 0;
        if (!transfer(s, (u32)wait_ms) && (s->is_stopped || !wait_ms)) return false;
    }
    return true;
}

static u32 start_call(struct etcd_source *s, const char *path,
                      const ProtobufCMessageDescriptor *response, nanos timeout)
{
    const struct http_field metadata[] = {{STR("hasleader"), STR("true")},
                                          {STR("token"), buf_str(&s->token)}};

    return grpc_client_start(
        s->client, &(struct grpc_client_request){.path = path,
                                                 .response = response,
                                                 .timeout = timeout,
                                                 .metadata = {metadata, s->token.len ? 2 : 1}});
}

/* The response is valid until the next call. NULL: it failed. */
static const void *call_once(struct etcd_source *s, const char *path,
                             const ProtobufCMessage *request,
                             const ProtobufCMessageDescriptor *response)
{
    u32 call = start_call(s, path, response, ANSWER_TIME);
    nanos deadline = env_real_mono() + ANSWER_TIME;
    struct grpc_client_event event;

    grpc_client_send(s->client, call, request);
    grpc_client_half_close(s->client, call);
    do { /* skips the end of the previous call */
        if (next_event(s, deadline, &event)) continue;
        if (!s->is_stopped)
            fail(s, true, "the source %s:%u does not answer", s->place.host, s->place.port);
        return NULL;
    } while (event.call != call);
    if (event.kind == GRPC_CLIENT_MESSAGE) return event.message;
    fail_with_status(s, &event);
    return NULL;
}

static bool log_in(struct etcd_source *s)
{
    Etcdserverpb__AuthenticateRequest request = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;

    request.name = (char *)s->user;
    request.password = (char *)s->password;
    const Etcdserverpb__AuthenticateResponse *response = call_once(
        s, "/etcdserverpb.Auth/Authenticate", &request.base,
        &etcdserverpb__authenticate_response__descriptor);
    if (response) buf_append_text(&s->token, response->token);
    return response || strstr(s->problem, "authentication is not enabled");
}

static bool connect_if_needed(struct etcd_source *s)
{
    bool is_tls = s->place.tls == PLACE_TLS_ALWAYS;
    char text[400];

    if (s->client) return true;
    if (!line_dial_with(&s->line, &s->place, is_tls ? &s->tls : NULL, true, DIAL_MS, text,
                        sizeof text))
        return fail(s, !s->line.is_rejected, "the source: %s%s", text,
                    s->line.is_rejected && !s->tls.ca ? " (see --source-ca)" : "");
    (void)snprintf(text, sizeof text, strchr(s->place.host, ':') ? "[%s]:%u" : "%s:%u",
                   s->place.host, s->place.port);
    s->client = grpc_client_new(&(struct grpc_client_config){
        .authority = text, .is_tls = is_tls, .window_bytes = WINDOW_BYTES});
    return !s->user[0] || log_in(s);
}

/* After a failure. A source that has never answered gets no second attempt. */
static bool may_retry(struct etcd_source *s, nanos *until)
{
    disconnect(s);
    if (!*until) *until = env_real_mono() + RETRY_TIME;
    if (!s->is_transient || !s->cluster_id || env_real_mono() >= *until) return false;
    return !dial_ready(s->stop_fd, POLLIN, RETRY_MS) || note_stop(s);
}

static const void *call(struct etcd_source *s, const char *path, const ProtobufCMessage *request,
                        const ProtobufCMessageDescriptor *type)
{
    nanos until = 0;

    do {
        const void *response = connect_if_needed(s) ? call_once(s, path, request, type) : NULL;
        if (response) return response;
    } while (may_retry(s, &until));
    return NULL;
}

static bool check_header(struct etcd_source *s, const Etcdserverpb__ResponseHeader *header)
{
    if (!header) return fail(s, false, "the source sent a response without a header");
    if (!s->cluster_id) s->cluster_id = header->cluster_id;
    return header->cluster_id == s->cluster_id ||
           fail(s, false, "another etcd cluster now answers at %s:%u", s->place.host,
                s->place.port);
}

/* ---- keys and leases ---- */

static struct mvcc_row row_of(const Mvccpb__KeyValue *kv)
{
    return (struct mvcc_row){.key = protobuf_str(kv->key),
                             .value = protobuf_str(kv->value),
                             .create_revision = (u64)kv->create_revision,
                             .mod_revision = (u64)kv->mod_revision,
                             .version = (u64)kv->version,
                             .lease = kv->lease};
}

static const Etcdserverpb__RangeResponse *range(struct etcd_source *s, str from, u64 revision,
                                                u64 limit)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;

    request.key = protobuf_bytes(from);
    request.range_end = protobuf_bytes(STR("\0"));
    request.revision = (i64)revision;
    request.limit = (i64)limit;
    request.count_only = !limit;
    const Etcdserverpb__RangeResponse *response = call(s, "/etcdserverpb.KV/Range", &request.base,
                                                       &etcdserverpb__range_response__descriptor);
    return response && check_header(s, response->header) ? response : NULL;
}

bool etcd_source_status(struct etcd_source *s, u64 *revision, u64 *keys)
{
    const Etcdserverpb__RangeResponse *response = range(s, STR("\0"), 0, 0);

    if (!response) return false;
    *revision = (u64)response->header->revision;
    *keys = (u64)response->count;
    return true;
}

bool etcd_source_range(struct etcd_source *s, str from, u64 revision, u64 limit, struct buf *rows,
                       bool *has_more)
{
    const Etcdserverpb__RangeResponse *response = range(s, from, revision, limit);

    if (!response) return false;
    for (size_t i = 0; i < response->n_kvs; i++) {
        struct mvcc_row row = row_of(response->kvs[i]);
        mvcc_row_encode(&row, rows);
    }
    *has_more = response->more && response->n_kvs;
    return true;
}

bool etcd_source_leases(struct etcd_source *s, struct buf *ids)
{
    Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    const Etcdserverpb__LeaseLeasesResponse *response = call(
        s, "/etcdserverpb.Lease/LeaseLeases", &request.base,
        &etcdserverpb__lease_leases_response__descriptor);

    if (!response || !check_header(s, response->header)) return false;
    for (size_t i = 0; i < response->n_leases; i++)
        buf_append_u64(ids, (u64)response->leases[i]->id);
    return true;
}

bool etcd_source_lease_ttl(struct etcd_source *s, i64 id, u64 *granted_s)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;

    request.id = id;
    const Etcdserverpb__LeaseTimeToLiveResponse *response = call(
        s, "/etcdserverpb.Lease/LeaseTimeToLive", &request.base,
        &etcdserverpb__lease_time_to_live_response__descriptor);
    if (response) *granted_s = response->grantedttl > 0 ? (u64)response->grantedttl : 0;
    return response != NULL;
}

/* ---- the watch ---- */

static void start_watch(struct etcd_source *s)
{
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;

    create.key = create.range_end = protobuf_bytes(STR("\0"));
    create.start_revision = (i64)s->watched + 1;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    s->watch = start_call(s, "/etcdserverpb.Watch/Watch", &etcdserverpb__watch_response__descriptor,
                          0);
    grpc_client_send(s->client, s->watch, &request.base);
}

static bool take_events(struct etcd_source *s, const Etcdserverpb__WatchResponse *response,
                        struct buf *records)
{
    if (!check_header(s, response->header)) return false;
    if (response->compact_revision)
        return fail(s, false,
                    "the source has compacted revision %" PRIu64
                    " before the import read it; run the command again with --resume",
                    s->watched + 1);
    if (response->canceled)
        return fail(s, true, "the source cancelled the watch: %s", response->cancel_reason);
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__Event *event = response->events[i];
        if (!event->kv) return fail(s, false, "the source sent an event without a key");
        struct mvcc_row row = row_of(event->kv);
        bool is_delete = event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE;
        mvcc_encode_load_record(is_delete ? MVCC_LOAD_DELETE : MVCC_LOAD_KEY, &row, records);
        s->watched = u64_max(s->watched, row.mod_revision);
    }
    return true;
}

/* The watch is paused at all other times, so flow control bounds what waits here. */
static bool read_watch(struct etcd_source *s, nanos deadline, struct buf *records)
{
    struct grpc_client_event event;

    if (!s->watch) start_watch(s);
    grpc_client_pause(s->client, s->watch, false);
    while (records->len < CHANGES_BYTES_MAX && next_event(s, records->len ? 0 : deadline, &event)) {
        if (event.call != s->watch) continue;
        if (event.kind == GRPC_CLIENT_END) return fail_with_status(s, &event);
        if (!take_events(s, (const void *)event.message, records)) return false;
    }
    grpc_client_pause(s->client, s->watch, true);
    return !s->is_stopped;
}

bool etcd_source_changes(struct etcd_source *s, u32 wait_ms, struct buf *records)
{
    nanos deadline = env_real_mono() + wait_ms * NANOS_MS, until = 0;

    do {
        if (connect_if_needed(s) && read_watch(s, deadline, records)) return true;
    } while (may_retry(s, &until));
    return false;
}
