/* See reserved_keyspaces.h. */
#include "verify/sim/reserved_keyspaces.h"

#include "frontend/proxy/services.h"
#include "model/core/topics.h"
#include "verify/sim/churn_internal.h"
#include "verify/sim/faults.h"
#include "verify/sim/links/links.h"
#include "verify/sim/origin_service.h"
#include "verify/sim/swarm/regions.h"
#include "verify/sim/swarm/swarm.h"
#include "verify/sim/workload/table.h"

#include <stdio.h>

enum { NODES_MIN = 3, LEDGER_NODES = 4, RESHAPE_ONE_IN = 3 };

static const struct reserved {
    const struct workload *workload;
    const char *name;
    enum { SOURCE, TARGET, CACHE, SNAPSHOTS, TOPIC, PEOPLE, ETCD, BUCKET, LEDGER } role;
    const char *key_prefix; /* a range is split at this prefix and a digit */
} reserved[RESERVED_KEYSPACES] = {
    [CONSUMERS_SOURCE] = {&workload_consumers, CONSUMERS_SOURCE_NAME, SOURCE, "order:"},
    [CONSUMERS_EFFECTS] = {&workload_consumers, "consumers-effects", TARGET, NULL},
    [CONSUMERS_VIEW] = {&workload_consumers, "consumers-view", TARGET, NULL},
    [ORIGINS_THROUGH] = {&workload_origins, "origins-through", CACHE, ORIGIN_KEY_PREFIX},
    [ORIGINS_BEHIND] = {&workload_origins, "origins-behind", CACHE, ORIGIN_KEY_PREFIX},
    [ORIGINS_READ_ONLY] = {&workload_origins, "origins-read-only", CACHE, ORIGIN_KEY_PREFIX},
    [PROJECTIONS_SOURCE] = {&workload_projections, PROJECTIONS_SOURCE_NAME, SOURCE, "item:"},
    [PROJECTIONS_VIEW] = {&workload_projections, "projections-view", TARGET, NULL},
    [PROJECTIONS_RELAY] = {&workload_projections, "projections-relay", TARGET, NULL},
    [PROJECTIONS_TOPIC] = {&workload_projections, PROJECTIONS_TOPIC_NAME, TOPIC, NULL},
    [SNAPSHOTS_ACCOUNTS] = {&workload_snapshots, "snapshots-accounts", SNAPSHOTS, "account:"},
    [RECOVERY_ORDERS] = {&workload_recovery, RECOVERY_ORDERS_NAME, SOURCE, "order:"},
    [RECOVERY_TOTALS] = {&workload_recovery, "recovery-totals", TARGET, NULL},
    [RECOVERY_SUMS] = {&workload_recovery, "recovery-sums", TARGET, NULL},
    [RECOVERY_CACHE] = {&workload_recovery, "recovery-cache", SOURCE, ORIGIN_KEY_PREFIX},
    [BUDGETS_VISITS] = {&workload_budgets, "budgets-visits", SOURCE, "visit:"},
    [SUMS_PARTY] = {&workload_sums, "sums-party", SOURCE, "key:"},
    [SUBJECTS_PEOPLE] = {&workload_subjects, SUBJECTS_PEOPLE_NAME, PEOPLE, NULL},
    [DISK_QUOTA_TENANT] = {&workload_disk_quota, "disk-quota-tenant", SOURCE, "key:"},
    [REPLACEMENT_KEYS] = {&workload_replacement, "replacement-keys", SOURCE, "key:"},
    [REPLACEMENT_ETCD] = {&workload_replacement, "replacement-etcd", ETCD, NULL},
    [SUBSCRIPTIONS_SOURCE] = {&workload_subscriptions, "subscriptions-source", SOURCE, "key:"},
    [ORDERED_CHAINS] = {&workload_ordered, "ordered-chains", SOURCE, "key:"},
    [CALLS_SOURCE] = {&workload_calls, CALLS_SOURCE_NAME, SOURCE, CALL_KEY_PREFIX},
    [CALLS_HOME] = {&workload_calls, "calls-home", TARGET, NULL},
    [CONTRACTS_LEDGER] = {&workload_contracts, "contracts-ledger", LEDGER, NULL},
    [ARCHIVE_FIRST] = {&workload_archive, ARCHIVE_FIRST_NAME, SOURCE, "key:"},
    [ARCHIVE_SECOND] = {&workload_archive, ARCHIVE_SECOND_NAME, SOURCE, "key:"},
    [ARCHIVE_PEOPLE] = {&workload_archive, "archive-people", PEOPLE, NULL},
    [ARCHIVE_BUCKET] = {&workload_archive, ARCHIVE_BUCKET_NAME, BUCKET, "link-"},
    [ARCHIVE_TOPIC] = {&workload_archive, ARCHIVE_TOPIC_NAME, TOPIC, NULL},
    [ARCHIVE_ETCD] = {&workload_archive, ARCHIVE_ETCD_NAME, ETCD, NULL},
};

static bool lacks_protocol(const struct world *w, const struct reserved *r)
{
    return (r == &reserved[ARCHIVE_BUCKET] && !w->options->s3) ||
           (r == &reserved[ARCHIVE_TOPIC] && !w->options->kafka) ||
           (r == &reserved[ARCHIVE_ETCD] && !w->options->etcd);
}

static const struct core_keyspace *find(const struct core *map, const struct reserved *r)
{
    return (r->role == TOPIC ? core_topic_named : core_keyspace_named)(map, str_of(r->name));
}

bool workload_has_clients(const struct world *w, const struct workload *k)
{
    for (u32 i = 0; i < w->client_count; i++)
        if (w->clients[i]->workload == k) return true;
    return w->clientless_rows >> workload_row(k) & 1;
}

bool reserved_keyspaces_are_needed(const struct world *w)
{
    for (u32 i = 0; i < RESERVED_KEYSPACES; i++)
        if (workload_has_clients(w, reserved[i].workload)) return true;
    return false;
}

bool reserved_keyspaces_include(const struct core_keyspace *k)
{
    for (u32 i = 0; i < RESERVED_KEYSPACES; i++)
        if (str_equal(core_str(k->hidden ? &k->public_name : &k->name), str_of(reserved[i].name)))
            return true;
    return str_equal(core_str(&k->name), STR(PAIR_KEYSPACE)) ||
           str_equal(core_str(&k->name), STR(SERVICES_KEYSPACE));
}

u32 reserved_keyspace_id(const struct world *w, enum reserved_keyspace which)
{
    const struct core *map = w->churn ? churn_map(w) : NULL;

    if (!map || lacks_protocol(w, &reserved[which])) return 0;
    for (const struct reserved *r = reserved; r < reserved + RESERVED_KEYSPACES; r++)
        if (r->workload == reserved[which].workload && !lacks_protocol(w, r) && !find(map, r))
            return 0;
    u32 id = find(map, &reserved[which])->id;
    return churn_drops(w, id) ? 0 : id;
}

void reserved_keyspace_replace(struct world *w, u32 id)
{
    assert(id < KEYSPACES_MAX);
    w->churn->drops[id] = true;
}

/* ---- Creation ---- */

static bool may_create(const struct churn *c, const struct core *map, const struct workload *k)
{
    u32 count, up = 0;
    const struct core_node *const *nodes = core_nodes(map, &count);

    for (u32 i = 0; i < count; i++) up += nodes[i]->state == CORE_UP;
    return up >= (k == &workload_contracts ? LEDGER_NODES : NODES_MIN) && c->lost_count <= 1 &&
           core_cluster(map)->version >= workload_needs(workload_row(k)).level;
}

bool reserved_keyspaces_are_possible(const struct world *w, const struct workload *k)
{
    return !churn_map(w) || may_create(w->churn, churn_map(w), k);
}

static void add_setting(struct core_command *cmd, const char *name, const char *value)
{
    cmd->rows[cmd->row_count++] = (struct core_setting_row){.name = str_of(name),
                                                            .value = str_of(value)};
}

static void create_topic(struct churn *c, struct prng *p, const char *name)
{
    const struct core_topic_change change = {.action = CORE_TOPIC_CREATE,
                                             .name = str_of(name),
                                             .partitions = (u32)prng_between(p, 1, 2),
                                             .replicas = NODES_MIN};
    struct core_command cmd;
    struct buf body = {0};

    core_topic_command(&change, &body, &cmd);
    churn_ask(c, &cmd, name, change.partitions);
    buf_done(&body);
}

/* With a clock bound, a keyspace with history refuses writes while clocks are wrong. Only the
 * workload of snapshots may then make no progress. */
static void create_keyspace(struct churn *c, struct prng *p, const struct core *map,
                            const struct reserved *r)
{
    static const char *const layouts[] = {"hash:1", "hash:2", "hash:3", "range"};
    struct core_command cmd = {.op = CORE_KS_CREATE, .name = str_of(r->name)};
    u64 layout = prng_between(p, r->role == SOURCE,
                              r->role == TARGET   ? 1
                              : r->role == PEOPLE ? 2
                                                  : 3);

    if (r->role == ETCD) {
        add_setting(&cmd, "model", "etcd");
        churn_ask(c, &cmd, r->name, 1);
        return;
    }
    if (r->role == BUCKET) {
        cmd.flags = CORE_ACCEPT_RISK;
        add_setting(&cmd, "model", "bucket");
        add_setting(&cmd, "code", "1+2");
        churn_ask(c, &cmd, r->name, 1);
        return;
    }
    if (r->role == LEDGER) {
        add_setting(&cmd, "consistency", "byzantine");
        add_setting(&cmd, "f", "1");
        add_setting(&cmd, "contracts", "only");
        churn_ask(c, &cmd, r->name, 1);
        return;
    }
    if (r->workload == &workload_ordered) add_setting(&cmd, "pipelines", "ordered");
    if (r->workload == &workload_replacement) add_setting(&cmd, "value-bytes-max", "4096");
    add_setting(&cmd, "partitions", layouts[layout]);
    str quota = PRINT("%u", DISK_QUOTA_BYTES);
    if (r->workload == &workload_disk_quota)
        add_setting(&cmd, "disk-quota", (const char *)quota.at);
    if (r->role == PEOPLE) add_setting(&cmd, "subjects", "hashtag");
    if (r->workload == &workload_subjects) regions_add_residency(c, map, &cmd);
    if (r->role == SNAPSHOTS) {
        add_setting(&cmd, "history", chance_one_in(p, 3) ? "1s" : "20s");
    } else if (r->role == CACHE && c->world->origin->model.value_bytes) { /* not all keys fit */
        add_setting(&cmd, "maxmemory", "24kb");
        add_setting(&cmd, "policy", "allkeys-lru");
    } else if (swarm_has(c->world, FEATURE_HISTORY) &&
               !core_cluster(map)->settings[CORE_CLOCK_BOUND] && chance_one_in(p, 2)) {
        add_setting(&cmd, "history", "1s");
    }
    churn_ask(c, &cmd, r->name, layout);
}

bool reserved_keyspaces_create(struct churn *c, const struct core *map)
{
    struct world *w = c->world;
    struct prng *p = world_chance(w, CHANCE_MEMBERS);
    bool is_over = faults_are_over(w) && !w->options->calm;

    for (const struct reserved *r = reserved; r < reserved + RESERVED_KEYSPACES; r++) {
        const struct core_keyspace *k = find(map, r);
        if (k && churn_drops(w, k->id)) {
            churn_ask(c,
                      &(struct core_command){
                          .op = CORE_KS_DROP, .keyspace = k->id, .name = str_of(r->name)},
                      "drop keyspace", k->id);
            return true;
        }
        if (k || !workload_has_clients(w, r->workload) || lacks_protocol(w, r)) continue;
        if (is_over && r->workload->turn) continue; /* clients have no time left; programs have */
        if (!may_create(c, map, r->workload)) return false;
        if (r->role == TOPIC)
            create_topic(c, p, r->name);
        else
            create_keyspace(c, p, map, r);
        return true;
    }
    return false;
}

/* ---- Splits and merges ---- */

static bool split(struct churn *c, struct prng *p, const struct core_part *part,
                  const char *key_prefix)
{
    char text[32];

    if (!part->is_range) {
        if (part->slot_first == part->slot_last) return false;
        churn_split_at(c, part, (u16)prng_between(p, part->slot_first + 1u, part->slot_last),
                       STR(""));
        return true;
    }
    snprintf(text, sizeof text, "%s%u", key_prefix, (u32)prng_below(p, 6));
    str key = str_of(text);
    if (str_compare(part->from, key) >= 0 || (part->to.len && str_compare(key, part->to) >= 0))
        return false;
    churn_split_at(c, part, 0, key);
    return true;
}

static bool is_allowed(const struct world *w, enum feature operation)
{
    return !w->swarm || swarm_has(w, operation);
}

static bool reshape(struct churn *c, struct prng *p, const struct core *map,
                    const struct reserved *r)
{
    const struct core_keyspace *k = find(map, r);
    u64 at = prng_below(p, k->part_count);

    if (at + 1 < k->part_count && is_allowed(c->world, FEATURE_MERGE)) {
        churn_merge_from(c, map, k->parts[at]);
        return true;
    }
    return is_allowed(c->world, FEATURE_SPLIT) && split(c, p, k->parts[at], r->key_prefix);
}

bool reserved_keyspaces_reshape(struct churn *c, const struct core *map)
{
    struct prng *p = world_chance(c->world, CHANCE_MEMBERS);
    const struct reserved *existing[RESERVED_KEYSPACES];
    u32 count = 0;

    for (const struct reserved *r = reserved; r < reserved + RESERVED_KEYSPACES; r++)
        if (r->role != TOPIC && r->role != ETCD && r->role != LEDGER && find(map, r))
            existing[count++] = r;
    return count && chance_one_in(p, RESHAPE_ONE_IN) &&
           reshape(c, p, map, existing[prng_below(p, count)]);
}
