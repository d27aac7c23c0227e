/* Turns the records of backup.h into loads, and checks those in the node. */
#include "base/mutant.h"
#include "model/mvcc/backup.h"
#include "model/mvcc/codec.h"
#include "model/mvcc/reply.h"
#include "replica/machine/entry.h"

#define LOAD_BYTES      (128 * KIB)
#define REVISION_MARGIN 1000000 /* more writes than a keyspace takes while it is being replaced */

/* The load record that a backup record becomes. False: it is damaged. */
static bool append_record(const struct backup_row *record, u64 revision_min, struct buf *out)
{
    struct reader key = reader_of(record->key), value = reader_of(record->value);
    struct mvcc_row row = {0};
    u8 kind = MVCC_LOAD_KEY;

    if (record->type == MVCC_RECORD_STATE) {
        /* The source may have gone on after the backup, and its clients may have cached that. */
        kind = MVCC_LOAD_REVISION;
        row.mod_revision = u64_min(reader_u64(&value), MVCC_REVISION_MAX);
        row.mod_revision = row.mod_revision < revision_min ? revision_min
                                                           : row.mod_revision + MVCC_REVISION_JUMP;
    } else if (record->type == MVCC_RECORD_LEASE) {
        kind = MVCC_LOAD_LEASE;
        row.lease = (i64)__builtin_bswap64(reader_u64(&key));
        row.version = reader_u64(&value);
    } else {
        row.key = mvcc_read_rest(&key);
        row.create_revision = reader_u64(&value);
        row.mod_revision = reader_u64(&value);
        row.version = reader_u64(&value);
        row.lease = (i64)reader_u64(&value);
        row.value = mvcc_read_rest(&value);
    }
    if (reader_end(&key) || reader_end(&value) || !mvcc_load_is_valid(kind, &row)) return false;
    if (out) mvcc_encode_load_record(kind, &row, out);
    return true;
}

static err inspect(const struct backup_row *row, str previous_key, enum backup_item *out)
{
    (void)previous_key;
    *out = row->type == MVCC_RECORD_KEY ? BACKUP_ITEM_KEY : BACKUP_ITEM_NONE;
    return append_record(row, 0, NULL) ? OK : ERR_MALFORMED;
}

/* ---- In the command line ---- */

struct restorer {
    struct restore_sink *sink;
    struct buf load;
    u8 type; /* of the latest record */
};

static void *restorer_new(struct restore_sink *sink)
{
    struct restorer *r = mem_zalloc(sizeof *r);

    r->sink = sink;
    return r;
}

static bool send_load(struct restorer *r)
{
    bool ok = !r->load.len || r->sink->send(r->sink, 0, buf_str(&r->load));

    buf_clear(&r->load);
    return ok;
}

static bool flush(struct restorer *r) { return send_load(r) && r->sink->flush(r->sink, NULL); }

static bool restore(void *restorer, const struct backup_row *row)
{
    struct restorer *r = restorer;

    if (r->type ? row->type < r->type : row->type != MVCC_RECORD_STATE) return false;
    /* Loads run in any order, and a key needs its lease. */
    if (row->type != r->type && !flush(r)) return false;
    r->type = row->type;
    if (!r->load.len) mvcc_encode_load(&r->load);
    return append_record(row, r->sink->revision_min, &r->load) &&
           (r->load.len < LOAD_BYTES || send_load(r));
}

static bool restore_end(void *restorer)
{
    struct restorer *r = restorer;

    if (!flush(r)) return false;
    mvcc_encode_load(&r->load);
    mvcc_encode_load_record(MVCC_LOAD_FINISH, &(struct mvcc_row){0}, &r->load);
    return flush(r);
}

static void restorer_free(void *restorer)
{
    struct restorer *r = restorer;

    buf_done(&r->load);
    mem_free(r);
}

bool mvcc_restore_read_summary(struct restore_sink *sink, struct mvcc_summary *out, u64 *revision)
{
    struct buf request = {0}, replies = {0};
    struct mvcc_reply reply;

    mvcc_encode_status(&request);
    bool ok = sink->send(sink, 0, buf_str(&request)) && sink->flush(sink, &replies);
    struct reader r = reader_of(buf_str(&replies));
    ok = ok && !mvcc_reply_decode(mvcc_read_bytes(&r), &reply) &&
         !mvcc_summary_decode(reply.body, out);
    if (ok && revision) *revision = reply.revision;
    buf_done(&request);
    buf_done(&replies);
    return ok;
}

/* A keyspace that clients have emptied takes no load: it has their history. */
static bool has_keys(struct restore_sink *sink, bool *out)
{
    struct mvcc_summary summary;

    if (!mvcc_restore_read_summary(sink, &summary, NULL)) return false;
    *out = summary.in_use || summary.keys || summary.leases;
    return true;
}

static bool has_live_keys(struct restore_sink *sink, bool *out)
{
    struct mvcc_summary summary;

    if (!mvcc_restore_read_summary(sink, &summary, NULL)) return false;
    *out = summary.keys;
    return true;
}

bool mvcc_restore_overtake(struct restore_sink *copy, struct restore_sink *original)
{
    struct mvcc_summary summary;
    struct restorer r = {.sink = copy};
    u64 revision;

    if (MUTANT(replacement_repeats_revisions)) return true;
    if (!mvcc_restore_read_summary(original, &summary, &revision)) return false;
    mvcc_encode_load(&r.load);
    mvcc_encode_load_record(MVCC_LOAD_REVISION,
                            &(struct mvcc_row){.mod_revision = revision + REVISION_MARGIN},
                            &r.load);
    bool ok = restore_end(&r);
    buf_done(&r.load);
    return ok;
}

bool mvcc_restore_key(struct restore_sink *sink, const struct backup_row *record, bool overwrites)
{
    struct reader value = reader_of(record->value);
    struct buf txn = {0};

    (void)reader_str(&value, 4 * sizeof(u64)); /* the revisions, the version and the lease */
    mvcc_encode_txn(NULL, &txn);
    mvcc_encode_mark(MVCC_IF, &txn);
    if (!overwrites)
        mvcc_encode_compare(&(struct mvcc_compare){.span.key = record->key,
                                                   .target = MVCC_VERSION,
                                                   .relation = MVCC_EQUAL},
                            &txn);
    mvcc_encode_mark(MVCC_THEN, &txn);
    mvcc_encode_put(&(struct mvcc_put){.key = record->key, .value = mvcc_read_rest(&value)}, &txn);
    mvcc_encode_mark(MVCC_ELSE, &txn);
    mvcc_encode_mark(MVCC_END, &txn);
    bool ok = sink->send(sink, 0, buf_str(&txn)) && sink->flush(sink, NULL);
    buf_done(&txn);
    return ok;
}

/* ---- In the node ---- */

/* An import reads the keys and leases back, to compare them with the source's. A transaction
 * restores one key. */
static bool is_accepted(u8 kind)
{
    return kind == MVCC_LOAD || kind == MVCC_STATUS || kind == MVCC_RANGE_PIECE ||
           kind == MVCC_LEASES || kind == MVCC_TXN;
}

static bool decode(u8 db, str body, const struct restore_policy *policy, struct restore_entry *out,
                   struct buf *reason)
{
    struct mvcc_request request;

    if (db || mvcc_request_decode(body, &request) || !is_accepted(request.kind)) {
        buf_append_text(reason, "the request is not part of a restore into model=etcd");
        return false;
    }
    /* A load sets the revision of the whole keyspace, so the right to some keys is not enough. */
    if (policy->lacks_keys) {
        buf_append_text(reason, "NOPERM a restore or import into model=etcd needs a user who may "
                                "read and write all keys of the keyspace");
        return false;
    }
    if (body.len > policy->value_bytes_max + MIB) {
        buf_append_text(reason, "TOOBIG a value is over the limit (--value-max)");
        return false;
    }
    out->place = RESTORE_AT_ANY;
    out->is_write = request.is_write;
    out->op = ENTRY_COMMAND;
    buf_append_str(&out->body, body);
    return true;
}

static enum restore_verdict judge(str request, str bytes, struct buf *reason)
{
    struct mvcc_reply reply;
    struct mvcc_request asked;
    struct mvcc_result result;

    if (mvcc_reply_decode(bytes, &reply) || reply.status)
        buf_append_text(reason, mvcc_status_text(reply.status));
    else if (!mvcc_request_decode(request, &asked) && asked.kind == MVCC_TXN &&
             mvcc_result_next(&reply.body, &result) && result.kind == MVCC_IF && !result.succeeded)
        buf_append_text(reason, "the key exists: --replace overwrites it");
    else
        return RESTORE_DONE;
    return RESTORE_REFUSED;
}

static const struct restore_model model = {.name = "etcd",
                                           .has_keys = has_keys,
                                           .has_live_keys = has_live_keys,
                                           .decode = decode,
                                           .judge = judge};

const struct backup_format mvcc_backup_format = {
    .types = BIT(MVCC_RECORD_STATE) | BIT(MVCC_RECORD_LEASE) | BIT(MVCC_RECORD_KEY),
    .inspect = inspect,
    .model = &model,
    .restorer_new = restorer_new,
    .restore = restore,
    .restore_end = restore_end,
    .restorer_free = restorer_free,
};
