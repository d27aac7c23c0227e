/* Finding and walking. Nothing is believed of a page beyond what was read: a damaged one leads to an
 * error or to a wrong place, never beyond its bytes. A page is checked to its end before it is cut or joined. */
#include "model/kv/tree_page.h"

/* What a cursor is for: the first element not below *key, or the one at `rank`. */
struct target {
    const str *key;
    u64 rank; /* without a key; beyond the end: the end */
};

#define THE_END UINT64_MAX

err tree_get_page(struct tree *t, u64 page, str *out)
{
    err e = t->pages->ops->get(t->pages, page, out);

    if (e) return e;
    return t->pages->ops->charge(t->pages, 1 + out->len / 4096);
}

err tree_read(struct tree *t, const struct tree_text *text, str *out)
{
    str page;

    *out = text->start;
    if (!text->page) return OK;
    err e = tree_get_page(t, text->page, &page);
    if (e) return e;
    if (page.len != TREE_PAGE_HEADER + text->len || page.at[0] != t->id ||
        tree_page_height(page) != TREE_TEXT_HEIGHT)
        return ERR_CORRUPT;
    *out = str_from(page.at + TREE_PAGE_HEADER, text->len);
    return OK;
}

/* From a page of `count` elements down to a leaf. */
static err descend(struct tree_cursor *c, u32 height, u64 page, str bytes, u64 count,
                   struct target to)
{
    struct tree *t = c->tree;
    struct tree_place p;

    for (;; height--) {
        if (!tree_page_is_good(t, height, bytes)) return ERR_CORRUPT;
        err e = to.key ? tree_search_key(t, height, bytes, *to.key, &p)
                       : tree_search_rank(t, height, bytes, to.rank, &p);
        if (e) return e;
        c->path[height] = (struct tree_step){page, bytes, p.at, p.offset};
        c->rank += p.before;
        if (!to.key && to.rank != THE_END) to.rank -= p.before;
        if (!height) break;
        const u8 *child = bytes.at + p.offset;
        if (p.before + tree_child_count(child) > count) return ERR_CORRUPT;
        page = tree_child_page(child);
        count = tree_child_count(child);
        if (!page || !count) return ERR_CORRUPT;
        e = tree_get_page(t, page, &bytes);
        if (e) return e;
    }
    c->found = p.found;
    return tree_page_count(bytes) == count ? OK : ERR_CORRUPT;
}

static err seek(struct tree *t, struct target to, struct tree_cursor *c)
{
    c->tree = t;
    c->rank = 0;
    c->found = false;
    return descend(c, tree_page_height(tree_root(t)), 0, tree_root(t), t->count, to);
}

err tree_find(struct tree *t, str key, struct tree_cursor *c)
{
    assert(t->shape & TREE_KEYS);
    return seek(t, (struct target){.key = &key}, c);
}

err tree_at(struct tree *t, u64 rank, struct tree_cursor *c)
{
    assert(rank <= t->count);
    return seek(t, (struct target){.rank = rank}, c);
}

/* To the first or last place of the leaf before or behind this one. */
static err change_leaf(struct tree_cursor *c, bool forwards)
{
    u32 top = tree_page_height(tree_root(c->tree)), level = 1;
    u64 rank = c->rank;
    u8 shape = c->tree->shape;
    str bytes;

    for (;; level++) {
        if (level > top) return ERR_CORRUPT;
        const struct tree_step *s = &c->path[level];
        if (forwards ? s->at + 1 < tree_page_count(s->bytes) : s->at > 0) break;
    }
    struct tree_step *s = &c->path[level];
    size_t at = forwards ? s->offset : TREE_PAGE_HEADER;
    for (u32 pass = forwards ? 1 : s->at - 1; pass; pass--)
        at = tree_entry_end(shape, level, s->bytes, at);
    if (tree_entry_end(shape, level, s->bytes, at) > s->bytes.len) return ERR_CORRUPT;
    u64 page = tree_child_page(s->bytes.at + at), count = tree_child_count(s->bytes.at + at);
    err e = page && count ? tree_get_page(c->tree, page, &bytes) : ERR_CORRUPT;
    if (e) return e;
    s->at = forwards ? s->at + 1 : s->at - 1;
    s->offset = (u32)at;
    e = descend(c, level - 1, page, bytes, count, (struct target){.rank = forwards ? 0 : THE_END});
    c->rank = rank;
    return e;
}

err tree_settle(struct tree_cursor *c)
{
    assert(c->rank < c->tree->count);
    return c->path[0].at < tree_page_count(c->path[0].bytes) ? OK : change_leaf(c, true);
}

static inline size_t take_text(str page, size_t at, enum tree_text_kind kind, struct tree_text *out)
{
    if (UNLIKELY(at >= page.len || !tree_is_short(page.at[at])))
        return tree_decode_text(page, at, kind, out);
    size_t len = page.at[at] / 2;
    *out = (struct tree_text){.encoded = str_from(page.at + at, 1 + len),
                              .start = str_from(page.at + at + 1, len),
                              .len = len};
    return at + 1 + len;
}

/* The cursor passes the element that ends at this offset. */
static inline err advance(struct tree_cursor *c, size_t end)
{
    struct tree_step *s = &c->path[0];

    if (end > s->bytes.len) return ERR_CORRUPT;
    s->at++;
    s->offset = (u32)end;
    c->rank++;
    c->found = false;
    return OK;
}

err tree_next(struct tree_cursor *c, struct tree_element *out)
{
    u8 shape = c->tree->shape;
    err e = tree_settle(c);

    if (e) return e;
    str page = c->path[0].bytes;
    size_t at = c->path[0].offset;
    if (shape & TREE_KEYS)
        at = take_text(page, at, TREE_KEY, &out->key);
    else
        out->key = (struct tree_text){0};
    if (shape & TREE_VALUES)
        at = take_text(page, at, TREE_VALUE, &out->value);
    else
        out->value = (struct tree_text){0};
    return advance(c, at);
}

static err next_any_key(struct tree_cursor *c, str *key)
{
    struct tree_element element;
    err e = tree_next(c, &element);

    return e ? e : tree_read(c->tree, &element.key, key);
}

err tree_next_key(struct tree_cursor *c, str *key)
{
    const struct tree_step *s = &c->path[0];
    str page = s->bytes;
    size_t at = s->offset;

    if (UNLIKELY(c->tree->shape != TREE_KEYS || s->at >= tree_page_count(page) || at >= page.len ||
                 !tree_is_short(page.at[at])))
        return next_any_key(c, key);
    *key = str_from(page.at + at + 1, page.at[at] / 2);
    return advance(c, at + 1 + key->len);
}

err tree_found_value(struct tree_cursor *c, str *value)
{
    str page = c->path[0].bytes;
    size_t at = tree_text_end(page, c->path[0].offset, TREE_KEY);
    struct tree_text text;

    assert(c->found);
    if (take_text(page, at, TREE_VALUE, &text) > page.len) return ERR_CORRUPT;
    return tree_read(c->tree, &text, value);
}

err tree_prev(struct tree_cursor *c, struct tree_element *out)
{
    struct tree_step *s = &c->path[0];
    struct tree_entry entry;

    assert(c->rank > 0);
    err e = s->at ? OK : change_leaf(c, false);
    if (!e) e = tree_entry_number(c->tree, s->bytes, s->at - 1, &entry);
    if (e) return e;
    *out = (struct tree_element){entry.key, entry.value};
    s->at--;
    s->offset = entry.from;
    c->rank--;
    c->found = false;
    return OK;
}

err tree_open(struct tree *t, struct tree_pages *pages, u8 id, u8 shape, u8 page_log2, str root)
{
    err e = OK;

    assert(shape && page_log2 >= TREE_PAGE_LOG2_MIN && page_log2 <= TREE_PAGE_LOG2_MAX);
    *t = (struct tree){.pages = pages, .id = id, .shape = shape, .page_log2 = page_log2};
    if (root.len == 0) {
        tree_page_begin(&t->root, t, 0, 0);
        return OK;
    }
    if (root.len < TREE_PAGE_HEADER || tree_page_height(root) > TREE_HEIGHT_MAX) return ERR_CORRUPT;
    e = tree_page_elements(t, tree_page_height(root), root, &t->count);
    if (!e && (t->count > UINT32_MAX || (!t->count && tree_page_height(root)))) e = ERR_CORRUPT;
    t->opened = root;
    return e;
}

void tree_done(struct tree *t)
{
    buf_done(&t->root);
    buf_done(&t->page);
    buf_done(&t->parent);
    buf_done(&t->sibling);
    buf_done(&t->text);
}
