/* A value of many elements, while a request has it open. Small ones are *flat*: texts behind each
 * other in the head row, in whatever order their type wants. Larger ones are trees (tree.h) whose
 * pages are rows of their own. The type decides what the texts are and when to grow.
 *
 *     struct value x;
 *     err e = value_open(&x, view, db, key, found ? &row : NULL, HEAD_TYPE_LIST);
 *     ...read; or change, and set x.head.count...
 *     if (!e) e = value_save(&x);        only after a change; count 0 removes the key, if not a stream
 *     value_close(&x);                   always
 *
 * After an error nothing is saved, and the request goes back to its mark: kv/redis/call.h. */
#pragma once

#include "model/kv/tree.h"
#include "model/kv/view.h"

#define VALUE_TREES     3
#define VALUE_FLAT_MAX  2048 /* bytes; more elements or more bytes want trees */
#define VALUE_FLAT_LEN  512  /* elements */
#define VALUE_PAGE_LOG2 10   /* of new values; each keeps its own */

struct image_edit;

struct value {
    struct view *view;
    u8 db;
    str key;
    bool found;          /* the key was there when it was opened */
    struct kv_row row;   /* then: as it was */
    struct kv_head head; /* to be saved: count, flags, expire_us */

    struct buf made; /* flat texts that were changed */
    bool is_made;
    struct buf tree_key; /* being made by its type */
    u64 due;             /* of a hash with HEAD_PAGES: fields that lie there and are absent */
    bool knows_due;
    struct image_edit *edit; /* owned; what has changed of a watched key: images.h */

    /* with HEAD_PAGES */
    struct tree_pages pages;
    struct store_life life;
    u64 next_page, page_bytes;
    struct buf journal; /* of `pages`, if a watch records effects: effects.h */
    u64 unwritten_page; /* the latest number given out, until its page is put; or 0 */
    u8 page_log2;
    bool is_open[VALUE_TREES];     /* the other trees are as they lie in the row */
    struct tree tree[VALUE_TREES]; /* last: those that are not open are not initialised */
};

/* `row` is the key's from view_find, or NULL: a new value of this type. */
MUST_USE err value_open(struct value *x, struct view *v, u8 db, str key, const struct kv_row *row,
                        u8 type);
MUST_USE err value_save(struct value *x);
void value_close(struct value *x);

/* ---- Flat ---- */

static inline bool value_is_flat(const struct value *x) { return !(x->head.flags & HEAD_PAGES); }

/* All texts. Borrowed until the value is changed. */
str value_flat(const struct value *x);

/* One text after the other; false at the end. A row that cannot be read sets r->bad. */
bool value_next_text(struct reader *r, str *out);

/* Put texts in place of `drop` bytes at byte `at` of the flat ones. They may lie in the value. */
void value_splice(struct value *x, size_t at, size_t drop, const str *texts, u32 count);
size_t value_text_bytes(str text); /* that it takes there */

/* All flat texts anew: made with value_put_text, and taken over. */
void value_put_text(struct buf *texts, str text);
void value_set_flat(struct value *x, struct buf *texts);

/* Would it be too large to be flat with so many bytes and elements more? */
bool value_outgrows(const struct value *x, size_t bytes, u32 elements);

/* From now on it has trees, empty ones; the texts are yours to put into them: they are moved to
 * `texts`, which the caller frees. It never becomes flat again. */
void value_grow(struct value *x, struct buf *texts);

/* ---- Trees ---- */

/* Tree `id` of the type, good until value_close. Which there are: `shapes` in value.c. */
MUST_USE err value_tree(struct value *x, u8 id, struct tree **out);
u8 value_tree_count(u8 type); /* of a type that can have trees */

/* ---- Any type ---- */

/* Count steps that are no page's, as those of a walk over elements. */
MUST_USE static inline err value_charge(struct value *x, u64 steps)
{
    struct view *v = x->view;

    if (UNLIKELY(v->steps + steps > v->steps_max || v->failed ||
                 (v->rest && v->steps + steps >= v->rest_at)))
        return x->pages.ops->charge(&x->pages, steps);
    v->steps += steps;
    return OK;
}

/* The key's value at another key, where nothing is; a new one there. `row` is that of view_find. */
MUST_USE err value_copy(struct view *v, u8 db, str key, const struct kv_row *row, u8 to_db,
                        str to_key);
/* The same, and the old key goes. */
MUST_USE err value_move(struct view *v, u8 db, str key, const struct kv_row *row, u8 to_db,
                        str to_key);
