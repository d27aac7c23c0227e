#include "model/bucket/backup.h"

#include "model/bucket/bucket_internal.h"

static bool is_part_list(str value)
{
    struct reader r = reader_of(value);
    struct part_record part;

    while (part_record_next(&r, &part)) continue;
    return value.len && !r.bad;
}

/* Of a row that a restore may write. */
static bool is_valid_row(u64 table, str key, str value)
{
    static const size_t suffix_bytes[BUCKET_TABLES] = {
        [BUCKET_BLOBS] = 17, [BUCKET_UPLOAD_PARTS] = 19, [BUCKET_UPLOADS] = 17};
    struct object_record object;
    struct blob_record blob;
    struct object_id id;
    str name = bucket_key_name(key, &id);

    if (table == BUCKET_CONFIGS) return key.len == 2 && !name.len;
    if (table >= BUCKET_GARBAGE || !bucket_is_object_name(name)) return false;
    if (key.len != name.len + suffix_bytes[table]) return false;
    if (table == BUCKET_BLOBS || table == BUCKET_BODIES)
        return blob_record_decode(value, &blob) && blob.is_inline;
    if (table == BUCKET_PART_LISTS || table == BUCKET_UPLOAD_PARTS) return is_part_list(value);
    return object_record_decode(value, &object);
}

/* ---- In the replicas ---- */

/* A bucket never flushes a database, so their ids in the store stay consecutive. */
err bucket_backup_row(const struct machine_backup *b, u32 keyspace, str key, str value, u64 *from,
                      struct buf *out, bool *told)
{
    struct backup_row row = {.type = BUCKET_RECORD_ROW, .key = key};
    struct buf garbage = {0};
    struct kv_row stored;
    bool is_garbage = false;

    *from = 0;
    *told = kv_backup_db(b->state, keyspace, key, &row.db);
    if (!*told) return OK;
    if (!head_decode(value, &stored)) return ERR_CORRUPT;
    err e = row.db != BUCKET_BLOBS ? OK
                                   : store_snapshot_get(b->snapshot, keyspace + BUCKET_GARBAGE, key,
                                                        &garbage, &is_garbage);
    buf_done(&garbage);
    if (is_garbage) row.db = BUCKET_GARBAGE;
    if (row.db != BUCKET_GARBAGE) row.value = stored.value;
    if (!e) backup_row_encode(&row, out);
    return e;
}

enum bucket_status bucket_restore_row(struct bucket_call *call)
{
    const struct bucket_request *r = call->request;

    if (!is_valid_row(r->number, r->name, r->record)) return BUCKET_MALFORMED;
    bucket_row_put(call, (enum bucket_table)r->number, r->name, r->record);
    return BUCKET_OK;
}

/* ---- In the node ---- */

static bool is_read(u8 op) { return op == BUCKET_LIST || op == BUCKET_GET_BLOB; }

/* One object is restored by the requests of an upload. */
static bool is_write(u8 op)
{
    return op == BUCKET_RESTORE_ROW || op == BUCKET_PUT || op == BUCKET_CREATE_UPLOAD ||
           op == BUCKET_PUT_PART || op == BUCKET_COMPLETE || op == BUCKET_ABORT;
}

static bool decode(u8 db, str bytes, const struct restore_policy *policy, struct restore_entry *out,
                   struct buf *reason)
{
    struct bucket_request r;

    (void)db;
    if (policy->lacks_keys) {
        buf_append_text(reason, BUCKET_RESTORE_RIGHTS);
        return false;
    }
    if (!bucket_request_decode(bytes, &r) || !(is_read(r.op) || is_write(r.op))) {
        buf_append_text(reason, "this is no record of a bucket");
        return false;
    }
    r.epoch = policy->keyspace_epoch;
    out->place = RESTORE_AT_KEY;
    out->key = r.name;
    out->is_write = is_write(r.op);
    out->op = ENTRY_COMMAND;
    bucket_request_append(&r, &out->body);
    return true;
}

static enum restore_verdict judge(str request, str bytes, struct buf *reason)
{
    struct bucket_reply reply;

    (void)request;
    if (bucket_reply_decode(bytes, &reply) && reply.status == BUCKET_OK) return RESTORE_DONE;
    buf_append_text(reason, reply.status == BUCKET_CLOSED ? "the bucket is being deleted"
                            : reply.status == BUCKET_CONDITION_FAILED
                                ? "the object exists: --replace overwrites it"
                                : "the bucket has refused a record");
    return RESTORE_REFUSED;
}

/* ---- In the command line ---- */

bool bucket_restore_send(struct restore_sink *sink, const struct bucket_request *request)
{
    struct buf bytes = {0};

    bucket_request_append(request, &bytes);
    bool is_sent = sink->send(sink, 0, buf_str(&bytes));
    buf_done(&bytes);
    return is_sent;
}

static bool table_has_rows(struct restore_sink *sink, enum bucket_table table, bool *out)
{
    struct bucket_reply reply = {.has_more = true};
    struct buf replies = {0};
    bool ok = true;

    while (ok && reply.has_more && !reply.list.len) {
        ok = bucket_restore_send(
            sink, &(struct bucket_request){
                      .op = BUCKET_LIST, .name = reply.next, .number = table, .limit = 1});
        buf_clear(&replies);
        ok = ok && sink->flush(sink, &replies);
        struct reader r = reader_of(buf_str(&replies));
        ok = ok && bucket_reply_decode(reader_str(&r, reader_u32(&r)), &reply);
    }
    *out |= ok && reply.list.len;
    buf_done(&replies);
    return ok;
}

static bool has_live_keys(struct restore_sink *sink, bool *out)
{
    *out = false;
    return table_has_rows(sink, BUCKET_OBJECTS, out);
}

/* Blobs count, because a restore that broke off has left some of those that it would write again. */
static bool has_keys(struct restore_sink *sink, bool *out)
{
    return has_live_keys(sink, out) && table_has_rows(sink, BUCKET_BLOBS, out);
}

bool bucket_backup_chunked_blob(const struct backup_row *row, struct blob_record *out)
{
    return row->type == BUCKET_RECORD_ROW && row->db == BUCKET_BLOBS &&
           blob_record_decode(row->value, out) && !out->is_inline;
}

static bool is_left_out(const struct backup_row *row)
{
    return row->db == BUCKET_GARBAGE || bucket_backup_chunked_blob(row, &(struct blob_record){0});
}

static err inspect(const struct backup_row *row, str previous_key, enum backup_item *out)
{
    (void)previous_key;
    *out = row->db == BUCKET_OBJECTS ? BACKUP_ITEM_KEY : BACKUP_ITEM_NONE;
    return is_left_out(row) || is_valid_row(row->db, row->key, row->value) ? OK : ERR_MALFORMED;
}

struct restorer {
    struct restore_sink *sink;
    u8 table;
};

static void *restorer_new(struct restore_sink *sink)
{
    return mem_copy_of(&(struct restorer){sink, 0}, sizeof(struct restorer));
}

/* The tables come in their order, so an object becomes visible after its contents are stored. */
static bool restore(void *context, const struct backup_row *row)
{
    struct restorer *r = context;

    if (is_left_out(row)) return true;
    if (row->db != r->table && !r->sink->flush(r->sink, NULL)) return false;
    r->table = row->db;
    return bucket_restore_send(r->sink, &(struct bucket_request){.op = BUCKET_RESTORE_ROW,
                                                                 .name = row->key,
                                                                 .number = row->db,
                                                                 .record = row->value});
}

static bool restore_end(void *context)
{
    struct restorer *r = context;

    return r->sink->flush(r->sink, NULL);
}

static const struct restore_model bucket_restore_model = {.name = "bucket",
                                                          .has_keys = has_keys,
                                                          .has_live_keys = has_live_keys,
                                                          .decode = decode,
                                                          .judge = judge};

const struct backup_format bucket_backup_format = {.types = (u64)1 << BUCKET_RECORD_ROW,
                                                   .inspect = inspect,
                                                   .model = &bucket_restore_model,
                                                   .restorer_new = restorer_new,
                                                   .restore = restore,
                                                   .restore_end = restore_end,
                                                   .restorer_free = mem_free};
