/* The Lease service. Renewals go through the log, so the remaining time survives a leader change.
 * An endpoint has one renewal entry in flight, with the ids of all its streams. */
#include "base/mem.h"
#include "base/mutant.h"
#include "frontend/etcd/audit_data.h"
#include "frontend/etcd/frontend.h"
#include "frontend/etcd/kv.h"
#include "frontend/etcd/permissions.h"

#define ID_BYTES       8
#define QUEUED_IDS_MAX 4096  /* of one stream, which pauses there */
#define BATCH_IDS_MAX  32768 /* an entry takes no further stream beyond this */

/* ---- permissions: a lease belongs to those who may write all its keys ---- */

static bool decode_info(struct etcd_call *call, const struct mvcc_reply *reply,
                        struct mvcc_lease_info *out)
{
    if (mvcc_lease_info_decode(reply->body, out) == OK) return true;
    etcd_call_fail(call, ETCD_INTERNAL);
    return false;
}

static bool may_use_keys(struct etcd_call *call, struct reader keys,
                         bool (*can)(struct etcd_call *, struct mvcc_span))
{
    for (str key; mvcc_key_next(&keys, &key);) {
        if (can(call, (struct mvcc_span){.key = key})) continue;
        etcd_call_fail(call, ETCD_PERMISSION_DENIED);
        return false;
    }
    return true;
}

static bool may_write_lease(struct etcd_call *call, const struct mvcc_reply *reply)
{
    struct mvcc_lease_info info;
    return decode_info(call, reply, &info) && may_use_keys(call, info.keys, etcd_can_write);
}

static void read_lease(struct etcd_call *call, i64 id, bool with_keys, etcd_reply_fn on_reply)
{
    struct buf *body = etcd_body(call->endpoint);
    mvcc_encode_lease_ttl(id, with_keys, body);
    etcd_call_read(call, buf_str(body), ETCD_LINEARIZABLE, on_reply);
}

/* ---- LeaseGrant and LeaseRevoke ---- */

static void on_granted(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct mvcc_lease_info info;
    if (!decode_info(call, reply, &info)) return;
    Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, reply->revision);
    Etcdserverpb__LeaseGrantResponse response = ETCDSERVERPB__LEASE_GRANT_RESPONSE__INIT;
    response.header = &header;
    response.id = info.id;
    response.ttl = info.granted_s;
    grpc_call_reply(&call->grpc, &response.base);
}

static void grant(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__LeaseGrantRequest *request = (const void *)message;
    struct buf *body = etcd_body(call->endpoint);
    mvcc_encode_lease_grant(request->id, request->ttl, body);
    if (etcd_may_request(call, buf_str(body))) etcd_call_write(call, buf_str(body), on_granted);
}

struct revoke_call {
    struct etcd_call call;
    i64 id;
};

static void on_revoked(struct etcd_call *call, struct mvcc_reply *reply)
{
    Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, reply->revision);
    Etcdserverpb__LeaseRevokeResponse response = ETCDSERVERPB__LEASE_REVOKE_RESPONSE__INIT;
    response.header = &header;
    grpc_call_reply(&call->grpc, &response.base);
}

static void submit_revoke(struct etcd_call *call)
{
    struct buf *body = etcd_body(call->endpoint);
    mvcc_encode_lease_revoke(CONTAINER_OF(call, struct revoke_call, call)->id, body);
    if (etcd_may_request(call, buf_str(body))) etcd_call_write(call, buf_str(body), on_revoked);
}

static void on_keys_to_revoke(struct etcd_call *call, struct mvcc_reply *reply)
{
    if (!may_write_lease(call, reply)) return;
    etcd_audit_lease(call, reply);
    submit_revoke(call);
}

static void revoke_lease(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__LeaseRevokeRequest *request = (const void *)message;
    CONTAINER_OF(call, struct revoke_call, call)->id = request->id;
    if (etcd_can_write_all(call) && !etcd_audits_data(call))
        submit_revoke(call);
    else
        read_lease(call, request->id, true, on_keys_to_revoke);
}

/* ---- LeaseTimeToLive and LeaseLeases ---- */

static void send_listing(struct etcd_call *call, const struct mvcc_reply *reply,
                         etcd_build_fn *build)
{
    struct etcd_response r = {.build = build,
                              .header = etcd_header(call->endpoint, reply->revision),
                              .result.rows = reply->body};

    etcd_send_response(call, &r, (struct buf){0});
}

static const ProtobufCMessage *build_time_to_live(struct mem_arena *arena, struct etcd_response *r)
{
    Etcdserverpb__LeaseTimeToLiveResponse *response = mem_arena_alloc(arena, sizeof *response);
    struct mvcc_lease_info info;
    str key;

    if (mvcc_lease_info_decode(r->result.rows, &info)) return NULL;
    etcdserverpb__lease_time_to_live_response__init(response);
    response->header = &r->header;
    response->id = info.id;
    response->ttl = info.remaining_s;
    response->grantedttl = info.granted_s;
    for (struct reader keys = info.keys; mvcc_key_next(&keys, &key);) response->n_keys++;
    response->keys = mem_arena_alloc(arena, (response->n_keys + 1) * sizeof *response->keys);
    for (size_t i = 0; mvcc_key_next(&info.keys, &key); i++)
        response->keys[i] = protobuf_bytes(key);
    return &response->base;
}

static void on_time_to_live(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct mvcc_lease_info info;
    if (!decode_info(call, reply, &info) || !may_use_keys(call, info.keys, etcd_can_read)) return;
    etcd_audit_lease(call, reply);
    send_listing(call, reply, build_time_to_live);
}

static void time_to_live(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__LeaseTimeToLiveRequest *request = (const void *)message;
    read_lease(call, request->id, request->keys, on_time_to_live);
}

static const ProtobufCMessage *build_leases(struct mem_arena *arena, struct etcd_response *r)
{
    Etcdserverpb__LeaseLeasesResponse *response = mem_arena_alloc(arena, sizeof *response);

    etcdserverpb__lease_leases_response__init(response);
    response->header = &r->header;
    response->n_leases = reader_left(&r->result.rows) / ID_BYTES;
    response->leases = mem_arena_alloc(arena, (response->n_leases + 1) * sizeof(void *));
    for (size_t i = 0; i < response->n_leases; i++) {
        response->leases[i] = mem_arena_alloc(arena, sizeof **response->leases);
        etcdserverpb__lease_status__init(response->leases[i]);
        response->leases[i]->id = (i64)reader_u64(&r->result.rows);
    }
    return &response->base;
}

static void on_leases(struct etcd_call *call, struct mvcc_reply *reply)
{
    send_listing(call, reply, build_leases);
}

static void list_leases(struct etcd_call *call, const ProtobufCMessage *message)
{
    (void)message;
    struct buf *body = etcd_body(call->endpoint);
    mvcc_encode_leases(body);
    if (etcd_may_request(call, buf_str(body)))
        etcd_call_read(call, buf_str(body), ETCD_LINEARIZABLE, on_leases);
}

/* ---- LeaseKeepAlive ---- */

struct etcd_renewals {
    struct etcd_request request;
    struct list ready; /* streams with permitted ids and none in the entry */
    struct list sent;  /* streams with ids in the entry */
};

struct keep_alive {
    struct etcd_call call;
    struct buf ids;   /* unanswered, in the client's order */
    u32 permitted;    /* the first so many have passed the permission check */
    u32 sent, offset; /* the first `sent` are in the entry, from id number `offset` on */
    struct list link; /* zero before the first message */
    bool is_checking, is_paused, is_half_closed;
};

static struct keep_alive *keep_alive_of(struct etcd_call *call)
{
    return CONTAINER_OF(call, struct keep_alive, call);
}

static i64 id_at(const struct keep_alive *k, u32 index)
{
    return (i64)get_u64(buf_bytes(&k->ids) + (size_t)index * ID_BYTES);
}

static void on_keys_to_renew(struct etcd_call *call, struct mvcc_reply *reply);

/* Starts whatever the stream can do next. */
static void advance(struct etcd_call *call)
{
    struct keep_alive *k = keep_alive_of(call);
    if (!grpc_call_is_open(&call->grpc)) return;
    u32 queued = (u32)(k->ids.len / ID_BYTES);
    if (k->permitted < queued && !k->is_checking) {
        k->is_checking = !etcd_can_write_all(call);
        if (k->is_checking)
            read_lease(call, id_at(k, k->permitted), true, on_keys_to_renew);
        else
            k->permitted = queued;
    }
    if (k->permitted && list_is_empty(&k->link))
        list_push(&call->endpoint->renewals->ready, &k->link);
    if (!queued && k->is_half_closed) {
        grpc_call_finish(&call->grpc, GRPC_OK, NULL);
        return;
    }

    bool is_writable = grpc_call_is_writable(&call->grpc);
    bool must_pause = !is_writable || queued >= QUEUED_IDS_MAX;
    if (!is_writable) grpc_call_want_writable(&call->grpc);
    if (must_pause && !k->is_paused) grpc_call_pause(&call->grpc);
    if (!must_pause && k->is_paused) grpc_call_resume(&call->grpc);
    k->is_paused = must_pause;
}

static void on_keys_to_renew(struct etcd_call *call, struct mvcc_reply *reply)
{
    if (!may_write_lease(call, reply)) return;
    keep_alive_of(call)->is_checking = false;
    keep_alive_of(call)->permitted++;
    advance(call);
}

static void send_renewed(struct etcd_call *call, u64 revision, i64 id, i64 ttl_s)
{
    Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, revision);
    Etcdserverpb__LeaseKeepAliveResponse response = ETCDSERVERPB__LEASE_KEEP_ALIVE_RESPONSE__INIT;
    response.header = &header;
    response.id = id;
    response.ttl = ttl_s;
    grpc_call_send(&call->grpc, &response.base);
}

static void answer_stream(struct keep_alive *k, const struct mvcc_reply *reply)
{
    struct reader granted = reply->body;
    reader_take(&granted, (size_t)k->offset * ID_BYTES);
    if (reader_left(&granted) < (size_t)k->sent * ID_BYTES || granted.bad) {
        etcd_call_fail(&k->call, ETCD_INTERNAL);
        return;
    }
    for (u32 i = 0; i < k->sent; i++)
        if (!MUTANT(etcd_renewal_answered_before_commit))
            send_renewed(&k->call, reply->revision, id_at(k, i), (i64)reader_u64(&granted));
    buf_consume(&k->ids, (size_t)k->sent * ID_BYTES);
    k->permitted -= k->sent;
    advance(&k->call);
}

static void on_renewed(struct etcd_request *request, enum etcd_error error,
                       struct mvcc_reply *reply)
{
    struct etcd_renewals *renewals = CONTAINER_OF(request, struct etcd_renewals, request);
    for (struct list *link; (link = list_first(&renewals->sent));) {
        struct keep_alive *k = CONTAINER_OF(link, struct keep_alive, link);
        list_remove(link);
        if (error)
            etcd_call_fail(&k->call, error);
        else
            answer_stream(k, reply);
    }
}

static void keep_alive(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__LeaseKeepAliveRequest *request = (const void *)message;
    struct etcd_endpoint *e = call->endpoint;
    struct keep_alive *k = keep_alive_of(call);
    if (!e->renewals) {
        e->renewals = mem_zalloc(sizeof *e->renewals);
        list_init(&e->renewals->ready);
        list_init(&e->renewals->sent);
    }
    if (!k->link.next) list_init(&k->link);
    if (MUTANT(etcd_renewal_answered_before_commit))
        send_renewed(call, u64_max(e->floor, 1), request->id, MVCC_TTL_S_MIN);
    buf_append_u64(&k->ids, (u64)request->id);
    advance(call);
}

static void half_close_keep_alive(struct etcd_call *call)
{
    keep_alive_of(call)->is_half_closed = true;
    advance(call);
}

static void close_keep_alive(struct etcd_call *call)
{
    struct keep_alive *k = keep_alive_of(call);
    if (k->link.next) list_remove(&k->link);
    buf_done(&k->ids);
}

static bool has_batch(const struct etcd_endpoint *e)
{
    return e->renewals && !e->renewals->request.entry && !list_is_empty(&e->renewals->ready);
}

static bool submit_renewals(struct etcd_endpoint *e)
{
    if (!has_batch(e)) return false;
    struct etcd_renewals *renewals = e->renewals;
    struct buf *body = etcd_body(e);
    mvcc_encode_lease_renew(body);
    u32 count = 0;
    for (struct list *link; count < BATCH_IDS_MAX && (link = list_first(&renewals->ready));) {
        struct keep_alive *k = CONTAINER_OF(link, struct keep_alive, link);
        list_remove(link);
        list_push(&renewals->sent, link);
        k->offset = count;
        k->sent = k->permitted;
        count += k->sent;
        buf_append(body, buf_bytes(&k->ids), (size_t)k->sent * ID_BYTES);
    }
    renewals->request = (struct etcd_request){.is_write = true, .done = on_renewed};
    etcd_request_submit(e, &renewals->request, buf_str(body));
    return false;
}

static nanos renewals_deadline(const struct etcd_endpoint *e)
{
    return has_batch(e) ? e->frontend->self->now : NANOS_NEVER;
}

static void cancel_renewals(struct etcd_endpoint *e)
{
    if (!e->renewals) return;
    etcd_request_cancel(&e->renewals->request);
    while (!list_is_empty(&e->renewals->sent)) list_remove(e->renewals->sent.next);
    while (!list_is_empty(&e->renewals->ready)) list_remove(e->renewals->ready.next);
}

static void free_renewals(struct etcd_endpoint *e)
{
    cancel_renewals(e);
    mem_free(e->renewals);
    e->renewals = NULL;
}

#define LEASE_METHOD(name, type, ...)                                                              \
    .path = "/etcdserverpb.Lease/Lease" name, .json_paths = {__VA_ARGS__},                         \
    .request = &etcdserverpb__lease_##type##_request__descriptor,                                  \
    .response = &etcdserverpb__lease_##type##_response__descriptor

static const struct etcd_method methods[] = {
    {.grpc = {LEASE_METHOD("Grant", grant, "/v3/lease/grant")}, .on_message = grant},
    {.grpc = {LEASE_METHOD("Revoke", revoke, "/v3/lease/revoke", "/v3/kv/lease/revoke")},
     .call_bytes = sizeof(struct revoke_call),
     .ignores_rates = true,
     .on_message = revoke_lease},
    {.grpc = {LEASE_METHOD("KeepAlive", keep_alive, "/v3/lease/keepalive"), .client_streams = true,
              .server_streams = true},
     .call_bytes = sizeof(struct keep_alive),
     .ignores_rates = true,
     .on_message = keep_alive,
     .on_half_close = half_close_keep_alive,
     .on_writable = advance,
     .on_close = close_keep_alive},
    {.grpc = {LEASE_METHOD("TimeToLive", time_to_live, "/v3/lease/timetolive",
                           "/v3/kv/lease/timetolive")},
     .on_message = time_to_live},
    {.grpc = {LEASE_METHOD("Leases", leases, "/v3/lease/leases", "/v3/kv/lease/leases")},
     .on_message = list_leases},
};

const struct etcd_service etcd_lease_service = {
    .methods = methods,
    .method_count = ARRAY_LEN(methods),
    .turn = submit_renewals,
    .deadline = renewals_deadline,
    .reset = cancel_renewals,
    .done = free_renewals,
};
