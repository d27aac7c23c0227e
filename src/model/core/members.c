/* The members of a partition: replicas with numbers that are never used again in their group. */
#include "model/core/core_internal.h"

struct core_member *core_part_member(const struct core_part *p, u32 replica)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].replica == replica)
            return (struct core_member *)(uintptr_t)&p->members[i];
    return NULL;
}

struct core_member *core_part_member_on(const struct core_part *p, u32 node)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].node == node) return (struct core_member *)(uintptr_t)&p->members[i];
    return NULL;
}

u32 core_replica_node(const struct core_part *p, u32 replica)
{
    const struct core_member *m = core_part_member(p, replica);

    return m ? m->node : 0;
}

u32 core_part_leader_node(const struct core_part *p) { return core_replica_node(p, p->leader); }

bool core_member_has_incarnation(const struct core_member *m)
{
    static const struct core_uuid nil;

    return memcmp(&m->incarnation, &nil, sizeof nil) != 0;
}

/* The disk it was on was replaced: what it promised is lost with it. */
bool core_member_is_lost(const struct core *c, const struct core_member *m)
{
    const struct core_node *n = core_find_node(c, m->node);

    return core_member_has_incarnation(m) &&
           memcmp(&m->incarnation, &n->incarnation, sizeof n->incarnation) != 0;
}

bool core_replica_is_lost(const struct core *c, const struct core_part *p, const struct core_member *m)
{
    return (core_part_traits(c, p)->has_leader || p->is_chunk_group) && core_member_is_lost(c, m);
}

/* Is there a replica on this node that is not lost? */
bool core_part_lives_on(const struct core *c, const struct core_part *p, u32 node)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].node == node && !core_replica_is_lost(c, p, &p->members[i])) return true;
    return false;
}

u32 core_part_observers(const struct core_part *p)
{
    u32 observers = 0;

    for (u32 i = 0; i < p->member_count; i++) observers += p->members[i].role == CORE_OBSERVER;
    return observers;
}

u32 core_part_members_max(const struct core_part *p)
{
    _Static_assert(CORE_MEMBERS_MAX + CORE_OBSERVERS_MAX <= ARRAY_LEN(p->members), "all fit");

    if (p->is_chunk_group) return CORE_CHUNK_MEMBERS_MAX;
    return CORE_MEMBERS_MAX + (u32)u64_min(core_part_observers(p), CORE_OBSERVERS_MAX);
}

bool core_parts_share_voters(const struct core_part *a, const struct core_part *b)
{
    if (a->member_count - core_part_observers(a) != b->member_count - core_part_observers(b))
        return false;
    for (u32 i = 0; i < a->member_count; i++) {
        const struct core_member *m = core_part_member_on(b, a->members[i].node);
        if (a->members[i].role == CORE_OBSERVER) continue;
        if (!m || m->role != CORE_VOTER || a->members[i].role != CORE_VOTER) return false;
    }
    return true;
}

u32 core_part_voters(const struct core_part *p)
{
    u32 voters = 0;

    for (u32 i = 0; i < p->member_count; i++) voters += p->members[i].role == CORE_VOTER;
    return voters;
}

u32 core_part_wanted(const struct core *c, const struct core_part *p)
{
    if (p->assigned_count) return p->assigned_count;
    return (u32)core_find_keyspace(c, p->keyspace)->settings[CORE_REPLICAS];
}

bool core_part_is_assigned_to(const struct core_part *p, u32 node)
{
    for (u32 i = 0; i < p->assigned_count; i++)
        if (p->assigned[i] == node) return true;
    return false;
}

static u32 next_replica(struct core_part *p)
{
    if (MUTANT(core_replica_number_reused))
        return p->member_count ? p->members[p->member_count - 1].replica + 1 : 1;
    return p->next_replica;
}

struct core_member *core_part_add(struct core *c, struct core_part *p, const struct core_node *n,
                                  enum core_role role)
{
    assert(p->member_count < core_part_members_max(p));
    u32 replica = next_replica(p);
    struct core_member *m = &p->members[p->member_count++];

    *m = (struct core_member){
        .replica = replica, .node = n->id, .incarnation = n->incarnation, .role = (u8)role};
    if (replica >= p->next_replica) p->next_replica = replica + 1;
    core_find_node(c, n->id)->replicas++;
    return m;
}

/* The two groups that exist before there is a map: every founding node is a voter, its number is the
 * replica's, and its disk may be replaced before anybody has named it. */
void core_seat_founders(struct core_call *call, struct core_part *p)
{
    struct core *c = call->core;

    core_count_replicas(c, p, -1);
    p->member_count = call->cmd->node_count;
    for (u32 i = 0; i < p->member_count; i++)
        p->members[i] = (struct core_member){
            .replica = c->nodes[i]->id, .node = c->nodes[i]->id, .role = CORE_VOTER};
    p->next_replica = p->members[p->member_count - 1].replica + 1;
    core_count_replicas(c, p, 1);
    core_save_part(call, p);
}

/* A founder's replica has no incarnation, and a split below level 3 hands that on. Only the two groups that a node
 * starts by itself are refilled on a new disk. The others would come back empty, and vote. */
void core_bind_founder_to_disk(struct core_call *call, const struct core_node *n)
{
    const struct core_keyspace *k = core_find_keyspace(call->core, CORE_KEYSPACE_DEFAULT);

    for (u32 i = 0; i < k->part_count; i++) {
        struct core_part *p = k->parts[i];
        struct core_member *m = core_part_member_on(p, n->id);
        bool is_refilled = i == 0 && p->op.kind != CORE_OP_SPLIT;
        if (!m || is_refilled || core_member_has_incarnation(m)) continue;
        m->incarnation = n->incarnation;
        core_save_part(call, p);
    }
}

void core_part_remove(struct core *c, struct core_part *p, u32 replica)
{
    struct core_member *m = core_part_member(p, replica);
    u32 at = (u32)(m - p->members);

    assert(m);
    core_find_node(c, m->node)->replicas--;
    if (p->leader == replica) p->leader = 0;
    memmove(m, m + 1, (p->member_count - at - 1) * sizeof *m);
    p->member_count--;
}

void core_op_clear(struct core_part *p)
{
    mem_free((void *)(uintptr_t)p->op.key.at);
    p->op = (struct core_op){0};
}
