/* A link in a swarm. The swarm's cluster is one side, and a second cluster of one node is the other.
 * The seed decides the mode, and which side dials. The swarm's faults and operator act on the swarm's
 * side. This file adds cuts of the link, kills of the other node, and splits and merges. */
#include "verify/sim/links/pair.h"

#include "model/core/buckets.h"
#include "verify/sim/churn_internal.h"
#include "verify/sim/client.h"
#include "verify/sim/disk.h"
#include "verify/sim/engine.h"
#include "verify/sim/faults.h"
#include "verify/sim/run.h"
#include "verify/sim/s3/s3_internal.h"
#include "verify/sim/swarm/swarm.h"

#include <stdio.h>

#define STEP (100 * NANOS_MS)

/* The random stream is no row of enum chance, so that a new row there moves no seed with a link. */
enum { RANDOM_STREAM = 900, LINK_LEVEL = 3, NODES_MIN = 3, URL_ADDRESSES_MAX = 8 };
enum { STEPS_PER_CUT = 60, STEPS_PER_KILL = 80, STEPS_PER_RESHAPE = 25 };

struct draw {
    bool has_link;
    const struct link_scenario *scenario;
    u32 swarm_side;
};

struct swarm_link {
    struct pair pair;
    struct pair_side *swarm, *other;
    u32 keyspace;  /* in the swarm's cluster; 0 until the scenario starts */
    nanos heal_at; /* 0: this file has not cut the link */
};

static struct draw draw_link(u64 seed)
{
    static const struct link_scenario *const scenarios[] = {
        &link_scenario_mirror, &link_scenario_cache, &link_scenario_merge};
    struct draw d = {0};
    struct prng p;

    prng_init(&p, seed, RANDOM_STREAM);
    d.has_link = prng_below(&p, 100) < feature_percent(FEATURE_LINKS);
    d.scenario = scenarios[prng_below(&p, ARRAY_LEN(scenarios))];
    d.swarm_side = (u32)prng_below(&p, 2);
    return d;
}

feature_set swarm_links_draw(u64 seed)
{
    return draw_link(seed).has_link ? FEATURE_BIT(FEATURE_LINKS) : 0;
}

/* A seed with S3 clients links two buckets. */
static const struct link_scenario *scenario_of(const struct world *w)
{
    return swarm_has(w, FEATURE_S3) ? &link_scenario_objects : draw_link(w->seed).scenario;
}

bool swarm_links_merge(const struct world *w)
{
    return swarm_has(w, FEATURE_LINKS) && scenario_of(w) == &link_scenario_merge;
}

bool swarm_links_keyspace_is(const struct world *w, u32 keyspace)
{
    return w->pair && keyspace &&
           keyspace == CONTAINER_OF(w->pair, struct swarm_link, pair)->keyspace;
}

/* ---- Steps ---- */

static struct host *any_node(struct world *w, const struct pair_side *s)
{
    return s->nodes[prng_below(world_chance(w, CHANCE_FAULT), s->node_count)];
}

/* With a clock bound, a keyspace with history refuses writes while clocks are wrong. */
static const char *const *options_in_swarm(const struct world *w, const struct core *map)
{
    static const char *const two_disks[] = {"write", "2", NULL};
    static const char *const in_memory[] = {"durability", "memory", NULL};
    static const char *const with_history[] = {"history", "1s", NULL};
    static const char *const three_copies[] = {"code", "1+2", NULL};

    if (w->pair->scenario->is_of_buckets) return three_copies;
    if (w->pair->scenario == &link_scenario_merge) return faults_lose_disks(w) ? two_disks : NULL;
    if (swarm_has(w, FEATURE_MEMORY)) return in_memory;
    bool has_clock_bound = core_cluster(map)->settings[CORE_CLOCK_BOUND];
    return swarm_has(w, FEATURE_HISTORY) && !has_clock_bound ? with_history : NULL;
}

/* A new partition must not have its quorum on lost nodes. */
static bool have_keyspaces(struct world *w, struct swarm_link *l)
{
    const struct core *map = churn_map(w);
    u32 count = 0, up = 0;
    const struct core_node *const *nodes = map ? core_nodes(map, &count) : NULL;

    for (u32 i = 0; i < count; i++) up += nodes[i]->state == CORE_UP;
    if (!pair_create_keyspace(&l->pair, l->other, l->other->nodes[0]) || up < NODES_MIN ||
        w->churn->lost_count > 1 || !churn_works_at(w, LINK_LEVEL))
        return false;
    l->swarm->options = options_in_swarm(w, map);
    if (!pair_create_keyspace(&l->pair, l->swarm, any_node(w, l->swarm))) return false;
    const struct core_keyspace *k = l->pair.scenario->is_of_buckets
                                        ? core_bucket_named(map, STR(PAIR_KEYSPACE))
                                        : core_keyspace_named(map, STR(PAIR_KEYSPACE));
    l->keyspace = k ? k->id : 0;
    return k;
}

static void strike(struct world *w, struct swarm_link *l)
{
    struct prng *chance = world_chance(w, CHANCE_FAULT);
    struct pair *p = &l->pair;

    if (chance_one_in(chance, STEPS_PER_RESHAPE)) {
        struct pair_side *s = chance_one_in(chance, 3) ? l->other : l->swarm;
        pair_reshape(p, s, any_node(w, s));
    }
    if (sim_list_has(w->options->faults, "crash") && chance_one_in(chance, STEPS_PER_KILL))
        pair_kill_node(p, l->other->nodes[0]);
    if (sim_list_has(w->options->faults, "partition") && chance_one_in(chance, STEPS_PER_CUT)) {
        world_say(w, NULL, "the link is cut");
        p->covered[LINKS_COVERED_CUTS]++;
        pair_cut_link(p, true);
        l->heal_at = w->now + chance_between(chance, 200 * NANOS_MS, 4 * NANOS_SEC);
    }
}

static void fire_step(struct world *w, void *context, u64 arg)
{
    struct swarm_link *l = context;
    struct pair *p = &l->pair;

    p->is_healed = faults_are_over(w);
    p->is_over |= w->clients[0]->stopping;
    if (l->heal_at && (w->now >= l->heal_at || p->is_healed)) {
        pair_cut_link(p, false);
        l->heal_at = 0;
    }
    if (!p->is_over && !p->actor_count && have_keyspaces(w, l)) p->scenario->start(p);
    if (!p->is_healed && p->actor_count && !w->options->drill) strike(w, l);
    if (!p->is_over) world_at(w, w->now + STEP, EVENT_MEMBERS, 0, fire_step, l, arg);
}

/* ---- The beginning and the end ---- */

/* A link of this node signs with the access key of the swarm's user. */
static void store_credentials(struct host *h)
{
    (void)snprintf(h->config.link_credentials, sizeof h->config.link_credentials, "credentials");
    err e = h->env.ops->dir_make(&h->env, "credentials");
    if (!e) e = h->env.ops->dir_sync(&h->env, "");
    if (!e)
        e = env_file_replace(&h->env, "credentials/swarm", STR(SIM_S3_KEY_ID "\n" SIM_S3_SECRET));
    assert(!e);
}

/* The side's URL needs the addresses before the nodes start, also those of older programs. */
static void set_s3_addresses(struct world *w)
{
    for (u32 i = 0; i < w->nodes; i++) {
        struct node_config *config = &w->hosts[i]->config;
        memcpy(config->s3_host, config->host, NODE_HOST_MAX);
        config->s3_port = s3_protocol.port(w, w->hosts[i]->id);
    }
}

static void make_other_cluster(struct world *w, struct swarm_link *l)
{
    static const struct disk_character disk = {.write_base = NANOS_MS / 4,
                                               .write_jitter = NANOS_MS / 2,
                                               .call_base = NANOS_MS / 100,
                                               .power_keep_ppm = 500000,
                                               .job_mean = 5 * NANOS_MS};
    struct node_config config = w->hosts[0]->config;
    bool is_read = secrets_parse(STR("the machine of the other cluster knows it"), &config.secret);

    assert(is_read);
    config.level_max = 0;
    pair_make_side(&l->pair, l->other, &config, 1);
    struct host *h = l->other->nodes[0];
    h->disk = disk_new(h, &disk);
    h->config.open_kvs_context = h->engine = engine_new(h->disk);
    clocks_init(&h->clocks, world_chance(w, CHANCE_CLOCK), 0, faults_wall_error_us(w));
    if (l->pair.scenario->is_of_buckets) store_credentials(h);
    host_start_at(h, w->now);
}

static void allow_dialing(struct node_config *from, const struct pair_side *to)
{
    const char *addresses = strstr(to->url, "://") + strlen("://");

    (void)snprintf(from->link_to, sizeof from->link_to, "%.*s", (int)strcspn(addresses, "/"),
                   addresses);
}

void swarm_links_start(struct world *w)
{
    struct draw d = draw_link(w->seed);
    struct swarm_link *l = mem_zalloc(sizeof *l);
    struct pair *p = w->pair = &l->pair;

    d.scenario = scenario_of(w);
    *p = (struct pair){
        .world = w, .scenario = d.scenario, .state = mem_zalloc(d.scenario->state_bytes)};
    l->swarm = &p->sides[d.swarm_side];
    l->other = &p->sides[!d.swarm_side];
    l->swarm->nodes = w->hosts;
    l->swarm->node_count = (u32)u64_min(w->nodes, URL_ADDRESSES_MAX);
    if (d.scenario->is_of_buckets) set_s3_addresses(w);
    pair_adopt_side(p, l->swarm);
    make_other_cluster(w, l);
    for (u32 i = 0; i < w->nodes; i++) allow_dialing(&w->hosts[i]->config, l->other);
    allow_dialing(&l->other->nodes[0]->config, l->swarm);
    world_say(w, NULL, "link of mode %s; the swarm is side %u", d.scenario->name, d.swarm_side);
    world_at(w, w->now + STEP, EVENT_MEMBERS, 0, fire_step, l, 0);
}

void swarm_links_finish(struct world *w)
{
    if (!w->pair->actor_count) return;
    pair_finish(w->pair);
    swarm_reach(w, FEATURE_LINKS);
}

void swarm_links_report(const struct world *w, struct run_result *out)
{
    memcpy(out->links, w->pair->covered, sizeof w->pair->covered);
    out->operations += w->pair->operations;
}

void swarm_links_free(struct world *w)
{
    if (!w->pair) return;
    pair_done(w->pair);
    mem_free(CONTAINER_OF(w->pair, struct swarm_link, pair));
}
