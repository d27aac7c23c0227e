/* What further failures would do, by the rules of each group.
 *
 * A keyspace serves while all its groups serve. A pool serves while every chunk can be read, and any
 * one group takes new chunks. */
#include "server/tolerance/tolerance.h"

#include "base/mutant.h"

static const struct margin unlimited = {INT32_MAX, INT32_MAX}, none = {0, 0}, exceeded = {-1, -1};

static struct margin least(struct margin a, struct margin b)
{
    return (struct margin){a.nodes < b.nodes ? a.nodes : b.nodes,
                           a.racks < b.racks ? a.racks : b.racks};
}

static struct margin most(struct margin a, struct margin b)
{
    return (struct margin){a.nodes > b.nodes ? a.nodes : b.nodes,
                           a.racks > b.racks ? a.racks : b.racks};
}

/* ---- One group ---- */

static bool holds(struct quorum_rule rule, node_set failed)
{
    return node_set_count(rule.nodes & ~failed) >= rule.needed;
}

/* The rack with the most of the remaining nodes fails first. */
static struct margin margin_of(const struct tolerance *t, struct quorum_rule rule)
{
    if (!holds(rule, 0)) return none;
    struct margin m = {(i32)(node_set_count(rule.nodes) - rule.needed), 0};
    for (; t->rack_count; m.racks++) {
        node_set largest = 0;
        for (u32 i = 0; i < t->rack_count; i++)
            if (node_set_count(rule.nodes & t->racks[i]) > node_set_count(largest))
                largest = rule.nodes & t->racks[i];
        if (!holds(rule, largest)) break;
        rule.nodes &= ~largest;
    }
    return m;
}

static bool keeps_data(const struct group_verdict *g, node_set failed)
{
    return g->is_reachable &&
           (!(failed & g->holders) || holds(g->overlap, failed) || holds(g->complete, failed));
}

static bool keeps_serving(const struct group_verdict *g, node_set failed)
{
    return g->serves && (!(failed & g->holders) || holds(g->service, failed));
}

/* ---- One owner ---- */

static bool takes_chunks(const struct tolerance *t, const struct owner_verdict *o, node_set failed)
{
    EACH_GROUP (g, t, o)
        if (keeps_serving(g, failed)) return true;
    return false;
}

static void add_effect(const struct tolerance *t, const struct owner_verdict *o, node_set failed,
                       struct failure_effect *e)
{
    bool is_writable = o->is_pool && takes_chunks(t, o, failed);

    EACH_GROUP (g, t, o) {
        bool has_data = keeps_data(g, failed);
        /* A chunk that is written after the verdict may reach only a write quorum. */
        bool has_new_data = has_data && (!(failed & g->holders) || holds(g->overlap, failed));
        bool serves = g->is_chunk_group ? is_writable && has_new_data : keeps_serving(g, failed);
        e->groups++;
        e->sole_holders |= failed & g->sole_holders;
        e->serving += serves;
        e->readable += g->is_chunk_group ? has_data : (g->readers & ~failed) != 0;
        if (failed && !(failed & g->holders)) continue;
        if (!serves && !e->stops) e->stops = g;
        if (!has_data && !e->loses) e->loses = g;
    }
}

struct failure_effect tolerance_without(const struct tolerance *t, const struct owner_verdict *o,
                                        node_set failed)
{
    struct failure_effect e = {0};

    for (u32 i = 0; i < o->holder_count; i++) add_effect(t, o->holders[i], failed, &e);
    return e;
}

/* Groups that need all their members still survive one failure together, if they lie apart. */
static struct margin margin_of_uploads(const struct tolerance *t, const struct owner_verdict *o)
{
    struct margin best = exceeded, apart = {1, t->rack_count > 0};

    EACH_GROUP (g, t, o)
        if (g->serves) best = most(best, margin_of(t, g->service));
    if (best.nodes < 0) return best;
    for (u32 i = 0; i < t->node_count; i++) apart.nodes &= takes_chunks(t, o, node_set_of(i));
    for (u32 i = 0; i < t->rack_count; i++) apart.racks &= takes_chunks(t, o, t->racks[i]);
    return most(best, apart);
}

static void compute_own_groups(const struct tolerance *t, struct owner_verdict *o)
{
    node_set holders = 0;

    o->stop = o->loss = unlimited;
    EACH_GROUP (g, t, o) {
        struct margin data = most(margin_of(t, g->overlap), margin_of(t, g->complete));
        o->loss = least(o->loss, g->is_reachable ? data : exceeded);
        if (g->is_chunk_group)
            o->stop = least(o->stop, g->is_reachable ? margin_of(t, g->overlap) : exceeded);
        else
            o->stop = least(o->stop, g->serves ? margin_of(t, g->service) : exceeded);
        o->missing += g->missing;
        holders |= g->holders;
    }
    if (o->is_pool) o->stop = least(o->stop, margin_of_uploads(t, o));
    for (u32 i = 0; i < t->node_count && o->stop.nodes < 1; i++) {
        struct failure_effect e = {0};
        if (holders & node_set_of(i)) add_effect(t, o, node_set_of(i), &e);
        if (e.stops) o->essential |= node_set_of(i);
    }
}

void tolerance_compute_margins(struct tolerance *t)
{
    t->stop = t->loss = unlimited;
    for (u32 i = 0; i < t->owner_count; i++) compute_own_groups(t, &t->owners[i]);
    for (struct owner_verdict *o = t->owners; o < t->owners + t->owner_count; o++) {
        for (u32 i = 1; i < o->holder_count; i++) {
            o->stop = least(o->stop, o->holders[i]->stop);
            o->loss = least(o->loss, o->holders[i]->loss);
            o->missing += o->holders[i]->missing;
            o->essential |= o->holders[i]->essential;
        }
        if (o->is_pool) continue;
        t->stop = least(t->stop, o->stop);
        t->loss = least(t->loss, o->loss);
    }
}

/* ---- Readiness ---- */

static bool is_at_limit(const struct tolerance *t, const struct group_verdict *g)
{
    if (g->is_chunk_group && MUTANT(ready_before_fragments)) return false;
    if (!g->is_chunk_group && !margin_of(t, g->service).nodes) return true;
    return !margin_of(t, g->overlap).nodes && !margin_of(t, g->complete).nodes;
}

const struct owner_verdict *tolerance_awaits_node(const struct tolerance *t, u32 node)
{
    node_set own = tolerance_node(t, node), awaited = 0;
    const struct owner_verdict *waiting = NULL;

    for (const struct owner_verdict *o = t->owners; o < t->owners + t->owner_count; o++) {
        EACH_GROUP (g, t, o) {
            if (!g->lost || !g->can_rebuild || !is_at_limit(t, g)) continue;
            awaited |= g->lost;
            if ((g->lost & own) && !waiting) waiting = o;
        }
    }
    /* One unready node stops a rollout. Without a ready node, a load balancer stops every keyspace. */
    bool leaves_none = node_set_count(awaited | t->silent) == t->node_count;
    return leaves_none && (awaited & (own - 1)) ? NULL : waiting;
}
