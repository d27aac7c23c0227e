/* See effects.h. This file records effects, and effects_apply.c applies them. */
#include "model/kv/effects.h"

#include "base/mutant.h"
#include "model/kv/state.h"
#include "model/kv/tree_journal.h"

#define ENTRY_BYTES_MAX  (32 * MIB) /* recorded by one log entry */
#define SPLICE_BYTES_MIN (4 * KIB)  /* a shorter string is recorded whole */
#define PIECE_BYTES      (256 * KIB)
#define KEPT_BYTES_MAX   (64 * KIB) /* of an idle buffer */

static void put_head(enum effect_kind kind, const struct kv_head *head, struct buf *out)
{
    buf_append_u8(out, (u8)kind);
    buf_append_u8(out, head->type);
    buf_append_u16(out, head->flags);
    buf_append_u32(out, head->count);
    buf_append_u64(out, head->expire_us);
}

static void record(struct images *images, const struct image_watch *watch, str key, str effect)
{
    while (effect.len) {
        str fragment = str_from(effect.at, size_min(effect.len, EFFECT_FRAGMENT_BYTES));
        effect = str_from(effect.at + fragment.len, effect.len - fragment.len);
        images_record_effect(images, watch, effect.len ? EFFECT_EVENT_MORE : EFFECT_EVENT_LAST, key,
                             fragment);
    }
}

/* ---- Whole values ---- */

/* Appends inserts for the elements from *copied on, until `out` has more than `bytes`. */
static err put_elements(struct tree *t, u32 *copied, size_t bytes, struct buf *out)
{
    struct tree_cursor c;
    struct tree_element element;
    err e = *copied < t->count ? tree_at(t, *copied, &c) : OK;

    for (; !e && *copied < t->count && out->len <= bytes; ++*copied) {
        struct tree_op op = {.kind = TREE_OP_INSERT, .tree = t->id, .rank = *copied};
        e = tree_next(&c, &element);
        if (!e && t->shape & TREE_KEYS) e = tree_read(t, &element.key, &op.key);
        if (!e && t->shape & TREE_VALUES) e = tree_read(t, &element.value, &op.value);
        if (!e) tree_op_put(&op, out);
    }
    return e;
}

/* Returns whether all trees are copied to their ends. It counts no step of the request. */
static bool put_trees(struct view *v, str key, const struct kv_row *row, u32 copied[VALUE_TREES],
                      size_t bytes, struct buf *out)
{
    struct view raw = {.kv = v->kv, .steps_max = UINT64_MAX};
    struct value x;
    struct tree *t;
    bool is_whole = true;
    err e = value_open(&x, &raw, 0, key, row, row->head.type);

    for (u8 id = 0; !e && id < value_tree_count(row->head.type); id++) {
        e = value_tree(&x, id, &t);
        if (!e) e = put_elements(t, &copied[id], bytes, out);
        is_whole &= !e && copied[id] >= t->count;
    }
    value_close(&x);
    if (!v->failed) v->failed = e ? e : raw.failed;
    return is_whole;
}

/* False: the value is too large. */
static bool put_whole(struct view *v, str key, const struct kv_row *row, struct buf *out)
{
    put_head(EFFECT_PUT, &row->head, out);
    if (row->head.flags & HEAD_PAGES)
        return head_value_bytes(row) <= ENTRY_BYTES_MAX &&
               put_trees(v, key, row, (u32[VALUE_TREES]){0}, ENTRY_BYTES_MAX, out);
    buf_append_str(out, row->value);
    return true;
}

/* ---- Changes ---- */

void effects_before(struct view *v, const struct kv_row *old)
{
    struct buf *text = &v->kv->images->old_text;

    buf_clear(text);
    if (old && !(old->head.flags & HEAD_PAGES) && old->value.len >= SPLICE_BYTES_MIN)
        buf_append_str(text, old->value);
}

static void put_splice(str old, const struct kv_row *row, struct buf *out)
{
    str now = row->value;
    size_t shared = size_min(old.len, now.len), front = 0, back = 0;

    assert(!shared || (old.at && now.at));
    while (front < shared && old.at[front] == now.at[front]) front++;
    while (back < shared - front && old.at[old.len - back - 1] == now.at[now.len - back - 1])
        back++;
    put_head(EFFECT_SPLICE, &row->head, out);
    buf_append_u32(out, (u32)old.len);
    buf_append_u32(out, (u32)front);
    buf_append_u32(out, (u32)(old.len - front - back));
    buf_append(out, now.at + front, now.len - front - back);
}

/* False: the write has replaced the value, or one side has no trees. A new expiry time is a save
 * without operations. */
static bool find_journal(const struct images *images, const struct kv_row *row, str *out)
{
    const struct value *x = images->saving;

    if (!row || !(row->head.flags & HEAD_PAGES) || !x) return false;
    *out = buf_str(&x->journal);
    return !x->found || x->pages.journal;
}

/* `row` NULL: the key is gone. False: the effect is too large. */
static bool put_change(struct view *v, str key, const struct kv_row *row, struct buf *out)
{
    const struct images *images = v->kv->images;
    str journal;

    if (!row) {
        buf_append_u8(out, EFFECT_DELETE);
    } else if (find_journal(images, row, &journal)) {
        put_head(EFFECT_EDIT, &row->head, out);
        buf_append_str(out, journal);
    } else if (images->old_text.len && !(row->head.flags & HEAD_PAGES)) {
        put_splice(buf_str(&images->old_text), row, out);
    } else {
        return put_whole(v, key, row, out);
    }
    return true;
}

/* Of the value that the backfill is copying. If the write has replaced it, the copy begins again. */
static void put_change_of_copy(struct images *images, const struct image_watch *watch,
                               const struct kv_row *row, struct buf *out)
{
    str journal = STR("");
    bool is_edit = find_journal(images, row, &journal);
    u64 kind = is_edit ? EFFECT_MOVES_COPY : EFFECT_ENDS_COPY;

    if (is_edit && MUTANT(mirror_scan_drops_edit)) return;
    buf_append_u8(out, is_edit ? EFFECT_EDIT_PARTIAL : EFFECT_DELETE);
    buf_append_str(out, journal);
    feed_add(&images->recorded, &(struct feed_event){FEED_RECORDED, watch->id | kind, journal});
}

static void record_change(struct view *v, const struct image_watch *watch, str key)
{
    struct images *images = v->kv->images;
    const struct backfill *b = watch->backfill;
    bool is_copied = b->is_copying && str_equal(key, buf_str(&b->key));
    bool fits = images->recorded.bytes.len <= ENTRY_BYTES_MAX;
    struct buf effect = {0};
    struct kv_row found;

    if (b->number && !is_copied && !backfill_has_passed(v->kv, b, key)) return;
    const struct kv_row *row = view_find_any(v, 0, key, &found) ? &found : NULL;
    if (fits && is_copied) put_change_of_copy(images, watch, row, &effect);
    if (fits && !is_copied) fits = put_change(v, key, row, &effect);
    if (fits)
        record(images, watch, key, buf_str(&effect));
    else
        images_record_effect(images, watch, EFFECT_EVENT_OVERSIZED, key, STR(""));
    buf_done(&effect);
}

void effects_after(struct view *v, str key)
{
    struct images *images = v->kv->images;

    for (u32 i = 0; i < images->count; i++) {
        const struct image_watch *watch = &images->watches[i];
        if (!str_begins(key, watch->prefix)) continue;
        if (watch->records == WATCH_EFFECTS) record_change(v, watch, key);
        if (watch->records == WATCH_KEYS)
            images_record_effect(images, watch, EFFECT_EVENT_KEY, key, STR(""));
    }
    if (images->old_text.cap > KEPT_BYTES_MAX) buf_done(&images->old_text);
}

/* ---- Backfills ---- */

void effects_follow_copy(struct backfill *b, const struct feed_event *event)
{
    struct reader r = reader_of(event->subject);
    struct tree_op op;

    if (event->count & EFFECT_ENDS_COPY) b->is_copying = false;
    while (b->is_copying && tree_op_next(&r, &op)) (void)tree_op_clip(&op, &b->copied[op.tree]);
}

bool effects_backfill_key(struct view *v, const struct image_watch *watch, str key,
                          struct backfill *b)
{
    enum effect_kind kind = b->is_copying ? EFFECT_EDIT : EFFECT_PUT;
    size_t bytes = size_min(PIECE_BYTES, kv_options(v->kv)->value_bytes_max);
    struct buf effect = {0}, elements = {0};
    struct kv_row row;

    if (!b->is_copying) memset(b->copied, 0, sizeof b->copied);
    b->is_copying = false;
    if (!view_find_any(v, 0, key, &row)) return true;
    if (row.head.flags & HEAD_PAGES) {
        const struct kv_head partial = {
            .type = row.head.type, .flags = HEAD_PAGES | HEAD_PARTIAL, .count = 1};
        b->is_copying = !put_trees(v, key, &row, b->copied, bytes, &elements);
        put_head(kind, b->is_copying ? &partial : &row.head, &effect);
        buf_append_str(&effect, buf_str(&elements));
    } else {
        (void)put_whole(v, key, &row, &effect);
    }
    record(v->kv->images, watch, key, buf_str(&effect));
    buf_done(&effect);
    buf_done(&elements);
    return !b->is_copying;
}
