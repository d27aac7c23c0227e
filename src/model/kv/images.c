/* See images.h. */
#include "model/kv/images.h"

#include "base/mutant.h"
#include "base/search.h"
#include "model/kv/effects.h"
#include "model/kv/hash.h"
#include "model/kv/set.h"
#include "model/kv/state.h"
#include "model/kv/zset.h"

#include <stdlib.h>

#define ENTRY_BYTES_MAX (32 * MIB) /* recorded by one log entry; later images are omitted */
#define CHUNK_BYTES     (64 * KIB) /* of a backfill */
#define KEPT_BYTES_MAX  (64 * KIB) /* of an idle buffer */
#define BYTES_PER_STEP  64
#define MEMBER_OVERHEAD (2 * sizeof(u32) + ZSET_SCORE_BYTES) /* in an image, at most */

struct texts {
    struct buf kept;
    u64 bytes; /* above IMAGE_BYTES_MAX, `kept` is incomplete */
    bool has_no_limit;
};

struct image_edit {
    struct texts removed, added;
    struct buf hashes; /* as images.before */
};

void images_done(struct images *images)
{
    mem_free(images->watches);
    buf_done(&images->recorded.bytes);
    buf_done(&images->before);
    buf_done(&images->change);
    buf_done(&images->old_text);
    *images = (struct images){0};
}

/* ---- The format ---- */

struct image image_read(struct reader *r)
{
    struct image image = {.type = reader_u8(r)};

    if (!image.type) return image;
    image.omitted = reader_u64(r);
    image.expire_us = reader_u64(r);
    image.texts = reader_str(r, reader_u32(r));
    return image;
}

bool image_next_text(struct reader *texts, str *out)
{
    if (!reader_left(texts)) return false;
    *out = reader_str(texts, reader_u32(texts));
    return !texts->bad;
}

static bool is_full(const struct texts *t)
{
    return t->bytes > IMAGE_BYTES_MAX && !t->has_no_limit;
}

static void add_text(struct texts *t, str text)
{
    t->bytes += sizeof(u32) + text.len;
    if (is_full(t)) return;
    buf_append_u32(&t->kept, (u32)text.len);
    buf_append_str(&t->kept, text);
}

static void add_scored(struct texts *t, str member, double score)
{
    u8 bytes[ZSET_SCORE_BYTES];

    zset_put_score(score, bytes);
    add_text(t, member);
    add_text(t, str_from(bytes, sizeof bytes));
}

static void add_entry(struct texts *t, struct stream_id id, str fields)
{
    u8 bytes[STREAM_ID_BYTES];

    stream_put_id(id, bytes);
    add_text(t, str_from(bytes, sizeof bytes));
    add_text(t, fields);
}

static void put_image(const struct view *v, const struct kv_head *head, const struct texts *t,
                      struct buf *out)
{
    bool omits = is_full(t) || v->kv->images->recorded.bytes.len > ENTRY_BYTES_MAX;
    str kept = omits ? STR("") : buf_str(&t->kept);

    buf_append_u8(out, head->type);
    buf_append_u64(out, omits ? t->bytes : 0);
    buf_append_u64(out, head->expire_us);
    buf_append_u32(out, (u32)kept.len);
    buf_append_str(out, kept);
}

/* ---- Elements ---- */

/* A view before all time, in which nothing has expired and no step is counted. */
static struct view raw_view(const struct view *v)
{
    return (struct view){.kv = v->kv, .steps_max = UINT64_MAX};
}

static void note_failure(struct view *v, const struct view *raw, err e)
{
    if (!v->failed) v->failed = e ? e : raw->failed;
}

static err add_named_fields(struct value *x, str fields, struct texts *out)
{
    struct reader r = reader_of(fields);
    str field, value;
    bool found;

    while (image_next_text(&r, &field)) {
        err e = hash_get(x, field, &value, &found);
        if (e) return e;
        if (!found) continue;
        add_text(out, field);
        add_text(out, value);
    }
    return OK;
}

static err add_fields(struct value *x, str fields, struct texts *out)
{
    struct hash_walk walk;
    struct hash_field f;
    bool has_more = true;

    if (fields.len) return add_named_fields(x, fields, out);
    err e = hash_walk_at(x, 0, &walk);
    while (!e && has_more && !is_full(out)) {
        e = hash_next(&walk, &f, &has_more);
        if (e || !has_more) break;
        add_text(out, f.field);
        add_text(out, f.value);
    }
    return e;
}

static err add_members(struct value *x, u64 at, u64 count, struct texts *out)
{
    struct set_walk set;
    struct zset_walk zset;
    struct zset_member m;
    bool is_set = x->head.type == HEAD_TYPE_SET;
    err e = is_set ? set_walk_at(x, at, &set) : zset_walk_at(x, at, &zset);

    for (; !e && count && !is_full(out); count--) {
        e = is_set ? set_next(&set, &m.member) : zset_next(&zset, &m);
        if (!e && is_set) add_text(out, m.member);
        if (!e && !is_set) add_scored(out, m.member, m.score);
    }
    return e;
}

/* From *place on, until `out` has more than `bytes`. */
static err add_entries(struct value *x, u32 *place, u64 bytes, struct stream_id *last,
                       struct texts *out)
{
    struct stream_walk walk;
    str fields;
    err e = *place < stream_count(x) ? stream_walk_begin(&walk, x, *place, false) : OK;

    for (; !e && *place < stream_count(x) && out->bytes <= bytes; ++*place) {
        e = stream_walk_next(&walk, last, &fields);
        if (!e) add_entry(out, *last, fields);
    }
    return e;
}

static err add_elements(struct value *x, str fields, struct texts *out)
{
    struct stream_id last;
    u32 place = 0;

    switch (x->head.type) {
    case HEAD_TYPE_HASH: return add_fields(x, fields, out);
    case HEAD_TYPE_STREAM:
        return add_entries(x, &place, out->has_no_limit ? UINT64_MAX : IMAGE_BYTES_MAX, &last, out);
    case HEAD_TYPE_LIST: return OK;
    default: return add_members(x, 0, x->head.count, out);
    }
}

static void put_whole(struct view *v, const struct image_watch *watch, str key,
                      const struct kv_row *row, struct buf *out)
{
    struct texts texts = {0};

    if (row->head.type == HEAD_TYPE_STRING || row->head.type == HEAD_TYPE_JSON) {
        add_text(&texts, row->value);
    } else {
        struct view raw = raw_view(v);
        struct value x;
        err e = value_open(&x, &raw, 0, key, row, row->head.type);
        if (!e) e = add_elements(&x, watch->fields, &texts);
        value_close(&x);
        note_failure(v, &raw, e);
    }
    put_image(v, &row->head, &texts, out);
    v->steps += texts.kept.len / BYTES_PER_STEP;
    buf_done(&texts.kept);
}

/* ---- Records ---- */

static const struct image_watch *next_watch(const struct images *images, u32 *at, u8 db, str key)
{
    while (!db && !images->is_muted && *at < images->count) {
        const struct image_watch *watch = &images->watches[(*at)++];
        if (watch->records == WATCH_IMAGES && str_begins(key, watch->prefix)) return watch;
    }
    return NULL;
}

enum { CHANGE_HEAD_BYTES = 11, REST_LENGTH_AT = 7 };

static struct buf *begin_record(struct images *images, const char *event, str key,
                                enum image_record_kind kind, u32 backfill)
{
    struct buf *out = &images->change;

    buf_clear(out);
    buf_append_u8(out, (u8)strlen(event));
    buf_append_u8(out, 0);
    buf_append_u8(out, IMAGE_HOLDS);
    buf_append_u32(out, (u32)key.len);
    buf_append_u32(out, 0);
    buf_append_text(out, event);
    buf_append_str(out, key);
    buf_append_u8(out, (u8)kind);
    buf_append_u32(out, backfill);
    return out;
}

static void end_record(struct images *images, const struct image_watch *watch)
{
    struct buf *change = &images->change;
    u8 *head = buf_bytes(change);
    size_t rest = change->len - CHANGE_HEAD_BYTES - head[0] - get_u32(head + 3);

    put_u32(head + REST_LENGTH_AT, (u32)rest);
    feed_add(&images->recorded, &(struct feed_event){FEED_RECORDED, watch->id, buf_str(change)});
    if (change->cap > KEPT_BYTES_MAX) buf_done(change);
}

void images_record_effect(struct images *images, const struct image_watch *watch, const char *event,
                          str key, str fragment)
{
    buf_append_str(begin_record(images, event, key, IMAGE_EFFECT, watch->backfill->number),
                   fragment);
    end_record(images, watch);
}

u64 backfill_position(const struct kv *kv, str key)
{
    return kv->span.by_key ? 0 : store_position(key);
}

bool backfill_has_passed(const struct kv *kv, const struct backfill *b, str key)
{
    if (b->is_done || MUTANT(backfill_counts_key_twice)) return true;
    u64 position = backfill_position(kv, key);
    return position != b->position ? position < b->position
                                   : str_compare(key, buf_str(&b->key)) < 0;
}

/* The number of the backfill, if it has passed the key. */
static u32 passed_by(const struct kv *kv, const struct backfill *b, str key)
{
    return b->number && backfill_has_passed(kv, b, key) ? b->number : 0;
}

static struct buf *begin_change(struct view *v, const struct image_watch *watch, const char *event,
                                str key)
{
    return begin_record(v->kv->images, event, key, IMAGE_CHANGE,
                        passed_by(v->kv, watch->backfill, key));
}

/* A backfill cannot go on in the middle of a stream that has been replaced. */
static void break_half_recorded(struct images *images, const struct image_watch *watch, str key)
{
    const struct backfill *b = watch->backfill;

    if ((b->entry.ms || b->entry.seq) && str_equal(key, buf_str(&b->key)))
        feed_add(&images->recorded,
                 &(struct feed_event){.kind = FEED_RECORDED, watch->id | IMAGE_BREAKS_BACKFILL});
}

/* ---- Changes ---- */

static size_t begin_sized(struct buf *out)
{
    buf_append_u32(out, 0);
    return out->len;
}

static void end_sized(struct buf *out, size_t from)
{
    put_u32(buf_bytes(out) + from - sizeof(u32), (u32)(out->len - from));
}

static bool has_whole_images(u8 type)
{
    return type == HEAD_TYPE_STRING || type == HEAD_TYPE_JSON || type == HEAD_TYPE_HASH;
}

/* The pages of a value that is being saved have changed already, so its old row cannot be read. */
static void put_before(struct view *v, const struct image_watch *watch, str key,
                       const struct kv_row *old, struct buf *out)
{
    static const struct texts none;
    const struct value *saving = v->kv->images->saving;

    if (!old)
        buf_append_u8(out, 0);
    else if (old->head.type == HEAD_TYPE_STREAM)
        put_image(v, &old->head, &none, out);
    else if (saving && !has_whole_images(old->head.type))
        put_image(v, &old->head, saving->edit ? &saving->edit->removed : &none, out);
    else if (!saving || !(old->head.flags & HEAD_PAGES))
        put_whole(v, watch, key, old, out);
}

void images_before(struct view *v, u8 db, str key, const struct kv_row *old)
{
    struct images *images = v->kv->images;
    const struct image_edit *edit = images->saving ? images->saving->edit : NULL;
    const struct image_watch *watch;

    if (images->has_effects && !db) effects_before(v, old);
    buf_clear(&images->before);
    images->expire_before_us = old ? old->head.expire_us : 0;
    if (edit && edit->hashes.len) {
        buf_append_str(&images->before, buf_str(&edit->hashes));
        return;
    }
    for (u32 at = 0; (watch = next_watch(images, &at, db, key));) {
        size_t from = begin_sized(&images->before);
        put_before(v, watch, key, old, &images->before);
        end_sized(&images->before, from);
    }
}

/* A new expiry time is a save without an edit. */
void images_before_expiry(struct view *v, u8 db, str key, const struct kv_row *row)
{
    static const struct value unchanged;

    v->kv->images->saving = &unchanged;
    images_before(v, db, key, row);
}

static void put_after(struct view *v, const struct image_watch *watch, str key,
                      const struct kv_row *row, struct buf *out)
{
    static const struct texts none;
    const struct value *saving = v->kv->images->saving;

    if (!row)
        buf_append_u8(out, 0);
    else if (saving && !has_whole_images(row->head.type))
        put_image(v, &row->head, saving->edit ? &saving->edit->added : &none, out);
    else
        put_whole(v, watch, key, row, out);
}

/* The old image of a paged hash whose fields have not changed. */
static void put_unedited(struct view *v, const struct image_watch *watch, str key,
                         const struct kv_row *row, struct buf *out)
{
    struct kv_row old = row ? *row : (struct kv_row){0};

    old.head.expire_us = v->kv->images->expire_before_us;
    put_after(v, watch, key, row ? &old : NULL, out);
}

void images_after(struct view *v, u8 db, str key, const char *event)
{
    struct images *images = v->kv->images;
    struct reader befores = reader_of(buf_str(&images->before));
    const struct image_watch *watch;
    struct kv_row row;
    bool exists = images->before.len && view_find_any(v, db, key, &row);

    if (!event) event = v->is_settling ? "hexpired" : images->event;
    for (u32 at = 0; (watch = next_watch(images, &at, db, key));) {
        str before = reader_str(&befores, reader_u32(&befores));
        struct buf *out = begin_change(v, watch, event, key);
        buf_append_str(out, before);
        if (!before.len) put_unedited(v, watch, key, exists ? &row : NULL, out);
        put_after(v, watch, key, exists ? &row : NULL, out);
        end_record(images, watch);
        if (!images->saving) break_half_recorded(images, watch, key);
    }
    if (images->has_effects && !db) effects_after(v, key);
    images->saving = NULL;
    if (images->before.cap > KEPT_BYTES_MAX) buf_done(&images->before);
}

void images_note_database(struct view *v)
{
    struct images *images = v->kv->images;

    for (u32 i = 0; i < images->count; i++) {
        const struct image_watch *watch = &images->watches[i];
        u32 backfill = watch->records == WATCH_IMAGES ? 0 : watch->backfill->number;
        struct buf *out = begin_record(images, images->event, STR(""), IMAGE_DATABASE, backfill);
        buf_append_u16(out, 0); /* two absent images */
        end_record(images, watch);
    }
}

/* ---- Edits ---- */

/* NULL: nobody watches the key, or it is new and gets a whole image. */
static struct image_edit *edit_of(struct value *x)
{
    u32 at = 0;

    if (!x->edit && x->found && next_watch(x->view->kv->images, &at, x->db, x->key))
        x->edit = mem_zalloc(sizeof *x->edit);
    return x->edit;
}

void images_edit_free(struct image_edit *edit)
{
    buf_done(&edit->removed.kept);
    buf_done(&edit->added.kept);
    buf_done(&edit->hashes);
    mem_free(edit);
}

void images_edit_hash(struct value *x)
{
    if (x->edit || !(x->row.head.flags & HEAD_PAGES) || !edit_of(x)) return;
    struct view *v = x->view, raw = raw_view(v);
    struct buf *out = &x->edit->hashes;
    const struct image_watch *watch;

    x->view = &raw;
    x->knows_due = false;
    for (u32 at = 0; (watch = next_watch(v->kv->images, &at, x->db, x->key));) {
        struct texts texts = {0};
        note_failure(v, &raw, add_fields(x, watch->fields, &texts));
        size_t from = begin_sized(out);
        put_image(v, &x->row.head, &texts, out);
        end_sized(out, from);
        v->steps += texts.kept.len / BYTES_PER_STEP;
        buf_done(&texts.kept);
    }
    x->view = v;
    x->knows_due = false;
}

void images_edit_set(struct value *x, str member, bool adds)
{
    struct view *v = x->view, raw = raw_view(v);
    bool has = false;

    if (!edit_of(x)) return;
    x->view = &raw;
    note_failure(v, &raw, set_has(x, member, &has));
    x->view = v;
    if (has != adds) add_text(adds ? &x->edit->added : &x->edit->removed, member);
}

void images_edit_zset(struct value *x, str member, double score, bool adds)
{
    if (edit_of(x)) add_scored(adds ? &x->edit->added : &x->edit->removed, member, score);
}

void images_edit_remove_range(struct value *x, u64 at, u64 count)
{
    struct view *v = x->view, raw = raw_view(v);

    if (!edit_of(x)) return;
    x->view = &raw;
    note_failure(v, &raw, add_members(x, at, count, &x->edit->removed));
    x->view = v;
}

void images_edit_stream(struct value *x, struct stream_id id, str fields)
{
    if (edit_of(x)) add_entry(&x->edit->added, id, fields);
}

/* ---- Replacements ---- */

struct contents { /* of a whole value; a list has none */
    u8 type;
    struct texts texts;
    u64 entries_added; /* of a stream, ever */
};

struct image_replacement {
    struct kv_head old;
    struct contents contents;
    struct buf befores; /* as images.before */
};

static bool has_elements(u8 type) { return !has_whole_images(type) && type != HEAD_TYPE_LIST; }

static bool is_text(u8 type) { return type == HEAD_TYPE_STRING || type == HEAD_TYPE_JSON; }

static struct contents read_contents(struct view *v, str key, const struct kv_row *row)
{
    struct contents all = {.type = row->head.type, .texts.has_no_limit = true};

    if (is_text(all.type)) {
        add_text(&all.texts, row->value);
    } else {
        struct view raw = raw_view(v);
        struct stream_own own = {0};
        struct value x;
        err e = value_open(&x, &raw, 0, key, row, all.type);
        if (!e && all.type == HEAD_TYPE_STREAM) e = stream_own(&x, &own);
        if (!e) e = add_elements(&x, STR(""), &all.texts);
        value_close(&x);
        note_failure(v, &raw, e);
        all.entries_added = own.added;
    }
    v->steps += all.texts.kept.len / BYTES_PER_STEP;
    return all;
}

/* The one or two texts of a member, a field or an entry. */
static str next_element(struct reader *r, u8 type)
{
    const u8 *from = r->at;
    str text;

    for (u32 i = type == HEAD_TYPE_SET || is_text(type); i < 2; i++)
        (void)image_next_text(r, &text);
    return str_from(from, (size_t)(r->at - from));
}

static int compare_elements(const void *a, const void *b)
{
    return str_compare(*(const str *)a, *(const str *)b);
}

/* Adds the elements of `a` that `b` lacks, in their order. Returns their number. Each element of `b`
 * cancels only one of `a`. */
static u64 subtract(const struct contents *a, const struct contents *b, struct texts *out)
{
    u32 count = 0, cap = 0;
    str *sorted = mem_grow(NULL, count, &cap, sizeof *sorted);
    u64 missing = 0;

    for (struct reader r = reader_of(buf_str(&b->texts.kept)); reader_left(&r);) {
        sorted = mem_grow(sorted, count, &cap, sizeof *sorted);
        sorted[count++] = next_element(&r, b->type);
    }
    qsort(sorted, count, sizeof *sorted, compare_elements);
    u32 *cancelled = mem_zalloc((count + 1) * sizeof *cancelled); /* at the first of equal ones */
    for (struct reader r = reader_of(buf_str(&a->texts.kept)); reader_left(&r);) {
        str element = next_element(&r, a->type), text;
        u32 at;
        LOWER_BOUND(at, count, str_compare(sorted[at], element) < 0);
        if (at + cancelled[at] < count && str_equal(sorted[at + cancelled[at]], element)) {
            cancelled[at]++;
            continue;
        }
        missing++;
        for (struct reader texts = reader_of(element); image_next_text(&texts, &text);)
            add_text(out, text);
    }
    mem_free(cancelled);
    mem_free(sorted);
    return missing;
}

struct difference {
    bool is_edit;    /* the new value continues the old one */
    bool is_retimed; /* only its expiry time has changed */
    struct texts removed, added;
};

/* A copy of a key has its expiry time in milliseconds. */
static struct difference compare(struct view *v, const struct image_replacement *r, str key,
                                 const struct kv_row *row)
{
    struct difference d = {0};

    if (!row || row->head.type != r->old.type) return d;
    struct contents now = read_contents(v, key, row);
    bool is_stream = now.type == HEAD_TYPE_STREAM;
    u64 added = subtract(&now, &r->contents, &d.added);
    u64 removed = is_stream ? 0 : subtract(&r->contents, &now, &d.removed);
    d.is_edit = !is_stream || now.entries_added >= r->contents.entries_added + added;
    d.is_retimed = d.is_edit && !added && !removed && now.type != HEAD_TYPE_LIST &&
                   row->head.expire_us / 1000 != r->old.expire_us / 1000;
    buf_done(&now.texts.kept);
    return d;
}

/* A transaction copies no value far above the size limit, so such a value is not compared. */
struct image_replacement *images_begin_replace(struct view *v, u8 db, str key,
                                               const struct kv_row *old)
{
    struct images *images = v->kv->images;
    u32 at = 0;

    if (!next_watch(images, &at, db, key) || MUTANT(replacement_is_recorded_whole) ||
        head_value_bytes(old) > 2 * kv_options(v->kv)->value_bytes_max)
        return NULL;
    struct image_replacement *r = mem_zalloc(sizeof *r);
    images_before(v, db, key, old);
    buf_append_str(&r->befores, buf_str(&images->before));
    r->old = old->head;
    r->contents = read_contents(v, key, old);
    images->is_muted = true;
    return r;
}

/* An edit is one change. Otherwise the old value goes, and the new one comes if there is one. */
static void record_replacement(struct view *v, const struct image_replacement *r, str key,
                               const struct kv_row *row)
{
    struct images *images = v->kv->images;
    struct reader befores = reader_of(buf_str(&r->befores));
    struct difference d = compare(v, r, key, row);
    const char *event = d.is_retimed ? "pexpireat" : images->event;
    const struct image_watch *watch;

    for (u32 at = 0; (watch = next_watch(images, &at, 0, key));) {
        str before = reader_str(&befores, reader_u32(&befores));
        struct buf *out = begin_change(v, watch, event, key);
        if (d.is_edit && has_elements(r->old.type)) {
            put_image(v, &r->old, &d.removed, out);
            put_image(v, &row->head, &d.added, out);
        } else {
            buf_append_str(out, before);
            put_after(v, watch, key, d.is_edit ? row : NULL, out);
        }
        end_record(images, watch);
        if (row && !d.is_edit) {
            out = begin_change(v, watch, event, key);
            buf_append_u8(out, 0);
            put_whole(v, watch, key, row, out);
            end_record(images, watch);
        }
        break_half_recorded(images, watch, key);
    }
    buf_done(&d.removed.kept);
    buf_done(&d.added.kept);
}

void images_end_replace(struct view *v, struct image_replacement *r, str key, bool is_done)
{
    struct kv_row row;

    v->kv->images->is_muted = false;
    if (is_done) record_replacement(v, r, key, view_find_any(v, 0, key, &row) ? &row : NULL);
    buf_done(&r->contents.texts.kept);
    buf_done(&r->befores);
    mem_free(r);
}

/* ---- Saves ---- */

/* A command that names a member twice has added and removed a score that no reader could see. */
static void drop_intermediate_scores(struct image_edit *edit)
{
    struct contents removed = {HEAD_TYPE_ZSET, .texts = edit->removed};
    struct contents added = {HEAD_TYPE_ZSET, .texts = edit->added};

    if (!edit->removed.bytes || !edit->added.bytes || is_full(&edit->removed) ||
        is_full(&edit->added))
        return;
    edit->removed = edit->added = (struct texts){0};
    (void)subtract(&removed, &added, &edit->removed);
    (void)subtract(&added, &removed, &edit->added);
    buf_done(&removed.texts.kept);
    buf_done(&added.texts.kept);
}

void images_begin_save(struct value *x)
{
    x->view->kv->images->saving = x->found ? x : NULL;
    if (x->edit && x->head.type == HEAD_TYPE_ZSET && x->view->has_rules_3)
        drop_intermediate_scores(x->edit);
}

void images_end_save(struct value *x)
{
    x->view->kv->images->saving = NULL;
    if (x->edit) images_edit_free(x->edit);
    x->edit = NULL;
    buf_clear(&x->journal);
}

/* ---- Backfills ---- */

static struct buf *begin_backfill_record(struct view *v, const struct image_watch *watch,
                                         const char *event, str key)
{
    struct buf *out = begin_record(v->kv->images, event, key, IMAGE_BACKFILL,
                                   watch->backfill->number);

    buf_append_u8(out, 0);
    return out;
}

static bool backfill_stream(struct view *v, const struct image_watch *watch, str key,
                            const struct kv_row *row, struct stream_id *entry)
{
    struct view raw = raw_view(v);
    struct stream_own own = {0};
    struct texts texts = {0};
    struct value x;
    u32 place = 0;
    bool found = false;

    err e = value_open(&x, &raw, 0, key, row, HEAD_TYPE_STREAM);
    if (!e) e = stream_own(&x, &own);
    if (!e) e = stream_find(&x, *entry, &place, &found);
    place += found;
    if (!e) e = add_entries(&x, &place, CHUNK_BYTES, entry, &texts);
    note_failure(v, &raw, e);
    const char *event = own.added > stream_count(&x) ? "backfill-trimmed" : "backfill";
    put_image(v, &x.head, &texts, begin_backfill_record(v, watch, event, key));
    end_record(v->kv->images, watch);
    value_close(&x);
    buf_done(&texts.kept);
    return place >= row->head.count;
}

/* All records of the value belong to one log entry, so no change comes between them. */
static void backfill_members(struct view *v, const struct image_watch *watch, str key,
                             const struct kv_row *row)
{
    struct contents all = read_contents(v, key, row);

    for (struct reader r = reader_of(buf_str(&all.texts.kept)); reader_left(&r);) {
        struct texts chunk = {0};
        while (reader_left(&r) && chunk.kept.len < CHUNK_BYTES)
            buf_append_str(&chunk.kept, next_element(&r, row->head.type));
        chunk.bytes = chunk.kept.len;
        put_image(v, &row->head, &chunk, begin_backfill_record(v, watch, "backfill", key));
        end_record(v->kv->images, watch);
        buf_done(&chunk.kept);
    }
    buf_done(&all.texts.kept);
}

bool images_backfill_key(struct view *v, const struct image_watch *watch, str key, u64 bytes_max,
                         struct stream_id *entry)
{
    struct kv_row row;

    if (!view_find_any(v, 0, key, &row)) return true;
    if (row.head.type == HEAD_TYPE_STREAM) return backfill_stream(v, watch, key, &row, entry);
    u64 bytes = head_value_bytes(&row) + row.head.count * MEMBER_OVERHEAD;
    if (has_elements(row.head.type) && bytes <= u64_min(bytes_max, ENTRY_BYTES_MAX / 2)) {
        backfill_members(v, watch, key, &row);
        return true;
    }
    put_whole(v, watch, key, &row, begin_backfill_record(v, watch, "backfill", key));
    end_record(v->kv->images, watch);
    return true;
}
