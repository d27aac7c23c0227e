/* See subjects.h. The first write of Q.SUBJECT creates this row, which reserves the database:
 *
 *   key 'e'    fmt:u8 = 1 | erased:u64 | purged:u64
 *
 * A row that FOLLOW creates has fmt 2, and reserves nothing. */
#include "model/kv/redis/subjects.h"

#include "base/mutant.h"
#include "model/kv/history.h"
#include "model/kv/origin.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/changes_rows.h"
#include "model/kv/redis/cursors.h"
#include "model/kv/redis/subscriptions.h"
#include "security/auth/acl.h"

#define ROW_KEY           STR("e")
#define MARK_AHEAD_US_MAX ((u64)86400 * 1000 * 1000)

enum { FMT = 1, FMT_OF_VIEW = 2, ROW_BYTES = 17, SCAN_ROWS = 1024, SLOT_SHIFT = 48 };

/* ---- The partition's row ---- */

static struct subject_marks find_marks(const struct kv_machine *m)
{
    str row;

    if (!kept_find(&m->kept, ROW_KEY, &row)) return (struct subject_marks){0};
    return (struct subject_marks){get_u64(row.at + 1), get_u64(row.at + 9)};
}

static void put_marks(struct kv_machine *m, struct subject_marks marks)
{
    u8 row[ROW_BYTES] = {m->kv->has_subjects ? FMT : FMT_OF_VIEW};

    put_u64(row + 1, marks.erased);
    put_u64(row + 9, marks.purged);
    kept_put(&m->kept, ROW_KEY, str_from(row, sizeof row));
}

struct subject_marks subjects_marks_of(const struct machine *m)
{
    return kv_machine_kv(m) ? find_marks(kv_machine_of(m)) : (struct subject_marks){0};
}

err subjects_restore(struct kv_machine *m, str key, str value)
{
    if (!str_equal(key, ROW_KEY) || value.len != ROW_BYTES ||
        (value.at[0] != FMT && value.at[0] != FMT_OF_VIEW))
        return ERR_UNSUPPORTED;
    kept_restore(&m->kept, key, value);
    m->kv->has_subjects = value.at[0] == FMT;
    return OK;
}

void subjects_unite(struct kv_machine *left, const struct kv_machine *right)
{
    struct subject_marks a = find_marks(left), b = find_marks(right);

    left->kv->has_subjects |= right->kv->has_subjects;
    if (left->kv->has_subjects || a.erased || b.erased)
        put_marks(left,
                  (struct subject_marks){u64_max(a.erased, b.erased), u64_min(a.purged, b.purged)});
}

/* ---- The reserved database ---- */

static bool is_reserved(str number)
{
    i64 db;

    return str_to_i64(number, &db) && db == SUBJECT_DB;
}

bool subjects_is_command(const struct redis_command *cmd)
{
    return str_begins(str_of(cmd->name), STR("q.subject|"));
}

bool subjects_forbid(const struct redis_command *cmd, u8 db, const str *argv, u32 argc)
{
    if (cmd->run == cmd_move) return db == SUBJECT_DB || is_reserved(argv[2]);
    if (cmd->run == cmd_swapdb) return is_reserved(argv[1]) || is_reserved(argv[2]);
    for (u32 at = 3; cmd->run == cmd_copy && at + 1 < argc; at++)
        if (str_is_word(argv[at], "db") && is_reserved(argv[at + 1])) return true;
    if (db != SUBJECT_DB || !cmd->run || subjects_is_command(cmd)) return false;
    return cmd->run != cmd_dbsize && cmd->run != cmd_flushall &&
           !(cmd->flags & (CMD_ANYWHERE | CMD_AS_SCRIPT));
}

/* False: an error is replied. */
static bool reserve(struct kv_call *c)
{
    struct kv *kv = c->machine->kv;

    if (kv->has_subjects) return true;
    if (kv->dbs[SUBJECT_DB].keys || kv->span.by_key || kv->origin) {
        resp_error(&c->w, "ERR subjects need hash partitions, no origin, and an empty database 15");
        return false;
    }
    kv->has_subjects = true;
    put_marks(c->machine, find_marks(c->machine));
    return true;
}

static struct subject_record find_record(struct kv_call *c, str name)
{
    struct subject_record record;
    struct kv_row row;

    if (c->machine->kv->has_subjects && origin_find_row(c->view, SUBJECT_DB, name, &row) &&
        row.head.type == HEAD_TYPE_STRING && subject_record_decode(row.value, &record))
        return record;
    return (struct subject_record){0};
}

static void put_record(struct kv_call *c, str name, const struct subject_record *record)
{
    struct buf value = {0};

    subject_record_encode(record, &value);
    origin_put_row(c->view, SUBJECT_DB, name, buf_str(&value), 0);
    buf_done(&value);
}

/* ---- The keys of a subject ---- */

struct search {
    str subject; /* empty: all keys of the slot */
    bool is_paged;
    u64 cursor; /* the database, above 48 bits of position in the slot; 0: the start, or the end */
    u16 slot;
    u8 db;
    bool is_past_slot;
    u64 rows;
    struct buf keys; /* each db:u8 | len:u32 | key */
};

static bool visit_key(void *context, str key, str value)
{
    struct search *s = context;

    (void)value;
    s->is_past_slot = store_slot(key) != s->slot;
    if (s->is_past_slot) return false;
    s->rows++;
    if (s->subject.len && !str_equal(subject_of(key), s->subject) &&
        !MUTANT(erase_takes_whole_slot))
        return true;
    buf_append_u8(&s->keys, s->db);
    buf_append_u32(&s->keys, (u32)key.len);
    buf_append_str(&s->keys, key);
    return true;
}

static bool search_slot(struct kv_call *c, struct search *s)
{
    const struct kv *kv = c->machine->kv;
    const u64 in_slot = ((u64)1 << SLOT_SHIFT) - 1;

    while (s->cursor >> SLOT_SHIFT < SUBJECT_DB) {
        u64 next = 0, rows_before = s->rows;
        if (s->is_paged && s->rows >= SCAN_ROWS) return true;
        s->db = (u8)(s->cursor >> SLOT_SHIFT);
        s->is_past_slot = false;
        if (kv_keys_in_slot(kv, s->db, s->slot) &&
            (!kv_ok(c, kv_scan_db(kv, s->db, (u64)s->slot << SLOT_SHIFT | (s->cursor & in_slot),
                                  SCAN_ROWS | STORE_EXACT, visit_key, s, &next)) ||
             !kv_charge(c, s->rows - rows_before)))
            return false;
        bool has_more = next && !s->is_past_slot && next >> SLOT_SHIFT == s->slot;
        s->cursor = has_more ? (u64)s->db << SLOT_SHIFT | (next & in_slot)
                             : (u64)(s->db + 1) << SLOT_SHIFT;
    }
    s->cursor = 0;
    return true;
}

static bool next_key(struct reader *r, u8 *db, str *key)
{
    if (!reader_left(r)) return false;
    *db = reader_u8(r);
    *key = reader_str(r, reader_u32(r));
    return true;
}

/* Finds the keys, expired ones too: all, or a page from the cursor in argv[3]. A part of a subject
 * is no answer, so the user needs this access to each key.
 * False: return at once. The caller frees s->keys. */
static bool search_subject(struct kv_call *c, u8 access, struct search *s)
{
    str key;
    u8 db;

    *s = (struct search){.subject = c->argv[2], .slot = store_slot(c->argv[2])};
    if (!subject_is_valid(s->subject) || c->machine->kv->span.by_key) {
        resp_error(&c->w, SUBJECT_IS_INVALID);
        return false;
    }
    i64 cursor = 0;
    s->is_paged = c->argc > 3;
    if (s->is_paged && !kv_get_i64(c, c->argv[3], &cursor)) return false;
    s->cursor = (u64)cursor;
    if (s->cursor >> SLOT_SHIFT >= SUBJECT_DB) {
        resp_error(&c->w, "ERR invalid cursor");
        return false;
    }
    if (!search_slot(c, s)) return false;
    for (struct reader r = reader_of(buf_str(&s->keys)); next_key(&r, &db, &key);) {
        if (kv_may_see(c, key, access)) continue;
        resp_error(&c->w, "NOPERM this user has no permissions to access all keys of the subject");
        return false;
    }
    return true;
}

/* Counts the live keys, and with `w` writes the database and the name of each. */
static u64 list_live(struct kv_call *c, const struct search *s, struct resp_writer *w)
{
    struct kv_row row;
    u64 count = 0;
    str key;
    u8 db;

    for (struct reader r = reader_of(buf_str(&s->keys)); next_key(&r, &db, &key);) {
        if (!view_find_any(c->view, db, key, &row) || !view_row_is_live(c->view, &row.head))
            continue;
        count++;
        if (!w) continue;
        resp_array(w, 2);
        resp_integer(w, db);
        resp_bulk(w, key);
    }
    return count;
}

static void begin_reply(struct kv_call *c, const struct search *s)
{
    if (!s->is_paged) return;
    resp_array(&c->w, 2);
    resp_integer(&c->w, (i64)s->cursor);
}

void cmd_q_subject_keys(struct kv_call *c)
{
    size_t before = c->w.out->len;
    struct search s;

    if (search_subject(c, AUTH_READ, &s)) {
        begin_reply(c, &s);
        resp_array(&c->w, list_live(c, &s, NULL));
        (void)list_live(c, &s, &c->w);
        (void)kv_reply_fits(c, before);
    }
    buf_done(&s.keys);
}

void cmd_q_subject_scan(struct kv_call *c) { cmd_q_subject_keys(c); }

/* REMAINS name since: 0 if the subject was erased after that timestamp, and has no key. With a
 * negative `since`, only the keys count. */
void cmd_q_subject_remains(struct kv_call *c)
{
    struct search s = {.slot = store_slot(c->argv[2])};
    i64 since;
    str key;
    u8 db;

    if (kv_get_i64(c, c->argv[3], &since) && search_slot(c, &s)) {
        bool remains = since >= 0 && find_record(c, c->argv[2]).erased_at <= (u64)since;
        str other = STR(""); /* the latest subject whose hash was compared */
        for (struct reader r = reader_of(buf_str(&s.keys)); !remains && next_key(&r, &db, &key);) {
            if (str_equal(subject_of(key), other)) continue;
            other = subject_of(key);
            struct subject_name name = subject_name_of(other);
            remains = str_equal(subject_name_str(&name), c->argv[2]);
        }
        resp_integer(&c->w, remains);
    }
    buf_done(&s.keys);
}

void cmd_q_subject_status(struct kv_call *c)
{
    struct search s;

    if (search_subject(c, 0, &s)) {
        struct subject_name name = subject_name_of(s.subject);
        struct subject_record record = find_record(c, subject_name_str(&name));
        resp_map(&c->w, 4);
        resp_bulk_text(&c->w, "keys");
        resp_integer(&c->w, (i64)list_live(c, &s, NULL));
        resp_bulk_text(&c->w, "has-key");
        resp_integer(&c->w, record.has_key);
        resp_bulk_text(&c->w, "erased-ms");
        resp_integer(&c->w, (i64)hlc_ms(record.erased_at));
        resp_bulk_text(&c->w, "mark");
        resp_integer(&c->w, (i64)record.mark);
    }
    buf_done(&s.keys);
}

/* ---- Legal holds. A guard's name is that of the record without the last byte ---- */

static str guard_of(str name) { return str_from(name.at, SUBJECT_NAME_BYTES - 1); }

/* GUARD name 0|1 */
void cmd_q_subject_guard(struct kv_call *c)
{
    if (c->argv[2].len != SUBJECT_NAME_BYTES) {
        kv_reply_syntax_error(c);
        return;
    }
    if (!reserve(c)) return;
    if (str_equal(c->argv[3], STR("1")))
        origin_put_row(c->view, SUBJECT_DB, guard_of(c->argv[2]), STR(""), 0);
    else
        origin_remove_row(c->view, SUBJECT_DB, guard_of(c->argv[2]));
    kv_reply_ok(c);
}

/* ---- Erasure ---- */

static u64 raise_to_log(u64 mark, struct changes *log)
{
    changes_open(log);
    return u64_max(mark, u64_max(log->floor, log->last.hlc) + 1);
}

static u64 next_mark(struct kv_machine *m)
{
    u64 mark = u64_max(kv_told(m->kv, m->kv->clock), find_marks(m).erased + 1);

    if (m->kv->records) mark = raise_to_log(mark, &m->changes);
    for (u32 i = 0; m->subscriptions && i < m->subscriptions->count; i++)
        if (m->subscriptions->all[i]->is_active)
            mark = raise_to_log(mark, &m->subscriptions->all[i]->log);
    return mark;
}

static bool remove_keys(struct kv_call *c, str keys, i64 *removed)
{
    struct kv_row row;
    str key;
    u8 db;

    for (struct reader r = reader_of(keys); next_key(&r, &db, &key);) {
        if (!kv_charge(c, 1)) return false;
        if (!view_find(c->view, db, key, &row)) continue;
        view_remove(c->view, db, key, &row);
        ++*removed;
    }
    return true;
}

static bool record_erasure(struct kv_call *c, str name)
{
    struct kv_machine *m = c->machine;
    struct subject_record record = {0};

    if (MUTANT(erase_keeps_subject_key)) record = find_record(c, name);
    record.erased_at = kv_told(m->kv, m->kv->clock);
    record.mark = next_mark(m);
    put_record(c, name, &record);
    if (!kv_charge(c, 1)) return false; /* the row below is not taken back */
    put_marks(m, (struct subject_marks){record.mark, find_marks(m).purged});
    return true;
}

static void erase(struct kv_call *c, const struct search *s)
{
    struct subject_name name = subject_name_of(s->subject);
    struct kv_row guard;
    i64 removed = 0;

    if (origin_find_row(c->view, SUBJECT_DB, guard_of(subject_name_str(&name)), &guard) &&
        !MUTANT(erase_passes_hold)) {
        resp_error(&c->w, SUBJECT_IS_HELD);
    } else if (remove_keys(c, buf_str(&s->keys), &removed) &&
               (s->cursor || record_erasure(c, subject_name_str(&name)))) {
        begin_reply(c, s);
        resp_integer(&c->w, removed);
    }
}

void cmd_q_subject_erase(struct kv_call *c)
{
    struct search s;

    if (search_subject(c, AUTH_WRITE, &s) && reserve(c)) erase(c, &s);
    buf_done(&s.keys);
}

void cmd_q_subject_delete(struct kv_call *c) { cmd_q_subject_erase(c); }

/* ---- Purge ---- */

void cmd_q_subject_mark(struct kv_call *c)
{
    resp_integer(&c->w, (i64)find_marks(c->machine).erased);
}

/* A backfill names a key, and staged changes of a restore have no position yet. */
static bool is_behind(struct feed_subscription *s, u64 mark)
{
    const u8 letter = SUBSCRIPTION_STAGED_LETTER;
    str key, value;

    if (!s->is_active) return false;
    bool has_staged = kept_next(&s->log.rows, &(u32){0}, str_from(&letter, 1), &key, &value);
    return has_staged || (s->backfill.key.len && !s->backfill.is_done && !s->backfill.is_broken) ||
           changes_log_has_between(&s->log, &s->acknowledged, mark);
}

static void purge_subscription(struct feed_subscription *s, u64 mark)
{
    if (!s->is_active) return;
    (void)changes_log_drop_until(&s->log, mark);
    buf_clear(&s->backfill.key);
    subscription_save(s);
}

static void purge(struct kv_machine *m, u64 mark)
{
    for (u32 i = 0; m->subscriptions && i < m->subscriptions->count; i++)
        purge_subscription(m->subscriptions->all[i], mark);
    u64 dropped = m->kv->records && !MUTANT(purge_keeps_feed)
                      ? changes_log_drop_until(&m->changes, mark)
                      : 0;
    if (dropped > m->changes.gone)
        changes_log_set_limits(&m->changes, m->changes.bytes_max, dropped);
    kv_reads_forget(m);
    history_forget(m->kv);
    put_marks(m, (struct subject_marks){u64_max(find_marks(m).erased, mark), mark});
    m->has_purged = true;
}

/* False: an error is replied. */
static bool get_mark(struct kv_call *c, i64 *mark)
{
    const struct kv_machine *m = c->machine;

    if (!kv_get_i64(c, c->argv[2], mark)) return false;
    if (*mark >= 0 && ((u64)*mark <= find_marks(m).erased ||
                       hlc_us((u64)*mark) <= kv_time_us(m->kv) + MARK_AHEAD_US_MAX))
        return true;
    resp_error(&c->w, "ERR the mark is out of range; Q.SUBJECT MARK returns one");
    return false;
}

static bool visit_any_key(void *search, str key, str value)
{
    ((struct search *)search)->slot = store_slot(key);
    return visit_key(search, key, value);
}

/* No client can delete the dead letters of a view. Each consumer has one stream, so a page has all. */
static bool remove_dead_letters(struct kv_call *c)
{
    struct search s = {.db = VIEW_DEAD_LETTER_DATABASE};
    bool ok = kv_ok(c, kv_scan_db(c->machine->kv, s.db, 0, SCAN_ROWS | STORE_EXACT, visit_any_key,
                                  &s, &s.cursor)) &&
              remove_keys(c, buf_str(&s.keys), &(i64){0});

    buf_done(&s.keys);
    return ok;
}

/* FOLLOW mark: counts as an erasure of all that a view or a trigger has deleted here so far. */
void cmd_q_subject_follow(struct kv_call *c)
{
    struct kv_machine *m = c->machine;
    bool is_view = m->is_guarded && !m->kv->is_mirror;
    i64 of_source;

    if (!get_mark(c, &of_source) || (is_view && !remove_dead_letters(c))) return;
    u64 mark = u64_max(next_mark(m), (u64)of_source);
    put_marks(m, (struct subject_marks){mark, find_marks(m).purged});
    resp_integer(&c->w, (i64)mark);
}

void cmd_q_subject_purge(struct kv_call *c)
{
    struct kv_machine *m = c->machine;
    i64 mark;

    if (!get_mark(c, &mark)) return;
    bool is_due = (u64)mark > find_marks(m).purged;
    for (u32 i = 0; is_due && m->subscriptions && i < m->subscriptions->count; i++) {
        struct feed_subscription *s = m->subscriptions->all[i];
        if (!is_behind(s, (u64)mark)) continue;
        resp_errorf(&c->w, "TRYAGAIN subscription '%.*s' has not read the deletions yet",
                    STR_ARG(s->name));
        return;
    }
    if (is_due && !find_marks(m).erased && !reserve(c)) return;
    if (is_due) purge(m, (u64)mark);
    kv_reply_ok(c);
}

/* ---- Keys for backups and producers. These commands take the name of a record ---- */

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
    if (!reserve(c)) return;
    struct subject_record record = find_record(c, name);
    if (!record.has_key && record.erased_at <= (u64)since) {
        record.has_key = true;
        mem_copy(record.key, key.at, key.len);
        put_record(c, name, &record);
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
    if (!reserve(c)) return;
    struct subject_record record = find_record(c, c->argv[2]);
    record.erased_at = u64_max(record.erased_at, u64_min((u64)at, kv_told(kv, kv->clock)));
    put_record(c, c->argv[2], &record);
    kv_reply_ok(c);
}

void cmd_q_subject_record(struct kv_call *c)
{
    struct subject_record record = find_record(c, c->argv[2]);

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
    if (kv->has_subjects && !kv_ok(c, kv_scan_db(kv, SUBJECT_DB, (u64)cursor,
                                                 SCAN_ROWS | STORE_EXACT, visit, page, next)))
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
        struct subject_record record = find_record(c, name);
        reply[8] |= record.erased_at != 0;
        if (!record.has_key || str_equal(c->argv[4], STR("1"))) continue;
        if (record.erased_at)
            put_record(
                c, name,
                &(struct subject_record){.erased_at = record.erased_at, .mark = record.mark});
        else
            origin_remove_row(c->view, SUBJECT_DB, name);
    }
    buf_done(&names);
    if (!kv_charge(c, 1)) return; /* a purge is not taken back */
    c->machine->kv->has_subjects = true;
    purge(c->machine, next_mark(c->machine));
    put_u64(reply, next);
    resp_bulk(&c->w, str_from(reply, sizeof reply));
}
