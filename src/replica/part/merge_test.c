/* A crash between a merge and the end of the partition that was merged. */
#include "replica/part/testing/split_sim.h"

/* What its leader would say: all of its log is committed. */
static void tell_commit(struct replica *r, u64 term)
{
    struct raft *raft = part_raft(r->part);
    struct raft_message m = {.kind = RAFT_APPEND,
                             .from = r->part->options.replica % FOUNDERS + 1,
                             .to = r->part->options.replica,
                             .term = term,
                             .append = {.prev = raft_last(raft), .commit = raft_last(raft).index}};
    struct frame f = {.type = FRAME_RAFT, .part = r->id, .src_repl = m.from, .dst_repl = m.to};
    struct buf body = {0};

    raft_message_encode(&m, &body);
    CHECK_OK(part_on_frame(r->part, m.from, &f, buf_str(&body)));
    buf_done(&body);
}

/* Partitions 1 and 2, which have worked for a while and are to become one. */
static struct sim *new_neighbours(void)
{
    struct sim *s = sim_new(5, false, 2);

    s->no_plan = true;
    for (u32 i = 0; i < 20000; i++) step(s);
    s->plan.left = 1;
    s->plan.right = 2;
    return s;
}

static void merge_until_power_cut(struct sim *s)
{
    s->cut_at_merge = true;
    for (u32 i = 0; !s->power_cut; i++) {
        if (s->plan.step == IDLE) plan_go(s, FREEZING); /* some are given up */
        step(s);
        CHECK(i < 2000000);
    }
}

/* The log of a founded partition begins at 1. A crash behind the merge and before the catalog hears of it finds such a log and no
 * rows: they are its neighbour's, and the log must not be carried out over them. */
TEST(merge, a_merged_partition_that_a_start_finds_again_writes_nothing)
{
    struct sim *s = new_neighbours();
    u32 found = 0;

    merge_until_power_cut(s);
    for (u32 n = 0; n < NODES; n++) {
        struct host *h = &s->hosts[n];
        host_up(h);
        struct replica *r = replica_of(h, 2);
        if (!r || part_marker(r->part)) continue;
        CHECK(store_block_is_shared(r->store));
        u64 term = raft_term(part_raft(r->part)) + 1;
        for (u32 i = 0; i < 50; i++) { /* its first turns may come before its neighbour's */
            bool more = false;
            tell_commit(r, term);
            if (h->f->op_count) complete_write(h);
            CHECK_OK(part_turn(r->part, &more));
            wal_flush(h->wal, s->clock);
        }
        CHECK_EQ(part_applied(r->part), 0);
        found++;
    }
    CHECK_EQ(found, 1);
    s->cut_at_merge = false;
    check_end(s);
    sim_free(s);
}

TEST(merge, a_replica_without_a_leader_keeps_its_right_for_a_logged_merge)
{
    struct sim *s = new_neighbours();
    u32 waiting = 0;

    merge_until_power_cut(s);
    for (u32 n = 0; n < NODES; n++) {
        host_up(&s->hosts[n]);
        struct replica *left = replica_of(&s->hosts[n], 1);
        waiting += left && part_waits_for_right(left->part);
    }
    CHECK(waiting > 0);
    s->cut_at_merge = false;
    check_end(s);
    sim_free(s);
}

/* Nothing is written to a frozen partition, and it would wait for the one that is down. */
TEST(merge, is_not_begun_while_a_replica_is_silent)
{
    struct sim *s = new_neighbours();

    u32 n = 0;
    while (!replica_of(&s->hosts[n], 2) || replica_of(&s->hosts[n], 2)->part == leader_of(s, 2))
        n++;
    host_down(&s->hosts[n]);
    s->hosts[n].down_until = s->clock + 20 * NANOS_SEC;
    for (nanos end = s->clock + 3 * NANOS_SEC; s->clock < end;) step(s);
    plan_go(s, FREEZING);
    while (s->plan.step != IDLE) {
        step(s);
        struct part *right = leader_of(s, 2);
        CHECK(!right || !part_is_frozen(right));
    }
    CHECK_EQ(s->merges + s->cancels, 0);
    check_end(s);
    sim_free(s);
}

/* An observer is a learner for good. This one is on a node that never answers. */
TEST(merge, waits_for_no_observer)
{
    static const struct part_waiter nobody;
    struct sim *s = new_neighbours();

    host_down(&s->hosts[NODES - 1]);
    s->hosts[NODES - 1].down_until = NANOS_NEVER;
    for (u64 id = 1; id <= 2; id++) {
        struct raft_config target = s->map[id - 1].members;
        struct raft_member observer = {
            .id = target.next, .node = NODES, .incarnation = {NODES}, .roles = RAFT_LEARNER};
        raft_config_put(&target, &observer);
        target.next = observer.id + 1;
        part_change_members(leader_of(s, id), &target, &nobody);
        for (nanos end = s->clock + 2 * NANOS_SEC; s->clock < end;) step(s);
        CHECK(raft_config_find(raft_config(leader_of(s, id)->raft), observer.id));
    }
    for (nanos end = s->clock + 20 * NANOS_SEC; !s->merges && s->clock < end; step(s))
        if (s->plan.step == IDLE) plan_go(s, FREEZING);
    CHECK_EQ(s->merges, 1);
    sim_free(s);
}

/* What stands behind the merge in the log is stamped above all that the right has had: the machine of these tests insists on that. */
TEST(merge, with_one_whose_clock_was_ahead_leaves_no_stamp_below_it)
{
    struct sim *s = new_neighbours();

    struct part *right = leader_of(s, 2);
    ticks_barrier(right, stamp_last_hlc(right) + hlc_from_us(5 * 1000000));
    for (u32 i = 0; !s->merges; i++) {
        if (s->plan.step == IDLE) plan_go(s, FREEZING);
        step(s);
        CHECK(i < 2000000);
    }
    check_end(s);
    sim_free(s);
}

/* The right goes on behind that end, so what comes for it later changes nothing. It may stand in the log already. */
TEST(merge, one_that_was_given_up_is_not_done_later)
{
    struct part *p = mem_zalloc(sizeof *p);
    struct buf body = {0}, reply = {0};
    enum part_status status = PART_DONE;
    struct entry e = {.op = ENTRY_MERGE};

    for (u32 i = 0; i < 3; i++)
        buf_append_u64(&body, (const u64[]){7, 9, 2}[i]); /* the right, index and term of its end */
    e.body = buf_str(&body);
    CHECK(!merge_is_ready(p, &e)); /* it waits for the right */
    CHECK_OK(merge_apply_cancel(p, &e, &reply, &status));
    CHECK(merge_is_ready(p, &e));
    CHECK_OK(merge_apply(p, &e, (struct log_pos){2, 30}, &reply, &status));
    CHECK_EQ(status, PART_REFUSED);
    put_u64(buf_bytes(&body) + 8, 10); /* frozen anew */
    CHECK(!merge_is_ready(p, &e));
    buf_done(&body);
    buf_done(&reply);
    mem_free(p);
}

/* The right never reaches the end that this merge names, so the merge cannot be applied. */
TEST(merge, is_not_reported_as_done_because_the_right_was_split_off_before)
{
    struct sim *s = new_neighbours();

    s->plan.split = (struct part_split){
        .child = 3, .block_first = 3 * TEXTS_BLOCK, .block_count = TEXTS_BLOCK, .slot = 4000};
    plan_go(s, SPLITTING);
    for (u32 i = 0; !s->splits; i++) {
        step(s);
        CHECK(i < 2000000);
    }
    s->plan.right = 3;
    s->plan.merge = (struct part_merge){.right = 3, .final = {.term = 1, .index = 1000000}};
    plan_go(s, MERGING);
    for (u32 i = 0; i < 5000; i++) step(s);
    CHECK(leader_of(s, 1)->merge.waits);
    CHECK_EQ(s->merges, 0);
    sim_free(s);
}

/* The right is unfrozen after a refusal, so a replica that applied the entry later would wait for ever. */
TEST(merge, one_that_the_states_refuse_is_not_logged)
{
    struct sim *s = new_neighbours();

    s->plan.left = 2; /* partition 1 is not its right neighbour */
    s->plan.right = 1;
    for (u32 i = 0; s->plan.step != MERGING; i++) {
        if (s->plan.step == IDLE) plan_go(s, FREEZING);
        step(s);
        CHECK(i < 2000000);
    }
    while (s->plan.step == MERGING) {
        step(s);
        struct part *left = leader_of(s, 2);
        CHECK(!left || !log_has_ahead(left, ENTRY_MERGE));
    }
    CHECK_EQ(s->merges, 0);
    check_end(s);
    sim_free(s);
}

/* A new replica has no right neighbour, so it could never apply the merge entry. */
TEST(merge, no_member_is_added_while_the_merge_is_in_the_log)
{
    struct sim *s = new_neighbours();
    struct raft_config target = s->map[0].members;
    struct raft_member learner = {.id = target.next, .node = NODES, .roles = RAFT_LEARNER};
    char text[PART_CHANGE_TEXT_MAX];
    u32 refusals = 0;

    raft_config_put(&target, &learner);
    target.next = learner.id + 1;
    for (u32 i = 0; !s->merges; i++) {
        if (s->plan.step == IDLE) plan_go(s, FREEZING);
        step(s);
        CHECK(i < 2000000);
        struct part *left = leader_of(s, 1);
        if (!left || raft_first(left->raft).index >= left->merge.at) continue;
        CHECK_EQ(part_change_check(left, &target, text), RAFT_CHANGE_UNDER_WAY);
        refusals++;
    }
    CHECK(refusals > 0);
    CHECK_EQ(part_change_check(leader_of(s, 1), &target, text), RAFT_CHANGE_POSSIBLE);
    sim_free(s);
}

static u64 woken; /* the partition of the latest call */

static void note_wake(void *context, u64 part)
{
    (void)context;
    woken = part;
}

/* An idle replica gets no turn, so it would never apply its last entries or write a checkpoint. */
TEST(merge, the_left_wakes_the_right_that_it_waits_for)
{
    struct sim *s = new_neighbours();
    struct part *left = leader_of(s, 1);

    left->host.wake = note_wake;
    s->plan.merge = (struct part_merge){.right = 2, .final = {.term = 1, .index = 1000000}};
    plan_go(s, MERGING);
    for (u32 i = 0; !left->merge.waits; i++) {
        step(s);
        CHECK(i < 2000000);
    }
    CHECK_EQ(woken, 2);
    sim_free(s);
}

TEST_MAIN(RUN(merge, a_merged_partition_that_a_start_finds_again_writes_nothing),
          RUN(merge, a_replica_without_a_leader_keeps_its_right_for_a_logged_merge),
          RUN(merge, is_not_begun_while_a_replica_is_silent), RUN(merge, waits_for_no_observer),
          RUN(merge, with_one_whose_clock_was_ahead_leaves_no_stamp_below_it),
          RUN(merge, one_that_was_given_up_is_not_done_later),
          RUN(merge, is_not_reported_as_done_because_the_right_was_split_off_before),
          RUN(merge, one_that_the_states_refuse_is_not_logged),
          RUN(merge, no_member_is_added_while_the_merge_is_in_the_log),
          RUN(merge, the_left_wakes_the_right_that_it_waits_for))
