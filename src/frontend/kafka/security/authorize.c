/* See frontend/kafka/authorize.h. security/auth/acl.h decides. */
#include "base/hash.h"
#include "frontend/kafka/security/security.h"

#define RECORDED_NAME_BYTES 256

static bool decide(struct kafka_call *call, const struct auth_acl_question *q,
                   struct auth_verdict *out)
{
    struct kafka_security *s = call->frontend->security;

    *out = (struct auth_verdict){.reason = AUTH_NO_USER};
    if (!call->conn) return false;
    if (access_is_open(s->access)) return true;
    const struct auth_user *u = kafka_user_of(call->conn);
    const struct auth_rules *everyone = kafka_everyone(call->frontend);
    if (!u || s->everyone.is_unreadable) return false;
    struct auth_place place = principal_place(s->access, &call->conn->login->identity.principal);
    return auth_acl_allows(u, everyone, q, &place, out);
}

/* The record names the operation as a rule would: "write:topic:orders". */
static bool decide_and_record(struct kafka_call *call, const struct auth_acl_question *q)
{
    struct auth_verdict v;
    struct buf what = {0};

    if (decide(call, q, &v)) return true;
    if (!call->conn) return false;
    auth_acl_print(&(struct auth_acl){.operations = BIT(q->operation),
                                      .resource = q->resource,
                                      .name = str_from(q->name.at,
                                                       size_min(q->name.len, RECORDED_NAME_BYTES))},
                   &what);
    access_refused(call->frontend->security->access, &call->conn->login->identity.principal,
                   &(struct auth_request){.command = buf_str(&what)}, &v);
    buf_done(&what);
    return false;
}

bool kafka_authorize(struct kafka_call *call, enum kafka_operation op, enum kafka_resource type,
                     str name)
{
    return decide_and_record(call, &(struct auth_acl_question){op, type, .name = name});
}

bool kafka_is_allowed(struct kafka_call *call, enum kafka_operation op, enum kafka_resource type,
                      str name)
{
    struct auth_verdict v;

    return decide(call, &(struct auth_acl_question){op, type, .name = name}, &v);
}

bool kafka_authorize_create(struct kafka_call *call, str topic)
{
    return kafka_is_allowed(call, KAFKA_OP_CREATE, KAFKA_ON_CLUSTER, KAFKA_CLUSTER_NAME) ||
           kafka_authorize(call, KAFKA_OP_CREATE, KAFKA_ON_TOPIC, topic);
}

bool kafka_authorize_idempotence(struct kafka_call *call)
{
    struct auth_acl_question any_topic = {KAFKA_OP_WRITE, KAFKA_ON_TOPIC, .is_any_name = true};
    struct auth_verdict v;

    return decide(call, &any_topic, &v) || kafka_authorize_cluster(call, KAFKA_OP_IDEMPOTENT_WRITE);
}

bool kafka_authorize_users(struct kafka_call *call, enum kafka_operation op)
{
    return decide_and_record(call,
                             &(struct auth_acl_question){op, KAFKA_ON_CLUSTER, KAFKA_CLUSTER_NAME,
                                                         .is_about_users = true});
}

u64 kafka_user_key(struct kafka_conn *c)
{
    const struct auth_user *u = kafka_user_of(c);

    return u ? hash64(auth_user_name(u).at, auth_user_name(u).len) : 0;
}

i32 kafka_authorized_operations(struct kafka_call *call, enum kafka_resource type, str name)
{
    u32 operations = 0;

    for (enum kafka_operation op = KAFKA_OP_READ; op < KAFKA_OP_END; op++)
        if (auth_resource_operations(type) & BIT(op) && kafka_is_allowed(call, op, type, name))
            operations |= BIT(op);
    return (i32)operations;
}
