/* Two replicas find out where their rows differ, with work in proportion to that. Who has them says what a range of keys comes to, and who
 * lacks some looks whether his come to the same. As far as they do, it is as if the rows had been sent (fill.c). At the first range that is another
 * one he stops, and the next message begins there with finer ranges, and then with rows.
 *
 *     ROWS  := news:u32+bytes | sum:u64 | doubts | clock:dots | from:u32+bytes | count:u32 | count * range
 *     doubts := count:u16 | count * leaf:u16              whose rows are not those that were written (mend.c)
 *     range := to:u32+bytes | sum:u64                     from the end of the one before; empty: without end
 *
 * Ranges grow with their distance: some rows, then leaves of the tree (sums.c), then groups of leaves. Only what is in a leaf has to be read for
 * it. Rows that are written meanwhile have other sums, and are sent. */
#include "model/ring/news_internal.h"

#include "base/bytes.h"
#include "base/mutant.h"

#define PIECE_BYTES 2048 /* of rows, at least */
#define PIECES_MAX  64
#define LOOK_ROWS   512 /* more cannot be in a piece, nor be the same */

/* ---- who has them ---- */

struct ranges {
    struct buf bytes;
    u32 count;
    u64 sum; /* of the piece that is not at its end */
    size_t piece_bytes;
    bool is_cut; /* there are more in this leaf */
};

static void put_range(struct ranges *r, str to, u64 sum)
{
    ring_put_str(&r->bytes, to);
    buf_append_u64(&r->bytes, sum);
    r->count++;
}

static bool add_row(void *context, str row, str value)
{
    struct ranges *r = context;

    if (r->piece_bytes >= PIECE_BYTES) {
        put_range(r, row, r->sum);
        r->sum = r->piece_bytes = 0;
        r->is_cut = r->count == PIECES_MAX;
        if (r->is_cut) return false;
    }
    r->sum += ring_row_hash(row, value);
    r->piece_bytes += row.len + value.len;
    return true;
}

static void put_ranges(struct ring_call *c, str from, struct ranges *r)
{
    const struct merkle *t = sums_ready(c);
    u32 leaf = ring_leaf_of(from) + 1;
    struct buf to = {0};

    ring_leaf_from(leaf, &to);
    ring_each_row(c, from, buf_str(&to), add_row, r);
    if (!r->is_cut) put_range(r, buf_str(&to), r->sum);
    while (leaf < MERKLE_LEAVES && !r->is_cut) {
        u32 end = leaf % MERKLE_GROUP ? leaf + 1 : leaf + MERKLE_GROUP;
        ring_leaf_from(end, &to);
        put_range(r, buf_str(&to), merkle_sum(t, leaf, end));
        leaf = end;
    }
    buf_done(&to);
}

void ring_rows(struct ring_call *c)
{
    struct reader in = reader_of(c->argc > 1 ? c->argv[1] : STR(""));
    struct reader about = reader_of(c->argc > 2 ? c->argv[2] : STR(""));
    struct dots has = {0};
    struct sibling_choice choice = {.round = reader_u32(&about)};
    struct buf news = {0}, next = {0};
    struct ranges r = {0};

    u32 bytes = (u32)u64_min(reader_u32(&in), RING_PAGE_BYTES);
    str from = reader_str(&in, reader_left(&in));
    if (in.bad) c->failed = ERR_MALFORMED;
    if (c->argc > 2 && !dots_decode(&about, &has)) choice.has = &has;
    bool more = !c->failed;
    if (more && bytes) {
        more = ring_put_rows(c, from, bytes, &choice, &news, &next);
        from = buf_str(&next);
    }
    if (more) put_ranges(c, from, &r);
    ring_put_str(c->w.out, buf_str(&news));
    buf_append_u64(c->w.out, ring_told_sum(c->ring));
    sums_put_doubts(c->ring, c->w.out);
    dots_encode(&c->ring->clock, c->w.out);
    ring_put_str(c->w.out, from);
    buf_append_u32(c->w.out, r.count);
    buf_append_str(c->w.out, buf_str(&r.bytes));
    dots_done(&has);
    dots_done(&choice.omitted);
    buf_done(&r.bytes);
    buf_done(&news);
    buf_done(&next);
}

err ring_portion_decode(str bytes, struct ring_portion *out)
{
    struct reader r = reader_of(bytes);

    *out = (struct ring_portion){.news = ring_next_str(&r)};
    out->sum = reader_u64(&r);
    out->doubts = reader_str(&r, 2 * (size_t)reader_u16(&r));
    err e = dots_decode(&r, &out->clock);
    out->from = ring_next_str(&r);
    out->count = reader_u32(&r);
    out->ranges = r;
    return e || r.bad ? ERR_MALFORMED : OK;
}

bool ring_portion_doubts(const struct ring_portion *p, u32 leaf)
{
    for (size_t i = 0; i < p->doubts.len; i += 2)
        if (get_u16(p->doubts.at + i) == leaf) return true;
    return false;
}

/* ---- who lacks some ---- */

static bool begins_leaf(str key)
{
    struct buf from = {0};

    ring_leaf_from(ring_leaf_of(key), &from);
    bool begins = str_equal(buf_str(&from), key);
    buf_done(&from);
    return begins;
}

static bool has_same(struct ring_call *c, str from, str to, u64 sum)
{
    const struct merkle *t = sums_ready(c);
    struct row_count mine = {.rows_max = LOOK_ROWS};

    if (MUTANT(ring_sums_not_compared)) return true;
    if (begins_leaf(from) && begins_leaf(to))
        return merkle_sum(t, ring_leaf_of(from), to.len ? ring_leaf_of(to) : MERKLE_LEAVES) == sum;
    ring_each_row(c, from, to, ring_count_row, &mine);
    return mine.rows < LOOK_ROWS && mine.sum == sum;
}

static bool has_come(const struct fill *f, str to)
{
    return f->is_open && to.len && str_compare(to, buf_str(&f->to)) <= 0;
}

static void take_ranges(struct ring_call *c, struct ring_portion *p)
{
    struct ring *r = c->ring;
    str from = p->from;

    if (!from.len && p->count && !c->failed) fill_begin(r, &p->clock);
    for (u32 i = 0; i < p->count && r->fill.is_open && !c->failed; i++) {
        str to = ring_next_str(&p->ranges);
        u64 sum = reader_u64(&p->ranges);
        if (p->ranges.bad) ring_note(c, ERR_MALFORMED);
        bool has = c->failed || has_come(&r->fill, to);
        if (!has && !has_same(c, from, to, sum)) break;
        if (!has) fill_take(r, from, to, &p->clock);
        from = to;
    }
}

void ring_fill(struct ring_call *c)
{
    struct ring_portion p;

    ring_note(c, ring_portion_decode(c->argc > 1 ? c->argv[1] : STR(""), &p));
    if (!ring_are_dots(c->ring, &p.clock)) ring_note(c, ERR_MALFORMED);
    if (!c->failed) ring_join_news(c, p.news, ring_gaps_of(c));
    if (!c->failed) take_ranges(c, &p);
    buf_append_u8(c->w.out, c->ring->fill.is_open);
    ring_put_str(c->w.out, buf_str(&c->ring->fill.to));
    ring_clock(c);
    dots_done(&p.clock);
}

bool ring_has_ranges(struct ring_call *c, const struct ring_portion *p, str *to)
{
    struct reader r = p->ranges;

    *to = p->from;
    for (u32 i = 0; i < p->count && !c->failed; i++) {
        str end = ring_next_str(&r);
        u64 sum = reader_u64(&r);
        if (r.bad) ring_note(c, ERR_MALFORMED);
        if (c->failed || !has_same(c, *to, end, sum)) return false;
        *to = end;
    }
    return to->len == 0;
}

/* ---- who brings them ---- */

void ring_filling_done(struct ring_filling *f)
{
    buf_done(&f->from);
    buf_done(&f->rows_to);
    f->rows_bytes = 0;
}

void ring_filling_ask(const struct ring_filling *f, struct buf *argument)
{
    buf_append_u32(argument, f->rows_bytes);
    buf_append_str(argument, buf_str(&f->from));
}

void ring_filling_describe(u32 round, const struct dots *clock, struct buf *argument)
{
    buf_append_u32(argument, round);
    dots_encode(clock, argument);
}

err ring_filling_read(struct ring_filling *f, str reply)
{
    struct ring_portion p;

    err e = ring_portion_decode(reply, &p);
    buf_clear(&f->rows_to);
    buf_append_str(&f->rows_to, p.from);
    dots_done(&p.clock);
    return e;
}

/* Where the first sum was another one, rows are sent; and more of them where that happens again and again, as at an empty disk. */
err ring_filling_told(struct ring_filling *f, str reply, bool *is_over, str *clock)
{
    struct reader r = reader_of(reply);

    *is_over = reader_u8(&r) == 0;
    buf_clear(&f->from);
    buf_append_str(&f->from, ring_next_str(&r));
    *clock = reader_str(&r, reader_left(&r));
    if (!str_equal(buf_str(&f->from), buf_str(&f->rows_to)))
        f->rows_bytes = 0;
    else
        f->rows_bytes = f->rows_bytes ? (u32)u64_min(4 * f->rows_bytes, RING_PAGE_BYTES)
                                      : PIECE_BYTES;
    return r.bad ? ERR_MALFORMED : OK;
}
