/* A partition's records go through the restorer and the node's check into another machine. */
#include "model/topic/backup.h"

#include "base/testing/test.h"
#include "model/topic/testing/fixture.h"

enum { REQUESTS_MAX = 64 };

/* Runs the requests between two flushes backwards, until all are acknowledged, and then again. */
struct target {
    struct restore_sink sink;
    struct fixture *f;
    struct restore_policy policy;
    struct buf requests[REQUESTS_MAX], reason;
    u32 count;
};

static enum restore_verdict run(struct target *t, str request)
{
    const struct restore_model *model = topic_backup_format.model;
    struct restore_entry entry = {0};

    buf_clear(&t->reason);
    if (!model->decode(0, request, &t->policy, &entry, &t->reason)) return RESTORE_REFUSED;
    CHECK(entry.place == RESTORE_AT_NUMBER && entry.partition == t->sink.partition);
    CHECK_OK(fixture_apply(t->f, entry.op, buf_str(&entry.body)));
    buf_done(&entry.body);
    return model->judge(request, buf_str(&t->f->reply), &t->reason);
}

static bool send(struct restore_sink *s, u8 db, str request)
{
    struct target *t = CONTAINER_OF(s, struct target, sink);

    CHECK(!db && t->count < REQUESTS_MAX);
    buf_append_str(&t->requests[t->count++], request);
    return true;
}

static bool flush(struct restore_sink *s, struct buf *replies)
{
    struct target *t = CONTAINER_OF(s, struct target, sink);
    enum restore_verdict worst = RESTORE_DONE;

    CHECK(!replies);
    for (u32 round = 0; round <= t->count && worst != RESTORE_REFUSED; round++) {
        worst = RESTORE_DONE;
        for (u32 i = t->count; i-- && worst != RESTORE_REFUSED;) {
            enum restore_verdict verdict = run(t, buf_str(&t->requests[i]));
            if (verdict) worst = verdict;
        }
    }
    while (t->count) buf_done(&t->requests[--t->count]);
    return worst == RESTORE_DONE;
}

static struct target target_new(void)
{
    return (struct target){.sink = {.send = send, .flush = flush, .partition = 3},
                           .f = fixture_new(2, (struct topic_options){0}),
                           .policy.value_bytes_max = MIB};
}

static void target_done(struct target *t)
{
    fixture_free(t->f);
    buf_done(&t->reason);
}

static void add_producer(void *context, str key, str value)
{
    backup_row_encode(
        &(struct backup_row){.type = TOPIC_RECORD_PRODUCER, .key = key, .value = value}, context);
}

/* As replica/part/cut.c would, with a record for each batch. */
static struct buf back_up(struct fixture *f)
{
    struct buf state = {0}, records = {0};
    u64 rows, offset;

    f->m->ops->backup_begin(f->m, &state, &rows);
    f->m->ops->files->backup_head(buf_str(&state), &records, &offset);
    while (offset < fixture_describe(f).offsets.end) {
        struct topic_fetched got = fixture_fetch(f, offset, 1, TOPIC_AT_LEAST_ONE).fetched;
        backup_row_encode(&(struct backup_row){.type = TOPIC_RECORD_BATCHES, .value = got.batches},
                          &records);
        offset = got.next_offset;
    }
    f->m->ops->rows(f->m, MACHINE_ROWS_ALL, add_producer, &records);
    buf_done(&state);
    return records;
}

/* Stops before the last load unless `finishes`. */
static bool restore(struct target *t, str records, bool finishes)
{
    const struct backup_format *format = &topic_backup_format;
    void *restorer = format->restorer_new(&t->sink);
    enum backup_item item;
    bool ok = true;

    for (struct reader r = reader_of(records); ok && reader_left(&r);) {
        struct backup_row row = {.type = reader_u8(&r)};
        reader_str(&r, 9);
        u32 key_len = reader_u32(&r), value_len = reader_u32(&r);
        row.key = reader_str(&r, key_len);
        row.value = reader_str(&r, value_len);
        ok = !format->inspect(&row, STR(""), &item) && format->restore(restorer, &row);
    }
    ok = (ok && finishes ? format->restore_end(restorer) : flush(&t->sink, NULL)) && ok;
    format->restorer_free(restorer);
    return ok;
}

/* Batch `n` of producer 7, with two records. */
static struct topic_reply produce(struct fixture *f, i32 n)
{
    struct kafka_record record = {.timestamp = (i64)FIXTURE_BEGINS_MS + n, .value = STR("value")};
    struct kafka_batch header = {.producer_id = 7, .base_sequence = 2 * n};

    return fixture_produce(f, header, (struct kafka_record[]){record, record}, 2, false);
}

/* Ten batches of term 9; the start offset lies inside the second one. */
static struct buf sample_backup(void)
{
    struct fixture *f = fixture_new(1, (struct topic_options){0});

    f->term = 9;
    for (i32 n = 0; n < 10; n++) CHECK_EQ(produce(f, n).status, TOPIC_OK);
    fixture_delete_records(f, 3);
    struct buf records = back_up(f);
    fixture_free(f);
    return records;
}

TEST(backup, a_restore_keeps_offsets_and_producers_and_resets_epochs)
{
    struct buf records = sample_backup();
    struct target t = target_new();
    struct kafka_batch batch;

    CHECK(restore(&t, buf_str(&records), true));
    fixture_checkpoint(t.f);
    fixture_restart(t.f);
    struct topic_reply reply = fixture_fetch(t.f, 3, MIB, 0);
    CHECK(reply.offsets.start == 3 && reply.offsets.end == 20);
    for (i64 offset = 2; offset < 20; offset += 2) {
        CHECK_OK(kafka_batch_next(&reply.fetched.batches, &batch));
        CHECK(batch.base_offset == offset && batch.leader_epoch == 1);
        CHECK(kafka_batch_crc_is_valid(&batch));
    }
    reply = produce(t.f, 8);
    CHECK(reply.produced.is_duplicate && reply.produced.base_offset == 16);
    CHECK_EQ(produce(t.f, 10).produced.base_offset, 20);
    target_done(&t);
    buf_done(&records);
}

TEST(backup, a_partition_without_records_keeps_its_offsets)
{
    for (i32 batches = 0; batches < 2; batches++) {
        struct fixture *f = fixture_new(1, (struct topic_options){0});
        struct target t = target_new();
        if (batches) produce(f, 0);
        fixture_delete_records(f, TOPIC_END_OFFSET);
        struct buf records = back_up(f);

        CHECK(restore(&t, buf_str(&records), true));
        CHECK_EQ(fixture_describe(t.f).offsets.start, 2 * batches);
        CHECK_EQ(produce(t.f, batches).produced.base_offset, 2 * batches);
        target_done(&t);
        fixture_free(f);
        buf_done(&records);
    }
}

TEST(backup, an_unfinished_restore_refuses_clients)
{
    struct buf records = sample_backup();
    struct target t = target_new();

    CHECK(restore(&t, buf_str(&records), false));
    fixture_restart(t.f);
    CHECK_EQ(produce(t.f, 10).status, TOPIC_RESTORING);
    CHECK_EQ(fixture_fetch(t.f, 3, MIB, 0).status, TOPIC_RESTORING);
    target_done(&t);
    buf_done(&records);
}

TEST(backup, retention_and_compaction_wait_for_the_last_load)
{
    struct buf records = sample_backup();
    struct target t = target_new();

    t.f->settings.compacts = true;
    t.f->settings.retention_ms = t.f->settings.segment_ms = 1000;
    fixture_configure(t.f);
    CHECK(restore(&t, buf_str(&records), false));
    fixture_run(t.f, 5, 60000);
    fixture_restart(t.f); /* from a checkpoint */
    fixture_run(t.f, 5, 60000);
    struct topic_reply reply = fixture_describe(t.f);
    CHECK(reply.offsets.start == 0 && reply.stats.cleaned_to == 0);

    CHECK(restore(&t, buf_str(&records), true));
    CHECK_EQ(fixture_describe(t.f).offsets.start, 3);
    fixture_run(t.f, 1, 1000);
    CHECK_EQ(fixture_describe(t.f).offsets.start, 20);
    target_done(&t);
    buf_done(&records);
}

TEST(backup, a_partition_that_clients_have_written_refuses_a_restore)
{
    struct buf records = sample_backup();
    struct target t = target_new();

    produce(t.f, 0);
    CHECK(!restore(&t, buf_str(&records), true));
    CHECK_EQ(produce(t.f, 1).produced.base_offset, 2);
    target_done(&t);
    buf_done(&records);
}

TEST(backup, a_restricted_user_and_a_damaged_batch_are_refused)
{
    struct buf records = sample_backup();
    struct target t = target_new();

    t.policy.rights = STR("~some*");
    CHECK(!restore(&t, buf_str(&records), true));
    CHECK_EQ(t.f->log_count, 0);
    t.policy.rights = STR("");
    buf_bytes(&records)[130] ^= 1; /* in the first batch's records */
    CHECK(!restore(&t, buf_str(&records), true));
    CHECK_EQ(fixture_describe(t.f).offsets.end, 0);
    target_done(&t);
    buf_done(&records);
}

TEST_MAIN(RUN(backup, a_restore_keeps_offsets_and_producers_and_resets_epochs),
          RUN(backup, a_partition_without_records_keeps_its_offsets),
          RUN(backup, an_unfinished_restore_refuses_clients),
          RUN(backup, retention_and_compaction_wait_for_the_last_load),
          RUN(backup, a_partition_that_clients_have_written_refuses_a_restore),
          RUN(backup, a_restricted_user_and_a_damaged_batch_are_refused))
