/* See resync.h. */
#include "server/objects/resync.h"

#include "server/objects/objects_internal.h"
#include "server/peers/peers.h"

/* An unchecked member is probably intact, so a node waits only briefly for absent members. */
#define FIRST_LIST_WAIT (10 * NANOS_SEC)

static nanos replace_after(const struct core *map)
{
    return core_cluster(map)->settings[CORE_REPLACE_AFTER_S] * NANOS_SEC;
}

static bool is_other_voter(const struct objects *o, const struct core *map,
                           const struct core_member *row)
{
    return row->role == CORE_VOTER && row->node != o->self->config.self &&
           !core_member_is_given_up(map, row);
}

/* The member's passes have failed for long, and no further member has come back since. */
static bool is_stuck(const struct objects *o, const struct core *map, const struct core_part *p,
                     const struct member *m)
{
    if (!m || !m->resync.stuck_since) return false;
    for (u32 i = 0; i < p->member_count; i++) {
        const struct core_member *row = &p->members[i];
        if (is_other_voter(o, map, row) && !(m->resync.reached & BIT(row->position)) &&
            peers_is_connected(o->node.peers, row->node))
            return false;
    }
    bool is_alone = m->resync.state == MEMBER_UNCHECKED && !m->resync.reached;
    return o->self->now >=
           m->resync.stuck_since + (is_alone ? FIRST_LIST_WAIT : replace_after(map));
}

struct group_survey {
    const struct objects *objects;
    const struct core *map;
    struct peer_view peers[NODE_MEMBERS_MAX];
    u32 peer_count;

    struct objects_resync result;
    bool can_replace, can_complete;
    u32 arriving, arriving_stuck;
};

static bool is_gone(const struct group_survey *s, node_id node)
{
    for (u32 i = 0; i < s->peer_count; i++)
        if (s->peers[i].id == node) return s->peers[i].silent > replace_after(s->map);
    return false;
}

/* The planner's condition for a new member, where a node that is briefly down still counts. */
static bool has_enough_members(const struct group_survey *s, const struct core_part *p)
{
    struct erasure_code code = core_code_of(core_keyspace(s->map, p->keyspace));
    u32 voters = 0, remaining = 0, present = 0;

    for (u32 i = 0; i < p->member_count; i++) {
        const struct core_member *row = &p->members[i];
        voters += row->role == CORE_VOTER;
        if (!is_other_voter(s->objects, s->map, row)) continue;
        remaining++;
        present += !is_gone(s, row->node);
    }
    return present >= code.data &&
           present >= u64_min(core_chunk_list_quorum(code, voters), remaining);
}

/* A group that was created while the node was running has had all its writes sent here. */
static bool is_incomplete(const struct objects *o, const struct core_part *p,
                          const struct member *m)
{
    if (m && m->resync.state != MEMBER_UNCHECKED) return m->resync.state == MEMBER_LACKING;
    return !o->upkeep.first_new_group || p->id < o->upkeep.first_new_group;
}

static void add_member(struct group_survey *s, const struct core_part *p,
                       const struct core_member *row)
{
    const struct objects *o = s->objects;
    const struct member *m = member_find(o, p->id, row->replica);

    if (row->role != CORE_VOTER) {
        s->arriving++;
        s->arriving_stuck += is_stuck(o, s->map, p, m);
    } else if (!member_is_of_this_disk(o, row)) {
        s->result.lost++;
        s->can_replace |= has_enough_members(s, p);
    } else if (is_incomplete(o, p, m)) {
        s->result.incomplete++;
        s->can_complete |= !is_stuck(o, s->map, p, m);
    }
}

/* Stuck moves use up the node's share of moves, so no other move begins. */
static bool gets_new_members(const struct group_survey *s)
{
    const struct core_node *own = core_node(s->map, s->objects->self->config.self);

    return own && own->state == CORE_UP && !core_cluster(s->map)->settings[CORE_PAUSED] &&
           !self_is_full(s->objects->self) && (!s->arriving || s->arriving_stuck < s->arriving);
}

struct objects_resync objects_resync(const struct objects *o)
{
    struct group_survey s = {.objects = o, .map = objects_newest_map(o)};
    u32 count;

    if (!s.map) return s.result;
    s.peer_count = peers_view(o->node.peers, s.peers, ARRAY_LEN(s.peers));
    const struct core_part *const *parts = core_parts(s.map, &count);
    for (u32 i = 0; i < count; i++) {
        const struct core_part *p = parts[i];
        for (u32 j = 0; p->is_chunk_group && j < p->member_count; j++)
            if (p->members[j].node == o->self->config.self) add_member(&s, p, &p->members[j]);
    }
    s.result.is_awaited = !self_refuses_chunks(o->self) &&
                          (s.can_complete || (s.can_replace && gets_new_members(&s)));
    return s.result;
}

bool objects_measure(const struct objects *o, const struct core_part *p, u64 *bytes,
                     bool *is_intact)
{
    bool is_member = false;

    *bytes = 0;
    *is_intact = false;
    for (u32 replica = 1; replica < p->next_replica; replica++) {
        const struct member *m = member_find(o, p->id, replica);
        if (m && !m->is_retired) *bytes += m->state.bytes;
    }
    for (const struct core_member *row = p->members; row < p->members + p->member_count; row++) {
        if (row->node != o->self->config.self) continue;
        const struct member *m = member_find(o, p->id, row->replica);
        is_member = true;
        *is_intact |= row->role == CORE_VOTER && member_is_of_this_disk(o, row) &&
                      !is_incomplete(o, p, m) &&
                      !(m && (m->suspect_count || m->health.lost ||
                              m->resync.state == MEMBER_PLAUSIBLE || !member_has_its_files(m)));
    }
    return is_member || *bytes;
}

struct fragments_state objects_fragments_state(const struct objects *o, const struct core_part *p,
                                               const struct core_member *row)
{
    const struct member *m = member_find(o, p->id, row->replica);
    struct fragments_state s = {.is_full = self_refuses_chunks(o->self), .spare = UINT32_MAX};

    s.is_lost = !member_is_of_this_disk(o, row) || (m && m->resync.state == MEMBER_LACKING);
    s.is_full |= m && m->disk && m->disk->state;
    s.is_lost |= m && member_disk_has_failed(m);
    if (!m || !m->health.is_known) return s;
    if (m->health.degraded) s.spare = m->health.least_spare > 0 ? (u32)m->health.least_spare : 0;
    if (!m->health.degraded && m->health.hints == m->hints) s.confirmed = m->health.compared;
    return s;
}
