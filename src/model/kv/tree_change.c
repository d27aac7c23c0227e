/* Changes: a leaf gets new bytes, then each page above it, up to the root. On the way pages that
 * became too long are cut, and neighbours that became short are joined. */
#include "model/kv/tree_journal.h"
#include "model/kv/tree_page.h"

#include "base/mutant.h"

/* Of the root, which is read and written with the head row; a leaf has up to TREE_ROOT_BYTES. */
#define ROOT_LEAF_ELEMENTS 512
#define ROOT_INNER_BYTES   512
#define NO_NEW_ENTRY       UINT32_MAX
#define ENCODED_TEXT_MAX   (10 + TREE_INLINE_MAX) /* the longest tag that a page may have, too */

/* Half of the limits for what comes back into the head, or it would soon leave again. */
static bool fits_in_head(str page, u32 part)
{
    if (tree_page_height(page)) return page.len <= ROOT_INNER_BYTES / part;
    return page.len <= TREE_ROOT_BYTES / part && tree_page_count(page) <= ROOT_LEAF_ELEMENTS / part;
}

/* Writes at most ENCODED_TEXT_MAX bytes, and returns how many. */
static size_t encode_text(struct tree *t, u8 *out, str text, enum tree_text_kind kind)
{
    bool is_long = text.len > tree_inline_max(kind);
    u64 tag = (u64)text.len * 2 + is_long;
    size_t len = 0;

    for (; tag >= 0x80; tag >>= 7) out[len++] = (u8)(tag | 0x80);
    out[len++] = (u8)tag;
    if (!is_long) {
        mem_copy(out + len, text.at, text.len);
        return len + text.len;
    }
    u64 page = t->pages->ops->next(t->pages);
    u8 head[TREE_PAGE_HEADER] = {t->id, TREE_TEXT_HEIGHT};
    size_t start = kind == TREE_VALUE ? 0 : TREE_KEY_START;
    t->pages->ops->put(t->pages, page, str_from(head, sizeof head), text);
    mem_copy(out + len, &page, 6);
    mem_copy(out + len + 6, text.at, start);
    return len + 6 + start;
}

/* A damaged entry may name a page that the cursor stands in, whose bytes are still needed. */
static err remove_text(struct tree_cursor *c, const struct tree_text *text)
{
    struct tree *t = c->tree;

    if (!text->page) return OK;
    for (u32 level = 0; level <= tree_page_height(tree_root(t)); level++)
        if (c->path[level].page == text->page) return ERR_CORRUPT;
    t->pages->ops->remove(t->pages, text->page);
    return OK;
}

static void put_page(struct tree *t, u64 page, const struct buf *bytes)
{
    t->pages->ops->put(t->pages, page, STR(""), buf_str(bytes));
}

/* The elements that a parent counts for the child whose entry begins at `offset`. */
static void set_child_count(struct tree *t, u32 offset, u64 count)
{
    put_u32(buf_bytes(&t->parent) + offset + 6, (u32)count);
}

/* The shortest key that is above all of a left page, and not above the right page's first one. */
static err make_separator(struct tree *t, const struct tree_text *left,
                          const struct tree_text *right)
{
    str below, above;
    size_t same = 0;
    err e = tree_read(t, left, &below);

    if (!e) e = tree_read(t, right, &above);
    if (e) return e;
    while (same < below.len && same < above.len && below.at[same] == above.at[same]) same++;
    if (same == above.len) return ERR_CORRUPT; /* not in order */
    u8 *room = buf_reserve(&t->text, ENCODED_TEXT_MAX);
    buf_extend(&t->text, encode_text(t, room, str_from(above.at, same + 1), TREE_INNER_KEY));
    return OK;
}

/* Is the page the first of its level, or the last? */
static bool is_at_the_end(const struct tree_cursor *c, u32 level, bool last)
{
    u32 top = tree_page_height(tree_root(c->tree));

    while (++level <= top) {
        const struct tree_step *s = &c->path[level];
        if (s->at != (last ? tree_page_count(s->bytes) - 1 : 0)) return false;
    }
    return true;
}

/* The entry that begins the right page: the first one behind the half. At either end of the tree
 * the new entry is alone, so queues and rising keys leave full pages. 0: by the half. */
static u32 choose_cut(const struct tree_cursor *c, u32 level, u32 new_entry)
{
    u32 last = tree_page_count(buf_str(&c->tree->page)) - 1;

    if (new_entry == last && is_at_the_end(c, level, true)) return last;
    if (new_entry == (level ? 1 : 0) && is_at_the_end(c, level, false)) return 1;
    return 0;
}

/* t->page becomes two; the parent gets an entry for the right one. */
static err cut(struct tree_cursor *c, u32 level, u32 new_entry)
{
    struct tree *t = c->tree;
    struct tree_step *s = &c->path[level], *up = s + 1;
    u32 count = tree_page_count(buf_str(&t->page)), begin = choose_cut(c, level, new_entry);
    struct tree_entries it;
    struct tree_entry entry, before = {0};
    u64 left = 0, right;

    err e = tree_entries_open(&it, t, level, buf_str(&t->page));
    if (e) return e;
    while (tree_entries_next(&it, &entry) && it.at < count) {
        if (begin ? it.at > begin : it.at > 1 && entry.from > t->page.len / 2) break;
        left += entry.count;
        before = entry;
    }
    u32 left_count = it.at - 1, left_bytes = entry.from;
    if (MUTANT(tree_cut_loses_an_entry)) tree_entries_next(&it, &entry);

    buf_clear(&t->text);
    tree_page_begin(&t->sibling, t, level, count - (it.at - 1));
    if (level) { /* its key goes up */
        tree_append_child(&t->sibling, entry.page, entry.count, tree_no_key(t));
        buf_append_str(&t->text, entry.key.encoded);
    } else if (t->shape & TREE_KEYS) {
        e = make_separator(t, &before.key, &entry.key);
        if (e) return e;
    }
    u32 rest = level ? entry.to : entry.from;
    buf_append(&t->sibling, buf_bytes(&t->page) + rest, t->page.len - rest);
    e = tree_page_elements(t, level, buf_str(&t->sibling), &right);
    if (e) return e;
    buf_truncate(&t->page, left_bytes);
    tree_page_set_count(&t->page, left_count);
    put_page(t, s->page, &t->page);
    u64 page = t->pages->ops->next(t->pages);
    put_page(t, page, &t->sibling);

    set_child_count(t, up->offset, left);
    tree_entry_at(t, buf_str(&t->parent), up->at, &entry);
    buf_clear(&t->sibling);
    tree_append_child(&t->sibling, page, (u32)right, buf_str(&t->text));
    tree_splice(&t->parent, entry.to, 0, buf_str(&t->sibling));
    tree_page_set_count(&t->parent, tree_page_count(buf_str(&t->parent)) + 1);
    return OK;
}

/* t->page and the page beside it become one, if that is at most half a page. The parent keeps the
 * left one's entry. */
static err join(struct tree_cursor *c, u32 level, bool with_left, bool *joined)
{
    struct tree *t = c->tree;
    u32 at = c->path[level + 1].at - with_left;
    struct tree_entry left, right, first;
    str beside, bytes[2];
    u64 elements;

    tree_entry_at(t, buf_str(&t->parent), at, &left);
    tree_entry_at(t, buf_str(&t->parent), at + 1, &right);
    const struct tree_entry *other = with_left ? &left : &right;
    err e = tree_get_page(t, other->page, &beside);
    if (!e) e = tree_page_elements(t, level, beside, &elements);
    if (!e && elements != other->count) e = ERR_CORRUPT;
    if (e) return e;
    bytes[with_left] = buf_str(&t->page);
    bytes[!with_left] = beside;
    if (bytes[0].len + bytes[1].len + right.key.encoded.len > ((size_t)1 << t->page_log2) / 2)
        return OK;

    tree_page_begin(&t->sibling, t, level, tree_page_count(bytes[0]) + tree_page_count(bytes[1]));
    buf_append(&t->sibling, bytes[0].at + TREE_PAGE_HEADER, bytes[0].len - TREE_PAGE_HEADER);
    u32 rest = TREE_PAGE_HEADER;
    if (level) { /* the key between them comes down */
        str key = MUTANT(tree_join_forgets_the_key) ? tree_no_key(t) : right.key.encoded;
        tree_entry_at(t, bytes[1], 0, &first);
        tree_append_child(&t->sibling, first.page, first.count, key);
        rest = first.to;
    } else {
        e = remove_text(c, &right.key);
        if (e) return e;
    }
    buf_append(&t->sibling, bytes[1].at + rest, bytes[1].len - rest);
    t->pages->ops->remove(t->pages, right.page);
    put_page(t, left.page, &t->sibling);

    set_child_count(t, left.from, (u64)left.count + right.count);
    tree_splice(&t->parent, right.from, right.to - right.from, STR(""));
    tree_page_set_count(&t->parent, tree_page_count(buf_str(&t->parent)) - 1);
    *joined = true;
    return OK;
}

/* The page is empty and goes. */
static err remove_page(struct tree_cursor *c, u32 level)
{
    struct tree *t = c->tree;
    u32 at = c->path[level + 1].at, count = tree_page_count(buf_str(&t->parent)) - 1;
    struct tree_entry entry;

    tree_entry_at(t, buf_str(&t->parent), at, &entry);
    err e = remove_text(c, &entry.key);
    if (e) return e;
    t->pages->ops->remove(t->pages, c->path[level].page);
    tree_splice(&t->parent, entry.from, entry.to - entry.from, STR(""));
    tree_page_set_count(&t->parent, count);
    if (at || !count) return OK;

    tree_entry_at(t, buf_str(&t->parent), 0, &entry); /* now the first, which has no key */
    u32 key_bytes = (u32)entry.key.encoded.len;
    e = remove_text(c, &entry.key);
    tree_splice(&t->parent, entry.to - key_bytes, key_bytes, tree_no_key(t));
    return e;
}

/* t->page, changed by `by` elements, goes where it belongs, and becomes the new bytes of its parent.
 * *new_entry: the one that came into the page; then the one that came into the parent. */
static err settle_page(struct tree_cursor *c, u32 level, i32 by, u32 *new_entry)
{
    struct tree *t = c->tree;
    struct tree_step *s = &c->path[level], *up = s + 1;
    u32 count = tree_page_count(buf_str(&t->page)), added = *new_entry;
    bool shorter = t->page.len < s->bytes.len, joined = false;
    size_t max = (size_t)1 << t->page_log2;

    err e = tree_check_step(c, level + 1);
    if (e) return e;
    buf_clear(&t->parent);
    buf_append_str(&t->parent, up->bytes);
    if (MUTANT(tree_count_stays_below) && level) by = 0;
    u32 before = tree_child_count(up->bytes.at + up->offset);
    if (count) set_child_count(t, up->offset, (u64)((i64)before + by));

    *new_entry = NO_NEW_ENTRY;
    if (count == 0) {
        e = remove_page(c, level);
    } else if (t->page.len > max && count > 1) {
        e = cut(c, level, added);
        *new_entry = up->at + 1;
    } else {
        if (shorter && t->page.len <= max / 4) {
            if (up->at > 0) e = join(c, level, true, &joined);
            if (!e && !joined && up->at + 1 < tree_page_count(up->bytes))
                e = join(c, level, false, &joined);
        }
        if (!e && !joined) put_page(t, s->page, &t->page);
    }
    struct buf made = t->parent;
    t->parent = t->page;
    t->page = made;
    return e;
}

/* The new bytes of a page have as many elements and a good size: nothing above it changes. */
static bool is_settled(const struct tree_cursor *c, u32 level, i32 by)
{
    const struct tree *t = c->tree;
    size_t max = (size_t)1 << t->page_log2, now = t->page.len, before = c->path[level].bytes.len;

    return !by && now <= max && (now >= before || now > max / 4);
}

/* What was the root becomes a page, the only child of a new root. */
static err grow(struct tree_cursor *c, u32 level)
{
    struct tree *t = c->tree;

    if (level == TREE_HEIGHT_MAX) return ERR_TOO_BIG;
    c->path[level].page = t->pages->ops->next(t->pages);
    tree_page_begin(&t->root, t, level + 1, 1);
    tree_append_child(&t->root, c->path[level].page, (u32)t->count, tree_no_key(t));
    c->path[level + 1] = (struct tree_step){.bytes = buf_str(&t->root), .offset = TREE_PAGE_HEADER};
    return OK;
}

/* An only child whose bytes have room in the head becomes the root. */
static err shrink(struct tree *t)
{
    struct tree_entry child;
    str bytes;
    u64 elements;

    while (tree_page_height(tree_root(t)) && t->count) {
        if (tree_page_count(tree_root(t)) > 1) return OK;
        tree_entry_at(t, tree_root(t), 0, &child);
        err e = tree_get_page(t, child.page, &bytes);
        if (!e) e = tree_page_elements(t, tree_page_height(tree_root(t)) - 1, bytes, &elements);
        if (!e && elements != t->count) e = ERR_CORRUPT;
        if (e) return e;
        if (!fits_in_head(bytes, 2)) return OK;
        buf_clear(&t->root);
        buf_append_str(&t->root, bytes);
        t->pages->ops->remove(t->pages, child.page);
    }
    if (!t->count) tree_page_begin(&t->root, t, 0, 0);
    return OK;
}

/* Would the change leave every page where it is? The conditions are those of settle_page. */
static bool keeps_shape(const struct tree_cursor *c, size_t leaf_bytes, i32 by)
{
    const struct tree *t = c->tree;
    u32 top = tree_page_height(tree_root(t));
    size_t max = (size_t)1 << t->page_log2;
    str leaf = c->path[0].bytes;

    if (!top) return leaf_bytes <= TREE_ROOT_BYTES && (i64)t->count + by <= ROOT_LEAF_ELEMENTS;
    if (leaf_bytes > max || (leaf_bytes < leaf.len && leaf_bytes <= max / 4)) return false;
    for (u32 level = 1; by && level < top; level++)
        if (c->path[level].bytes.len > max) return false;
    return !by || fits_in_head(tree_root(t), 1);
}

static void edit_page(struct tree *t, u64 page, const struct edit *edit)
{
    if (page) {
        t->pages->ops->edit(t->pages, page, edit);
        return;
    }
    if (!t->root.len) buf_append_str(&t->root, t->opened);
    buf_splice(&t->root, edit->change);
    buf_splice(&t->root, edit->patch);
}

/* The common change: the leaf is edited, and each page above it gets a new count. */
static err change_in_place(struct tree_cursor *c, u32 drop, str with, i32 by)
{
    struct tree *t = c->tree;
    const struct tree_step *s = &c->path[0];
    u32 top = tree_page_height(tree_root(t));
    u8 count[4];

    put_u16(count, (u16)((i32)tree_page_count(s->bytes) + by));
    edit_page(t, s->page,
              &(struct edit){s->bytes, {s->offset, drop, with}, {2, 2, str_from(count, 2)}});
    if (!by) return OK;
    t->count = (u64)((i64)t->count + by);
    for (u32 level = 1; level <= top; level++) {
        s = &c->path[level];
        i32 more = MUTANT(tree_count_stays_below) && level > 1 ? 0 : by;
        put_u32(count, (u32)((i64)tree_child_count(s->bytes.at + s->offset) + more));
        edit_page(t, s->page,
                  &(struct edit){s->bytes, {s->offset + 6, 4, str_from(count, 4)}, {0}});
    }
    return by > 0 ? OK : shrink(t);
}

/* Put `with` in place of `drop` bytes at the cursor: one element more, as many, or one less. */
static err change(struct tree_cursor *c, u32 drop, str with, i32 by)
{
    struct tree *t = c->tree;
    const struct tree_step *leaf = &c->path[0];
    u32 new_entry = by > 0 ? leaf->at : NO_NEW_ENTRY;

    if (keeps_shape(c, leaf->bytes.len - drop + with.len, by))
        return change_in_place(c, drop, with, by);
    err e = tree_check_step(c, 0);
    if (e) return e;
    buf_clear(&t->page);
    buf_append_str(&t->page, leaf->bytes);
    tree_splice(&t->page, leaf->offset, drop, with);
    tree_page_set_count(&t->page, (u32)((i32)tree_page_count(leaf->bytes) + by));
    for (u32 level = 0;; level++) {
        if (level == tree_page_height(tree_root(t))) {
            if (fits_in_head(buf_str(&t->page), 1)) break;
            e = grow(c, level);
            new_entry = NO_NEW_ENTRY;
        } else if (is_settled(c, level, by)) {
            put_page(t, c->path[level].page, &t->page);
            return OK;
        }
        if (!e) e = settle_page(c, level, by, &new_entry);
        if (e) return e;
    }
    buf_clear(&t->root);
    buf_append_str(&t->root, buf_str(&t->page));
    t->count = (u64)((i64)t->count + by);
    return by > 0 ? OK : shrink(t);
}

err tree_insert(struct tree_cursor *c, str key, str value)
{
    struct tree *t = c->tree;
    u8 entry[2 * ENCODED_TEXT_MAX];
    size_t len = 0;

    assert(!c->found);
    if (t->count == UINT32_MAX) return ERR_TOO_BIG;
    if (UNLIKELY(t->pages->journal != NULL))
        tree_op_put(&(struct tree_op){TREE_OP_INSERT, t->id, (u32)c->rank, 0, key, value},
                    t->pages->journal);
    if (t->shape & TREE_KEYS) len = encode_text(t, entry, key, TREE_KEY);
    if (t->shape & TREE_VALUES) len += encode_text(t, entry + len, value, TREE_VALUE);
    return change(c, 0, str_from(entry, len), 1);
}

err tree_replace(struct tree_cursor *c, str value)
{
    struct tree *t = c->tree;
    struct tree_entry old;
    u8 entry[2 * ENCODED_TEXT_MAX];

    assert(t->shape & TREE_VALUES);
    err e = tree_settle(c);
    if (e) return e;
    e = tree_entry_from(t, c->path[0].bytes, c->path[0].offset, &old);
    if (e) return e;
    if (UNLIKELY(t->pages->journal != NULL))
        tree_op_put(&(struct tree_op){TREE_OP_REPLACE, t->id, (u32)c->rank, .value = value},
                    t->pages->journal);
    size_t len = old.key.encoded.len;
    assert(len <= ENCODED_TEXT_MAX);
    mem_copy(entry, old.key.encoded.at, len);
    len += encode_text(t, entry + len, value, TREE_VALUE);
    e = remove_text(c, &old.value);
    return e ? e : change(c, old.to - old.from, str_from(entry, len), 0);
}

err tree_remove_some(struct tree_cursor *c, u64 count, u64 *removed)
{
    struct tree *t = c->tree;
    struct tree_entries it;
    struct tree_entry entry = {0};
    err e = tree_settle(c);

    assert(count > 0);
    if (e) return e;
    const struct tree_step *leaf = &c->path[0];
    u32 end = leaf->at + (u32)u64_min(count, tree_page_count(leaf->bytes) - leaf->at);
    e = tree_entries_open(&it, t, 0, leaf->bytes);
    if (e) return e;
    it.at = leaf->at; /* the cursor has passed the entries before it */
    it.r.at = leaf->bytes.at + leaf->offset;
    while (!e && it.at < end && tree_entries_next(&it, &entry)) {
        e = remove_text(c, &entry.key);
        if (!e) e = remove_text(c, &entry.value);
    }
    if (!e && it.r.bad) e = ERR_CORRUPT;
    if (e) return e;
    *removed = end - leaf->at;
    if (UNLIKELY(t->pages->journal != NULL))
        tree_op_put(&(struct tree_op){TREE_OP_REMOVE, t->id, (u32)c->rank, .count = end - leaf->at},
                    t->pages->journal);
    return change(c, entry.to - leaf->offset, STR(""), -(i32)(end - leaf->at));
}

err tree_remove(struct tree_cursor *c)
{
    u64 one;

    return tree_remove_some(c, 1, &one);
}
