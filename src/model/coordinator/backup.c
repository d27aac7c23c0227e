/* Writes the records of backup.h, and restores them. An offset becomes a commit from outside its
 * group. A restore request is the type of a record and its value. */
#include "model/coordinator/backup.h"

#include "base/hash128.h"
#include "model/coordinator/coordinator_internal.h"

bool coordinator_backup_read_offset(str value, str *group, struct coordinator_offset *offset)
{
    return coordinator_offset_row_decode(value, group, offset) == OK;
}

static str topic_of(const struct coordinator_offset *offset)
{
    return str_from(offset->partition.topic, sizeof offset->partition.topic);
}

static bool read_transaction(str value, struct transaction *out)
{
    struct reader r = reader_of(value);

    return transaction_next(&r, out) && !reader_end(&r);
}

static bool read_staged(str value, struct staged_offsets *out)
{
    struct reader r = reader_of(value);

    return staged_offsets_next(&r, out) && !reader_end(&r);
}

static bool read_share(str value, struct coordinator_share *out)
{
    struct reader r = reader_of(value);

    return coordinator_share_next(&r, out) && !reader_end(&r);
}

err coordinator_backup_row(const struct machine_backup *b, u32 keyspace, str key, str value,
                           u64 *from, struct buf *out, bool *told)
{
    struct backup_row row = {.value = value};
    struct coordinator_offset offset;
    struct staged_offsets staged;
    str group;

    (void)b, (void)keyspace;
    switch (key.len ? key.at[0] : 0) {
    case COORDINATOR_ROW_OFFSET:
        if (!coordinator_backup_read_offset(value, &group, &offset)) return ERR_CORRUPT;
        row.type = COORDINATOR_RECORD_OFFSET;
        row.key = topic_of(&offset);
        break;
    case COORDINATOR_ROW_STAGED:
        if (!read_staged(value, &staged)) return ERR_CORRUPT;
        if (staged.state == TRANSACTION_ONGOING) row.type = COORDINATOR_RECORD_STAGED;
        break;
    case COORDINATOR_ROW_TRANSACTION: row.type = COORDINATOR_RECORD_TRANSACTION; break;
    case COORDINATOR_ROW_SHARE: row.type = COORDINATOR_RECORD_SHARE; break;
    default: break;
    }
    *from = 0;
    *told = row.type;
    if (*told) backup_row_encode(&row, out);
    return OK;
}

static err inspect(const struct backup_row *row, str previous_key, enum backup_item *out)
{
    struct coordinator_offset offset;
    str group;
    bool is_valid;

    (void)previous_key;
    *out = row->type == COORDINATOR_RECORD_OFFSET ? BACKUP_ITEM_OFFSET : BACKUP_ITEM_NONE;
    if (row->type == COORDINATOR_RECORD_TRANSACTION)
        is_valid = read_transaction(row->value, &(struct transaction){0});
    else if (row->type == COORDINATOR_RECORD_STAGED)
        is_valid = read_staged(row->value, &(struct staged_offsets){0});
    else if (row->type == COORDINATOR_RECORD_SHARE)
        is_valid = read_share(row->value, &(struct coordinator_share){0});
    else
        is_valid = coordinator_backup_read_offset(row->value, &group, &offset) &&
                   str_equal(row->key, topic_of(&offset));
    return is_valid ? OK : ERR_MALFORMED;
}

/* ---- In the command line ---- */

struct commit_time {
    struct hash128 group;
    struct coordinator_partition partition;
    u64 at_us;
};

/* Staged offsets and unfinished transactions wait for the last file. The transaction decides whether
 * the offsets are committed, and its markers must not overtake them. */
struct restorer {
    struct restore_sink *sink;
    struct buf staged, unfinished; /* records */
    struct commit_time *commits;
    u32 commit_count, commit_cap;
};

static struct commit_time commit_time_of(str group, const struct coordinator_offset *offset)
{
    return (struct commit_time){hash128(group.at, group.len), offset->partition,
                                offset->committed_us};
}

static void note_commit(struct restorer *r, str value)
{
    struct coordinator_offset offset;
    str group;

    if (!coordinator_backup_read_offset(value, &group, &offset)) return;
    r->commits = mem_grow(r->commits, r->commit_count, &r->commit_cap, sizeof *r->commits);
    r->commits[r->commit_count++] = commit_time_of(group, &offset);
}

/* The restore stamps all offsets anew, so the marker could not tell. */
static bool has_later_commit(const struct restorer *r, struct commit_time staged)
{
    for (u32 i = 0; i < r->commit_count; i++) {
        const struct commit_time *c = &r->commits[i];
        if (c->at_us > staged.at_us && mem_equal(&c->group, &staged.group, sizeof c->group) &&
            !coordinator_partition_compare(&c->partition, &staged.partition))
            return true;
    }
    return false;
}

static void *restorer_new(struct restore_sink *sink)
{
    struct restorer *r = mem_zalloc(sizeof *r);

    r->sink = sink;
    return r;
}

static bool send_record(struct restore_sink *sink, u8 type, str value)
{
    struct buf request = {0};

    buf_append_u8(&request, type);
    buf_append_str(&request, value);
    bool ok = sink->send(sink, 0, buf_str(&request));
    buf_done(&request);
    return ok;
}

/* A group that uses only other topics stays as it is. */
static bool send_share(struct restore_sink *sink, str row)
{
    struct coordinator_share share;
    struct buf kept = {0}, value = {0};

    (void)read_share(row, &share);
    for (u32 i = 0; i < coordinator_set_count(share.topics); i++) {
        const struct coordinator_partition *p = coordinator_set_at(share.topics, i);
        if (restore_sink_has_topic(sink, str_from(p->topic, sizeof p->topic)))
            buf_append(&kept, p, sizeof *p);
    }
    bool is_wanted = kept.len || !share.topics.len;
    share.topics = buf_str(&kept);
    coordinator_share_append(&share, &value);
    bool ok = !is_wanted || send_record(sink, COORDINATOR_RECORD_SHARE, buf_str(&value));
    buf_done(&kept);
    buf_done(&value);
    return ok;
}

static bool restore(void *restorer, const struct backup_row *row)
{
    struct restorer *r = restorer;
    struct transaction t;

    if (row->type == COORDINATOR_RECORD_SHARE) return send_share(r->sink, row->value);
    if (row->type == COORDINATOR_RECORD_OFFSET) note_commit(r, row->value);
    if (row->type == COORDINATOR_RECORD_STAGED)
        buf_append_str(&r->staged, row->value);
    else if (row->type == COORDINATOR_RECORD_TRANSACTION && read_transaction(row->value, &t) &&
             transaction_is_unfinished(&t))
        buf_append_str(&r->unfinished, row->value);
    else if (row->type != COORDINATOR_RECORD_OFFSET || restore_sink_has_topic(r->sink, row->key))
        return send_record(r->sink, row->type, row->value);
    return true;
}

static bool is_committing(str transactions, const struct staged_offsets *staged)
{
    struct transaction t;

    for (struct reader r = reader_of(transactions); transaction_next(&r, &t);)
        if (t.writer.id == staged->producer_id && t.serial == staged->serial)
            return t.state == TRANSACTION_COMMITTING;
    return false;
}

static bool send_staged(const struct restorer *restorer, struct staged_offsets staged)
{
    struct coordinator_offset offset;
    struct buf kept = {0}, value = {0};

    for (struct reader r = reader_of(staged.offsets); coordinator_offset_next(&r, &offset);)
        if (restore_sink_has_topic(restorer->sink, topic_of(&offset)) &&
            !has_later_commit(restorer, commit_time_of(staged.group, &offset)))
            coordinator_offset_append(&offset, &kept);
    staged.offsets = buf_str(&kept);
    if (is_committing(buf_str(&restorer->unfinished), &staged))
        staged.state = TRANSACTION_COMMITTED;
    staged_offsets_append(&staged, &value);
    bool ok = !kept.len || send_record(restorer->sink, COORDINATOR_RECORD_STAGED, buf_str(&value));
    buf_done(&kept);
    buf_done(&value);
    return ok;
}

/* Staged offsets must be newer than the committed ones that they will replace. */
static bool restore_end(void *context)
{
    struct restorer *restorer = context;
    struct restore_sink *sink = restorer->sink;
    struct reader r = reader_of(buf_str(&restorer->staged));
    struct buf value = {0};
    bool ok = sink->flush(sink, NULL);

    for (struct staged_offsets staged; ok && staged_offsets_next(&r, &staged);)
        ok = send_staged(restorer, staged);
    ok = ok && sink->flush(sink, NULL);
    r = reader_of(buf_str(&restorer->unfinished));
    for (struct transaction t; ok && transaction_next(&r, &t); value.len = 0) {
        transaction_append(&t, &value);
        ok = send_record(sink, COORDINATOR_RECORD_TRANSACTION, buf_str(&value));
    }
    buf_done(&value);
    return ok && sink->flush(sink, NULL);
}

static void restorer_free(void *context)
{
    struct restorer *restorer = context;

    buf_done(&restorer->staged);
    buf_done(&restorer->unfinished);
    mem_free(restorer->commits);
    mem_free(restorer);
}

/* ---- In the node ---- */

static void add_offset(struct coordinator_offset offset, struct coordinator_request *commit,
                       struct buf *records)
{
    offset.leader_epoch = -1; /* the restored partition has epochs of its own */
    coordinator_offset_append(&offset, records);
    commit->commit.offsets = buf_str(records);
    commit->commit.retention_ms = offset.retention_ms;
}

/* *out borrows from the request and from `records`. */
static bool read_request(str request, u64 map_epoch, struct coordinator_request *out,
                         struct buf *records)
{
    struct reader r = reader_of(request);
    u8 type = reader_u8(&r);
    str value = reader_str(&r, reader_left(&r));
    struct coordinator_offset offset;
    struct staged_offsets staged;
    struct coordinator_share share;
    struct transaction t;

    *out = (struct coordinator_request){COORDINATOR_COMMIT, .epoch = -1,
                                        .commit.map_epoch = map_epoch};
    if (type == COORDINATOR_RECORD_OFFSET &&
        coordinator_backup_read_offset(value, &out->group, &offset)) {
        add_offset(offset, out, records);
    } else if (type == COORDINATOR_RECORD_STAGED && read_staged(value, &staged)) {
        if (staged.state == TRANSACTION_ONGOING) out->kind = COORDINATOR_RESTORE_STAGED;
        out->group = staged.group;
        out->commit.producer_id = staged.producer_id;
        out->commit.serial = staged.serial;
        for (r = reader_of(staged.offsets); coordinator_offset_next(&r, &offset);)
            add_offset(offset, out, records);
    } else if (type == COORDINATOR_RECORD_TRANSACTION && read_transaction(value, &t)) {
        out->kind = COORDINATOR_RESTORE_TRANSACTION;
        out->group = t.id;
        t.map_epoch = map_epoch;
        transaction_append(&t, records);
        out->restored = buf_str(records);
    } else if (type == COORDINATOR_RECORD_SHARE && read_share(value, &share)) {
        out->kind = COORDINATOR_SHARE_CHANGE;
        out->group = share.group;
        out->share = (struct coordinator_share_change){COORDINATOR_IS_RESTORED, share.settings,
                                                       share.topics};
    } else {
        return false;
    }
    return true;
}

static bool decode(u8 db, str request, const struct restore_policy *policy,
                   struct restore_entry *out, struct buf *reason)
{
    struct coordinator_request write;
    struct buf records = {0};

    if (!restore_policy_allows_all(policy, reason)) return false;
    if (db || !read_request(request, policy->map_epoch, &write, &records)) {
        buf_append_text(reason, "the request is not a record of the coordinator");
        return false;
    }
    out->place = RESTORE_AT_KEY;
    out->key = write.group;
    out->is_write = true;
    out->op = ENTRY_COMMAND;
    coordinator_request_encode(&write, &out->body);
    buf_done(&records);
    return true;
}

static enum restore_verdict judge(str request, str bytes, struct buf *reason)
{
    struct coordinator_reply reply;
    struct coordinator_request write;
    struct buf records = {0};

    u8 status = coordinator_reply_decode(bytes, &reply) ? COORDINATOR_MALFORMED : reply.status;
    if (!status) return RESTORE_DONE;
    (void)read_request(request, 0, &write, &records);
    buf_done(&records);
    buf_printf(reason,
               write.kind == COORDINATOR_RESTORE_TRANSACTION
                   ? "transaction %.*s is refused: %s"
                   : "the offsets of group %.*s are refused: %s",
               STR_ARG(write.group),
               status == COORDINATOR_FULL || status == COORDINATOR_GROUP_FULL
                   ? "the coordinator is full"
                   : "stop the consumers of that group");
    return RESTORE_REFUSED;
}

static const struct restore_model model = {.name = "coordinator", .decode = decode, .judge = judge};

const struct backup_format coordinator_backup_format = {
    .types = BIT(COORDINATOR_RECORD_OFFSET) | BIT(COORDINATOR_RECORD_TRANSACTION) |
             BIT(COORDINATOR_RECORD_STAGED) | BIT(COORDINATOR_RECORD_SHARE),
    .inspect = inspect,
    .model = &model,
    .restorer_new = restorer_new,
    .restore = restore,
    .restore_end = restore_end,
    .restorer_free = restorer_free,
    .spans_files = true,
};
