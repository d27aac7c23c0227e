/* Members of sorted sets, and their scores: zset.h. */
#include "model/kv/zset.h"

#include "model/kv/element.h"
#include "model/kv/zset_order.h"
#include "model/kv/images.h"
#include "model/kv/state.h"

#include "base/assert.h"
#include "base/mutant.h"

#include <math.h>

/* Redis's zset-max-listpack-entries and -value. */
#define NARROW_LEN   128
#define NARROW_BYTES 64

#define SEARCH_BYTES 256 /* of texts that a step looks through */

bool zset_read_score(str text, double *out)
{
    if (text.len != ZSET_SCORE_BYTES) return false;
    memcpy(out, text.at, ZSET_SCORE_BYTES);
    return !isnan(*out);
}

/* ---- flat ---- */

bool zset_next_pair(struct reader *r, struct zset_member *out)
{
    str score;

    if (!value_next_text(r, &out->member)) return false;
    if (!value_next_text(r, &score) || !zset_read_score(score, &out->score)) r->bad = true;
    return !r->bad;
}

static size_t pair_bytes(str member) { return value_text_bytes(member) + 1 + ZSET_SCORE_BYTES; }

static err find_flat(struct value *x, struct zset_place *p)
{
    str all = value_flat(x);
    struct reader r = reader_of(all);
    struct zset_member m;
    err e = value_charge(x, all.len / SEARCH_BYTES);

    if (e) return e;
    for (; zset_next_pair(&r, &m); p->rank++) {
        if (str_equal(m.member, p->member)) {
            p->found = true;
            p->score = m.score;
            return OK;
        }
        p->at = (size_t)(r.at - all.at);
    }
    return r.bad ? ERR_CORRUPT : OK;
}

static err insert_flat(struct value *x, str member, double score)
{
    u8 bytes[ZSET_SCORE_BYTES];
    str all = value_flat(x), texts[] = {member, str_from(bytes, sizeof bytes)};
    struct reader r = reader_of(all);
    struct zset_member m;
    size_t at = 0;

    while (zset_next_pair(&r, &m)) {
        if (m.score > score || (m.score == score && str_compare(m.member, member) > 0)) break;
        at = (size_t)(r.at - all.at);
    }
    zset_put_score(score, bytes);
    value_splice(x, at, 0, texts, 2);
    return r.bad ? ERR_CORRUPT : OK;
}

/* ---- trees ---- */

/* The key is left in x->tree_key. */
static err find_in_order(struct value *x, double score, str member, struct tree_cursor *c)
{
    struct tree *t;
    err e = value_tree(x, ORDER, &t);

    zset_order_key(score, member, &x->tree_key);
    return e ? e : tree_find(t, buf_str(&x->tree_key), c);
}

static err insert_in_order(struct value *x, double score, str member)
{
    struct tree_cursor c;
    err e = find_in_order(x, score, member, &c);

    if (!e && c.found) e = ERR_CORRUPT;
    return e ? e : tree_insert(&c, buf_str(&x->tree_key), (str){0});
}

static err remove_from_order(struct value *x, double score, str member)
{
    struct tree_cursor c;
    err e = find_in_order(x, score, member, &c);

    if (!e && !c.found) e = ERR_CORRUPT;
    return e ? e : tree_remove(&c);
}

static err find_score(struct value *x, struct zset_place *p)
{
    struct tree *t;
    str text;
    err e = value_tree(x, SCORES, &t);

    element_key(p->member, &x->tree_key);
    if (!e) e = tree_find(t, buf_str(&x->tree_key), &p->cursor);
    if (e || !p->cursor.found) return e;
    e = tree_found_value(&p->cursor, &text);
    if (!e && !zset_read_score(text, &p->score)) e = ERR_CORRUPT;
    p->found = !e;
    return e;
}

static err put_in_trees(struct zset_place *p, double score)
{
    struct value *x = p->zset;
    u8 bytes[ZSET_SCORE_BYTES];
    err e = OK;

    zset_put_score(score, bytes);
    if (p->found) {
        e = tree_replace(&p->cursor, str_from(bytes, sizeof bytes));
        if (!e && !MUTANT(old_score_stays)) e = remove_from_order(x, p->score, p->member);
    } else {
        element_key(p->member, &x->tree_key);
        e = tree_insert(&p->cursor, buf_str(&x->tree_key), str_from(bytes, sizeof bytes));
    }
    return e ? e : insert_in_order(x, score, p->member);
}

static err grow(struct value *x)
{
    struct buf texts = {0};
    struct zset_member m;
    struct zset_place p;
    err e = OK;

    value_grow(x, &texts);
    struct reader r = reader_of(buf_str(&texts));
    while (!e && zset_next_pair(&r, &m)) {
        e = zset_find(x, m.member, &p);
        if (!e) e = put_in_trees(&p, m.score);
    }
    buf_done(&texts);
    return e ? e : r.bad ? ERR_CORRUPT : OK;
}

/* ---- members ---- */

err zset_find(struct value *x, str member, struct zset_place *out)
{
    out->zset = x;
    out->member = member;
    out->found = false;
    out->at = 0;
    out->rank = 0;
    return value_is_flat(x) ? find_flat(x, out) : find_score(x, out);
}

err zset_put(struct zset_place *p, double score)
{
    struct value *x = p->zset;
    err e = OK;

    assert(!isnan(score));
    if (p->found && p->score == score) return OK; /* 0 keeps its sign */
    if (!p->found && (x->head.count >= NARROW_LEN || p->member.len > NARROW_BYTES))
        x->head.flags |= HEAD_WIDE;
    if (score == 0 && signbit(score)) {
        /* Redis's compact encoding has no -0. */
        if (x->head.flags & HEAD_WIDE)
            x->head.flags |= HEAD_MINUS_ZERO;
        else
            score = 0;
    }
    if (UNLIKELY(x->view->kv->images != NULL)) {
        if (p->found) images_edit_zset(x, p->member, p->score, false);
        images_edit_zset(x, p->member, score, true);
    }
    if (!p->found && value_is_flat(x) && value_outgrows(x, pair_bytes(p->member), 1)) {
        e = grow(x);
        if (!e) e = zset_find(x, p->member, p);
        if (e) return e;
    }
    if (value_is_flat(x)) {
        if (p->found) value_splice(x, p->at, pair_bytes(p->member), NULL, 0);
        e = insert_flat(x, p->member, score);
    } else {
        e = put_in_trees(p, score);
    }
    x->head.count += !p->found;
    return e;
}

err zset_remove(struct zset_place *p)
{
    struct value *x = p->zset;
    err e = OK;

    assert(p->found);
    if (UNLIKELY(x->view->kv->images != NULL)) images_edit_zset(x, p->member, p->score, false);
    if (value_is_flat(x)) {
        value_splice(x, p->at, pair_bytes(p->member), NULL, 0);
    } else {
        e = remove_from_order(x, p->score, p->member);
        if (!e) e = tree_remove(&p->cursor);
    }
    x->head.count--;
    return e;
}

/* The member at a place goes from both trees. */
static err remove_at(struct value *x, u64 at)
{
    struct tree *scores, *order;
    struct tree_cursor in_order, in_scores;
    struct tree_element element;
    struct buf member = {0};
    str key;
    err e = value_tree(x, SCORES, &scores);

    if (!e) e = value_tree(x, ORDER, &order);
    if (!e) e = tree_at(order, at, &in_order);
    if (e) return e;
    struct tree_cursor c = in_order;
    e = tree_next(&c, &element);
    if (!e) e = tree_read(order, &element.key, &key);
    if (e) return e;
    if (key.len < ZSET_SCORE_BYTES) return ERR_CORRUPT;
    element_key(str_from(key.at + ZSET_SCORE_BYTES, key.len - ZSET_SCORE_BYTES), &member);
    e = tree_find(scores, buf_str(&member), &in_scores);
    buf_done(&member);
    if (!e && !in_scores.found) e = ERR_CORRUPT;
    if (!e) e = tree_remove(&in_scores);
    return e ? e : tree_remove(&in_order);
}

static err remove_flat(struct value *x, u64 at, u64 count)
{
    str all = value_flat(x);
    struct reader r = reader_of(all);
    struct zset_member m;

    while (at-- && zset_next_pair(&r, &m)) continue;
    size_t from = (size_t)(r.at - all.at);
    while (count-- && zset_next_pair(&r, &m)) continue;
    value_splice(x, from, (size_t)(r.at - all.at) - from, NULL, 0);
    return r.bad ? ERR_CORRUPT : OK;
}

err zset_remove_range(struct value *x, u64 at, u64 count)
{
    err e = OK;

    assert(at + count <= x->head.count);
    if (UNLIKELY(x->view->kv->images != NULL)) images_edit_remove_range(x, at, count);
    if (value_is_flat(x))
        e = remove_flat(x, at, count);
    else if (count < x->head.count) /* else the pages go with the key */
        for (u64 left = count; left && !e; left--) e = remove_at(x, at);
    x->head.count -= (u32)count;
    return e;
}

err zset_rank(struct zset_place *p, u64 *rank)
{
    struct tree_cursor c;

    assert(p->found);
    *rank = p->rank;
    if (value_is_flat(p->zset)) return OK;
    err e = find_in_order(p->zset, p->score, p->member, &c);
    if (!e && !c.found) e = ERR_CORRUPT;
    *rank = e ? 0 : c.rank;
    return e;
}
