/* The steps of a merge as the leader of the left takes them. Node 1 leads both: ORDERS is the left one. */
#include "replica/part/reshape.h"
#include "server/cluster/testing/lone_cluster.h"

static struct {
    bool is_frozen, has_merged, is_behind, has_lagging_voter;
    u32 freezes, merges, cancels, unfreezes;
    replica_id transferred_to;
    struct log_pos cancelled;
    struct part_waiter to; /* who waits for the latest */
} parts;
static struct span left_span = {.slot_last = 8191};

struct raft *part_raft(struct part *p) { return (struct raft *)(void *)p; }
bool raft_is_leader(const struct raft *r) { return (void)r, true; }
const struct span *part_span(const struct part *p) { return (void)p, &left_span; }
bool part_is_frozen(const struct part *p) { return (void)p, parts.is_frozen; }
bool part_has_lagging_voter(const struct part *p) { return (void)p, parts.has_lagging_voter; }
bool part_has_merged(const struct part *p, u64 right) { return (void)p, (void)right, parts.has_merged; }
bool part_has_applied_own_term(const struct part *p) { return (void)p, !parts.is_behind; }
struct log_pos part_frozen_at(const struct part *p)
{
    (void)p;
    return parts.is_frozen ? (struct log_pos){.term = 2, .index = 9} : (struct log_pos){0};
}
err part_final_decode(str reply, struct log_pos *out) { return (void)reply, (void)out, OK; }
void part_split(struct part *p, const struct part_split *s, const struct part_waiter *w) { (void)p, (void)s, (void)w; }
void part_transfer(struct part *p, replica_id to) { (void)p, parts.transferred_to = to; }
void part_freeze(struct part *right, u64 left, const struct part_waiter *w)
{
    (void)right, (void)left;
    parts.is_frozen = true;
    parts.freezes++;
    parts.to = *w;
}
void part_merge(struct part *left, const struct part_merge *m, const struct part_waiter *w)
{
    (void)left, (void)m;
    parts.merges++;
    parts.to = *w;
}
void part_merge_cancel(struct part *left, const struct part_merge *m, const struct part_waiter *w)
{
    (void)left;
    parts.cancels++;
    parts.cancelled = m->final;
    parts.to = *w;
}
void part_unfreeze(struct part *right, const struct part_waiter *w)
{
    (void)right;
    parts.unfreezes++;
    parts.to = *w;
}

static const struct core_part *left(void) { return core_part(lone_map.core, ORDERS); }

/* ORDERS was split in two, and is merged again. */
static struct cluster *merging(void)
{
    struct cluster *c = lone_open();

    memset(&parts, 0, sizeof parts);
    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_SPLIT, .part = ORDERS, .epoch = left()->epoch, .slot = 8192);
    lone_step(CORE_PART_STEP, CORE_STEP_PREPARED);
    lone_step(CORE_PART_DONE, 0);
    const struct core_part *right = core_lookup_slot(lone_map.core, left()->keyspace, 8192);
    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_MERGE, .part = ORDERS, .epoch = left()->epoch, .other = right->id);
    lone.partitions[0] = (struct partition){.id = ORDERS, .part = (struct part *)(void *)&parts};
    lone.partitions[1] = (struct partition){.id = right->id, .part = (struct part *)(void *)&parts};
    lone.partition_count = 2;
    return c;
}

static void turn(struct cluster *c, nanos later)
{
    c->now += later;
    carry_merge(c, left(), lone.partitions[0].part);
}

static void answer(struct cluster *c, enum part_status status)
{
    cluster_on_answer(c, &(struct part_answer){.to = parts.to, .status = status, .part = ORDERS});
}

TEST(reshape, a_frozen_right_is_merged)
{
    struct cluster *c = merging();

    turn(c, 0);
    CHECK_EQ(parts.freezes, 1);
    answer(c, PART_DONE);
    turn(c, 0);
    CHECK_EQ(parts.merges, 1);
    CHECK_EQ(parts.cancels, 0);
    lone_close();
}

TEST(reshape, a_left_that_has_not_logged_its_slots_has_merged_nothing)
{
    struct cluster *c = merging();

    left_span.slot_last = SLOTS - 1;
    turn(c, 0);
    left_span.slot_last = 8191;
    CHECK_EQ(parts.freezes, 1);
    CHECK_EQ(lone.proposed_count, 0);
    parts.has_merged = true;
    turn(c, 0);
    CHECK_EQ(lone.proposed_count, 1);
    lone_close();
}

/* Its span ends there because it has not applied an earlier merge yet. */
TEST(reshape, a_leader_that_is_behind_has_split_nothing)
{
    struct cluster *c = lone_open();

    memset(&parts, 0, sizeof parts);
    parts.is_behind = true;
    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_SPLIT, .part = ORDERS, .epoch = left()->epoch, .slot = 8192);
    carry_split(c, left(), (struct part *)(void *)&parts);
    CHECK_EQ(lone.proposed_count, 0);
    parts.is_behind = false;
    carry_split(c, left(), (struct part *)(void *)&parts);
    CHECK_EQ(lone.proposed_count, 1);
    lone_close();
}

static void refuse_for_silence(struct cluster *c)
{
    parts.is_frozen = false;
    cluster_on_answer(c, &(struct part_answer){.to = parts.to,
                                               .status = PART_REFUSED,
                                               .part = ORDERS,
                                               .reply = STR(PART_HAS_SILENT_REPLICA)});
}

TEST(reshape, a_new_leader_is_given_time_to_hear_of_all)
{
    struct cluster *c = merging();

    turn(c, 10 * NANOS_SEC);
    refuse_for_silence(c);
    turn(c, 50 * NANOS_MS);
    CHECK_EQ(lone.proposed_count, 0);
    CHECK_EQ(parts.freezes, 2);
    answer(c, PART_DONE);
    turn(c, 0);
    CHECK_EQ(parts.merges, 1);
    lone_close();
}

TEST(reshape, a_replica_that_stays_silent_ends_the_merge)
{
    struct cluster *c = merging();

    turn(c, 10 * NANOS_SEC);
    refuse_for_silence(c);
    turn(c, 4 * NANOS_SEC);
    refuse_for_silence(c);
    turn(c, 0);
    CHECK_EQ(parts.freezes, 2);
    CHECK_EQ(lone.proposed_count, 1);
    CHECK(lone.proposed[0].op == CORE_PART_STEP && lone.proposed[0].step == CORE_STEP_NONE);
    lone_close();
}

/* A member's disk is gone for ever. The left's log says that there is no merge before the right goes on. */
TEST(reshape, a_right_that_does_not_come_to_its_end_is_let_go)
{
    struct cluster *c = merging();

    turn(c, 0);
    turn(c, 3 * NANOS_SEC);
    CHECK_EQ(parts.cancels, 0);
    turn(c, 3 * NANOS_SEC);
    turn(c, 0);
    CHECK_EQ(parts.cancels, 1);
    CHECK_EQ(parts.cancelled.index, 9);
    CHECK_EQ(parts.unfreezes, 0);
    answer(c, PART_DONE);
    turn(c, 0);
    CHECK_EQ(parts.unfreezes, 1);
    parts.is_frozen = false;
    answer(c, PART_DONE);
    turn(c, 0);
    CHECK_EQ(lone.proposed_count, 1);
    CHECK(lone.proposed[0].op == CORE_PART_STEP && lone.proposed[0].step == CORE_STEP_NONE);
    lone_close();
}

TEST(split_merge, a_voter_that_fails_during_the_freeze_ends_the_merge_after_a_second)
{
    struct cluster *c = merging();

    turn(c, NANOS_SEC);
    turn(c, PART_SILENT_AFTER);
    turn(c, 0);
    CHECK_EQ(parts.cancels, 0);
    parts.has_lagging_voter = true;
    turn(c, 0);
    turn(c, 0);
    CHECK_EQ(parts.cancels, 1);
    lone_close();
}

/* Only the log of the left can say that there is no merge: a leader that was lost may have asked in vain. */
TEST(reshape, a_right_is_let_go_only_when_the_left_has_said_so)
{
    static const enum part_status unsaid[] = {PART_LOST, PART_NOT_LEADER, PART_OVERLOADED, PART_EXPIRED};
    struct cluster *c = merging();

    turn(c, 0);
    turn(c, 6 * NANOS_SEC);
    turn(c, 0);
    for (u32 i = 0; i < ARRAY_LEN(unsaid); i++) {
        CHECK_EQ(parts.cancels, i + 1);
        answer(c, unsaid[i]);
        turn(c, 0);
        CHECK_EQ(parts.unfreezes, 0);
    }
    answer(c, PART_DONE);
    turn(c, 0);
    CHECK_EQ(parts.unfreezes, 1);
    lone_close();
}

/* Another leader had asked for the merge, and that came first. */
TEST(reshape, a_merge_that_is_in_the_log_is_carried_to_its_end)
{
    struct cluster *c = merging();

    turn(c, 0);
    turn(c, 6 * NANOS_SEC);
    turn(c, 0);
    CHECK_EQ(parts.cancels, 1);
    answer(c, PART_REFUSED);
    turn(c, 0);
    CHECK_EQ(parts.unfreezes, 0);
    lone_close();
}

TEST(reshape, a_split_beyond_the_last_id_is_given_up)
{
    struct cluster *c = lone_open();

    lone_use_up_partition_ids();
    LONE_DO(.op = CORE_PART_BEGIN, .kind = CORE_OP_SPLIT, .part = ORDERS, .epoch = left()->epoch, .slot = 100);
    carry_split(c, left(), (struct part *)(void *)&parts);
    CHECK_EQ(lone.proposed_count, 1);
    CHECK_EQ(lone.proposed[0].op, CORE_PART_STEP);
    CHECK_EQ(lone.proposed[0].step, CORE_STEP_NONE);
    lone_close();
}

TEST(split_merge, a_leader_without_a_replica_of_the_right_hands_the_merge_over)
{
    struct cluster *c = merging();
    const struct core_part *right = core_part(lone_map.core, left()->op.other);

    LONE_DO(.op = CORE_PART_LEADER, .part = right->id, .term = 2, .replica = lone_replica_on(3));
    lone.partitions[1].part = NULL;
    turn(c, NANOS_SEC);
    CHECK_EQ(parts.transferred_to, lone_replica_on(3));
    CHECK_EQ(parts.freezes, 0);
    lone_close();
}

TEST_MAIN(RUN(split_merge, a_voter_that_fails_during_the_freeze_ends_the_merge_after_a_second),
          RUN(split_merge, a_leader_without_a_replica_of_the_right_hands_the_merge_over),
          RUN(reshape, a_split_beyond_the_last_id_is_given_up),
          RUN(reshape, a_frozen_right_is_merged), RUN(reshape, a_right_that_does_not_come_to_its_end_is_let_go),
          RUN(reshape, a_left_that_has_not_logged_its_slots_has_merged_nothing),
          RUN(reshape, a_leader_that_is_behind_has_split_nothing),
          RUN(reshape, a_new_leader_is_given_time_to_hear_of_all),
          RUN(reshape, a_replica_that_stays_silent_ends_the_merge),
          RUN(reshape, a_right_is_let_go_only_when_the_left_has_said_so),
          RUN(reshape, a_merge_that_is_in_the_log_is_carried_to_its_end))
