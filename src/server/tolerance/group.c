/* See group.h. */
#include "server/tolerance/group.h"

#include "base/mutant.h"
#include "model/core/buckets.h"

void group_evidence_add(struct group_evidence *e, const struct tolerance *t,
                        const struct core_part *p, u32 node, u64 epoch,
                        const struct copy_report *copy)
{
    node_set reporter = tolerance_node(t, node);
    /* By an older map, the bits of the report stand for other members. */
    u32 behind = epoch >= p->epoch || !copy->behind ? copy->behind : UINT16_MAX;
    u32 unconfirmed = epoch >= p->epoch ? copy->unconfirmed : UINT16_MAX;

    if (copy->state <= COPY_INTACT && core_replica_node(p, copy->replica) != node) return;
    e->in_state[copy->state] |= reporter;
    if (copy->state > COPY_HINTS) return;
    if (copy->flags & COPY_LEADS) e->leads |= reporter;
    if (copy->flags & COPY_FULL) e->full |= reporter;
    for (u32 i = 0; i < p->member_count && (behind | unconfirmed); i++) {
        if (p->members[i].role != CORE_VOTER) continue;
        if (behind & BIT(i)) e->behind |= tolerance_node(t, p->members[i].node);
        if (!(unconfirmed & BIT(i))) continue;
        e->unconfirmed |= tolerance_node(t, p->members[i].node);
        e->ahead |= reporter;
    }
    if (copy->spare == COPY_SPARE_ANY || (e->has_spare && e->spare <= copy->spare)) return;
    e->has_spare = true;
    e->spare = copy->spare;
}

/* ---- Quorums ---- */

static u32 setting_or_majority(u64 setting, u32 voters)
{
    return setting ? (u32)setting : voters / 2 + 1;
}

u32 group_write_quorum(const struct core_keyspace *k, u32 voters)
{
    if (k->settings[CORE_MODEL] == CORE_MODEL_POOL)
        return core_chunk_write_quorum(core_code_of(k), voters);
    if (core_engine_traits(k)->self_governed) return voters - (voters - 1) / 3;
    return setting_or_majority(k->settings[CORE_WRITE], voters);
}

static u32 service_quorum(const struct core_keyspace *k, u32 voters)
{
    u32 writes = group_write_quorum(k, voters);

    if (!core_engine_traits(k)->merges_writes) return writes;
    return (u32)u64_max(writes, setting_or_majority(k->settings[CORE_READ], voters));
}

/* ---- Members ---- */

struct members {
    node_set voters, observers, given_up;
    node_set emptied; /* an only replica that has begun again on a new disk, without an operator */
    node_set leaving; /* may be no voter any more, although the map still lists it */
    u32 count, count_max;
};

static struct members members_of(const struct tolerance *t, const struct core *map,
                                 const struct core_part *p)
{
    bool swaps = p->op.kind == CORE_OP_MOVE && p->op.step == CORE_STEP_SWAP;
    bool is_tied_to_disk = p->is_chunk_group || core_part_traits(map, p)->has_leader;
    bool restarts_empty = p->member_count == 1 && core_cluster(map)->version < 4;
    struct members m = {0};

    for (const struct core_member *row = p->members; row < p->members + p->member_count; row++) {
        node_set node = tolerance_node(t, row->node);
        if (row->role == CORE_OBSERVER) m.observers |= node;
        if (row->role != CORE_VOTER) continue;
        m.count++;
        m.voters |= node;
        if (is_tied_to_disk && core_member_is_lost(map, row)) m.given_up |= node;
        if (restarts_empty && core_member_is_lost(map, row)) m.emptied = node;
        if (row->replica == p->op.out && (swaps || p->op.kind == CORE_OP_REMOVE)) m.leaving |= node;
    }
    m.count_max = m.count + (swaps && !p->op.out);
    return m;
}

/* A subset in which all nodes are connected: the worst connected node goes first. */
static node_set connected_part(node_set nodes, node_set leader, const node_set *links)
{
    for (;;) {
        node_set worst = 0;
        u32 most = 0;
        for (node_set rest = nodes; rest; rest &= rest - 1) {
            u32 place = (u32)__builtin_ctzll(rest), cuts = node_set_count(nodes & ~links[place]);
            if (!cuts || cuts < most || (cuts == most && (leader & node_set_of(place)))) continue;
            most = cuts;
            worst = node_set_of(place);
        }
        if (!worst) return nodes;
        nodes &= ~worst;
    }
}

/* ---- Rules ---- */

static node_set all_nodes(const struct tolerance *t)
{
    return t->node_count == TOLERANCE_NODES_MAX ? UINT64_MAX : node_set_of(t->node_count) - 1;
}

static void judge_service(struct group_verdict *g, const struct tolerance *t,
                          const struct core_keyspace *k, const struct members *m,
                          const struct group_evidence *e, const node_set *links)
{
    node_set running = g->voters & ~t->silent & ~g->lost;
    u32 needed = service_quorum(k, m->count);

    g->cut = running & ~connected_part(running, e->leads, links);
    u32 able = node_set_count(running & ~g->full & ~g->cut);
    if (k->settings[CORE_SLOPPY] && node_set_count(all_nodes(t) & ~t->silent & ~g->full) >= needed)
        needed = setting_or_majority(k->settings[CORE_READ], m->count);
    g->lacks_leader = able >= needed && core_engine_traits(k)->has_leader && !e->leads;
    g->serves = able >= needed && !g->lacks_leader;
    g->service = (struct quorum_rule){running & ~(g->full | g->cut | g->behind | m->leaving),
                                      service_quorum(k, m->count_max)};
    if (!g->is_chunk_group) g->service.nodes &= ~g->unverified;
}

/* Registers and ledgers do not tell which replica has everything. With durability=memory, a replica
 * that has everything may not have it on disk. */
static bool knows_complete_copies(const struct core_keyspace *k)
{
    const struct engine_traits *engine = core_engine_traits(k);

    return !engine->agrees_per_key && !engine->self_governed && !k->settings[CORE_DURABILITY];
}

static void judge_data(struct group_verdict *g, const struct tolerance *t,
                       const struct core_keyspace *k, const struct members *m,
                       const struct group_evidence *e)
{
    const struct engine_traits *engine = core_engine_traits(k);
    u32 pieces = g->is_chunk_group ? core_code_of(k).data : 1;
    u32 holders = m->count + node_set_count(g->holders & ~g->voters);
    u32 writes = (u32)u64_min(group_write_quorum(k, m->count), holders);
    node_set running = g->holders & ~t->silent & ~g->lost, intact = running & ~g->unverified;

    g->overlap = (struct quorum_rule){intact & ~m->leaving, holders - writes + pieces};
    g->complete.needed = pieces;
    g->is_reachable = node_set_count(running) >= g->overlap.needed;
    g->can_rebuild = node_set_count(g->voters & ~g->lost) >= pieces;
    if (e->has_spare && node_set_count(intact) > g->overlap.needed + e->spare)
        g->overlap.needed = node_set_count(intact) - e->spare;
    if (engine->merges_writes) g->overlap.nodes &= ~g->behind; /* `write` may have been raised */

    /* Only a set of copies that meets each write quorum can tell which voters lack a write. */
    bool has_witness = engine->has_leader ? e->leads : node_set_count(intact) > holders - writes;
    if (!has_witness || !knows_complete_copies(k) || e->in_state[COPY_HINTS]) return;
    g->complete.nodes = intact & g->voters & ~(g->behind | m->leaving);
    if ((g->is_chunk_group || 2 * writes <= holders) && !MUTANT(verdict_trusts_unconfirmed_copies))
        g->complete.nodes &= ~e->unconfirmed;
    g->is_reachable |= node_set_count(g->complete.nodes) >= pieces;
}

/* A request may lower the write quorum to one. An older write of that kind on a voter that reports
 * makes the other voters `behind`, which the rules cover. Any silent node may have a former replica,
 * of which the map keeps no record. A silent peer may have just acknowledged such a write. */
static void judge_weak_writes(struct group_verdict *g, const struct tolerance *t,
                              const struct group_evidence *e)
{
    node_set reported = e->in_state[COPY_LOST] | e->in_state[COPY_UNVERIFIED] |
                        e->in_state[COPY_INTACT];

    if (MUTANT(verdict_trusts_unconfirmed_copies)) return;
    g->sole_holders = t->silent | (g->voters & ~reported) | e->in_state[COPY_HANDOFF];
    if (e->in_state[COPY_WEAK_WRITE] || t->has_silent_peer) g->sole_holders |= e->ahead;
}

struct group_verdict group_judge(const struct tolerance *t, const struct core *map,
                                 const struct core_part *p, const struct group_evidence *e,
                                 const node_set *links)
{
    const struct core_keyspace *k = core_keyspace(map, p->keyspace);
    struct members m = members_of(t, map, p);
    node_set running = (e->in_state[COPY_INTACT] | e->in_state[COPY_UNVERIFIED]) & ~m.given_up;

    if (MUTANT(verdict_counts_lost_copies)) running = ~t->silent;
    struct group_verdict g = {
        .id = p->id,
        .is_chunk_group = p->is_chunk_group,
        .is_changing = m.leaving || m.count_max > m.count,
        .removed = m.count - node_set_count(m.voters),
        .voters = m.voters,
        .holders = k->settings[CORE_SLOPPY] ? all_nodes(t) : m.voters | e->in_state[COPY_HINTS],
        .readers = running & (m.voters | m.observers),
        .lost = m.voters & ~t->silent & ~running,
        .unverified = m.voters & running & (e->in_state[COPY_UNVERIFIED] | m.emptied),
        .behind = m.voters & running & e->behind,
        .full = m.voters & running & e->full};

    judge_service(&g, t, k, &m, e, links);
    judge_data(&g, t, k, &m, e);
    if (core_engine_traits(k)->merges_writes) judge_weak_writes(&g, t, e);
    g.is_reachable &= !m.emptied;
    g.missing = m.count -
                node_set_count(m.voters & running & ~(g.unverified | g.behind | g.full | g.cut));
    return g;
}
