#include "verify/sim/swarm/regions.h"

#include "replica/part/status.h"
#include "server/node/node_state.h"
#include "verify/sim/host.h"
#include "verify/sim/reserved_keyspaces.h"
#include "verify/sim/swarm/swarm.h"

#include <stdio.h>

#define NEAR "east,west"
#define CONFINED                                                                                   \
    "confined" /* the description of a keyspace that has had datacentres=NEAR for ever */

/* ---- The operator ---- */

/* The first three machines are near, and every swarm has a fourth. */
void regions_label(struct host *h)
{
    static const char *const datacentres[] = {"east", "west", "west", "far", "east", "far"};

    if (swarm_has(h->world, FEATURE_REGIONS))
        (void)snprintf(h->config.rack, sizeof h->config.rack, "%s/r%u",
                       datacentres[(h->id - 1) % ARRAY_LEN(datacentres)], h->id);
}

static bool is_available(const struct churn *c, const struct core *map)
{
    return swarm_has(c->world, FEATURE_REGIONS) && core_cluster(map)->version >= 3;
}

static void add_row(struct core_command *cmd, const char *name, const char *value)
{
    cmd->rows[cmd->row_count++] = (struct core_setting_row){str_of(name), str_of(value)};
}

static bool has_text(const struct core_keyspace *k, enum core_text_setting s, const char *text)
{
    return str_equal(k->texts[s], str_of(text));
}

void regions_add_settings(struct churn *c, const struct core *map, enum feature kind,
                          struct core_command *cmd)
{
    struct prng *p = world_chance(c->world, CHANCE_REGIONS);
    bool has_leader = FEATURE_BIT(kind) & (KINDS_RAFT | FEATURE_BIT(FEATURE_CACHE));

    if (!is_available(c, map) || kind == FEATURE_LEDGER) return;
    if (chance_one_in(p, 2)) {
        add_row(cmd, "datacentres", NEAR);
        add_row(cmd, "description", CONFINED);
    } else if (has_leader && chance_one_in(p, 2)) {
        add_row(cmd, "observers", "far:1");
    }
    if (has_leader && chance_one_in(p, 2)) add_row(cmd, "leaders", "east");
}

static bool all_nodes_have_labels(const struct core *map)
{
    u32 count;
    const struct core_node *const *nodes = core_nodes(map, &count);

    for (u32 i = 0; i < count; i++)
        if (nodes[i]->state != CORE_REMOVED && !nodes[i]->rack.len) return false;
    return true;
}

/* A founder that reports its label later would get it only after a drain. */
void regions_add_residency(struct churn *c, const struct core *map, struct core_command *cmd)
{
    if (!is_available(c, map) || !all_nodes_have_labels(map)) return;
    add_row(cmd, "datacentres", NEAR);
    add_row(cmd, "residency", "strict");
    add_row(cmd, "description", CONFINED);
}

bool regions_alter(struct churn *c, const struct core *map)
{
    static const char *const changes[][2] = {
        {"observers", "far:1"}, {"observers", "far:1"}, {"observers", "far:2"}, {"observers", "1"},
        {"observers", "none"},  {"leaders", "east"},    {"leaders", "west"},    {"leaders", "none"},
        {"datacentres", NEAR},  {"datacentres", "none"}};
    struct prng *p = world_chance(c->world, CHANCE_REGIONS);
    u32 count;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);

    if (!is_available(c, map)) return false;
    const struct core_keyspace *usual = core_keyspace(map, CORE_KEYSPACE_DEFAULT);
    bool is_first = !usual->texts[CORE_OBSERVERS].len; /* most splits and merges are there */
    if (!chance_one_in(p, is_first ? 2 : 5)) return false;
    const char *const *change = changes[is_first ? 0 : prng_below(p, ARRAY_LEN(changes))];
    const struct core_keyspace *k = all[prng_below(p, count)];
    if (core_engine_traits(k)->self_governed || has_text(k, CORE_DESCRIPTION, CONFINED) ||
        !core_keyspace_model(k)->serves_redis || is_first)
        k = usual;
    struct core_command cmd = {.op = CORE_KS_SET, .keyspace = k->id};
    add_row(&cmd, change[0], change[1]);
    if (strncmp(change[1], "far", 3) == 0) add_row(&cmd, "datacentres", "none");
    world_say(c->world, NULL, "%s=%s", change[0], change[1]);
    churn_ask(c, &cmd, "change the regions of keyspace", k->id);
    return true;
}

static bool is_in(const struct core_node *n, str datacentre)
{
    return datacentre.len && str_begins(core_str(&n->rack), datacentre);
}

static bool has_far_observers(const struct core_keyspace *k)
{
    return str_begins(k->texts[CORE_OBSERVERS], STR("far:"));
}

static bool keeps_voters_near(const struct core_keyspace *k)
{
    return k->texts[CORE_DATACENTRES].len || has_far_observers(k);
}

static u32 count_nodes_up(const struct core *map, bool far)
{
    u32 count, up = 0;
    const struct core_node *const *nodes = core_nodes(map, &count);

    for (u32 i = 0; i < count; i++)
        up += nodes[i]->state == CORE_UP && is_in(nodes[i], STR("far")) == far;
    return up;
}

bool regions_relax(struct churn *c, const struct core *map)
{
    u32 count;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);

    for (u32 i = 0; i < count; i++) {
        if (!keeps_voters_near(all[i]) ||
            count_nodes_up(map, false) >= all[i]->settings[CORE_REPLICAS])
            continue;
        struct core_command cmd = {.op = CORE_KS_SET, .keyspace = all[i]->id};
        add_row(&cmd, "datacentres", "none");
        add_row(&cmd, "observers", "none");
        add_row(&cmd, "description", "");
        if (all[i]->settings[CORE_RESIDENCY]) {
            add_row(&cmd, "residency", "none");
            cmd.flags = CORE_ACCEPT_RISK;
        }
        churn_ask(c, &cmd, "remove the regions of keyspace", all[i]->id);
        return true;
    }
    return false;
}

/* ---- At any time. groups_lead.c checks commits and leases against the voters alone ---- */

static void check_group(struct world *w, const struct core_part *p, const struct raft *r)
{
    const struct raft_config *config = raft_config(r);
    u32 voters = raft_config_count(config, RAFT_VOTER | RAFT_OUTGOING);
    const struct raft_member *leader = raft_config_find(config, raft_leader(r));
    bool leader_votes = leader && leader->roles != RAFT_LEARNER;

    for (const struct core_member *m = p->members; m < p->members + p->member_count; m++) {
        const struct raft_member *known = raft_config_find(config, m->replica);
        if (m->role != CORE_OBSERVER || !known) continue;
        swarm_reach(w, FEATURE_REGIONS);
        if (known->roles != RAFT_LEARNER)
            world_violation(w, "partition %lu: observer %u is a voter", p->id, m->replica);
    }
    if (raft_replicas_with(r, 1) > voters - leader_votes)
        world_violation(w, "partition %lu: WAIT counts %u replicas, and the group has %u voters",
                        p->id, raft_replicas_with(r, 1), voters);
}

/* The catalog names every replica on a disk, also those that keep hinted writes. */
static void check_catalog(struct world *w, const struct host *h, const struct core *map)
{
    const struct replicas *catalog = &h->node->host.replicas;

    if (strncmp(h->config.rack, "far", 3) != 0 || core_cluster(map)->epoch < catalog->epoch) return;
    for (u32 i = 0; i < catalog->count; i++) {
        const struct core_keyspace *k = core_keyspace(map, catalog->rows[i].keyspace);
        if (k && has_text(k, CORE_DESCRIPTION, CONFINED))
            world_violation(w, "n%u is outside the datacentres of partition %lu, and has a replica",
                            h->id, catalog->rows[i].part);
    }
}

static bool is_far(const struct world *w, u32 node)
{
    for (u32 i = 0; i < w->nodes; i++)
        if (w->hosts[i]->config.self == node && w->hosts[i]->up)
            return strncmp(w->hosts[i]->config.rack, "far", 3) == 0;
    return false;
}

void regions_check_frame(struct world *w, const struct host *from, u32 to, u64 part, str frame)
{
    if (!swarm_has(w, FEATURE_REGIONS) ||
        !(strncmp(from->config.rack, "far", 3) == 0 || is_far(w, to)) ||
        !memmem(frame.at, frame.len, SUBJECTS_CANARY, strlen(SUBJECTS_CANARY)))
        return;
    const struct core *map = churn_map(w);
    const struct core_keyspace *k = map ? core_keyspace_named(map, STR(SUBJECTS_PEOPLE_NAME))
                                        : NULL;
    if (k && k->settings[CORE_RESIDENCY])
        world_violation(w, "residency=strict: n%u sends a key to node %u, for partition %lu",
                        from->id, to, part);
}

void regions_check(struct world *w)
{
    for (u32 i = 0; i < w->nodes && swarm_has(w, FEATURE_REGIONS); i++) {
        const struct host *h = w->hosts[i];
        if (!h->up || !h->node || node_is_joining(h->node)) continue;
        const struct core *map = map_newest(node_map(h->node));
        if (!map || !core_cluster(map)) continue;
        check_catalog(w, h, map);
        for (u32 k = 0; k < parts_count(node_parts(h->node)); k++) {
            struct partition *partition = parts_at(node_parts(h->node), k);
            struct part *replica = partition_replica(partition);
            const struct core_part *p = core_part(map, partition->id);
            if (replica && p) check_group(w, p, part_raft(replica));
        }
    }
}

/* ---- At rest ---- */

static bool could_lead(const struct core_facts *facts, const struct core_node *n)
{
    for (const struct core_node_fact *f = facts->nodes; f < facts->nodes + facts->node_count; f++)
        if (f->node == n->id)
            return n->state == CORE_UP && f->alive && !f->wrong_clock && !f->slow_disk && !f->full;
    return false;
}

static const char *flaw_of(const struct core *map, const struct core_facts *facts,
                           const struct core_part *p)
{
    const struct core_keyspace *k = core_keyspace(map, p->keyspace);
    const struct core_node *leader = core_node(map, core_part_leader_node(p));
    u32 observers = 0, wanted = has_text(k, CORE_OBSERVERS, "far:2") ? 2 : 1;

    for (const struct core_member *m = p->members; m < p->members + p->member_count; m++) {
        const struct core_node *n = core_node(map, m->node);
        bool is_far = is_in(n, STR("far"));
        observers += m->role == CORE_OBSERVER;
        if (is_far &&
            (m->role == CORE_OBSERVER ? k->texts[CORE_DATACENTRES].len > 0 : keeps_voters_near(k)))
            return "has a replica in a datacentre that is excluded";
        if (m->role == CORE_OBSERVER && !is_far && !has_text(k, CORE_OBSERVERS, "1"))
            return "has an observer in the wrong datacentre";
        if (m->role == CORE_VOTER && is_in(n, k->texts[CORE_LEADERS]) && could_lead(facts, n) &&
            !(leader && is_in(leader, k->texts[CORE_LEADERS])))
            return "is not led in the preferred datacentre";
    }
    if (has_far_observers(k) && observers != u64_min(wanted, count_nodes_up(map, true)))
        return "has the wrong number of observers";
    return observers && !k->texts[CORE_OBSERVERS].len ? "keeps an observer" : NULL;
}

bool regions_converged(const struct core *map, const struct core_facts *facts, char *why,
                       size_t size)
{
    u32 count;
    const struct core_part *const *parts = core_parts(map, &count);

    for (u32 i = 0; i < count; i++) {
        const char *flaw = flaw_of(map, facts, parts[i]);
        if (!flaw) continue;
        (void)snprintf(why, size, "partition %lu %s", parts[i]->id, flaw);
        return false;
    }
    return true;
}
