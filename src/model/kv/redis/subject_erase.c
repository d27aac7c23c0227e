/* The commands that find and erase the keys of a subject. See subjects.h. */
#include "model/kv/redis/subjects_internal.h"

#include "base/mutant.h"
#include "model/kv/origin.h"
#include "model/kv/redis/cursors.h"
#include "security/auth/acl.h"

enum { SLOT_SHIFT = 48 };

/* ---- The keys of a subject ---- */

struct search {
    str subject; /* empty: all keys of the slot */
    bool is_paged, is_later_page;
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
        if (s->is_paged && s->rows >= SUBJECT_PAGE_ROWS) return true;
        s->db = (u8)(s->cursor >> SLOT_SHIFT);
        s->is_past_slot = false;
        if (kv_keys_in_slot(kv, s->db, s->slot) &&
            (!kv_ok(c, kv_scan_db(kv, s->db, (u64)s->slot << SLOT_SHIFT | (s->cursor & in_slot),
                                  SUBJECT_PAGE_ROWS | STORE_EXACT, visit_key, s, &next)) ||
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
    s->is_later_page = cursor != 0;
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
        bool remains = since >= 0 && subjects_find_record(c, c->argv[2]).erased_at <= (u64)since;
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
        struct subject_record record = subjects_find_record(c, subject_name_str(&name));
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
    if (!subjects_reserve(c)) return;
    if (str_equal(c->argv[3], STR("1")))
        origin_put_row(c->view, SUBJECT_DB, guard_of(c->argv[2]), STR(""), 0);
    else
        origin_remove_row(c->view, SUBJECT_DB, guard_of(c->argv[2]));
    kv_reply_ok(c);
}

/* ---- Erasure ---- */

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

/* A key that is written after the first page can survive, so consumers must not leave that key out. */
static bool record_first_page(struct kv_call *c, str name)
{
    struct subject_record record = subjects_find_record(c, name);

    record.begun_at = kv_told(c->machine->kv, c->machine->kv->clock);
    subjects_put_record(c, name, &record);
    return kv_charge(c, 1);
}

static bool record_erasure(struct kv_call *c, str name, bool is_later_page)
{
    struct kv_machine *m = c->machine;
    struct subject_record record = {0};

    if (MUTANT(erase_keeps_subject_key)) record = subjects_find_record(c, name);
    if (is_later_page) record.begun_at = subjects_find_record(c, name).begun_at;
    record.erased_at = kv_told(m->kv, m->kv->clock);
    record.mark = subjects_next_mark(m);
    subjects_put_record(c, name, &record);
    if (!kv_charge(c, 1)) return false; /* the row below is not taken back */
    subjects_put_marks(m, (struct subject_marks){record.mark, subjects_find_marks(m).purged});
    return true;
}

static bool record_page(struct kv_call *c, const struct search *s, str name)
{
    if (!s->cursor) return record_erasure(c, name, s->is_later_page);
    return s->is_later_page || record_first_page(c, name);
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
               record_page(c, s, subject_name_str(&name))) {
        begin_reply(c, s);
        resp_integer(&c->w, removed);
    }
}

void cmd_q_subject_erase(struct kv_call *c)
{
    struct search s;

    if (search_subject(c, AUTH_WRITE, &s) && subjects_reserve(c)) erase(c, &s);
    buf_done(&s.keys);
}

void cmd_q_subject_delete(struct kv_call *c) { cmd_q_subject_erase(c); }

static bool visit_any_key(void *search, str key, str value)
{
    ((struct search *)search)->slot = store_slot(key);
    return visit_key(search, key, value);
}

/* No client can delete the dead letters of a view. Each consumer has one stream, so a page has all. */
bool subjects_remove_dead_letters(struct kv_call *c)
{
    struct search s = {.db = VIEW_DEAD_LETTER_DATABASE};
    bool ok = kv_ok(c, kv_scan_db(c->machine->kv, s.db, 0, SUBJECT_PAGE_ROWS | STORE_EXACT,
                                  visit_any_key, &s, &s.cursor)) &&
              remove_keys(c, buf_str(&s.keys), &(i64){0});

    buf_done(&s.keys);
    return ok;
}
