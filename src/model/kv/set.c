/* Sets, flat and in a tree: set.h. */
#include "model/kv/set.h"

#include "model/kv/element.h"
#include "model/kv/images.h"
#include "model/kv/state.h"

#include "base/assert.h"

#define INTS_MAX     512 /* Redis's set-max-intset-entries */
#define SEARCH_BYTES 256 /* of texts that a step looks through */

/* ---- flat ---- */

/* The order of integers, by their texts: neither has zeros in front. */
static int compare_integers(str a, str b)
{
    bool below_zero = a.at[0] == '-';

    if (below_zero != (b.at[0] == '-')) return below_zero ? -1 : 1;
    int order = a.len == b.len ? memcmp(a.at, b.at, a.len) : a.len < b.len ? -1 : 1;
    return below_zero ? -order : order;
}

/* Where a member is, or would come to lie. */
static err find_flat(struct value *x, str member, bool is_integer, size_t *at, bool *found)
{
    str all = value_flat(x), text;
    struct reader r = reader_of(all);
    bool by_value = is_integer && x->head.flags & HEAD_INTS;

    *found = false;
    *at = 0;
    err e = value_charge(x, all.len / SEARCH_BYTES);
    if (e) return e;
    while (value_next_text(&r, &text)) {
        *found = str_equal(text, member);
        if (*found || (by_value && compare_integers(text, member) > 0)) return OK;
        *at = (size_t)(r.at - all.at);
    }
    return r.bad ? ERR_CORRUPT : OK;
}

/* ---- tree ---- */

static err find_in_tree(struct value *x, str member, struct buf *key, struct tree_cursor *c)
{
    struct tree *t;
    err e = value_tree(x, 0, &t);

    element_key(member, key);
    return e ? e : tree_find(t, buf_str(key), c);
}

static err insert_in_tree(struct value *x, str member, bool *inserted)
{
    struct tree_cursor c;
    struct buf key = {0};
    err e = find_in_tree(x, member, &key, &c);

    *inserted = !e && !c.found;
    if (*inserted) e = tree_insert(&c, buf_str(&key), (str){0});
    buf_done(&key);
    return e;
}

static err grow(struct value *x)
{
    struct buf texts = {0};
    str text;
    bool inserted;
    err e = OK;

    value_grow(x, &texts);
    struct reader r = reader_of(buf_str(&texts));
    while (!e && value_next_text(&r, &text)) e = insert_in_tree(x, text, &inserted);
    buf_done(&texts);
    return e ? e : r.bad ? ERR_CORRUPT : OK;
}

/* ---- members ---- */

err set_has(struct value *x, str member, bool *has)
{
    struct tree_cursor c;
    struct buf key = {0};
    size_t at;

    if (value_is_flat(x)) return find_flat(x, member, false, &at, has);
    err e = find_in_tree(x, member, &key, &c);
    *has = !e && c.found;
    buf_done(&key);
    return e;
}

err set_add(struct value *x, str member, bool *added)
{
    i64 value;
    bool is_integer = str_to_i64(member, &value), found = false;
    size_t at;
    err e = OK;

    if (UNLIKELY(x->view->kv->images != NULL)) images_edit_set(x, member, true);
    if (!x->head.count && is_integer) x->head.flags |= HEAD_INTS;
    if (value_is_flat(x)) {
        e = find_flat(x, member, is_integer, &at, &found);
        *added = !e && !found;
        if (!*added) return e;
        if (value_outgrows(x, value_text_bytes(member), 1))
            e = grow(x);
        else
            value_splice(x, at, 0, &member, 1);
    }
    if (!e && !value_is_flat(x)) e = insert_in_tree(x, member, added);
    if (e || !*added) return e;
    x->head.count++;
    if (!is_integer || x->head.count > INTS_MAX) x->head.flags &= (u16)~HEAD_INTS;
    return OK;
}

err set_remove(struct value *x, str member, bool *removed)
{
    struct tree_cursor c;
    struct buf key = {0};
    size_t at;
    err e;

    if (UNLIKELY(x->view->kv->images != NULL)) images_edit_set(x, member, false);
    if (value_is_flat(x)) {
        e = find_flat(x, member, false, &at, removed);
        if (!e && *removed) value_splice(x, at, value_text_bytes(member), NULL, 0);
    } else {
        e = find_in_tree(x, member, &key, &c);
        *removed = !e && c.found;
        if (*removed) e = tree_remove(&c);
        buf_done(&key);
    }
    if (!e) x->head.count -= *removed;
    return e;
}

err set_remove_at(struct value *x, u64 at)
{
    struct set_walk w;
    str member;

    if (UNLIKELY(x->view->kv->images != NULL)) images_edit_remove_range(x, at, 1);
    err e = set_walk_at(x, at, &w);
    if (!e && value_is_flat(x)) {
        size_t from = (size_t)(w.texts.at - value_flat(x).at);
        e = set_next(&w, &member);
        if (!e) value_splice(x, from, value_text_bytes(member), NULL, 0);
    } else if (!e) {
        e = tree_remove(&w.cursor);
    }
    if (!e) x->head.count--;
    return e;
}

/* ---- walks ---- */

err set_walk_at(struct value *x, u64 at, struct set_walk *w)
{
    struct tree *t;
    str text;

    assert(at <= x->head.count);
    w->set = x;
    w->at = at;
    if (value_is_flat(x)) {
        w->texts = reader_of(value_flat(x));
        while (at-- && value_next_text(&w->texts, &text)) continue;
        return w->texts.bad ? ERR_CORRUPT : OK;
    }
    err e = value_tree(x, 0, &t);
    if (!e && t->count != x->head.count) e = ERR_CORRUPT;
    return e ? e : tree_at(t, at, &w->cursor);
}

err set_walk_hash(struct value *x, u32 hash, struct set_walk *w)
{
    u8 key[ELEMENT_HASH_BYTES];
    struct tree *t;
    err e = value_tree(x, 0, &t);

    put_u32be(key, hash);
    if (!e) e = tree_find(t, str_from(key, sizeof key), &w->cursor);
    if (!e && t->count != x->head.count) e = ERR_CORRUPT;
    w->set = x;
    w->at = e ? 0 : w->cursor.rank;
    return e;
}

err set_next(struct set_walk *w, str *member)
{
    str key;

    assert(w->at < w->set->head.count);
    w->at++;
    err e = value_charge(w->set, 1);
    if (e) return e;
    if (value_is_flat(w->set)) return value_next_text(&w->texts, member) ? OK : ERR_CORRUPT;
    e = tree_next_key(&w->cursor, &key);
    if (!e && key.len < ELEMENT_HASH_BYTES) e = ERR_CORRUPT;
    if (!e) *member = element_of_key(key);
    return e;
}
