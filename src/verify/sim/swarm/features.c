#include "verify/sim/swarm/features.h"

#include "base/assert.h"
#include "model/core/core.h"
#include "verify/sim/workload/table.h"

#include <stdio.h>

enum { WORKLOAD_PERCENT = 10, MISSING_SHOWN = 40 };

static const struct {
    const char *name;
    u32 percent;
} features[FEATURE_WORKLOADS] = {
    [FEATURE_HASH] = {"hash", 40},
    [FEATURE_RANGE] = {"range", 25},
    [FEATURE_MEMORY] = {"memory", 12}, /* rare, because it rules out most faults */
    [FEATURE_HISTORY] = {"history", 25},
    [FEATURE_CACHE] = {"cache", 20},
    [FEATURE_EVENTUAL] = {"eventual", 25},
    [FEATURE_CAUSAL] = {"causal", 20},
    [FEATURE_REGISTERS] = {"leaderless", 20},
    [FEATURE_LEDGER] = {"ledger", 20},
    [FEATURE_SPLIT] = {"split", 60},
    [FEATURE_MERGE] = {"merge", 60},
    [FEATURE_MOVE] = {"move", 60},
    [FEATURE_ALTER] = {"alter", 50},
    [FEATURE_DROP] = {"drop", 40},
    [FEATURE_SECRET] = {"secret-rotation", 30},
    [FEATURE_RESTART] = {"rolling-restart", 25},
    [FEATURE_UPGRADE] = {"upgrade", 20},
    [FEATURE_ROUTES] = {"admin-routes", 60},
    [FEATURE_BACKUP] = {"backup", 40},
    [FEATURE_USERS] = {"users", 30},
    [FEATURE_KEY_ROTATION] = {"key-rotation", 25},
    [FEATURE_ENCRYPTION] = {"encryption", 15},
    [FEATURE_REACTORS] = {"reactors", 20},
    [FEATURE_SMALL_LIMITS] = {"small-limits", 40},
    [FEATURE_NO_REPLICA] = {"no-replica", 100}, /* clients connect to any node */
    [FEATURE_ETCD] = {"etcd", 35},
    [FEATURE_KAFKA] = {"kafka", 30},
    [FEATURE_S3] = {"s3", 25},
    [FEATURE_REGIONS] = {"regions", 20},
    [FEATURE_LINKS] = {"links", 20},
    [FEATURE_PROXY] = {"proxy", 20},
};

u32 feature_count(void)
{
    u32 count = FEATURE_WORKLOADS;

    while (workload_at(count - FEATURE_WORKLOADS)) count++;
    assert(count <= FEATURES_MAX);
    return count;
}

const char *feature_name(u32 feature)
{
    return feature < FEATURE_WORKLOADS ? features[feature].name
                                       : workload_at(feature - FEATURE_WORKLOADS)->name;
}

feature_set features_named(const char *list)
{
    feature_set named = 0;

    for (u32 feature = 0; feature < feature_count(); feature++)
        if (sim_list_has(list, feature_name(feature))) named |= FEATURE_BIT(feature);
    return named;
}

u32 feature_percent(u32 feature)
{
    return feature < FEATURE_WORKLOADS ? features[feature].percent : WORKLOAD_PERCENT;
}

enum feature feature_of_keyspace(const struct core_keyspace *k)
{
    if (core_engine_traits(k)->self_governed) return FEATURE_LEDGER;
    if (core_engine_traits(k)->agrees_per_key) return FEATURE_REGISTERS;
    if (k->settings[CORE_CONSISTENCY] == CORE_EVENTUAL) return FEATURE_EVENTUAL;
    if (k->settings[CORE_CONSISTENCY] == CORE_CAUSAL) return FEATURE_CAUSAL;
    if (k->settings[CORE_MAXMEMORY]) return FEATURE_CACHE;
    if (k->settings[CORE_HISTORY]) return FEATURE_HISTORY;
    if (k->settings[CORE_DURABILITY]) return FEATURE_MEMORY;
    return k->settings[CORE_PARTITIONS] ? FEATURE_HASH : FEATURE_RANGE;
}

void feature_pairs_add(struct feature_pairs *pairs, feature_set reached)
{
    for (u32 i = 0; i < FEATURES_MAX; i++)
        if (reached & FEATURE_BIT(i)) pairs->with[i] |= reached;
}

/* Counts the pairs that were not reached, and prints the first `shown` of them. */
static u32 walk_missing(const struct feature_pairs *pairs, u32 shown)
{
    u32 count = feature_count(), missing = 0;

    for (u32 a = 0; a < count; a++)
        for (u32 b = a + 1; b < count; b++) {
            if (pairs->with[a] & FEATURE_BIT(b)) continue;
            if (missing++ < shown) printf(" %s+%s", feature_name(a), feature_name(b));
        }
    return missing;
}

u32 feature_pairs_missing(const struct feature_pairs *pairs) { return walk_missing(pairs, 0); }

void feature_pairs_print(const struct feature_pairs *pairs)
{
    u32 count = feature_count(), all = count * (count - 1) / 2;
    u32 missing = feature_pairs_missing(pairs);

    printf("%u of %u pairs of features reached%s", all - missing, all, missing ? "; not:" : "");
    (void)walk_missing(pairs, MISSING_SHOWN);
    puts(missing > MISSING_SHOWN ? " ..." : "");
}
