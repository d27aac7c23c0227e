/* Turns the records of backup.h into loads, and checks those in the node. A restore request is
 * `partition:u32 | load`, or DESCRIBE_ALL. */
#include "model/topic/backup.h"
#include "model/topic/topic_internal.h"

#define DESCRIBE_ALL      "?"
#define OLD_BATCHES_LEVEL 4

static bool is_head(str value)
{
    return value.len == TOPIC_HEAD_BYTES && get_u64(value.at) <= get_u64(value.at + 8);
}

static err inspect(const struct backup_row *row, str previous_key, enum backup_item *out)
{
    (void)previous_key;
    *out = BACKUP_ITEM_NONE;
    if (row->type == TOPIC_RECORD_HEAD) return is_head(row->value) ? OK : ERR_MALFORMED;
    if (row->type == TOPIC_RECORD_BATCHES)
        return topic_batches_end(row->value, 0, true) ? OK : ERR_MALFORMED;
    if (topic_key_is_of_queue(row->key))
        return topic_queue_row_is_valid(row->key, row->value) ? OK : ERR_MALFORMED;
    if (!topic_aborted_decode(row->key, row->value, &(struct aborted_range){0})) return OK;
    return topic_producer_decode(row->key, row->value, &(struct topic_producer){0});
}

/* ---- In the command line ---- */

struct restorer {
    struct restore_sink *sink;
    struct buf head, request;
    u64 end; /* of the batches so far */
};

static void *restorer_new(struct restore_sink *sink)
{
    struct restorer *r = mem_zalloc(sizeof *r);

    r->sink = sink;
    return r;
}

static struct buf *begin_load(struct restorer *r, enum topic_load_kind kind)
{
    buf_clear(&r->request);
    buf_append_u32(&r->request, r->sink->partition);
    buf_append_u8(&r->request, (u8)kind);
    return &r->request;
}

static bool send_load(struct restorer *r, str rest)
{
    buf_append_str(&r->request, rest);
    return r->sink->send(r->sink, 0, buf_str(&r->request));
}

static bool flush(struct restorer *r) { return r->sink->flush(r->sink, NULL); }

/* Such a partition gets no load. A late copy of its first load would close it for ever. */
static bool was_never_written(const struct restorer *r)
{
    return get_u64(buf_bytes(&r->head) + 8) == 0;
}

/* The queue of such a partition is at offset 0. */
static bool restore_empty_queue(struct restorer *r, str key)
{
    begin_load(r, TOPIC_LOAD_EMPTY_QUEUE);
    return key.at[0] == TOPIC_QUEUE_ROW && send_load(r, str_from(key.at + 1, key.len - 1));
}

static struct buf *begin_row(struct restorer *r, str key)
{
    buf_append_u32(begin_load(r, TOPIC_LOAD_PRODUCER), (u32)key.len);
    buf_append_str(&r->request, key);
    return &r->request;
}

static bool restore_queue(struct restorer *r, const struct backup_row *row)
{
    bool ok = true;

    for (u32 i = 0; ok && topic_queue_row_piece(row->value, i, begin_row(r, row->key)); i++)
        ok = send_load(r, STR("")) && flush(r);
    return ok;
}

static bool restore(void *restorer, const struct backup_row *row)
{
    struct restorer *r = restorer;

    if ((row->type == TOPIC_RECORD_HEAD) != (r->head.len == 0)) return false;
    if (row->type == TOPIC_RECORD_HEAD) {
        buf_append_str(&r->head, row->value);
        begin_load(r, TOPIC_LOAD_BEGIN);
        return was_never_written(r) || (send_load(r, STR("")) && flush(r));
    }
    if (row->type == TOPIC_RECORD_PRODUCER) {
        if (was_never_written(r)) return restore_empty_queue(r, row->key);
        if (row->key.at[0] == TOPIC_QUEUE_ROW) return restore_queue(r, row);
        begin_row(r, row->key);
        return send_load(r, row->value);
    }
    buf_append_u64(begin_load(r, TOPIC_LOAD_BATCHES), r->end);
    r->end = topic_batches_end(row->value, r->end, false);
    return r->end && send_load(r, row->value);
}

static bool restore_end(void *restorer)
{
    struct restorer *r = restorer;

    if (!flush(r)) return false;
    begin_load(r, TOPIC_LOAD_FINISH);
    return was_never_written(r) || (send_load(r, buf_str(&r->head)) && flush(r));
}

static void restorer_free(void *restorer)
{
    struct restorer *r = restorer;

    buf_done(&r->head);
    buf_done(&r->request);
    mem_free(r);
}

/* Even a topic without records has an id and offsets, so a restore has to replace the topic. */
static bool has_keys(struct restore_sink *sink, bool *out)
{
    (void)sink;
    *out = true;
    return true;
}

static bool has_live_keys(struct restore_sink *sink, bool *out)
{
    struct buf replies = {0};
    struct topic_reply reply;
    bool ok = sink->send(sink, 0, STR(DESCRIBE_ALL)) && sink->flush(sink, &replies);

    *out = false;
    for (struct reader r = reader_of(buf_str(&replies)); !r.bad && reader_left(&r);)
        *out |= topic_reply_decode(reader_str(&r, reader_u32(&r)), &reply) ||
                reply.offsets.start < reply.offsets.end;
    buf_done(&replies);
    return ok;
}

/* ---- In the node ---- */

/* The machine checks the rest. */
static bool has_valid_batches(str load)
{
    struct reader r = reader_of(load);

    u8 kind = reader_u8(&r);
    if (kind != TOPIC_LOAD_BATCHES) return kind != TOPIC_LOAD_OLD_BATCHES;
    u64 previous_end = reader_u64(&r);
    return topic_batches_end(reader_str(&r, reader_left(&r)), previous_end, true);
}

static bool decode(u8 db, str request, const struct restore_policy *policy,
                   struct restore_entry *out, struct buf *reason)
{
    struct reader r = reader_of(request);

    out->op = ENTRY_COMMAND;
    out->is_write = !str_equal(request, STR(DESCRIBE_ALL));
    if (!out->is_write) {
        out->place = RESTORE_AT_ALL;
        topic_request_encode(&(struct topic_request){.kind = TOPIC_DESCRIBE}, &out->body);
        return restore_policy_allows_all(policy, reason);
    }
    out->partition = reader_u32(&r);
    str load = reader_str(&r, reader_left(&r));
    if (db || !load.len || !has_valid_batches(load)) {
        buf_append_text(reason, "the request is not part of the restore of a topic");
        return false;
    }
    if (!restore_policy_allows_all(policy, reason)) return false;
    if (load.len > policy->value_bytes_max + MIB) {
        buf_append_text(reason, "TOOBIG a batch is over the limit (--value-max)");
        return false;
    }
    out->place = RESTORE_AT_NUMBER;
    topic_request_encode(&(struct topic_request){.kind = TOPIC_LOAD, .load = load}, &out->body);
    if (load.at[0] == TOPIC_LOAD_BATCHES && policy->level >= OLD_BATCHES_LEVEL)
        buf_bytes(&out->body)[out->body.len - load.len] = TOPIC_LOAD_OLD_BATCHES;
    return true;
}

static void for_span(str body, const struct span *span, struct buf *out)
{
    (void)span; /* a topic's partitions never split */
    buf_append_str(out, body);
}

static enum restore_verdict judge(str request, str bytes, struct buf *reason)
{
    struct topic_reply reply;

    (void)request;
    u8 status = topic_reply_decode(bytes, &reply) ? TOPIC_MALFORMED : reply.status;
    if (!status) return RESTORE_DONE;
    buf_append_text(reason, topic_status_text(status));
    return status == TOPIC_OUT_OF_SEQUENCE ? RESTORE_RETRY : RESTORE_REFUSED;
}

static const struct restore_model model = {.name = "topic",
                                           .has_keys = has_keys,
                                           .has_live_keys = has_live_keys,
                                           .decode = decode,
                                           .for_span = for_span,
                                           .judge = judge};

const struct backup_format topic_backup_format = {
    .types = BIT(TOPIC_RECORD_HEAD) | BIT(TOPIC_RECORD_BATCHES) | BIT(TOPIC_RECORD_PRODUCER),
    .inspect = inspect,
    .model = &model,
    .restorer_new = restorer_new,
    .restore = restore,
    .restore_end = restore_end,
    .restorer_free = restorer_free,
};
