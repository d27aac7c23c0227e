/* A group of one replica on a real log: what a backup's cut holds, and what it holds back. */
#include "replica/part/testing/one_group.h"

#define PIECES 7 /* of a row whose name begins with L */

/* A backup's row is name_len:u32 | name. Names with a dash are there, and not in the state. */
static err name_row(const struct machine_backup *b, u32 keyspace, str name, str text, u64 *from,
                    struct buf *out, bool *told)
{
    (void)b, (void)keyspace;
    CHECK_STR(text, "value");
    *told = name.at[0] != '-';
    if (!*told) return OK;
    buf_append_u32(out, (u32)name.len);
    buf_append_str(out, name);
    if (name.at[0] == 'L') *from = (*from + 1) % PIECES;
    return OK;
}

static bool count_name(void *context, str name, str text)
{
    (void)text;
    *(u64 *)context += name.at[0] != '-';
    return true;
}

static void count_names(const struct machine *m, struct buf *state, u64 *rows)
{
    u64 next;

    (void)state;
    *rows = 0;
    CHECK_OK(store_scan(texts_of(m)->store, TEXTS_BLOCK, 0, UINT64_MAX, count_name, rows, &next));
}

static u64 oldest_txn;

static u64 tell_oldest(const struct machine *m) { return (void)m, oldest_txn; }

static bool never_waits(const struct machine *m, const struct entry *e, enum machine_asks asks,
                        u64 *since)
{
    return (void)m, (void)e, (void)asks, (void)since, false;
}

static struct machine *texts_with_backups(struct store *store)
{
    static const struct machine_txn_ops txn_ops = {.oldest = tell_oldest, .waits = never_waits};
    static const struct machine_backup_ops backup_ops = {.begin = count_names, .row = name_row};
    static struct machine_ops ops;

    ops = texts_ops;
    ops.txn = &txn_ops;
    ops.backup = &backup_ops;
    return texts_new(&ops, store, 1);
}

/* How many rows of the cut begin with each letter. */
static void count_rows(struct part_rows *from, u64 stamp, size_t bytes, u32 counts[128])
{
    struct buf cursor = {0}, out = {0};
    bool last = false;
    u32 rows;

    while (!last) {
        buf_clear(&out);
        CHECK_OK(part_rows_next(from, stamp, &cursor, bytes, &out, &rows, &last));
        struct reader r = reader_of(buf_str(&out));
        for (; rows; rows--) counts[reader_str(&r, reader_u32(&r)).at[0] & 127]++;
        CHECK_OK(reader_end(&r));
    }
    buf_done(&cursor);
    buf_done(&out);
}

TEST(cut, holds_what_was_stamped_before_it_and_nothing_later)
{
    struct one *o = one_with(texts_with_backups);
    u32 counts[128] = {0};
    u64 hlc;

    submit(o, 'a', 300);
    fixture_run(&o->f, has_answers);
    CHECK(part_cut_hold(o->part, 7, env_mono(o->f.env) + 30 * NANOS_SEC, &hlc));
    submit(o, 'h', 100);
    o->until = env_mono(o->f.env) + 20 * NANOS_MS;
    fixture_run(&o->f, time_is_up);
    CHECK_EQ(o->answered, 300); /* they wait */
    CHECK(part_cut_make(o->part, 7, hlc + 5));
    o->state_wanted = PART_CUT_READY;
    fixture_run(&o->f, has_state);
    fixture_run(&o->f, has_answers);
    submit(o, 'z', 100);
    fixture_run(&o->f, has_answers);
    CHECK(machine_clock_hlc(part_machine(o->part)) > hlc + 6);
    count_rows(part_cut_rows(o->part), hlc + 5, 4096, counts);
    CHECK_EQ(counts['a'], 300);
    CHECK_EQ(counts['h'] + counts['z'], 0);
    part_cut_end(o->part);
    one_free(o);
}

static bool holds(struct one *o)
{
    u64 hlc;
    return part_cut_hold(o->part, 7, env_mono(o->f.env) + 30 * NANOS_SEC, &hlc);
}

/* Another partition's cut may have what it did there. */
TEST(cut, holds_when_no_transaction_over_partitions_is_open)
{
    struct one *o = one_with(texts_with_backups);

    oldest_txn = 1;
    CHECK(!holds(o));
    oldest_txn = 0;
    ask_entry(o, PART_WRITE, &(struct entry){.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_PREPARE});
    turn(o);
    CHECK(!holds(o)); /* it is in the log, and not applied */
    fixture_run(&o->f, has_answers);
    CHECK(holds(o));
    one_free(o);
}

/* The upper half would be in no group that the backup knows. */
TEST(cut, does_not_hold_with_a_split_in_the_log)
{
    struct one *o = one_with(texts_with_backups);
    struct part_split s = {.child = 3, .block_first = 2000, .block_count = 100, .slot = 8000};

    CHECK(holds(o));
    part_cut_end(o->part);
    part_split(o->part, &s, &(struct part_waiter){0});
    CHECK(log_has_ahead(o->part, ENTRY_SPLIT));
    CHECK(!holds(o));
    one_free(o);
}

TEST(cut, leaves_rows_to_read_when_the_partition_goes)
{
    struct one *o = one_with(texts_with_backups);
    u32 counts[128] = {0};
    u64 hlc, stamp, index;

    submit(o, 'a', 100);
    fixture_run(&o->f, has_answers);
    CHECK(!part_cut_take(o->part));
    CHECK(part_cut_hold(o->part, 7, env_mono(o->f.env) + 30 * NANOS_SEC, &hlc));
    CHECK(part_cut_make(o->part, 7, hlc));
    o->state_wanted = PART_CUT_READY;
    fixture_run(&o->f, has_state);
    struct part_rows *rows = part_cut_take(o->part);
    CHECK_EQ(part_rows_part(rows), 2);
    CHECK(part_rows_until(rows) > env_mono(o->f.env));
    CHECK_EQ(part_cut_state(o->part, &stamp, &index), PART_CUT_NONE);
    CHECK(!part_cut_rows(o->part));
    struct store_install *in; /* of nothing: it deletes what there is */
    CHECK_OK(store_install_new(part_store(o->part), &in));
    store_install_prepare(in);
    in->job.run(&in->job);
    CHECK_OK(store_install_done(in));
    count_rows(rows, hlc, 4096, counts);
    CHECK_EQ(counts['a'], 100);
    part_rows_free(rows);
    one_free(o);
}

/* A backup reads one partition after the other. */
TEST(cut, waits_for_a_reader_who_says_that_he_comes)
{
    struct one *o = one_with(texts_with_backups);
    u64 hlc;

    CHECK(part_cut_hold(o->part, 7, env_mono(o->f.env) + 30 * NANOS_SEC, &hlc));
    CHECK(part_cut_make(o->part, 7, hlc));
    o->state_wanted = PART_CUT_READY;
    fixture_run(&o->f, has_state);
    struct part_rows *rows = part_cut_rows(o->part);
    nanos until = part_rows_until(rows);
    o->until = env_mono(o->f.env) + 5 * NANOS_MS;
    fixture_run(&o->f, time_is_up);
    part_rows_keep(rows, hlc + 1); /* another backup */
    CHECK_EQ(part_rows_until(rows), until);
    part_rows_keep(rows, hlc);
    CHECK(part_rows_until(rows) > until);
    one_free(o);
}

/* Wherever a reader's piece ends. */
TEST(cut, tells_large_rows_piece_by_piece)
{
    struct one *o = one_with(texts_with_backups);
    u64 hlc;

    submit(o, 'L', 20);
    submit(o, 'a', 20);
    submit(o, 'z', 20);
    fixture_run(&o->f, has_answers);
    CHECK(part_cut_hold(o->part, 7, env_mono(o->f.env) + 30 * NANOS_SEC, &hlc));
    CHECK(part_cut_make(o->part, 7, hlc));
    o->state_wanted = PART_CUT_READY;
    fixture_run(&o->f, has_state);
    for (size_t bytes = 1; bytes < 300; bytes = bytes * 3 / 2 + 1) {
        u32 counts[128] = {0};
        count_rows(part_cut_rows(o->part), hlc, bytes, counts);
        CHECK_EQ(counts['L'], 20 * PIECES);
        CHECK_EQ(counts['a'], 20);
        CHECK_EQ(counts['z'], 20);
    }
    one_free(o);
}

TEST(cut, is_refused_when_its_hold_has_lapsed_or_is_anothers)
{
    struct one *o = one_with(texts_with_backups);
    u64 hlc, stamp, index;

    CHECK(part_cut_hold(o->part, 7, env_mono(o->f.env) + 10 * NANOS_MS, &hlc));
    submit(o, 'a', 10);
    fixture_run(&o->f, has_answers); /* when the hold lapses */
    CHECK(!part_cut_make(o->part, 7, hlc + 1000000));
    CHECK(part_cut_hold(o->part, 8, env_mono(o->f.env) + 30 * NANOS_SEC, &hlc));
    CHECK(!part_cut_make(o->part, 7, hlc));
    CHECK(part_cut_hold(o->part, 9, env_mono(o->f.env) + 30 * NANOS_SEC, &hlc));
    CHECK(!part_cut_make(o->part, 9,
                         machine_clock_hlc(part_machine(o->part)) -
                             1)); /* it has given that stamp already */
    CHECK_EQ(part_cut_state(o->part, &stamp, &index), PART_CUT_FAILED);
    submit(o, 'b', 10); /* a cut that failed holds nothing */
    fixture_run(&o->f, has_answers);
    one_free(o);
}

TEST(cut, of_a_clock_far_ahead_is_refused)
{
    struct one *o = one_with(texts_with_backups);
    u64 hlc;

    CHECK(part_cut_hold(o->part, 7, env_mono(o->f.env) + 30 * NANOS_SEC, &hlc));
    CHECK(!part_cut_make(o->part, 7, hlc + hlc_from_us(60 * 1000 * 1000)));
    one_free(o);
}

TEST(cut, does_not_add_up_the_lead_of_another_nodes_clock)
{
    struct one *o = one_with(texts_with_backups);

    for (u64 seconds = 3; seconds <= 5; seconds++) {
        u64 hlc;
        CHECK(part_cut_hold(o->part, 7, env_mono(o->f.env) + 30 * NANOS_SEC, &hlc));
        u64 stamp = hlc + hlc_from_us(seconds * 1000 * 1000);
        CHECK(part_cut_make(o->part, 7, stamp));
        o->state_wanted = PART_CUT_READY;
        fixture_run(&o->f, has_state);
        CHECK_EQ(machine_clock_hlc(part_machine(o->part)), stamp + 1);
    }
    one_free(o);
}

TEST(cut, leaves_out_rows_that_the_state_does_not_have)
{
    struct one *o = one_with(texts_with_backups);
    u32 counts[128] = {0};
    u64 hlc;

    submit(o, '-', 50);
    submit(o, 'b', 20);
    fixture_run(&o->f, has_answers);
    CHECK(part_cut_hold(o->part, 7, env_mono(o->f.env) + 30 * NANOS_SEC, &hlc));
    CHECK(part_cut_make(o->part, 7, hlc));
    o->state_wanted = PART_CUT_READY;
    fixture_run(&o->f, has_state);
    count_rows(part_cut_rows(o->part), hlc, 4096, counts);
    CHECK_EQ(counts['-'], 0);
    CHECK_EQ(counts['b'], 20);
    one_free(o);
}

TEST(cut, is_refused_where_the_machine_knows_no_backups)
{
    struct one *o = one_new();
    u64 hlc;

    CHECK(!part_cut_hold(o->part, 7, env_mono(o->f.env) + 30 * NANOS_SEC, &hlc));
    one_free(o);
}

TEST_MAIN(RUN(cut, holds_what_was_stamped_before_it_and_nothing_later),
          RUN(cut, holds_when_no_transaction_over_partitions_is_open),
          RUN(cut, does_not_hold_with_a_split_in_the_log),
          RUN(cut, leaves_rows_to_read_when_the_partition_goes),
          RUN(cut, waits_for_a_reader_who_says_that_he_comes),
          RUN(cut, tells_large_rows_piece_by_piece),
          RUN(cut, is_refused_when_its_hold_has_lapsed_or_is_anothers),
          RUN(cut, of_a_clock_far_ahead_is_refused),
          RUN(cut, does_not_add_up_the_lead_of_another_nodes_clock),
          RUN(cut, leaves_out_rows_that_the_state_does_not_have),
          RUN(cut, is_refused_where_the_machine_knows_no_backups))
