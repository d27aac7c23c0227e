/* Charges connections and requests to the quotas of their user, and Produce and Fetch to those of
 * their bytes and topics. */
#include "base/hash.h"
#include "frontend/kafka/audit.h"
#include "frontend/kafka/quota.h"
#include "frontend/kafka/security/security.h"
#include "runtime/env/run_queue.h"
#include "security/auth/quota.h"
#include "server/gateway/routes.h"

#define REQUEST_WAIT_MAX NANOS_SEC

struct bucket {
    u64 key;
    u64 rate; /* 0: the client has no quota */
};

/* Clients share a bucket if they agree in everything that the rule names. */
static struct bucket bucket_of(struct kafka_conn *c, str client_id,
                               enum auth_quota_direction direction)
{
    const struct auth_user *u = kafka_user_of(c);
    const struct auth_word *rule = auth_quota_find(u ? auth_user_rules(u) : NULL,
                                                   access_everyone(c->frontend->security->access),
                                                   direction, client_id);

    if (LIKELY(!rule)) return (struct bucket){0};
    u64 key = hash_mix(c->frontend->security->rate_seed, direction);
    key = hash_mix(key, rule->quota.ignores_user ? 0 : kafka_user_key(c));
    key = hash_mix(key,
                   rule->quota.client == AUTH_CLIENT_ALL ? 0 : hash64(client_id.at, client_id.len));
    return (struct bucket){key, rule->quota.rate};
}

static nanos charge(struct kafka_conn *c, struct bucket b, size_t bytes)
{
    struct kafka_frontend *f = c->frontend;

    return b.rate ? rates_charge(&f->security->rates, b.key, b.rate, bytes, f->self->now) : 0;
}

/* A connection that has waited is served even if others have added to the debt meanwhile.
 * Otherwise the nearest of several consumers would get the whole rate. */
size_t kafka_fetch_allowance(struct kafka_call *call)
{
    struct bucket b = bucket_of(call->conn, call->client_id, AUTH_QUOTA_FETCH);
    bool is_first = !call->conn->login->has_fetched;

    call->conn->login->has_fetched = true;
    if (LIKELY(!b.rate)) return SIZE_MAX;
    return is_first && charge(call->conn, b, 0) ? 0 : (size_t)u64_min(b.rate, SIZE_MAX);
}

nanos kafka_produce_debt(struct kafka_conn *c, str client_id)
{
    return charge(c, bucket_of(c, client_id, AUTH_QUOTA_PRODUCE), 0);
}

/* ---- Connections and requests. A connection belongs to no keyspace ---- */

static struct quota_request user_request(struct kafka_conn *c)
{
    struct principal *p = &c->login->identity.principal;
    struct quota of_user = kafka_user_of(c) ? access_quota(c->frontend->security->access, p)
                                            : (struct quota){0};

    return quota_request_of(c->frontend->self->now, 0, (struct quota){0}, principal_name(p),
                            of_user);
}

bool kafka_has_seat(struct kafka_conn *c)
{
    struct quota_request r = user_request(c);
    struct quota_refusal why = quotas_take_seat(&c->admission.admission->quotas, &c->admission.seat,
                                                &r);

    if (!why.limit) return true;
    admission_count_limit(c->admission.admission, why.limit);
    kafka_conn_warn(c, "its user has reached limit=%s", limit_rows[why.limit].name);
    return false;
}

/* A connection waits for REQUEST_WAIT_MAX at most. Requests at that pace add no debt. */
static nanos charge_once(struct kafka_call *call, const struct quota_request *r,
                         enum limit_id limit)
{
    struct admission *admission = call->conn->admission.admission;
    nanos wait = quotas_charge(&admission->quotas, r, 0);

    if (wait < REQUEST_WAIT_MAX) wait = quotas_charge(&admission->quotas, r, 1);
    if (!wait) return 0;
    admission_count_limit(admission, limit);
    quotas_note_reached(&admission->quotas, r, limit);
    return u64_min(wait, REQUEST_WAIT_MAX);
}

/* The loop's time goes to each topic in turn. A connection keeps its order, so it queues as a whole,
 * with the first topic of its latest request. */
static void switch_owner(struct kafka_call *call, u32 topic)
{
    struct admission_conn *c = &call->conn->admission;
    struct owner *o = owner_find(call->frontend->self->env, topic);

    if (!o) return;
    run_queue_switch(o);
    if (call->charged_topic || admission_owner(c) == o || admission_is_queued(c)) return;
    admission_set_keyspace(c, topic);
}

void kafka_charge_topic(struct kafka_call *call, u64 part)
{
    const struct core *map = kafka_map(call->frontend);
    const struct core_part *p = map && call->conn ? core_part(map, part) : NULL;

    if (!p || p->keyspace == call->charged_topic) return;
    switch_owner(call, p->keyspace);
    call->charged_topic = p->keyspace;
    const struct core_keyspace *topic = core_keyspace(map, p->keyspace);
    kafka_audit_records(call, topic->id, core_str(&topic->name));
    struct quota quota = routes_quota_of(topic);
    if (LIKELY(!quota.requests)) return;
    struct quota_request r = quota_request_of(call->frontend->self->now, p->keyspace, quota,
                                              STR(""), (struct quota){0});
    call->topic_wait = u64_max(call->topic_wait, charge_once(call, &r, LIMIT_KEYSPACE_REQUESTS));
}

/* Heartbeats are free: one that waited for long could cost a consumer its partitions. */
static nanos charge_request(struct kafka_call *call)
{
    const struct kafka_handler *h = call->handler;

    if (h->flags & KAFKA_API_BEFORE_LOGIN || h->key == KAFKA_API_HEARTBEAT ||
        h->key == KAFKA_API_CONSUMER_GROUP_HEARTBEAT || h->key == KAFKA_API_SHARE_GROUP_HEARTBEAT)
        return 0;
    struct quota_request r = user_request(call->conn);
    return charge_once(call, &r, LIMIT_USER_REQUESTS);
}

u32 kafka_throttle(struct kafka_call *call)
{
    struct kafka_conn *c = call->conn;
    nanos wait = 0;

    if (call->handler->key == KAFKA_API_PRODUCE)
        wait = charge(c, bucket_of(c, call->client_id, AUTH_QUOTA_PRODUCE), call->request_bytes);
    else if (call->handler->key == KAFKA_API_FETCH || call->handler->key == KAFKA_API_SHARE_FETCH)
        wait = charge(c, bucket_of(c, call->client_id, AUTH_QUOTA_FETCH), call->record_bytes);
    wait = u64_max(u64_max(wait, call->topic_wait), charge_request(call));
    return (u32)((wait + NANOS_MS - 1) / NANOS_MS);
}
