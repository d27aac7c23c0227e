/* An entry on its way through the gateway of an endpoint's partition. */
#include "frontend/etcd/calls.h"

#include "base/mutant.h"
#include "replica/machine/entry.h"
#include "server/admission/admission.h"
#include "server/node/latency.h"

/* Go clients do not retry a write, so a request has to outlast an election. */
#define REQUEST_TIME (7 * NANOS_SEC)
#define FLOOR_WAIT   (150 * NANOS_MS)

/* A local read that is behind the floor asks the leader. If the leader does not answer in time, the
 * read is local again, so a node without a quorum still serves it. The floor of session
 * reads (replica/part/follow.c) cannot do this: it is a time, and such a read fails without a
 * leader.
 *
 * A restarted replica begins at its last checkpoint, and the endpoint has forgotten what it told
 * before. So until the leader has answered once, a local read first asks the leader for a floor. */
enum attempt { ATTEMPT_FLOOR, ATTEMPT_FIRST, ATTEMPT_LEADER, ATTEMPT_LAST };

nanos etcd_default_deadline(const struct etcd_endpoint *e)
{
    const struct self *self = e->frontend->self;

    return self->now + u64_max(REQUEST_TIME, self->config.request_timeout);
}

static void on_reply(struct gateway_request *sent, const struct gateway_reply *reply);

static void send_entry(struct etcd_request *r, struct gateway *gateway)
{
    bool asks_leader = r->attempt == ATTEMPT_FLOOR || r->attempt == ATTEMPT_LEADER;
    nanos soon = r->endpoint->frontend->self->now + FLOOR_WAIT;

    r->gateway = gateway;
    r->sent = (struct gateway_request){
        .kind = r->is_write ? GATEWAY_WRITE : GATEWAY_READ,
        .entry = r->entry,
        .deadline = asks_leader ? u64_min(soon, r->deadline) : r->deadline,
        .level = r->is_write || asks_leader ? ETCD_LINEARIZABLE : r->level,
        .key_hash = asks_leader ? 0 : r->key_hash,
        .done = on_reply};
    if (UNLIKELY(r->trace != NULL)) r->sent.trace = r->trace->context;
    gateway_submit(gateway, &r->sent);
}

static void dispatch(struct etcd_request *r, const struct partition *p)
{
    r->gateway = NULL;
    if (p && p->gateway)
        send_entry(r, p->gateway);
    else
        list_push(&r->endpoint->waiting, &r->link);
}

static void release(struct etcd_request *r)
{
    struct etcd_frontend *f = r->endpoint->frontend;

    if (r->share)
        share_give_back(&node_admission(f->node)->bulkhead, r->share,
                        r->is_write ? GATEWAY_WRITE : GATEWAY_READ, r->bytes);
    r->share = NULL;
    r->entry = NULL;
    f->requests--;
}

static bool respects_floor(const struct etcd_request *r)
{
    return !r->is_write && r->level.kind == LEVEL_LOCAL && !MUTANT(etcd_floor_ignored);
}

static bool needs_another_attempt(const struct etcd_request *r, const struct mvcc_reply *reply)
{
    if (!respects_floor(r)) return false;
    if (r->attempt == ATTEMPT_FLOOR) return true;
    if (r->attempt == ATTEMPT_FIRST) return reply && reply->revision < r->floor;
    return r->attempt == ATTEMPT_LEADER && !reply;
}

static void on_reply(struct gateway_request *sent, const struct gateway_reply *reply)
{
    struct etcd_request *r = CONTAINER_OF(sent, struct etcd_request, sent);
    struct etcd_endpoint *e = r->endpoint;
    struct node *node = e->frontend->node;
    struct mvcc_reply decoded;
    bool has_bytes = !reply->failed && reply->outcome.kind == OUTCOME_REPLY;
    bool is_decoded = has_bytes && mvcc_reply_decode(reply->bytes, &decoded) == OK;

    if (is_decoded && r->keyspace == e->keyspace) {
        e->floor = u64_max(e->floor, decoded.revision);
        e->has_floor |= level_is_linearizable(sent->level);
    }
    if (needs_another_attempt(r, is_decoded ? &decoded : NULL)) {
        if (r->attempt == ATTEMPT_FLOOR) r->floor = e->floor;
        r->attempt++;
        r->entry = rcbuf_ref(sent->entry);
        dispatch(r, NULL); /* the next iteration finds the partition again */
        return;
    }
    if (r->share) {
        latencies_count(node_latencies(node), r->share->keyspace, sent, r->began, reply);
        if (r->is_write && has_bytes)
            share_note_answer(&node_admission(node)->bulkhead, r->share, r->gateway, r->bytes);
    }
    release(r);
    if (r->keyspace != e->keyspace) {
        r->done(r, r->is_write ? ETCD_TIMEOUT : ETCD_DROPPED, NULL);
    } else if (is_decoded) {
        r->done(r, etcd_error_of_status(decoded.status), &decoded);
    } else {
        e->failed_writes += r->is_write;
        r->done(r, has_bytes ? ETCD_INTERNAL : etcd_error_of_outcome(reply->outcome.kind), NULL);
    }
}

void etcd_request_submit(struct etcd_endpoint *e, struct etcd_request *r, str body)
{
    struct etcd_frontend *f = e->frontend;

    assert(!r->entry);
    const struct partition *p = etcd_endpoint_partition(e);
    r->endpoint = e;
    r->keyspace = e->keyspace;
    r->entry = entry_make(
        &(struct entry){.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = body});
    r->bytes = r->entry->len;
    r->floor = e->floor;
    bool needs_floor = respects_floor(r) && !e->has_floor && !MUTANT(etcd_floor_lost_at_restart);
    r->attempt = needs_floor ? ATTEMPT_FLOOR : ATTEMPT_FIRST;
    r->began = f->self->now;
    if (!r->deadline) r->deadline = etcd_default_deadline(e);
    if (r->conn)
        r->share = admission_charge(grpc_conn_admission(r->conn),
                                    r->is_write ? GATEWAY_WRITE : GATEWAY_READ, r->bytes);
    f->requests++;
    dispatch(r, p);
}

void etcd_request_cancel(struct etcd_request *r)
{
    if (!r->entry) return;
    if (r->gateway) {
        gateway_cancel(r->gateway, &r->sent);
    } else {
        list_remove(&r->link);
        rcbuf_unref(r->entry);
    }
    release(r);
}

void etcd_requests_turn(struct etcd_endpoint *e)
{
    struct list due;

    if (list_is_empty(&e->waiting)) return;
    const struct partition *p = etcd_endpoint_partition(e);
    list_init(&due);
    list_splice(&due, &e->waiting);
    for (struct list *at; (at = list_first(&due));) {
        struct etcd_request *r = CONTAINER_OF(at, struct etcd_request, link);
        bool is_dropped = r->keyspace && r->keyspace != e->keyspace;
        if (is_dropped || e->problem[0] || e->frontend->self->now >= r->deadline) {
            etcd_request_cancel(r);
            e->failed_writes += r->is_write;
            r->done(r, is_dropped ? ETCD_DROPPED : ETCD_NO_LEADER, NULL);
            continue;
        }
        list_remove(at);
        r->keyspace = e->keyspace;
        dispatch(r, p);
    }
}
