/* Who the copies of a partition are, also while they change.
 *
 * A replica that comes is brought every write and all rows, and counts for nothing until it has what was acknowledged. Then, while the map
 * says SWAP, a write or a read needs as many of the members as they were and of those that will be. The replicas are told of that
 * epoch (`ring.fence`), and say so with each answer: who knows an older map does not count on them any more. When enough of them have
 * been told, and the new one has what they had by then, nothing that was acknowledged is at those alone who leave. Who left brings
 * the others what they lack before it is deleted. */
#include "server/engine/ring/copies_calls.h"

#include "base/bytes.h"
#include "model/core/reads.h"
#include "model/ring/ring.h"
#include "model/ring/salvage.h"
#include "replica/machine/salvage.h"
#include "replica/part/status.h"

#define FENCE_EVERY   (50 * NANOS_MS)
#define STANDINS_LOOK (100 * NANOS_MS)
#define ALONE_MAX     NANOS_SEC

/* Nobody asks it for anything then but its exchange, which soon hears when it has all again. */
void copy_note_lacks(struct copy *at, bool lacks)
{
    at->member.lacks = lacks;
    if (lacks && at->exchange) exchange_soon(at->exchange);
}

bool copy_said(struct copy *at, str clock, nanos now)
{
    struct ring_clock said = {0};

    if (ring_clock_decode(clock, &said)) return false;
    dots_done(&at->said);
    at->said = said.dots;
    at->fence = said.fence;
    at->sum = said.sum;
    at->newest_link = said.newest_link;
    copy_note_lacks(at, said.fence == RING_LACKS);
    at->said_at = now;
    return true;
}

static struct copy *find(struct copies *c, node_id node)
{
    return copy_from(replica_set_find(&c->set, node));
}

/* ---- what the replica set tells and asks ---- */

static void on_added(struct replica_set *s, struct set_member *m)
{
    if (m->node != s->front->self->config.self)
        copy_from(m)->exchange = exchange_new(copies_from(&s->engine), m->node);
}

static void on_dropped(struct set_member *m)
{
    struct copy *at = copy_from(m);

    exchange_free(at->exchange);
    dots_done(&at->said);
    dots_done(&at->then);
    dots_done(&at->sample);
}

static bool is_in_use(const struct replica_set *s, const struct set_member *m)
{
    const struct copy *at = CONTAINER_OF(m, struct copy, member);

    LIST_EACH(l, &copies_from(&s->engine)->calls)
    {
        const struct call *k = CONTAINER_OF(l, struct call, link);
        if (k->at == at) return true;
        for (u32 i = 0; i < k->other_count; i++)
            if (k->others[i].at == at) return true;
    }
    return at->exchange && !exchange_is_idle(at->exchange);
}

static bool has_no_calls(const struct replica_set *s)
{
    return list_is_empty(&copies_from(&s->engine)->calls);
}

static void on_map(struct replica_set *s, const struct core_keyspace *k, bool is_new)
{
    struct copies *c = copies_from(&s->engine);
    const struct set_member *own = replica_set_find(s, s->front->self->config.self);

    c->near_majority = replica_set_majority(s, true);
    c->reads = k->settings[CORE_READ] ? (u32)k->settings[CORE_READ] : s->majority;
    c->writes = k->settings[CORE_WRITE] ? (u32)k->settings[CORE_WRITE] : s->majority;
    c->is_sloppy = k->settings[CORE_SLOPPY] != 0;
    c->quorums_overlap = core_quorums_overlap(k);
    c->standins_at = 0;
    c->is_causal = k->settings[CORE_CONSISTENCY] == CORE_CAUSAL;
    if (is_new) c->agreed_at = 0;
    if (is_new) c->ready_at = c->ready_since = 0; /* of an earlier step, or an earlier replica */
    if (s->swaps || (own && !own->is_member)) c->fence_at = s->epoch;
}

static void on_doubt(struct set_member *m)
{
    if (copy_from(m)->exchange) exchange_soon(copy_from(m)->exchange);
}

const struct replica_set_hooks copies_hooks = {.member_bytes = sizeof(struct copy),
                                               .added = on_added,
                                               .dropped = on_dropped,
                                               .is_in_use = is_in_use,
                                               .may_reorder = has_no_calls,
                                               .on_map = on_map,
                                               .on_doubt = on_doubt};

/* ---- who stands in for those that are away ---- */

void copies_find_standins(struct copies *c, nanos now)
{
    const struct core *map = map_newest(c->set.front->map);
    const struct core_part *p = map ? core_part(map, c->set.front->partition->id) : NULL;
    node_id who[STANDINS_MAX];

    if (!c->is_sloppy || now < c->standins_at || !p) return;
    c->standins_at = now + STANDINS_LOOK;
    u32 count = standins_of(c->set.front->self, c->set.front->peers, map, p, who);
    for (u32 i = 0; i < c->set.count; i++) {
        struct copy *at = &c->all[i];
        at->member.stands_in = false;
        for (u32 k = 0; k < count && !at->member.is_member; k++)
            at->member.stands_in |= who[k] == at->member.node;
        if (!at->member.stands_in && !at->member.is_member)
            at->member.lacks = false; /* the next time it is another replica */
    }
    replica_set_forget_gone(&c->set); /* there is room for so many */
    for (u32 i = 0; i < count; i++) {
        struct copy *at = copy_from(replica_set_add(&c->set, who[i]));
        if (!at || at->member.is_member) continue;
        at->member.stands_in = true;
    }
}

struct copy *copies_standin(struct copies *c)
{
    struct copy *best = NULL;

    for (u32 i = 0; i < c->set.count; i++) {
        struct copy *at = &c->all[i];
        if (!at->member.stands_in || at->member.lacks ||
            !replica_set_is_in_reach(&c->set, &at->member))
            continue;
        if (!best || at->member.node == c->set.front->self->config.self) best = at;
    }
    return best;
}

/* ---- who is asked ---- */

struct quorum copies_in_reach(const struct copies *c, bool writes, bool near)
{
    struct quorum q = {0};

    for (u32 i = 0; i < c->set.count; i++) {
        const struct copy *at = &c->all[i];
        if (!replica_set_is_in_reach(&c->set, &at->member) || (near && !at->member.is_near))
            continue;
        quorum_add(&q, at);
        q.old += writes && at->member.stands_in && !at->member.lacks;
        q.new += writes && at->member.stands_in && !at->member.lacks;
    }
    return q;
}

/* With read=1 and all writes everywhere one replica answers for all of them. It may be one that was replaced while it was cut off, or
 * whose directory was copied back, and nothing here says so. So now and then another one has to agree. */
static bool one_has_all(const struct copies *c)
{
    return c->reads == 1 && c->writes >= replica_set_voters(&c->set) &&
           replica_set_voters(&c->set) > 1 && !c->is_sloppy;
}

u32 copies_readers(const struct copies *c)
{
    nanos now = env_mono(c->set.front->env);

    if (!one_has_all(c) || MUTANT(ring_reads_alone_for_ever)) return c->reads;
    return !c->set.swaps && c->agreed_at && now - c->agreed_at < ALONE_MAX ? 1 : 2;
}

/* Nobody is read alone any more by who had not heard of the new members: clocks differ in their speed by less than that. */
static bool is_nobody_alone(struct copies *c, bool is_ready)
{
    nanos now = c->set.front->self->now;

    if (!is_ready) c->ready_since = 0;
    if (is_ready && !c->ready_since) c->ready_since = now;
    return is_ready && (!one_has_all(c) || now - c->ready_since >= 2 * ALONE_MAX);
}

/* ---- this node's own is told of newer members, and that it has all again ---- */

static void on_fenced(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct copies *c = CONTAINER_OF(req, struct copies, fence.req);

    (void)reply;
    c->fence.is_under_way = false;
}

static bool is_ring(struct part *part)
{
    struct ring_stats stats;
    return part && ring_machine_stats(part_machine(part), &stats);
}

static bool may_fence(const struct copies *c)
{
    struct part *part = c->set.front->partition->part;

    return c->fence_at && !c->fence.is_under_way && is_ring(part) &&
           ring_machine_fence(part_machine(part)) < c->fence_at && !MUTANT(ring_members_not_told);
}

static u64 own_lacks(const struct copies *c)
{
    struct part *part = c->set.front->partition->part;
    return is_ring(part) ? ring_machine_lacks(part_machine(part)) : 0;
}

/* Below that level, an only replica continues without an operator. */
static bool can_accept_loss(const struct copies *c)
{
    const struct core *map = map_newest(c->set.front->map);

    return !map || !core_cluster(map) || core_cluster(map)->version >= SALVAGE_LEVEL;
}

/* It has what enough others had since it is here: of whatever it acknowledged before, one of them has it. Those who lost something, too, are no
 * such witnesses, unless all were heard. */
static bool is_whole_again(struct copies *c)
{
    struct dots mine = {0};
    u32 others = 0, heard = 0, witnesses = 0, awaiting = 0;

    ring_machine_clock(part_machine(c->set.front->partition->part), &mine);
    for (u32 i = 0; i < c->set.count; i++) {
        struct copy *at = &c->all[i];
        if (!at->member.in_old || at->member.node == c->set.front->self->config.self) continue;
        bool awaits = at->sum == RING_SUM_AWAITS_ROWS && !at->member.is_removed;
        bool has = at->said_at && !awaits && dots_covers(&mine, &at->said);
        others++;
        awaiting += awaits;
        heard += has || at->member.is_removed;
        witnesses += has && !at->member.lacks;
        if (!has && at->exchange) exchange_soon(at->exchange);
    }
    dots_done(&mine);
    if (!others) return !can_accept_loss(c);
    /* A whole member lacks stable dots only after an operator has accepted their loss. */
    if (ring_salvage_awaits_rows(part_machine(c->set.front->partition->part)))
        return witnesses && heard + awaiting == others;
    return heard == others || witnesses + c->writes > others + 1;
}

static void tell_own(struct copies *c, const char *word, u64 number)
{
    struct gateway *own = replica_set_route(&c->set, c->set.front->self->config.self);
    u8 bytes[8];

    if (!own) return;
    put_u64(bytes, number);
    const str argv[] = {str_of(word), str_from(bytes, sizeof bytes)};
    c->fence.req = (struct gateway_request){
        .kind = GATEWAY_WRITE, .entry = replica_set_entry(argv, 2), .done = on_fenced};
    c->fence.is_under_way = true;
    gateway_submit(own, &c->fence.req);
}

void fence_turn(struct copies *c, nanos now)
{
    struct copy *own = find(c, c->set.front->self->config.self);
    u64 lacks = own_lacks(c);
    bool is_behind = may_fence(c);

    if (own) own->member.lacks = lacks != 0;
    if (now < c->fence.at || c->fence.is_under_way || (!lacks && !is_behind)) return;
    c->fence.at = now + FENCE_EVERY;
    if (is_behind)
        tell_own(c, "ring.fence", c->fence_at);
    else if (is_whole_again(c))
        tell_own(c, "ring.whole", lacks);
}

nanos fence_deadline(const struct copies *c)
{
    bool is_due = !c->fence.is_under_way && (may_fence(c) || own_lacks(c));
    return is_due ? c->fence.at : NANOS_NEVER;
}

/* ---- moves ---- */

/* It is applied before it is on disk. */
static bool is_on_disk(struct copies *c, bool is_ready)
{
    const struct part *part = c->set.front->partition->part;

    if (!is_ready) c->ready_at = 0;
    if (is_ready && !c->ready_at) c->ready_at = part_applied(part);
    return is_ready && part_durable(part) >= c->ready_at;
}

static bool is_known(const struct copy *at, u64 fence, const struct dots *mine)
{
    return at->said_at && !at->member.lacks && at->fence >= fence && dots_covers(mine, &at->said);
}

bool copies_has_caught_up(struct engine *e, u64 fence)
{
    struct copies *c = copies_from(e);
    struct part *part = c->set.front->partition->part;
    struct dots mine = {0};
    u32 members = 0, known = 0, away = 0, removed = 0;
    bool waits_for_all = true;

    if (!part || c->set.epoch < fence) return false;
    ring_machine_clock(part_machine(part), &mine);
    for (u32 i = 0; i < c->set.count; i++) {
        struct copy *at = &c->all[i];
        if (!at->member.in_old) continue;
        members++;
        bool is_own = at->member.node == c->set.front->self->config.self;
        bool has = is_own ? ring_machine_fence(part_machine(part)) >= fence && !own_lacks(c)
                          : is_known(at, fence, &mine);
        known += has;
        away += !replica_set_is_in_reach(&c->set, &at->member);
        removed += at->member.is_removed && !replica_set_is_in_reach(&c->set, &at->member);
        if (at->member.goes && !replica_set_is_in_reach(&c->set, &at->member))
            waits_for_all = false; /* a dead one is not waited for */
        if (!has && at->exchange) exchange_soon(at->exchange);
    }
    dots_done(&mine);
    u32 least = c->reads < c->writes ? c->reads : c->writes,
        needed = members + 1 - (least < members ? least : members);
    if (!waits_for_all && needed == members)
        needed--; /* what it alone had is lost if it never comes back */
    u32 given_up = !waits_for_all && !c->quorums_overlap ? away : removed; /* planner_may_repair */
    if (given_up && given_up < members) needed = (u32)u64_min(needed, members - given_up);
    bool is_ready = is_on_disk(c, members && known >= needed);
    if (fence) is_ready = is_nobody_alone(c, is_ready);
    return MUTANT(ring_moves_unready) || is_ready;
}

bool copies_may_leave(struct engine *e)
{
    struct copies *c = copies_from(e);
    struct part *part = c->set.front->partition->part;
    u32 members = 0, have = 0;
    bool others_lack = false;

    if (!part || MUTANT(ring_leaves_at_once)) return true;
    (void)replica_set_look_at_map(&c->set);
    const struct copy *own = find(c, c->set.front->self->config.self);
    /* If the partition returns to this node, the old replica receives the writes that are meant for
     * its successor, and no report of another member catches up with its clock. After a fence, no
     * quorum counts it for those writes, so the others need only what it had then. */
    bool is_learner = own && own->member.is_member && !own->member.in_old && !own->member.in_new;
    if (is_learner) c->fence_at = c->set.epoch;
    if (ring_machine_fence(part_machine(part)) < c->fence_at) return false;
    if (!is_learner || c->fenced_at != c->fence_at) {
        dots_done(&c->fenced);
        ring_machine_clock(part_machine(part), &c->fenced);
        c->fenced_at = is_learner ? c->fence_at : 0;
    }
    for (u32 i = 0; i < c->set.count; i++) {
        struct copy *at = &c->all[i];
        if (!at->member.in_new || !at->exchange) continue;
        /* This node stood in for it, and takes its place when what it kept has gone. */
        if (own && own->member.is_member && at->member.goes &&
            !replica_set_is_in_reach(&c->set, &at->member))
            continue;
        /* No member resyncs a former replica, so a salvaged replica could never send its changes. */
        bool gives_up = ring_salvage_awaits_rows(part_machine(part)) && !at->member.lacks;
        bool has = at->said_at && (gives_up || dots_covers(&at->said, &c->fenced));
        members++;
        have += has;
        others_lack |= !has && replica_set_is_in_reach(&c->set, &at->member);
        if (!has) exchange_soon(at->exchange);
    }
    return !others_lack && have && have >= (c->writes < members ? c->writes : members);
}
