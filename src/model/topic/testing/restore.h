/* For tests only: a partition's records go through the restorer and the node's check into another
 * machine. */
#pragma once

#include "base/testing/test.h"
#include "model/topic/backup.h"
#include "model/topic/testing/fixture.h"

enum { REQUESTS_MAX = 512 };

/* Runs the requests between two flushes backwards, until all are acknowledged, and then again. */
struct target {
    struct restore_sink sink;
    struct fixture *f;
    struct restore_policy policy;
    struct buf requests[REQUESTS_MAX], reason;
    u32 count;
};

FAKE enum restore_verdict target_run(struct target *t, str request)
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

FAKE bool target_send(struct restore_sink *s, u8 db, str request)
{
    struct target *t = CONTAINER_OF(s, struct target, sink);

    CHECK(!db && t->count < REQUESTS_MAX);
    buf_append_str(&t->requests[t->count++], request);
    return true;
}

FAKE bool target_flush(struct restore_sink *s, struct buf *replies)
{
    struct target *t = CONTAINER_OF(s, struct target, sink);
    enum restore_verdict worst = RESTORE_DONE;

    CHECK(!replies);
    for (u32 round = 0; round <= t->count && worst != RESTORE_REFUSED; round++) {
        worst = RESTORE_DONE;
        for (u32 i = t->count; i-- && worst != RESTORE_REFUSED;) {
            enum restore_verdict verdict = target_run(t, buf_str(&t->requests[i]));
            if (verdict) worst = verdict;
        }
    }
    while (t->count) buf_done(&t->requests[--t->count]);
    return worst == RESTORE_DONE;
}

FAKE struct target target_new(struct topic_options options)
{
    return (struct target){.sink = {.send = target_send, .flush = target_flush, .partition = 3},
                           .f = fixture_new(2, options),
                           .policy.value_bytes_max = MIB};
}

FAKE void target_done(struct target *t)
{
    fixture_free(t->f);
    buf_done(&t->reason);
}

FAKE u64 back_up_rows(struct fixture *f, struct buf *records)
{
    struct row_table table = {f->cold.store, .keyspace = STORE_LOCAL_TABLE};
    struct row_cursor c = row_cursor_open(&table, (struct row_range){STR(""), 0, 100});
    u64 count = 0, from;

    for (bool is_told; row_cursor_next(&c); count += is_told)
        CHECK_OK(f->m->ops->backup->row(NULL, MACHINE_OWN_ROW, c.key, c.value, &from, records,
                                        &is_told));
    row_cursor_close(&c);
    return count;
}

/* As replica/part/cut.c would, with a record for each batch. */
FAKE struct buf back_up(struct fixture *f)
{
    struct buf state = {0}, records = {0};
    u64 rows, offset;

    f->m->ops->backup->begin(f->m, &state, &rows);
    f->m->ops->files->backup_head(buf_str(&state), &records, &offset);
    while (offset < fixture_describe(f).offsets.end) {
        struct topic_fetched got = fixture_fetch(f, offset, 1, TOPIC_AT_LEAST_ONE).fetched;
        backup_row_encode(&(struct backup_row){.type = TOPIC_RECORD_BATCHES, .value = got.batches},
                          &records);
        offset = got.next_offset;
    }
    CHECK_EQ(back_up_rows(f, &records), rows);
    buf_done(&state);
    return records;
}

/* Stops before the last load unless `finishes`. */
FAKE bool restore(struct target *t, str records, bool finishes)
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
    ok = (ok && finishes ? format->restore_end(restorer) : target_flush(&t->sink, NULL)) && ok;
    format->restorer_free(restorer);
    return ok;
}
