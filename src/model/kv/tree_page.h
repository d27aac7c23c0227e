/* The bytes of a tree's page: entries, and the texts in them. For the files of the tree alone. */
#pragma once

#include "model/kv/tree.h"

#define TREE_PAGE_HEADER 4    /* tree:u8 | height:u8 | count:u16 */
#define TREE_ROOT_BYTES  2048 /* of a leaf in the head row */
#define TREE_TEXT_HEIGHT 255  /* of a page that is one key or value */
#define TREE_KEY_START   32   /* bytes of such a key that its entry has, too */

enum tree_text_kind { TREE_KEY, TREE_VALUE, TREE_INNER_KEY };

/* A long one has a page of its own. Keys of inner pages are held shorter: a page must have several
 * children, or the tree grows as high as it is long. */
static inline size_t tree_inline_max(enum tree_text_kind kind)
{
    return kind == TREE_INNER_KEY ? 128 : TREE_INLINE_MAX;
}

struct tree_entry {
    u32 from, to; /* bytes within the page */
    u64 page;     /* a child, or 0 in a leaf */
    u32 count;    /* elements below; 1 in a leaf */
    struct tree_text key, value;
};

struct tree_entries {
    struct reader r;
    const u8 *page;
    u8 height, shape;
    u32 at, count;
};

/* Is this a page of the tree, by its first bytes? Pages are cut once for a change, so one may pass
 * its limit by some entries. */
static inline bool tree_page_is_good(const struct tree *t, u32 height, str page)
{
    size_t entry_max = 2 * (TREE_INLINE_MAX + 2);
    size_t bound = size_max((size_t)1 << t->page_log2, TREE_ROOT_BYTES) + 3 * entry_max;

    if (page.len < TREE_PAGE_HEADER || page.len > bound) return false;
    return page.at[0] == t->id && page.at[1] == height;
}

/* ---- Texts and entries of a page that nobody has checked ----
 *
 * These functions take the offset of a text or an entry and return the offset behind it. After
 * damage, that offset and all that follow from it are beyond the page's length, so a loop may check
 * once at its end. */

/* Most texts are short: inline, behind one byte with twice their length. */
static inline bool tree_is_short(u8 tag) { return !(tag & 0x81); }

size_t tree_decode_text(str page, size_t at, enum tree_text_kind kind, struct tree_text *out);
size_t tree_long_text_end(str page, size_t at, enum tree_text_kind kind);

static inline size_t tree_text_end(str page, size_t at, enum tree_text_kind kind)
{
    if (LIKELY(at < page.len && tree_is_short(page.at[at]))) return at + 1 + page.at[at] / 2;
    return tree_long_text_end(page, at, kind);
}

/* page:u48 | count:u32 */
#define TREE_CHILD_BYTES 10
static inline u64 tree_child_page(const u8 *at) { return get_u32(at) | (u64)get_u16(at + 4) << 32; }
static inline u32 tree_child_count(const u8 *at) { return get_u32(at + 6); }

static inline size_t tree_entry_end(u8 shape, u32 height, str page, size_t at)
{
    if (height) at += TREE_CHILD_BYTES;
    if (shape & TREE_KEYS) at = tree_text_end(page, at, height ? TREE_INNER_KEY : TREE_KEY);
    return shape & TREE_VALUES && !height ? tree_text_end(page, at, TREE_VALUE) : at;
}

/* The entry that begins at this byte; the one with this number. */
MUST_USE err tree_entry_from(const struct tree *t, str page, u32 offset, struct tree_entry *out);
MUST_USE err tree_entry_number(const struct tree *t, str page, u32 at, struct tree_entry *out);

/* ---- Where to go on in a page: tree_search.c ---- */

struct tree_place {
    u32 at, offset; /* an entry: of an inner page the child to go down to */
    u64 before;     /* elements */
    bool found;     /* of a leaf: the entry has the key */
};
MUST_USE err tree_search_key(struct tree *t, u32 height, str page, str key, struct tree_place *out);
/* Beyond the end: the end. */
MUST_USE err tree_search_rank(struct tree *t, u32 height, str page, u64 rank,
                              struct tree_place *out);

/* ---- Pages that are read to their end ---- */

/* Entries in order; false at the end and at damage, which tree_entries_end tells apart. */
MUST_USE err tree_entries_open(struct tree_entries *it, const struct tree *t, u32 height, str page);
bool tree_entries_next(struct tree_entries *it, struct tree_entry *out);
MUST_USE err tree_entries_end(const struct tree_entries *it);

/* The same as tree_entry_number, of a page that was checked before. */
void tree_entry_at(const struct tree *t, str page, u32 at, struct tree_entry *out);

/* Check a page to its end: the elements in it and below it. */
MUST_USE err tree_page_elements(const struct tree *t, u32 height, str page, u64 *out);

static inline u32 tree_page_height(str page) { return page.at[1]; }
static inline u32 tree_page_count(str page) { return get_u16(page.at + 2); }

void tree_page_begin(struct buf *b, const struct tree *t, u32 height, u32 count);
void tree_page_set_count(struct buf *b, u32 count);

/* Put `with`, which lies elsewhere, in place of `drop` bytes. */
void tree_splice(struct buf *b, size_t at, size_t drop, str with);

/* The key of an inner page's first entry: nothing, as all that is below the second belongs to it. */
static inline str tree_no_key(const struct tree *t)
{
    return t->shape & TREE_KEYS ? str_from("", 1) : str_from("", 0);
}
static inline void tree_append_child(struct buf *b, u64 page, u32 count, str key)
{
    buf_append(b, &page, 6);
    buf_append_u32(b, count);
    buf_append_str(b, key);
}

/* Of tree.c: a page of the tree, which costs a step; the cursor to an element, not a leaf's end. */
MUST_USE err tree_get_page(struct tree *t, u64 page, str *out);
MUST_USE err tree_settle(struct tree_cursor *c);
/* Of tree_check.c: the cursor's page of a level is sound to its end, and has the elements that the page
 * above it says. */
MUST_USE err tree_check_step(const struct tree_cursor *c, u32 level);
