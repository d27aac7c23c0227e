/* Where the replicas of new partitions go: on nodes that are up, no two on one node, in different
 * racks as far as there are racks, on the emptiest first, and as regions.h says. Balance later is the planner's.
 *
 * The map does not know which nodes are running, so the command names the unreachable ones. Such a
 * node gets a replica only if no other node is left. Below level 4, such a node also gets one if it adds
 * a rack and the majority is reachable. */
#include "model/core/core_internal.h"

#include "model/core/buckets.h"
#include "model/core/topics.h"

struct seat {
    struct core_node *node;
    u32 rack;
    u32 replicas, firsts;
    u32 rank;   /* the lowest wins among those with equally few firsts */
    bool taken; /* for the partition being placed */
    bool is_unreachable;
    bool is_preferred; /* for leaders */
};

struct core_placer {
    struct seat **seats; /* reachable nodes first, then by fewest replicas */
    struct seat *all;
    u32 *rack_used; /* by the partition being placed */
    u32 count, racks;
    bool has_preferred, avoids_unreachable;
};

u32 core_rack_numbers(const struct core *c, u32 *out)
{
    const struct core_node **of_rack = mem_zalloc_array(c->node_count + 1, sizeof *of_rack);
    u32 racks = 0;

    for (u32 i = 0; i < c->node_count; i++) {
        const struct core_node *n = c->nodes[i];
        u32 r = racks;
        if (n->rack.len)
            for (r = 0; r < racks; r++)
                if (str_equal(core_str(&of_rack[r]->rack), core_str(&n->rack))) break;
        if (r == racks) of_rack[racks++] = n;
        out[i] = r;
    }
    mem_free((void *)of_rack);
    return racks;
}

bool core_command_places_replicas(const struct core_command *c)
{
    struct core_topic_change change;

    if (c->op == CORE_HIDDEN) return c->kind == CORE_HIDDEN_STAGE;
    if (c->op == CORE_BUCKET) return c->kind <= CORE_BUCKET_CREATE_POOL;
    if (c->op != CORE_TOPIC) return c->op == CORE_KS_CREATE;
    if (core_topic_change_decode(c->key, &change) || change.assignment.len) return false;
    return change.action == CORE_TOPIC_CREATE || change.action == CORE_TOPIC_CREATE_ON_USE ||
           change.action == CORE_TOPIC_CREATE_COORDINATOR || change.action == CORE_TOPIC_IMPORT ||
           (change.action == CORE_TOPIC_ALTER && change.partitions);
}

static bool is_listed(str nodes, u32 node)
{
    for (struct reader r = reader_of(nodes); reader_left(&r);)
        if (reader_u32(&r) == node) return true;
    return false;
}

static bool sorts_after(const struct seat *a, const struct seat *b)
{
    return a->is_unreachable != b->is_unreachable ? a->is_unreachable : a->replicas > b->replicas;
}

/* Where it belongs by its replicas, behind its equals. */
static void take_place(struct core_placer *p, struct seat *s, u32 at, u32 end)
{
    for (; at + 1 < end && !sorts_after(p->seats[at + 1], s); at++) p->seats[at] = p->seats[at + 1];
    p->seats[at] = s;
}

struct core_placer *core_placer_new(const struct core_call *call, const struct core_keyspace *k)
{
    const struct core *c = call->core;
    struct core_placer *p = mem_zalloc(sizeof *p);
    u32 *racks = mem_zalloc_array(c->node_count + 1, sizeof *racks);
    u32 rack_count = core_rack_numbers(c, racks);

    p->avoids_unreachable = c->cluster.version >= 4;
    p->all = mem_zalloc_array(c->node_count + 1, sizeof *p->all);
    p->seats = mem_zalloc_array(c->node_count + 1, sizeof *p->seats);
    p->rack_used = mem_zalloc_array(rack_count + 1, sizeof *p->rack_used);
    for (u32 i = 0; i < c->node_count; i++) {
        struct core_node *n = c->nodes[i];
        if (n->state != CORE_UP || !core_may_hold_voter(k, n)) continue;
        struct seat *s = &p->all[p->count];
        *s = (struct seat){.node = n, .rack = racks[i], .replicas = n->replicas};
        s->is_unreachable = is_listed(call->cmd->unreachable, n->id);
        s->is_preferred = !s->is_unreachable && core_prefers_leader_on(k, n);
        p->has_preferred |= s->is_preferred;
        p->racks += !p->rack_used[s->rack];
        p->rack_used[s->rack] = 1;
        u32 at = p->count++;
        for (; at > 0 && sorts_after(p->seats[at - 1], s); at--) p->seats[at] = p->seats[at - 1];
        p->seats[at] = s;
    }
    memset(p->rack_used, 0, rack_count * sizeof *p->rack_used);
    mem_free(racks);
    return p;
}

void core_placer_rotate(struct core_placer *p, u32 by)
{
    for (u32 i = 0; i < p->count; i++) p->all[(i + by % p->count) % p->count].rank = i;
}

static bool leads_before(const struct seat *a, const struct seat *b)
{
    if (a->is_unreachable != b->is_unreachable) return b->is_unreachable;
    if (a->is_preferred != b->is_preferred) return a->is_preferred;
    return a->firsts != b->firsts ? a->firsts < b->firsts : a->rank < b->rank;
}

void core_placer_free(struct core_placer *p)
{
    mem_free(p->seats);
    mem_free(p->all);
    mem_free(p->rack_used);
    mem_free(p);
}

/* The place in the order of the best one: in the least used rack, and there the emptiest. */
static u32 best_seat(const struct core_placer *p, u32 chosen, bool needs_reachable)
{
    u32 best = p->count, best_used = UINT32_MAX;

    for (u32 i = 0; i < p->count; i++) {
        const struct seat *s = p->seats[i];
        u32 used = p->rack_used[s->rack];
        if (s->is_unreachable && needs_reachable && best < p->count) break;
        if (s->taken || used >= best_used) continue;
        if (!chosen && p->has_preferred && !s->is_preferred) continue;
        best = i;
        best_used = used;
        if (used <= chosen / p->racks) break; /* no rack is used less */
    }
    return best;
}

u32 core_placer_next(struct core_placer *p, u32 want, struct core_node **out)
{
    struct seat *chosen[CORE_CHUNK_MEMBERS_MAX];
    u32 count = 0, first = 0;

    assert(want < CORE_CHUNK_MEMBERS_MAX);
    while (count < want) {
        u32 at = best_seat(p, count, p->avoids_unreachable || count <= want / 2);
        if (at == p->count) break;
        struct seat *s = p->seats[at];
        s->taken = true;
        s->replicas++;
        p->rack_used[s->rack]++;
        take_place(p, s, at, p->count);
        chosen[count++] = s;
    }
    for (u32 i = 0; i < count; i++) {
        chosen[i]->taken = false;
        p->rack_used[chosen[i]->rack]--;
        if (leads_before(chosen[i], chosen[first])) first = i;
    }
    for (u32 i = 0; i < count; i++) out[i] = chosen[(first + i) % count]->node;
    if (count) chosen[first]->firsts++;
    return count;
}
