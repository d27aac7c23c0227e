/* Fields whose time is over. They are absent whether they lie there still or not. */
#include "model/kv/hash_parts.h"
#include "model/kv/state.h"

#define SETTLED_MAX     1000 /* that one entry removes */
#define STEPS_PER_FIELD 500  /* fewer are removed under the small step budgets of the simulator */

err hash_count_due(struct value *x, u64 now_us, u64 *out)
{
    struct tree *t;
    struct tree_cursor at;
    struct hash_field f;
    u8 end[HASH_TIME_BYTES];

    *out = 0;
    if (!hash_is_timed(x)) return OK;
    if (value_is_flat(x)) {
        struct reader r = reader_of(value_flat(x));
        while (hash_next_flat(x, &r, &f)) *out += f.expire_us && f.expire_us <= now_us;
        return r.bad ? ERR_CORRUPT : OK;
    }
    put_u64be(end, now_us + 1);
    err e = value_tree(x, HASH_ENDS, &t);
    if (!e) e = tree_find(t, str_from(end, sizeof end), &at);
    if (!e) *out = at.rank;
    return e;
}

err hash_first_end(struct value *x, u64 *out)
{
    struct tree *t;
    struct tree_cursor at;
    struct hash_field f;
    str key;

    *out = 0;
    if (!hash_is_timed(x)) return OK;
    if (value_is_flat(x)) {
        struct reader r = reader_of(value_flat(x));
        while (hash_next_flat(x, &r, &f))
            if (f.expire_us && (!*out || f.expire_us < *out)) *out = f.expire_us;
        return r.bad ? ERR_CORRUPT : OK;
    }
    err e = value_tree(x, HASH_ENDS, &t);
    if (e || !t->count) return e;
    e = tree_at(t, 0, &at);
    if (!e) e = tree_next_key(&at, &key);
    if (!e && key.len < HASH_TIME_BYTES) e = ERR_CORRUPT;
    if (!e) *out = get_u64be(key.at);
    return e;
}

/* By the view's time; a change keeps the number right. */
static err know_due(struct value *x)
{
    err e = x->knows_due ? OK : hash_count_due(x, x->view->now_us, &x->due);

    x->knows_due = !e && !value_is_flat(x);
    return e;
}

err hash_count(struct value *x, u64 *out)
{
    err e = know_due(x);

    *out = x->head.count - x->due;
    return e;
}

err hash_hides(struct value *x, str field, bool *hidden)
{
    u64 expire_us;
    err e = OK;

    *hidden = false;
    if (LIKELY(!hash_is_timed(x))) return OK;
    e = know_due(x);
    if (e || !x->due) return e;
    e = hash_find_time(x, field, &expire_us);
    *hidden = hash_is_over(x, expire_us);
    return e;
}

/* ---- what a view does before it shows a row ---- */

/* The one that is due for the longest time. */
static err remove_first(struct value *x, struct buf *field)
{
    struct tree *t;
    struct tree_cursor at;
    struct tree_element element;
    str key;
    bool removed;
    err e = value_tree(x, HASH_ENDS, &t);

    if (!e) e = tree_at(t, 0, &at);
    if (!e) e = tree_next(&at, &element);
    if (!e) e = tree_read(t, &element.key, &key);
    if (!e && key.len < HASH_TIME_BYTES + ELEMENT_HASH_BYTES) e = ERR_CORRUPT;
    if (e) return e;
    buf_clear(field); /* its page is about to change */
    buf_append(field, key.at + HASH_TIME_BYTES + ELEMENT_HASH_BYTES,
               key.len - HASH_TIME_BYTES - ELEMENT_HASH_BYTES);
    return hash_remove(x, buf_str(field), &removed);
}

static err remove_due(struct value *x, u64 due)
{
    struct view *v = x->view;
    u64 budget = kv_options(v->kv)->step_budget;
    u64 most = budget ? u64_min(SETTLED_MAX, 1 + budget / STEPS_PER_FIELD) : SETTLED_MAX;
    struct buf field = {0};
    err e = OK;

    if (value_is_flat(x)) {
        e = hash_rewrite(x, false);
    } else {
        for (; due && v->settled < most && !e; due--, v->settled++) e = remove_first(x, &field);
    }
    buf_done(&field);
    return e ? e : value_save(x);
}

static err settle(struct value *x, const struct kv_row *row, bool *left)
{
    struct view *v = x->view;
    u64 due, then;
    err e = hash_count_due(x, v->now_us, &due);

    *left = due < x->head.count;
    if (e || !due) return e;
    if (!v->applying) {
        e = hash_count_due(x, kv_time_us(v->kv), &then);
        /* A reader of the past, or one that was suspended, is behind the log. */
        if (due > then) view_meet_unlogged_expiry(v);
        return e;
    }
    if (!view_removes_expired(v, x->key)) return OK;
    if (*left) return remove_due(x, due);
    view_remove(v, x->db, x->key, row);
    return OK;
}

bool hash_settle(struct view *v, u8 db, str key, const struct kv_row *row)
{
    struct value x;
    u64 steps = v->steps;
    bool left = false;

    v->is_settling = true; /* what others left to do is not the request's work */
    err e = value_open(&x, v, db, key, row, row->head.type);
    if (!e) e = settle(&x, row, &left);
    value_close(&x);
    v->is_settling = false;
    v->steps = steps;
    if (e && !v->failed) v->failed = e;
    return left && !v->need_tick && !v->failed;
}
