/* Charges Produce and Fetch to their quotas. */
#include "base/hash.h"
#include "frontend/kafka/security/security.h"
#include "security/auth/quota.h"

/* Clients share a bucket if they agree in everything that the rule names. */
static u64 bucket_key(const struct kafka_call *call, const struct auth_word *rule, str user)
{
    u64 key = hash_mix(call->frontend->security->rate_seed, rule->quota.direction);

    key = hash_mix(key, rule->quota.ignores_user ? 0 : hash64(user.at, user.len));
    return hash_mix(key, rule->quota.client == AUTH_CLIENT_ALL
                             ? 0
                             : hash64(call->client_id.at, call->client_id.len));
}

u32 kafka_throttle(struct kafka_call *call)
{
    bool produces = call->handler->key == KAFKA_API_PRODUCE;

    if (!produces && call->handler->key != KAFKA_API_FETCH) return 0;
    const struct auth_user *u = kafka_user_of(call->conn);
    const struct auth_word *rule = auth_quota_find(
        u ? auth_user_rules(u) : NULL, kafka_everyone(call->frontend),
        produces ? AUTH_QUOTA_PRODUCE : AUTH_QUOTA_FETCH, call->client_id);
    if (LIKELY(!rule)) return 0;

    nanos wait = rates_charge(&call->frontend->security->rates,
                              bucket_key(call, rule, u ? auth_user_name(u) : STR("")),
                              rule->quota.rate, produces ? call->request_bytes : call->record_bytes,
                              call->frontend->self->now);
    return (u32)((wait + NANOS_MS - 1) / NANOS_MS);
}
