/* Sorted sets by score, by rank and by hash: zset.h. */
#include "model/kv/element.h"
#include "model/kv/zset_order.h"

#include "base/assert.h"

#include <math.h>

/* ---- counts ---- */

static err count_in_order(struct value *x, str key, u64 *count)
{
    struct tree *t;
    struct tree_cursor c;
    err e = value_tree(x, ORDER, &t);

    if (!e) e = tree_find(t, key, &c);
    *count = e ? 0 : c.rank;
    return e;
}

err zset_count_below(struct value *x, double score, bool or_equal, u64 *count)
{
    struct zset_member m;
    u8 key[ZSET_SCORE_BYTES];

    *count = 0;
    if (value_is_flat(x)) {
        struct reader r = reader_of(value_flat(x));
        while (zset_next_pair(&r, &m) && (m.score < score || (or_equal && m.score == score)))
            ++*count;
        return r.bad ? ERR_CORRUPT : OK;
    }
    put_u64be(key, zset_score_bits(score) + or_equal);
    return count_in_order(x, str_from(key, sizeof key), count);
}

err zset_count_before(struct value *x, str member, bool or_equal, u64 *count)
{
    struct zset_member m;
    struct zset_walk w;
    struct buf key = {0};

    *count = 0;
    if (!x->head.count) return OK;
    if (value_is_flat(x)) {
        struct reader r = reader_of(value_flat(x));
        for (; zset_next_pair(&r, &m); ++*count) {
            int order = str_compare(m.member, member);
            if (order > 0 || (order == 0 && !or_equal)) return OK;
        }
        return r.bad ? ERR_CORRUPT : OK;
    }
    err e = zset_walk_at(x, 0, &w);
    if (!e) e = zset_next(&w, &m);
    if (e) return e;
    zset_order_key(m.score, member, &key);
    if (or_equal) buf_append_u8(&key, 0); /* the very next string */
    e = count_in_order(x, buf_str(&key), count);
    buf_done(&key);
    return e;
}

/* ---- walks ---- */

static err begin_flat(struct value *x, struct zset_walk *w)
{
    str all = value_flat(x);
    struct reader r = reader_of(all);
    struct zset_member m;

    if (x->head.count > ZSET_FLAT_LEN || all.len > UINT16_MAX) return ERR_CORRUPT;
    for (u32 i = 0; i < x->head.count; i++) {
        w->texts[i] = (u16)(r.at - all.at);
        if (!zset_next_pair(&r, &m)) return ERR_CORRUPT;
    }
    return OK;
}

err zset_walk_at(struct value *x, u64 at, struct zset_walk *w)
{
    struct tree *t;

    assert(at <= x->head.count);
    w->zset = x;
    w->at = at;
    w->by_hash = false;
    if (value_is_flat(x)) return begin_flat(x, w);
    err e = value_tree(x, ORDER, &t);
    if (!e && t->count != x->head.count) e = ERR_CORRUPT;
    return e ? e : tree_at(t, at, &w->cursor);
}

err zset_walk_hash(struct value *x, u32 hash, struct zset_walk *w)
{
    u8 key[ELEMENT_HASH_BYTES];
    struct tree *t;
    err e = value_tree(x, SCORES, &t);

    put_u32be(key, hash);
    if (!e) e = tree_find(t, str_from(key, sizeof key), &w->cursor);
    if (!e && t->count != x->head.count) e = ERR_CORRUPT;
    w->zset = x;
    w->at = e ? 0 : w->cursor.rank;
    w->by_hash = true;
    return e;
}

static err read_flat(const struct zset_walk *w, u64 at, struct zset_member *out)
{
    str all = value_flat(w->zset);
    struct reader r = reader_of(str_from(all.at + w->texts[at], all.len - w->texts[at]));

    return zset_next_pair(&r, out) ? OK : ERR_CORRUPT;
}

/* The order has no -0: only the score by member does. */
static err read_zero(struct value *x, struct zset_member *m)
{
    struct zset_place p;

    if (!(x->head.flags & HEAD_MINUS_ZERO)) return OK;
    err e = zset_find(x, m->member, &p);
    if (!e && !p.found) e = ERR_CORRUPT;
    if (!e) m->score = p.score;
    return e;
}

static inline err read_order_key(struct value *x, str key, struct zset_member *out)
{
    if (key.len < ZSET_SCORE_BYTES) return ERR_CORRUPT;
    out->member = str_from(key.at + ZSET_SCORE_BYTES, key.len - ZSET_SCORE_BYTES);
    out->score = zset_score_of_bits(get_u64be(key.at));
    if (isnan(out->score)) return ERR_CORRUPT;
    return out->score == 0 ? read_zero(x, out) : OK;
}

static err step_in_tree(struct zset_walk *w, bool forwards, struct zset_member *out)
{
    struct tree *t = w->cursor.tree;
    struct tree_element element;
    str key, score;
    err e = forwards ? tree_next(&w->cursor, &element) : tree_prev(&w->cursor, &element);

    if (!e) e = tree_read(t, &element.key, &key);
    if (e) return e;
    if (!w->by_hash) return read_order_key(w->zset, key, out);
    if (key.len < ELEMENT_HASH_BYTES) return ERR_CORRUPT;
    out->member = element_of_key(key);
    e = tree_read(t, &element.value, &score);
    return !e && !zset_read_score(score, &out->score) ? ERR_CORRUPT : e;
}

err zset_next(struct zset_walk *w, struct zset_member *out)
{
    str key;

    assert(w->at < w->zset->head.count);
    err e = value_charge(w->zset, 1);
    if (e) return e;
    if (value_is_flat(w->zset)) return read_flat(w, w->at++, out);
    w->at++;
    if (w->by_hash) return step_in_tree(w, true, out);
    e = tree_next_key(&w->cursor, &key);
    return e ? e : read_order_key(w->zset, key, out);
}

err zset_prev(struct zset_walk *w, struct zset_member *out)
{
    assert(w->at > 0);
    err e = value_charge(w->zset, 1);
    if (e) return e;
    if (value_is_flat(w->zset)) return read_flat(w, --w->at, out);
    w->at--;
    return step_in_tree(w, false, out);
}
