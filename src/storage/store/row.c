/* One row, and the generations of dirty rows. */
#include "storage/store/store_internal.h"

static void put_lengths(struct row *r, size_t klen, size_t vlen)
{
    if (LIKELY(!r->is_long)) {
        r->klen = (u8)klen;
        r->vlen = (u16)vlen;
    } else {
        put_u32(r->bytes, (u32)klen);
        put_u32(r->bytes + 4, (u32)vlen);
    }
}

static u8 *value_of(struct row *r) { return r->bytes + (row_value(r).at - r->bytes); }

static void put_value(struct row *r, str head, str body)
{
    u8 *value = value_of(r);

    mem_copy(value, head.at, head.len);
    mem_copy(value + head.len, body.at, body.len);
}

struct row *row_new(enum row_kind kind, const struct keyspace *ks, u64 position, str key, str head,
                    str body)
{
    size_t before = ks->by_key ? HEAD_PREFIX_BYTES : 0, klen = before + key.len,
           vlen = head.len + body.len;

    assert(klen <= UINT32_MAX);
    assert(vlen <= UINT32_MAX);
    bool is_page = ks->zone == ZONE_PAGE;
    struct row *r = slab_alloc(ks->slabs, row_bytes(is_page, klen, vlen));
    *r = (struct row){.kind = kind & 1,
                      .is_whole = ks->by_key,
                      .is_long = row_needs_long(klen, vlen),
                      .is_page = is_page,
                      .keyspace = ks->id};
    put_lengths(r, klen, vlen);
    u8 *to = r->bytes + (row_data(r) - r->bytes);
    if (before) {
        head_key_put(to, ks->id, position);
        to[0] = ks->zone;
    }
    mem_copy(to + before, key.at, key.len);
    put_value(r, head, body);
    return r;
}

void row_init(struct row *r, enum row_kind kind, str key, str value)
{
    *r = (struct row){.kind = kind & 1, .is_long = row_needs_long(key.len, value.len)};
    put_lengths(r, key.len, value.len);
    mem_copy(r->bytes + (row_data(r) - r->bytes), key.at, key.len);
    put_value(r, value, (str){0});
}

struct row *row_clone(struct slabs *slabs, const struct row *r)
{
    size_t bytes = row_block(r);
    struct row *clone = slab_alloc(slabs, bytes);

    mem_copy(clone, r, bytes);
    return clone;
}

static bool overlaps(const struct row *r, str bytes)
{
    const u8 *end = row_value(r).at + row_vlen(r);

    return bytes.len && bytes.at < end && bytes.at + bytes.len > r->bytes;
}

static bool keeps_block(const struct row *r, size_t vlen)
{
    size_t klen = row_klen(r);

    return row_needs_long(klen, vlen) == r->is_long &&
           slab_bytes(row_bytes(r->is_page, klen, vlen)) == row_memory(r);
}

bool row_write(struct row *r, str head, str body)
{
    size_t vlen = head.len + body.len;

    if (!keeps_block(r, vlen) || overlaps(r, head) || overlaps(r, body)) return false;
    put_lengths(r, row_klen(r), vlen);
    put_value(r, head, body);
    return true;
}

bool row_edit(struct row *r, const struct edit *edit)
{
    u8 *value = value_of(r);
    size_t vlen = edit_len(edit);

    if (value != edit->old.at || (vlen != row_vlen(r) && !keeps_block(r, vlen))) return false;
    splice_apply(edit->change, value, edit->old.len);
    if (edit->patch.drop) splice_apply(edit->patch, value, vlen);
    put_lengths(r, row_klen(r), vlen);
    return true;
}

void row_key_append(struct buf *out, const struct row *r)
{
    if (r->is_whole)
        buf_append_str(out, row_key(r));
    else
        head_key_append(out, r->keyspace, row_position(r), row_user_key(r));
}

bool row_has_key(const struct row *r, str encoded)
{
    if (r->is_whole) return str_equal(row_key(r), encoded);
    return head_key_is_of(encoded, r->keyspace) &&
           str_equal(row_user_key(r),
                     str_from(encoded.at + HEAD_PREFIX_BYTES, encoded.len - HEAD_PREFIX_BYTES));
}

int row_compare(const struct row *r, u64 position, str key)
{
    u64 p = row_position(r);

    if (p != position) return p < position ? -1 : 1;
    return str_compare(row_user_key(r), key);
}

/* ---- generations ---- */

enum { CHUNK_ROWS = 4096 };

static struct row **generation_slot(const struct generation *g, u32 index)
{
    assert(index < g->count);
    return &g->chunks[index / CHUNK_ROWS][index % CHUNK_ROWS];
}

struct row *generation_at(const struct generation *g, u32 index)
{
    return *generation_slot(g, index);
}

void generation_done(struct generation *g)
{
    for (u32 i = 0; i < g->chunk_count; i++) mem_free(g->chunks[i]);
    mem_free(g->chunks);
    *g = (struct generation){0};
}

void generation_push(struct generation *g, struct row *r)
{
    if (g->count == g->chunk_count * CHUNK_ROWS) {
        g->chunks = mem_grow(g->chunks, g->chunk_count, &g->chunk_cap, sizeof *g->chunks);
        g->chunks[g->chunk_count++] = mem_alloc(CHUNK_ROWS * sizeof(struct row *));
    }
    r->index = g->count++;
    *generation_slot(g, r->index) = r;
    g->bytes += row_memory(r);
}

void generation_replace(struct generation *g, struct row *old, struct row *with)
{
    struct row **slot = generation_slot(g, old->index);
    assert(*slot == old);
    *slot = with;
    with->index = old->index;
    g->bytes = g->bytes - row_memory(old) + row_memory(with);
}

void generation_remove(struct generation *g, struct row *r)
{
    struct row **slot = generation_slot(g, r->index);
    assert(*slot == r);
    struct row *last = generation_at(g, g->count - 1);
    *slot = last;
    last->index = r->index;
    g->bytes -= row_memory(r);
    g->count--;
    if (g->count == 0) generation_done(g);
}

/* Takes the last row, and gives back each chunk as it empties. */
struct row *generation_pop(struct generation *g)
{
    assert(g->count > 0);
    struct row *r = generation_at(g, g->count - 1);
    g->count--;
    g->bytes -= row_memory(r);
    if (g->count == 0)
        generation_done(g);
    else if (g->count % CHUNK_ROWS == 0)
        mem_free(g->chunks[--g->chunk_count]);
    return r;
}

size_t generation_memory(const struct generation *g)
{
    return g->chunk_count * heap_bytes(CHUNK_ROWS * sizeof(struct row *)) +
           (g->chunks ? heap_bytes(g->chunk_cap * sizeof *g->chunks) : 0);
}
