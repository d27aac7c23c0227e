/* See frontend/kafka/authorize.h. security/auth/acl.h decides. */
#include "base/hash.h"
#include "frontend/kafka/security/security.h"

static bool decide(struct kafka_call *call, const struct auth_acl_question *q,
                   struct auth_verdict *out)
{
    struct access *a = call->frontend->security->access;

    *out = (struct auth_verdict){.reason = AUTH_NO_USER};
    if (!call->conn) return false;
    if (access_is_open(a)) return true;
    return kafka_user_of(call->conn) &&
           access_binding_allows(a, &call->conn->login->identity.principal, q, out);
}

static bool decide_and_record(struct kafka_call *call, const struct auth_acl_question *q)
{
    struct auth_verdict v;

    if (decide(call, q, &v)) return true;
    if (call->conn)
        access_binding_refused(call->frontend->security->access,
                               &call->conn->login->identity.principal, q, &v);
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
