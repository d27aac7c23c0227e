/* An entry that takes longer than a turn: it goes on as far as the log allows, whoever wants its end finds the leader, and the others
 * wait, or are told that it is busy. */
#include "replica/part/testing/one_group.h"

enum { FREE_STEPS = 10, NO_END = 1 << 30 };

/* Texts, and a name "slow" whose write takes so many steps as the text says, one in each turn. */
static struct {
    const struct machine_ops *texts;
    bool works;
    u32 steps, steps_max, goal, looked;
} slow;

static err slow_apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    struct reader r = reader_of(e->body);
    struct entry_command c;
    i64 goal;

    if (e->op != ENTRY_COMMAND) return slow.texts->apply(m, e, ver, out);
    CHECK_OK(entry_decode_command(&r, &c));
    bool is_slow = str_equal(c.argv[0], STR("slow")) && str_to_i64(c.argv[1], &goal);
    entry_command_done(&c);
    if (is_slow && !slow.works) {
        slow.works = true;
        slow.steps = 0;
        slow.steps_max = FREE_STEPS;
        slow.goal = (u32)goal;
    }
    if (is_slow && slow.steps <= slow.steps_max && ++slow.steps < slow.goal) return OK;
    if (is_slow && slow.steps < slow.goal) return OK;
    slow.works = false;
    return slow.texts->apply(m, e, ver, out);
}

static bool slow_works(const struct machine *m, struct machine_work *w)
{
    (void)m;
    *w = (struct machine_work){"script", slow.steps_max, .slice = 50,
                               .waits = slow.steps > slow.steps_max};
    return slow.works;
}

static void slow_allow(struct machine *m, u64 steps_max)
{
    (void)m;
    slow.steps_max = (u32)u64_min(steps_max, NO_END);
}

static err slow_stop(struct machine *m, enum machine_stop why, struct buf *out)
{
    (void)m;
    slow.works = false;
    if (why) buf_append_text(out, "stopped");
    return OK;
}

static bool slow_ask(struct machine *m, const struct entry *e, u64 ms, struct buf *out, bool *kills)
{
    (void)m, (void)e, (void)ms, (void)out;
    slow.looked++;
    return *kills = e->first_hlc == 1;
}

static struct machine *make(struct store *store)
{
    static const struct machine_long_entries_ops long_entries_ops = {
        .works = slow_works, .allow = slow_allow, .stop = slow_stop, .ask = slow_ask};
    static struct machine_ops ops;

    ops = texts_ops;
    ops.apply = slow_apply;
    ops.long_entries = &long_entries_ops;
    memset(&slow, 0, sizeof slow);
    slow.texts = &texts_ops;
    return texts_new(&ops, store, 1);
}

static struct {
    enum part_status status;
    char reply[64];
    u32 at_work;
} last[8]; /* by the request's number */

static void note_answer(void *context, const struct part_answer *a)
{
    struct one *o = context;

    if (a->status == PART_AT_WORK) {
        last[a->to.number].at_work++;
        return;
    }
    last[a->to.number].status = a->status;
    snprintf(last[a->to.number].reply, sizeof last[0].reply, "%.*s", STR_ARG(a->reply));
    o->answered++;
}

static struct one *begin(void)
{
    struct one *o = one_with(make);

    memset(last, 0, sizeof last);
    o->part->host.answer = note_answer;
    return o;
}

static bool is_at_work(struct fixture *f)
{
    turn(one_of(f));
    return slow.works && slow.steps > FREE_STEPS;
}

TEST(work, goes_on_beyond_its_budget_as_the_log_says)
{
    struct one *o = begin();

    run(o, "a 1");
    run(o, "slow 100"); /* a slice is more than that */
    CHECK_EQ(last[2].status, PART_DONE);
    CHECK_EQ(slow.steps, 100);
    CHECK_EQ(part_stats(o->part)->long_entries, 1);
    run(o, "a 2");
    CHECK_STR(str_of(last[3].reply), "12");
    one_free(o);
}

/* In the log before it came to work, one is answered at its end; the others stay out of the log. */
TEST(work, ends_for_who_asks_and_nothing_of_it_stays)
{
    struct one *o = begin();

    ask(o, "slow 1000000000", 0);
    ask(o, "a 1", 0);
    fixture_run(&o->f, is_at_work);
    CHECK_EQ(o->answered, 0);
    ask_as(o, PART_READ, "kill it", 1);
    fixture_run(&o->f, has_answers);
    CHECK_STR(str_of(last[1].reply), "stopped");
    CHECK_STR(str_of(last[2].reply), "1");
    CHECK_EQ(last[3].status, PART_TOLD);
    ask_as(o, PART_READ, "slow", 0);
    fixture_run(&o->f, has_answers);
    CHECK_STR(str_of(last[4].reply), "");
    one_free(o);
}

static bool is_told_twice(struct fixture *f)
{
    turn(one_of(f));
    return last[1].at_work == 2;
}

TEST(work, refuses_whom_it_keeps_waiting_too_long)
{
    struct one *o = begin();
    struct outcome told;

    ask(o, "slow 1000000000", 0);
    fixture_run(&o->f, is_at_work);
    ask(o, "a 1", 0);
    ((struct queued *)fifo_first(&o->part->submit.queue))->req.deadline = env_mono(o->f.env);
    fixture_run(&o->f, is_told_twice);
    CHECK_EQ(o->answered, 1);
    CHECK_EQ(last[2].status, PART_BUSY);
    CHECK_OK(outcome_decode(str_from(last[2].reply, 1 + 8 + 4 + 6), &told));
    CHECK_EQ(told.kind, OUTCOME_BUSY);
    CHECK_EQ(slow.works, true);
    one_free(o); /* in the middle of it */
}

static void ask_numbered(struct one *o, const char *word, const char *number)
{
    const str words[] = {str_of(word), str_of(number)};
    struct entry e = {
        .apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .session = {{7}}, .seq = 1};
    struct buf body = {0};

    entry_encode_command(0, words, 2, &body);
    e.body = buf_str(&body);
    ask_entry(o, PART_WRITE, &e);
    buf_done(&body);
}

static nanos at_once(void *context) { return (void)context, 0; }

/* Its leader died, and the new one, which is at work on it as well, is asked for it once more. */
TEST(work, is_waited_for_by_who_asks_for_it_again_though_all_others_are_refused)
{
    struct one *o = begin();

    o->part->host.busy_after = at_once;
    ask_numbered(o, "slow", "1000000000");
    fixture_run(&o->f, is_at_work);
    ask_numbered(o, "slow", "1000000000");
    ask(o, "a 1", 0);
    fixture_run(&o->f, is_told_twice);
    CHECK_EQ(o->answered, 1);
    CHECK_EQ(last[3].status, PART_BUSY);
    CHECK(last[2].at_work > 0);
    slow.goal = slow.steps + 1;
    fixture_run(&o->f, has_answers);
    CHECK_EQ(last[1].status, PART_DONE);
    CHECK_EQ(last[2].status, PART_DONE);
    CHECK(!strcmp(last[1].reply, last[2].reply));
    one_free(o);
}

/* Behind a restart it may have to come a long way again. Who cannot wait so long is told, and heard all the same. */
TEST(work, ends_for_who_could_not_wait)
{
    struct one *o = begin();

    ask(o, "slow 1000000000", 0);
    fixture_run(&o->f, is_at_work);
    slow.steps_max = 5000;
    ask_as(o, PART_READ, "kill it", 1);
    ((struct part_request *)fifo_first(&o->part->work.killers))->deadline = env_mono(o->f.env);
    fixture_run(&o->f, has_answers);
    CHECK_EQ(last[2].status, PART_BUSY);
    CHECK_STR(str_of(last[1].reply), "stopped");
    one_free(o);
}

TEST(work, ends_when_it_takes_longer_than_it_may)
{
    struct one *o = begin();

    o->part->options.entry_time_max = 1;
    run(o, "slow 1000000000");
    CHECK_STR(str_of(last[1].reply), "stopped");
    one_free(o);
}

/* A name of its own, so that texts stay short; the entry gets so many bytes more than the shortest. */
static void ask_long(struct one *o, u32 more)
{
    static char line[64 * KIB];
    static u32 names;

    int at = snprintf(line, sizeof line, "%08u ", ++names);
    memset(line + at, 'x', more);
    line[at + (int)more] = 0;
    ask(o, line, 0);
    last[o->wanted % ARRAY_LEN(last)].at_work = 0;
}

/* PART_AT_WORK depends on how long the entry takes on this machine. */
static void take_final_answer(void *context, const struct part_answer *a)
{
    if (a->status != PART_AT_WORK) take_answer(context, a);
}

static bool has_log_space(struct fixture *f)
{
    turn(one_of(f));
    return wal_space(one_of(f)->wal) > 2 * MIB;
}

/* Nothing leaves the log's end in memory before the entry has ended, so what lets it go on has to find room. */
TEST(work, goes_on_though_the_log_in_memory_is_full)
{
    enum { TEXT = 50000 };
    struct one *o = begin();
    struct raft *r = part_raft(o->part);
    u64 max = o->part->options.raft.tail_bytes_max, before = raft_tail_bytes(r);

    o->part->host.answer = take_final_answer;
    o->part->options.log_bytes_keep = 4 * max;          /* no checkpoint makes room */
    o->part->options.raft.inflight_bytes_max = 2 * max; /* and shared entries stay */
    ask_long(o, 1);
    fixture_run(&o->f, has_answers);
    u64 least = raft_tail_bytes(r) - before - 1;
    while (raft_tail_bytes(r) < max - MIB) {
        ask_long(o, TEXT);
        fixture_run(&o->f, has_answers);
    }
    before = raft_tail_bytes(r);
    run(o, "slow 01");
    fixture_run(&o->f, has_log_space); /* a worker may still be preparing the next file */
    u64 left = max - raft_tail_bytes(r) - (raft_tail_bytes(r) - before);
    ask(o, "slow 99", 0);
    for (; left > least + TEXT + least + 1; left -= least + TEXT) ask_long(o, TEXT);
    ask_long(o, (u32)(left - least));
    turn(o);
    CHECK_EQ(raft_tail_bytes(r), max);
    fixture_run(&o->f, has_answers);
    CHECK_EQ(slow.steps, 99);
    one_free(o);
}

static bool is_begun(struct fixture *f)
{
    turn(one_of(f));
    return slow.works;
}

/* Its leader had not heard that the entry may take more, and other replicas may have come to its end by then. */
TEST(work, ignores_an_end_of_another_length)
{
    static const struct part_waiter nobody;
    struct one *o = begin();
    struct buf go_on = {0}, end = {0};

    ask(o, "slow 50", 0);
    fixture_run(&o->f, is_begun);
    buf_append_u64(&go_on, part_applied(o->part) + 1);
    buf_append_u64(&go_on, 60);
    buf_append_u64(&end, part_applied(o->part) + 1);
    buf_append_u64(&end, FREE_STEPS);
    buf_append_u8(&end, MACHINE_KILLED);
    buf_append_u8(&end, false);
    CHECK(ticks_operation_ok(o->part, ENTRY_GO_ON, buf_str(&go_on), &nobody));
    CHECK(ticks_operation_ok(o->part, ENTRY_END, buf_str(&end), &nobody));
    fixture_run(&o->f, has_answers);
    CHECK_EQ(slow.steps, 50);
    buf_done(&go_on);
    buf_done(&end);
    one_free(o);
}

static void ask_freeze(struct one *o)
{
    part_freeze(o->part, 1, &(struct part_waiter){.node = 1, .boot = 1, .number = ++o->wanted});
}

/* A replica whose leader is gone learns from the merge that its log is committed up to the FREEZE,
 * and no further. */
TEST(work, withdraws_a_freeze_that_its_continuation_would_follow)
{
    struct one *o = begin();

    ask(o, "slow 100", 0);
    fixture_run(&o->f, is_begun);
    ask_freeze(o);
    fixture_run(&o->f, has_answers);
    CHECK_EQ(last[1].status, PART_DONE);
    CHECK_EQ(last[2].status, PART_LOST);
    CHECK(!part_is_frozen(o->part));
    CHECK(merge_holds_stamps(o->part));
    ask_freeze(o);
    fixture_run(&o->f, has_answers);
    CHECK_EQ(last[3].status, PART_DONE);
    CHECK_EQ(part_frozen_at(o->part).index, raft_last(o->part->raft).index);
    one_free(o);
}

/* A new leader may reach the end of the budget before it knows that the GO_ON is committed. */
TEST(work, keeps_a_freeze_that_follows_its_continuation)
{
    static const struct part_waiter nobody;
    struct one *o = begin();
    struct buf go_on = {0};

    ask(o, "slow 50", 0);
    fixture_run(&o->f, is_begun);
    buf_append_u64(&go_on, part_applied(o->part) + 1);
    buf_append_u64(&go_on, 60);
    CHECK(ticks_operation_ok(o->part, ENTRY_GO_ON, buf_str(&go_on), &nobody));
    ask_freeze(o);
    slow.steps = FREE_STEPS + 1;
    CHECK_EQ(work_next(o->part), WORK_WAITS);
    fixture_run(&o->f, has_answers);
    CHECK_EQ(last[2].status, PART_DONE);
    CHECK(part_is_frozen(o->part));
    buf_done(&go_on);
    one_free(o);
}

static void apply_for_a_minute(struct part *p)
{
    for (u32 i = 0; i < 60; i++, p->now += NANOS_SEC) CHECK_OK(apply_turn(p, &(bool){false}));
}

/* No GO_ON reaches a replica that was removed, or that needs a snapshot. */
TEST(work, is_given_up_by_a_follower_that_has_to_change_its_reactor)
{
    struct one *o = begin();
    struct part *p = o->part;
    struct raft_message newer = {
        .kind = RAFT_APPEND, .from = 2, .to = p->options.replica, .term = 9};

    ask(o, "slow 100", 0);
    fixture_run(&o->f, is_begun);
    CHECK_OK(log_step(p, &(struct raft_event){.kind = RAFT_RECEIVED, .message = &newer}));
    CHECK(!raft_is_leader(p->raft));
    apply_for_a_minute(p);
    CHECK(!part_may_settle(p));

    part_hurry(p);
    apply_for_a_minute(p);
    CHECK(part_may_settle(p));

    part_settle(p, p->env, &p->host, p->wal, wal_staged(p->wal));
    apply_for_a_minute(p);
    CHECK_EQ(part_stats(p)->long_entries, 2);
    one_free(o);
}

static void hear_nothing(void *context, const struct part_answer *a)
{
    (void)context, (void)a;
    CHECK(false);
}

/* The node has forgotten the partition by then. */
TEST(work, answers_nobody_when_its_partition_goes)
{
    struct one *o = begin();

    ask(o, "slow 1000000000", 0);
    fixture_run(&o->f, is_at_work);
    ask_as(o, PART_READ, "kill it", 1);
    CHECK_EQ(o->part->work.killers.count, 1);
    o->part->host.answer = hear_nothing;
    one_free(o);
}

TEST_MAIN(RUN(work, goes_on_beyond_its_budget_as_the_log_says),
          RUN(work, ends_for_who_asks_and_nothing_of_it_stays),
          RUN(work, refuses_whom_it_keeps_waiting_too_long),
          RUN(work, is_waited_for_by_who_asks_for_it_again_though_all_others_are_refused),
          RUN(work, ends_for_who_could_not_wait), RUN(work, ends_when_it_takes_longer_than_it_may),
          RUN(work, withdraws_a_freeze_that_its_continuation_would_follow),
          RUN(work, keeps_a_freeze_that_follows_its_continuation),
          RUN(work, is_given_up_by_a_follower_that_has_to_change_its_reactor),
          RUN(work, ignores_an_end_of_another_length),
          RUN(work, answers_nobody_when_its_partition_goes),
          RUN(work, goes_on_though_the_log_in_memory_is_full))
