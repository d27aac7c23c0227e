/* The rows of transactions go through the restorer and the node's check into a machine. */
#include "model/coordinator/backup.h"

#include "base/testing/test.h"
#include "model/coordinator/testing/transactions.h"

struct target {
    struct restore_sink sink;
    struct fixture *f;
};

/* Each request runs twice. */
static bool send(struct restore_sink *s, u8 db, str request)
{
    const struct restore_model *model = coordinator_backup_format.model;
    struct fixture *f = CONTAINER_OF(s, struct target, sink)->f;
    struct restore_entry entry = {0};
    struct buf reason = {0};

    CHECK(model->decode(db, request, &(struct restore_policy){.map_epoch = 9}, &entry, &reason));
    for (u32 i = 0; i < 2; i++) {
        CHECK_OK(fixture_apply(f, entry.op, buf_str(&entry.body)));
        CHECK_EQ(model->judge(request, buf_str(&f->bytes), &reason), RESTORE_DONE);
    }
    buf_done(&entry.body);
    return true;
}

static bool flush(struct restore_sink *s, struct buf *replies)
{
    (void)s, (void)replies;
    return true;
}

static struct buf back_up(struct fixture *f)
{
    struct coordinator *c = CONTAINER_OF(f->m, struct coordinator, base);
    struct row_cursor rows = row_cursor_open(&c->table, (struct row_range){STR("q"), 0, 100});
    struct buf records = {0};
    u64 from;
    bool told;

    while (row_cursor_next(&rows))
        CHECK_OK(coordinator_backup_row(NULL, 1, rows.key, rows.value, &from, &records, &told));
    row_cursor_close(&rows);
    return records;
}

/* Restores with the topic of that number. Frees the records. */
static void restore(struct fixture *f, struct buf *records, u32 topic)
{
    const struct backup_format *format = &coordinator_backup_format;
    struct target t = {{send, flush, .topic_ids = str_from(f->topics[topic].id, 16)}, f};
    void *restorer = format->restorer_new(&t.sink);
    enum backup_item item;

    for (struct reader r = reader_of(buf_str(records)); reader_left(&r);) {
        struct backup_row row = {.type = reader_u8(&r)};
        reader_str(&r, 9);
        u32 key_len = reader_u32(&r), value_len = reader_u32(&r);
        row.key = reader_str(&r, key_len);
        row.value = reader_str(&r, value_len);
        CHECK_OK(format->inspect(&row, STR(""), &item));
        CHECK(format->restore(restorer, &row));
    }
    CHECK(format->restore_end(restorer));
    format->restorer_free(restorer);
    buf_done(records);
}

/* A transaction with partition 0 and the offset 5. */
static struct producer begun(struct fixture *f)
{
    struct producer p = started(f, true);

    enlist(f, &p, 0);
    enlist_group(f, &p);
    CHECK_EQ(stage(f, &p, 5), COORDINATOR_OK);
    return p;
}

TEST(restore, lets_the_producer_commit_its_open_transaction)
{
    struct fixture *source = fixture_new(), *f = fixture_new();
    struct producer p = begun(source);
    struct buf records = back_up(source);

    f->now_us += 10 * TRANSACTION_MS * MICROS_MS;
    restore(f, &records, 0);
    fixture_pass(f, TRANSACTION_MS - 1); /* its time has begun again */
    CHECK(unstable(f) == BIT(0) && committed(f) == -1);
    CHECK(described(f).serial == p.serial && described(f).map_epoch == 9);
    CHECK_EQ(end_transaction(f, &p, true), COORDINATOR_OK);
    end_staged(f, &p, true);
    CHECK_EQ(committed(f), 5);
    fixture_free(source);
    fixture_free(f);
}

TEST(restore, leaves_out_the_staged_offsets_of_other_topics)
{
    struct fixture *source = fixture_new(), *f = fixture_new();

    begun(source);
    struct buf records = back_up(source);
    restore(f, &records, 1);
    CHECK_EQ(unstable(f), 0);
    CHECK_EQ(described(f).state, TRANSACTION_ONGOING);
    fixture_free(source);
    fixture_free(f);
}

TEST(restore, applies_a_marker_that_has_come_before_the_offsets)
{
    for (u32 commits = 0; commits < 2; commits++) {
        struct fixture *source = fixture_new(), *f = fixture_new();
        struct producer p = begun(source);

        end_transaction(source, &p, commits);
        struct buf records = back_up(source);
        end_staged(f, &p, commits);
        restore(f, &records, 0);
        CHECK_EQ(committed(f), commits ? 5 : -1);
        CHECK_EQ(unstable(f), 0);
        fixture_free(source);
        fixture_free(f);
    }
}

TEST(restore, ends_a_transaction_under_another_id_if_its_id_has_gone_on)
{
    for (u32 is_decided = 0; is_decided < 2; is_decided++) {
        struct fixture *f = fixture_new();
        struct producer p = begun(f), old = p;
        struct transaction t;

        if (is_decided) end_transaction(f, &p, true);
        struct buf records = back_up(f);
        if (!is_decided) end_transaction(f, &p, true);
        end_staged(f, &p, true);
        complete(f, p.serial);
        CHECK_EQ(enlist(f, &p, 1), COORDINATOR_OK);

        restore(f, &records, 0);
        CHECK(described(f).state == TRANSACTION_ONGOING && described(f).serial == p.serial);
        CHECK_EQ(list_transactions(f, TRANSACTION_ONLY_UNFINISHED), 2);
        CHECK(transaction_next(&f->reply.body, &t));
        CHECK(t.serial == old.serial && t.writer.id == old.is.id);
        CHECK_EQ(bits_of(t.partitions), BIT(0));
        CHECK_EQ(t.state, is_decided ? TRANSACTION_COMMITTING : TRANSACTION_ABORTING);
        fixture_free(f);
    }
}

TEST(restore, of_a_newer_backup_raises_the_epoch)
{
    struct fixture *source = fixture_new(), *f = fixture_new();
    struct producer p = begun(source), old = p;
    struct buf older = back_up(source);

    end_transaction(source, &p, true);
    end_staged(source, &p, true);
    complete(source, p.serial);
    struct buf newer = back_up(source);
    restore(f, &older, 0);
    restore(f, &newer, 0);
    CHECK(p.is.epoch > old.is.epoch && described(f).producer.epoch == p.is.epoch);
    CHECK_EQ(described(f).state, TRANSACTION_COMMITTED);
    fixture_free(source);
    fixture_free(f);
}

TEST(restore, repeats_the_markers_of_a_transaction_that_was_decided_since)
{
    struct fixture *f = fixture_new();
    struct producer p = begun(f);
    struct buf records = back_up(f);
    struct transaction t;

    end_transaction(f, &p, true);
    restore(f, &records, 0);
    complete(f, p.serial);
    CHECK_EQ(list_transactions(f, TRANSACTION_ONLY_UNFINISHED), 1);
    CHECK(transaction_next(&f->reply.body, &t));
    CHECK(t.serial == p.serial && t.state == TRANSACTION_COMMITTING);
    fixture_free(f);
}

TEST_MAIN(RUN(restore, of_a_newer_backup_raises_the_epoch),
          RUN(restore, repeats_the_markers_of_a_transaction_that_was_decided_since),
          RUN(restore, lets_the_producer_commit_its_open_transaction),
          RUN(restore, leaves_out_the_staged_offsets_of_other_topics),
          RUN(restore, applies_a_marker_that_has_come_before_the_offsets),
          RUN(restore, ends_a_transaction_under_another_id_if_its_id_has_gone_on))
