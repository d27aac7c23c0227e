/* Who waits at a leader for keys of transactions over partitions, and in which order. The machine's keys are letters; one transaction is told
 * from others by its age. */
#include "replica/part/testing/one_group.h"

#include "base/bytes.h"

enum { AGES = 64 };
#define NEWEST (1ull << 60) /* begun behind whatever the clock shows */
static u64 holders[256];    /* by letter; 0: nobody */
static char answers[AGES];  /* by the age of who asked */
static u64 awaited;

/* PREPARE: started:u64 | may_wait:u8 | letters. RESOLVE: started:u64 */
static struct machine_txn read_txn(const struct entry *e, str *letters)
{
    *letters = str_from(e->body.at + 9, e->body.len - 9);
    return (struct machine_txn){get_u64(e->body.at), e->body.at[8]};
}

/* PREPARE names its keys so, and COMMAND by its first word. */
static str letters_of(const struct entry *e)
{
    struct reader r = reader_of(e->body);
    struct entry_command c;
    str letters = {0};

    if (e->op == ENTRY_PREPARE) read_txn(e, &letters);
    if (e->op != ENTRY_COMMAND || entry_decode_command(&r, &c)) return letters;
    letters = c.argv[0];
    entry_command_done(&c);
    return letters;
}

static void letter_keys(const struct machine *m, const struct entry *e, bool read,
                        machine_key_fn fn, void *context)
{
    str letters = letters_of(e);

    (void)m, (void)read;
    for (size_t i = 0; i < letters.len; i++) fn(context, str_from(letters.at + i, 1));
}

static bool letter_txn(const struct machine *m, const struct entry *e, struct machine_txn *out)
{
    str letters;

    (void)m;
    if (e->op == ENTRY_PREPARE) *out = read_txn(e, &letters);
    return e->op == ENTRY_PREPARE;
}

static u64 holder_of(str letters)
{
    u64 holder = 0;

    for (size_t i = 0; i < letters.len && !holder; i++) holder = holders[letters.at[i]];
    return holder;
}

static bool letter_waits(const struct machine *m, const struct entry *e, enum machine_asks asks,
                         u64 *since)
{
    str letters;

    (void)m;
    if (asks == MACHINE_ADMITS && !*since) *since = 1;
    if (e->op != ENTRY_PREPARE) return holder_of(letters_of(e));
    struct machine_txn t = read_txn(e, &letters);
    u64 holder = holder_of(letters);
    return holder && (t.may_wait || t.started < holder);
}

static err letter_apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    str letters;

    if (e->op == ENTRY_RESOLVE)
        for (u32 i = 0; i < ARRAY_LEN(holders); i++)
            if (holders[i] == get_u64(e->body.at)) holders[i] = 0;
    if (e->op == ENTRY_PREPARE) {
        struct machine_txn t = read_txn(e, &letters);
        bool free = !holder_of(letters);
        for (size_t i = 0; i < letters.len && free; i++) holders[letters.at[i]] = t.started;
        buf_append_u8(out, free ? 'y' : 'l');
    }
    return texts_apply(m, e, ver, out);
}

static u64 letter_oldest(const struct machine *m)
{
    u64 oldest = 0;

    (void)m;
    for (u32 i = 0; i < ARRAY_LEN(holders); i++) oldest |= holders[i];
    return oldest;
}

static void no_backup_begin(const struct machine *m, struct buf *state, u64 *rows)
{
    (void)m, (void)state, *rows = 0;
}

static err no_backup_row(const struct machine_backup *b, u32 keyspace, str name, str text,
                         u64 *from, struct buf *out, bool *told)
{
    return (void)b, (void)keyspace, (void)name, (void)text, (void)from, (void)out, *told = false,
                                                                                   OK;
}

static struct machine *make_letters(struct store *store)
{
    static const struct machine_txn_ops txn_ops = {
        .priority_of = letter_txn, .waits = letter_waits, .oldest = letter_oldest};
    static const struct machine_backup_ops backup_ops = {.row = no_backup_row,
                                                         .begin = no_backup_begin};
    static struct machine_ops ops;

    ops = texts_ops;
    ops.requests.keys = letter_keys;
    ops.txn = &txn_ops;
    ops.apply = letter_apply;
    ops.backup = &backup_ops;
    return texts_new(&ops, store, 1);
}

static void note_answer(void *context, const struct part_answer *a)
{
    (void)context;
    CHECK(a->status == PART_DONE || a->status == PART_EXPIRED);
    answers[a->to.number] = a->status == PART_EXPIRED ? 'e'
                            : a->reply.len            ? (char)a->reply.at[0]
                                                      : '.';
}

static bool is_answered(struct fixture *f)
{
    turn(one_of(f));
    return answers[awaited];
}

static u64 sent_us; /* the next PREPARE was, so long ago, for the first time */

static void tell(struct one *o, enum entry_op op, u64 started, bool may_wait, const char *letters)
{
    struct entry e = {
        .apply_ver = ENTRY_APPLY_VER, .op = (u8)op, .first_hlc = entry_first_of_age(sent_us)};
    struct buf body = {0};

    buf_append_u64(&body, started);
    if (op == ENTRY_PREPARE) buf_append_u8(&body, may_wait);
    buf_append_str(&body, str_of(letters));
    e.body = buf_str(&body);
    struct part_request r = {.kind = PART_WRITE,
                             .from = {.node = 1, .boot = 1, .number = started % AGES},
                             .entry = entry_make(&e),
                             .deadline = env_mono(o->f.env) + 30 * NANOS_SEC};
    answers[started % AGES] = 0;
    part_submit(o->part, &r);
    buf_done(&body);
}

static char answer_to(struct one *o, u64 started)
{
    awaited = started;
    fixture_run(&o->f, is_answered);
    return answers[started];
}

static void end(struct one *o, u64 started)
{
    tell(o, ENTRY_RESOLVE, started, false, "");
    answer_to(o, started);
}

TEST(locked, younger_ones_stand_back_for_an_older_one_that_waits)
{
    struct one *o = one_with(make_letters);

    o->part->host.answer = note_answer;
    tell(o, ENTRY_PREPARE, 10, false, "a");
    CHECK_EQ(answer_to(o, 10), 'y');
    tell(o, ENTRY_PREPARE, 5, false, "ab"); /* waits for a */
    tell(o, ENTRY_PREPARE, 20, false, "b");
    CHECK_EQ(answer_to(o, 20), 'l'); /* though b is free: it holds something elsewhere, perhaps */
    tell(o, ENTRY_PREPARE, 30, true, "b");
    tell(o, ENTRY_PREPARE, 40, false, "c");
    CHECK_EQ(answer_to(o, 40), 'y'); /* which nobody waits for */
    tell(o, ENTRY_PREPARE, 1, false, "b");
    CHECK_EQ(answer_to(o, 1), 'y'); /* the oldest of all */
    CHECK(!answers[5] && !answers[30]);
    end(o, 1);
    end(o, 10);
    CHECK_EQ(answer_to(o, 5), 'y');
    CHECK(!answers[30]);
    end(o, 5);
    CHECK_EQ(answer_to(o, 30), 'y');
    one_free(o);
}

/* A query waits only for the transactions that were prepared at its `since`. */
TEST(locked, a_new_leader_fixes_no_start_of_a_wait_before_it_has_caught_up)
{
    struct one *o = one_with(make_letters);
    struct queued read = {.req = {.kind = PART_READ,
                                  .entry = entry_make(&(struct entry){.apply_ver = ENTRY_APPLY_VER,
                                                                      .op = ENTRY_COMMAND})}};

    memset(holders, 0, sizeof holders);
    o->part->host.answer = note_answer;
    tell(o, ENTRY_PREPARE, 10, false, "a");
    CHECK_EQ(answer_to(o, 10), 'y');
    o->part->apply.applied_term--;
    (void)locked_would_hold(o->part, &read);
    CHECK_EQ(read.since, 0);
    o->part->apply.applied_term++;
    (void)locked_would_hold(o->part, &read);
    CHECK_EQ(read.since, 1);
    end(o, 10);
    rcbuf_unref(read.req.entry);
    one_free(o);
}

static struct queued request_of(u32 connection, enum part_kind kind, str letters)
{
    struct buf body = {0};

    entry_encode_command(0, &letters, 1, &body);
    struct rcbuf *entry = entry_make(
        &(struct entry){.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = buf_str(&body)});
    buf_done(&body);
    return (struct queued){
        .req = {.kind = kind, .from = {1, 1, 1}, .connection = connection, .entry = entry}};
}

TEST(locked, a_parked_read_holds_back_only_its_own_connection)
{
    enum { READERS = 200 };
    struct one *o = one_with(make_letters);

    memset(holders, 0, sizeof holders);
    o->part->host.answer = note_answer;
    tell(o, ENTRY_PREPARE, 10, false, "a");
    CHECK_EQ(answer_to(o, 10), 'y');
    for (u32 connection = 1; connection <= READERS; connection++) {
        struct queued read = request_of(connection, PART_READ, STR("a"));
        CHECK(locked_hold(o->part, &read));
    }
    for (u32 connection = 1; connection <= 2 * READERS; connection++) {
        struct queued write = request_of(connection, PART_WRITE, STR("b"));
        CHECK_EQ(locked_would_hold(o->part, &write), connection <= READERS);
        rcbuf_unref(write.req.entry);
    }
    locked_refuse_all(o->part, PART_EXPIRED);
    end(o, 10);
    one_free(o);
}

/* It may be prepared, and its answer lost. */
TEST(locked, one_that_was_sent_before_is_judged_by_the_log_alone)
{
    struct one *o = one_with(make_letters);

    memset(holders, 0, sizeof holders);
    o->part->host.answer = note_answer;
    tell(o, ENTRY_PREPARE, 10, false, "a");
    CHECK_EQ(answer_to(o, 10), 'y');
    tell(o, ENTRY_PREPARE, 5, false, "ab"); /* waits for a */
    sent_us = 1;
    tell(o, ENTRY_PREPARE, 20, false, "b");
    CHECK_EQ(answer_to(o, 20), 'y');
    CHECK(part_cut_drain(o->part, NANOS_NEVER, &(bool){false}));
    tell(o, ENTRY_PREPARE, 30, false, "c");
    CHECK_EQ(answer_to(o, 30), 'y');
    sent_us = 0;
    tell(o, ENTRY_PREPARE, 40, false, "d");
    CHECK(answer_to(o, 40) != 'y');
    one_free(o);
}

/* Its client may have heard that it is done before the backup's barrier is in the log. */
TEST(locked, a_backup_waits_for_what_is_about_to_be_prepared)
{
    struct one *o = one_with(make_letters);
    u64 hlc;

    memset(holders, 0, sizeof holders);
    o->part->host.answer = note_answer;
    tell(o, ENTRY_PREPARE, 10, false, "a");
    turn(o);
    CHECK(!answers[10]);
    CHECK(!part_cut_hold(o->part, 7, env_mono(o->f.env) + NANOS_SEC, &hlc));
    CHECK_EQ(answer_to(o, 10), 'y');
    CHECK(!part_cut_hold(o->part, 7, env_mono(o->f.env) + NANOS_SEC, &hlc));
    end(o, 10);
    CHECK(part_cut_hold(o->part, 7, env_mono(o->f.env) + NANOS_SEC, &hlc));
    one_free(o);
}

TEST(locked, a_backup_refuses_transactions_only_until_its_barrier)
{
    struct one *o = one_with(make_letters);
    nanos far = env_mono(o->f.env) + 3600 * NANOS_SEC;
    bool is_drained;
    u64 hlc;

    memset(holders, 0, sizeof holders);
    o->part->host.answer = note_answer;
    tell(o, ENTRY_PREPARE, 10, false, "a");
    CHECK_EQ(answer_to(o, 10), 'y');
    CHECK(part_cut_drain(o->part, far, &is_drained) && !is_drained);
    tell(o, ENTRY_PREPARE, 11, false, "b");
    CHECK_EQ(answer_to(o, 11), ENTRY_PREPARE_LATER[0]);
    end(o, 10);
    CHECK(part_cut_drain(o->part, far, &is_drained) && is_drained);
    CHECK(part_cut_hold(o->part, 7, far, &hlc));
    CHECK(part_cut_make(o->part, 7, hlc));
    tell(o, ENTRY_PREPARE, 12, false, "b");
    CHECK_EQ(answer_to(o, 12), 'y');

    CHECK(part_cut_drain(o->part, far, &is_drained));
    CHECK(part_cut_drain(o->part, 0, &is_drained)); /* the backup gives up */
    tell(o, ENTRY_PREPARE, 13, false, "c");
    CHECK_EQ(answer_to(o, 13), 'y');
    end(o, 12);
    end(o, 13);
    one_free(o);
}

static void ask_letters(struct one *o, u64 number, enum part_kind kind, const char *word,
                        nanos patience)
{
    const str words[] = {str_of(word), STR("x")};
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND};
    struct buf body = {0};

    entry_encode_command(0, words, 2, &body);
    e.body = buf_str(&body);
    struct part_request r = {.kind = kind,
                             .from = {.node = 1, .boot = 1, .number = number},
                             .entry = entry_make(&e),
                             .deadline = env_mono(o->f.env) + patience};
    answers[number] = 0;
    part_submit(o->part, &r);
    buf_done(&body);
}

/* The read waits for one key, and the write because it must not pass the read on the other. */
TEST(locked, who_waits_behind_a_read_goes_on_when_the_read_has_given_up)
{
    struct one *o = one_with(make_letters);

    memset(holders, 0, sizeof holders);
    o->part->host.answer = note_answer;
    tell(o, ENTRY_PREPARE, 10, false, "b");
    CHECK_EQ(answer_to(o, 10), 'y');
    ask_letters(o, 20, PART_READ, "ab", 20 * NANOS_MS);
    turn(o);
    ask_letters(o, 30, PART_WRITE, "a", 2 * NANOS_SEC);
    turn(o);
    CHECK(!answers[20] && !answers[30]);
    CHECK_EQ(answer_to(o, 20), 'e');
    CHECK_EQ(answer_to(o, 30), 'x');
    one_free(o);
}

/* Or it would never find all of its keys free. */
static void check_stands_back_for(enum part_kind kind, const char *wanted)
{
    struct one *o = one_with(make_letters);

    memset(holders, 0, sizeof holders);
    o->part->host.answer = note_answer;
    tell(o, ENTRY_PREPARE, 10, false, "b");
    CHECK_EQ(answer_to(o, 10), 'y');
    ask_letters(o, 20, kind, kind == PART_VERSIONS ? "b" : "ab", 30 * NANOS_SEC);
    turn(o);
    tell(o, ENTRY_PREPARE, NEWEST + 30, false, wanted);
    CHECK_EQ(answer_to(o, 30), 'l');
    tell(o, ENTRY_PREPARE, 5, false, wanted); /* an older one may hold what it waits for */
    CHECK_EQ(answer_to(o, 5), 'y');
    one_free(o);
}

TEST(locked, later_transactions_stand_back_for_any_request_that_waits)
{
    check_stands_back_for(PART_READ, "a");
    check_stands_back_for(PART_WRITE, "a");
    check_stands_back_for(PART_VERSIONS, "x"); /* all of its words are keys */
}

/* In one session, behind the write `after`. */
static void write_after(struct one *o, u64 seq, u64 after, const char *letter)
{
    const str words[] = {str_of(letter), STR("x")};
    struct entry e = {.apply_ver = ENTRY_APPLY_VER,
                      .op = ENTRY_COMMAND,
                      .session = {{7}},
                      .seq = seq,
                      .acked = 1,
                      .after = after};
    struct buf body = {0};

    entry_encode_command(0, words, 2, &body);
    e.body = buf_str(&body);
    struct part_request r = {.kind = PART_WRITE,
                             .from = {.node = 1, .boot = 1, .number = seq},
                             .entry = entry_make(&e),
                             .deadline = env_mono(o->f.env) + 30 * NANOS_SEC};
    answers[seq] = 0;
    part_submit(o->part, &r);
    buf_done(&body);
}

TEST(locked, a_write_waits_with_the_one_before_it_and_lets_others_pass)
{
    struct one *o = one_with(make_letters);

    memset(holders, 0, sizeof holders);
    o->part->host.answer = note_answer;
    tell(o, ENTRY_PREPARE, 10, false, "a");
    CHECK_EQ(answer_to(o, 10), 'y');
    write_after(o, 20, 0, "a");
    write_after(o, 21, 20, "b");
    write_after(o, 22, 21, "c");
    write_after(o, 23, 0, "b");
    write_after(o, 24, 23, "c");
    CHECK_EQ(answer_to(o, 24), 'x');
    CHECK(answers[23] && !answers[20] && !answers[21] && !answers[22]);
    end(o, 10);
    CHECK_EQ(answer_to(o, 22), 'x');
    CHECK(answers[20] && answers[21]);
    one_free(o);
}

TEST_MAIN(RUN(locked, a_parked_read_holds_back_only_its_own_connection),
          RUN(locked, a_new_leader_fixes_no_start_of_a_wait_before_it_has_caught_up),
          RUN(locked, a_write_waits_with_the_one_before_it_and_lets_others_pass),
          RUN(locked, who_waits_behind_a_read_goes_on_when_the_read_has_given_up),
          RUN(locked, later_transactions_stand_back_for_any_request_that_waits),
          RUN(locked, a_backup_waits_for_what_is_about_to_be_prepared),
          RUN(locked, a_backup_refuses_transactions_only_until_its_barrier),
          RUN(locked, younger_ones_stand_back_for_an_older_one_that_waits),
          RUN(locked, one_that_was_sent_before_is_judged_by_the_log_alone))
