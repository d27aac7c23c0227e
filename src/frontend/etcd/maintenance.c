/* The Maintenance service, except Snapshot. */
#include "frontend/etcd/frontend.h"

#include "frontend/etcd/permissions.h"
#include "replica/part/status.h"
#include "server/host/parts.h"

#include <stdio.h>

#define TRANSFER_POLL_INTERVAL (20 * NANOS_MS)
#define TRANSFER_ASK_INTERVAL  (500 * NANOS_MS)

void etcd_call_read_summary(struct etcd_call *call, struct level level, etcd_reply_fn on_reply)
{
    struct buf *body = etcd_body(call->endpoint);

    mvcc_encode_status(body);
    etcd_call_read(call, buf_str(body), level, on_reply);
}

const char *etcd_alarm_name(u8 type) { return type == MVCC_ALARM_NOSPACE ? "NOSPACE" : "CORRUPT"; }

struct part *etcd_local_replica(const struct etcd_frontend *f, u64 part)
{
    const struct partition *p = parts_find(node_parts(f->node), part);

    return p ? p->part : NULL;
}

/* ---- Status ---- */

static void on_status(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct etcd_endpoint *e = call->endpoint;
    Etcdserverpb__StatusResponse response = ETCDSERVERPB__STATUS_RESPONSE__INIT;
    Etcdserverpb__DowngradeInfo downgrade = ETCDSERVERPB__DOWNGRADE_INFO__INIT;
    char alarms[MVCC_ALARMS_MAX][64], *errors[MVCC_ALARMS_MAX + 1];
    struct mvcc_summary summary;
    struct mvcc_alarm alarm;

    if (mvcc_summary_decode(reply->body, &summary)) {
        etcd_call_fail(call, ETCD_INTERNAL);
        return;
    }
    while (response.n_errors < MVCC_ALARMS_MAX && mvcc_alarm_next(&summary.alarms, &alarm)) {
        char *text = alarms[response.n_errors];
        snprintf(text, sizeof alarms[0], "memberID:%llu alarm:%s", (unsigned long long)alarm.member,
                 etcd_alarm_name(alarm.type));
        errors[response.n_errors++] = text;
    }
    response.leader = etcd_endpoint_leader(e);
    if (!response.leader)
        errors[response.n_errors++] = (char *)etcd_error_status(ETCD_NO_LEADER).message;
    Etcdserverpb__ResponseHeader header = etcd_header(e, reply->revision);
    response.header = &header;
    response.errors = errors;
    response.version = response.storageversion = ETCD_VERSION;
    /* etcdctl divides by the size, also for an empty keyspace. */
    response.dbsize = response.dbsizeinuse = (i64)u64_max(summary.bytes, 1);
    response.islearner = !etcd_voter_on(e, e->frontend->self->config.self);
    response.raftterm = e->term;
    response.downgradeinfo = &downgrade;
    struct part *replica = etcd_local_replica(e->frontend, e->part);
    if (replica) {
        response.raftindex = raft_commit(part_raft(replica));
        response.raftappliedindex = part_applied(replica);
    }
    grpc_call_reply(&call->grpc, &response.base);
}

static void status(struct etcd_call *call, const ProtobufCMessage *message)
{
    (void)message;
    etcd_call_read_summary(call, ETCD_SERIALIZABLE, on_status);
}

/* ---- Alarm ---- */

struct alarm_call {
    struct etcd_call call;
    u8 type; /* of the alarms to list; 0: all */
};

static void reply_alarms(struct etcd_call *call, u64 revision, struct reader alarms)
{
    Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, revision);
    Etcdserverpb__AlarmResponse response = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    Etcdserverpb__AlarmMember members[MVCC_ALARMS_MAX], *list[MVCC_ALARMS_MAX];
    u8 type = CONTAINER_OF(call, struct alarm_call, call)->type;
    struct mvcc_alarm alarm;

    while (response.n_alarms < MVCC_ALARMS_MAX && mvcc_alarm_next(&alarms, &alarm)) {
        if (type && alarm.type != type) continue;
        Etcdserverpb__AlarmMember *member = &members[response.n_alarms];
        etcdserverpb__alarm_member__init(member);
        member->memberid = alarm.member;
        member->alarm = (Etcdserverpb__AlarmType)alarm.type;
        list[response.n_alarms++] = member;
    }
    response.header = &header;
    response.alarms = list;
    grpc_call_reply(&call->grpc, &response.base);
}

static void on_alarms_read(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct mvcc_summary summary;

    if (mvcc_summary_decode(reply->body, &summary))
        etcd_call_fail(call, ETCD_INTERNAL);
    else
        reply_alarms(call, reply->revision, summary.alarms);
}

static void on_alarm_changed(struct etcd_call *call, struct mvcc_reply *reply)
{
    reply_alarms(call, reply->revision, reply->body);
}

static void alarm_request(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__AlarmRequest *request = (const void *)message;
    u32 action = (u32)request->action, type = (u32)request->alarm;

    if (action > ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE ||
        type > MVCC_ALARM_CORRUPT) {
        etcd_call_fail(call, ETCD_BAD_ENUM);
        return;
    }
    CONTAINER_OF(call, struct alarm_call, call)->type = (u8)type;
    if (action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET) {
        etcd_call_read_summary(call, ETCD_LINEARIZABLE, on_alarms_read);
        return;
    }
    if (!etcd_may_administer(call, AUTH_ADMIN_WRITE, true)) return;
    if (!type) {
        reply_alarms(call, call->endpoint->floor, reader_of(STR("")));
        return;
    }
    struct buf *body = etcd_body(call->endpoint);
    mvcc_encode_alarm((struct mvcc_alarm){request->memberid, (u8)type},
                      action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE, body);
    etcd_call_write(call, buf_str(body), on_alarm_changed);
}

/* ---- Defragment ---- */

static void on_defragmented(struct etcd_call *call, struct mvcc_reply *reply)
{
    Etcdserverpb__DefragmentResponse response = ETCDSERVERPB__DEFRAGMENT_RESPONSE__INIT;

    (void)reply;
    grpc_call_reply(&call->grpc, &response.base);
}

static void defragment(struct etcd_call *call, const ProtobufCMessage *message)
{
    (void)message;
    if (!etcd_may_administer(call, AUTH_ADMIN_WRITE, true)) return;
    struct buf *body = etcd_body(call->endpoint);
    mvcc_encode_defragment(body);
    etcd_call_write(call, buf_str(body), on_defragmented);
}

/* ---- Hash and HashKV, of the nearest replica ---- */

static void on_hashed(struct etcd_call *call, struct mvcc_reply *reply);

static void read_hash(struct etcd_call *call, const struct mvcc_hash *hash)
{
    struct buf *body = etcd_body(call->endpoint);

    mvcc_encode_hash(hash, body);
    etcd_call_read(call, buf_str(body), ETCD_SERIALIZABLE, on_hashed);
}

static void on_hashed(struct etcd_call *call, struct mvcc_reply *reply)
{
    Etcdserverpb__ResponseHeader header = etcd_header(call->endpoint, reply->revision);
    struct mvcc_hash hash;
    u64 compacted;

    if (mvcc_hash_decode(reply->body, &hash, &compacted)) {
        etcd_call_fail(call, ETCD_INTERNAL);
    } else if (hash.resume.len) {
        read_hash(call, &hash);
    } else if (call->method->grpc.response == &etcdserverpb__hash_response__descriptor) {
        Etcdserverpb__HashResponse response = ETCDSERVERPB__HASH_RESPONSE__INIT;
        response.header = &header;
        response.hash = hash.hash;
        grpc_call_reply(&call->grpc, &response.base);
    } else {
        Etcdserverpb__HashKVResponse response = ETCDSERVERPB__HASH_KVRESPONSE__INIT;
        response.header = &header;
        response.hash = hash.hash;
        response.compact_revision = compacted ? (i64)compacted : -1;
        response.hash_revision = (i64)hash.revision;
        grpc_call_reply(&call->grpc, &response.base);
    }
}

static void hash_request(struct etcd_call *call, const ProtobufCMessage *message)
{
    bool has_revision = message->descriptor == &etcdserverpb__hash_kvrequest__descriptor;
    i64 revision = has_revision ? ((const Etcdserverpb__HashKVRequest *)message)->revision : 0;

    if (!etcd_may_administer(call, AUTH_ADMIN_READ, true)) return;
    if (revision < 0)
        etcd_call_fail(call, ETCD_COMPACTED);
    else
        read_hash(call, &(struct mvcc_hash){.revision = (u64)revision});
}

/* ---- MoveLeader ---- */

struct transfer_call {
    struct etcd_call call;
    u64 target; /* node */
    nanos ask_at, deadline;
};

static void pursue_transfer(struct etcd_call *call)
{
    struct transfer_call *t = CONTAINER_OF(call, struct transfer_call, call);
    struct etcd_endpoint *e = call->endpoint;
    node_id leader = etcd_endpoint_leader(e);
    u32 replica = etcd_voter_on(e, t->target);
    nanos now = e->frontend->self->now;

    if (!replica) {
        etcd_call_fail(call, ETCD_BAD_TRANSFEREE);
    } else if (leader == t->target) {
        Etcdserverpb__MoveLeaderResponse response = ETCDSERVERPB__MOVE_LEADER_RESPONSE__INIT;
        grpc_call_reply(&call->grpc, &response.base);
    } else if (now >= t->deadline) {
        etcd_call_fail(call, ETCD_TIMEOUT);
    } else {
        if (now >= t->ask_at &&
            cluster_hand_over(node_cluster(e->frontend->node), e->part, replica))
            t->ask_at = now + TRANSFER_ASK_INTERVAL;
        etcd_call_set_timer(call, TRANSFER_POLL_INTERVAL, pursue_transfer);
    }
}

static void move_leader(struct etcd_call *call, const ProtobufCMessage *message)
{
    struct transfer_call *t = CONTAINER_OF(call, struct transfer_call, call);

    if (!etcd_may_administer(call, AUTH_ADMIN_WRITE, true)) return;
    t->target = ((const Etcdserverpb__MoveLeaderRequest *)message)->targetid;
    t->deadline = etcd_default_deadline(call->endpoint);
    pursue_transfer(call);
}

static void downgrade(struct etcd_call *call, const ProtobufCMessage *message)
{
    (void)message;
    grpc_call_finish(&call->grpc, GRPC_UNIMPLEMENTED,
                     "quorate: the format level cannot be lowered; quorate version shows it");
}

static const struct etcd_method methods[] = {
    {.grpc = ETCD_UNARY("Maintenance/Status", "/v3/maintenance/status", status_request,
                        status_response),
     .on_message = status},
    {.grpc = ETCD_UNARY("Maintenance/Alarm", "/v3/maintenance/alarm", alarm_request,
                        alarm_response),
     .call_bytes = sizeof(struct alarm_call),
     .on_message = alarm_request},
    {.grpc = ETCD_UNARY("Maintenance/Defragment", "/v3/maintenance/defragment", defragment_request,
                        defragment_response),
     .on_message = defragment},
    {.grpc = ETCD_UNARY("Maintenance/Hash", "/v3/maintenance/hash", hash_request, hash_response),
     .on_message = hash_request},
    {.grpc = ETCD_UNARY("Maintenance/HashKV", "/v3/maintenance/hashkv", hash_kvrequest,
                        hash_kvresponse),
     .on_message = hash_request},
    {.grpc = ETCD_UNARY("Maintenance/MoveLeader", "/v3/maintenance/transfer-leadership",
                        move_leader_request, move_leader_response),
     .call_bytes = sizeof(struct transfer_call),
     .on_message = move_leader},
    {.grpc = ETCD_UNARY("Maintenance/Downgrade", "/v3/maintenance/downgrade", downgrade_request,
                        downgrade_response),
     .on_message = downgrade},
};

const struct etcd_service etcd_maintenance_service = {.methods = methods,
                                                      .method_count = ARRAY_LEN(methods)};
