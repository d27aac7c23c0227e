/* The hash tree over a replica's rows: leaves are ranges of places, so that a range of keys can be compared by its sum. Rows of the state machine's own
 * keep it (machine.h, `rows`), a group of leaves each; the marker has the total, and if that is another one (a program that knows no tree has
 * written meanwhile) all rows are counted again. */
#include "model/ring/ring_internal.h"

#include "base/bytes.h"
#include "base/hash.h"

#define PLACE_SHIFT 50 /* of 62 bits: store_position */

u64 ring_row_hash(str row, str value)
{
    return hash_mix(hash64(row.at, row.len), hash64(value.at, value.len));
}

bool ring_count_row(void *count, str row, str value)
{
    struct row_count *n = count;

    n->sum += ring_row_hash(row, value);
    return ++n->rows != n->rows_max;
}

u32 ring_leaf_of(str row)
{
    u8 place[8] = {0};

    mem_copy(place, row.at, row.len < sizeof place ? row.len : sizeof place);
    return (u32)u64_min(get_u64be(place) >> PLACE_SHIFT, MERKLE_LEAVES - 1);
}

void ring_leaf_from(u32 leaf, struct buf *out)
{
    u8 place[8];

    buf_clear(out);
    put_u64be(place, (u64)leaf << PLACE_SHIFT);
    if (leaf && leaf < MERKLE_LEAVES) buf_append(out, place, sizeof place);
}

static void change(struct ring *r, str row, u64 by, int rows)
{
    r->sums.rows += (u64)(i64)rows;
    merkle_add(&r->sums.tree, ring_leaf_of(row), by);
    r->sums.total += by;
    if (r->scrub.next.len && ring_leaf_of(row) == r->sums.looked_to % MERKLE_LEAVES &&
        str_compare(row, buf_str(&r->scrub.next)) < 0)
        r->scrub.sum += by;
}

void sums_add(struct ring *r, str row, u64 hash) { change(r, row, hash, 1); }
void sums_remove(struct ring *r, str row, u64 hash) { change(r, row, 0 - hash, -1); }

/* ---- what is kept ---- */

bool sums_doubts(const struct ring *r, u32 leaf)
{
    return r->sums.doubts[leaf / 64] >> leaf % 64 & 1;
}

void sums_put_doubts(const struct ring *r, struct buf *out)
{
    u16 count = 0;

    for (u32 i = 0; i < MERKLE_LEAVES; i++) count += sums_doubts(r, i);
    buf_append_u16(out, count);
    for (u32 i = 0; i < MERKLE_LEAVES && count; i++)
        if (sums_doubts(r, i)) buf_append_u16(out, (u16)i);
}

static void take_doubts(struct ring *r, struct reader *in)
{
    memset(r->sums.doubts, 0, sizeof r->sums.doubts);
    for (u16 left = reader_left(in) ? reader_u16(in) : 0; left && !in->bad; left--) {
        u32 leaf = reader_u16(in) % MERKLE_LEAVES;
        r->sums.doubts[leaf / 64] |= (u64)1 << leaf % 64;
    }
}

void sums_encode(const struct ring *r, struct buf *out)
{
    if (!r->sums.is_known) return;
    buf_append_u64(out, r->sums.total);
    buf_append_u64(out, r->sums.rows);
    sums_put_doubts(r, out);
}

void sums_decode(struct ring *r, struct reader *in, bool is_fresh)
{
    merkle_done(&r->sums.tree);
    buf_done(&r->scrub.next);
    r->sums.is_known = is_fresh || reader_left(in);
    r->sums.total = reader_left(in) ? reader_u64(in) : 0;
    r->sums.rows = reader_left(in) ? reader_u64(in) : 0;
    take_doubts(r, in);
}

void sums_rows(struct machine *m, enum machine_rows which, machine_row_fn fn, void *context)
{
    struct sums *s = &ring_of(m)->sums;
    struct buf group = {0};

    if (which == MACHINE_ROWS_FAILED) {
        s->tree.changed |= s->told;
        return;
    }
    s->told = merkle_changed(&s->tree);
    u64 wanted = which == MACHINE_ROWS_ALL ? UINT64_MAX : s->told;
    for (u8 i = 0; i < MERKLE_GROUPS; i++) {
        if (!(wanted >> i & 1) || !s->tree.leaves[i]) continue;
        buf_clear(&group);
        merkle_group_encode(&s->tree, i, &group);
        fn(context, str_from(&i, 1), buf_str(&group));
    }
    buf_done(&group);
}

err sums_restore(struct machine *m, str key, str value)
{
    if (key.len != 1) return ERR_CORRUPT;
    return merkle_group_decode(&ring_of(m)->sums.tree, key.at[0], value) ? ERR_CORRUPT : OK;
}

static bool count_row(void *context, str row, str value)
{
    struct sums *s = context;

    merkle_add(&s->tree, ring_leaf_of(row), ring_row_hash(row, value));
    s->rows++;
    return true;
}

struct merkle *sums_ready(struct ring_call *c)
{
    struct sums *s = &c->ring->sums;

    if (s->is_known && merkle_sum(&s->tree, 0, MERKLE_LEAVES) == s->total) return &s->tree;
    merkle_done(&s->tree);
    s->rows = 0;
    ring_each_row(c, STR(""), STR(""), count_row, s);
    s->tree.changed = UINT64_MAX;
    s->total = merkle_sum(&s->tree, 0, MERKLE_LEAVES);
    s->is_known = true;
    return &s->tree;
}
