/* See links.h and pair.h. This file has the clusters, the faults and the phases of a seed. */
#include "verify/sim/links/pair.h"

#include "model/core/buckets.h"
#include "server/map/map.h"
#include "verify/sim/disk.h"
#include "verify/sim/engine.h"
#include "verify/sim/faults.h"
#include "verify/sim/net.h"
#include "verify/sim/observe.h"
#include "verify/sim/run.h"
#include "verify/sim/settings.h"
#include "verify/sim/swarm/swarm.h"

#include <stdio.h>

#define STEP      (50 * NANOS_MS)
#define SETUP_MAX (60 * NANOS_SEC)
#define DRAIN_MAX (60 * NANOS_SEC)
#define AUDIT_MAX (90 * NANOS_SEC)

enum { REDIS_PORT = 6379, PEER_PORT = 7379, ADMIN_PORT = 8379, S3_PORT = 9379 };

static const struct link_scenario *const scenarios[] = {
    &link_scenario_mirror, &link_scenario_cache, &link_scenario_objects, &link_scenario_merge,
    &link_scenario_rollback};

static struct prng *chance_of(const struct pair *p) { return world_chance(p->world, CHANCE_FAULT); }

/* ---- The clusters ---- */

/* A new scan would repair a copy that has diverged, and hide the fault from the audit. */
static void watch_log(struct env *env, enum log_level level, const char *line)
{
    struct host *h = CONTAINER_OF(env, struct host, env);
    struct pair *p = h->program;

    (void)level;
    world_say(h->world, h, "%s", line);
    p->covered[LINKS_COVERED_LOSSES] += strstr(line, "a link has lost its position") != NULL;
    if (strstr(line, "has diverged")) world_violation(h->world, "node %u: %s", h->id, line);
}

/* Small objects pass through the whole data path. */
static void serve_s3(struct node_config *c, u16 port)
{
    memcpy(c->s3_host, c->host, NODE_HOST_MAX);
    c->s3_port = port;
    c->memory_bytes = size_max(c->memory_bytes, 128 * MIB);
    c->objects.inline_bytes = 128;
    c->objects.cell_bytes = 500;
    c->objects.chunk_bytes = 4000;
}

void pair_adopt_side(struct pair *p, struct pair_side *s)
{
    bool is_bucket = p->scenario->is_of_buckets;
    struct buf url = {0};

    buf_append_text(&url, is_bucket ? "http://" : "redis://");
    for (u32 i = 0; i < s->node_count; i++) {
        struct host *h = s->nodes[i];
        h->program = p;
        ((struct env_ops *)(uintptr_t)h->env.ops)->log = watch_log; /* each host owns its table */
        buf_printf(&url, "%s%s:%u", i ? "," : "", h->config.host,
                   is_bucket ? h->config.s3_port : h->config.redis_port);
    }
    (void)snprintf(s->url, sizeof s->url, "%.*s/" PAIR_KEYSPACE, STR_ARG(buf_str(&url)));
    buf_done(&url);
}

void pair_make_side(struct pair *p, struct pair_side *s, const struct node_config *common,
                    u32 node_count)
{
    struct world *w = p->world;
    struct node_config config = *common;
    u32 first = w->host_count;

    s->nodes = &w->hosts[first];
    s->node_count = config.member_count = node_count;
    for (u32 i = 0; i < s->node_count; i++) {
        config.members[i] = (struct node_member){.id = i + 1,
                                                 .peer_port = (u16)(PEER_PORT + first + i)};
        (void)snprintf(config.members[i].host, NODE_HOST_MAX, "10.0.0.%u", first + i + 1);
    }
    for (u32 i = 0; i < s->node_count; i++) {
        struct host *h = host_new(w, w->host_count + 1, true);
        w->hosts[w->host_count++] = h;
        h->is_unobserved = true;
        h->config = config;
        h->config.self = i + 1;
        memcpy(h->config.host, config.members[i].host, NODE_HOST_MAX);
        h->config.redis_port = (u16)(REDIS_PORT + first + i);
        h->config.peer_port = config.members[i].peer_port;
        h->config.admin_port = (u16)(ADMIN_PORT + first + i);
        if (p->scenario->is_of_buckets) serve_s3(&h->config, (u16)(S3_PORT + first + i));
    }
    pair_adopt_side(p, s);
}

static void make_clusters(struct pair *p)
{
    struct world *w = p->world;
    struct node_config common;

    settings_draw(w, &common);
    w->settings_differ = false;
    common.memory_bytes = size_max(common.memory_bytes, 8 * MIB);
    common.is_insecure = true;
    common.open_kvs = engine_open;
    for (size_t i = 0, at = 0; i < 6; i++)
        at += (size_t)snprintf(common.link_to + at, sizeof common.link_to - at, "10.0.0.%zu:%zu,",
                               i + 1, (p->scenario->is_of_buckets ? S3_PORT : REDIS_PORT) + i);
    for (u32 side = 0; side < 2; side++) {
        bool is_read = secrets_parse(str_of(side ? "all machines of the second cluster know it"
                                                 : "all machines of the first cluster know it"),
                                     &common.secret);
        assert(is_read);
        pair_make_side(p, &p->sides[side], &common, chance_one_in(chance_of(p), 2) ? 1 : 3);
    }
    w->nodes = w->host_count;
    w->faults = faults_new(w); /* draws disks, clocks and the network, and strikes nothing */
    for (u32 i = 0; i < w->nodes; i++) {
        w->hosts[i]->config.open_kvs_context = w->hosts[i]->engine;
        host_start_at(w->hosts[i], 0);
    }
}

/* ---- The operator ---- */

static const struct core *map_of(const struct host *h)
{
    bool is_member = h->up && h->node && !node_is_joining(h->node) && node_cluster(h->node);
    const struct core *map = is_member ? map_newest(node_map(h->node)) : NULL;

    return map && core_cluster(map) ? map : NULL;
}

static void on_answer(struct cluster_request *request, const struct core_reply *reply,
                      const struct outcome *failed)
{
    (void)reply, (void)failed;
    CONTAINER_OF(request, struct pair_side, request)->asked = NULL;
}

static void ask(struct pair_side *s, struct host *h, const struct core_command *command)
{
    if (s->asked && s->asked->boot == s->asked_boot) return;
    s->request = (struct cluster_request){.done = on_answer};
    s->asked = h;
    s->asked_boot = h->boot;
    h->in_turn = true;
    h->ahead = 0;
    cluster_ask(node_cluster(h->node), &s->request, command, 0);
    h->in_turn = false;
    h->busy_until = u64_max(h->busy_until, h->world->now + h->ahead);
    h->ahead = 0;
    host_turn_by(h, h->busy_until);
}

static void add_setting(struct core_command *command, const char *name, const char *value)
{
    command->rows[command->row_count++] = (struct core_setting_row){.name = str_of(name),
                                                                    .value = str_of(value)};
}

static const struct core_keyspace *keyspace_in(const struct core *map)
{
    const struct core_keyspace *k = core_keyspace_named(map, STR(PAIR_KEYSPACE));

    return k ? k : core_bucket_named(map, STR(PAIR_KEYSPACE));
}

static void add_settings(struct core_command *command, const char *const *options)
{
    for (; options && *options; options += 2) add_setting(command, options[0], options[1]);
}

bool pair_create_keyspace(struct pair *p, struct pair_side *s, struct host *h)
{
    static const char *const layouts[] = {"hash:1", "hash:2", "hash:3", "range"};
    const char *const *options = p->scenario->options;
    struct core_command command = {.op = CORE_KS_CREATE, .name = STR(PAIR_KEYSPACE)};
    const struct core *map = map_of(h);

    if (!map || keyspace_in(map)) return map;
    if (p->scenario->is_of_buckets && core_cluster(map)->settings[CORE_CHUNK_GROUPS] != 4) {
        command = (struct core_command){.op = CORE_SETTINGS};
        add_setting(&command, "chunk-groups", "4");
        ask(s, h, &command);
        return false;
    }
    if (p->scenario->is_of_buckets)
        add_setting(&command, "model", "bucket");
    else /* keyspaces that merge need equal layouts */
        add_setting(&command, "partitions",
                    layouts[options ? p->world->seed / 8 % 3 : prng_below(chance_of(p), 4)]);
    add_setting(&command, "replicas", s->node_count == 1 ? "1" : "3");
    add_settings(&command, options);
    add_settings(&command, s->options);
    ask(s, h, &command);
    return false;
}

void pair_reshape(struct pair *p, struct pair_side *s, struct host *h)
{
    const struct core *map = map_of(h);
    const struct core_keyspace *k = map ? keyspace_in(map) : NULL;
    struct prng *chance = chance_of(p);

    if (!k) return;
    u64 at = prng_below(chance, k->part_count);
    const struct core_part *part = k->parts[at];
    u8 letter = (u8)prng_between(chance, 'b', 'y');
    struct core_command command = {
        .op = CORE_PART_BEGIN, .kind = CORE_OP_SPLIT, .part = part->id, .epoch = part->epoch};
    if (at + 1 < k->part_count) {
        command.kind = CORE_OP_MERGE;
        command.other = k->parts[at + 1]->id;
    } else if (part->is_range) {
        command.key = str_from(&letter, 1);
    } else {
        command.slot = (u16)prng_between(chance, part->slot_first, part->slot_last);
    }
    bool is_merge = command.kind == CORE_OP_MERGE;
    if (p->world->swarm && !swarm_has(p->world, is_merge ? FEATURE_MERGE : FEATURE_SPLIT)) return;
    ask(s, h, &command);
    p->covered[LINKS_COVERED_RESHAPES]++;
}

/* ---- Faults ---- */

void pair_cut_link(struct pair *p, bool is_cut)
{
    for (u32 a = 0; a < p->sides[0].node_count; a++) {
        for (u32 b = 0; b < p->sides[1].node_count; b++) {
            net_cut(p->world->net, p->sides[0].nodes[a]->id, p->sides[1].nodes[b]->id, is_cut);
            net_cut(p->world->net, p->sides[1].nodes[b]->id, p->sides[0].nodes[a]->id, is_cut);
        }
    }
}

/* An isolated leader of the metadata service keeps running the link, and still reaches the other
 * cluster. */
static void isolate(struct pair *p, const struct pair_side *s, const struct host *h)
{
    for (u32 i = 0; i < s->node_count; i++) {
        if (s->nodes[i] == h) continue;
        net_cut(p->world->net, h->id, s->nodes[i]->id, true);
        net_cut(p->world->net, s->nodes[i]->id, h->id, true);
    }
}

void pair_kill_node(struct pair *p, struct host *h)
{
    p->covered[LINKS_COVERED_KILLS] += h->up;
    host_crash(h, chance_one_in(chance_of(p), 2), "killed");
    host_start_at(h, p->world->now + chance_between(chance_of(p), 10 * NANOS_MS, NANOS_SEC));
}

/* Returns the time at which the network heals, or 0. */
static nanos strike(struct pair *p)
{
    struct prng *chance = chance_of(p);
    struct pair_side *s = &p->sides[prng_below(chance, 2)];
    struct host *h = s->nodes[prng_below(chance, s->node_count)];
    u64 kind = prng_below(chance, 10);

    p->world->fault_count++;
    if (kind < 2) {
        world_say(p->world, NULL, "the link is cut");
        p->covered[LINKS_COVERED_CUTS]++;
        pair_cut_link(p, true);
        return p->world->now + chance_between(chance, 200 * NANOS_MS, 4 * NANOS_SEC);
    }
    if (kind == 2) {
        world_say(p->world, h, "isolated in its cluster");
        isolate(p, s, h);
        return p->world->now + chance_between(chance, 500 * NANOS_MS, 2 * NANOS_SEC);
    }
    for (u32 i = 0; kind == 3 && i < s->node_count; i++) pair_kill_node(p, s->nodes[i]);
    if (kind == 4 || kind == 5) pair_kill_node(p, h);
    if (kind == 6) (void)net_reset_any(p->world->net);
    if (kind > 6) pair_reshape(p, s, h);
    return 0;
}

static void run_faults(struct pair *p, nanos until)
{
    struct world *w = p->world;
    nanos mean = chance_between(chance_of(p), 500 * NANOS_MS, 3 * NANOS_SEC), heal_at = 0;

    while (!w->stopped && w->now < until) {
        world_run(w, w->now + chance_between(chance_of(p), STEP / 2, STEP * 3 / 2));
        if (heal_at && w->now >= heal_at) {
            world_say(w, NULL, "the network heals");
            net_heal(w->net);
            heal_at = 0;
        }
        nanos at = !w->stopped && chance_one_in(chance_of(p), mean / STEP) ? strike(p) : 0;
        if (!heal_at) heal_at = at;
    }
    net_heal(w->net);
    /* On the slowest disks, the audit outlasts every timeout. */
    for (u32 i = 0; i < w->nodes; i++) disk_mend(w->hosts[i]->disk);
    p->is_healed = true;
}

/* ---- Phases ---- */

static bool have_keyspaces(struct pair *p)
{
    bool first = pair_create_keyspace(p, &p->sides[0], p->sides[0].nodes[0]);

    return pair_create_keyspace(p, &p->sides[1], p->sides[1].nodes[0]) && first;
}

static bool have_actors_ended(struct pair *p)
{
    for (u32 i = 0; i < p->actor_count; i++)
        if (!program_has_ended(&p->actors[i]->program)) return false;
    return true;
}

static void run_until(struct pair *p, nanos most, bool (*claim)(struct pair *p),
                      const char *failure)
{
    struct world *w = p->world;

    for (nanos end = w->now + most; !w->stopped && !claim(p); world_run(w, w->now + STEP))
        if (w->now >= end) world_violation(w, "%s", failure);
}

static void audit(struct actor *a)
{
    struct pair *p = a->pair;
    nanos end = actor_now(a) + AUDIT_MAX;

    for (const char *wrong; (wrong = p->scenario->audit(a)) && !p->world->stopped;) {
        if (actor_now(a) >= end)
            world_violation(p->world, "%s: after healing, %s", p->scenario->name, wrong);
        (void)actor_pause(a, 300 * NANOS_MS);
    }
}

void pair_finish(struct pair *p)
{
    p->is_over = true;
    run_until(p, DRAIN_MAX, have_actors_ended, "after healing, the link's clients do not finish");
    actor_start(p, audit);
    run_until(p, 2 * AUDIT_MAX, have_actors_ended, "after healing, the audit does not finish");
}

void pair_done(struct pair *p)
{
    for (u32 i = 0; i < p->actor_count; i++) actor_free(p->actors[i]);
    mem_free(p->state);
}

static void run_phases(struct pair *p)
{
    struct world *w = p->world;

    run_until(p, SETUP_MAX, have_keyspaces, "the keyspaces are not created");
    nanos start = w->now;
    p->scenario->start(p);
    run_faults(p, start + w->options->until * 4 / 5);
    world_run(w, start + w->options->until);
    pair_finish(p);
}

static void end_world(struct pair *p)
{
    struct world *w = p->world;

    w->stopped = true;
    for (u32 i = 0; i < w->nodes; i++) host_keep_down(w->hosts[i]);
    net_free(w->net);
    pair_done(p);
    for (u32 i = 0; i < w->host_count; i++) host_free(w->hosts[i]);
    faults_free(w->faults);
    observer_free(w->observer);
    world_free(w);
}

const char *sim_links_scenario_name(u32 index)
{
    return index < ARRAY_LEN(scenarios) ? scenarios[index]->name : NULL;
}

/* --workloads names one scenario. */
static const struct link_scenario *scenario_of(const struct sim_options *options, u64 seed)
{
    for (u32 i = 0; i < ARRAY_LEN(scenarios); i++)
        if (options->workloads && !strcmp(options->workloads, scenarios[i]->name))
            return scenarios[i];
    return scenarios[seed % ARRAY_LEN(scenarios)];
}

void sim_links_run_seed(const struct sim_options *options, u64 seed, struct run_result *out)
{
    struct sim_options own = *options;
    struct pair p = {.scenario = scenario_of(options, seed)};

    own.faults = "drift";
    struct world *w = p.world = world_new(&own, seed);
    w->net = net_new(w);
    w->observer = observer_new(w);
    p.state = mem_zalloc(p.scenario->state_bytes);
    make_clusters(&p);
    world_say(w, NULL, "mode %s, %u and %u nodes", p.scenario->name, p.sides[0].node_count,
              p.sides[1].node_count);
    run_phases(&p);
    *out = (struct run_result){.seed = seed,
                               .trace_hash = w->trace_hash,
                               .events = w->events,
                               .operations = p.operations,
                               .faults = w->fault_count,
                               .violations = w->violation_count,
                               .simulated = w->now};
    memcpy(out->links, p.covered, sizeof p.covered);
    if (w->violation_count)
        (void)snprintf(out->text, sizeof out->text, "violation: %s\n", w->violations[0]);
    end_world(&p);
}

void sim_links_print_coverage(const u64 covered[LINKS_COVERED_COUNT])
{
    static const char *const names[LINKS_COVERED_COUNT] = {
        [LINKS_COVERED_CUTS] = "cuts",
        [LINKS_COVERED_KILLS] = "kills",
        [LINKS_COVERED_RESHAPES] = "splits or merges asked",
        [LINKS_COVERED_LOSSES] = "lost positions",
        [LINKS_COVERED_ROLLBACKS] = "rollbacks",
        [LINKS_COVERED_SWITCHES] = "switches",
        [LINKS_COVERED_MIRROR_READS] = "reads of mirrored keyspaces",
        [LINKS_COVERED_CACHE_READS] = "reads of caches",
        [LINKS_COVERED_OBJECT_HITS] = "hits of cached objects",
        [LINKS_COVERED_RELINKS] = "links of buckets created again",
        [LINKS_COVERED_STALE_REFUSALS] = "refused as stale",
        [LINKS_COVERED_MERGED_TRIALS] = "deletes and renewals checked after a merge"};

    for (u32 i = 0; i < LINKS_COVERED_COUNT; i++)
        printf("%s %llu %s", i ? "," : "links:", (unsigned long long)covered[i], names[i]);
    putchar('\n');
}
