/* A ledger whose members keep ten seconds of their past: what is proven of it, what goes, and how a state comes to who cannot run what led there. */
#include "model/ledger/testing/machine_fixture.h"
#include "algorithms/merkle/testing/ledger_fixture.h"
#include "algorithms/merkle/row.h"

#define KEPT 10 /* seconds, and so batches: the fixture runs one a second */

struct signed_ledger {
    struct fixture f;
    struct signers s;
};

static void begin(struct signed_ledger *l, u32 history_s)
{
    struct buf row = {0};

    setup(&l->f);
    signers_init(&l->s, 1);
    l->s.config.rules = 2;
    l->s.config.history_s = history_s;
    signers_hash(&l->s);
    l->s.ledger = l->s.hash;
    buf_append_u32(&row, (u32)l->s.bytes.len);
    buf_append_str(&row, buf_str(&l->s.bytes));
    signers_sign(&l->s, LEDGER_APPROVE, digest_str(&l->s.hash), 4, false, &row);
    keep_row(&l->f, LEDGER_ROW_CONFIG, STR("\0\0\0\0"), buf_str(&row));
    buf_done(&row);
}

static void end(struct signed_ledger *l)
{
    buf_done(&l->s.bytes);
    teardown(&l->f);
}

/* 2f + 1 put their names to the state behind the latest batch. */
static void sign(struct signed_ledger *l, struct buf *row)
{
    u8 name[8];
    str statement;

    buf_clear(row);
    put_u64be(name, l->f.index);
    CHECK(ledger_find_row(l->f.machine, LEDGER_ROW_STATEMENT, str_from(name, 8), &statement));
    buf_append_str(row, statement);
    signers_sign(&l->s, LEDGER_CHECKPOINT, str_from(buf_bytes(row), LEDGER_STATEMENT_BYTES), 3,
                 false, row);
    keep_row(&l->f, LEDGER_ROW_STABLE, STR(""), buf_str(row));
}

static void run_many(struct signed_ledger *l, u32 count)
{
    struct buf row = {0};
    char line[64];

    for (u32 i = 0; i < count; i++) {
        snprintf(line, sizeof line, "set k%u %llu", i % 40, (unsigned long long)l->f.index + 1);
        CHECK_STR(run_words(&l->f, line), "+OK\r\n");
        sign(l, &row);
    }
    buf_done(&row);
}

static bool count_row(void *context, str key, str value)
{
    (void)key, (void)value;
    return ++*(u32 *)context;
}

static u32 rows_of(struct signed_ledger *l, enum ledger_row kind)
{
    u32 count = 0;
    ledger_each_row(l->f.machine, kind, count_row, &count);
    return count;
}

static void check_past(struct signed_ledger *l, const char *key, u64 at, u64 from)
{
    struct ledger_text text;
    struct buf file = {0};
    struct proof p;
    char expected[24];

    CHECK_OK(
        ledger_prove(l->f.machine, &(struct ledger_question){.key = str_of(key), .at = at}, &file));
    CHECK_EQ(proof_read(buf_str(&file), &p), PROOF_HOLDS);
    CHECK(ledger_text_read(p.past.is_named ? p.past.row : p.row, &text));
    CHECK_EQ(text.batch, from);
    snprintf(expected, sizeof expected, "%llu", (unsigned long long)from);
    CHECK(text.is_there && str_equal(text.text, str_of(expected)));
    buf_done(&file);
}

TEST(past, stays_as_long_as_the_members_say)
{
    struct signed_ledger l;

    begin(&l, KEPT);
    run_many(&l, 400);
    CHECK_EQ(ledger_kept_from(l.f.machine), 400 - KEPT);
    /* k0 was written by 361, which is not kept, and not changed since; k35 by 356 and then by 396. */
    check_past(&l, "k0", 395, 361);
    check_past(&l, "k35", 392, 356);
    check_past(&l, "k35", 397, 396);
    enum { MOST = 2 * KEPT };
    CHECK(rows_of(&l, LEDGER_ROW_HEADER) <= MOST);
    CHECK(rows_of(&l, LEDGER_ROW_BATCH) <= MOST);
    CHECK(rows_of(&l, LEDGER_ROW_REQUEST) <= MOST);
    CHECK(rows_of(&l, LEDGER_ROW_EFFECTS) <= MOST);
    CHECK(rows_of(&l, LEDGER_ROW_NODE) <= 3 * MOST);
    CHECK(rows_of(&l, LEDGER_ROW_PAST) <= 40 + 2 * MOST);
    CHECK(rows_of(&l, LEDGER_ROW_PAGE) <= 2 * 41);
    CHECK(rows_of(&l, LEDGER_ROW_OLD_PAGES) <= 2);
    end(&l);
}

/* Whoever runs a batch with an old request writes down first that it stays: server/engine/ledger/ledgers_disk.c. */
TEST(requests, that_come_again_outlive_their_first_batch)
{
    struct signed_ledger l;
    struct buf entries = {0}, text = {0}, row = {0};
    u8 index[8];
    str found;

    begin(&l, KEPT);
    add_command(&entries, (str[]){STR("incr"), STR("n")}, 2);
    struct digest hash = add_request(&l.f, ++l.f.number, &entries);
    CHECK(ledger_find_row(l.f.machine, LEDGER_ROW_REQUEST, digest_str(&hash), &found));
    buf_append_str(&text, found);
    run_batch(&l.f, &hash, 1, PBFT_MARKED);
    run_many(&l, KEPT);
    put_u64(index, l.f.index + 2);
    keep_row(&l.f, LEDGER_ROW_AGAIN, digest_str(&hash), str_from(index, sizeof index));
    keep_row(&l.f, LEDGER_ROW_REQUEST, digest_str(&hash), buf_str(&text));
    run_many(&l, 1); /* the first batch goes */
    CHECK(ledger_kept_from(l.f.machine) > 1);
    run_batch(&l.f, &hash, 1, PBFT_MARKED); /* CHECKs that it could be run */
    CHECK_STR(run_words(&l.f, "get n"), "$1\r\n1\r\n");
    sign(&l, &row);
    run_many(&l, 2 * KEPT);
    CHECK(!ledger_find_row(l.f.machine, LEDGER_ROW_REQUEST, digest_str(&hash), &found));
    CHECK_EQ(rows_of(&l, LEDGER_ROW_AGAIN), 0);
    buf_done(&entries);
    buf_done(&text);
    buf_done(&row);
    end(&l);
}

TEST(past, stays_for_ever_unless_they_say_so)
{
    struct signed_ledger l;

    begin(&l, 0);
    run_many(&l, 100);
    CHECK_EQ(ledger_kept_from(l.f.machine), 1);
    CHECK_EQ(rows_of(&l, LEDGER_ROW_BATCH), 100);
    check_past(&l, "k3", 50, 44);
    /* But pages of old states are no part of any proof. */
    CHECK(rows_of(&l, LEDGER_ROW_PAGE) <= 2 * 41);
    end(&l);
}

/* ---- A state that comes from others ---- */

enum source { HONEST, CHANGES_A_ROW, TELLS_ROWS_TWICE, TELLS_A_WRONG_ROW_FIRST };

static void take(struct signed_ledger *to, struct signed_ledger *from, const struct buf *signed_by,
                 enum source source)
{
    struct buf next = {0}, rows = {0}, header = {0}, edge = {0};
    u64 behind = get_u64(buf_bytes(signed_by)), taking;
    bool is_empty = false;
    u8 index[8];

    put_u64(index, behind);
    while (!is_empty) {
        tell(&to->f, (str[]){STR("ledger.drop"), str_from(index, 8)}, 2);
        CHECK(ledger_is_taking(to->f.machine, &taking, &is_empty) && taking == behind);
    }
    do {
        str cursor = buf_str(&next);
        struct buf copy = {0};
        buf_append_str(&copy, cursor);
        buf_clear(&next);
        buf_clear(&rows);
        CHECK_OK(ledger_tell_rows(from->f.machine, behind, buf_str(&copy), &next, &rows));
        buf_done(&copy);
        if (source == CHANGES_A_ROW) buf_bytes(&rows)[rows.len - 1] ^= 1;
        str words[2100] = {STR("ledger.take")};
        u32 count = 1;
        struct reader r = reader_of(buf_str(&rows));
        while (reader_left(&r)) words[count++] = reader_str(&r, reader_u32(&r));
        if (source == TELLS_ROWS_TWICE) tell(&to->f, words, count);
        if (source == TELLS_A_WRONG_ROW_FIRST) {
            u8 *last = (u8 *)words[1].at + words[1].len - 1;
            *last ^= 1;
            tell(&to->f, words, 2);
            *last ^= 1;
        }
        tell(&to->f, words, count);
    } while (next.len);
    CHECK_OK(ledger_tell_edge(from->f.machine, behind, &header, &edge));
    tell(&to->f,
         (str[]){STR("ledger.took"), str_from(buf_bytes(signed_by), LEDGER_STATEMENT_BYTES),
                 buf_str(&header), buf_str(&edge), STR("\0\0\0\0")},
         5);
    buf_done(&next);
    buf_done(&rows);
    buf_done(&header);
    buf_done(&edge);
}

TEST(state, comes_to_who_was_away_for_longer)
{
    struct signed_ledger old, new;
    struct ledger_position there, here;
    struct buf row = {0};
    u64 behind;
    bool is_empty;

    begin(&old, KEPT);
    begin(&new, KEPT);
    run_many(&new, 7); /* what it had goes */
    run_many(&old, 100);
    sign(&old, &row);
    run_many(&old, 5); /* others go on meanwhile */
    take(&new, &old, &row, CHANGES_A_ROW);
    CHECK(ledger_is_taking(new.f.machine, &behind, &is_empty)); /* it is not what was signed */
    take(&new, &old, &row, TELLS_A_WRONG_ROW_FIRST);
    CHECK(ledger_is_taking(new.f.machine, &behind, &is_empty));
    take(&new, &old, &row, TELLS_ROWS_TWICE);
    u64 bytes = ledger_kept_bytes(new.f.machine);
    take(&new, &old, &row, HONEST);
    CHECK(!ledger_is_taking(new.f.machine, &behind, &is_empty));
    CHECK_EQ(ledger_kept_bytes(new.f.machine), bytes);
    restart(&new.f);
    ledger_position(new.f.machine, &here);
    CHECK_EQ(here.executed, 100);
    new.f.index = 100;
    new.f.number = 100;
    run_many(&new, 5);
    ledger_position(new.f.machine, &here);
    ledger_position(old.f.machine, &there);
    CHECK(digest_equal(&here.state, &there.state));
    check_past(&new, "k5", 105, 86);
    check_past(&new, "k3", 102, 84);
    buf_done(&row);
    end(&old);
    end(&new);
}

TEST(past, is_not_lost_when_time_is_set_back)
{
    struct signed_ledger l;

    begin(&l, KEPT);
    l.f.shift_us = 86400 * (u64)1000000;
    run_many(&l, 50);
    for (u64 era = 1; era <= 2; era++) {
        l.f.shift_us = era * LEDGER_ERA;
        run_many(&l, KEPT / 2);
        CHECK_EQ(ledger_kept_from(l.f.machine), 50 - KEPT);
        check_past(&l, "k5", 47, 46);
    }
    run_many(&l, 40);
    CHECK_EQ(ledger_kept_from(l.f.machine), 100 - KEPT);
    CHECK(rows_of(&l, LEDGER_ROW_HEADER) <= 2 * KEPT);
    end(&l);
}

TEST(past, keys_expire_by_the_wall_clock_in_a_later_era)
{
    struct signed_ledger l;

    begin(&l, KEPT);
    l.f.shift_us = LEDGER_ERA;
    CHECK_STR(run_words(&l.f, "set k v exat 4"), "+OK\r\n");
    CHECK_STR(run_words(&l.f, "pttl k"), ":2000\r\n");
    end(&l);
}

TEST_MAIN(RUN(past, keys_expire_by_the_wall_clock_in_a_later_era),
          RUN(past, is_not_lost_when_time_is_set_back), RUN(past, stays_as_long_as_the_members_say),
          RUN(past, stays_for_ever_unless_they_say_so),
          RUN(requests, that_come_again_outlive_their_first_batch),
          RUN(state, comes_to_who_was_away_for_longer))
