/* Backups of a partition, and their restore. */
#include "model/topic/testing/restore.h"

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
    struct target t = target_new((struct topic_options){0});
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
        struct target t = target_new((struct topic_options){0});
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
    struct target t = target_new((struct topic_options){0});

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
    struct target t = target_new((struct topic_options){0});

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
    struct target t = target_new((struct topic_options){0});

    produce(t.f, 0);
    CHECK(!restore(&t, buf_str(&records), true));
    CHECK_EQ(produce(t.f, 1).produced.base_offset, 2);
    target_done(&t);
    buf_done(&records);
}

TEST(backup, a_restricted_user_and_a_damaged_batch_are_refused)
{
    struct buf records = sample_backup();
    struct target t = target_new((struct topic_options){0});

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
