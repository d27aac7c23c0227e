/* A split or merge as its group's leader carries it out: it asks the partitions, one step after
 * the other, and tells the core what is done. What matters is in the partitions' logs and in the
 * map; the notes here only keep it from asking twice, and another leader begins with none. */
#include "replica/part/reshape.h"
#include "server/cluster/cluster_internal.h"

#define ASK_AGAIN       (2 * NANOS_SEC)
#define ASK_SOON        (20 * NANOS_MS)
#define TRANSFER_AGAIN  NANOS_SEC
#define FREEZE_PATIENCE (5 * NANOS_SEC) /* nothing is written to the right meanwhile */
#define SILENT_PATIENCE (3 * NANOS_SEC) /* of that, before it is frozen: it takes writes still */

enum { ASK_NOTHING, ASK_SPLIT, ASK_FREEZE, ASK_MERGE, ASK_CANCEL, ASK_UNFREEZE, ASK_TRANSFER };

static struct split_merge *notes_of(struct cluster *c, const struct core_part *map)
{
    struct split_merge *free = NULL;

    for (u32 i = 0; i < SPLIT_MERGES_MAX; i++) {
        if (c->split_merges[i].part == map->id && c->split_merges[i].begun == map->op.begun)
            return &c->split_merges[i];
        if (c->split_merges[i].part == map->id) c->split_merges[i].part = 0; /* of an earlier one */
        const struct core_part *p = c->split_merges[i].part
                                        ? core_part(map_newest(c->map), c->split_merges[i].part)
                                        : NULL;
        if (!p || (p->op.kind != CORE_OP_SPLIT && p->op.kind != CORE_OP_MERGE))
            free = &c->split_merges[i];
    }
    if (free) *free = (struct split_merge){.part = map->id, .begun = map->op.begun};
    return free;
}

/* True: it may be asked now, and `to` says who is to be answered. */
static bool begin_asking(struct cluster *c, struct split_merge *r, u8 what, struct part_waiter *to)
{
    if (r->asked && c->now < r->asked_at + ASK_AGAIN) return false;
    r->asked = what;
    r->asked_at = c->now;
    *to = (struct part_waiter){.node = c->self->config.self,
                               .boot = c->self->identity.boot,
                               .number = CLUSTER_NUMBER | (u64)what << 8 |
                                         (u64)(r - c->split_merges)};
    return true;
}

static void tell_core(struct cluster *c, const struct core_part *map, u8 op, u8 step)
{
    struct core_command cmd = {.op = op, .part = map->id, .epoch = map->epoch, .step = step};

    if (!changes_is_busy(c, map->id)) changes_propose(c, &cmd);
}

static void tell_done(struct cluster *c, const struct core_part *map)
{
    if (map->op.step == CORE_STEP_BEGUN)
        tell_core(c, map, CORE_PART_STEP, CORE_STEP_PREPARED);
    else
        tell_core(c, map, CORE_PART_DONE, 0);
}

static void touch_part(struct cluster *c, u64 part)
{
    struct partition *h = parts_find(c->parts, part);
    if (h) parts_touch(c->parts, h);
}

void carry_split(struct cluster *c, const struct core_part *map, struct part *p)
{
    struct split_merge *r = notes_of(c, map);
    struct part_waiter to;

    if (!r || !part_has_applied_own_term(p)) return;
    if (span_ends_at(part_span(p), map->op.slot, map->op.key)) {
        tell_done(c, map);
    } else if (r->gives_up || map->op.other >= CORE_PART_IDS_END) {
        tell_core(c, map, CORE_PART_STEP, CORE_STEP_NONE);
    } else if (begin_asking(c, r, ASK_SPLIT, &to)) {
        struct part_split s = {.child = map->op.other, .slot = map->op.slot, .key = map->op.key};
        host_place_of(s.child, &s.block_first, &s.block_count);
        part_split(p, &s, &to);
        touch_part(c, map->id);
    }
}

/* ---- merge ----
 *
 * Both groups are led from one node, so that the end of the right is known where the left is
 * asked. */

static bool begin_transfer(const struct cluster *c, struct split_merge *r)
{
    if (r->asked == ASK_TRANSFER && c->now < r->asked_at + TRANSFER_AGAIN) return false;
    r->asked = ASK_TRANSFER;
    r->asked_at = c->now;
    return true;
}

/* This node has no replica of the right, as after a disk was replaced, and none is made while the
 * merge is under way. The node that leads the right takes the merge over. */
static void hand_over(struct cluster *c, struct split_merge *r, const struct core_part *map,
                      struct part *left, const struct core_part *right)
{
    node_id leader = core_part_leader_node(right);

    if (!begin_transfer(c, r) || leader == c->self->config.self) return;
    for (u32 i = 0; i < map->member_count; i++)
        if (map->members[i].node == leader) part_transfer(left, map->members[i].replica);
    touch_part(c, map->id);
}

static void fetch_leadership(struct cluster *c, struct split_merge *r,
                             const struct core_part *right)
{
    struct frame f = {.type = FRAME_TRANSFER, .part = right->id};
    node_id self = c->self->config.self, leader = core_part_leader_node(right);
    replica_id here = 0;

    if (!begin_transfer(c, r)) return;
    for (u32 i = 0; i < right->member_count; i++)
        if (right->members[i].node == self) here = right->members[i].replica;
    if (!here || !leader || leader == self) return;
    struct buf *out = peers_begin(c->peers, leader, &f, true);
    if (!out) return;
    buf_append_u32(out, here);
    peers_end(c->peers);
}

static void give_up(struct cluster *c, struct split_merge *r, const struct core_part *map,
                    struct part *left, struct part *right)
{
    struct part_merge m = {.right = map->op.other, .final = r->final};
    struct part_waiter to;

    if (!part_is_frozen(right)) {
        tell_core(c, map, CORE_PART_STEP, CORE_STEP_NONE);
    } else if (r->is_cancelled || !r->final.index || MUTANT(right_let_go_without_a_word)) {
        if (begin_asking(c, r, ASK_UNFREEZE, &to)) part_unfreeze(right, &to);
        touch_part(c, m.right);
    } else if (begin_asking(c, r, ASK_CANCEL, &to)) {
        part_merge_cancel(left, &m, &to);
        touch_part(c, map->id);
    }
}

/* The right is frozen and one of its members does not come to its end: it is down, or its disk is
 * gone for ever, and as long as this is under way it is not replaced. Another leader of the left
 * may have asked for the merge already, so the left's log has to say that there is none before the
 * right goes on. */
static bool waits_in_vain(struct cluster *c, struct split_merge *r, const struct core_part *map,
                          const struct part *right)
{
    if (!r->freezing_since) r->freezing_since = c->now;
    nanos patience = part_has_lagging_voter(right) ? PART_SILENT_AFTER : FREEZE_PATIENCE;
    if (!part_frozen_at(right).index || c->now < r->freezing_since + patience) return false;
    if (MUTANT(merge_waits_for_ever)) return false;
    env_log(c->env, LOG_WARN,
            "partition %llu is not merged: not every replica of partition %llu can be reached",
            (unsigned long long)map->id, (unsigned long long)map->op.other);
    r->final = part_frozen_at(right);
    r->gives_up = true;
    r->asked = ASK_NOTHING;
    return true;
}

void carry_merge(struct cluster *c, const struct core_part *map, struct part *left)
{
    const struct core_part *right_map = core_part(map_newest(c->map), map->op.other);
    struct partition *h = parts_find(c->parts, map->op.other);
    struct split_merge *r = notes_of(c, map);
    struct part_waiter to;

    if (!r || !right_map) return;
    /* The left's span proves nothing: that of a new partition covers all slots until it is logged. */
    if (part_has_merged(left, right_map->id)) {
        tell_done(c, map);
    } else if (!h || !h->part) {
        hand_over(c, r, map, left, right_map);
    } else if (!raft_is_leader(part_raft(h->part))) {
        fetch_leadership(c, r, right_map);
    } else if (r->gives_up) {
        give_up(c, r, map, left, h->part);
    } else if (!r->is_frozen) {
        if (r->asked == ASK_TRANSFER) r->asked = ASK_NOTHING;
        if (waits_in_vain(c, r, map, h->part) || !begin_asking(c, r, ASK_FREEZE, &to)) return;
        part_freeze(h->part, map->id, &to);
        touch_part(c, h->id);
    } else if (begin_asking(c, r, ASK_MERGE, &to)) {
        struct part_merge m = {.right = h->id, .final = r->final};
        part_merge(left, &m, &to);
        touch_part(c, map->id);
    }
}

/* ---- what the partitions answer ---- */

/* The right's leader was often fetched a moment ago, and has heard of a majority alone. */
static bool may_pass_soon(const struct cluster *c, const struct split_merge *r,
                          const struct part_answer *a)
{
    if (a->status == PART_OVERLOADED) return str_equal(a->reply, STR(PART_HAS_OPEN_TXNS));
    return a->status == PART_REFUSED && str_equal(a->reply, STR(PART_HAS_SILENT_REPLICA)) &&
           c->now < r->freezing_since + SILENT_PATIENCE;
}

void cluster_on_answer(struct cluster *c, const struct part_answer *a)
{
    struct split_merge *r = &c->split_merges[a->to.number & 0xff];
    u8 what = (u8)(a->to.number >> 8);

    if (a->to.boot != c->self->identity.boot || (a->to.number & 0xff) >= SPLIT_MERGES_MAX ||
        r->asked != what)
        return;
    if (may_pass_soon(c, r, a)) {
        r->asked_at = c->now - u64_min(c->now, ASK_AGAIN - ASK_SOON);
        return;
    }
    r->asked = ASK_NOTHING;
    if (a->status == PART_REFUSED && what != ASK_CANCEL) {
        env_log(c->env, LOG_WARN, "partition %llu is not split or merged: %.*s",
                (unsigned long long)a->part, STR_ARG(a->reply));
        r->gives_up = true;
    }
    if (a->status == PART_REFUSED && what == ASK_CANCEL)
        r->gives_up = false; /* it is merged: to the end */
    if (a->status != PART_DONE) return;
    if (what == ASK_FREEZE && part_final_decode(a->reply, &r->final) == OK) r->is_frozen = true;
    if (what == ASK_CANCEL) r->is_cancelled = true;
}
