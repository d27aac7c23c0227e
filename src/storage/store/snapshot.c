/* Rows out: the kvs as one checkpoint left it, in chunks [klen:u32 vlen:u32 key value]*. */
#include "storage/store/derived_batch.h"
#include "storage/store/store_internal.h"

struct store_snapshot {
    struct kvs *kvs;
    u64 part;
    bool by_key;
    struct kvs_snapshot *pin;
    struct store_extents ranges;
};

struct store_snapshot *store_snapshot_new(struct store *s)
{
    struct store_snapshot *sn = mem_zalloc(sizeof *sn);
    sn->kvs = s->kvs;
    sn->part = s->options.part;
    sn->by_key = s->options.by_key;
    sn->pin = s->kvs->ops->snapshot_new(s->kvs);
    store_ranges_init(&sn->ranges, s);
    return sn;
}

void store_snapshot_skip_derived(struct store_snapshot *sn) { extents_subtract_derived(&sn->ranges, sn->part); }

void store_snapshot_free(struct store_snapshot *sn)
{
    if (!sn) return;
    sn->kvs->ops->snapshot_free(sn->kvs, sn->pin);
    extents_done(&sn->ranges);
    mem_free(sn);
}

static void append_row(struct buf *out, str key, str value)
{
    buf_append_u32(out, (u32)key.len);
    buf_append_u32(out, (u32)value.len);
    buf_append_str(out, key);
    buf_append_str(out, value);
}

static bool is_session_row(str key)
{
    return key.at[0] == ZONE_LOCAL && key.len > LOCAL_PREFIX_BYTES &&
           key.at[LOCAL_PREFIX_BYTES] == 2;
}

enum { DEAD_PER_CHUNK = 4096 }; /* deleted rows that a chunk walks over: no turn is long because much was deleted */

struct chunk {
    struct store_snapshot *snapshot;
    struct buf *cursor, *out;
    size_t start, end; /* of what it may fill */
    u32 dead;
    bool is_full;
};

static bool has_room(const struct chunk *c, str key, str value)
{
    return c->out->len == c->start || c->out->len + 8 + key.len + value.len <= c->end;
}

/* The rows of one range behind the cursor, until the chunk is full. */
static err append_range(struct chunk *c, struct kvs_range range)
{
    struct store_snapshot *sn = c->snapshot;
    bool inside = c->cursor->len && str_compare(buf_str(c->cursor), range.lower) >= 0;
    struct kvs_walk w;

    kvs_walk_begin(&w, sn->kvs, MUTANT(snapshot_reads_latest) ? NULL : sn->pin, inside ? buf_str(c->cursor) : range.lower,
                   range.upper);
    if (inside && kvs_walk_valid(&w) && str_equal(kvs_walk_key(&w), buf_str(c->cursor))) kvs_walk_next(&w);
    for (; kvs_walk_valid(&w); kvs_walk_next(&w)) {
        str key = kvs_walk_key(&w), value = kvs_walk_value(&w);
        bool is_dead = kvs_walk_is_dead(&w);
        c->is_full = is_dead ? c->dead++ == DEAD_PER_CHUNK : !has_room(c, key, value);
        if (c->is_full) break;
        buf_clear(c->cursor);
        buf_append_str(c->cursor, key);
        if (is_dead || (MUTANT(snapshot_without_sessions) && is_session_row(key))) continue;
        append_row(c->out, key, value);
    }
    return kvs_walk_end(&w);
}

err store_snapshot_chunk(struct store_snapshot *sn, struct buf *cursor, size_t bytes, struct buf *out, bool *last)
{
    struct chunk c = {.snapshot = sn, .cursor = cursor, .out = out, .start = out->len, .end = out->len + bytes};
    err e = OK;

    for (u32 r = 0; r < sn->ranges.count && !c.is_full && !e; r++) {
        struct kvs_range range = sn->ranges.at[r].range;
        if (cursor->len && str_compare(buf_str(cursor), range.upper) >= 0) continue;
        e = append_range(&c, range);
    }
    *last = !c.is_full;
    return e;
}

bool store_snapshot_key(str encoded, u32 *keyspace, str *key)
{
    if (encoded.len < HEAD_PREFIX_BYTES || encoded.at[0] != ZONE_HEAD) return false;
    *keyspace = get_u32be(encoded.at + 1);
    *key = str_from(encoded.at + HEAD_PREFIX_BYTES, encoded.len - HEAD_PREFIX_BYTES);
    return true;
}

bool store_snapshot_local(str encoded, u8 *kind, str *sub)
{
    if (encoded.len <= LOCAL_PREFIX_BYTES || encoded.at[0] != ZONE_LOCAL) return false;
    *kind = encoded.at[LOCAL_PREFIX_BYTES];
    *sub = str_from(encoded.at + LOCAL_PREFIX_BYTES + 1, encoded.len - LOCAL_PREFIX_BYTES - 1);
    return true;
}

bool store_snapshot_is_page(str encoded) { return encoded.len && encoded.at[0] == ZONE_PAGE; }

err store_snapshot_get(struct store_snapshot *sn, u32 keyspace, str key, struct buf *out, bool *found)
{
    struct buf encoded = {0};

    head_key_append(&encoded, keyspace, key_position(sn->by_key, key), key);
    err e = sn->kvs->ops->snapshot_get(sn->kvs, sn->pin, buf_str(&encoded), out, found);
    buf_done(&encoded);
    return e;
}

err store_snapshot_page(struct store_snapshot *sn, u32 keyspace, const struct store_life *life, u64 page, struct buf *out)
{
    struct buf key = {0};
    bool found;

    page_key_append(&key, sn->by_key, keyspace, life, page);
    err e = MUTANT(backup_reads_pages_of_now) ? sn->kvs->ops->get(sn->kvs, buf_str(&key), out, &found)
                                              : sn->kvs->ops->snapshot_get(sn->kvs, sn->pin, buf_str(&key), out, &found);
    buf_done(&key);
    return e || found ? e : ERR_CORRUPT;
}
