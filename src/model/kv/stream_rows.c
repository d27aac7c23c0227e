/* See stream_rows.h. */
#include "model/kv/stream_rows.h"

#include "base/assert.h"

str stream_row_key(struct value *x, u8 kind, u64 number, str rest)
{
    u8 bytes[STREAM_PREFIX_BYTES] = {kind};
    struct buf *key = &x->tree_key;

    put_u64be(bytes + 1, number);
    buf_clear(key);
    buf_append(key, bytes, number ? sizeof bytes : 1);
    buf_append_str(key, rest);
    return buf_str(key);
}

/* ---- one row ---- */

err stream_row_get(struct value *x, u8 tree, str key, size_t len, str *out, bool *found)
{
    struct tree *t;
    struct tree_cursor c;

    *found = false;
    if (value_is_flat(x)) return OK;
    err e = value_tree(x, tree, &t);
    if (!e) e = tree_find(t, key, &c);
    if (e || !c.found) return e;
    *found = true;
    e = tree_found_value(&c, out);
    return e || !len || out->len == len ? e : ERR_CORRUPT;
}

err stream_row_put(struct value *x, u8 tree, str key, str value)
{
    struct tree *t;
    struct tree_cursor c;
    err e = value_tree(x, tree, &t);

    if (!e) e = tree_find(t, key, &c);
    if (e) return e;
    return c.found ? tree_replace(&c, value) : tree_insert(&c, key, value);
}

err stream_row_remove(struct value *x, u8 tree, str key)
{
    struct tree *t;
    struct tree_cursor c;
    err e = value_tree(x, tree, &t);

    if (!e) e = tree_find(t, key, &c);
    if (!e && !c.found) e = ERR_CORRUPT;
    return e ? e : tree_remove(&c);
}

/* ---- rows with one prefix ---- */

/* Finds the first row after all those with the prefix. A prefix may be long, so it is incremented
 * in place and decremented again. No kind is 0xff, so it never wraps. */
static err find_end(struct tree *t, u8 *prefix, u32 len, struct tree_cursor *out)
{
    for (u32 at = len; at && !++prefix[at - 1]; at--) continue;
    err e = tree_find(t, str_from(prefix, len), out);
    for (u32 at = len; at && !prefix[at - 1]--; at--) continue;
    return e;
}

err stream_rows_from(struct value *x, u8 tree, str key, u32 prefix, struct stream_rows *w)
{
    struct tree *t;
    struct tree_cursor end;

    assert(key.at == buf_bytes(&x->tree_key));
    *w = (struct stream_rows){.x = x, .prefix = prefix};
    if (value_is_flat(x)) return OK;
    err e = value_tree(x, tree, &t);
    if (!e) e = find_end(t, buf_bytes(&x->tree_key), prefix, &end);
    if (!e) e = tree_find(t, key, &w->cursor);
    if (!e) w->left = end.rank - w->cursor.rank;
    return e;
}

err stream_skip_rows(struct stream_rows *w, u64 count)
{
    w->left -= count;
    return tree_at(w->cursor.tree, w->cursor.rank + count, &w->cursor);
}

err stream_rows_next(struct stream_rows *w, size_t value_len, str *key, str *value)
{
    struct tree_element element;
    struct tree *t = w->cursor.tree;
    err e = tree_next(&w->cursor, &element);

    if (!e) e = tree_read(t, &element.key, key);
    if (!e) e = tree_read(t, &element.value, value);
    if (e) return e;
    w->left--;
    if (key->len < w->prefix || (value_len && value->len != value_len)) return ERR_CORRUPT;
    *key = str_from(key->at + w->prefix, key->len - w->prefix);
    return OK;
}

err stream_rows_remove(struct value *x, u8 tree, str prefix)
{
    struct stream_rows w;
    u64 removed;
    err e = stream_rows_from(x, tree, prefix, (u32)prefix.len, &w);

    while (!e && w.left) {
        e = tree_remove_some(&w.cursor, w.left, &removed);
        if (!e) e = stream_rows_from(x, tree, prefix, (u32)prefix.len, &w);
    }
    return e;
}
