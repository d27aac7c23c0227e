/* What transactions_model_test.c leaves out: the bytes of a marker, limits, expiry and operators. */
#include "model/topic/participant.h"
#include "model/topic/testing/restore.h"
#include "model/txn/codec.h"

#define MINUTE_MS ((u64)60000)

static struct fixture *new_fixture(void)
{
    return fixture_new(1, (struct topic_options){.producers_max = 3, .aborted_max = 2});
}

static struct topic_reply send(struct fixture *f, i64 id, u64 serial, i32 sequence)
{
    struct kafka_record record = {.timestamp = (i64)f->now_ms, .key = STR("k"), .value = STR("v")};
    struct kafka_batch header = {.attributes = serial ? KAFKA_BATCH_TRANSACTIONAL : 0,
                                 .producer_id = id,
                                 .producer_epoch = 4,
                                 .base_sequence = sequence};

    return fixture_send(f, (struct topic_produce){.serial = serial}, header, &record, 1);
}

static u8 mark(struct fixture *f, u64 id, u64 serial, bool commits)
{
    return fixture_mark(f, (struct topic_marker){id, serial, 4, .commits = commits}).status;
}

TEST(marker, is_a_control_batch_of_kafka)
{
    struct fixture *f = new_fixture();
    struct kafka_batch batch;
    struct kafka_records records;
    struct kafka_record record;
    struct buf scratch = {0};

    CHECK_EQ(mark(f, 7, 1, true), TOPIC_OK);
    str bytes = fixture_fetch(f, 0, MIB, TOPIC_READ_COMMITTED).fetched.batches;
    CHECK_OK(kafka_batch_next(&bytes, &batch));
    CHECK_EQ(batch.attributes, KAFKA_BATCH_TRANSACTIONAL | KAFKA_BATCH_CONTROL);
    CHECK(batch.producer_id == 7 && batch.producer_epoch == 4 && batch.base_sequence == -1);
    CHECK_OK(kafka_records_open(&batch, MIB, &scratch, &records));
    CHECK(kafka_records_next(&records, &record));
    CHECK_STR(record.key, "\0\0\0\1");
    CHECK_STR(record.value, "\0\0\0\0\0\0");
    buf_done(&scratch);
    fixture_free(f);
}

TEST(marker, from_a_client_is_refused)
{
    struct fixture *f = new_fixture();
    struct kafka_batch header = {.attributes = KAFKA_BATCH_TRANSACTIONAL | KAFKA_BATCH_CONTROL};
    struct topic_produce produce = {.serial = 1};

    CHECK_EQ(fixture_send(f, produce, header, &(struct kafka_record){0}, 1).status,
             TOPIC_INVALID_BATCH);
    CHECK_EQ(send(f, -1, 1, 0).status, TOPIC_INVALID_BATCH);
    fixture_free(f);
}

TEST(marker, of_an_operator_only_aborts_an_open_transaction_of_its_epoch)
{
    struct fixture *f = new_fixture();

    CHECK_EQ(mark(f, 7, 0, false), TOPIC_TRANSACTION_ENDED);
    send(f, 7, 1, 0);
    CHECK_EQ(mark(f, 7, 0, true), TOPIC_TRANSACTION_ENDED);
    CHECK_EQ(fixture_mark(f, (struct topic_marker){7, .epoch = 3}).status,
             TOPIC_OLD_PRODUCER_EPOCH);
    CHECK_EQ(mark(f, 7, 0, false), TOPIC_OK);
    CHECK_EQ(mark(f, 7, 1, true), TOPIC_OK); /* the coordinator's comes too late */
    struct topic_reply reply = fixture_fetch(f, 0, MIB, TOPIC_READ_COMMITTED);
    CHECK_EQ(reply.offsets.stable, 2);
    CHECK_STR(reply.fetched.aborted, "\7\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0");
    fixture_free(f);
}

TEST(open, transaction_is_described_and_takes_a_repeated_batch_once)
{
    struct fixture *f = new_fixture();
    struct topic_producer_info info;

    mark(f, 6, 1, true);
    send(f, 7, 9, 0);
    struct topic_reply reply = send(f, 7, 9, 0);
    CHECK(reply.produced.is_duplicate && reply.produced.base_offset == 1);
    CHECK_EQ(topic_machine_open_serial(f->m, 7, 4), 9);
    CHECK(!topic_machine_open_serial(f->m, 7, 5) && !topic_machine_open_serial(f->m, 6, 4));
    reply = fixture_ask(f, (struct topic_request){.kind = TOPIC_PRODUCERS});
    CHECK(topic_producer_info_next(&reply.producers, &info));
    CHECK(info.id == 6 && info.last_sequence == -1 && info.open_from == -1);
    CHECK(topic_producer_info_next(&reply.producers, &info));
    CHECK(info.id == 7 && info.last_sequence == 0 && info.open_from == 1);
    fixture_free(f);
}

TEST(open, transaction_holds_retention_and_its_producer)
{
    struct fixture *f = new_fixture();

    f->settings.retention_ms = f->settings.producer_expiration_ms = MINUTE_MS;
    fixture_configure(f);
    send(f, 6, 0, 0);
    send(f, 7, 1, 0);
    fixture_run(f, 10, 10 * MINUTE_MS);
    struct topic_reply reply = fixture_describe(f);
    CHECK(reply.offsets.start == 1 && reply.offsets.stable == 1 && reply.stats.producers == 1);
    CHECK_EQ(reply.stats.holder, TOPIC_HELD_BY_TRANSACTION);

    mark(f, 7, 1, false);
    fixture_run(f, 2, MINUTE_MS);
    reply = fixture_describe(f);
    CHECK(reply.offsets.start == 3 && !reply.stats.aborted_transactions);
    fixture_free(f);
}

TEST(expiry, keeps_a_serial_for_fifteen_minutes)
{
    struct fixture *f = new_fixture();

    f->settings.producer_expiration_ms = 1000;
    fixture_configure(f);
    mark(f, 7, 1, false);
    fixture_run(f, 14, MINUTE_MS);
    fixture_restart(f);
    CHECK_EQ(send(f, 7, 1, 0).status, TOPIC_TRANSACTION_ENDED);
    fixture_run(f, 2, MINUTE_MS);
    CHECK(!fixture_describe(f).stats.producers && !fixture_stored_rows(f));
    CHECK_EQ(send(f, 7, 2, 30).status, TOPIC_OK);
    fixture_free(f);
}

TEST(limits, of_producers_refuse_no_marker)
{
    struct fixture *f = new_fixture();

    for (i64 id = 0; id < 3; id++) send(f, id, 0, 0);
    CHECK_EQ(send(f, 7, 1, 0).status, TOPIC_TOO_MANY_PRODUCERS);
    CHECK_EQ(mark(f, 7, 1, false), TOPIC_OK);
    CHECK_EQ(send(f, 7, 1, 0).status, TOPIC_TRANSACTION_ENDED);
    fixture_free(f);
}

TEST(limits, of_aborts_refuse_only_new_transactions_until_the_start_advances)
{
    struct fixture *f = new_fixture();

    send(f, 6, 1, 0);
    for (i32 n = 0; n < 2; n++) {
        CHECK_EQ(send(f, 7, 1 + (u64)n, n).status, TOPIC_OK);
        mark(f, 7, 1 + (u64)n, false);
    }
    CHECK_EQ(send(f, 7, 3, 2).status, TOPIC_TOO_MANY_ABORTS);
    CHECK_EQ(send(f, 5, 0, 0).status, TOPIC_OK);
    CHECK_EQ(send(f, 6, 1, 1).status, TOPIC_OK);
    CHECK_EQ(mark(f, 6, 1, false), TOPIC_OK);
    fixture_delete_records(f, 4); /* the second marker is still there */
    CHECK_EQ(send(f, 7, 3, 2).status, TOPIC_TOO_MANY_ABORTS);
    fixture_delete_records(f, 5);
    CHECK_EQ(send(f, 7, 3, 2).status, TOPIC_OK);
    fixture_free(f);
}

TEST(restore, of_a_transaction_that_begins_beyond_the_end_leaves_readable_rows)
{
    struct fixture *f = new_fixture();
    struct target t = target_new(f->options);

    t.f->checks.is_off = true; /* the backup is damaged */
    send(f, 7, 1, 0);
    struct buf records = back_up(f);
    put_u64(buf_bytes(&records) + records.len - sizeof(u64), 100); /* its first offset */
    CHECK(restore(&t, buf_str(&records), true));
    CHECK_EQ(mark(t.f, 7, 1, false), TOPIC_OK);
    fixture_checkpoint(t.f);
    fixture_restart(t.f);
    CHECK_EQ(fixture_describe(t.f).offsets.stable, 2);
    target_done(&t);
    fixture_free(f);
    buf_done(&records);
}

/* The body of an EXEC that appends one record. */
static struct buf exec_of(str key)
{
    struct kafka_batch_builder builder = {.header = {.producer_id = -1}};
    struct buf batch = {0}, exec = {0};

    kafka_batch_add(&builder, &(struct kafka_record){.key = key, .value = STR("v")});
    kafka_batch_finish(&builder, &batch);
    buf_append_u32(&exec, 0); /* watches */
    buf_append_u32(&exec, 1); /* commands */
    topic_command_encode(&(struct topic_command){0, key, .batch = buf_str(&batch)}, &exec);
    buf_done(&batch);
    return exec;
}

static bool exec_waits(const struct fixture *f, str key)
{
    struct buf exec = exec_of(key);
    struct entry entry = {.op = ENTRY_EXEC, .body = buf_str(&exec)};
    bool waits = machine_waits(f->m, &entry, MACHINE_ADMITS, &(u64){0});

    buf_done(&exec);
    return waits;
}

static void prepare_record(struct fixture *f, u8 id, str key)
{
    struct buf exec = exec_of(key), body = {0};
    struct txn_prepare prepare = {.id = {{id}}, .started = 1, .anchor = 2, .exec = buf_str(&exec)};

    txn_prepare_encode(&prepare, &body);
    CHECK_OK(fixture_apply(f, ENTRY_PREPARE, buf_str(&body)));
    buf_done(&exec), buf_done(&body);
}

static void commit_record(struct fixture *f, u8 id)
{
    struct buf body = {0};

    txn_put_resolve(&(struct txn_resolve){{{id}}, TXN_COMMITTED, .hlc = f->hlc}, &body);
    CHECK_OK(fixture_apply(f, ENTRY_RESOLVE, buf_str(&body)));
    buf_done(&body);
}

TEST(prepared, record_holds_back_an_exec_of_its_key_until_it_is_appended)
{
    struct fixture *f = new_fixture();

    prepare_record(f, 1, STR("k"));
    fixture_checkpoint(f);
    fixture_restart(f);
    CHECK(exec_waits(f, STR("k")) && !exec_waits(f, STR("other")));
    CHECK_EQ(fixture_describe(f).offsets.end, 0);

    commit_record(f, 1);
    CHECK(!exec_waits(f, STR("k")));
    CHECK_EQ(fixture_describe(f).offsets.end, 1);
    fixture_free(f);
}

static bool fetch_waits(const struct fixture *f, u64 offset, u64 *since)
{
    struct buf body = {0};

    topic_request_encode(&(struct topic_request){TOPIC_FETCH, .fetch = {.offset = offset}}, &body);
    struct entry entry = {.op = ENTRY_COMMAND, .body = buf_str(&body)};
    bool waits = machine_waits(f->m, &entry, MACHINE_ADMITS, since);
    buf_done(&body);
    return waits;
}

TEST(prepared, record_holds_back_only_a_barrier_that_arrives_later)
{
    struct fixture *f = new_fixture();
    u64 since = 0;

    prepare_record(f, 1, STR("earlier"));
    CHECK(fetch_waits(f, TOPIC_BARRIER_OFFSET, &since) && !fetch_waits(f, 0, &(u64){0}));
    prepare_record(f, 2, STR("later"));
    commit_record(f, 1);
    CHECK(!fetch_waits(f, TOPIC_BARRIER_OFFSET, &since));
    CHECK(fetch_waits(f, TOPIC_BARRIER_OFFSET, &(u64){0}));
    fixture_free(f);
}

TEST_MAIN(RUN(marker, is_a_control_batch_of_kafka), RUN(marker, from_a_client_is_refused),
          RUN(marker, of_an_operator_only_aborts_an_open_transaction_of_its_epoch),
          RUN(open, transaction_is_described_and_takes_a_repeated_batch_once),
          RUN(open, transaction_holds_retention_and_its_producer),
          RUN(expiry, keeps_a_serial_for_fifteen_minutes),
          RUN(limits, of_producers_refuse_no_marker),
          RUN(limits, of_aborts_refuse_only_new_transactions_until_the_start_advances),
          RUN(restore, of_a_transaction_that_begins_beyond_the_end_leaves_readable_rows),
          RUN(prepared, record_holds_back_an_exec_of_its_key_until_it_is_appended),
          RUN(prepared, record_holds_back_only_a_barrier_that_arrives_later))
