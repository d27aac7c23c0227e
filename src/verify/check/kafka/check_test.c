#include "verify/check/kafka/check.h"

#include "base/testing/test.h"

#include <string.h>

#define MISSING KAFKA_NO_INDEX /* in place of a record that a fetch does not deliver */
#define NONE    KAFKA_NO_INDEX

enum { BATCH_BYTES = 100, TIMEOUT_SEC = 3 };

/* All is about log 0. Each step takes a millisecond. Each batch has one record, of the same number. */
struct story {
    struct kafka_history h;
    nanos now;
};

static nanos step(struct story *s) { return s->now += NANOS_MS; }

/* `expected` is a part of the violation, or NULL if the history is right so far. */
static void expect(const struct story *s, const char *expected)
{
    const struct kafka_check_options options = {.member_timeout = TIMEOUT_SEC * NANOS_SEC};
    u64 coverage[KAFKA_COVERED_COUNT] = {0};
    struct findings f;

    findings_init(&f);
    kafka_check(&s->h, &options, &f, coverage);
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

static u32 send_key(struct story *s, u32 key, bool is_tombstone)
{
    u32 number = s->h.batches.count;

    KAFKA_HISTORY_ADD(s->h.records,
                      (struct kafka_sent_record){number, key, is_tombstone, step(s), number});
    return KAFKA_HISTORY_ADD(s->h.batches, (struct kafka_sent_batch){.first_record = number,
                                                                     .record_count = 1,
                                                                     .bytes = BATCH_BYTES,
                                                                     .previous = NONE,
                                                                     .producer_id = -1,
                                                                     .invoked = s->now,
                                                                     .sends = 1});
}

static u32 send_any(struct story *s) { return send_key(s, s->h.batches.count, false); }

static u32 send_idempotent(struct story *s, u32 previous, i32 epoch)
{
    u32 batch = send_any(s);

    s->h.batches.at[batch].previous = previous;
    s->h.batches.at[batch].producer_id = 7;
    s->h.batches.at[batch].producer_epoch = epoch;
    return batch;
}

static void ack(struct story *s, u32 batch, i64 offset)
{
    KAFKA_HISTORY_ADD(s->h.acks, (struct kafka_ack){batch, offset, step(s)});
}

static void store(struct story *s, u32 count)
{
    for (u32 i = 0; i < count; i++) ack(s, send_any(s), i);
}

/* The records from offset `from` on. */
#define FETCH(s, from, ...)                                                                        \
    fetch(s, from, (const u32[]){__VA_ARGS__}, ARRAY_LEN(((const u32[]){__VA_ARGS__})))

static void fetch(struct story *s, i64 from, const u32 *records, u32 count)
{
    struct kafka_read r = {0, 1, from, from + count, s->h.deliveries.count, 0, step(s)};

    for (u32 i = 0; i < count; i++) {
        if (records[i] == MISSING) continue;
        KAFKA_HISTORY_ADD(s->h.deliveries,
                          (struct kafka_delivery){from + i, records[i], 1, records[i]});
        r.delivery_count++;
    }
    KAFKA_HISTORY_ADD(s->h.reads, r);
}

static void list_offsets(struct story *s, i64 start, i64 end)
{
    nanos invoked = step(s);

    KAFKA_HISTORY_ADD(s->h.bounds, (struct kafka_bounds){0, start, end, true, invoked, step(s)});
}

/* ---- records ---- */

TEST(kafka_check, an_acknowledged_record_is_not_lost)
{
    struct story s = {0};

    store(&s, 2);
    list_offsets(&s, 0, 2);
    FETCH(&s, 0, 0, 1);
    expect(&s, NULL);
    list_offsets(&s, 0, 1);
    expect(&s, "offset 1, known at 0.004 s, is lost");
    s.h.bounds.at[1].is_current = false;
    expect(&s, NULL);
    FETCH(&s, 0, MISSING, 1);
    end_with(&s, "skips offset 0");
}

TEST(kafka_check, a_batch_is_stored_once_and_an_offset_has_one_record)
{
    struct story s = {0};

    store(&s, 1);
    ack(&s, 0, 0);
    send_any(&s);
    expect(&s, NULL);
    FETCH(&s, 0, 0, 0);
    end_with(&s, "batch 0 is stored twice");

    store(&s, 1);
    u32 other = send_any(&s);
    FETCH(&s, 0, other);
    end_with(&s, "offset 0 has two records");
}

TEST(kafka_check, only_a_batch_that_was_sent_and_not_refused_may_appear)
{
    struct story s = {0};
    u32 batch = send_any(&s);

    FETCH(&s, 0, batch);
    expect(&s, NULL);
    s.h.deliveries.at[0].hash++;
    expect(&s, "a record that nobody sent");
    s.h.deliveries.at[0].hash--;
    s.h.batches.at[batch].refusals = 1;
    expect(&s, "was refused, but is stored");
    s.h.batches.at[batch].sends = 2; /* the other attempt has no answer */
    end_with(&s, NULL);
}

TEST(kafka_check, an_offset_that_nobody_has_read_needs_a_batch_in_doubt)
{
    struct story s = {0};
    u32 unanswered = send_any(&s);

    ack(&s, send_any(&s), 1);
    expect(&s, NULL);
    s.h.batches.at[unanswered].refusals = 1;
    end_with(&s, "1 offsets have no known record");
}

TEST(kafka_check, offsets_follow_real_time_and_leader_epochs)
{
    struct story s = {0};

    ack(&s, send_any(&s), 1);
    ack(&s, send_any(&s), 0);
    end_with(&s, "after a later offset was known");

    store(&s, 2);
    FETCH(&s, 0, 0, 1);
    s.h.deliveries.at[0].leader_epoch = 2;
    expect(&s, "the leader epoch falls");
    FETCH(&s, 0, 0);
    end_with(&s, "has the leader epochs 2 and 1");
}

TEST(kafka_check, the_batches_of_a_producer_are_in_order)
{
    struct story s = {0};
    u32 first = send_idempotent(&s, NONE, 0), second = send_idempotent(&s, first, 0);

    ack(&s, second, 0);
    expect(&s, "lacks its producer's batch 0");
    FETCH(&s, 1, first);
    expect(&s, "has overtaken its producer's batch 0");
    s.h.batches.at[first].producer_id = s.h.batches.at[second].producer_id = -1;
    expect(&s, NULL);
    ack(&s, first, 1);
    end_with(&s, "has overtaken");
}

TEST(kafka_check, a_new_producer_epoch_fences_the_old_one)
{
    struct story s = {0};

    ack(&s, send_idempotent(&s, NONE, 0), 0);
    ack(&s, send_idempotent(&s, NONE, 1), 1);
    expect(&s, NULL);
    ack(&s, send_idempotent(&s, 0, 0), 2);
    end_with(&s, "a fenced epoch");
}

/* ---- compaction and retention ---- */

TEST(kafka_check, compaction_keeps_the_last_value_of_a_key)
{
    struct story s = {.h.logs[0].compacts = true};

    ack(&s, send_key(&s, 5, false), 0);
    ack(&s, send_key(&s, 5, false), 1);
    ack(&s, send_key(&s, 6, false), 2);
    FETCH(&s, 0, MISSING, 1, 2);
    expect(&s, NULL);
    FETCH(&s, 0, MISSING, MISSING, 2);
    expect(&s, "the last value of key 5");
    ack(&s, send_key(&s, 5, false), 3); /* too late to explain it */
    end_with(&s, "the last value of key 5");
}

TEST(kafka_check, a_tombstone_stays_for_its_retention_and_outlives_its_values)
{
    struct story s = {.h.logs[0] = {.compacts = true, .delete_retention = NANOS_SEC}};

    ack(&s, send_key(&s, 5, false), 0);
    ack(&s, send_key(&s, 5, true), 1);
    s.now += NANOS_SEC / 2;
    FETCH(&s, 0, 0, MISSING);
    expect(&s, "the tombstone at offset 1 is gone");
    s.h.logs[0].delete_retention = NANOS_SEC / 4;
    expect(&s, NULL); /* the consumer may have been slow */
    FETCH(&s, 0, 0, MISSING);
    expect(&s, "key 5 is revived");
    s.h.reads.at[1].source++; /* another replica */
    end_with(&s, NULL);
}

TEST(kafka_check, the_start_offset_rises_only_by_a_deletion_or_the_retention)
{
    struct story s = {0};
    struct kafka_log_rules *rules = &s.h.logs[0];

    store(&s, 4);
    s.now += NANOS_SEC;
    list_offsets(&s, 2, 4);
    expect(&s, "offset 1 is below the start offset");
    *rules = (struct kafka_log_rules){.retention = 2 * NANOS_SEC,
                                      .retention_bytes = 2 * BATCH_BYTES + 1};
    expect(&s, "offset 1 is below the start offset");
    *rules = (struct kafka_log_rules){.retention = NANOS_SEC};
    expect(&s, NULL);
    *rules = (struct kafka_log_rules){.retention_bytes = 2 * (u64)BATCH_BYTES};
    expect(&s, NULL);
    *rules = (struct kafka_log_rules){0};
    KAFKA_HISTORY_ADD(s.h.deletions, (struct kafka_deletion){0, 2, NANOS_SEC});
    expect(&s, NULL);
    list_offsets(&s, 1, 4);
    end_with(&s, "the start offset falls from 2");
}

TEST(kafka_check, retention_waits_for_each_named_group)
{
    struct story s = {.h.logs[0] = {.retention = 1, .retains_for = 2}};

    store(&s, 4);
    for (u32 group = 0; group < 2; group++)
        KAFKA_HISTORY_ADD(s.h.commits, (struct kafka_sent_commit){.group = group,
                                                                  .offset = 3 - group,
                                                                  .invoked = step(&s),
                                                                  .returned = NANOS_NEVER});
    list_offsets(&s, 2, 4);
    expect(&s, NULL);
    list_offsets(&s, 3, 4);
    expect(&s, "group 1 has not finished it");
    KAFKA_HISTORY_ADD(s.h.deletions, (struct kafka_deletion){0, 3, 0});
    end_with(&s, NULL);
}

TEST(kafka_check, a_search_by_time_finds_the_first_record_that_is_late_enough)
{
    struct story s = {0};

    store(&s, 3);
    nanos invoked = step(&s);
    KAFKA_HISTORY_ADD(s.h.searches, (struct kafka_time_search){0, s.h.records.at[1].timestamp, 1,
                                                               true, invoked, step(&s)});
    list_offsets(&s, 0, 3);
    expect(&s, NULL);
    s.h.searches.at[0].offset = 0;
    expect(&s, "finds the older offset 0");
    s.h.searches.at[0].offset = 2;
    expect(&s, "misses offset 1");
    s.h.searches.at[0].offset = -1;
    end_with(&s, "misses offset 1");
}

/* ---- groups ---- */

static struct kafka_ownership *own(struct story *s, u32 client, i32 epoch)
{
    nanos confirmed = step(s);
    u32 at = KAFKA_HISTORY_ADD(s->h.ownerships,
                               (struct kafka_ownership){0, client, BIT(0), false, epoch, step(s),
                                                        confirmed, NANOS_NEVER, NANOS_NEVER});
    return &s->h.ownerships.at[at];
}

static u32 commit(struct story *s, u32 client, i32 epoch, enum kafka_commit_result result)
{
    nanos invoked = step(s);

    return KAFKA_HISTORY_ADD(s->h.commits, (struct kafka_sent_commit){0, client, 0, epoch, 10,
                                                                      result, invoked, step(s)});
}

static void read_commit(struct story *s, u32 index)
{
    nanos invoked = step(s);

    KAFKA_HISTORY_ADD(
        s->h.commit_reads,
        (struct kafka_commit_read){0, 0, index, index == NONE ? -1 : 10, true, invoked, step(s)});
}

TEST(kafka_check, a_log_gets_a_new_owner_only_after_a_release_or_a_timeout)
{
    struct story s = {0};

    struct kafka_ownership *first = own(&s, 1, 1);
    first->released = step(&s);
    own(&s, 2, 2);
    s.now += TIMEOUT_SEC * NANOS_SEC;
    own(&s, 1, 3);
    expect(&s, NULL);
    own(&s, 2, 4);
    end_with(&s, "two owners");
}

TEST(kafka_check, a_member_is_not_dropped_within_its_session)
{
    struct story s = {0};
    struct kafka_ownership *o = own(&s, 1, 1);

    o->evicted = o->confirmed + TIMEOUT_SEC * NANOS_SEC;
    expect(&s, NULL);
    o->evicted--;
    end_with(&s, "has dropped client 1");
}

TEST(kafka_check, a_former_owner_cannot_commit)
{
    struct story s = {0};

    commit(&s, 1, 1, KAFKA_COMMIT_STORED);
    own(&s, 2, 2);
    commit(&s, 2, 2, KAFKA_COMMIT_STORED);
    commit(&s, 1, 1, KAFKA_COMMIT_REFUSED);
    expect(&s, NULL);
    commit(&s, 1, 1, KAFKA_COMMIT_STORED);
    end_with(&s, "in the old epoch 1");
}

TEST(kafka_check, a_committed_offset_stays_until_the_next_commit)
{
    struct story s = {0};

    read_commit(&s, NONE);
    u32 stored = commit(&s, 1, 1, KAFKA_COMMIT_STORED);
    u32 unknown = commit(&s, 1, 1, KAFKA_COMMIT_UNKNOWN);
    u32 refused = commit(&s, 1, 1, KAFKA_COMMIT_REFUSED);
    read_commit(&s, stored);
    read_commit(&s, unknown);
    expect(&s, NULL);
    read_commit(&s, stored);
    expect(&s, "has lost the commit");
    s.h.commit_reads.count--;
    read_commit(&s, NONE);
    expect(&s, "has lost the commit");
    s.h.commit_reads.count--;
    read_commit(&s, refused);
    end_with(&s, "was refused or not sent");
}

TEST_MAIN(RUN(kafka_check, an_acknowledged_record_is_not_lost),
          RUN(kafka_check, a_batch_is_stored_once_and_an_offset_has_one_record),
          RUN(kafka_check, only_a_batch_that_was_sent_and_not_refused_may_appear),
          RUN(kafka_check, an_offset_that_nobody_has_read_needs_a_batch_in_doubt),
          RUN(kafka_check, offsets_follow_real_time_and_leader_epochs),
          RUN(kafka_check, the_batches_of_a_producer_are_in_order),
          RUN(kafka_check, a_new_producer_epoch_fences_the_old_one),
          RUN(kafka_check, compaction_keeps_the_last_value_of_a_key),
          RUN(kafka_check, a_tombstone_stays_for_its_retention_and_outlives_its_values),
          RUN(kafka_check, the_start_offset_rises_only_by_a_deletion_or_the_retention),
          RUN(kafka_check, retention_waits_for_each_named_group),
          RUN(kafka_check, a_search_by_time_finds_the_first_record_that_is_late_enough),
          RUN(kafka_check, a_log_gets_a_new_owner_only_after_a_release_or_a_timeout),
          RUN(kafka_check, a_member_is_not_dropped_within_its_session),
          RUN(kafka_check, a_former_owner_cannot_commit),
          RUN(kafka_check, a_committed_offset_stays_until_the_next_commit))
