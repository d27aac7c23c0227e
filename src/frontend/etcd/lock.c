/* The Lock and Election services. Both use the keys that etcd's client libraries use, so the two
 * kinds of client exclude each other.
 *
 * A candidate writes NAME/LEASE. The key with the lowest create revision holds the lock, and that
 * revision is its fencing token. Each other candidate waits for its predecessor's key. */
#include "base/mem.h"
#include "base/mutant.h"
#include "frontend/etcd/frontend.h"
#include "frontend/etcd/permissions.h"
#include "frontend/etcd/watch.h"

#include <inttypes.h>

#define DEFAULT_TTL_S         60 /* for a candidate without a lease */
#define RETRY_DELAY           (100 * NANOS_MS)
#define WITHDRAWALS_BYTES_MAX (16 * MIB) /* beyond it, a key stays until its lease ends */

struct lock_call {
    struct etcd_call call;
    struct buf name; /* NAME/NAME0: the start and the end of the range of its keys */
    struct buf key, value;
    i64 lease;
    u64 created, written; /* revisions of the candidate's key; Observe: of the last response's */
    u64 revision;         /* Observe: the one to read next; 0: the current one */
    u64 seen;             /* Observe: all changes through this revision are handled */
    bool is_campaign;
    bool must_withdraw; /* the key is in the queue for this call's sake */
    bool is_stalled;    /* Observe waits for its client */
    struct etcd_waiter wait;
};

static struct lock_call *lock_of(struct etcd_call *call)
{
    return CONTAINER_OF(call, struct lock_call, call);
}

static void set_name(struct lock_call *l, ProtobufCBinaryData name)
{
    buf_append(&l->name, name.data, name.len);
    buf_append_u8(&l->name, '/');
    buf_append(&l->name, name.data, name.len);
    buf_append_u8(&l->name, '/' + 1);
}

static struct mvcc_span queue_span(const struct lock_call *l)
{
    size_t half = l->name.len / 2;
    return (struct mvcc_span){str_from(buf_bytes(&l->name), half),
                              str_from(buf_bytes(&l->name) + half, half)};
}

/* Begins IF `target` of the key is `revision` THEN. */
static void encode_if(str key, enum mvcc_target target, u64 revision, struct buf *body)
{
    mvcc_encode_mark(MVCC_IF, body);
    struct mvcc_compare compare = {.span.key = key, .target = (u8)target, .number = (i64)revision};
    mvcc_encode_compare(&compare, body);
    mvcc_encode_mark(MVCC_THEN, body);
}

static void encode_end_if(struct buf *body)
{
    mvcc_encode_mark(MVCC_ELSE, body);
    mvcc_encode_mark(MVCC_END, body);
}

static bool next_result(struct etcd_call *call, struct mvcc_reply *reply, struct mvcc_result *out)
{
    if (mvcc_result_next(&reply->body, out)) return true;
    etcd_call_fail(call, ETCD_INTERNAL);
    return false;
}

/* The row with the lowest or the highest create revision. False: there is none. */
static bool find_end(struct reader rows, bool wants_last, struct mvcc_row *out)
{
    bool found = false;
    for (struct mvcc_row row; mvcc_row_next(&rows, &row); found = true)
        if (!found || (row.create_revision > out->create_revision) == wants_last) *out = row;
    return found;
}

static bool is_transient(enum etcd_error error)
{
    return error == ETCD_NO_LEADER || error == ETCD_TIMEOUT || error == ETCD_TOO_MANY_REQUESTS;
}

/* ---- withdrawals: deleting the key of a candidate whose call ended before its turn ---- */

struct etcd_withdrawals {
    struct etcd_request request;
    struct buf queue; /* length:u32 and body of each request */
};

/* A client that has asked again has written the key again, and keeps it. */
static void queue_withdrawal(struct lock_call *l)
{
    struct etcd_endpoint *e = l->call.endpoint;
    if (!e->withdrawals) e->withdrawals = mem_zalloc(sizeof *e->withdrawals);
    if (e->withdrawals->queue.len > WITHDRAWALS_BYTES_MAX) return;
    struct buf *body = etcd_body(e);
    mvcc_encode_txn(NULL, body);
    encode_if(buf_str(&l->key), MVCC_MOD, l->written, body);
    mvcc_encode_delete(&(struct mvcc_delete){.span.key = buf_str(&l->key)}, body);
    encode_end_if(body);
    buf_append_u32(&e->withdrawals->queue, (u32)body->len);
    buf_append_str(&e->withdrawals->queue, buf_str(body));
}

static void on_withdrawn(struct etcd_request *request, enum etcd_error error,
                         struct mvcc_reply *reply)
{
    (void)reply;
    struct buf *queue = &CONTAINER_OF(request, struct etcd_withdrawals, request)->queue;
    if (!is_transient(error)) buf_consume(queue, 4 + (size_t)get_u32(buf_bytes(queue)));
}

static bool has_withdrawal(const struct etcd_endpoint *e)
{
    return e->withdrawals && e->withdrawals->queue.len && !e->withdrawals->request.entry;
}

static bool submit_withdrawal(struct etcd_endpoint *e)
{
    if (!has_withdrawal(e)) return false;
    const u8 *first = buf_bytes(&e->withdrawals->queue);
    e->withdrawals->request = (struct etcd_request){.is_write = true, .done = on_withdrawn};
    etcd_request_submit(e, &e->withdrawals->request, str_from(first + 4, get_u32(first)));
    return false;
}

static nanos withdrawals_deadline(const struct etcd_endpoint *e)
{
    return has_withdrawal(e) ? e->frontend->self->now + RETRY_DELAY : NANOS_NEVER;
}

static void drop_withdrawals(struct etcd_endpoint *e)
{
    if (!e->withdrawals) return;
    etcd_request_cancel(&e->withdrawals->request);
    buf_done(&e->withdrawals->queue);
    mem_free(e->withdrawals);
    e->withdrawals = NULL;
}

static void close_lock_call(struct etcd_call *call)
{
    struct lock_call *l = lock_of(call);
    etcd_waiter_cancel(&l->wait);
    if (l->must_withdraw && call->endpoint->keyspace) queue_withdrawal(l);
    buf_done(&l->name);
    buf_done(&l->key);
    buf_done(&l->value);
}

/* ---- Lock and Campaign ---- */

static void reply_acquired(struct lock_call *l, u64 revision)
{
    Etcdserverpb__ResponseHeader header = etcd_header(l->call.endpoint, revision);
    if (!grpc_call_is_open(&l->call.grpc)) return;
    l->must_withdraw = false;
    if (!l->is_campaign) {
        V3lockpb__LockResponse response = V3LOCKPB__LOCK_RESPONSE__INIT;
        response.header = &header;
        response.key = protobuf_bytes(buf_str(&l->key));
        grpc_call_reply(&l->call.grpc, &response.base);
        return;
    }
    V3electionpb__LeaderKey leader = V3ELECTIONPB__LEADER_KEY__INIT;
    leader.name = protobuf_bytes(str_from(buf_bytes(&l->name), l->name.len / 2 - 1));
    leader.key = protobuf_bytes(buf_str(&l->key));
    leader.rev = (i64)l->created;
    leader.lease = l->lease;
    V3electionpb__CampaignResponse response = V3ELECTIONPB__CAMPAIGN_RESPONSE__INIT;
    response.header = &header;
    response.leader = &leader;
    grpc_call_reply(&l->call.grpc, &response.base);
}

static void check_turn(struct etcd_call *call);

static void on_predecessor_changed(struct etcd_waiter *wait)
{
    check_turn(&CONTAINER_OF(wait, struct lock_call, wait)->call);
}

static void on_predecessors(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct lock_call *l = lock_of(call);
    struct mvcc_result has_key, older;
    struct mvcc_row predecessor;
    if (!next_result(call, reply, &has_key)) return;
    if (!has_key.succeeded) {
        if (MUTANT(etcd_lock_granted_without_its_key)) reply_acquired(l, reply->revision);
        l->must_withdraw = false;
        grpc_call_finish(&call->grpc, GRPC_UNKNOWN, "mutex: session is expired");
        return;
    }
    if (!next_result(call, reply, &older)) return;
    if (!find_end(older.rows, true, &predecessor)) {
        reply_acquired(l, reply->revision);
        return;
    }
    l->must_withdraw = true;
    l->wait.wake = on_predecessor_changed;
    etcd_waiter_start(call->endpoint, &l->wait, (struct mvcc_span){.key = predecessor.key},
                      reply->revision);
}

/* A candidate keeps its place through an outage. */
static void on_check_failed(struct etcd_call *call, enum etcd_error error)
{
    if (is_transient(error))
        etcd_call_set_timer(call, RETRY_DELAY, check_turn);
    else
        etcd_call_fail(call, error);
}

/* One read shows both that the key still exists and that no older one does. */
static void check_turn(struct etcd_call *call)
{
    struct lock_call *l = lock_of(call);
    if (!grpc_call_is_open(&call->grpc)) return;
    struct buf *body = etcd_body(call->endpoint);
    struct mvcc_range older = {
        .span = queue_span(l), .flags = MVCC_KEYS_ONLY, .create_max = (i64)l->created - 1};
    mvcc_encode_txn(NULL, body);
    encode_if(buf_str(&l->key), MVCC_CREATE, l->created, body);
    mvcc_encode_range(&older, body);
    encode_end_if(body);
    call->on_error = on_check_failed;
    if (etcd_may_request(call, buf_str(body)))
        etcd_call_read(call, buf_str(body), ETCD_LINEARIZABLE, on_predecessors);
}

static void on_enqueued(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct lock_call *l = lock_of(call);
    struct mvcc_result put;
    struct mvcc_row previous;
    if (!next_result(call, reply, &put)) return;
    bool is_new = !mvcc_row_next(&put.rows, &previous);
    l->written = reply->revision;
    l->created = is_new ? reply->revision : previous.create_revision;
    l->must_withdraw = is_new; /* an older key may already hold the lock */
    check_turn(call);
}

static void enqueue(struct etcd_call *call)
{
    struct lock_call *l = lock_of(call);
    buf_append_str(&l->key, queue_span(l).key);
    u64 magnitude = l->lease < 0 ? 0 - (u64)l->lease : (u64)l->lease;
    buf_printf(&l->key, "%s%" PRIx64, l->lease < 0 ? "-" : "", magnitude);
    struct buf *body = etcd_body(call->endpoint);
    if (!etcd_call_begin_txn(call, body)) return;
    struct mvcc_put put = {buf_str(&l->key), buf_str(&l->value), l->lease, MVCC_PREVIOUS};
    mvcc_encode_put(&put, body);
    buf_done(&l->value);
    call->completes_write = true; /* only the reply tells which key to withdraw */
    if (etcd_may_request(call, buf_str(body))) etcd_call_write(call, buf_str(body), on_enqueued);
}

static void on_own_lease(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct mvcc_lease_info info;
    if (mvcc_lease_info_decode(reply->body, &info)) {
        etcd_call_fail(call, ETCD_INTERNAL);
        return;
    }
    lock_of(call)->lease = info.id;
    enqueue(call);
}

static void acquire(struct etcd_call *call, ProtobufCBinaryData name, i64 lease)
{
    set_name(lock_of(call), name);
    lock_of(call)->lease = lease;
    if (lease) {
        enqueue(call);
        return;
    }
    struct buf *body = etcd_body(call->endpoint);
    mvcc_encode_lease_grant(0, DEFAULT_TTL_S, body);
    if (etcd_may_request(call, buf_str(body))) etcd_call_write(call, buf_str(body), on_own_lease);
}

static void lock(struct etcd_call *call, const ProtobufCMessage *message)
{
    const V3lockpb__LockRequest *request = (const void *)message;
    acquire(call, request->name, request->lease);
}

static void campaign(struct etcd_call *call, const ProtobufCMessage *message)
{
    const V3electionpb__CampaignRequest *request = (const void *)message;
    lock_of(call)->is_campaign = true;
    buf_append_str(&lock_of(call)->value, protobuf_str(request->value));
    acquire(call, request->name, request->lease);
}

/* ---- Unlock, Resign and Proclaim ---- */

static void reply_header(struct etcd_call *call, struct mvcc_reply *reply)
{
    etcd_call_reply_header(call, reply->revision);
}

/* NULL: the call has failed. */
static struct buf *begin_write(struct etcd_call *call, ProtobufCBinaryData key)
{
    if (!key.len) {
        etcd_call_fail(call, ETCD_EMPTY_KEY);
        return NULL;
    }
    struct buf *body = etcd_body(call->endpoint);
    return etcd_call_begin_txn(call, body) ? body : NULL;
}

static struct buf *begin_leader_write(struct etcd_call *call, const V3electionpb__LeaderKey *leader)
{
    if (!leader) {
        grpc_call_finish(&call->grpc, GRPC_UNKNOWN, "\"leader\" field must be provided");
        return NULL;
    }
    struct buf *body = begin_write(call, leader->key);
    if (body) encode_if(protobuf_str(leader->key), MVCC_CREATE, (u64)leader->rev, body);
    return body;
}

static void unlock(struct etcd_call *call, const ProtobufCMessage *message)
{
    const V3lockpb__UnlockRequest *request = (const void *)message;
    struct buf *body = begin_write(call, request->key);
    if (!body) return;
    mvcc_encode_delete(&(struct mvcc_delete){.span.key = protobuf_str(request->key)}, body);
    if (etcd_may_request(call, buf_str(body))) etcd_call_write(call, buf_str(body), reply_header);
}

static void resign(struct etcd_call *call, const ProtobufCMessage *message)
{
    const V3electionpb__ResignRequest *request = (const void *)message;
    struct buf *body = begin_leader_write(call, request->leader);
    if (!body) return;
    mvcc_encode_delete(&(struct mvcc_delete){.span.key = protobuf_str(request->leader->key)}, body);
    encode_end_if(body);
    if (etcd_may_request(call, buf_str(body))) etcd_call_write(call, buf_str(body), reply_header);
}

static void on_proclaimed(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct mvcc_result has_key;
    if (!next_result(call, reply, &has_key)) return;
    if (has_key.succeeded)
        reply_header(call, reply);
    else
        grpc_call_finish(&call->grpc, GRPC_UNKNOWN, "election: not leader");
}

static void proclaim(struct etcd_call *call, const ProtobufCMessage *message)
{
    const V3electionpb__ProclaimRequest *request = (const void *)message;
    struct buf *body = begin_leader_write(call, request->leader);
    if (!body) return;
    struct mvcc_put put = {protobuf_str(request->leader->key), protobuf_str(request->value),
                           request->leader->lease, 0};
    mvcc_encode_put(&put, body);
    encode_end_if(body);
    if (etcd_may_request(call, buf_str(body))) etcd_call_write(call, buf_str(body), on_proclaimed);
}

/* ---- Leader and Observe ---- */

static void read_candidates(struct etcd_call *call);
static void find_change(struct etcd_call *call);

static void on_candidates_changed(struct etcd_waiter *wait)
{
    find_change(&CONTAINER_OF(wait, struct lock_call, wait)->call);
}

static void await_change(struct lock_call *l, u64 after)
{
    l->seen = after;
    l->wait.wake = on_candidates_changed;
    etcd_waiter_start(l->call.endpoint, &l->wait, queue_span(l), after);
}

static void on_change(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct lock_call *l = lock_of(call);
    struct mvcc_events events;
    struct mvcc_event first;
    if (mvcc_events_decode(reply->body, &events)) {
        etcd_call_fail(call, ETCD_INTERNAL);
    } else if (mvcc_event_next(&events.events, &first)) {
        l->revision = first.row.mod_revision;
        read_candidates(call);
    } else {
        await_change(l, u64_max(l->seen, events.through));
    }
}

static void find_change(struct etcd_call *call)
{
    struct lock_call *l = lock_of(call);
    if (!grpc_call_is_open(&call->grpc)) return;
    struct buf *body = etcd_body(call->endpoint);
    struct mvcc_changes next = {.from = l->seen + 1,
                                .span = queue_span(l),
                                .flags = MVCC_SPLIT_REVISIONS,
                                .budget.bytes_max = 4 * KIB};
    mvcc_encode_changes(&next, body);
    etcd_call_read(call, buf_str(body), ETCD_LINEARIZABLE, on_change);
}

static void send_leader(struct etcd_call *call, u64 revision, const struct mvcc_row *row)
{
    Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, revision);
    Mvccpb__KeyValue kv = etcd_key_value(row);
    V3electionpb__LeaderResponse response = V3ELECTIONPB__LEADER_RESPONSE__INIT;
    response.header = &header;
    response.kv = &kv;
    grpc_call_send(&call->grpc, &response.base);
}

static void on_candidates(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct lock_call *l = lock_of(call);
    struct mvcc_result candidates;
    struct mvcc_row leader = {0};
    if (!next_result(call, reply, &candidates)) return;
    bool has_leader = find_end(candidates.rows, false, &leader);
    bool is_same = leader.mod_revision == l->written && str_equal(leader.key, buf_str(&l->key));
    if (has_leader && !is_same) {
        send_leader(call, candidates.read_revision, &leader);
        l->written = leader.mod_revision;
        buf_clear(&l->key);
        buf_append_str(&l->key, leader.key);
    }
    if (call->method->grpc.server_streams) {
        await_change(l, candidates.read_revision);
    } else if (has_leader) {
        grpc_call_finish(&call->grpc, GRPC_OK, NULL);
    } else {
        grpc_call_finish(&call->grpc, GRPC_UNKNOWN, "election: no leader");
    }
}

static void on_observe_failed(struct etcd_call *call, enum etcd_error error)
{
    if (error == ETCD_COMPACTED) lock_of(call)->revision = 0;
    if (error == ETCD_COMPACTED || is_transient(error))
        etcd_call_set_timer(call, RETRY_DELAY, read_candidates);
    else
        etcd_call_fail(call, error);
}

/* Observe reads at the revision of each change, so it reports every proclaimed value. */
static void read_candidates(struct etcd_call *call)
{
    struct lock_call *l = lock_of(call);
    if (!grpc_call_is_open(&call->grpc)) return;
    l->is_stalled = !grpc_call_is_writable(&call->grpc);
    if (l->is_stalled) {
        grpc_call_want_writable(&call->grpc);
        return;
    }
    struct buf *body = etcd_body(call->endpoint);
    mvcc_encode_txn(NULL, body);
    mvcc_encode_range(&(struct mvcc_range){.span = queue_span(l), .revision = l->revision}, body);
    if (etcd_may_request(call, buf_str(body)))
        etcd_call_read(call, buf_str(body), ETCD_LINEARIZABLE, on_candidates);
}

static void resume_reading(struct etcd_call *call)
{
    if (lock_of(call)->is_stalled) read_candidates(call);
}

static void find_leader(struct etcd_call *call, const ProtobufCMessage *message)
{
    const V3electionpb__LeaderRequest *request = (const void *)message;
    set_name(lock_of(call), request->name);
    if (call->method->grpc.server_streams) call->on_error = on_observe_failed;
    read_candidates(call);
}

#define LOCK_METHOD(name, type)                                                                    \
    .path = "/v3lockpb.Lock/" name, .json_paths = {"/v3/lock/" #type},                             \
    .request = &v3lockpb__##type##_request__descriptor,                                            \
    .response = &v3lockpb__##type##_response__descriptor
#define ELECTION_METHOD(name, json, type)                                                          \
    .path = "/v3electionpb.Election/" name, .json_paths = {"/v3/election/" json},                  \
    .request = &v3electionpb__##type##_request__descriptor,                                        \
    .response = &v3electionpb__##type##_response__descriptor
#define WITH_STATE                                                                                 \
    .call_bytes = sizeof(struct lock_call), .on_writable = resume_reading,                         \
    .on_close = close_lock_call

static const struct etcd_method methods[] = {
    {.grpc = {LOCK_METHOD("Lock", lock)}, .on_message = lock, WITH_STATE},
    {.grpc = {LOCK_METHOD("Unlock", unlock)}, .on_message = unlock},
    {.grpc = {ELECTION_METHOD("Campaign", "campaign", campaign)},
     .on_message = campaign,
     WITH_STATE},
    {.grpc = {ELECTION_METHOD("Proclaim", "proclaim", proclaim)}, .on_message = proclaim},
    {.grpc = {ELECTION_METHOD("Resign", "resign", resign)}, .on_message = resign},
    {.grpc = {ELECTION_METHOD("Leader", "leader", leader)}, .on_message = find_leader, WITH_STATE},
    {.grpc = {ELECTION_METHOD("Observe", "observe", leader), .server_streams = true},
     .on_message = find_leader,
     WITH_STATE},
};

const struct etcd_service etcd_lock_service = {
    .methods = methods,
    .method_count = ARRAY_LEN(methods),
    .turn = submit_withdrawal,
    .deadline = withdrawals_deadline,
    .reset = drop_withdrawals,
    .done = drop_withdrawals,
};
