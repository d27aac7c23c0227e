/* Writes the records of backup.h, and restores each as a commit from outside its group. A restore
 * request is the value of a record. */
#include "model/coordinator/backup.h"

#include "model/coordinator/coordinator_internal.h"

static bool read_value(str value, str *group, struct coordinator_offset *offset)
{
    return coordinator_offset_row_decode(value, group, offset) == OK;
}

static str topic_of(const struct coordinator_offset *offset)
{
    return str_from(offset->partition.topic, sizeof offset->partition.topic);
}

err coordinator_backup_row(const struct machine_backup *b, u32 keyspace, str key, str value,
                           u64 *from, struct buf *out, bool *told)
{
    struct coordinator_offset offset;
    str group;

    (void)b, (void)keyspace;
    *from = 0;
    *told = key.len && key.at[0] == COORDINATOR_ROW_OFFSET;
    if (!*told) return OK;
    if (!read_value(value, &group, &offset)) return ERR_CORRUPT;
    backup_row_encode(&(struct backup_row){.type = COORDINATOR_RECORD_OFFSET,
                                           .key = topic_of(&offset),
                                           .value = value},
                      out);
    return OK;
}

static err inspect(const struct backup_row *row, str previous_key, enum backup_item *out)
{
    struct coordinator_offset offset;
    str group;

    (void)previous_key;
    *out = BACKUP_ITEM_OFFSET;
    bool is_valid = read_value(row->value, &group, &offset) &&
                    str_equal(row->key, topic_of(&offset));
    return is_valid ? OK : ERR_MALFORMED;
}

/* ---- In the command line: the sink is all the state that a restorer needs ---- */

static void *restorer_new(struct restore_sink *sink) { return sink; }

static bool restore(void *restorer, const struct backup_row *row)
{
    struct restore_sink *sink = restorer;

    return !restore_sink_has_topic(sink, row->key) || sink->send(sink, 0, row->value);
}

static bool restore_end(void *restorer)
{
    struct restore_sink *sink = restorer;

    return sink->flush(sink, NULL);
}

static void restorer_free(void *restorer) { (void)restorer; }

/* ---- In the node ---- */

static bool decode(u8 db, str request, const struct restore_policy *policy,
                   struct restore_entry *out, struct buf *reason)
{
    struct coordinator_request commit = {.kind = COORDINATOR_COMMIT, .epoch = -1};
    struct coordinator_offset offset;
    struct buf record = {0};

    if (db || !read_value(request, &commit.group, &offset)) {
        buf_append_text(reason, "the request is not a committed offset");
        return false;
    }
    if (!restore_policy_allows_all(policy, reason)) return false;
    offset.leader_epoch = -1; /* the restored partition has epochs of its own */
    coordinator_offset_append(&offset, &record);
    commit.commit = (struct coordinator_commit){.offsets = buf_str(&record),
                                                .retention_ms = offset.retention_ms,
                                                .map_epoch = policy->map_epoch};
    out->place = RESTORE_AT_KEY;
    out->key = commit.group;
    out->is_write = true;
    out->op = ENTRY_COMMAND;
    coordinator_request_encode(&commit, &out->body);
    buf_done(&record);
    return true;
}

static enum restore_verdict judge(str request, str bytes, struct buf *reason)
{
    struct coordinator_reply reply;
    struct coordinator_offset offset;
    str group = STR("");

    u8 status = coordinator_reply_decode(bytes, &reply) ? COORDINATOR_MALFORMED : reply.status;
    if (!status) return RESTORE_DONE;
    (void)read_value(request, &group, &offset);
    buf_printf(reason, "the offsets of group %.*s are refused: %s", STR_ARG(group),
               status == COORDINATOR_FULL || status == COORDINATOR_GROUP_FULL
                   ? "the coordinator is full"
                   : "stop the consumers of that group");
    return RESTORE_REFUSED;
}

static const struct restore_model model = {.name = "coordinator", .decode = decode, .judge = judge};

const struct backup_format coordinator_backup_format = {
    .types = BIT(COORDINATOR_RECORD_OFFSET),
    .inspect = inspect,
    .model = &model,
    .restorer_new = restorer_new,
    .restore = restore,
    .restore_end = restore_end,
    .restorer_free = restorer_free,
};
