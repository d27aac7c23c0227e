/* One member, driven event by event: which times it proposes and accepts, and how it catches up. */
#include "base/testing/test.h"
#include "algorithms/merkle/certificate.h"
#include "algorithms/pbft/pbft.h"

#define SECOND ((u64)1000000)
#define WALL   (1700000000 * SECOND)
#define AHEAD  (WALL + 86400 * SECOND)

struct member {
    struct pbft *core;
    struct pbft_actions *out;
    u8 level;
    nanos now;
};

static bool has_request(void *context, const struct digest *hash)
{
    (void)context, (void)hash;
    return true;
}

static struct rcbuf *no_batch(void *context, const struct digest *hash)
{
    (void)context, (void)hash;
    return NULL;
}

/* Member 0 is the primary. */
static struct member start_from(u8 self, const struct pbft_boot *boot, u8 level)
{
    struct member m = {mem_zalloc(pbft_bytes()), mem_zalloc(sizeof *m.out), level, NANOS_SEC};
    struct pbft_options options = {.self = self,
                                   .f = 1,
                                   .patience = NANOS_SEC,
                                   .order_within = NANOS_SEC / 5,
                                   .tell_every = NANOS_SEC / 5,
                                   .gather = NANOS_MS,
                                   .mark_every = NANOS_SEC,
                                   .mark_batches = 8,
                                   .window = 16,
                                   .ahead = 4,
                                   .view_batches = 1000,
                                   .store = {NULL, has_request, no_batch}};

    pbft_init(m.core, &options, boot, NANOS_SEC);
    return m;
}

static struct member start(u8 self, u64 time_us, u8 level)
{
    return start_from(self, &(struct pbft_boot){.time_us = time_us}, level);
}

static void stop(struct member *m)
{
    pbft_done(m->core);
    mem_free(m->core);
    mem_free(m->out);
}

/* The first message of this kind that the event makes the member send; NULL: none. */
static const struct pbft_message *step(struct member *m, struct pbft_event event, u8 kind)
{
    event.now = m->now += 10 * NANOS_MS;
    event.wall_us = WALL;
    event.has_level_3 = m->level >= 3;
    event.has_level_4 = m->level >= 4;
    CHECK_OK(pbft_step(m->core, &event, m->out));
    for (u32 i = 0; i < m->out->send_after_save.count; i++)
        if (m->out->send_after_save.items[i].kind == kind) return &m->out->send_after_save.items[i];
    return NULL;
}

static struct pbft_batch proposed_batch(u64 ledger_us, u8 level)
{
    struct member m = start(0, ledger_us, level);
    struct pbft_event request = {.kind = PBFT_REQUEST, .hash = {{1}}, .bytes = 100};
    struct pbft_batch batch = {0};

    const struct pbft_message *sent = step(&m, request, PBFT_PROPOSE);
    if (!sent) sent = step(&m, (struct pbft_event){.kind = PBFT_TICK}, PBFT_PROPOSE);
    CHECK(sent && pbft_batch_decode(rcbuf_str(sent->batch), &batch) == OK);
    stop(&m);
    return batch;
}

static u64 proposed(u64 ledger_us, u8 level) { return proposed_batch(ledger_us, level).time_us; }

static bool prepares(struct member *m, u64 index, const struct pbft_batch *batch)
{
    struct pbft_message proposal = {.kind = PBFT_PROPOSE, .index = index};

    proposal.batch = pbft_batch_encode(batch);
    digest_of(rcbuf_str(proposal.batch), &proposal.hash);
    struct pbft_event event = {.kind = PBFT_RECEIVED, .message = &proposal};
    bool has_voted = step(m, event, PBFT_PREPARE) != NULL;
    rcbuf_unref(proposal.batch);
    return has_voted;
}

static bool accepts_batch(u64 ledger_us, const struct pbft_batch *batch, u8 level)
{
    struct member m = start(1, ledger_us, level);
    bool has_voted = prepares(&m, 1, batch);

    stop(&m);
    return has_voted;
}

static bool accepts(u64 ledger_us, u64 time_us, u8 level)
{
    return accepts_batch(ledger_us, &(struct pbft_batch){.time_us = time_us}, level);
}

TEST(normal, apply_rules_2_need_level_3_at_the_primary_and_the_backups)
{
    const struct pbft_batch newer = {.time_us = WALL, .flags = PBFT_RULES_2};

    CHECK(proposed_batch(0, 3).flags & PBFT_RULES_2);
    CHECK(!(proposed_batch(0, 2).flags & PBFT_RULES_2));
    CHECK(accepts_batch(0, &newer, 3));
    CHECK(!accepts_batch(0, &newer, 2));
}

TEST(normal, apply_rules_3_need_level_4_at_the_primary_and_the_backups)
{
    const struct pbft_batch newer = {.time_us = WALL, .flags = PBFT_RULES_3};

    CHECK(proposed_batch(0, 4).flags & PBFT_RULES_3);
    CHECK(!(proposed_batch(0, 3).flags & PBFT_RULES_3));
    CHECK(accepts_batch(0, &newer, 4));
    CHECK(!accepts_batch(0, &newer, 3));
}

TEST(normal, time_that_is_far_ahead_is_set_back_in_a_new_era)
{
    CHECK_EQ(proposed(AHEAD, 3), LEDGER_ERA + WALL);
    CHECK(accepts(AHEAD, LEDGER_ERA + WALL, 3));
    CHECK_EQ(proposed(LEDGER_ERA + WALL - SECOND, 3), LEDGER_ERA + WALL);
    CHECK(accepts(LEDGER_ERA + WALL - SECOND, LEDGER_ERA + WALL, 3));
}

TEST(normal, time_stands_still_where_a_member_may_not_know_eras)
{
    CHECK_EQ(proposed(AHEAD, 2), AHEAD + 1);
    CHECK(!accepts(AHEAD, LEDGER_ERA + WALL, 2));
    CHECK(accepts(AHEAD, AHEAD + 1, 3));
}

TEST(normal, a_primary_cannot_set_time_back_against_the_clocks_of_backups)
{
    CHECK(!accepts(WALL + 10 * SECOND, LEDGER_ERA + WALL, 3));
    CHECK(!accepts(AHEAD, LEDGER_ERA + WALL - 60 * SECOND, 3));
    CHECK(!accepts(AHEAD, 2 * LEDGER_ERA + WALL, 3));
    CHECK(!accepts(LEDGER_ERA + WALL - 60 * SECOND, LEDGER_ERA + WALL - 60 * SECOND + 1, 3));
}

static void receive_from(struct member *m, u8 from, struct pbft_message message)
{
    message.from = from;
    (void)step(m, (struct pbft_event){.kind = PBFT_RECEIVED, .message = &message}, 0);
}

/* A member measures round trips while it waits for a request, or for the answer to an echo. */
static u32 echoes_within_a_second(struct member *m)
{
    u32 count = 0;

    for (u32 tick = 0; tick < 100; tick++) {
        (void)step(m, (struct pbft_event){.kind = PBFT_TICK}, 0);
        for (u32 i = 0; i < m->out->send.count; i++)
            count += m->out->send.items[i].kind == PBFT_ECHO;
    }
    return count;
}

TEST(normal, a_backup_stops_waiting_for_a_withdrawn_request)
{
    struct member m = start(1, WALL, 2);
    const struct digest hash = {{7}};

    (void)step(&m, (struct pbft_event){.kind = PBFT_REQUEST, .hash = hash, .bytes = 100}, 0);
    CHECK(echoes_within_a_second(&m) > 0);
    (void)step(&m, (struct pbft_event){.kind = PBFT_WITHDRAWN, .hash = hash}, 0);
    CHECK(echoes_within_a_second(&m) > 0);
    const struct pbft_message answer = {.kind = PBFT_ECHO, .flags = PBFT_ANSWER, .index = m.now};
    for (u8 from = 0; from < 4; from++) receive_from(&m, from, answer);
    CHECK_EQ(echoes_within_a_second(&m), 0);
    stop(&m);
}

/* The host ran the batch in a state transfer, so the checkpoint is complete before the core executes it. */
TEST(normal, a_checkpoint_keeps_a_batch_that_the_same_step_executes)
{
    struct member m = start(1, WALL - SECOND, 2);
    struct rcbuf *batch = pbft_batch_encode(
        &(struct pbft_batch){.time_us = WALL, .flags = PBFT_MARKED});
    struct pbft_message commit = {.kind = PBFT_COMMIT, .index = 1};
    const struct pbft_message checkpoint = {.kind = PBFT_CHECKPOINT, .index = 1, .hash = {{9}}};

    digest_of(rcbuf_str(batch), &commit.hash);
    for (u8 i = 0; i < 4; i++) receive_from(&m, i, checkpoint);
    for (u8 i = 0; i < 4; i++) receive_from(&m, i, commit);
    (void)step(&m, (struct pbft_event){.kind = PBFT_FOUND, .batch = batch}, 0);
    CHECK_EQ(m.out->execute.to, 1);
    CHECK(pbft_batch_at(m.core, 1) == batch);
    (void)step(&m, (struct pbft_event){.kind = PBFT_TICK}, 0);
    CHECK_EQ(pbft_stable(m.core).index, 1);
    rcbuf_unref(batch);
    stop(&m);
}

/* Batch 1 ran while the clocks were ahead, and its checkpoint becomes stable after a restart. */
static bool accepts_after_restart(u64 time_us)
{
    struct member m = start_from(1, &(struct pbft_boot){.executed = 1}, 3);
    const struct pbft_event mark = {.kind = PBFT_MARK, .mark = {1, {{9}}}, .time_us = AHEAD};
    const struct pbft_message checkpoint = *step(&m, mark, PBFT_CHECKPOINT);

    for (u8 i = 0; i < 4; i++) receive_from(&m, i, checkpoint);
    CHECK_EQ(pbft_stable(m.core).index, 1);
    bool has_voted = prepares(&m, 2, &(struct pbft_batch){.time_us = time_us});
    stop(&m);
    return has_voted;
}

TEST(normal, a_checkpoint_from_before_a_restart_keeps_its_time)
{
    CHECK(accepts_after_restart(LEDGER_ERA + WALL));
    CHECK(!accepts_after_restart(WALL));
}

/* Member 1 restarts with batch 1 prepared in view 0. For ten seconds member 0 reports that it has executed nothing, and member 2 reports
 * `other_executed`. Returns how often member 1 repeats its COMMIT to member 0. */
static u32 commits_after_restart(struct pbft_hard_state hard, u64 executed, u64 other_executed)
{
    const struct pbft_record prepared = {.kind = PBFT_PREPARED, .index = 1, .hash = {{5}}};
    const struct pbft_boot boot = {
        .hard = hard, .executed = executed, .records = &prepared, .record_count = 1};
    const struct pbft_message behind = {.kind = PBFT_STATE, .view = 3};
    struct member m = start_from(1, &boot, 2);
    u32 count = 0;

    for (u32 round = 0; round < 500; round++) {
        receive_from(&m, 2, (struct pbft_message){.kind = PBFT_STATE, .executed = other_executed});
        const struct pbft_message *sent = step(
            &m, (struct pbft_event){.kind = PBFT_RECEIVED, .message = &behind}, PBFT_COMMIT);
        if (!sent) continue;
        CHECK(sent->to == 0 && sent->view == 0 && sent->index == 1);
        CHECK(digest_equal(&sent->hash, &prepared.hash));
        count++;
    }
    stop(&m);
    return count;
}

TEST(normal, a_restarted_member_repeats_its_commits_to_one_that_stays_behind)
{
    const struct pbft_hard_state same_view = {0}, changing = {2, true};

    CHECK_EQ(commits_after_restart(same_view, 1, 0), 1);
    CHECK_EQ(commits_after_restart(same_view, 0, 1), 1);
    CHECK_EQ(commits_after_restart(changing, 1, 0), 1);
    CHECK_EQ(commits_after_restart(same_view, 0, 0), 0);
}

TEST_MAIN(RUN(normal, a_restarted_member_repeats_its_commits_to_one_that_stays_behind),
          RUN(normal, a_checkpoint_from_before_a_restart_keeps_its_time),
          RUN(normal, a_checkpoint_keeps_a_batch_that_the_same_step_executes),
          RUN(normal, a_backup_stops_waiting_for_a_withdrawn_request),
          RUN(normal, apply_rules_2_need_level_3_at_the_primary_and_the_backups),
          RUN(normal, apply_rules_3_need_level_4_at_the_primary_and_the_backups),
          RUN(normal, time_that_is_far_ahead_is_set_back_in_a_new_era),
          RUN(normal, time_stands_still_where_a_member_may_not_know_eras),
          RUN(normal, a_primary_cannot_set_time_back_against_the_clocks_of_backups))
