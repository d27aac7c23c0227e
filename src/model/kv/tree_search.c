/* The place of a key or a rank in one page. A page is read as far as that place alone: entries are few
 * and short, so to pass them costs less than to fetch the page. */
#include "model/kv/tree_page.h"

#define PREFIX_BYTES 16

/* A key that is looked for. Its first bytes, as two numbers, decide nearly every comparison. */
struct wanted {
    str key;
    u64 high, low; /* padded with zeros */
};

static struct wanted wanted_of(str key)
{
    u8 padded[PREFIX_BYTES] = {0};
    const u8 *prefix = key.at;

    if (key.len < PREFIX_BYTES) {
        mem_copy(padded, key.at, key.len);
        prefix = padded;
    }
    return (struct wanted){key, get_u64be(prefix), get_u64be(prefix + 8)};
}

/* Whether the key at `text` is short and its prefix shows it to be below the wanted one. The page
 * must have PREFIX_BYTES behind the tag. They may include bytes behind the key, which can only turn
 * the answer to false; the keys are then compared in full. */
static inline bool is_clearly_below(const u8 *text, const struct wanted *w)
{
    u64 high = get_u64be(text + 1);

    if (UNLIKELY(!tree_is_short(*text))) return false;
    return LIKELY(high < w->high) || (high == w->high && get_u64be(text + 9) < w->low);
}

/* Likewise, by the first 8 bytes. */
static inline bool is_clearly_above(str page, size_t at, const struct wanted *w)
{
    if (at + 8 >= page.len || !tree_is_short(page.at[at])) return false;
    u64 high = get_u64be(page.at + at + 1);
    u32 len = page.at[at] / 2;
    return (len < 8 ? high & ~(UINT64_MAX >> 8 * len) : high) > w->high;
}

/* Compares `key` with the one at this offset. Most keys with a page of their own differ in their
 * first bytes. */
static err compare_at(struct tree *t, str key, str page, size_t at, int *order)
{
    enum tree_text_kind kind = tree_page_height(page) ? TREE_INNER_KEY : TREE_KEY;
    struct tree_text text;
    str all;

    if (LIKELY(at < page.len && tree_is_short(page.at[at]) && at + page.at[at] / 2 < page.len)) {
        *order = str_compare(key, str_from(page.at + at + 1, page.at[at] / 2));
        return OK;
    }
    if (tree_decode_text(page, at, kind, &text) > page.len) return ERR_CORRUPT;
    str start = text.page ? str_from(key.at, size_min(key.len, text.start.len)) : key;
    *order = str_compare(start, text.start);
    if (*order || !text.page) return OK;
    err e = tree_read(t, &text, &all);
    if (!e) *order = str_compare(key, all);
    return e;
}

/* To the last child whose first key is not above the wanted one. The first child has no key. */
static err search_inner(struct tree *t, str page, struct wanted w, struct tree_place *out)
{
    size_t child = TREE_PAGE_HEADER, next = tree_entry_end(TREE_KEYS, 1, page, child);
    u32 count = tree_page_count(page), at = 0;
    u64 before = 0;
    int order;

    if (next > page.len) return ERR_CORRUPT;
    for (;; at++) { /* the inner loop passes most entries, and makes no call */
        for (; next + TREE_CHILD_BYTES + PREFIX_BYTES < page.len; at++) {
            const u8 *key = page.at + TREE_CHILD_BYTES + next;
            if (!is_clearly_below(key, &w)) break;
            before += tree_child_count(page.at + child);
            child = next;
            next += TREE_CHILD_BYTES + 1 + (size_t)*key / 2;
        }
        if (at + 1 >= count || is_clearly_above(page, next + TREE_CHILD_BYTES, &w)) break;
        err e = compare_at(t, w.key, page, next + TREE_CHILD_BYTES, &order);
        if (e) return e;
        if (order < 0) break;
        before += tree_child_count(page.at + child);
        child = next;
        next = tree_entry_end(TREE_KEYS, 1, page, child);
    }
    *out = (struct tree_place){.at = at, .offset = (u32)child, .before = before};
    return at < count ? OK : ERR_CORRUPT;
}

/* To the first element that is not below the wanted key. */
static err search_leaf(struct tree *t, str page, struct wanted w, struct tree_place *out)
{
    size_t next = TREE_PAGE_HEADER;
    u32 count = tree_page_count(page), at = 0;
    bool has_values = t->shape & TREE_VALUES;
    int order = 1;

    for (;; at++) {
        for (; next + PREFIX_BYTES < page.len && is_clearly_below(page.at + next, &w); at++) {
            size_t end = next + 1 + (size_t)page.at[next] / 2;
            if (has_values) {
                if (UNLIKELY(end >= page.len || !tree_is_short(page.at[end]))) break;
                end += 1 + (size_t)page.at[end] / 2;
            }
            next = end;
        }
        if (at >= count || is_clearly_above(page, next, &w)) break;
        err e = compare_at(t, w.key, page, next, &order);
        if (e) return e;
        if (order <= 0) break;
        next = tree_entry_end(t->shape, 0, page, next);
    }
    *out = (struct tree_place){.at = at, .offset = (u32)next, .before = at, .found = order == 0};
    return at > count || next > page.len ? ERR_CORRUPT : OK;
}

err tree_search_key(struct tree *t, u32 height, str page, str key, struct tree_place *out)
{
    struct wanted w = wanted_of(key);

    return height ? search_inner(t, page, w, out) : search_leaf(t, page, w, out);
}

/* To the child that has the element, or to the last one. */
static err rank_in_inner(u8 shape, str page, u64 rank, struct tree_place *out)
{
    size_t at = TREE_PAGE_HEADER;
    u32 count = tree_page_count(page);
    u64 before = 0;

    for (u32 i = 0; i < count && at + TREE_CHILD_BYTES <= page.len; i++) {
        u64 through = before + tree_child_count(page.at + at);
        if (through > rank || i + 1 == count) {
            *out = (struct tree_place){.at = i, .offset = (u32)at, .before = before};
            return OK;
        }
        before = through;
        at = tree_entry_end(shape, 1, page, at);
    }
    return ERR_CORRUPT;
}

err tree_search_rank(struct tree *t, u32 height, str page, u64 rank, struct tree_place *out)
{
    size_t at = TREE_PAGE_HEADER;
    u32 before = (u32)u64_min(rank, tree_page_count(page));
    u8 shape = t->shape;

    if (height) return rank_in_inner(shape, page, rank, out);
    if (before == tree_page_count(page))
        at = page.len;
    else
        for (u32 i = 0; i < before; i++) at = tree_entry_end(shape, 0, page, at);
    *out = (struct tree_place){.at = before, .offset = (u32)at, .before = before};
    return at > page.len ? ERR_CORRUPT : OK;
}
