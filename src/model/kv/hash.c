/* Fields and their values: hash.h. */
#include "model/kv/hash_parts.h"
#include "model/kv/images.h"
#include "model/kv/state.h"

#include "base/assert.h"

/* Redis's limits of its compact encoding, which OBJECT ENCODING tells. */
#define COMPACT_LEN   64 /* of a field or a value */
#define COMPACT_COUNT 512

/* ---- flat ---- */

bool hash_next_flat(const struct value *x, struct reader *r, struct hash_field *out)
{
    str time;

    out->expire_us = 0;
    if (!value_next_text(r, &out->field) || !value_next_text(r, &out->value)) return false;
    if (LIKELY(!hash_is_timed(x))) return true;
    if (!value_next_text(r, &time) || !hash_read_time(time, &out->expire_us)) r->bad = true;
    return !r->bad;
}

struct place { /* of a field among the texts */
    size_t from, to;
    struct hash_field f;
};

static err find_flat(const struct value *x, str field, struct place *out, bool *found)
{
    str all = value_flat(x);
    struct reader r = reader_of(all);

    *found = false;
    while (!*found) {
        out->from = all.len - reader_left(&r);
        if (!hash_next_flat(x, &r, &out->f)) break;
        *found = str_equal(out->f.field, field);
    }
    out->to = all.len - reader_left(&r);
    return r.bad ? ERR_CORRUPT : OK;
}

static size_t flat_bytes(const struct value *x, str field, str value)
{
    return value_text_bytes(field) + value_text_bytes(value) +
           (hash_is_timed(x) ? 1 + HASH_TIME_BYTES : 0);
}

static err set_flat(struct value *x, const struct place *old, str field, str value,
                    enum hash_time time)
{
    u8 bytes[HASH_TIME_BYTES];
    u64 expire_us = old && time == HASH_KEEP_TIME ? old->f.expire_us : 0;
    str texts[] = {field, value, hash_time_text(expire_us, bytes)};

    value_splice(x, old ? old->from : value_flat(x).len, old ? old->to - old->from : 0, texts,
                 hash_is_timed(x) ? 3 : 2);
    x->head.count += !old;
    return old && old->f.expire_us != expire_us ? hash_rewrite(x, false) : OK;
}

err hash_set_flat_time(struct value *x, str field, u64 expire_us)
{
    struct place place;
    u8 bytes[HASH_TIME_BYTES];
    bool found;
    str time = hash_time_text(expire_us, bytes);
    err e = find_flat(x, field, &place, &found);

    if (e) return e;
    size_t old = 1 + (place.f.expire_us ? HASH_TIME_BYTES : 0);
    assert(found && hash_is_timed(x));
    value_splice(x, place.to - old, old, &time, 1);
    return expire_us ? OK : hash_rewrite(x, false);
}

/* ---- grown ---- */

err hash_find(struct value *x, enum hash_tree id, str field, struct tree_cursor *at)
{
    struct tree *t;
    err e = value_tree(x, (u8)id, &t);

    element_key(field, &x->tree_key);
    return e ? e : tree_find(t, buf_str(&x->tree_key), at);
}

static err read_value(struct tree_cursor *at, str *value)
{
    struct tree_element element;
    err e = tree_next(at, &element);

    return e ? e : tree_read(at->tree, &element.value, value);
}

static err insert(struct value *x, const struct hash_field *f)
{
    struct tree_cursor at;
    err e = hash_find(x, HASH_FIELDS, f->field, &at);

    if (!e && at.found) e = ERR_CORRUPT;
    if (!e) e = tree_insert(&at, buf_str(&x->tree_key), f->value);
    return e || !f->expire_us ? e : hash_change_time(x, f->field, 0, f->expire_us);
}

err hash_grow(struct value *x)
{
    struct buf texts = {0};
    struct value flat = {.head = x->head}; /* as the texts are */
    struct hash_field f;
    err e = OK;

    value_grow(x, &texts);
    struct reader r = reader_of(buf_str(&texts));
    while (!e && hash_next_flat(&flat, &r, &f)) e = insert(x, &f);
    buf_done(&texts);
    return !e && r.bad ? ERR_CORRUPT : e;
}

/* A field that is due is a new one. */
static err set_grown(struct value *x, str field, str value, enum hash_time time, bool *created)
{
    struct tree_cursor at;
    u64 expire_us;
    err e = hash_find(x, HASH_FIELDS, field, &at);

    if (e) return e;
    *created = !at.found;
    x->head.count += *created;
    if (*created) return tree_insert(&at, buf_str(&x->tree_key), value);
    e = tree_replace(&at, value);
    if (e || !hash_is_timed(x)) return e;
    e = hash_find_time(x, field, &expire_us);
    *created = hash_is_over(x, expire_us);
    if (MUTANT(set_field_keeps_its_time)) time = HASH_KEEP_TIME;
    bool stays = e || !expire_us || (time == HASH_KEEP_TIME && !*created);
    return stays ? e : hash_change_time(x, field, expire_us, 0);
}

static err remove_grown(struct value *x, str field, bool *removed)
{
    struct tree_cursor at;
    u64 expire_us = 0;
    err e = hash_find(x, HASH_FIELDS, field, &at);

    *removed = !e && at.found;
    if (!*removed) return e;
    e = tree_remove(&at);
    x->head.count--;
    if (!e && hash_is_timed(x)) e = hash_find_time(x, field, &expire_us);
    *removed = !hash_is_over(x, expire_us);
    return e || !expire_us ? e : hash_change_time(x, field, expire_us, 0);
}

/* ---- both ---- */

err hash_get(struct value *x, str field, str *value, bool *found)
{
    struct tree_cursor at;
    struct place place;
    bool hidden;
    err e;

    if (value_is_flat(x)) {
        e = find_flat(x, field, &place, found);
        *value = place.f.value;
        *found = *found && !hash_is_over(x, place.f.expire_us);
        return e;
    }
    e = hash_find(x, HASH_FIELDS, field, &at);
    *found = !e && at.found;
    if (!*found) return e;
    e = hash_hides(x, field, &hidden);
    *found = !hidden;
    return e ? e : read_value(&at, value);
}

err hash_set(struct value *x, str field, str value, enum hash_time time, bool *created)
{
    struct place place;
    bool found;
    err e = OK;

    if (UNLIKELY(x->view->kv->images != NULL)) images_edit_hash(x);
    if (field.len > COMPACT_LEN || value.len > COMPACT_LEN) x->head.flags |= HEAD_WIDE;
    if (value_is_flat(x)) {
        e = find_flat(x, field, &place, &found);
        if (e) return e;
        size_t bytes = flat_bytes(x, field, value);
        size_t drop = found ? size_min(bytes, place.to - place.from) : 0;
        if (value_outgrows(x, bytes - drop, !found)) {
            e = hash_grow(x);
        } else {
            *created = !found || hash_is_over(x, place.f.expire_us);
            if (*created) time = HASH_FORGET_TIME;
            e = set_flat(x, found ? &place : NULL, field, value, time);
        }
    }
    if (!e && !value_is_flat(x)) e = set_grown(x, field, value, time, created);
    if (x->head.count > COMPACT_COUNT) x->head.flags |= HEAD_WIDE;
    return e;
}

err hash_remove(struct value *x, str field, bool *removed)
{
    struct place place;

    if (UNLIKELY(x->view->kv->images != NULL)) images_edit_hash(x);
    if (!value_is_flat(x)) return remove_grown(x, field, removed);
    err e = find_flat(x, field, &place, removed);
    if (e || !*removed) return e;
    value_splice(x, place.from, place.to - place.from, NULL, 0);
    x->head.count--;
    *removed = !hash_is_over(x, place.f.expire_us);
    return place.f.expire_us ? hash_rewrite(x, false) : OK;
}

err hash_get_time(struct value *x, str field, u64 *expire_us, bool *found)
{
    struct place place;
    str value;

    *expire_us = 0;
    if (value_is_flat(x)) {
        err e = find_flat(x, field, &place, found);
        *found = *found && !hash_is_over(x, place.f.expire_us);
        if (*found) *expire_us = place.f.expire_us;
        return e;
    }
    err e = hash_get(x, field, &value, found);
    return e || !*found || !hash_is_timed(x) ? e : hash_find_time(x, field, expire_us);
}
