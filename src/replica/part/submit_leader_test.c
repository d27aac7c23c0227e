/* What a leader does with writes that came together. */
#include "replica/part/testing/one_group.h"

TEST(submit, writes_that_are_more_than_the_log_in_memory_takes_go_in_parts)
{
    one_tail_max = KIB;
    one_tail_keep = 256;
    struct one *o = one_new();
    submit(o, 'k', 1);
    fixture_run(&o->f, has_answers); /* some of it is always there */
    submit(o, 'k', 300);
    CHECK(o->part->submit.queue_bytes > 4 * one_tail_max);
    fixture_run(&o->f, has_answers);
    one_free(o);
}

static bool has_answers_after_short_turn(struct fixture *f)
{
    const struct part *p = one_of(f)->part;
    u64 before = p->stats.proposed;
    bool is_done = has_answers(f);

    CHECK(p->stats.proposed - before <= 2048);
    return is_done;
}

TEST(submit, a_long_queue_is_proposed_over_several_turns)
{
    one_tail_max = 16 * MIB;
    struct one *o = one_new();

    submit(o, 'k', 4000);
    fixture_run(&o->f, has_answers_after_short_turn);
    CHECK(o->part->stats.proposed >= 4000);
    one_free(o);
}

/* The batch of a consumer can be that large. */
TEST(submit, a_write_that_needs_the_whole_log_in_memory_displaces_the_kept_entries)
{
    char command[KIB] = "k ";

    one_tail_max = KIB;
    one_tail_keep = 256;
    struct one *o = one_new();
    run(o, "k value");
    memset(command + 2, 'v', sizeof command - 3);
    run(o, command);
    CHECK_EQ(o->part->checkpoint.wanted_bytes, 0);
    run(o, "k value");
    one_free(o);
}

static void take_refusal(void *context, const struct part_answer *a)
{
    struct one *o = context;
    struct outcome why;

    CHECK_EQ(a->status, PART_BUSY);
    CHECK_OK(outcome_decode(a->reply, &why));
    CHECK_EQ(why.kind, OUTCOME_OVERLOADED);
    o->answered++;
}

/* Doors limit what clients send, but not what nodes make of it. */
TEST(submit, a_write_that_is_longer_than_the_log_takes_is_refused)
{
    static const u8 body[64 * KIB];
    struct entry e = {.op = ENTRY_COMMAND, .body = str_from(body, sizeof body)};
    struct one *o = one_new();

    o->part->options.entry_bytes_max = 64 * KIB; /* as its log has it */
    o->part->host.answer = take_refusal;
    ask_entry(o, PART_WRITE, &e);
    fixture_run(&o->f, has_answers);
    o->part->host.answer = take_answer;
    run(o, "k value");
    one_free(o);
}

static void submit_in_session(struct one *o, enum part_kind kind, const str *words, u32 count)
{
    struct buf body = {0};

    entry_encode_command(0, words, count, &body);
    const struct entry e = {.apply_ver = ENTRY_APPLY_VER,
                            .op = ENTRY_COMMAND,
                            .session.bytes = {1},
                            .seq = o->wanted + 1,
                            .acked = 1,
                            .first_hlc = entry_first_of_age(0),
                            .body = buf_str(&body)};
    ask_entry(o, kind, &e);
    buf_done(&body);
}

/* A read that ran too early would be refused with PART_OUT_OF_ORDER. */
TEST(submit, a_pipelined_read_waits_for_the_write_before_it)
{
    const str words[] = {STR("k"), STR("value")};
    struct one *o = one_new();

    submit_in_session(o, PART_WRITE, words, 2);
    submit_in_session(o, PART_READ, words, 1);
    ((struct queued *)fifo_at(&o->part->submit.queue, 1))->req.after = 1;
    fixture_run(&o->f, has_answers);
    one_free(o);
}

static void take_loss(void *context, const struct part_answer *a)
{
    CHECK_EQ(a->status, PART_LOST);
    ((struct one *)context)->answered++;
}

static bool has_proposed(struct fixture *f)
{
    turn(one_of(f));
    return one_of(f)->part->submit.pending.count > 0;
}

TEST(submit, a_proposed_write_has_an_unknown_outcome_when_leadership_ends)
{
    struct one *o = one_new();
    struct raft_message newer = {
        .kind = RAFT_APPEND, .from = 2, .to = 1, .term = raft_term(o->part->raft) + 1};

    o->part->host.answer = take_loss;
    submit(o, 'k', 1);
    fixture_run(&o->f, has_proposed);
    CHECK_OK(log_step(o->part, &(struct raft_event){.kind = RAFT_RECEIVED, .message = &newer}));
    fixture_run(&o->f, has_answers);
    one_free(o);
}

TEST_MAIN(RUN(submit, a_write_that_needs_the_whole_log_in_memory_displaces_the_kept_entries),
          RUN(submit, a_write_that_is_longer_than_the_log_takes_is_refused),
          RUN(submit, writes_that_are_more_than_the_log_in_memory_takes_go_in_parts),
          RUN(submit, a_long_queue_is_proposed_over_several_turns),
          RUN(submit, a_pipelined_read_waits_for_the_write_before_it),
          RUN(submit, a_proposed_write_has_an_unknown_outcome_when_leadership_ends))
