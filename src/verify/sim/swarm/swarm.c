#include "verify/sim/swarm/swarm.h"

#include "base/mem.h"
#include "model/core/core.h"
#include "verify/sim/churn.h"
#include "verify/sim/client.h"
#include "verify/sim/drill/drill.h"
#include "verify/sim/drill/loads.h"
#include "verify/sim/links/links.h"
#include "verify/sim/swarm/proxy.h"
#include "verify/sim/workload/table.h"

/* Random commands seldom meet on one key, so batches has more clients. */
enum { CLIENTS_PER_WORKLOAD = 2, CLIENTS_OF_BATCHES = 6, WORKLOADS_MAX = 12 };
/* One long script takes the real time of hundreds of commands, so those clients pause longer. */
enum { SCRIPTS_THINK_FACTOR = 8 };

static u32 count_of(feature_set set)
{
    return (u32)(__builtin_popcountll((u64)set) + __builtin_popcountll((u64)(set >> 64)));
}

static u32 any_of(struct prng *p, feature_set set)
{
    for (u64 skip = prng_below(p, count_of(set)); skip; skip--) set &= set - 1;
    return count_of(~set & (set - 1));
}

/* The rows from here on are drawn last and from a stream of their own. So a new row changes only
 * the seeds that draw it. */
static u32 first_later_row(void) { return workload_row(&workload_indexes); }

static feature_set workloads_using(feature_set kinds)
{
    feature_set found = 0;

    for (u32 row = 0; row < first_later_row(); row++)
        if (workload_needs(row).kinds & kinds) found |= FEATURE_BIT(FEATURE_WORKLOADS + row);
    return found;
}

static bool has_workload(feature_set drawn, const struct workload *k)
{
    return drawn & FEATURE_BIT(FEATURE_WORKLOADS + workload_row(k));
}

/* Every keyspace gets a workload, and every workload gets a keyspace that it can use. */
static feature_set complete(struct prng *p, feature_set drawn)
{
    if (drawn >> FEATURE_WORKLOADS == 0) drawn |= FEATURE_BIT(FEATURE_HASH);
    if (drawn & FEATURE_BIT(FEATURE_KEY_ROTATION)) drawn |= FEATURE_BIT(FEATURE_ENCRYPTION);
    for (u32 kind = 0; kind < FEATURE_KINDS; kind++) {
        feature_set users = workloads_using(FEATURE_BIT(kind));
        if (drawn & FEATURE_BIT(kind) && !(drawn & users)) drawn |= FEATURE_BIT(any_of(p, users));
    }
    for (u32 row = 0; workload_at(row); row++) {
        feature_set kinds = workload_needs(row).kinds;
        if (drawn & FEATURE_BIT(FEATURE_WORKLOADS + row) && kinds && !(drawn & kinds))
            drawn |= FEATURE_BIT(any_of(p, kinds));
    }
    return drawn;
}

/* Each protocol has a random stream of its own, so a seed draws the same other features either way. */
static feature_set draw_features(struct prng *p, struct prng *etcd, struct prng *kafka,
                                 struct prng *s3)
{
    feature_set drawn;

    do {
        drawn = 0;
        for (u32 feature = 0; feature < FEATURE_WORKLOADS + first_later_row(); feature++) {
            if (feature >= FEATURE_REGIONS && feature < FEATURE_WORKLOADS) continue;
            struct prng *stream = feature == FEATURE_ETCD    ? etcd
                                  : feature == FEATURE_KAFKA ? kafka
                                  : feature == FEATURE_S3    ? s3
                                                             : p;
            if (prng_below(stream, 100) < feature_percent(feature)) drawn |= FEATURE_BIT(feature);
        }
        drawn = complete(p, drawn);
    } while (count_of(drawn >> FEATURE_WORKLOADS) > WORKLOADS_MAX);
    return drawn;
}

static feature_set add_later_workloads(struct prng *p, feature_set drawn)
{
    for (u32 row = first_later_row(); workload_at(row); row++) {
        u32 feature = FEATURE_WORKLOADS + row;
        bool fits = workload_needs(row).kinds & drawn &&
                    count_of(drawn >> FEATURE_WORKLOADS) < WORKLOADS_MAX;
        if (prng_below(p, 100) < 2 * feature_percent(feature) && fits)
            drawn |= FEATURE_BIT(feature);
    }
    return drawn;
}

static feature_set draw_regions(struct prng *p)
{
    return prng_below(p, 100) < feature_percent(FEATURE_REGIONS) ? FEATURE_BIT(FEATURE_REGIONS) : 0;
}

feature_set swarm_features_of(u64 seed)
{
    struct prng p, etcd, kafka, s3, later, regions;

    prng_init(&p, seed, CHANCE_SWARM);
    prng_init(&etcd, seed, CHANCE_ETCD);
    prng_init(&kafka, seed, CHANCE_KAFKA);
    prng_init(&s3, seed, CHANCE_S3);
    prng_init(&later, seed, CHANCE_LATER_WORKLOADS);
    prng_init(&regions, seed, CHANCE_REGIONS);
    return add_later_workloads(&later, draw_features(&p, &etcd, &kafka, &s3)) |
           draw_regions(&regions) | swarm_links_draw(seed) | swarm_proxy_draw(seed);
}

bool swarm_wants_seed(const struct sim_options *o, u64 seed)
{
    return !o->with ||
           !(features_named(o->with) & ~(o->drill ? drill_features_of : swarm_features_of)(seed));
}

/* complete() may add one workload for each kind of keyspace. */
bool swarm_has_room_for(const char *features)
{
    feature_set named = features_named(features), kinds = FEATURE_BIT(FEATURE_KINDS) - 1;

    return count_of(named >> FEATURE_WORKLOADS) + count_of(named & kinds) <= WORKLOADS_MAX;
}

void swarm_draw(struct world *w)
{
    struct swarm *s = w->swarm = mem_zalloc(sizeof *s);
    struct sim_options *o = &s->options;

    s->drawn = draw_features(world_chance(w, CHANCE_SWARM), world_chance(w, CHANCE_ETCD),
                             world_chance(w, CHANCE_KAFKA), world_chance(w, CHANCE_S3));
    s->drawn = add_later_workloads(world_chance(w, CHANCE_LATER_WORKLOADS), s->drawn);
    s->drawn |= draw_regions(world_chance(w, CHANCE_REGIONS));
    s->drawn |= swarm_links_draw(w->seed);
    s->drawn |= swarm_proxy_draw(w->seed);
    *o = *w->options;
    if (o->drill) {
        s->drawn = drill_features_of(w->seed);
        o->nodes = o->founders = DRILL_NODES;
        o->faults = "none";
    }
    if (o->features)
        s->drawn = complete(world_chance(w, CHANCE_SWARM), features_named(o->features));
    if (o->etcd) s->drawn |= FEATURE_BIT(FEATURE_ETCD);
    o->etcd = swarm_has(w, FEATURE_ETCD);
    if (o->kafka) s->drawn |= FEATURE_BIT(FEATURE_KAFKA);
    o->kafka = swarm_has(w, FEATURE_KAFKA);
    if (o->s3) s->drawn |= FEATURE_BIT(FEATURE_S3);
    o->s3 = swarm_has(w, FEATURE_S3);
    o->memory = swarm_has(w, FEATURE_MEMORY);
    o->eventual = s->drawn & KINDS_EVENTUAL || swarm_links_merge(w);
    o->upgrade = swarm_has(w, FEATURE_UPGRADE);
    o->transactions = true;
    o->past = has_workload(s->drawn, &workload_past) || has_workload(s->drawn, &workload_snapshots);
    if (swarm_has(w, FEATURE_REACTORS) && !o->reactors) o->reactors = 3;
    w->options = o;
    for (u32 feature = 0; feature < feature_count(); feature++)
        if (s->drawn & FEATURE_BIT(feature)) world_say(w, NULL, "with %s", feature_name(feature));
    s->reached = s->drawn & (FEATURE_BIT(FEATURE_ENCRYPTION) | FEATURE_BIT(FEATURE_REACTORS) |
                             FEATURE_BIT(FEATURE_SMALL_LIMITS));
}

/* NOLINTNEXTLINE(readability-non-const-parameter): the signature is node_read_master_fn */
static bool read_master_key(void *context, struct master_keys *out, char *problem, size_t size)
{
    (void)context, (void)problem, (void)size;
    *out = (struct master_keys){.count = 1, .at = {"the master key of this world"}};
    return true;
}

void swarm_configure(struct world *w, struct node_config *config)
{
    struct prng *p = world_chance(w, CHANCE_SWARM);

    if (swarm_has(w, FEATURE_ENCRYPTION)) config->read_master = read_master_key;
    if (!swarm_has(w, FEATURE_SMALL_LIMITS)) return;
    config->entry_steps = prng_between(p, 2000, 8000);
    config->turn_steps = prng_between(p, 50, 300);
    config->hot_key_reads = 1;
}

/* From a row to a hundred rows, so replicas are suspended at different points. */
void swarm_choose_slice(struct host *h)
{
    if (swarm_has(h->world, FEATURE_SMALL_LIMITS))
        h->env.slice_units = 200U << prng_between(world_chance(h->world, CHANCE_SWARM), 0, 7);
}

void swarm_make_clients(struct world *w)
{
    nanos think = chance_between(world_chance(w, CHANCE_SWARM), 10 * NANOS_MS, 60 * NANOS_MS);

    for (u32 row = 0; workload_at(row); row++) {
        if (!has_workload(w->swarm->drawn, workload_at(row))) continue;
        if (!workload_at(row)->turn) {
            w->clientless_rows |= (u64)1 << row;
            continue;
        }
        u32 count = workload_at(row) == &workload_batches ? CLIENTS_OF_BATCHES
                                                          : CLIENTS_PER_WORKLOAD;
        nanos pause = workload_at(row) == &workload_scripts ? SCRIPTS_THINK_FACTOR * think : think;
        for (u32 i = 0; i < count; i++) {
            struct client *c = client_new(w, w->client_count + 1, workload_at(row), pause);
            c->needs = workload_needs(row);
            w->clients[w->client_count++] = c;
        }
    }
}

enum feature swarm_choose_operation(const struct world *w, struct prng *p)
{
    static const u8 percents[FEATURE_WORKLOADS] = {
        [FEATURE_MOVE] = 30, [FEATURE_SPLIT] = 22, [FEATURE_MERGE] = 20, [FEATURE_ALTER] = 12,
        [FEATURE_DROP] = 9,  [FEATURE_SECRET] = 4, [FEATURE_RESTART] = 3};
    u64 left = prng_below(p, 100);
    u32 feature = 0;

    while (left >= percents[feature]) left -= percents[feature++];
    return swarm_has(w, (enum feature)feature) ? (enum feature)feature : FEATURES_MAX;
}

static bool has_replica_on(const struct core_keyspace *k, node_id node)
{
    for (u32 i = 0; i < k->part_count; i++)
        for (u32 m = 0; m < k->parts[i]->member_count; m++)
            if (k->parts[i]->members[m].node == node) return true;
    return false;
}

void swarm_on_success(struct client *c)
{
    struct world *w = c->host->world;
    const struct host *at = w->hosts[c->node - 1];
    const struct core *map = w->swarm ? churn_map(w) : NULL;
    bool is_named = c->db >= CORE_KEYSPACE_FIRST;
    const struct core_keyspace *k =
        map ? core_keyspace(map, is_named ? c->db : CORE_KEYSPACE_DEFAULT) : NULL;
    u32 row = workload_row(c->workload);

    if (!k) return;
    if (workload_at(row)) swarm_reach(w, FEATURE_WORKLOADS + row); /* Kafka's outbox has no row */
    if (is_named) swarm_reach(w, feature_of_keyspace(k));
    if (c->has_user) swarm_reach(w, FEATURE_USERS);
    if (c->is_proxied)
        swarm_reach(w, FEATURE_PROXY);
    else if (at->node && !has_replica_on(k, node_self(at->node)->config.self))
        swarm_reach(w, FEATURE_NO_REPLICA);
}
