/* What an entry has changed since a mark, so that it can be taken back: rows as they were, the latest
 * last. A handler writes to the store at once and reads its own writes there; only who may stop
 * halfway (a command over many elements, a script) pays for the copies. */
#include "model/kv/undo.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "model/kv/history.h"
#include "model/kv/images.h"
#include "model/kv/pieces.h"
#include "model/kv/segments.h"
#include "replica/machine/feed.h"

/* kind:u8 | db:u8 | keyspace:u32 | ver:u64 | n:u32 | page:u64 | key_len:u32 | was:u8 | before:u64 | created:u64 | deleted:u64 |
 * key | bytes | size:u32 */
#define NOTE_FIXED_BYTES 55 /* before the key */

static inline u8 *put_bytes(u8 *to, str bytes)
{
    mem_copy(to, bytes.at, bytes.len);
    return to + bytes.len;
}

/* Inlined, so that each caller writes only the fields that it has. */
__attribute__((always_inline)) static inline void note(struct view *v, const struct undone *u)
{
    struct buf *b = &v->kv->undo;
    size_t size = NOTE_FIXED_BYTES + u->life.key.len + u->head.len + u->bytes.len;
    u8 *fixed = buf_reserve(b, size + 4);

    fixed[0] = u->kind;
    fixed[1] = u->db;
    put_u32(fixed + 2, u->keyspace);
    put_u64(fixed + 6, u->life.ver);
    put_u32(fixed + 14, u->life.n);
    put_u64(fixed + 18, u->page);
    put_u32(fixed + 26, (u32)u->life.key.len);
    fixed[30] = u->was;
    put_u64(fixed + 31, u->before);
    put_u64(fixed + 39, u->created_ver);
    put_u64(fixed + 47, u->deleted_ver);
    u8 *to = put_bytes(fixed + NOTE_FIXED_BYTES, u->life.key);
    to = put_bytes(to, u->head);
    to = put_bytes(to, u->bytes);
    put_u32(to, (u32)size);
    buf_extend(b, size + 4);
    v->marks.fresh |= !u->before;
}

static struct undone latest(const struct buf *b, size_t *start)
{
    u32 size = get_u32(buf_bytes(b) + b->len - 4);
    struct undone u = {0};

    *start = b->len - 4 - size;
    struct reader r = reader_of(str_from(buf_bytes(b) + *start, size));
    u.kind = reader_u8(&r);
    u.db = reader_u8(&r);
    u.keyspace = reader_u32(&r);
    u.life.ver = reader_u64(&r);
    u.life.n = reader_u32(&r);
    u.page = reader_u64(&r);
    u32 key_len = reader_u32(&r);
    u.was = reader_u8(&r);
    u.before = reader_u64(&r);
    u.created_ver = reader_u64(&r);
    u.deleted_ver = reader_u64(&r);
    u.life.key = reader_str(&r, key_len);
    u.bytes = reader_str(&r, reader_left(&r));
    assert(!r.bad);
    return u;
}

/* A script, or a command over very many elements, changes the same rows again and again. What each was like at the latest mark is
 * enough, so from some length on the places of notes are kept in a direct-mapped table. */
#define NOTED      4096
#define NOTED_FROM (64 * KIB)

static u64 *noted_place(struct kv *kv, const struct undone *u)
{
    u64 hash = u->kind == UNDO_HEAD ? hash_mix(hash64(u->life.key.at, u->life.key.len), u->keyspace)
                                    : hash_mix(hash_mix(u->life.ver, u->life.n), u->page);

    if (!kv->noted) kv->noted = mem_zalloc_array(NOTED, sizeof *kv->noted);
    return &kv->noted[hash % NOTED];
}

static bool is_note_of(struct view *v, u64 place, const struct undone *u)
{
    struct reader r = reader_of(buf_str(&v->kv->undo));

    if (place < v->forgotten) return false;
    reader_str(&r, (size_t)(place - v->forgotten));
    bool same = reader_u8(&r) == u->kind && reader_u8(&r) == u->db &&
                reader_u32(&r) == u->keyspace && reader_u64(&r) == u->life.ver &&
                reader_u32(&r) == u->life.n && reader_u64(&r) == u->page;
    u32 key_len = reader_u32(&r);
    reader_str(&r, 1 + 8 + 8 + 8);
    return same && str_equal(reader_str(&r, key_len), u->life.key) && !r.bad;
}

/* Of a row that is about to change, unless that is known since the latest mark. */
static void note_once(struct view *v, struct undone *u)
{
    struct kv *kv = v->kv;

    if (UNLIKELY(kv->undo.len >= NOTED_FROM)) {
        u64 *at = noted_place(kv, u);
        bool noted = *at && *at - 1 >= v->marks.outer && is_note_of(v, *at - 1, u);
        if (noted && *at - 1 >= v->marks.latest) return;
        u->before = noted ? *at : 0;
        *at = v->forgotten + kv->undo.len + 1;
    }
    note(v, u);
}

void undo_note_head(struct view *v, u8 db, str key, const struct kv_row *old)
{
    struct undone u = {.kind = UNDO_HEAD, .db = db, .was = old != NULL, .life.key = key};
    u8 head[HEAD_BYTES_MAX];

    u.keyspace = kv_keyspace_of(&v->kv->dbs[db], key);
    u.created_ver = v->kv->dbs[db].created_ver;
    if (v->kv->deletes) u.deleted_ver = *kv_delete_bucket(v->kv, u.keyspace, key);
    if (old) {
        u.head = str_from(head, head_pack(&old->head, head));
        u.bytes = old->value;
    }
    note_once(v, &u);
}

void undo_forget_pages(struct view *v)
{
    mem_free(v->kv->noted);
    v->kv->noted = NULL;
}

void undo_note_page(struct view *v, u32 keyspace, const struct store_life *life, u64 page, bool was,
                    str bytes)
{
    struct undone u = {.kind = UNDO_PAGE,
                       .keyspace = keyspace,
                       .life = *life,
                       .page = page,
                       .was = was,
                       .bytes = bytes};

    note_once(v, &u);
}

/* The bytes of an UNDO_EDIT: this, then what the change dropped. */
struct edit_undo {
    u32 change_at, change_bytes;
    u16 patch_at, patch_bytes;
    u8 patched[4];
};

/* The history reads whole pages from the notes, and so does note_once. */
void undo_note_edit(struct view *v, u32 keyspace, const struct store_life *life, u64 page,
                    const struct edit *edit)
{
    const struct splice *change = &edit->change, *patch = &edit->patch;
    struct edit_undo e = {
        (u32)change->at, (u32)change->with.len, (u16)patch->at, (u16)patch->drop, {0}};

    if (v->kv->has_history || v->kv->undo.len >= NOTED_FROM || patch->drop > sizeof e.patched ||
        patch->at + patch->drop > size_min(change->at, UINT16_MAX)) {
        undo_note_page(v, keyspace, life, page, true, edit->old);
        return;
    }
    mem_copy(e.patched, edit->old.at + patch->at, patch->drop);
    note(v, &(struct undone){.kind = UNDO_EDIT,
                             .keyspace = keyspace,
                             .life = *life,
                             .page = page,
                             .head = str_from(&e, sizeof e),
                             .bytes = str_from(edit->old.at + change->at, change->drop)});
}

void undo_each(struct view *v, undone_fn fn, void *context)
{
    struct buf all = v->kv->undo;
    size_t *starts = NULL, start;
    u32 count = 0, cap = 0;

    for (; all.len; all.len = start) {
        (void)latest(&all, &start);
        starts = mem_grow(starts, count, &cap, sizeof *starts);
        starts[count++] = all.len;
    }
    while (count) {
        all.len = starts[--count];
        struct undone u = latest(&all, &start);
        fn(context, &u);
    }
    mem_free(starts);
}

/* ---- lives that end: when nobody can want them back ---- */

void undo_drop_later(struct view *v, u32 keyspace, const struct store_life *life, u64 pages_max)
{
    note(v, &(struct undone){
                .kind = UNDO_LIFE, .keyspace = keyspace, .life = *life, .page = pages_max});
    v->drops = true;
}

/* From the latest to the first: their order does not matter, and only sizes at the end are known. */
static void drop_lives(struct view *v)
{
    struct buf rest = v->kv->undo;
    size_t start;

    for (; v->drops && rest.len; rest.len = start) {
        struct undone u = latest(&rest, &start);
        if (u.kind == UNDO_LIFE) store_drop_life(v->kv->store, u.keyspace, &u.life, u.page);
    }
    v->drops = false;
}

/* ---- whole databases ---- */

void undo_note_database(struct view *v, const struct database_undo *d)
{
    note(v, &(struct undone){.kind = UNDO_DATABASE, .bytes = str_from(d, sizeof *d)});
    v->has_databases = true;
}

static struct database_undo database_of(const struct undone *u)
{
    struct database_undo d;

    assert(u->bytes.len == sizeof d);
    mem_copy(&d, u->bytes.at, sizeof d);
    return d;
}

/* After the lives, also those of the history: their pages may lie in a flushed database. */
static void discard_databases(struct view *v)
{
    struct buf rest = v->kv->undo;
    size_t start;
    bool flushed = false;

    for (; v->has_databases && rest.len; rest.len = start) {
        struct undone u = latest(&rest, &start);
        if (u.kind != UNDO_DATABASE) continue;
        struct database_undo d = database_of(&u);
        history_forget(v->kv);
        database_discard(v->kv, &d);
        flushed |= !d.is_swap;
    }
    if (flushed && store_was_cut(v->kv->store)) kv_own(v->kv, false);
    v->has_databases = false;
}

void undo_forget(struct view *v)
{
    size_t before = v->kv->undo.len;

    drop_lives(v);
    discard_databases(v);
    buf_clear(&v->kv->undo);
    v->forgotten += before;
}

/* ---- back to a mark ---- */

static void restore_head(struct view *v, const struct undone *u)
{
    struct kv_db *d = &v->kv->dbs[u->db];
    str key = u->life.key, now;
    struct kv_row row;
    struct kv_change by = {0};
    bool found;

    err e = store_get(v->kv->store, u->keyspace, key, &now, &found);
    if (!e && found && !head_decode(now, &row)) e = ERR_CORRUPT;
    if (e) {
        v->failed = e;
        return;
    }
    if (found) {
        by.keys--;
        by.expires -= head_expires(&row.head);
        by.bytes -= (i64)(key.len + head_value_bytes(&row));
    }
    if (u->was) {
        bool good = head_decode(u->bytes, &row);
        assert(good);
        by.keys++;
        by.expires += head_expires(&row.head);
        by.bytes += (i64)(key.len + head_value_bytes(&row));
        store_put(v->kv->store, u->keyspace, key, u->bytes, (str){0});
    } else if (found) {
        store_delete(v->kv->store, u->keyspace, key);
    }
    kv_count(v->kv, d, key, by);
    d->created_ver = u->created_ver;
    if (v->kv->deletes) *kv_delete_bucket(v->kv, u->keyspace, key) = u->deleted_ver;
    if (d->pieces && by.keys) v->failed = pieces_settle(v->kv, d, key);
}

static void restore_page(struct view *v, const struct undone *u)
{
    if (u->was)
        store_page_put(v->kv->store, u->keyspace, &u->life, u->page, u->bytes, (str){0});
    else
        store_page_delete(v->kv->store, u->keyspace, &u->life, u->page);
}

static void revert_edit(struct view *v, const struct undone *u)
{
    struct edit_undo e;
    struct edit back;
    bool found;

    v->failed = store_page_get(v->kv->store, u->keyspace, &u->life, u->page, &back.old, &found);
    if (v->failed) return;
    assert(found);
    mem_copy(&e, u->bytes.at, sizeof e);
    back.change = (struct splice){e.change_at, e.change_bytes,
                                  str_from(u->bytes.at + sizeof e, u->bytes.len - sizeof e)};
    back.patch = (struct splice){e.patch_at, e.patch_bytes, str_from(e.patched, e.patch_bytes)};
    store_page_edit(v->kv->store, u->keyspace, &u->life, u->page, &back);
}

/* By the `db` of an UNDO_FEED. */
static struct feed *feed_numbered(struct kv *kv, u8 number)
{
    if (number < 2) return number ? &kv->recorded : kv->feed;
    return MUTANT(images_survive_rollback) ? NULL : &kv->images->recorded;
}

void view_keep_told(struct view *v)
{
    const struct feed *f = v->kv->feed;

    if (f && v->applying)
        note(v, &(struct undone){.kind = UNDO_FEED, .page = f->bytes.len, .life.n = f->count});
    f = &v->kv->recorded;
    if (v->kv->records && v->applying)
        note(v, &(struct undone){
                    .kind = UNDO_FEED, .db = 1, .page = f->bytes.len, .life.n = f->count});
    if (LIKELY(!v->kv->images) || !v->applying) return;
    f = &v->kv->images->recorded;
    note(v, &(struct undone){.kind = UNDO_FEED, .db = 2, .page = f->bytes.len, .life.n = f->count});
}

u64 view_mark(struct view *v)
{
    u64 now = v->forgotten + v->kv->undo.len;

    view_keep_told(v);
    v->marks = (struct view_marks){v->applying, now, v->marks.on ? v->marks.latest : now, false};
    return now;
}

void view_unmark(struct view *v, const struct view_marks *before)
{
    struct buf *b = &v->kv->undo;
    u64 mark = v->marks.latest;
    bool fresh = v->marks.fresh || mark < v->forgotten;
    size_t start;

    v->marks = *before;
    v->marks.fresh |= fresh;
    for (; !fresh && v->forgotten + b->len > mark; buf_truncate(b, start)) {
        struct undone u = latest(b, &start);
        if (u.kind != UNDO_FEED) *noted_place(v->kv, &u) = u.before;
    }
}

void view_back(struct view *v, u64 mark)
{
    struct buf *b = &v->kv->undo;
    size_t to = mark > v->forgotten ? (size_t)(mark - v->forgotten) : 0, start;

    if (MUTANT(halfway_stays)) return;
    undo_forget_pages(v); /* other notes come to lie there */
    v->marks.latest = u64_min(v->marks.latest, mark);
    v->marks.outer = u64_min(v->marks.outer, mark);
    for (; b->len > to && !v->failed; buf_truncate(b, start)) {
        struct undone u = latest(b, &start);
        if (u.kind == UNDO_HEAD) restore_head(v, &u);
        if (u.kind == UNDO_PAGE) restore_page(v, &u);
        if (u.kind == UNDO_EDIT) revert_edit(v, &u);
        if (u.kind == UNDO_DATABASE) {
            struct database_undo d = database_of(&u);
            database_restore(v->kv, &d);
        }
        struct feed *f = u.kind == UNDO_FEED ? feed_numbered(v->kv, u.db) : NULL;
        if (f) feed_back(f, u.page, u.life.n);
    }
}
