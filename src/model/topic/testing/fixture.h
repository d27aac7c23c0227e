/* For tests only: a topic's machine on a disk that loses what is not synced, driven as a partition
 * would drive it. The fixture keeps the entries since the last checkpoint, and a restart applies
 * them again. A reply is valid until the next request. */
#pragma once

#define FAKE_FILES_MAX 2048 /* each pass of a compaction makes a file */

#include "model/topic/machine.h"
#include "replica/machine/files.h"
#include "replica/machine/machine.h"
#include "replica/machine/testing/checks.h"
#include "storage/segments/testing/segments_rig.h"
#include "storage/store/testing/cold_store.h"
#include "wire/kafka/batch.h"

#define FIXTURE_BEGINS_MS ((u64)1700000000000)

struct logged_entry {
    struct entry entry;
    struct buf body, reply;
};

struct fixture {
    struct segments_rig *rig;
    struct cold_store cold;
    struct machine *m;
    u8 apply_ver;
    u64 blocking_reads; /* of single rows, while entries were applied */
    struct machine_checks checks;
    struct topic_options options;
    struct topic_settings settings;
    u64 now_ms, hlc, term;
    u64 turn_at_us; /* that the machine asked for; 0: none */

    struct buf state; /* of the last checkpoint */
    struct logged_entry *log;
    u32 log_count, log_cap;

    struct buf body, reply;
};

FAKE void fixture_configure(struct fixture *f)
{
    bool is_topic = topic_machine_configure(f->m, &f->settings);

    assert(is_topic);
    f->turn_at_us = 1;
}

FAKE void fixture_start(struct fixture *f)
{
    f->m = topic_machine_new(f->cold.store, &f->options);
    f->m->ops->files->attach(f->m, f->rig->segments);
    err e = f->m->ops->state_decode(f->m, buf_str(&f->state));
    assert(!e);
}

FAKE struct fixture *fixture_new(u64 seed, struct topic_options options)
{
    struct fixture *f = mem_zalloc(sizeof *f);

    f->rig = segments_rig_new(seed, NULL);
    f->cold = cold_store_new();
    f->options = options;
    f->settings = TOPIC_SETTINGS_DEFAULT;
    f->now_ms = FIXTURE_BEGINS_MS;
    f->term = 1;
    fixture_start(f);
    fixture_configure(f);
    return f;
}

FAKE void fixture_clear_log(struct fixture *f)
{
    for (; f->log_count; f->log_count--) {
        buf_done(&f->log[f->log_count - 1].body);
        buf_done(&f->log[f->log_count - 1].reply);
    }
}

FAKE void fixture_free(struct fixture *f)
{
    segments_rig_free(f->rig);
    f->m->ops->free(f->m);
    fixture_clear_log(f);
    mem_free(f->log);
    cold_store_free(&f->cold);
    buf_done(&f->state);
    buf_done(&f->body);
    buf_done(&f->reply);
    mem_free(f);
}

/* ---- Requests ---- */

FAKE err fixture_apply(struct fixture *f, u8 op, str body)
{
    struct logged_entry logged = {0};

    f->hlc = u64_max(f->hlc + 1, hlc_from_us(f->now_ms * 1000));
    buf_append_str(&logged.body, body);
    logged.entry = (struct entry){.apply_ver = f->apply_ver,
                                  .op = op,
                                  .hlc = f->hlc,
                                  .term = f->term,
                                  .body = buf_str(&logged.body)};
    while (f->m->ops->requests.fetch(f->m, &logged.entry)) cold_store_fetch(&f->cold);
    u64 reads = store_stats(f->cold.store)->kvs_reads;
    err e = f->m->ops->apply(f->m, &logged.entry, f->hlc, &logged.reply);
    f->blocking_reads += store_stats(f->cold.store)->kvs_reads - reads;
    buf_clear(&f->reply);
    buf_append_str(&f->reply, buf_str(&logged.reply));
    f->log = mem_grow(f->log, f->log_count, &f->log_cap, sizeof *f->log);
    f->log[f->log_count++] = logged;
    f->turn_at_us = 1;
    machine_check_entry(f->m, &f->checks);
    return e;
}

FAKE void fixture_read(struct fixture *f, str body)
{
    struct entry entry = {.op = ENTRY_COMMAND, .body = body};
    bool need_tick;

    buf_clear(&f->reply);
    for (u32 tries = 0;; tries++) {
        err e = f->m->ops->read(f->m, &entry, f->now_ms * 1000, 0, &f->reply, &need_tick);
        if (!e) return;
        assert(e == ERR_WOULD_BLOCK && !f->reply.len && tries < 1000);
        e = segments_rig_turn(f->rig);
        assert(!e);
        segments_rig_run_job(f->rig);
    }
}

FAKE struct topic_reply fixture_ask(struct fixture *f, struct topic_request request)
{
    struct topic_reply reply;
    err e = OK;

    buf_clear(&f->body);
    topic_request_encode(&request, &f->body);
    if (topic_kind_is_write(request.kind))
        e = fixture_apply(f, ENTRY_COMMAND, buf_str(&f->body));
    else
        fixture_read(f, buf_str(&f->body));
    if (!e) e = topic_reply_decode(buf_str(&f->reply), &reply);
    assert(!e);
    assert(reply.kind == request.kind ||
           (reply.kind == TOPIC_PRODUCE && request.kind == TOPIC_PRODUCE_IN_TRANSACTION));
    return reply;
}

/* The records get their offsets here, and `produce` gets its batch and its timestamp. */
FAKE struct topic_reply fixture_send(struct fixture *f, struct topic_produce produce,
                                     struct kafka_batch header, const struct kafka_record *records,
                                     u32 count)
{
    struct kafka_batch_builder builder = {.header = header};
    u8 kind = produce.serial ? TOPIC_PRODUCE_IN_TRANSACTION : TOPIC_PRODUCE;
    struct buf batch = {0};

    produce.max_timestamp = -1;
    for (u32 i = 0; i < count; i++) {
        struct kafka_record record = records[i];
        record.offset = i;
        kafka_batch_add(&builder, &record);
        if (record.timestamp > produce.max_timestamp) produce.max_timestamp = record.timestamp;
    }
    kafka_batch_finish(&builder, &batch);
    produce.batch = buf_str(&batch);
    struct topic_reply reply = fixture_ask(f, (struct topic_request){kind, .produce = produce});
    buf_done(&batch);
    return reply;
}

FAKE struct topic_reply fixture_produce(struct fixture *f, struct kafka_batch header,
                                        const struct kafka_record *records, u32 count,
                                        bool log_append_time)
{
    return fixture_send(f, (struct topic_produce){.log_append_time = log_append_time}, header,
                        records, count);
}

FAKE struct topic_reply fixture_mark(struct fixture *f, struct topic_marker marker)
{
    return fixture_ask(f, (struct topic_request){TOPIC_MARKER, .marker = marker});
}

FAKE struct topic_reply fixture_fetch(struct fixture *f, u64 offset, u32 bytes_max, u8 flags)
{
    return fixture_ask(f, (struct topic_request){.kind = TOPIC_FETCH,
                                                 .fetch = {offset, bytes_max, .flags = flags}});
}

FAKE struct topic_position fixture_list_offset(struct fixture *f, i64 timestamp)
{
    struct topic_request request = {.kind = TOPIC_LIST_OFFSET, .list_offset = {timestamp, false}};

    return fixture_ask(f, request).position;
}

FAKE struct topic_reply fixture_delete_records(struct fixture *f, u64 before)
{
    return fixture_ask(
        f, (struct topic_request){.kind = TOPIC_DELETE_RECORDS, .delete_before = before});
}

FAKE struct topic_reply fixture_describe(struct fixture *f)
{
    return fixture_ask(f, (struct topic_request){.kind = TOPIC_DESCRIBE});
}

/* ---- Upkeep ---- */

/* The leader's look. Returns whether it logged an entry, which it does exactly if one was due. */
FAKE bool fixture_maintain(struct fixture *f)
{
    const struct machine_ops *ops = f->m->ops;
    struct machine_look look = {.now_us = f->now_ms * 1000};
    bool is_due = ops->maintenance->is_possible(f->m) &&
                  ops->maintenance->due_us(f->m) <= look.now_us;

    buf_clear(&f->body);
    ops->maintenance->find(f->m, &look, &f->body);
    assert(is_due == (f->body.len > 0));
    err e = is_due ? fixture_apply(f, ENTRY_TICK, buf_str(&f->body)) : OK;
    assert(!e);
    return is_due;
}

/* The machine gets a turn only after an entry or at the time that it has named. */
FAKE void fixture_turn(struct fixture *f)
{
    if (f->turn_at_us && f->turn_at_us <= f->now_ms * 1000)
        f->turn_at_us = f->m->ops->files->turn(f->m, f->now_ms * 1000);
    while (cold_store_fetch(&f->cold))
        f->turn_at_us = f->m->ops->files->turn(f->m, f->now_ms * 1000);
    err e = segments_rig_turn(f->rig);
    assert(!e);
}

FAKE void fixture_count_row(void *count, str key, str value)
{
    (void)key, (void)value;
    ++*(u32 *)count;
}

/* As of the last checkpoint. */
FAKE u32 fixture_stored_rows(struct fixture *f)
{
    u32 count = 0;
    err e = store_local_each(f->cold.store, STORE_LOCAL_MACHINE, fixture_count_row, &count);

    assert(!e);
    return count;
}

FAKE void fixture_checkpoint(struct fixture *f)
{
    buf_clear(&f->state);
    f->m->ops->state_encode(f->m, &f->state);
    cold_store_checkpoint(&f->cold, OK);
    err e = segments_rig_checkpoint(f->rig);
    assert(!e);
    fixture_clear_log(f);
}

FAKE void fixture_fail_checkpoint(struct fixture *f)
{
    cold_store_checkpoint(&f->cold, ERR_NO_SPACE);
}

/* Lets time pass, in steps, with all that a leader does meanwhile. */
FAKE void fixture_run(struct fixture *f, u32 steps, u64 step_ms)
{
    for (u32 i = 0; i < steps; i++) {
        f->now_ms += step_ms;
        fixture_maintain(f);
        fixture_checkpoint(f);
        fixture_turn(f);
        err e = segments_rig_settle(f->rig);
        assert(!e);
    }
}

FAKE u64 fixture_digest(struct fixture *f)
{
    u64 digest;
    err e = f->m->ops->digest(f->m, &digest);

    assert(!e);
    return digest;
}

/* A power cut. The log is applied without settings, and must give the same replies and state. */
FAKE void fixture_restart(struct fixture *f)
{
    u64 digest = fixture_digest(f);

    segments_rig_restart(f->rig, FAKE_TEAR);
    f->m->ops->free(f->m);
    cold_store_restart(&f->cold);
    fixture_start(f);
    for (u32 i = 0; i < f->log_count; i++) {
        buf_clear(&f->reply);
        err e = f->m->ops->apply(f->m, &f->log[i].entry, f->log[i].entry.hlc, &f->reply);
        assert(!e && str_equal(buf_str(&f->reply), buf_str(&f->log[i].reply)));
    }
    assert(fixture_digest(f) == digest);
    fixture_configure(f);
}
