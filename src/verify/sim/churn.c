#include "verify/sim/churn_internal.h"

#include "base/assert.h"
#include "base/mem.h"
#include "server/node/node_calls.h"
#include "verify/sim/disk.h"
#include "verify/sim/engine.h"
#include "verify/sim/faults.h"
#include "verify/sim/groups.h"
#include "verify/sim/host.h"
#include "verify/sim/kafka/kafka.h"
#include "verify/sim/levels.h"
#include "verify/sim/observe.h"
#include "verify/sim/reserved_keyspaces.h"
#include "verify/sim/s3/s3.h"
#include "verify/sim/swarm/keyspaces.h"
#include "verify/sim/swarm/proxy.h"
#include "verify/sim/swarm/regions.h"
#include "verify/sim/swarm/swarm.h"

#include <stdio.h>

#define STEP_MEAN      (1200 * NANOS_MS)
#define STEP_SWARM     (400 * NANOS_MS)
#define STEP_CALM      (200 * NANOS_MS)
#define ASK_PATIENCE   (5 * NANOS_SEC)
#define ROLL_EVERY     (2 * NANOS_SEC)
#define KEYSPACES_KEPT 3

/* ---- what the operator sees ---- */

static bool is_member(const struct host *h)
{
    return h->up && h->node && !node_is_joining(h->node) && !node_failure(h->node) && node_cluster(h->node);
}

static const struct core *map_of(const struct host *h)
{
    const struct core *map = is_member(h) ? map_newest(node_map(h->node)) : NULL;
    return map && core_cluster(map) ? map : NULL;
}

const struct core *churn_map(const struct world *w)
{
    const struct core *newest = NULL;

    for (u32 i = 0; i < w->nodes; i++) {
        const struct core *map = map_of(w->hosts[i]);
        if (map && (!newest || core_cluster(map)->epoch > core_cluster(newest)->epoch)) newest = map;
    }
    return newest;
}

static bool is_removed(const struct core *map, node_id id)
{
    const struct core_node *n = core_node(map, id);
    return id && id < core_cluster(map)->next_node && (!n || n->state == CORE_REMOVED);
}

static bool is_paused(const struct core *map) { return core_cluster(map)->settings[CORE_PAUSED]; }

bool churn_works_at(struct world *w, u32 level)
{
    struct churn *c = w->churn;
    u32 least = UINT32_MAX;

    for (u32 i = 0; i < w->nodes && c->level < level; i++) {
        const struct core *map = map_of(w->hosts[i]);
        if (map) least = (u32)u64_min(least, core_cluster(map)->version);
    }
    if (least != UINT32_MAX && least > c->level) c->level = least;
    return c->level >= level;
}

static struct host *any_member(struct world *w)
{
    struct host *up[WORLD_NODES_MAX];
    u32 count = 0;

    for (u32 i = 0; i < w->nodes; i++)
        if (map_of(w->hosts[i]) && w->hosts[i]->busy_until <= w->now) up[count++] = w->hosts[i];
    return count ? up[prng_below(world_chance(w, CHANCE_MEMBERS), count)] : NULL;
}

static struct host *any_spare(struct world *w)
{
    for (u32 i = 0; i < w->nodes; i++)
        if (w->hosts[i]->parked) return w->hosts[i];
    return NULL;
}

static const struct core_node *any_node_in(struct world *w, const struct core *map, u8 state)
{
    struct prng *p = world_chance(w, CHANCE_MEMBERS);
    const struct core_node *found[64];
    u32 count, fit = 0;
    const struct core_node *const *nodes = core_nodes(map, &count);

    for (u32 i = 0; i < count && fit < ARRAY_LEN(found); i++)
        if (nodes[i]->state == state) found[fit++] = nodes[i];
    return fit ? found[prng_below(p, fit)] : NULL;
}

/* ---- commands ---- */

/* What the user's file asks for: waits until it can be done, but is not wrong. */
static void note_told(struct churn *c, const struct core_reply *reply)
{
    if (reply->status == CORE_OK || reply->status == CORE_EXISTS) c->told++;
    if (reply->status == CORE_INVALID || reply->status == CORE_NO_SUCH || reply->status == CORE_LIMIT)
        world_violation(c->world, "--config: %.*s", STR_ARG(reply->reason));
}

static void on_reply(struct cluster_request *r, const struct core_reply *reply, const struct outcome *failed)
{
    struct churn *c = CONTAINER_OF(r, struct churn, request);
    struct host *h = c->world->hosts[c->asked - 1];
    struct buf why = {0};

    if (failed) outcome_say(failed, &why);
    if (!reply)
        world_say(c->world, h, "operator: no answer: %.*s", STR_ARG(buf_str(&why)));
    else
        world_say(c->world, h, "operator: %s %.*s", core_status_name((enum core_status)reply->status),
                  STR_ARG(reply->reason));
    if (reply && reply->status == CORE_OK && c->op == CORE_SETTINGS) c->tuned = true;
    if (reply && reply->status == CORE_OK && c->op == CORE_KS_SET) swarm_reach(c->world, FEATURE_ALTER);
    if (reply && reply->status == CORE_OK && c->op == CORE_KS_DROP) swarm_reach(c->world, FEATURE_DROP);
    if (reply && reply->status == CORE_OK && c->op == CORE_VERSION_RAISE) swarm_reach(c->world, FEATURE_UPGRADE);
    if (reply && c->tells) note_told(c, reply);
    c->tells = false;
    c->asked = 0;
    buf_done(&why);
}

static bool is_asking(struct churn *c)
{
    if (!c->asked) return false;
    const struct host *h = c->world->hosts[c->asked - 1];
    if (h->up && h->boot == c->asked_boot) return true;
    c->asked = 0; /* the node died with it */
    return false;
}

void churn_ask(struct churn *c, const struct core_command *cmd, const char *what, u64 number)
{
    struct world *w = c->world;
    struct host *h = any_member(w);

    if (!h) return;
    world_say(w, h, "operator: %s %llu", what, (unsigned long long)number);
    c->request.done = on_reply;
    c->asked = h->id;
    c->asked_boot = h->boot;
    c->asked_at = w->now;
    c->op = cmd->op;
    h->in_turn = true; /* as a command that its node takes at the beginning of a turn */
    h->ahead = 0;
    cluster_ask(node_cluster(h->node), &c->request, cmd, 0);
    h->in_turn = false;
    h->busy_until = u64_max(h->busy_until, w->now + h->ahead);
    h->ahead = 0;
    host_turn_by(h, h->busy_until);
}

static void ask_node(struct churn *c, u8 op, u8 flags, node_id node, const char *what)
{
    struct core_command cmd = {.op = op, .flags = flags, .node = node};
    churn_ask(c, &cmd, what, node);
}

static void ask_setting(struct churn *c, const char *name, u64 value)
{
    char text[24];
    struct core_command cmd = {.op = CORE_SETTINGS, .row_count = 1};

    snprintf(text, sizeof text, "%llu", (unsigned long long)value);
    cmd.rows[0] = (struct core_setting_row){.name = str_of(name), .value = str_of(text)};
    churn_ask(c, &cmd, name, value);
}

static void ask_paused(struct churn *c, bool paused)
{
    struct core_command cmd = {
        .op = CORE_SETTINGS, .row_count = 1, .rows = {{.name = STR("paused"), .value = paused ? STR("yes") : STR("no")}}};
    churn_ask(c, &cmd, "paused", paused);
}

/* ---- the cluster's secret ---- */

/* Two members may each have made a secret of the same generation. */
static bool has_newer_secret(const struct secrets *s, const struct secrets *than)
{
    struct secret_name a = secret_name_of(&s->newest), b = secret_name_of(&than->newest);

    return secret_is_newer(&a, &b);
}

/* A machine that begins anew is given what the others have by now. */
static void give_secret(struct world *w, struct host *h)
{
    for (u32 i = 0; i < w->nodes; i++) {
        const struct host *other = w->hosts[i];
        bool counts = is_member(other) && node_may_renew(other->node, node_self(other->node)->config.self);
        const struct secrets *s = counts ? &node_self(other->node)->secrets : NULL;
        if (other != h && s && has_newer_secret(s, &h->config.secret)) h->config.secret = *s;
    }
}

void churn_on_copied_back(struct world *w, struct host *h)
{
    give_secret(w, h);
    if (h->config.secret.newest.generation > 1) disk_lose(h->disk, "secret"); /* there have been others since */
}

bool churn_on_old_secret(struct world *w, struct host *h)
{
    struct secrets had = h->config.secret;

    if (!node_is_joining(h->node)) return false;
    give_secret(w, h);
    return has_newer_secret(&h->config.secret, &had);
}

static void new_secret(struct churn *c)
{
    struct host *h = any_member(c->world);

    if (!h || node_level_max(&h->config) < 2) return;
    err e = peers_roll_secret(node_peers(h->node));
    if (!e) swarm_reach(c->world, FEATURE_SECRET);
    world_say(c->world, h, "operator: a new secret for the cluster: %s", err_text(e));
}

/* ---- machines ---- */

/* Who joins names some members to ask. */
static void configure_joiner(struct world *w, struct host *h)
{
    struct node_config *n = &h->config;

    n->self = n->member_count = 0;
    n->has_cluster_id = false;
    n->seed_count = 0;
    give_secret(w, h);
    for (u32 i = 0; i < w->nodes && n->seed_count < NODE_SEEDS_MAX; i++) {
        const struct host *other = w->hosts[i];
        if (other == h || other->parked) continue;
        struct node_member *m = &n->seeds[n->seed_count++];
        *m = (struct node_member){.peer_port = other->config.peer_port};
        snprintf(m->host, sizeof m->host, "%s", other->config.host);
    }
}

static void empty(struct world *w, struct host *h)
{
    disk_wipe(h->disk);
    engine_wipe(h->engine);
    engine_drop_copy(h->engine, COPY_OF_ROWS); /* the machine becomes another node, which refuses these */
    observe_wiped(w, h);
}

static void join(struct churn *c, struct host *h)
{
    configure_joiner(c->world, h);
    world_say(c->world, h, "operator: a machine joins");
    c->stations[h->id - 1] = (struct station){0};
    h->parked = false;
    host_start_at(h, c->world->now);
}

static void park(struct churn *c, struct host *h, const char *why)
{
    h->parked = true;
    host_keep_down(h);
    world_say(c->world, h, "operator: switched off, and its disk emptied: %s", why);
    configure_joiner(c->world, h); /* whoever it was, it is nobody now */
    empty(c->world, h);
    c->stations[h->id - 1] = (struct station){0};
}

static bool founders_are_there(const struct churn *c)
{
    for (u32 i = 0; i < c->world->founders; i++)
        if (c->stations[i].node != i + 1 || c->stations[i].retires_at) return false;
    return true;
}

static void give_up(struct churn *c, struct station *m)
{
    assert(c->lost_count < LOST_MAX);
    if (m->node) c->lost[c->lost_count++] = m->node;
    *m = (struct station){0};
}

/* A founder comes back under its number while those it was told of at the start are there; else as a new node.
 * The founding waits for every founder, so until then it must come back. */
void churn_on_wiped(struct world *w, struct host *h)
{
    struct churn *c = w->churn;
    struct station *m = &c->stations[h->id - 1];

    give_secret(w, h);
    if (h->config.self && founders_are_there(c) && ((w->options->eventual && w->founders == w->nodes) || !chance_one_in(world_chance(w, CHANCE_MEMBERS), 3) ||
                                                    !churn_map(w))) {
        m->returning = true;
        world_say(w, h, "operator: the founder starts with an empty disk");
        return;
    }
    give_up(c, m);
    configure_joiner(w, h);
    world_say(w, h, "operator: the machine starts as a new node");
}

bool churn_on_removed(struct world *w, struct host *h)
{
    struct station *m = &w->churn->stations[h->id - 1];
    const struct core *map = churn_map(w);

    if (!strstr(node_failure(h->node), "was removed")) return false;
    if (!m->retires_at && !(map && is_removed(map, node_self(h->node)->config.self))) return false;
    m->retires_at = w->now;
    return true;
}

/* What the map, and the machines themselves, say by now. */
static void look_at_stations(struct churn *c, const struct core *map)
{
    struct world *w = c->world;
    struct prng *p = world_chance(w, CHANCE_MEMBERS);

    for (u32 i = 0; i < w->nodes; i++) {
        struct host *h = w->hosts[i];
        struct station *m = &c->stations[i];
        if (h->parked) continue;
        if (is_member(h)) m->node = node_self(h->node)->config.self;
        const struct core_node *n = core_node(map, m->node);
        if (m->returning && is_member(h) && n && mem_equal(n->incarnation.bytes, node_self(h->node)->identity.incarnation, 16))
            m->returning = false;
        if (!m->retires_at && is_removed(map, m->node)) m->retires_at = w->now + chance_exponential(p, 3 * NANOS_SEC);
        if (!m->retires_at) continue;
        if (w->now >= m->retires_at || faults_are_over(w)) park(c, h, "it was removed");
    }
    for (u32 i = 0; i < c->lost_count; i++)
        if (is_removed(map, c->lost[i])) c->lost[i--] = c->lost[--c->lost_count];
}

/* A founder that waits with an empty disk for others that are not there any more. */
static bool rescue_founder(struct churn *c)
{
    for (u32 i = 0; i < c->world->founders; i++) {
        struct host *h = c->world->hosts[i];
        if (!c->stations[i].returning || founders_are_there(c)) continue;
        node_id node = i + 1;
        park(c, h, "the other founders are gone");
        c->lost[c->lost_count++] = node;
        return true;
    }
    return false;
}

/* ---- programs ---- */

static u32 cluster_level(const struct core *map) { return core_cluster(map)->version; }

/* Stopped by its operator, and started again by `level`'s program. */
static void change_program(struct churn *c, struct host *h, u32 level_max)
{
    world_say(c->world, h, level_max ? "operator: the older program again" : "operator: today's program");
    h->config.level_max = level_max;
    host_push(h, &(struct env_event){.kind = ENV_STOP});
}

static bool all_serve(const struct world *w, const struct core *map, u32 level)
{
    u32 count;
    const struct core_node *const *nodes = core_nodes(map, &count);

    for (u32 i = 0; i < w->nodes; i++) {
        const struct host *h = w->hosts[i];
        if (h->config.level_max) return false;
        /* The older program is still stopping, and the map may show an earlier start of the newer. */
        if (h->up && h->node && node_self(h->node)->config.level_max) return false;
    }
    for (u32 i = 0; i < count; i++)
        if (nodes[i]->state != CORE_REMOVED && nodes[i]->version_max < level) return false;
    return true;
}

/* One step of an upgrade. False: there is none to take. Once the level was asked for, nobody goes back. */
static bool upgrade(struct churn *c, const struct core *map, bool back)
{
    struct world *w = c->world;

    if (!w->options->upgrade || cluster_level(map) > levels_old(w)) return false;
    for (u32 i = 0; i < w->nodes; i++) /* a spare machine has what it will be started with */
        if (w->hosts[i]->parked && !back) w->hosts[i]->config.level_max = 0;
    if (!back && all_serve(w, map, QUORATE_LEVEL_MAX)) {
        struct core_command cmd = {.op = CORE_VERSION_RAISE, .version = QUORATE_LEVEL_MAX};
        c->raises = true;
        churn_ask(c, &cmd, "raise the level to", QUORATE_LEVEL_MAX);
        return true;
    }
    struct host *h = w->hosts[prng_below(world_chance(w, CHANCE_MEMBERS), w->nodes)];
    for (u32 i = 0; i < w->nodes && (!is_member(h) || !h->config.level_max != back); i++) h = w->hosts[h->id % w->nodes];
    if (!is_member(h) || !h->config.level_max != back || (back && c->raises) || !faults_allow_stop(w, h)) return false;
    change_program(c, h, back ? levels_old(w) : 0);
    return true;
}

/* ---- steps ---- */

static void fire_stop(struct world *w, void *context, u64 arg)
{
    struct host *h = context;
    (void)arg;
    if (!h->up || h->parked || faults_are_over(w) || !faults_allow_stop(w, h)) return;
    swarm_reach(w, FEATURE_RESTART);
    world_say(w, h, "operator: rolling restart");
    host_push(h, &(struct env_event){.kind = ENV_STOP});
}

static void roll(struct world *w)
{
    for (u32 i = 0; i < w->nodes; i++)
        world_at(w, w->now + i * ROLL_EVERY, EVENT_MEMBERS, i + 1, fire_stop, w->hosts[i], 0);
}

static void tune(struct churn *c)
{
    struct prng *p = world_chance(c->world, CHANCE_MEMBERS);

    switch (c->tuned ? prng_below(p, 3) : 0) {
    case 0: ask_setting(c, "replace-after", 10); break;
    case 1: ask_setting(c, "moves-per-node", prng_between(p, 1, 4)); break;
    default: ask_paused(c, !is_paused(churn_map(c->world)));
    }
}

/* Those of --config stay, and clients use no others. */
static bool has_own_keyspaces(const struct world *w)
{
    return (w->options->config && w->options->config->keyspace_count) || reserved_keyspaces_are_needed(w);
}

static void trouble(struct churn *c, const struct core *map)
{
    struct world *w = c->world;
    struct prng *p = world_chance(w, CHANCE_MEMBERS);
    const struct core_node *up = any_node_in(w, map, CORE_UP), *drained = any_node_in(w, map, CORE_DRAINED),
                           *leaving = any_node_in(w, map, chance_one_in(p, 2) ? CORE_DRAINING : CORE_DRAINED);
    struct host *spare = any_spare(w);
    u64 kind = prng_below(p, 100);

    if (!c->tuned) tune(c);
    else if (w->options->upgrade && chance_one_in(p, 3) && upgrade(c, map, chance_one_in(p, 3))) return;
    else if (kind < 25 && spare) join(c, spare);
    else if (kind < 40 && up) ask_node(c, CORE_NODE_DRAIN, 0, up->id, "drain node");
    else if (kind < 55 && drained) ask_node(c, CORE_NODE_REMOVE, 0, drained->id, "remove node");
    else if (kind < 62 && leaving) ask_node(c, CORE_NODE_UNDRAIN, 0, leaving->id, "undrain node");
    else if (w->options->eventual && kind < 75) return; /* its only keyspace stays */
    else if (w->options->eventual && kind >= 81) { if (c->lost_count) ask_node(c, CORE_NODE_REMOVE, CORE_FORCE, c->lost[0], "remove lost node"); }
    else if (kind < 75 && has_own_keyspaces(w)) return;
    else if (kind < 72 && churn_keyspaces_made(map) < KEYSPACES_KEPT) churn_make_one(c, chance_one_in(p, 3) ? 0 : (u32)prng_between(p, 4, 16));
    else if (kind < 75) churn_drop_one(c, map);
    else if (kind < 79) tune(c);
    else if (kind < 80) roll(w);
    else if (kind < 81) new_secret(c);
    else if (kind < 91) churn_split_any(c, map);
    else if (kind < 97) churn_merge_any(c, map);
    else if (c->lost_count) ask_node(c, CORE_NODE_REMOVE, CORE_FORCE, c->lost[0], "remove lost node");
}

/* A ledger's members change only by signed approvals, which this operator does not give. */
static void change_members(struct churn *c, const struct core *map)
{
    struct world *w = c->world;
    const struct core_node *up = any_node_in(w, map, CORE_UP), *drained = any_node_in(w, map, CORE_DRAINED);
    struct host *spare = any_spare(w);
    u64 kind = prng_below(world_chance(w, CHANCE_MEMBERS), 10);

    if (kind < 5 && spare) join(c, spare);
    else if (kind < 7 && drained) ask_node(c, CORE_NODE_REMOVE, 0, drained->id, "remove node");
    else if (kind < 8 && drained) ask_node(c, CORE_NODE_UNDRAIN, 0, drained->id, "undrain node");
    else if (kind >= 7 && up && !swarm_has(w, FEATURE_LEDGER)) ask_node(c, CORE_NODE_DRAIN, 0, up->id, "drain node");
}

/* One step of a swarm: an upgrade and missing keyspaces come first, then one of the drawn operations. */
static void swarm_step(struct churn *c, const struct core *map)
{
    struct world *w = c->world;
    struct prng *p = world_chance(w, CHANCE_MEMBERS);

    if (chance_one_in(p, 2) && upgrade(c, map, chance_one_in(p, 6))) return;
    if (swarm_has(w, FEATURE_REGIONS) && any_spare(w) && chance_one_in(p, 2)) {
        join(c, any_spare(w));
        return;
    }
    if (regions_alter(c, map) || churn_undrop(c, map)) return;
    if (churn_unbind_clocks(c, map) || (!chance_one_in(p, 4) && swarm_create_keyspace(c, map))) return;
    if (c->lost_count && !w->options->drill && chance_one_in(p, 4)) {
        ask_node(c, CORE_NODE_REMOVE, CORE_FORCE, c->lost[0], "remove lost node");
        return;
    }
    switch (swarm_choose_operation(w, p)) {
    case FEATURE_MOVE: change_members(c, map); break;
    case FEATURE_SPLIT: churn_split_any(c, map); break;
    case FEATURE_MERGE: churn_merge_any(c, map); break;
    case FEATURE_ALTER: (chance_one_in(p, 4) ? tune : swarm_alter_keyspace)(c); break;
    case FEATURE_DROP: churn_drop_or_set_keep(c, map); break;
    case FEATURE_SECRET: new_secret(c); break;
    case FEATURE_RESTART: roll(w); break;
    default: break;
    }
}

/* A node of the map that lives on no machine: its disk was lost before anybody had seen it. 0: none, or not known yet. */
static node_id forgotten_node(const struct churn *c, const struct core *map)
{
    const struct world *w = c->world;
    u32 count;
    const struct core_node *const *nodes = core_nodes(map, &count);

    for (u32 i = 0; i < w->nodes; i++)
        if (!w->hosts[i]->parked && !is_member(w->hosts[i])) return 0;
    for (u32 i = 0; i < count; i++) {
        bool lives = nodes[i]->state == CORE_REMOVED;
        for (u32 k = 0; k < w->nodes; k++) lives |= c->stations[k].node == nodes[i]->id;
        if (!lives) return nodes[i]->id;
    }
    return 0;
}

/* One that was or is being emptied although some partition has more voters than there are other nodes: nodes were lost
 * since, and the planner asks for one more (`no spare node with room`). NULL: there are enough. */
static const struct core_node *drained_in_vain(struct world *w, const struct core *map)
{
    u32 count, parts, up = 0, most = 0;
    const struct core_node *const *nodes = core_nodes(map, &count);
    const struct core_part *const *all = core_parts(map, &parts);

    for (u32 i = 0; i < count; i++) up += nodes[i]->state == CORE_UP;
    for (u32 i = 0; i < parts; i++) {
        u32 voters = 0;
        for (u32 k = 0; k < all[i]->member_count; k++) voters += all[i]->members[k].role == CORE_VOTER;
        most = voters > most ? voters : most;
    }
    const struct core_node *draining = up < most ? any_node_in(w, map, CORE_DRAINING) : NULL;
    return draining || up >= most ? draining : any_node_in(w, map, CORE_DRAINED);
}

/* No more trouble: what is lost is removed, what waits may go on. */
static void calm(struct churn *c, const struct core *map)
{
    if (upgrade(c, map, false)) return;
    if (is_paused(map)) {
        ask_paused(c, false);
    } else if (c->lost_count) {
        ask_node(c, CORE_NODE_REMOVE, CORE_FORCE, c->lost[0], "remove lost node");
    } else if (forgotten_node(c, map)) {
        ask_node(c, CORE_NODE_REMOVE, CORE_FORCE, forgotten_node(c, map), "remove lost node");
    } else {
        const struct core_node *n = drained_in_vain(c->world, map);
        if (n) ask_node(c, CORE_NODE_UNDRAIN, 0, n->id, "undrain node");
    }
}

/* The settings and keyspaces of --config, one after another; false: all are there. */
static bool tell_config(struct churn *c)
{
    const struct sim_config *mine = c->world->options->config;
    struct core_command cmd = {.op = CORE_SETTINGS, .row_count = 1};

    if (!mine || c->told >= mine->setting_count + mine->keyspace_count) return false;
    const struct sim_row *rows = &mine->settings[c->told];
    if (c->told >= mine->setting_count) {
        const struct sim_keyspace *k = &mine->keyspaces[c->told - mine->setting_count];
        cmd = (struct core_command){.op = CORE_KS_CREATE, .name = str_of(k->name), .row_count = k->row_count};
        rows = k->rows;
    }
    for (u32 i = 0; i < cmd.row_count; i++)
        cmd.rows[i] = (struct core_setting_row){.name = str_of(rows[i].name), .value = str_of(rows[i].value)};
    c->tells = true;
    churn_ask(c, &cmd, "line of --config", c->told);
    return true;
}

/* Nobody else brings the spare machines in. */
static void join_all(struct churn *c)
{
    struct host *spare = any_spare(c->world);
    if (c->world->options->config && c->world->options->calm && spare) join(c, spare);
}

static void fire_step(struct world *w, void *context, u64 arg)
{
    struct churn *c = context;
    const struct core *map = churn_map(w);
    bool stays = w->options->eventual && w->founders == w->nodes && !w->swarm;
    bool over = faults_are_over(w) || w->options->calm || stays;
    bool creates = false; /* then the next step comes soon, because a workload waits for all its keyspaces */

    (void)arg;
    if (map) look_at_stations(c, map);
    if (map && !rescue_founder(c) && !is_asking(c)) {
        map = churn_map(w);
        join_all(c);
        if (map && !w->swarm && (tell_config(c) || churn_make_eventual(c, map) || churn_make_partitions(c, map))) map = NULL;
        if (map && w->s3 && sim_s3_operate(c, map, !over && !w->options->drill)) map = NULL;
        if (map && w->kafka && sim_kafka_operate(c, map)) map = NULL;
        if (map && swarm_proxy_create_registry(c, map)) map = NULL;
        creates = map && reserved_keyspaces_create(c, map);
        if (creates || (map && !over && reserved_keyspaces_reshape(c, map))) map = NULL;
        if (map && over && w->swarm && (swarm_remove_quota(c, map) || regions_relax(c, map))) map = NULL;
        if (map && over) calm(c, map);
        else if (map) (w->swarm ? swarm_step : trouble)(c, map);
    }
    nanos wait = over || creates || w->options->drill ? STEP_CALM : chance_exponential(world_chance(w, CHANCE_MEMBERS), w->swarm ? STEP_SWARM : STEP_MEAN);
    world_at(w, w->now + wait, EVENT_MEMBERS, 0, fire_step, c, 0);
}

/* ---- for scripts ---- */

static bool may_ask(const struct world *w)
{
    struct churn *c = w->churn;
    return churn_map(w) && !is_asking(c);
}

bool churn_join(struct world *w)
{
    struct host *h = any_spare(w);
    if (h && churn_map(w)) join(w->churn, h);
    return h && !h->parked;
}

bool churn_drain(struct world *w, u32 node)
{
    if (may_ask(w)) ask_node(w->churn, CORE_NODE_DRAIN, 0, node, "drain node");
    return is_asking(w->churn);
}

/* The first partition of the first keyspace made. */
static const struct core_part *first_made(const struct world *w)
{
    return may_ask(w) ? core_lookup_slot(churn_map(w), CORE_KEYSPACE_FIRST, 0) : NULL;
}

bool churn_split(struct world *w)
{
    const struct core_part *p = first_made(w);
    if (p) churn_split_at(w->churn, p, (u16)((p->slot_first + p->slot_last + 1) / 2), STR(""));
    return is_asking(w->churn);
}

bool churn_merge(struct world *w)
{
    const struct core_part *p = first_made(w);
    if (p) churn_merge_from(w->churn, churn_map(w), p);
    return is_asking(w->churn);
}

bool churn_make_keyspace(struct world *w, u32 partitions)
{
    if (may_ask(w)) churn_make_one(w->churn, partitions);
    return is_asking(w->churn);
}

void churn_lose_disk(struct world *w, struct host *h)
{
    host_crash(h, true, "disk lost");
    empty(w, h);
    churn_on_wiped(w, h);
}

bool churn_replace_disk(struct world *w, struct host *h, bool keeps_number)
{
    empty(w, h);
    give_secret(w, h);
    if (keeps_number && h->config.self && founders_are_there(w->churn)) return true;
    give_up(w->churn, &w->churn->stations[h->id - 1]);
    configure_joiner(w, h);
    return false;
}

bool churn_is_done(const struct world *w)
{
    struct churn *c = w->churn;
    const struct core *map = churn_map(w);

    const struct sim_config *mine = w->options->config;
    if (mine && c->told < mine->setting_count + mine->keyspace_count) return false;
    if (!map || c->lost_count || is_paused(map) || is_asking(c)) return false;
    if (w->options->upgrade && cluster_level(map) < QUORATE_LEVEL_MAX) return false;
    for (u32 i = 0; i < w->nodes; i++)
        if (c->stations[i].returning || c->stations[i].retires_at || is_removed(map, c->stations[i].node)) return false;
    return true;
}

struct churn *churn_new(struct world *w)
{
    struct churn *c = mem_zalloc(sizeof *c);

    c->world = w;
    for (u32 i = 0; i < w->founders; i++) c->stations[i].node = i + 1;
    for (u32 i = w->founders; i < w->nodes; i++) w->hosts[i]->parked = true;
    return c;
}

void churn_free(struct churn *c) { mem_free(c); }

void churn_start(struct world *w) { world_at(w, w->now + NANOS_SEC, EVENT_MEMBERS, 0, fire_step, w->churn, 0); }
