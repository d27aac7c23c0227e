/* A counted ordered container in pages: a B+ tree whose root lies in the head row of a key. One tree
 * serves hashes, lists, sets, sorted sets and streams. It finds by key and by rank in O(log n), and
 * walks both ways. docs/design/storage.md has its bytes.
 *
 *     struct tree_cursor c;
 *     err e = tree_find(&t, key, &c);
 *     if (!e) e = c.found ? tree_replace(&c, value) : tree_insert(&c, key, value);
 *
 * Keys are byte strings in the order of memcmp; whoever needs another order writes it into the key
 * (hash, score, id). A table of comparisons would save nothing on disk, and a page could be checked
 * by its type's code only. What does differ is the shape: a list has no keys, a set no values.
 *
 * Same operations, same bytes: pages are cut and joined by their contents and the place of a change,
 * never by what is in memory.
 *
 * After an error the pages are halfway between two states. The caller goes back to the state before,
 * and opens the tree again. ERR_CORRUPT: a page is not what its parent says. ERR_TOO_BIG: 2^32
 * elements, or too many levels. All others are those of `pages`. */
#pragma once

#include "base/buf.h"

#define TREE_HEIGHT_MAX 32
#define TREE_INLINE_MAX 512 /* bytes of a key or a value; a longer one has a page of its own */

#define TREE_PAGE_LOG2_MIN 9
#define TREE_PAGE_LOG2_MAX 12

enum tree_shape {
    TREE_KEYS = BIT(0),
    TREE_VALUES = BIT(1),
};

/* Where pages are: the view of an entry, or a test's array. Page 0 is the head, and no page here.
 *
 *   get     bytes are good until that page is put or removed, or the owner ends
 *   put     a new page, or new bytes of one: head, then body
 *   edit    a put of bytes that differ little from those that get gave
 *   next    a number that no page of this life ever had
 *   charge  steps, a function of state and arguments; an error ends the operation */
struct tree_pages {
    const struct tree_pages_ops {
        err (*get)(struct tree_pages *p, u64 page, str *out);
        void (*put)(struct tree_pages *p, u64 page, str head, str body);
        void (*edit)(struct tree_pages *p, u64 page, const struct edit *edit);
        void (*remove)(struct tree_pages *p, u64 page);
        u64 (*next)(struct tree_pages *p);
        err (*charge)(struct tree_pages *p, u64 steps);
    } * ops;
    struct buf *journal; /* gets each change of an element: tree_journal.h; NULL: nobody asks */
};

struct tree {
    struct tree_pages *pages;
    u8 id;                                  /* which of a value's trees */
    u8 shape;                               /* enum tree_shape */
    u8 page_log2;                           /* of a page's bytes */
    u64 count;                              /* elements */
    str opened;                             /* the root as it was given, until it changes */
    struct buf root;                        /* then */
    struct buf page, parent, sibling, text; /* being made */
};

/* A key or a value as a page has it. */
struct tree_text {
    str encoded;
    str start; /* all of it, or of a key with a page of its own its first bytes */
    u64 len;
    u64 page; /* 0: inline */
};

struct tree_element {
    struct tree_text key, value;
};

/* A place between two elements. Any change of the tree ends it. */
struct tree_cursor {
    struct tree *tree;
    u64 rank;   /* elements before it */
    bool found; /* by tree_find: the element behind it has the key */
    struct tree_step {
        u64 page;
        str bytes;
        u32 at, offset;          /* an entry's number and first byte */
    } path[TREE_HEIGHT_MAX + 1]; /* a leaf first, the root last */
};

/* The cursor then borrows its pages from the arena alone. */
struct mem_arena;
void tree_cursor_copy_pages(struct tree_cursor *c, struct mem_arena *arena);

/* `root` is what tree_root gave, borrowed until tree_done; empty: a new tree. Refused roots leave nothing to free. */
MUST_USE err tree_open(struct tree *t, struct tree_pages *pages, u8 id, u8 shape, u8 page_log2,
                       str root);
void tree_done(struct tree *t); /* frees memory; pages stay */

/* The bytes for the head row; good until the next change. */
static inline str tree_root(const struct tree *t)
{
    return t->root.len ? buf_str(&t->root) : t->opened;
}

/* Before the first element whose key is not below `key`. */
MUST_USE err tree_find(struct tree *t, str key, struct tree_cursor *c);
/* Before element `rank`, counted from 0; tree->count is the end. */
MUST_USE err tree_at(struct tree *t, u64 rank, struct tree_cursor *c);

/* Step over an element. Only where there is one: c->rank tells. */
MUST_USE err tree_next(struct tree_cursor *c, struct tree_element *out);
MUST_USE err tree_prev(struct tree_cursor *c, struct tree_element *out);
/* tree_next and tree_read of the key, in one. */
MUST_USE err tree_next_key(struct tree_cursor *c, str *key);

/* The value of the element that tree_find found. The cursor stays before the element. */
MUST_USE err tree_found_value(struct tree_cursor *c, str *value);

/* All bytes of a key or a value, borrowed from its page. */
MUST_USE err tree_read(struct tree *t, const struct tree_text *text, str *out);

/* Changes at the cursor. `key` and `value` may lie in pages of the tree. With keys: the cursor is
 * that of tree_find for the same key, which is not there yet. */
MUST_USE err tree_insert(struct tree_cursor *c, str key, str value);
MUST_USE err tree_replace(struct tree_cursor *c, str value); /* of the element behind it */
MUST_USE err tree_remove(struct tree_cursor *c);             /* the element behind it */
/* Up to `count` elements behind it, as many as its leaf has: whole pages go at once. */
MUST_USE err tree_remove_some(struct tree_cursor *c, u64 count, u64 *removed);

/* Walk all pages and see that counts, order and sizes hold. *pages: how many there are. */
MUST_USE err tree_check(struct tree *t, u64 *pages);

/* All pages, for a copy under the same numbers. An error of `each` ends the walk. */
typedef err (*tree_page_fn)(void *context, u64 page, str bytes);
MUST_USE err tree_each_page(struct tree *t, tree_page_fn each, void *context);
