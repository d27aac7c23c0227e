/* What a leader makes of other partitions' clocks, and what the log says of how much is kept. */
#include "replica/part/testing/one_group.h"

#define SECOND_US 1000000ull
#define BOUND_US  (100 * SECOND_US)

static u64 common_us, error_us;
static struct part_answer last;
static struct outcome told;

static u64 time_of_cluster(void *context, u64 past_us, bool *exact)
{
    (void)context, (void)past_us;
    *exact = true;
    return common_us;
}

static u64 error_of_clock(void *context) { return (void)context, error_us; }

static void note(void *context, const struct part_answer *a)
{
    struct one *o = context;

    last = *a;
    told = (struct outcome){0};
    if (a->status == PART_BUSY) CHECK_OK(outcome_decode(a->reply, &told));
    o->answered++;
}

static struct one *begin(void)
{
    struct one *o = one_new();

    common_us = env_wall_us(o->f.env);
    error_us = 0;
    o->part->host.time_us = time_of_cluster;
    o->part->host.clock_error_us = error_of_clock;
    o->part->host.answer = note;
    part_set_clock_bound(o->part, BOUND_US);
    return o;
}

static bool is_committed(struct fixture *f)
{
    const struct raft *r = part_raft(one_of(f)->part);

    turn(one_of(f));
    return raft_commit(r) == raft_last(r).index;
}

TEST(past, what_an_entry_did_is_seen_when_all_clocks_have_passed_it)
{
    struct one *o = begin();

    ask(o, "a 1", 0);
    turn(o);
    fixture_run(&o->f, is_committed);
    for (u32 i = 0; i < 50; i++) turn(o);
    u64 applied = part_applied(o->part);
    CHECK(applied < raft_last(part_raft(o->part)).index);
    CHECK_EQ(o->answered, 0);
    common_us += BOUND_US - SECOND_US;
    for (u32 i = 0; i < 50; i++) turn(o);
    CHECK_EQ(part_applied(o->part), applied);
    common_us += 2 * SECOND_US;
    fixture_run(&o->f, has_answers);
    CHECK_EQ(last.status, PART_DONE);
    one_free(o);
}

static bool has_answers_or_no_time(struct fixture *f) { return has_answers(f) || time_is_up(f); }

/* What is stamped then would not be past for as long. */
TEST(past, a_log_that_is_seconds_ahead_keeps_no_writes_waiting)
{
    struct one *o = begin();

    part_set_clock_bound(o->part, SECOND_US / 50);
    common_us += 10 * SECOND_US;
    ask(o, "a 1", 0);
    for (u32 i = 0; i < 50; i++) turn(o);
    common_us -= 9 * SECOND_US; /* for a moment the cluster had another time */
    ask(o, "a 2", 0);
    for (u32 i = 0; i < 50; i++) turn(o);
    common_us += SECOND_US;
    o->until = env_mono(o->f.env) + 5 * NANOS_SEC;
    fixture_run(&o->f, has_answers_or_no_time);
    CHECK_EQ(o->answered, 2);
    one_free(o);
}

/* Time is put right by an entry, and none is written before a merge that waits behind such stamps. */
TEST(past, what_is_stamped_far_ahead_is_not_waited_for)
{
    struct one *o = begin();

    part_set_clock_bound(o->part, SECOND_US / 50);
    common_us += 600 * SECOND_US;
    ask(o, "a 1", 0);
    turn(o);
    common_us -= 600 * SECOND_US;
    o->part->merge.logged = UINT64_MAX;
    o->until = env_mono(o->f.env) + 5 * NANOS_SEC;
    fixture_run(&o->f, has_answers_or_no_time);
    CHECK_EQ(o->answered, 1);
    one_free(o);
}

TEST(past, a_clock_that_may_be_too_far_off_takes_no_writes)
{
    struct one *o = begin();

    error_us = BOUND_US / 2 + 1;
    ask(o, "a 1", 0);
    fixture_run(&o->f, has_answers);
    CHECK_EQ(last.status, PART_BUSY);
    CHECK_EQ(told.kind, OUTCOME_CLOCK);
    CHECK_EQ(told.bound, BOUND_US / 1000);
    CHECK(part_clock_is_unsafe(o->part));
    ask_as(o, PART_READ, "a", 0);
    fixture_run(&o->f, has_answers);
    CHECK_EQ(last.status, PART_DONE);
    part_set_clock_bound(o->part, 0);
    run(o, "a 1");
    CHECK_EQ(last.status, PART_DONE);
    one_free(o);
}

static err read_past(struct machine *m, const struct entry *e, u64 now_us, u64 seed,
                     struct buf *out, bool *need_tick)
{
    *need_tick = hlc_us(e->hlc) > machine_time_us(m);
    return *need_tick ? OK : texts_ops.read(m, e, now_us, seed, out, need_tick);
}

static struct machine *make_with_past(struct store *store)
{
    static struct machine_ops ops;

    ops = texts_ops;
    ops.read = read_past;
    return texts_new(&ops, store, 1);
}

static void ask_past(struct one *o, u64 at_us)
{
    static const str words[] = {{(const u8 *)"a", 1}};
    struct entry e = {.apply_ver = ENTRY_APPLY_VER,
                      .op = ENTRY_COMMAND,
                      .flags = ENTRY_PAST,
                      .hlc = hlc_from_us(at_us)};
    struct buf body = {0};

    entry_encode_command(0, words, 1, &body);
    e.body = buf_str(&body);
    ask_entry(o, PART_READ, &e);
    buf_done(&body);
    fixture_run(&o->f, has_answers);
}

/* All that is written behind it would be as late. */
TEST(past, who_asks_for_a_moment_to_come_does_not_move_time)
{
    struct one *o = one_with(make_with_past);

    common_us = env_wall_us(o->f.env);
    o->part->host.time_us = time_of_cluster;
    o->part->host.answer = note;
    ask_past(o, common_us + SECOND_US);
    CHECK_EQ(last.status, PART_OVERLOADED);
    CHECK(machine_time_us(part_machine(o->part)) < common_us + SECOND_US / 2);
    common_us += SECOND_US;
    ask_past(o, common_us + SECOND_US / 1000); /* by a clock that is a little ahead */
    CHECK_EQ(last.status, PART_DONE);
    one_free(o);
}

static u64 oldest_ends_us;

static u64 end_of_oldest(const struct machine *m)
{
    return machine_time_us(m) <= oldest_ends_us ? oldest_ends_us : 0;
}

static void keep_as_set(const struct machine *m, const struct keep_past *set, struct buf *body)
{
    (void)m, (void)set, (void)body;
}

static struct machine *make_with_old_rows(struct store *store)
{
    static const struct machine_history_ops history_ops = {.ends_us = end_of_oldest,
                                                           .keep = keep_as_set};
    static struct machine_ops ops;

    ops = texts_ops;
    ops.history = &history_ops;
    return texts_new(&ops, store, 1);
}

TEST(past, what_is_too_old_goes_also_where_nothing_is_written)
{
    struct one *o = one_with(make_with_old_rows);

    oldest_ends_us = env_wall_us(o->f.env) + SECOND_US / 20;
    part_keep_past(o->part, &(struct keep_past){.window_us = SECOND_US, .changed = 1});
    o->until = env_mono(o->f.env) + 200 * NANOS_MS;
    u64 ticks = o->part->stats.ticks;
    fixture_run(&o->f, time_is_up);
    CHECK(machine_time_us(part_machine(o->part)) > oldest_ends_us);
    CHECK_EQ(o->part->stats.ticks, ticks + 1);
    one_free(o);
}

TEST(past, a_transaction_ends_whatever_the_clocks_say)
{
    struct one *o = begin();

    error_us = UINT64_MAX;
    for (u8 op = ENTRY_PREPARE; op <= ENTRY_PREVENT; op++) {
        struct rcbuf *entry = entry_make(&(struct entry){.apply_ver = ENTRY_APPLY_VER, .op = op});
        CHECK_EQ(past_refuses(o->part, entry), op == ENTRY_PREPARE);
        rcbuf_unref(entry);
    }
    one_free(o);
}

TEST(past, what_ends_a_transaction_takes_no_other_writes_along)
{
    struct one *o = begin();

    error_us = UINT64_MAX;
    ask_entry(o, PART_WRITE, &(struct entry){.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_RESOLVE});
    ask(o, "a 1", 0);
    for (u32 i = 0; i < 5; i++) turn(o);
    CHECK_EQ(o->answered, 1);
    CHECK_EQ(last.status, PART_BUSY);
    one_free(o);
}

TEST_MAIN(RUN(past, who_asks_for_a_moment_to_come_does_not_move_time),
          RUN(past, a_log_that_is_seconds_ahead_keeps_no_writes_waiting),
          RUN(past, what_is_too_old_goes_also_where_nothing_is_written),
          RUN(past, what_is_stamped_far_ahead_is_not_waited_for),
          RUN(past, what_ends_a_transaction_takes_no_other_writes_along),
          RUN(past, a_transaction_ends_whatever_the_clocks_say),
          RUN(past, what_an_entry_did_is_seen_when_all_clocks_have_passed_it),
          RUN(past, a_clock_that_may_be_too_far_off_takes_no_writes))
