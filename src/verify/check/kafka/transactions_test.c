#include "base/testing/test.h"
#include "verify/check/kafka/check.h"

#include <string.h>

#define NONE KAFKA_NO_INDEX

/* Each step takes a millisecond. A record's number is also its offset, in either log. */
struct story {
    struct kafka_history h;
    nanos now;
};

static nanos step(struct story *s) { return s->now += NANOS_MS; }

/* `expected` is a part of the violation, or NULL if the history is right so far. */
static void expect(const struct story *s, const char *expected)
{
    u64 coverage[KAFKA_COVERED_COUNT] = {0};
    struct findings f;

    findings_init(&f);
    kafka_check(&s->h, &(struct kafka_check_options){0}, &f, coverage);
    buf_append_u8(&f.text, 0);
    const char *text = (const char *)buf_bytes(&f.text);
    if (expected ? !strstr(text, expected) : f.violations != 0)
        fail_msg("the checker says: %s", text);
    findings_done(&f);
}

static void end_with(struct story *s, const char *expected)
{
    expect(s, expected);
    kafka_history_done(&s->h);
}

/* A transaction with an offset and with one record, of key 0, in each of the first `logs` logs. */
static u32 begin(struct story *s, u32 logs)
{
    for (u32 log = 0; log < logs; log++) {
        struct kafka_transaction_record r = {s->h.transactions.count, log,
                                             .offset = s->h.transaction_records.count};
        KAFKA_HISTORY_ADD(s->h.transaction_records, r);
    }
    return KAFKA_HISTORY_ADD(s->h.transactions,
                             (struct kafka_sent_transaction){.producer_since = step(s),
                                                             .is_offset_acked = true,
                                                             .commit_returned = NANOS_NEVER});
}

static void commit(struct story *s, u32 transaction, enum kafka_commit_result result)
{
    struct kafka_sent_transaction *t = &s->h.transactions.at[transaction];

    t->commit_invoked = step(s);
    t->commit_sends++;
    t->commit_refusals += result == KAFKA_COMMIT_REFUSED;
    if (result == KAFKA_COMMIT_STORED) t->commit_returned = step(s);
}

/* A fetch of one offset, which delivers that record or NONE. */
static void fetch(struct story *s, u32 log, i64 offset, u32 record)
{
    KAFKA_HISTORY_ADD(s->h.reads_committed, (struct kafka_read){log, 0, offset, offset + 1,
                                                                s->h.deliveries_committed.count,
                                                                record != NONE, step(s)});
    if (record != NONE)
        KAFKA_HISTORY_ADD(s->h.deliveries_committed,
                          (struct kafka_delivery){offset, .record = record});
}

static void fetch_offset(struct story *s, u32 transaction)
{
    nanos invoked = step(s);

    KAFKA_HISTORY_ADD(s->h.stable_offsets, (struct kafka_commit_read){.commit = transaction,
                                                                      .is_current = true,
                                                                      .invoked = invoked,
                                                                      .returned = step(s)});
}

TEST(transactions, nothing_open_or_aborted_is_seen)
{
    for (u32 i = 0; i < 4; i++) {
        bool is_open = i & 1, sees_offset = i & 2;
        struct story s = {0};
        u32 t = begin(&s, 1);

        if (!is_open) commit(&s, t, KAFKA_COMMIT_REFUSED);
        fetch_offset(&s, NONE);
        expect(&s, NULL);
        if (sees_offset)
            fetch_offset(&s, t);
        else
            fetch(&s, 0, 0, 0);
        if (is_open) commit(&s, t, KAFKA_COMMIT_STORED);
        end_with(&s, "open or aborted");
    }
}

TEST(transactions, a_part_that_is_seen_proves_the_rest)
{
    struct story s = {0};
    u32 t = begin(&s, 2);

    commit(&s, t, KAFKA_COMMIT_UNKNOWN);
    fetch(&s, 1, 1, NONE);
    expect(&s, NULL);
    fetch_offset(&s, t);
    expect(&s, "skips offset 1");
    s.h.stable_offsets.count--;
    fetch(&s, 0, 0, 0);
    expect(&s, "skips offset 1");
    s.h.reads_committed.at[0].next = 1;
    expect(&s, NULL);
    fetch_offset(&s, NONE);
    end_with(&s, "lacks the committed transaction 0");
}

TEST(transactions, a_record_has_one_place)
{
    struct story s = {0};

    commit(&s, begin(&s, 1), KAFKA_COMMIT_STORED);
    fetch(&s, 0, 0, 0);
    expect(&s, NULL);
    fetch(&s, 0, 5, 0);
    expect(&s, "at the offsets 0 and 5");
    s.h.reads_committed.count--;
    fetch(&s, 1, 0, 0);
    end_with(&s, "nobody sent there");
}

TEST(transactions, only_a_committed_record_supersedes_another)
{
    struct story s = {.h.logs[0].compacts = true};

    commit(&s, begin(&s, 1), KAFKA_COMMIT_STORED);
    u32 later = begin(&s, 1);
    fetch(&s, 0, 0, NONE);
    commit(&s, later, KAFKA_COMMIT_STORED);
    expect(&s, "skips offset 0");
    s.h.reads_committed.count--;
    fetch(&s, 0, 0, NONE);
    expect(&s, NULL);
    fetch(&s, 0, 1, NONE);
    end_with(&s, "skips offset 1");
}

TEST(transactions, a_stable_offset_is_that_of_the_latest_commit)
{
    struct story s = {0};
    u32 first = begin(&s, 0), second = begin(&s, 0);

    commit(&s, first, KAFKA_COMMIT_STORED);
    fetch_offset(&s, first);
    commit(&s, second, KAFKA_COMMIT_STORED);
    fetch_offset(&s, second);
    expect(&s, NULL);
    fetch_offset(&s, first);
    end_with(&s, "lacks the committed transaction 1");
}

TEST(transactions, a_successor_fences_later_commits)
{
    struct story s = {0};
    u32 early = begin(&s, 1), late = begin(&s, 1);
    nanos invoked = step(&s);

    commit(&s, early, KAFKA_COMMIT_STORED);
    KAFKA_HISTORY_ADD(s.h.producer_starts, (struct kafka_producer_start){0, invoked, step(&s)});
    commit(&s, late, KAFKA_COMMIT_UNKNOWN);
    expect(&s, NULL);
    fetch(&s, 0, 1, 1);
    end_with(&s, "after a successor has started");
}

TEST_MAIN(RUN(transactions, nothing_open_or_aborted_is_seen),
          RUN(transactions, a_part_that_is_seen_proves_the_rest),
          RUN(transactions, a_record_has_one_place),
          RUN(transactions, only_a_committed_record_supersedes_another),
          RUN(transactions, a_stable_offset_is_that_of_the_latest_commit),
          RUN(transactions, a_successor_fences_later_commits))
