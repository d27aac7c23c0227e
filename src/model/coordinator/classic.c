/* The classic group protocol. All members join, the leader among them computes an assignment, and
 * all members fetch their parts of it:
 *
 *     EMPTY -> JOINING -> SYNCING -> STABLE         and from the last two back to JOINING
 *
 * Every join is an entry, so a new leader of the partition goes on with a rebalance where the old
 * one stopped. Cooperative rebalancing (KIP-429) needs nothing here but commits while JOINING.
 * Static members: KIP-345 and KIP-814. */
#include "base/mutant.h"
#include "model/coordinator/coordinator_internal.h"

static bool has_joined(const struct group *g, const struct member *m)
{
    return m->is.epoch == next_epoch(g->is.epoch);
}

/* ---- Choosing a protocol ---- */

static bool is_supported(const struct group *g, const struct member *except, str name)
{
    str metadata;

    for (u32 i = 0; i < g->members.count; i++) {
        const struct member *m = g->members.at[i];
        if (m != except && coordinator_is_classic(&m->is) &&
            !coordinator_pair_find(m->is.protocols, name, &metadata))
            return false;
    }
    return true;
}

struct candidates {
    str names[COORDINATOR_PROTOCOLS_MAX];
    u32 votes[COORDINATOR_PROTOCOLS_MAX];
    u32 count;
};

static void vote(struct candidates *candidates, const struct member *m)
{
    struct reader protocols = reader_of(m->is.protocols);

    for (str name, metadata; coordinator_pair_next(&protocols, &name, &metadata);) {
        for (u32 i = 0; i < candidates->count; i++) {
            if (!str_equal(candidates->names[i], name)) continue;
            candidates->votes[i]++;
            return;
        }
    }
}

/* Each member votes for the first of its protocols that all members support. */
static str elect_protocol(const struct group *g)
{
    struct candidates candidates = {0};
    struct reader first = reader_of(g->members.at[0]->is.protocols);
    u32 best = 0;

    for (str name, metadata; candidates.count < COORDINATOR_PROTOCOLS_MAX &&
                             coordinator_pair_next(&first, &name, &metadata);)
        if (is_supported(g, NULL, name)) candidates.names[candidates.count++] = name;
    for (u32 i = 0; i < g->members.count; i++) vote(&candidates, g->members.at[i]);
    for (u32 i = 1; i < candidates.count; i++)
        if (candidates.votes[i] > candidates.votes[best]) best = i;
    return candidates.names[best];
}

/* ---- Phases ---- */

static void enter(struct coordinator *c, struct coordinator_group next,
                  enum coordinator_phase phase)
{
    next.phase = (u8)phase;
    next.phase_us = coordinator_time_us(c);
    next.delay_until_us = 0;
    coordinator_group_put(c, &next);
}

static const struct member *choose_leader(const struct group *g)
{
    const struct member *leader = coordinator_member_find(&g->members, g->is.leader);

    if (leader && has_joined(g, leader)) return leader;
    for (u32 i = 0; i < g->members.count; i++)
        if (has_joined(g, g->members.at[i])) return g->members.at[i];
    return NULL;
}

static void complete_join(struct coordinator *c, struct group *g)
{
    struct coordinator_group next = g->is;
    const struct member *leader = choose_leader(g);

    if (!leader && g->members.count) { /* only static members, and all are away: wait for one */
        enter(c, next, COORDINATOR_JOINING);
        return;
    }
    next.epoch = next_epoch(next.epoch);
    next.leader = leader ? leader->is.id : STR("");
    next.protocol = leader ? elect_protocol(g) : STR("");
    enter(c, next, leader ? COORDINATOR_SYNCING : COORDINATOR_EMPTY);
}

void coordinator_rebalance(struct coordinator *c, struct group *g)
{
    if (g->is.phase != COORDINATOR_JOINING) enter(c, g->is, COORDINATOR_JOINING);
    if (g->is.delay_until_us && g->members.count) return;
    for (u32 i = 0; i < g->members.count; i++)
        if (!has_joined(g, g->members.at[i]) && !MUTANT(group_join_skips_members)) return;
    complete_join(c, g);
}

void coordinator_end_delay(struct coordinator *c, struct group *g)
{
    struct coordinator_group next = g->is;

    if (!next.delay_until_us || next.delay_until_us > coordinator_time_us(c)) return;
    next.delay_until_us = 0;
    coordinator_group_put(c, &next);
    coordinator_rebalance(c, g);
}

/* A static member that does not join stays until its session ends. */
void coordinator_end_phase(struct coordinator *c, struct group *g)
{
    if (g->is.phase == COORDINATOR_SYNCING) {
        struct member *leader = coordinator_member_find(&g->members, g->is.leader);
        if (leader) coordinator_member_delete(c, g, leader);
        coordinator_rebalance(c, g);
    } else if (g->is.phase == COORDINATOR_JOINING) {
        for (u32 i = g->members.count; i--;) {
            struct member *m = g->members.at[i];
            if (!has_joined(g, m) && !m->is.instance.len) coordinator_member_delete(c, g, m);
        }
        complete_join(c, g);
    }
}

/* ---- JoinGroup ---- */

static bool uses_kip_848(const struct group *g)
{
    return g && g->members.count && g->is.type != COORDINATOR_CLASSIC;
}

/* `old` NULL: a new member. It may also be a pending member, or a static member's predecessor. */
static enum coordinator_status find_joiner(const struct coordinator_call *call, struct member **old)
{
    const struct coordinator_request *r = call->request;
    const struct group *g = call->group;

    if (uses_kip_848(g) && r->kind != COORDINATOR_MIXED_JOIN) return COORDINATOR_WRONG_TYPE;
    if (!r->member.len) {
        *old = g ? coordinator_instance_find(g, r->instance) : NULL;
        return COORDINATOR_OK;
    }
    *old = g && !r->instance.len ? coordinator_member_find(&g->pending, r->member) : NULL;
    return *old ? COORDINATOR_OK : coordinator_identify(call, COORDINATOR_CLASSIC, old);
}

static enum coordinator_status check_protocols(const struct coordinator_call *call,
                                               const struct member *old)
{
    const struct coordinator_join *join = &call->request->join;
    const struct group *g = call->group;
    bool is_alone = !g || g->members.count == (old && !old->is.is_pending ? 1 : 0);
    struct reader protocols = reader_of(join->protocols);
    bool is_shared = false;
    u32 count = 0;

    if (join->protocol_type.len > COORDINATOR_NAME_BYTES_MAX) return COORDINATOR_NAME_TOO_LONG;
    for (str name, metadata; coordinator_pair_next(&protocols, &name, &metadata);) {
        if (name.len > COORDINATOR_NAME_BYTES_MAX) return COORDINATOR_NAME_TOO_LONG;
        if (++count > COORDINATOR_PROTOCOLS_MAX) return COORDINATOR_WRONG_PROTOCOL;
        is_shared = is_shared || is_alone || is_supported(g, old, name);
    }
    if (!is_shared || !join->protocol_type.len) return COORDINATOR_WRONG_PROTOCOL;
    if (is_alone || str_equal(join->protocol_type, g->is.protocol_type)) return COORDINATOR_OK;
    return COORDINATOR_WRONG_PROTOCOL;
}

static enum coordinator_status hand_out_id(struct coordinator_call *call, str id)
{
    struct coordinator_member pending = {
        .id = id, .session_ms = call->request->join.profile.session_ms, .is_pending = true};
    enum coordinator_status status = coordinator_member_room(call, NULL, &pending);

    if (status) return status;
    if (!call->group)
        call->group = coordinator_group_put(
            call->c,
            &(struct coordinator_group){.id = call->request->group, .phase_us = call->time_us});
    coordinator_member_put(call->c, call->group, &pending)->heard_us = call->time_us;
    return COORDINATOR_ID_REQUIRED;
}

/* Sets the group's fields that depend on a joining member. */
static void prepare_group(struct coordinator_call *call, bool is_new_member)
{
    const struct coordinator_join *join = &call->request->join;
    const struct group *g = call->group;
    struct coordinator_group next = {.id = call->request->group,
                                     .phase = COORDINATOR_JOINING,
                                     .epoch = g ? g->is.epoch : 0,
                                     .phase_us = call->time_us};
    bool is_first = !g || !g->members.count;

    if (!is_first) next = g->is;
    next.protocol_type = join->protocol_type;
    if (join->delay_ms && (is_first || (is_new_member && next.delay_until_us)))
        next.delay_until_us = call->time_us + join->delay_ms * MICROS_MS;
    call->group = coordinator_group_put(call->c, &next);
}

/* Can a known member go on in the present generation? A leader joins to ask for a rebalance. */
static bool repeats_join(const struct coordinator_call *call, const struct member *m)
{
    const struct coordinator_group *g = &call->group->is;

    if (m->is.is_pending || !str_equal(m->is.protocols, call->request->join.protocols))
        return false;
    return g->phase == COORDINATOR_SYNCING ||
           (g->phase == COORDINATOR_STABLE && !str_equal(g->leader, m->is.id));
}

enum coordinator_status coordinator_join(struct coordinator_call *call)
{
    const struct coordinator_request *r = call->request;
    struct coordinator *c = call->c;
    struct member *old = NULL;
    enum coordinator_status status = find_joiner(call, &old);

    if (!status) status = check_protocols(call, old);
    if (status) return status;
    buf_append_str(&call->member, r->member);
    if (!r->member.len)
        coordinator_make_member_id(call, r->instance.len ? r->instance : r->join.profile.client_id);
    if (!r->member.len && !r->instance.len && r->join.needs_id)
        return hand_out_id(call, buf_str(&call->member));
    if (uses_kip_848(call->group)) return coordinator_mixed_join(call, old);

    bool is_known = old && !old->is.is_pending;
    bool keeps_type = is_known && str_equal(call->group->is.protocol_type, r->join.protocol_type);
    if (keeps_type && r->member.len && repeats_join(call, old)) return COORDINATOR_OK;
    struct coordinator_member next = {.instance = r->instance};
    if (is_known) next = old->is;
    next.id = buf_str(&call->member);
    next.protocols = r->join.protocols;
    coordinator_set_profile(&next, &r->join.profile);
    status = coordinator_member_room(call, old, &next);
    if (status) return status;

    prepare_group(call, !is_known);
    struct group *g = call->group;
    struct member *m;
    if (old && !is_known) coordinator_member_delete(c, g, old);
    if (is_known && !r->member.len) { /* a static member has restarted */
        m = coordinator_member_replace(c, g, old, &next);
        m->heard_us = call->time_us;
        if (keeps_type && g->is.phase == COORDINATOR_STABLE &&
            str_equal(elect_protocol(g), g->is.protocol))
            return COORDINATOR_OK;
        next = m->is;
    }
    next.epoch = next_epoch(g->is.epoch);
    coordinator_member_put(c, g, &next)->heard_us = call->time_us;
    coordinator_rebalance(c, g);
    return COORDINATOR_OK;
}

enum coordinator_status coordinator_join_result(struct coordinator_call *call)
{
    const struct group *g = call->group;
    struct member *m;
    enum coordinator_status status = coordinator_identify(call, COORDINATOR_CLASSIC, &m);

    if (status) return status;
    if (uses_kip_848(g)) return COORDINATOR_REBALANCING;
    if (g->is.phase == COORDINATOR_JOINING)
        return has_joined(g, m) ? COORDINATOR_WAIT : COORDINATOR_REBALANCING;
    buf_append_str(&call->body, g->record);
    for (u32 i = 0; str_equal(g->is.leader, m->is.id) && i < g->members.count; i++)
        buf_append_str(&call->body, g->members.at[i]->record);
    return COORDINATOR_OK;
}

/* ---- SyncGroup and Heartbeat ---- */

static enum coordinator_status check_generation(const struct coordinator_call *call,
                                                struct member **out)
{
    enum coordinator_status status = coordinator_identify(call, COORDINATOR_CLASSIC, out);

    if (status) return status;
    if (call->request->epoch != coordinator_generation_of(call->group, *out))
        return COORDINATOR_WRONG_GENERATION;
    if (!call->is_write && (*out)->is_timing_out) return COORDINATOR_REBALANCING;
    if (uses_kip_848(call->group)) return coordinator_mixed_check(call, *out);
    return call->group->is.phase == COORDINATOR_JOINING ? COORDINATOR_REBALANCING : COORDINATOR_OK;
}

static enum coordinator_status check_sync(const struct coordinator_call *call, struct member **out)
{
    const struct coordinator_sync *sync = &call->request->sync;
    enum coordinator_status status = check_generation(call, out);

    if (status) return status;
    if (sync->protocol_type.len && !str_equal(sync->protocol_type, call->group->is.protocol_type))
        return COORDINATOR_WRONG_PROTOCOL;
    if (sync->protocol.len && !uses_kip_848(call->group) &&
        !str_equal(sync->protocol, call->group->is.protocol))
        return COORDINATOR_WRONG_PROTOCOL;
    return COORDINATOR_OK;
}

static bool awaits_assignment_of(const struct group *g, const struct member *m)
{
    return g->is.phase == COORDINATOR_SYNCING && str_equal(g->is.leader, m->is.id);
}

static void set_assignment(struct coordinator *c, struct group *g, struct member *m, str assignment)
{
    struct coordinator_member next = m->is;

    next.assignment = assignment;
    if (!str_equal(m->is.assignment, assignment)) coordinator_member_put(c, g, &next);
}

enum coordinator_status coordinator_sync(struct coordinator_call *call)
{
    struct reader assignments = reader_of(call->request->sync.assignments);
    struct group *g = call->group;
    struct member *m;
    enum coordinator_status status = check_sync(call, &m);

    if (status || !awaits_assignment_of(g, m)) return status;
    u64 bytes = reader_left(&assignments), old = 0;
    for (u32 i = 0; i < g->members.count; i++)
        old += 2 * sizeof(u32) + g->members.at[i]->is.id.len + g->members.at[i]->is.assignment.len;
    status = coordinator_room(call, bytes - u64_min(bytes, old));
    if (status) return status;

    for (u32 i = 0; i < g->members.count; i++)
        set_assignment(call->c, g, g->members.at[i], STR(""));
    for (str id, assignment; coordinator_pair_next(&assignments, &id, &assignment);)
        if ((m = coordinator_member_find(&g->members, id)))
            set_assignment(call->c, g, m, assignment);
    enter(call->c, g->is, COORDINATOR_STABLE);
    return COORDINATOR_OK;
}

enum coordinator_status coordinator_sync_result(struct coordinator_call *call)
{
    struct member *m;
    enum coordinator_status status = check_sync(call, &m);

    if (status) return status;
    if (awaits_assignment_of(call->group, m)) return COORDINATOR_NEEDS_WRITE;
    if (call->group->is.phase == COORDINATOR_SYNCING) return COORDINATOR_WAIT;
    buf_append_str(&call->body, call->group->record);
    buf_append_str(&call->body, m->record);
    return COORDINATOR_OK;
}

enum coordinator_status coordinator_heartbeat(struct coordinator_call *call)
{
    struct member *m;

    return check_generation(call, &m);
}
