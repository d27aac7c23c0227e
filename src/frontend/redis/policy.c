/* See policy.h. */
#include "frontend/redis/policy.h"

#include "frontend/redis/commands/subjects.h"
#include "frontend/redis/etcd_keys.h"
#include "frontend/redis/residency.h"

enum { SETTING_POLICIES = 4, POLICIES_MAX = 32 /* the bits of keyspace_routes.policies */ };

enum policy_verdict policy_refuse(struct resp_writer *error, const char *text)
{
    if (!text) return POLICY_RUN;
    resp_error(error, text);
    return POLICY_REFUSED;
}

void policy_wait_forget(struct client *c)
{
    if (c->policy_wait) mem_free(c->policy_wait->refusal);
    mem_free(c->policy_wait);
    c->policy_wait = NULL;
}

/* ---- The policies of settings ---- */

static bool has_residency(const struct core *map, const struct keyspace_routes *k)
{
    (void)map;
    return k->has_residency;
}

static enum policy_verdict check_residency(struct call *call, enum call_path path,
                                           struct resp_writer *error)
{
    bool may_run = path == CALL_WRAPPER ? redis_residency_serves(call, error)
                                        : redis_residency_accepts(call, error);

    return may_run ? POLICY_RUN : POLICY_REFUSED;
}

static bool is_etcd(const struct core *map, const struct keyspace_routes *k)
{
    (void)map;
    return k->is_mvcc;
}

static enum policy_verdict check_etcd(struct call *call, enum call_path path,
                                      struct resp_writer *error)
{
    (void)path;
    return redis_etcd_accepts(call, error) ? POLICY_RUN : POLICY_REFUSED;
}

static bool limits_values(const struct core *map, const struct keyspace_routes *k)
{
    (void)map;
    return k->value_bytes_max;
}

static enum policy_verdict check_values(struct call *call, enum call_path path,
                                        struct resp_writer *error)
{
    char text[OVERSIZE_ERROR_BYTES];

    (void)path;
    if (!redis_oversize_value(call->client, call->command, call->argv, call->argc, text))
        return POLICY_RUN;
    return policy_refuse(error, text);
}

static bool has_subjects(const struct core *map, const struct keyspace_routes *k)
{
    (void)map;
    return k->has_subjects;
}

static enum policy_verdict check_subjects(struct call *call, enum call_path path,
                                          struct resp_writer *error)
{
    (void)path;
    return policy_refuse(
        error, redis_subjects_refusal(call->client, call->command, call->argv, call->argc));
}

/* ---- The list ---- */

static struct keyspace_policy policy_list[POLICIES_MAX] = {
    {.applies = has_residency, .paths = CALL_PARSED | CALL_WRAPPER, .check = check_residency},
    {.applies = is_etcd, .paths = CALL_PARSED, .check = check_etcd},
    {.applies = limits_values, .paths = CALL_PARSED, .check = check_values},
    {.applies = has_subjects, .paths = CALL_PARSED, .check = check_subjects},
};
static u32 policy_count = SETTING_POLICIES;

void redis_policy_register(const struct keyspace_policy *policy)
{
    assert(policy_count < POLICIES_MAX);
    assert(policy->applies && policy->paths && policy->check);
    for (u32 i = policy_count++; i > SETTING_POLICIES; i--) policy_list[i] = policy_list[i - 1];
    policy_list[SETTING_POLICIES] = *policy;
}

u32 redis_policies_of(const struct core *map, const struct keyspace_routes *k)
{
    u32 policies = 0;

    for (u32 i = 0; i < policy_count; i++) policies |= (u32)policy_list[i].applies(map, k) << i;
    return policies;
}

static const struct keyspace_policy *take_first(u32 *policies)
{
    const struct keyspace_policy *first = &policy_list[__builtin_ctz(*policies)];

    *policies &= *policies - 1;
    return first;
}

enum policy_verdict redis_policies_check(struct call *call, enum call_path path,
                                         struct resp_writer *error)
{
    u32 policies = routes_fresh(call->door->routes, call->client->keyspace)->policies;
    enum policy_verdict verdict = POLICY_RUN;

    while (policies && verdict == POLICY_RUN) {
        const struct keyspace_policy *p = take_first(&policies);
        if (p->paths & path) verdict = p->check(call, path, error);
    }
    assert(path == CALL_DIRECT || verdict <= POLICY_REFUSED);
    return verdict;
}

void redis_policies_submitted(u32 policies, const struct call *call)
{
    while (policies) {
        const struct keyspace_policy *p = take_first(&policies);
        if (p->submitted) p->submitted(call);
    }
}

struct level redis_policies_read_level(const struct client *c, struct level wanted)
{
    for (u32 policies = c->keyspace->policies; policies;) {
        const struct keyspace_policy *p = take_first(&policies);
        if (p->read_level) wanted = p->read_level(c, wanted);
    }
    return wanted;
}

struct view_guard redis_policies_guard(const struct core *map, u32 keyspace)
{
    struct view_guard guard;

    for (u32 i = 0; i < policy_count; i++)
        if (policy_list[i].guard && policy_list[i].guard(map, keyspace, &guard)) return guard;
    return (struct view_guard){.epoch = core_cluster(map)->epoch};
}
