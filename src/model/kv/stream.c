/* See stream.h. Flat: what it knows of itself, then an id and fields for each entry. */
#include "model/kv/stream.h"
#include "model/kv/images.h"
#include "model/kv/state.h"

#include "base/assert.h"

bool stream_id_next(struct stream_id *id)
{
    if (++id->seq) return true;
    if (++id->ms) return true;
    *id = STREAM_ID_MAX;
    return false;
}

bool stream_id_before(struct stream_id *id)
{
    if (id->seq--) return true;
    if (id->ms--) return true;
    *id = (struct stream_id){0};
    return false;
}

void stream_put_id(struct stream_id id, u8 out[STREAM_ID_BYTES])
{
    put_u64be(out, id.ms);
    put_u64be(out + 8, id.seq);
}

struct stream_id stream_get_id(const u8 *at)
{
    return (struct stream_id){get_u64be(at), get_u64be(at + 8)};
}

/* ---- what it knows of itself ---- */

void stream_put_idempotency(const struct stream_idempotency *i, u8 out[STREAM_IDEMPOTENCY_BYTES])
{
    put_u32(out, i->duration_s);
    put_u32(out + 4, i->records_max);
    put_u64(out + 8, i->added);
    put_u64(out + 16, i->duplicates);
}

struct stream_idempotency stream_get_idempotency(const u8 *at)
{
    return (struct stream_idempotency){get_u32(at), get_u32(at + 4), get_u64(at + 8),
                                       get_u64(at + 16)};
}

#define OWN_BYTES_MAX (STREAM_OWN_BYTES + STREAM_IDEMPOTENCY_BYTES)

static bool is_own(str text) { return text.len == STREAM_OWN_BYTES || text.len == OWN_BYTES_MAX; }

/* The first text. */
static err flat_own(const struct value *x, struct reader *r, str *out)
{
    *r = reader_of(value_flat(x));
    return value_next_text(r, out) && is_own(*out) ? OK : ERR_CORRUPT;
}

static err read_own(struct value *x, str *out)
{
    struct tree *t;
    struct tree_cursor c;
    struct reader r;

    if (value_is_flat(x)) return flat_own(x, &r, out);
    err e = value_tree(x, STREAM_NAMES, &t);
    if (!e) e = tree_find(t, STREAM_OWN_KEY, &c);
    if (!e && !c.found) e = ERR_CORRUPT;
    if (!e) e = tree_found_value(&c, out);
    return e || is_own(*out) ? e : ERR_CORRUPT;
}

err stream_own(struct value *x, struct stream_own *out)
{
    str bytes;

    *out = (struct stream_own){.next = 1};
    if (!x->found && !x->is_made && value_is_flat(x)) return OK;
    err e = read_own(x, &bytes);
    if (e) return e;
    out->last = stream_get_id(bytes.at);
    out->deleted = stream_get_id(bytes.at + STREAM_ID_BYTES);
    out->added = get_u64(bytes.at + 2 * STREAM_ID_BYTES);
    out->next = get_u64(bytes.at + 2 * STREAM_ID_BYTES + 8);
    if (bytes.len > STREAM_OWN_BYTES)
        out->idempotency = stream_get_idempotency(bytes.at + STREAM_OWN_BYTES);
    return OK;
}

void stream_put_own(const struct stream_own *own, u8 out[STREAM_OWN_BYTES])
{
    stream_put_id(own->last, out);
    stream_put_id(own->deleted, out + STREAM_ID_BYTES);
    put_u64(out + 2 * STREAM_ID_BYTES, own->added);
    put_u64(out + 2 * STREAM_ID_BYTES + 8, own->next);
}

static err put_in_tree(struct tree *t, str key, str value)
{
    struct tree_cursor c;
    err e = tree_find(t, key, &c);

    if (e) return e;
    return c.found ? tree_replace(&c, value) : tree_insert(&c, key, value);
}

err stream_set_own(struct value *x, const struct stream_own *own)
{
    u8 bytes[OWN_BYTES_MAX] = {0};
    str text = str_from(bytes, own->idempotency.duration_s ? sizeof bytes : STREAM_OWN_BYTES);
    str before = {0};
    struct reader r;
    struct tree *t;

    stream_put_own(own, bytes);
    stream_put_idempotency(&own->idempotency, bytes + STREAM_OWN_BYTES);
    if (!value_is_flat(x)) {
        err e = value_tree(x, STREAM_NAMES, &t);
        return e ? e : put_in_tree(t, STREAM_OWN_KEY, text);
    }
    if (value_flat(x).len) {
        err e = flat_own(x, &r, &before);
        if (e) return e;
    }
    value_splice(x, 0, before.len ? value_text_bytes(before) : 0, &text, 1);
    return OK;
}

/* ---- from texts to trees ---- */

static err grow_entries(struct value *x, struct reader *r)
{
    struct tree *t;
    struct tree_cursor c;
    str id, fields;
    err e = value_tree(x, STREAM_ENTRIES, &t);

    while (!e && value_next_text(r, &id)) {
        if (!value_next_text(r, &fields) || id.len != STREAM_ID_BYTES) return ERR_CORRUPT;
        e = tree_at(t, t->count, &c);
        if (!e) e = tree_insert(&c, id, fields);
    }
    return e || (!r->bad && t->count == x->head.count) ? e : ERR_CORRUPT;
}

err stream_grow(struct value *x)
{
    struct buf texts = {0};
    struct tree *t;
    str own;

    if (!value_is_flat(x)) return OK;
    value_grow(x, &texts);
    struct reader r = reader_of(buf_str(&texts));
    err e = value_next_text(&r, &own) && is_own(own) ? OK : ERR_CORRUPT;
    if (!e) e = value_tree(x, STREAM_NAMES, &t);
    if (!e) e = put_in_tree(t, STREAM_OWN_KEY, own);
    if (!e) e = grow_entries(x, &r);
    buf_done(&texts);
    return e;
}

/* ---- changes ---- */

err stream_add(struct value *x, struct stream_id id, str fields)
{
    u8 bytes[STREAM_ID_BYTES] = {0};
    str texts[] = {str_from(bytes, sizeof bytes), fields};
    struct tree *t;
    struct tree_cursor c;
    err e = OK;

    if (UNLIKELY(x->view->kv->images != NULL)) images_edit_stream(x, id, fields);
    stream_put_id(id, bytes);
    if (value_is_flat(x) && value_outgrows(x, sizeof bytes + 1 + value_text_bytes(fields), 1))
        e = stream_grow(x);
    if (!e && value_is_flat(x)) {
        value_splice(x, value_flat(x).len, 0, texts, ARRAY_LEN(texts));
    } else if (!e) {
        e = value_tree(x, STREAM_ENTRIES, &t);
        if (!e) e = tree_find(t, texts[0], &c);
        if (!e && c.found) e = ERR_CORRUPT;
        if (!e) e = tree_insert(&c, texts[0], fields);
    }
    if (!e && x->head.count == UINT32_MAX) e = ERR_TOO_BIG;
    x->head.count += !e;
    return e;
}

/* The byte where an entry begins. */
static err find_text(const struct value *x, u32 place, size_t *at)
{
    str text;
    struct reader r;
    err e = flat_own(x, &r, &text);

    for (u32 skip = 2 * place; skip && !e; skip--)
        if (!value_next_text(&r, &text)) e = ERR_CORRUPT;
    *at = value_flat(x).len - reader_left(&r);
    return e;
}

err stream_remove(struct value *x, u32 place, u32 count)
{
    struct tree *t;
    struct tree_cursor c;
    size_t from, to;
    u64 removed;
    err e;

    assert(place + count <= x->head.count);
    if (value_is_flat(x)) {
        e = find_text(x, place, &from);
        if (!e) e = find_text(x, place + count, &to);
        if (!e) value_splice(x, from, to - from, NULL, 0);
        x->head.count -= count;
        return e;
    }
    e = value_tree(x, STREAM_ENTRIES, &t);
    for (; count && !e; count -= (u32)removed) {
        removed = 0;
        e = tree_at(t, place, &c);
        if (!e) e = tree_remove_some(&c, count, &removed);
        x->head.count -= (u32)removed;
    }
    return e;
}

/* ---- looking ---- */

err stream_find(struct value *x, struct stream_id id, u32 *place, bool *found)
{
    u8 bytes[STREAM_ID_BYTES] = {0};
    str wanted = str_from(bytes, sizeof bytes), text = {0};
    struct tree *t;
    struct tree_cursor c;
    struct reader r;
    err e;

    *place = 0;
    *found = false;
    stream_put_id(id, bytes);
    if (!value_is_flat(x)) {
        e = value_tree(x, STREAM_ENTRIES, &t);
        if (!e) e = tree_find(t, wanted, &c);
        if (e) return e;
        *place = (u32)c.rank;
        *found = c.found;
        return OK;
    }
    if (!value_flat(x).len) return OK;
    e = flat_own(x, &r, &text);
    for (; !e && *place < x->head.count; (*place)++) {
        int order = value_next_text(&r, &text) ? str_compare(text, wanted) : 0;
        *found = !order;
        if (order >= 0) break;
        if (!value_next_text(&r, &text)) break;
    }
    return r.bad ? ERR_CORRUPT : e;
}

err stream_walk_begin(struct stream_walk *w, struct value *x, u32 place, bool backwards)
{
    struct tree *t;
    str text;

    assert(place <= x->head.count);
    w->x = x;
    w->backwards = backwards;
    w->left = 0;
    if (!value_is_flat(x)) {
        err e = value_tree(x, STREAM_ENTRIES, &t);
        if (!e && t->count != x->head.count) e = ERR_CORRUPT;
        return e ? e : tree_at(t, place, &w->cursor);
    }
    if (!x->head.count) return OK;
    if (place > ARRAY_LEN(w->starts)) return ERR_CORRUPT;
    err e = flat_own(x, &w->texts, &text);
    for (; !e && w->left < place; w->left++) {
        w->starts[w->left] = (u16)(value_flat(x).len - reader_left(&w->texts));
        if (!value_next_text(&w->texts, &text) || !value_next_text(&w->texts, &text))
            e = ERR_CORRUPT;
    }
    return e;
}

err stream_walk_next(struct stream_walk *w, struct stream_id *id, str *fields)
{
    struct tree_element element;
    str key;

    if (value_is_flat(w->x)) {
        if (w->backwards) {
            str texts = value_flat(w->x);
            assert(w->left > 0);
            size_t at = w->starts[--w->left];
            w->texts = reader_of(str_from(texts.at + at, texts.len - at));
        }
        if (!value_next_text(&w->texts, &key) || !value_next_text(&w->texts, fields))
            return ERR_CORRUPT;
    } else {
        err e = w->backwards ? tree_prev(&w->cursor, &element) : tree_next(&w->cursor, &element);
        if (!e) e = tree_read(w->cursor.tree, &element.key, &key);
        if (!e) e = tree_read(w->cursor.tree, &element.value, fields);
        if (e) return e;
    }
    if (key.len != STREAM_ID_BYTES) return ERR_CORRUPT;
    *id = stream_get_id(key.at);
    return OK;
}

err stream_id_at(struct value *x, u32 place, struct stream_id *id)
{
    struct stream_walk w;
    str fields;
    err e = stream_walk_begin(&w, x, place, false);

    return e ? e : stream_walk_next(&w, id, &fields);
}
