/* The commands on the subjects' records, for backups, producers and the deletion of a keyspace.
 * Each command takes the name of a record, not the subject. See subjects.h. */
#include "model/kv/redis/subjects_internal.h"

#include "model/kv/origin.h"

static void reply_record(struct kv_call *c, str name, const struct subject_record *record)
{
    struct buf both = {0};

    buf_append_str(&both, name);
    subject_record_encode(record, &both);
    resp_bulk(&c->w, buf_str(&both));
    buf_done(&both);
}

/* ADOPT name key since: the key is taken unless the subject has one, or was erased after `since`. */
void cmd_q_subject_adopt(struct kv_call *c)
{
    str name = c->argv[2], key = c->argv[3];
    i64 since;

    if (!kv_get_i64(c, c->argv[4], &since)) return;
    if (name.len != SUBJECT_NAME_BYTES || key.len != SUBJECT_KEY_BYTES || since < 0) {
        kv_reply_syntax_error(c);
        return;
    }
    if (!subjects_reserve(c)) return;
    struct subject_record record = subjects_find_record(c, name);
    if (!record.has_key && record.erased_at <= (u64)since) {
        record.has_key = true;
        mem_copy(record.key, key.at, key.len);
        subjects_put_record(c, name, &record);
    }
    if (record.has_key)
        resp_bulk(&c->w, str_from(record.key, sizeof record.key));
    else
        resp_null(&c->w);
}

/* ERASED name timestamp: this keyspace never had the erased data, so the mark stays. A timestamp
 * ahead of this clock would keep the subject's new data out of backups. */
void cmd_q_subject_erased(struct kv_call *c)
{
    const struct kv *kv = c->machine->kv;
    i64 at;

    if (!kv_get_i64(c, c->argv[3], &at)) return;
    if (c->argv[2].len != SUBJECT_NAME_BYTES || at <= 0) {
        kv_reply_syntax_error(c);
        return;
    }
    if (!subjects_reserve(c)) return;
    struct subject_record record = subjects_find_record(c, c->argv[2]);
    record.erased_at = u64_max(record.erased_at, u64_min((u64)at, kv_told(kv, kv->clock)));
    subjects_put_record(c, c->argv[2], &record);
    kv_reply_ok(c);
}

void cmd_q_subject_record(struct kv_call *c)
{
    struct subject_record record = subjects_find_record(c, c->argv[2]);

    reply_record(c, c->argv[2], &record);
}

static bool decode_stored(str name, str value, struct subject_record *out)
{
    struct kv_row row;

    return name.len == SUBJECT_NAME_BYTES && head_decode(value, &row) &&
           row.head.type == HEAD_TYPE_STRING && subject_record_decode(row.value, out);
}

static bool visit_record(void *context, str name, str value)
{
    struct subject_record record;

    if (!decode_stored(name, value, &record) || !record.has_key) return true;
    buf_append_str(context, name);
    buf_append(context, record.key, sizeof record.key);
    return true;
}

static bool visit_erasure(void *context, str name, str value)
{
    struct subject_record record;

    if (!decode_stored(name, value, &record) || !record.erased_at) return true;
    buf_append_str(context, name);
    buf_append_u64(context, record.erased_at);
    return true;
}

/* Visits a page of records from the position argv[3], which lies in the slot of argv[2]. The next
 * position may be in another partition, and 0 follows the last slot. False: an error is replied. */
static bool scan_records(struct kv_call *c, bool (*visit)(void *context, str name, str value),
                         struct buf *page, u64 *next)
{
    const struct kv *kv = c->machine->kv;
    i64 cursor;

    *next = 0;
    if (!kv_get_i64(c, c->argv[3], &cursor)) return false;
    if (cursor < 0 || (u64)cursor >> 48 != store_slot(c->argv[2])) {
        kv_reply_syntax_error(c);
        return false;
    }
    if (kv->has_subjects &&
        !kv_ok(c, kv_scan_db(kv, SUBJECT_DB, (u64)cursor, SUBJECT_PAGE_ROWS | STORE_EXACT, visit,
                             page, next)))
        return false;
    if (!*next && kv->span.slot_last + 1 < SLOTS) *next = (u64)(kv->span.slot_last + 1) << 48;
    return true;
}

static void reply_page(struct kv_call *c, bool (*visit)(void *context, str name, str value))
{
    struct buf page = {0};
    u64 next;

    buf_append_u64(&page, 0);
    if (scan_records(c, visit, &page, &next)) {
        put_u64(buf_bytes(&page), next);
        resp_bulk(&c->w, buf_str(&page));
    }
    buf_done(&page);
}

/* RECORDS name cursor: the position of the next page, and a page of names and keys. */
void cmd_q_subject_records(struct kv_call *c) { reply_page(c, visit_record); }
/* The same with names and timestamps. */
void cmd_q_subject_erasures(struct kv_call *c) { reply_page(c, visit_erasure); }

static bool visit_name(void *context, str name, str value)
{
    (void)value;
    if (name.len == SUBJECT_NAME_BYTES) buf_append_str(context, name);
    return true;
}

/* RETIRE name cursor keeps_keys: purges a flushed partition, and deletes a page of subjects' keys
 * unless they are kept. The reply is next:u64 | has_erasure:u8. */
void cmd_q_subject_retire(struct kv_call *c)
{
    struct buf names = {0};
    u8 reply[9] = {0};
    u64 next;

    if (!scan_records(c, visit_name, &names, &next)) {
        buf_done(&names);
        return;
    }
    for (struct reader r = reader_of(buf_str(&names)); reader_left(&r);) {
        str name = reader_str(&r, SUBJECT_NAME_BYTES);
        struct subject_record record = subjects_find_record(c, name);
        reply[8] |= record.erased_at != 0;
        if (!record.has_key || str_equal(c->argv[4], STR("1"))) continue;
        if (record.erased_at)
            subjects_put_record(
                c, name,
                &(struct subject_record){.erased_at = record.erased_at, .mark = record.mark});
        else
            origin_remove_row(c->view, SUBJECT_DB, name);
    }
    buf_done(&names);
    if (!kv_charge(c, 1)) return; /* a purge is not taken back */
    c->machine->kv->has_subjects = true;
    subjects_purge(c->machine, subjects_next_mark(c->machine));
    put_u64(reply, next);
    resp_bulk(&c->w, str_from(reply, sizeof reply));
}
