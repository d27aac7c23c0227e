/* What model_test.c leaves out: limits, expiry, bad requests, damage, and the vectors of
 * docs/formats/topic.md. */
#include "base/testing/test.h"
#include "model/topic/epochs.h"
#include "model/topic/testing/fixture.h"

#define MINUTE_MS ((u64)60000)

static struct fixture *new_fixture(void)
{
    return fixture_new(1, (struct topic_options){.producers_max = 3});
}

static struct topic_reply put_at(struct fixture *f, const char *key, const char *value, i64 time)
{
    struct kafka_record record = {.timestamp = time};

    if (key) record.key = str_of(key);
    if (value) record.value = str_of(value);
    return fixture_produce(f, KAFKA_BATCH_NO_PRODUCER, &record, 1, false);
}

static void put(struct fixture *f, const char *key, const char *value)
{
    CHECK_EQ(put_at(f, key, value, (i64)f->now_ms).status, TOPIC_OK);
}

static void put_many(struct fixture *f, u32 count)
{
    while (count--) put(f, "key", "a value that makes a batch of 128 bytes.................");
}

static struct topic_reply send(struct fixture *f, i64 id, i32 sequence, u32 count)
{
    struct kafka_record records[3] = {{.timestamp = 5}, {.timestamp = 7}, {.timestamp = 6}};
    struct kafka_batch header = {.producer_id = id, .base_sequence = sequence};

    return fixture_produce(f, header, records, count, false);
}

static u32 record_count(struct fixture *f)
{
    struct topic_offsets offsets = fixture_describe(f).offsets;
    struct kafka_batch batch;
    u32 count = 0;

    while (offsets.start < offsets.end) {
        struct topic_fetched got = fixture_fetch(f, offsets.start, MIB, 0).fetched;
        while (!kafka_batch_next(&got.batches, &batch)) count += (u32)batch.record_count;
        offsets.start = got.next_offset;
    }
    return count;
}

/* ---- Producers ---- */

TEST(producers, expire_by_the_time_of_the_log_and_may_then_continue)
{
    struct fixture *f = new_fixture();

    send(f, 7, 0, 2);
    f->now_ms += TOPIC_DAY_MS / 2;
    send(f, 5, 0, 1);
    fixture_run(f, 1, TOPIC_DAY_MS / 2 - 1);
    CHECK_EQ(fixture_describe(f).stats.producers, 2);
    fixture_run(f, 1, TOPIC_DAY_MS / 4);
    fixture_restart(f);
    CHECK_EQ(fixture_describe(f).stats.producers, 1);
    CHECK_EQ(send(f, 8, 2, 1).status, TOPIC_OUT_OF_SEQUENCE); /* it cannot have expired */
    CHECK_EQ(send(f, 7, 2, 1).status, TOPIC_OK);
    fixture_free(f);
}

TEST(producers, outlive_their_records)
{
    struct fixture *f = new_fixture();

    put(f, NULL, "first");
    send(f, 7, 0, 2);
    CHECK_EQ(fixture_delete_records(f, TOPIC_END_OFFSET).offsets.start, 3);
    fixture_checkpoint(f);
    fixture_restart(f);
    struct topic_reply again = send(f, 7, 0, 2);
    CHECK(again.produced.is_duplicate);
    CHECK_EQ(again.produced.base_offset, 1);
    fixture_free(f);
}

TEST(producers, expired_ones_lose_their_rows_also_after_a_failed_checkpoint)
{
    struct fixture *f = new_fixture();

    send(f, 7, 0, 1);
    fixture_checkpoint(f);
    f->now_ms += 2 * TOPIC_DAY_MS;
    CHECK(fixture_maintain(f));
    fixture_fail_checkpoint(f);
    CHECK_EQ(fixture_stored_rows(f), 1);
    fixture_checkpoint(f);
    CHECK_EQ(fixture_stored_rows(f), 0);
    fixture_free(f);
}

TEST(producers, a_full_table_forgets_only_idle_ones)
{
    struct fixture *f = new_fixture();

    for (i64 id = 1; id <= 3; id++) send(f, id, 0, 1);
    f->now_ms += 10 * MINUTE_MS;
    send(f, 2, 1, 1);
    CHECK_EQ(send(f, 4, 0, 1).status, TOPIC_TOO_MANY_PRODUCERS);
    f->now_ms += 10 * MINUTE_MS;
    CHECK_EQ(send(f, 4, 0, 1).status, TOPIC_OK);
    CHECK_EQ(fixture_describe(f).stats.producers, 2);
    CHECK(send(f, 2, 1, 1).produced.is_duplicate);
    fixture_restart(f);
    fixture_free(f);
}

TEST(producers, sequence_numbers_wrap_and_are_described)
{
    struct fixture *f = new_fixture();
    struct topic_producer_info info;

    send(f, 7, 0, 1);
    fixture_run(f, 1, 2 * TOPIC_DAY_MS);
    CHECK_EQ(send(f, 7, INT32_MAX - 1, 3).status, TOPIC_OK);
    CHECK_EQ(send(f, 7, 0, 1).status, TOPIC_OUT_OF_SEQUENCE);
    CHECK_EQ(send(f, 7, 1, 3).status, TOPIC_OK);
    struct topic_reply reply = fixture_ask(f, (struct topic_request){.kind = TOPIC_PRODUCERS});
    CHECK(topic_producer_info_next(&reply.producers, &info));
    CHECK(info.id == 7 && info.epoch == 0 && info.last_sequence == 3 && info.last_timestamp == 7);
    CHECK(!topic_producer_info_next(&reply.producers, &info));
    fixture_free(f);
}

/* ---- Produce and fetch ---- */

TEST(produce, corrects_the_greatest_timestamp_of_a_header)
{
    struct fixture *f = new_fixture();
    struct kafka_batch_builder builder = {.header = KAFKA_BATCH_NO_PRODUCER};
    struct buf bytes = {0};
    struct kafka_batch batch;

    kafka_batch_add(&builder, &(struct kafka_record){.timestamp = 900});
    kafka_batch_finish(&builder, &bytes);
    kafka_batch_set_timestamp(buf_bytes(&bytes), -1, true);
    fixture_ask(f, (struct topic_request){
                       TOPIC_PRODUCE, .produce = {buf_str(&bytes), 900, .log_append_time = false}});
    str stored = fixture_fetch(f, 0, MIB, 0).fetched.batches;
    CHECK_OK(kafka_batch_next(&stored, &batch));
    CHECK(kafka_batch_crc_is_valid(&batch));
    CHECK(batch.max_timestamp == 900 && batch.attributes == 0);
    buf_done(&bytes);
    fixture_free(f);
}

TEST(produce, refuses_bad_headers)
{
    struct fixture *f = new_fixture();
    struct kafka_record record = {0};
    struct kafka_batch transactional = {.attributes = KAFKA_BATCH_TRANSACTIONAL};
    struct topic_request cut = {TOPIC_PRODUCE, .produce = {.batch = STR("too short")}};

    CHECK_EQ(fixture_produce(f, transactional, &record, 1, false).status,
             TOPIC_OUTSIDE_TRANSACTION);
    CHECK_EQ(send(f, 7, -1, 1).status, TOPIC_INVALID_BATCH);
    CHECK_EQ(send(f, -1, -1, 0).status, TOPIC_INVALID_BATCH);
    CHECK_EQ(fixture_ask(f, cut).status, TOPIC_INVALID_BATCH);
    CHECK_EQ(fixture_describe(f).offsets.end, 0);
    fixture_free(f);
}

static bool waits(struct fixture *f, u64 offset, u8 flags)
{
    buf_clear(&f->body);
    topic_request_encode(&(struct topic_request){TOPIC_FETCH, .fetch = {offset, .flags = flags}},
                         &f->body);
    return f->m->ops->reads.waits(f->m,
                                  &(struct entry){.op = ENTRY_COMMAND, .body = buf_str(&f->body)});
}

TEST(fetch, keeps_to_its_range_and_its_size)
{
    struct fixture *f = new_fixture();

    put_many(f, 5);
    fixture_delete_records(f, 1);
    CHECK_EQ(fixture_fetch(f, 0, MIB, 0).status, TOPIC_BEFORE_START);
    CHECK_EQ(fixture_fetch(f, 6, MIB, 0).status, TOPIC_BEYOND_END);
    CHECK_EQ(fixture_fetch(f, 5, MIB, TOPIC_AT_LEAST_ONE).fetched.batches.len, 0);
    CHECK_EQ(fixture_fetch(f, 1, 127, 0).fetched.next_offset, 1);
    CHECK_EQ(fixture_fetch(f, 1, 0, TOPIC_AT_LEAST_ONE).fetched.batches.len, 128);
    CHECK_EQ(fixture_fetch(f, 1, 3 * 128 - 1, TOPIC_READ_COMMITTED).fetched.next_offset, 3);
    fixture_free(f);
}

TEST(fetch, waits_until_there_is_a_record)
{
    struct fixture *f = new_fixture();

    CHECK(waits(f, 0, TOPIC_WAIT) && !waits(f, 0, 0));
    put_many(f, 1);
    CHECK(!waits(f, 0, TOPIC_WAIT) && waits(f, 1, TOPIC_WAIT));
    fixture_free(f);
}

TEST(fetch, reports_a_damaged_file)
{
    struct fixture *f = new_fixture();
    char path[SEGMENT_PATH_BYTES];

    put_many(f, 2);
    fixture_checkpoint(f);
    fixture_restart(f);
    u64 number = segments_list(f->rig->segments)->files[0].number;
    segment_path((struct segment_name){.part = SEGMENTS_RIG_PART, .number = number}, path);
    fake_file_at(f->rig->disk, path)->now[SEGMENT_HEADER_BYTES + 100] ^= 1;
    CHECK_EQ(fixture_fetch(f, 0, MIB, 0).status, TOPIC_UNREADABLE);
    CHECK_EQ(fixture_fetch(f, 0, 0, 0).offsets.end, 2);
    fixture_free(f);
}

TEST(epochs, end_where_the_next_begins_and_are_bounded)
{
    struct topic_epochs t = {0};

    CHECK_EQ(topic_epochs_end_of(&t, 3, 0).leader_epoch, 3);
    CHECK_EQ(topic_epochs_note(&t, 2, 0), 2);
    CHECK_EQ(topic_epochs_note(&t, 5, 10), 5);
    CHECK_EQ(topic_epochs_note(&t, 4, 15), 5);
    struct topic_position between = topic_epochs_end_of(&t, 4, 20);
    CHECK(between.offset == 10 && between.leader_epoch == 2);
    struct topic_position later = topic_epochs_end_of(&t, 9, 20);
    CHECK(later.offset == 20 && later.leader_epoch == 5);
    CHECK_EQ(topic_epochs_end_of(&t, 1, 20).offset, 0);
    CHECK_EQ(topic_epochs_end_of(&t, -1, 20).offset, -1);
    for (u64 term = 6; term < 2000; term++) topic_epochs_note(&t, term, term + 20);
    CHECK_EQ(topic_epochs_note(&t, (u64)1 << 40, 3000), INT32_MAX);
    CHECK_EQ(t.count, TOPIC_EPOCHS_MAX);
    topic_epochs_done(&t);
}

/* ---- Retention ---- */

TEST(retention, by_size_keeps_the_limit_and_at_most_twice_as_much_on_disk)
{
    struct fixture *f = new_fixture();

    f->settings.retention_bytes = 8192; /* far below segment.bytes */
    fixture_configure(f);
    put_many(f, 64);
    for (u32 i = 0; i < 100; i++) {
        put_many(f, 4);
        fixture_run(f, 1, 1000);
        struct topic_reply reply = fixture_describe(f);
        CHECK_EQ(reply.offsets.end - reply.offsets.start, 64);
        CHECK(reply.stats.bytes <= 2 * 8192 + 512);
    }
    fixture_free(f);
}

TEST(retention, by_time_reaches_a_slow_topic_and_records_without_a_timestamp)
{
    struct fixture *f = new_fixture();

    f->settings.retention_ms = 10 * MINUTE_MS;
    fixture_configure(f);
    put_at(f, NULL, "no timestamp", -1);
    fixture_run(f, 1, 9 * MINUTE_MS);
    CHECK_EQ(fixture_describe(f).offsets.start, 0);
    fixture_run(f, 1, MINUTE_MS);
    CHECK_EQ(fixture_describe(f).offsets.start, 1);
    for (u32 i = 0; i < 5; i++) { /* they would all fit into one extent */
        put(f, NULL, "v");
        fixture_run(f, 1, 6 * MINUTE_MS);
    }
    CHECK_EQ(fixture_describe(f).offsets.start, 5);
    fixture_free(f);
}

static bool finds_space(struct fixture *f)
{
    buf_clear(&f->body);
    f->m->ops->files->find_space(f->m, f->now_ms * 1000, &f->body);
    return f->body.len > 0;
}

static bool frees_space(struct fixture *f, struct topic_request request)
{
    buf_clear(&f->body);
    topic_request_encode(&request, &f->body);
    return GROWTH_FREES ==
           f->m->ops->growth(f->m, &(struct entry){.op = ENTRY_COMMAND, .body = buf_str(&f->body)});
}

TEST(retention, on_a_full_disk_logs_only_what_frees_a_file)
{
    struct fixture *f = new_fixture();

    f->settings.segment_bytes = 1024;
    f->settings.retention_ms = MINUTE_MS;
    fixture_configure(f);
    for (u32 i = 0; i < 4; i++, f->now_ms += 1000) put_many(f, 4);
    CHECK(!frees_space(f, (struct topic_request){TOPIC_DELETE_RECORDS, .delete_before = 7}));
    CHECK(!frees_space(f, (struct topic_request){TOPIC_DELETE_RECORDS, .delete_before = 17}));
    CHECK(frees_space(f, (struct topic_request){TOPIC_DELETE_RECORDS, .delete_before = 8}));
    CHECK(!frees_space(f, (struct topic_request){.kind = TOPIC_PRODUCE}));
    f->now_ms = FIXTURE_BEGINS_MS + MINUTE_MS;
    CHECK(!finds_space(f));
    f->now_ms += 1000;
    CHECK(finds_space(f));
    CHECK_OK(fixture_apply(f, ENTRY_TICK, buf_str(&f->body)));
    CHECK_EQ(fixture_describe(f).stats.files, 1);
    fixture_free(f);
}

static const char *holder(struct fixture *f)
{
    fixture_configure(f);
    return topic_holder_name(fixture_describe(f).stats.holder);
}

TEST(retention, a_replica_that_makes_room_early_refuses_reads_and_keeps_its_state)
{
    struct fixture *f = new_fixture();

    f->settings.segment_bytes = 1024;
    fixture_configure(f);
    put_many(f, 20);
    u64 digest = fixture_digest(f);
    f->m->ops->files->drop_before(f->m, 12); /* inside the second file */
    CHECK_EQ(fixture_fetch(f, 7, MIB, 0).status, TOPIC_BEFORE_START);
    CHECK_EQ(fixture_fetch(f, 8, MIB, 0).status, TOPIC_OK);
    CHECK_EQ(fixture_list_offset(f, TOPIC_EARLIEST).offset, 8);
    CHECK_EQ(fixture_digest(f), digest);
    fixture_free(f);
}

TEST(retention, keeps_records_with_old_timestamps_for_five_to_ten_minutes)
{
    struct fixture *f = new_fixture();

    put_at(f, NULL, "old", 1);
    fixture_run(f, 9, MINUTE_MS);
    CHECK_EQ(fixture_describe(f).offsets.start, 0);
    put_at(f, NULL, "arrives just before the first record expires", 1);
    fixture_run(f, 5, MINUTE_MS);
    CHECK_EQ(fixture_describe(f).offsets.start, 1);
    fixture_run(f, 5, MINUTE_MS);
    CHECK_EQ(fixture_describe(f).offsets.start, 2);
    fixture_free(f);
}

TEST(retention, names_what_holds_the_start_offset)
{
    struct fixture *f = new_fixture();

    assert_string_equal(holder(f), "nothing");
    put_many(f, 1);
    assert_string_equal(holder(f), "retention.ms");
    put_at(f, NULL, "v", (i64)(f->now_ms + TOPIC_DAY_MS));
    assert_string_equal(holder(f), "future-timestamp");
    f->settings.retention_ms = TOPIC_UNLIMITED;
    assert_string_equal(holder(f), "unlimited-retention");
    f->settings.retention_bytes = MIB;
    assert_string_equal(holder(f), "retention.bytes");
    f->settings.deletes = false;
    assert_string_equal(holder(f), "cleanup.policy");
    segment_pool_pin(f->rig->pool, SEGMENTS_RIG_PART);
    assert_string_equal(holder(f), "transfer");
    segment_pool_unpin(f->rig->pool, SEGMENTS_RIG_PART);
    fixture_free(f);
}

/* ---- Compaction ---- */

static struct fixture *new_compacted(void)
{
    struct fixture *f = new_fixture();

    f->settings.deletes = false;
    f->settings.compacts = true;
    f->settings.segment_ms = 1000;
    f->settings.delete_retention_ms = MINUTE_MS;
    fixture_configure(f);
    return f;
}

TEST(compaction, waits_for_the_dirty_ratio_or_the_greatest_lag)
{
    struct fixture *f = new_compacted();

    f->settings.max_compaction_lag_ms = 10 * MINUTE_MS;
    fixture_configure(f);
    for (char key[] = "a"; key[0] < 'k'; key[0]++) put(f, key, "old");
    put(f, NULL, "from before the topic was compacted");
    fixture_run(f, 3, 1000);
    put(f, "a", "new");
    fixture_run(f, 9, MINUTE_MS);
    CHECK_EQ(record_count(f), 12);
    fixture_run(f, 1, MINUTE_MS);
    CHECK_EQ(record_count(f), 11);
    CHECK_EQ(fixture_describe(f).stats.compactions, 2);
    fixture_free(f);
}

TEST(compaction, keeps_a_tombstone_for_its_time_across_a_restart_and_then_an_empty_batch)
{
    struct fixture *f = new_compacted();

    put(f, "a", "value");
    put(f, "a", NULL);
    fixture_run(f, 30, 1000);
    fixture_restart(f);
    fixture_run(f, 30, 1000);
    CHECK_EQ(record_count(f), 1);
    CHECK_EQ(fixture_describe(f).stats.removed_to, 0);
    fixture_run(f, 3, 1000);
    CHECK_EQ(record_count(f), 0);
    CHECK_EQ(fixture_describe(f).stats.removed_to, 2);
    CHECK_EQ(fixture_fetch(f, 0, MIB, 0).fetched.batches.len, KAFKA_BATCH_HEADER_BYTES);
    fixture_free(f);
}

TEST(compaction, begins_anew_after_a_refill_and_rests_during_a_transfer)
{
    struct fixture *f = new_compacted();

    put(f, "a", NULL);
    fixture_run(f, 3, 1000);
    CHECK_EQ(fixture_describe(f).stats.cleaned_to, 1);
    f->m->ops->files->refilled(f->m, 0);
    segment_pool_pin(f->rig->pool, SEGMENTS_RIG_PART);
    fixture_run(f, 2, MINUTE_MS);
    CHECK_EQ(fixture_describe(f).stats.cleaned_to, 0);
    segment_pool_unpin(f->rig->pool, SEGMENTS_RIG_PART);
    fixture_run(f, 3, 1000);
    CHECK_EQ(fixture_describe(f).stats.cleaned_to, 1);
    CHECK_EQ(record_count(f), 1); /* the tombstone's time has begun again */
    fixture_free(f);
}

static void put_keys(struct fixture *f, u32 count, const char *value)
{
    enum { BATCH = 50 };
    struct kafka_record records[BATCH];
    u32 keys[BATCH];

    for (u32 i = 0; i < count; i++) {
        keys[i % BATCH] = i;
        records[i % BATCH] = (struct kafka_record){.key = str_from(&keys[i % BATCH], sizeof i),
                                                   .value = str_of(value)};
        if ((i + 1) % BATCH == 0)
            fixture_produce(f, KAFKA_BATCH_NO_PRODUCER, records, BATCH, false);
    }
}

TEST(compaction, rewrites_each_record_once_however_many_tables_the_keys_fill)
{
    for (u32 keys = 500; keys <= 5000; keys *= 10) {
        struct fixture *f = fixture_new(1, (struct topic_options){.compaction_keys = 100});
        u64 live_bytes = 0;

        f->settings.deletes = false;
        f->settings.compacts = true;
        f->settings.segment_ms = 1000;
        f->settings.min_cleanable_dirty_ppm = 0;
        fixture_configure(f);
        for (u32 round = 1; round <= 2; round++) { /* the second also supersedes clean records */
            put_keys(f, keys / round, "superseded");
            u64 before = fixture_describe(f).stats.bytes;
            put_keys(f, keys / round, "latest");
            if (round == 1) live_bytes = fixture_describe(f).stats.bytes - before;
            fixture_run(f, 4, 1000);
            CHECK_EQ(record_count(f), keys);
            CHECK_EQ(fixture_describe(f).stats.compactions, round);
            CHECK_EQ(segment_pool_stats(f->rig->pool)->rewritten_bytes, round * live_bytes);
        }
        fixture_free(f);
    }
}

TEST(compaction, rests_while_a_file_is_damaged)
{
    struct fixture *f = new_compacted();
    const struct segment_pool_stats *pool = segment_pool_stats(f->rig->pool);

    f->settings.segment_bytes = 1; /* so no files are merged */
    f->settings.min_cleanable_dirty_ppm = 0;
    fixture_configure(f);
    put(f, "a", "value");
    put(f, "b", "value");
    fixture_run(f, 3, 1000);
    segments_mark_damaged(f->rig->segments, segments_list(f->rig->segments)->files[1].number,
                          ERR_CHECKSUM);
    u64 rewritten = pool->rewritten_bytes;
    put(f, "c", "value");
    fixture_run(f, 10, 1000);
    CHECK_EQ(pool->rewritten_bytes, rewritten);
    fixture_delete_records(f, 2);
    fixture_run(f, 3, 1000);
    CHECK_EQ(fixture_describe(f).stats.cleaned_to, 3);
    fixture_free(f);
}

/* ---- Formats ---- */

TEST(format, has_the_documented_vectors)
{
    struct fixture *f = new_fixture();

    f->term = 3;
    send(f, 7, 0, 2);
    CHECK_STR(buf_str(&f->reply), "\0\1"
                                  "\0\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0"
                                  "\0\0\0\0\0\0\0\0\xff\xff\xff\xff\xff\xff\xff\xff\0");
    fixture_fetch(f, 1, 256, TOPIC_AT_LEAST_ONE);
    CHECK_STR(buf_str(&f->body), "\x74\x20\2\1\0\0\0\0\0\0\0\0\1\0\0");
    fixture_checkpoint(f);
    CHECK_STR(buf_str(&f->state), "\1\0"
                                  "\0\0\0\xe4\x81\x41\xa2\x60\0\0\0\0\0\0\0\0"
                                  "\0\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
                                  "\1\0\0\0\3\0\0\0\0\0\0\0\0\0\0\0");
    buf_clear(&f->body);
    CHECK_OK(store_local_get(f->cold.store, 3, STR("p\0\0\0\0\0\0\0\7"), &f->body, &(bool){0}));
    CHECK_STR(buf_str(&f->body), "\0\x40\x1e\x18\x24\x0a\6\0\0\0"
                                 "\0\0\0\0\1\0\0\0\0\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0");
    fixture_free(f);
}

TEST(format, an_unknown_request_stops_a_replica_and_a_malformed_one_is_refused)
{
    struct fixture *f = new_fixture();
    struct entry unknown = {.op = ENTRY_COMMAND, .body = STR("\x74\x1f")};

    CHECK(f->m->ops->requests.newer(f->m, &unknown, &f->body));
    CHECK_EQ(fixture_apply(f, ENTRY_COMMAND, unknown.body), ERR_UNSUPPORTED);
    CHECK_OK(fixture_apply(f, ENTRY_COMMAND, STR("\x74\2\1")));
    CHECK_EQ(buf_bytes(&f->reply)[0], TOPIC_MALFORMED);
    CHECK_OK(fixture_apply(f, ENTRY_EXEC, STR("for another model")));
    CHECK_EQ(buf_bytes(&f->reply)[0], TOPIC_MALFORMED);
    fixture_read(f, STR("\x74\2\0\0\0\0\0\0\0\0"));
    CHECK_EQ(buf_bytes(&f->reply)[0], TOPIC_MALFORMED);
    fixture_free(f);
}

TEST_MAIN(RUN(compaction, rewrites_each_record_once_however_many_tables_the_keys_fill),
          RUN(retention, keeps_records_with_old_timestamps_for_five_to_ten_minutes),
          RUN(producers, expire_by_the_time_of_the_log_and_may_then_continue),
          RUN(producers, outlive_their_records),
          RUN(producers, expired_ones_lose_their_rows_also_after_a_failed_checkpoint),
          RUN(producers, a_full_table_forgets_only_idle_ones),
          RUN(producers, sequence_numbers_wrap_and_are_described),
          RUN(produce, corrects_the_greatest_timestamp_of_a_header),
          RUN(produce, refuses_bad_headers), RUN(fetch, keeps_to_its_range_and_its_size),
          RUN(fetch, waits_until_there_is_a_record), RUN(fetch, reports_a_damaged_file),
          RUN(epochs, end_where_the_next_begins_and_are_bounded),
          RUN(retention, by_size_keeps_the_limit_and_at_most_twice_as_much_on_disk),
          RUN(retention, by_time_reaches_a_slow_topic_and_records_without_a_timestamp),
          RUN(retention, on_a_full_disk_logs_only_what_frees_a_file),
          RUN(retention, a_replica_that_makes_room_early_refuses_reads_and_keeps_its_state),
          RUN(retention, names_what_holds_the_start_offset),
          RUN(compaction, waits_for_the_dirty_ratio_or_the_greatest_lag),
          RUN(compaction, keeps_a_tombstone_for_its_time_across_a_restart_and_then_an_empty_batch),
          RUN(compaction, begins_anew_after_a_refill_and_rests_during_a_transfer),
          RUN(compaction, rests_while_a_file_is_damaged), RUN(format, has_the_documented_vectors),
          RUN(format, an_unknown_request_stops_a_replica_and_a_malformed_one_is_refused))
