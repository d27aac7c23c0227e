/* Changes of settings that need more than a difference from the file. A change that deletes data needs
 * --accept-loss. A setting that protects data is not weakened because the file omits it. */
#include "cli/spec/plan_internal.h"

#include "replica/machine/cache.h"

bool plan_is_stated(struct planner *p, const struct spec_object *o, struct spec_change change)
{
    return spec_field(o, (const char *)change.name.at) ||
           plan_fail(p, o, 0,
                     "%.*s is missing, and its default is weaker than the cluster's '%.*s'; state "
                     "that value to keep it, or '%.*s' to give it up",
                     STR_ARG(change.name), STR_ARG(change.from),
                     STR_ARG(change.to.len ? change.to : STR("none")));
}

/* ---- Keyspaces ---- */

static u64 quorum_of(const u64 *settings, enum core_keyspace_setting s)
{
    return settings[s] ? settings[s] : settings[CORE_REPLICAS] / 2 + 1;
}

bool keyspace_setting_weakens(enum core_keyspace_setting s, const u64 *old, const u64 *new)
{
    switch (s) {
    case CORE_REPLICAS:
    case CORE_RESIDENCY:
    case CORE_AUTH: return new[s] < old[s];
    case CORE_READ:
    case CORE_WRITE: return quorum_of(new, s) < quorum_of(old, s);
    case CORE_FENCE: return old[s];
    case CORE_CONFLICT: return old[s] != CORE_CONFLICT_MERGE && old[s] != CORE_CONFLICT_LWW;
    default: return false;
    }
}

/* 0 is no limit. */
static bool tightens(u64 old, u64 new) { return new && (!old || new < old); }

static bool keyspace_setting_deletes(enum core_keyspace_setting s, const u64 *old, const u64 *new)
{
    bool evicts = new[CORE_MAXMEMORY] && new[CORE_POLICY] != CACHE_NOEVICTION;
    bool compacts = new[CORE_HISTORY] || new[CORE_HISTORY_REVISIONS];

    switch (s) {
    case CORE_MAXMEMORY: return evicts && tightens(old[s], new[s]);
    case CORE_POLICY:
        return evicts && (old[s] == CACHE_NOEVICTION ||
                          (old[s] >= CACHE_VOLATILE_LRU && new[s] < CACHE_VOLATILE_LRU));
    case CORE_HISTORY:
    case CORE_HISTORY_REVISIONS: /* without either, an etcd keyspace keeps every revision */
        if (new[CORE_MODEL] != CORE_MODEL_ETCD) return new[s] < old[s];
        return compacts && (new[s] < old[s] || tightens(old[s], new[s]));
    case CORE_HISTORY_BYTES: return old[CORE_HISTORY] && new[s] < old[s];
    default: return false;
    }
}

void guard_keyspace_setting(struct planner *p, const struct spec_object *o,
                            enum core_keyspace_setting s, const u64 *old, const u64 *new)
{
    if (keyspace_setting_deletes(s, old, new))
        (void)step_may_delete_data(p, o, o->id, core_keyspace_setting_name(s));
}

/* ---- Topics ---- */

struct topic_values {
    const struct core_topic_config *own, *defaults;
};

/* -1, which is no limit, becomes the largest value. */
static u64 value_of(struct topic_values t, enum core_topic_setting s)
{
    if (core_topic_config_has(t.own, s)) return (u64)t.own->values[s];
    return (u64)(core_topic_config_has(t.defaults, s) ? t.defaults->values[s]
                                                      : core_topic_setting_info(s)->normal);
}

/* The setting by which a topic would keep fewer records. CORE_TOPIC_SETTINGS: there is none. */
static enum core_topic_setting find_shortened(struct topic_values old, struct topic_values new)
{
    static const struct {
        enum core_topic_setting setting;
        u64 policy;
    } limits[] = {{CORE_TOPIC_RETENTION_MS, CORE_CLEANUP_DELETE},
                  {CORE_TOPIC_RETENTION_BYTES, CORE_CLEANUP_DELETE},
                  {CORE_TOPIC_MIN_COMPACTION_LAG_MS, CORE_CLEANUP_COMPACT},
                  {CORE_TOPIC_DELETE_RETENTION_MS, CORE_CLEANUP_COMPACT}};
    u64 policy = value_of(new, CORE_TOPIC_CLEANUP_POLICY);

    if (policy & ~value_of(old, CORE_TOPIC_CLEANUP_POLICY)) return CORE_TOPIC_CLEANUP_POLICY;
    for (u32 i = 0; i < ARRAY_LEN(limits); i++) {
        enum core_topic_setting s = limits[i].setting;
        if (policy & limits[i].policy && value_of(new, s) < value_of(old, s)) return s;
    }
    return CORE_TOPIC_SETTINGS;
}

void guard_topics(struct planner *p, const struct spec_object *o,
                  const struct core_topic_config *wanted)
{
    const struct core_topic_config *defaults = &core_cluster(p->map)->topic_defaults;
    bool is_topic = o->id.kind == SPEC_TOPIC;

    SPEC_EACH (t, p->cluster, SPEC_TOPIC) {
        if (is_topic && !str_equal(t->id.name, o->id.name)) continue;
        const struct topic_values old = {&core_topic_named(p->map, t->id.name)->topic_config,
                                         defaults};
        enum core_topic_setting s = find_shortened(
            old, (struct topic_values){is_topic ? wanted : old.own, is_topic ? defaults : wanted});
        if (s == CORE_TOPIC_SETTINGS) continue;
        (void)step_may_delete_data(
            p, o, t->id,
            core_topic_setting_info(s)->names[is_topic ? CORE_OF_TOPIC : CORE_OF_CLUSTER]);
    }
}

bool topic_default_is_weaker(enum core_topic_setting s, i64 old)
{
    switch (s) {
    case CORE_TOPIC_DELETE_ENABLE: return !old;
    case CORE_TOPIC_DEFAULT_REPLICATION_FACTOR:
    case CORE_TOPIC_OFFSETS_REPLICATION_FACTOR:
    case CORE_TOPIC_TRANSACTION_REPLICATION_FACTOR:
    case CORE_TOPIC_OFFSETS_RETENTION_MINUTES:
    case CORE_TOPIC_PRODUCER_EXPIRATION_MS:
    case CORE_TOPIC_TRANSACTIONAL_ID_EXPIRATION_MS: return old > core_topic_setting_info(s)->normal;
    default: return false;
    }
}
