/* See stream_groups.h. The rows, by the first byte of their keys:
 *
 *   names    1 group's name -> number, last, read    2 group, consumer's name -> number, seen
 *            3 consumer -> its name
 *   pending  1 group, id -> consumer, given, times   2 consumer, id -> nothing
 *            3 group, rank, id -> nothing           4 group, rank, id -> nothing, of released ones
 *
 * A released entry has consumer 0, and its rank in place of `given`. */
#include "model/kv/notes.h"
#include "model/kv/stream_groups.h"
#include "model/kv/stream_row_kinds.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/mutant.h"

static str id_key(struct value *x, u8 kind, u64 number, struct stream_id id)
{
    u8 bytes[STREAM_ID_BYTES];

    stream_put_id(id, bytes);
    return stream_row_key(x, kind, number, str_from(bytes, sizeof bytes));
}

/* ---- groups ---- */

static err read_group(str row, struct stream_group *out)
{
    if (row.len != GROUP_BYTES && row.len != GROUP_BYTES + STREAM_ID_BYTES) return ERR_CORRUPT;
    *out = (struct stream_group){.number = get_u64(row.at),
                                 .last = stream_get_id(row.at + 8),
                                 .read = (i64)get_u64(row.at + 8 + STREAM_ID_BYTES)};
    out->is_extended = row.len > GROUP_BYTES;
    if (out->is_extended) out->indexed = stream_get_id(row.at + GROUP_BYTES);
    return OK;
}

err stream_group_find(struct value *x, str name, struct stream_group *out, bool *found)
{
    str bytes;
    err e = stream_row_get(x, STREAM_NAMES, stream_row_key(x, OF_GROUPS, 0, name), 0, &bytes,
                           found);

    return e || !*found ? e : read_group(bytes, out);
}

err stream_group_put(struct value *x, str name, const struct stream_group *g)
{
    u8 bytes[GROUP_BYTES + STREAM_ID_BYTES];

    put_u64(bytes, g->number);
    stream_put_id(g->last, bytes + 8);
    put_u64(bytes + 8 + STREAM_ID_BYTES, (u64)g->read);
    stream_put_id(g->indexed, bytes + GROUP_BYTES);
    return stream_row_put(x, STREAM_NAMES, stream_row_key(x, OF_GROUPS, 0, name),
                          str_from(bytes, g->is_extended ? sizeof bytes : GROUP_BYTES));
}

err stream_groups(struct value *x, struct stream_rows *w)
{
    return stream_rows_from(x, STREAM_NAMES, stream_row_key(x, OF_GROUPS, 0, STR("")), 1, w);
}

err stream_next_group(struct stream_rows *w, str *name, struct stream_group *out)
{
    str bytes;
    err e = stream_rows_next(w, 0, name, &bytes);

    return e ? e : read_group(bytes, out);
}

err stream_group_remove(struct value *x, str name, const struct stream_group *g)
{
    struct stream_rows w;
    struct stream_consumer c;
    str of;
    err e = stream_consumers(x, g, &w);

    /* The first one goes until there is none. */
    while (!e && w.left) {
        e = stream_next_consumer(&w, &of, &c);
        if (!e)
            e = stream_rows_remove(x, STREAM_PENDING,
                                   stream_row_key(x, BY_CONSUMER, c.number, STR("")));
        if (!e)
            e = stream_row_remove(x, STREAM_NAMES,
                                  stream_row_key(x, OF_CONSUMER_NAMES, c.number, STR("")));
        if (!e) e = stream_consumers(x, g, &w);
        if (!e) e = tree_remove(&w.cursor);
        if (!e) e = stream_consumers(x, g, &w);
    }
    if (!e)
        e = stream_rows_remove(x, STREAM_PENDING, stream_row_key(x, BY_GROUP, g->number, STR("")));
    for (u8 kind = BY_TIME; !e && g->is_extended && kind <= BY_RELEASE; kind++)
        e = stream_rows_remove(x, STREAM_PENDING, stream_row_key(x, kind, g->number, STR("")));
    return e ? e : stream_row_remove(x, STREAM_NAMES, stream_row_key(x, OF_GROUPS, 0, name));
}

/* ---- consumers ---- */

err stream_consumer_find(struct value *x, const struct stream_group *g, str name,
                         struct stream_consumer *out, bool *found)
{
    str bytes, key = stream_row_key(x, OF_CONSUMERS, g->number, name);
    err e = stream_row_get(x, STREAM_NAMES, key, CONSUMER_BYTES, &bytes, found);

    if (!e && *found) *out = (struct stream_consumer){get_u64(bytes.at), get_u64(bytes.at + 8)};
    return e;
}

err stream_consumer_see(struct value *x, const struct stream_group *g, str name, u64 now_ms,
                        struct stream_consumer *out, bool *is_new)
{
    struct stream_own own;
    u8 bytes[CONSUMER_BYTES];
    bool found;
    err e = stream_consumer_find(x, g, name, out, &found);

    *is_new = !found;
    if (!e && !found) {
        e = stream_own(x, &own);
        out->number = own.next++;
        if (!e) e = stream_set_own(x, &own);
        str key = stream_row_key(x, OF_CONSUMER_NAMES, out->number, STR(""));
        if (!e) e = stream_row_put(x, STREAM_NAMES, key, name);
        notes_add(x->view, &(struct note){.kind = NOTE_CONSUMER, .db = x->db, .key = x->key});
    }
    if (e) return e;
    out->seen_ms = now_ms;
    put_u64(bytes, out->number);
    put_u64(bytes + 8, now_ms);
    return stream_row_put(x, STREAM_NAMES, stream_row_key(x, OF_CONSUMERS, g->number, name),
                          str_from(bytes, sizeof bytes));
}

err stream_consumer_name(struct value *x, u64 number, str *out)
{
    bool found;

    *out = STR("");
    if (!number) return OK;
    err e = stream_row_get(x, STREAM_NAMES, stream_row_key(x, OF_CONSUMER_NAMES, number, STR("")),
                           0, out, &found);

    return e || found ? e : ERR_CORRUPT;
}

err stream_consumers(struct value *x, const struct stream_group *g, struct stream_rows *w)
{
    return stream_rows_from(x, STREAM_NAMES, stream_row_key(x, OF_CONSUMERS, g->number, STR("")),
                            STREAM_PREFIX_BYTES, w);
}

err stream_next_consumer(struct stream_rows *w, str *name, struct stream_consumer *out)
{
    str bytes;
    err e = stream_rows_next(w, CONSUMER_BYTES, name, &bytes);

    if (!e) *out = (struct stream_consumer){get_u64(bytes.at), get_u64(bytes.at + 8)};
    return e;
}

/* ---- pending ---- */

static void read_pending(const u8 *at, struct stream_pending *out)
{
    out->consumer = get_u64(at);
    out->given_ms = out->consumer ? get_u64(at + 8) : 0;
    out->released = out->consumer ? 0 : get_u64(at + 8);
    out->times = get_u64(at + 16);
}

err stream_pending_find(struct value *x, const struct stream_group *g, struct stream_id id,
                        struct stream_pending *out, bool *found)
{
    str bytes, key = id_key(x, BY_GROUP, g->number, id);
    err e = stream_row_get(x, STREAM_PENDING, key, PENDING_BYTES, &bytes, found);

    out->id = id;
    if (!e && *found) read_pending(bytes.at, out);
    return e;
}

static str rank_key(struct value *x, u8 kind, const struct stream_group *g,
                    const struct stream_pending *p)
{
    u8 bytes[8 + STREAM_ID_BYTES];

    put_u64be(bytes, p->released ? p->released : OWNED_RANK + u64_min(p->given_ms, INT64_MAX));
    stream_put_id(p->id, bytes + 8);
    return stream_row_key(x, kind, g->number, str_from(bytes, sizeof bytes));
}

static bool is_indexed(const struct stream_group *g, struct stream_id id)
{
    return g->is_extended && stream_compare(id, g->indexed) <= 0;
}

err stream_index_remove(struct value *x, const struct stream_group *g,
                        const struct stream_pending *p)
{
    str key = rank_key(x, BY_TIME, g, p), value;
    bool found;
    err e = stream_row_get(x, STREAM_PENDING, key, 0, &value, &found);

    return e || !found ? e : stream_row_remove(x, STREAM_PENDING, key);
}

static err add_ranks(struct value *x, const struct stream_group *g, const struct stream_pending *p)
{
    err e = p->released ? stream_row_put(x, STREAM_PENDING, rank_key(x, BY_RELEASE, g, p), STR(""))
                        : OK;

    if (e || !is_indexed(g, p->id)) return e;
    return stream_row_put(x, STREAM_PENDING, rank_key(x, BY_TIME, g, p), STR(""));
}

static err remove_ranks(struct value *x, const struct stream_group *g,
                        const struct stream_pending *p)
{
    err e = p->released ? stream_row_remove(x, STREAM_PENDING, rank_key(x, BY_RELEASE, g, p)) : OK;

    return e || !is_indexed(g, p->id) ? e : stream_index_remove(x, g, p);
}

err stream_pending_put(struct value *x, const struct stream_group *g,
                       const struct stream_pending *p, const struct stream_pending *before)
{
    u8 bytes[PENDING_BYTES];
    u64 owner = before ? before->consumer : 0;
    err e = before ? remove_ranks(x, g, before) : OK;

    assert(!p->consumer != !p->released);
    put_u64(bytes, p->consumer);
    put_u64(bytes + 8, p->released ? p->released : p->given_ms);
    put_u64(bytes + 16, p->times);
    if (!e && owner && owner != p->consumer && !MUTANT(claimed_entry_stays))
        e = stream_row_remove(x, STREAM_PENDING, id_key(x, BY_CONSUMER, owner, p->id));
    if (!e && p->consumer && owner != p->consumer)
        e = stream_row_put(x, STREAM_PENDING, id_key(x, BY_CONSUMER, p->consumer, p->id), STR(""));
    if (!e) e = add_ranks(x, g, p);
    if (e) return e;
    return stream_row_put(x, STREAM_PENDING, id_key(x, BY_GROUP, g->number, p->id),
                          str_from(bytes, sizeof bytes));
}

err stream_pending_release(struct value *x, str name, struct stream_group *g,
                           struct stream_pending p, const struct stream_pending *before)
{
    struct stream_own own;
    err e = stream_own(x, &own);

    p.consumer = p.given_ms = 0;
    if (!p.released)
        p.released = u64_min(own.next, STREAM_RELEASED_MAX); /* a restore takes no more */
    own.next = u64_max(own.next, p.released + 1);
    if (!e) e = stream_set_own(x, &own);
    if (!e && !g->is_extended) {
        g->is_extended = true;
        e = stream_group_put(x, name, g);
    }
    return e ? e : stream_pending_put(x, g, &p, before);
}

err stream_pending_remove(struct value *x, const struct stream_group *g,
                          const struct stream_pending *p)
{
    err e = remove_ranks(x, g, p);

    if (!e && p->consumer)
        e = stream_row_remove(x, STREAM_PENDING, id_key(x, BY_CONSUMER, p->consumer, p->id));
    return e ? e : stream_row_remove(x, STREAM_PENDING, id_key(x, BY_GROUP, g->number, p->id));
}

err stream_pendings(struct value *x, const struct stream_group *g, struct stream_id from,
                    struct stream_rows *w)
{
    return stream_rows_from(x, STREAM_PENDING, id_key(x, BY_GROUP, g->number, from),
                            STREAM_PREFIX_BYTES, w);
}

err stream_next_pending(struct stream_rows *w, struct stream_pending *out)
{
    str key, bytes;
    err e = stream_rows_next(w, PENDING_BYTES, &key, &bytes);

    if (e) return e;
    if (key.len != STREAM_ID_BYTES) return ERR_CORRUPT;
    out->id = stream_get_id(key.at);
    read_pending(bytes.at, out);
    return OK;
}

err stream_last_pending(struct value *x, const struct stream_group *g, struct stream_id *out)
{
    struct stream_rows w;
    struct stream_pending p;
    err e = stream_pendings(x, g, (struct stream_id){0}, &w);

    if (e || !w.left) return e ? e : ERR_CORRUPT;
    e = stream_skip_rows(&w, w.left - 1);
    if (!e) e = stream_next_pending(&w, &p);
    *out = p.id;
    return e;
}

err stream_pendings_of(struct value *x, u64 consumer, struct stream_id from, struct stream_rows *w)
{
    return stream_rows_from(x, STREAM_PENDING, id_key(x, BY_CONSUMER, consumer, from),
                            STREAM_PREFIX_BYTES, w);
}

err stream_next_pending_id(struct stream_rows *w, struct stream_id *out)
{
    str key, bytes;
    err e = stream_rows_next(w, 0, &key, &bytes);

    if (e) return e;
    if (key.len != STREAM_ID_BYTES) return ERR_CORRUPT;
    *out = stream_get_id(key.at);
    return OK;
}

/* ---- by release and by time ---- */

static err ranked(struct value *x, u8 kind, const struct stream_group *g, struct stream_rows *w)
{
    *w = (struct stream_rows){.x = x};
    if (!g->is_extended) return OK;
    return stream_rows_from(x, STREAM_PENDING, stream_row_key(x, kind, g->number, STR("")),
                            STREAM_PREFIX_BYTES, w);
}

err stream_released(struct value *x, const struct stream_group *g, struct stream_rows *w)
{
    return ranked(x, BY_RELEASE, g, w);
}

err stream_index(struct value *x, const struct stream_group *g, struct stream_rows *w)
{
    return ranked(x, BY_TIME, g, w);
}

err stream_index_split(struct value *x, const struct stream_group *g, u64 given_ms, u64 *count,
                       struct stream_rows *later)
{
    struct stream_rows all;
    struct stream_pending first = {.given_ms = given_ms + 1};
    err e = stream_index(x, g, &all);

    if (!e)
        e = stream_rows_from(x, STREAM_PENDING, rank_key(x, BY_TIME, g, &first),
                             STREAM_PREFIX_BYTES, later);
    *count = e ? 0 : all.left - later->left;
    return e;
}

err stream_next_indexed(struct stream_rows *w, struct stream_pending *out)
{
    str key, value;
    err e = stream_rows_next(w, 0, &key, &value);

    if (e) return e;
    if (key.len != 8 + STREAM_ID_BYTES) return ERR_CORRUPT;
    u64 rank = get_u64be(key.at);
    *out = (struct stream_pending){.id = stream_get_id(key.at + 8)};
    if (rank < OWNED_RANK)
        out->released = rank;
    else
        out->given_ms = rank - OWNED_RANK;
    return OK;
}

err stream_index_extend(struct value *x, struct stream_group *g, u64 most)
{
    struct stream_rows w;
    struct stream_pending p;

    g->is_extended = true;
    for (struct stream_id from = g->indexed; most && stream_id_next(&from); most--) {
        err e = stream_pendings(x, g, from, &w); /* anew, as each insertion ends the walk */
        if (e) return e;
        if (!w.left) {
            g->indexed = STREAM_ID_MAX;
            break;
        }
        e = stream_next_pending(&w, &p);
        if (!e) e = stream_row_put(x, STREAM_PENDING, rank_key(x, BY_TIME, g, &p), STR(""));
        if (e) return e;
        g->indexed = from = p.id;
    }
    return OK;
}

/* ---- a consumer leaves ---- */

static err drop_by_group(struct value *x, const struct stream_group *g, struct stream_id id)
{
    struct stream_pending p;
    bool found = false;
    err e = is_indexed(g, id) ? stream_pending_find(x, g, id, &p, &found) : OK;

    if (!e && found) e = stream_index_remove(x, g, &p);
    return e ? e : stream_row_remove(x, STREAM_PENDING, id_key(x, BY_GROUP, g->number, id));
}

/* Their rows by group lie apart, and go one by one. */
static err drop_pending_of(struct value *x, const struct stream_group *g, struct stream_rows *w)
{
    struct buf ids = {0};
    struct stream_id id;
    u8 bytes[STREAM_ID_BYTES];
    err e = OK;

    while (!e && w->left) { /* first all of them, as a change ends the walk */
        e = stream_next_pending_id(w, &id);
        stream_put_id(id, bytes);
        buf_append(&ids, bytes, sizeof bytes);
    }
    for (size_t at = 0; !e && at < ids.len; at += sizeof bytes) {
        id = stream_get_id(buf_bytes(&ids) + at);
        e = drop_by_group(x, g, id);
    }
    buf_done(&ids);
    return e;
}

err stream_consumer_remove(struct value *x, const struct stream_group *g, str name,
                           const struct stream_consumer *c, u64 *pending)
{
    struct stream_rows w;
    err e = stream_pendings_of(x, c->number, (struct stream_id){0}, &w);

    *pending = w.left;
    if (!e) e = drop_pending_of(x, g, &w);
    if (!e)
        e = stream_rows_remove(x, STREAM_PENDING,
                               stream_row_key(x, BY_CONSUMER, c->number, STR("")));
    if (!e)
        e = stream_row_remove(x, STREAM_NAMES,
                              stream_row_key(x, OF_CONSUMER_NAMES, c->number, STR("")));
    return e ? e
             : stream_row_remove(x, STREAM_NAMES, stream_row_key(x, OF_CONSUMERS, g->number, name));
}
