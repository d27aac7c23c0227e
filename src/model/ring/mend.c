/* Rows that are other ones than they were: bit rot, or a mistake of this program. Replicas that have the same changes, of which none is under way,
 * have the same rows; so where their sums differ (compare.c) one of them is wrong. Which one that is tells the hash tree, which knows what was written: who finds
 * other rows than that doubts the leaf they are in, and takes the rows of another one for his. Where nobody has doubts, each takes what the other one has and he has not.
 *
 * Nothing of this happens while anything is written: what somebody has not heard of yet would be taken for wrong. */
#include "model/ring/mirrors.h"
#include "model/ring/news_internal.h"

#include "base/bytes.h"

#define ROWS_AT_ONCE 1000

static bool is_settled(const struct ring *r)
{
    return !r->indexed && !r->expecting && !r->fill.is_open && !r->lacks;
}

u64 ring_told_sum(const struct ring *r) { return is_settled(r) ? u64_max(r->sums.total, 1) : 0; }

/* ---- are the rows what was written? ---- */

static struct row_count count_leaf(struct ring_call *c, u32 leaf)
{
    struct buf from = {0}, to = {0};
    struct row_count n = {0};

    ring_leaf_from(leaf, &from);
    ring_leaf_from(leaf + 1, &to);
    ring_each_row(c, buf_str(&from), buf_str(&to), ring_count_row, &n);
    buf_done(&from);
    buf_done(&to);
    return n;
}

/* Of the partition, which is too many for one turn. */
static u64 count_all(struct ring_call *c)
{
    struct row_count n = {0};
    struct buf from = {0};
    bool more = true;

    while (more && !c->failed) {
        struct buf next = {0};
        ring_note(c,
                  store_scan_keys(c->ring->store, c->ring->options.keyspace_first, buf_str(&from),
                                  STR(""), ROWS_AT_ONCE, ring_count_row, &n, &next, &more));
        buf_done(&from);
        from = next;
        ring_rest(c, ROWS_AT_ONCE);
    }
    buf_done(&from);
    return n.rows;
}

/* Adds further rows of the leaf to the scrub's sum. False: the leaf has more. */
static bool scrub_leaf(struct ring_call *c, u32 leaf, u32 *rows_left)
{
    struct ring *r = c->ring;
    struct buf to = {0}, next = {0};
    struct row_count n = {0};
    bool more = false;

    if (!r->scrub.next.len) {
        ring_leaf_from(leaf, &r->scrub.next);
        r->scrub.sum = 0;
    }
    ring_leaf_from(leaf + 1, &to);
    ring_note(c, store_scan_keys(r->store, r->options.keyspace_first, buf_str(&r->scrub.next),
                                 buf_str(&to), STORE_EXACT | *rows_left, ring_count_row, &n, &next,
                                 &more));
    *rows_left -= (u32)u64_min(n.rows, *rows_left);
    r->scrub.sum += n.sum;
    buf_done(&r->scrub.next);
    if (more && !c->failed) buf_append_str(&r->scrub.next, buf_str(&next));
    buf_done(&next);
    buf_done(&to);
    return !more;
}

bool ring_machine_find_rot(struct machine *m, u32 rows, u32 *leaf)
{
    struct ring *r = ring_of(m);
    struct ring_call c = {.ring = r};
    const struct merkle *t = sums_ready(&c);

    for (u32 i = 0; i < MERKLE_LEAVES && rows && !c.failed; i++) {
        *leaf = r->sums.looked_to % MERKLE_LEAVES;
        u64 written = merkle_sum(t, *leaf, *leaf + 1);
        bool has_rows = written || r->scrub.next.len;
        if (has_rows && !scrub_leaf(&c, *leaf, &rows)) break;
        r->sums.looked_to++;
        if (has_rows && !c.failed && r->scrub.sum != written) return true;
    }
    return false; /* a store that cannot be read tells its partition by itself */
}

/* Decided here: it may have been mended since. */
void ring_doubt(struct ring_call *c)
{
    struct sums *s = &c->ring->sums;
    struct reader r = reader_of(c->argc > 1 ? c->argv[1] : STR(""));

    u32 leaf = reader_u32(&r);
    if (r.bad || leaf >= MERKLE_LEAVES) c->failed = ERR_MALFORMED;
    if (c->failed) return;
    u64 written = merkle_sum(sums_ready(c), leaf, leaf + 1), there = count_leaf(c, leaf).sum;
    if (written != there) {
        merkle_add(&s->tree, leaf, there - written);
        s->total += there - written;
        totals_free(c->ring);
        mirrors_free(c->ring);
        s->rows = count_all(c); /* some may have gone */
        s->doubts[leaf / 64] |= (u64)1 << leaf % 64;
    }
    ring_clock(c);
}

/* ---- rows of another replica ---- */

static void clear_except(struct leaf *l, const struct dots *kept)
{
    u32 left = 0;

    for (u32 i = 0; i < l->register_count; i++)
        if (dots_has(kept, l->registers[i].dot)) l->registers[left++] = l->registers[i];
    leaf_clear(l);
    l->register_count = left;
}

/* With `kept`, their row replaces mine except for the values with those dots. */
static void mend_row(struct ring_call *c, str row, const struct leaf *theirs,
                     const struct dots *kept)
{
    static const struct dots nothing;
    struct ring_key k;
    struct ring_element mine;

    ring_key_open_stored(c, str_from(row.at, ring_prefix_of(row)), &k);
    ring_load_row(c, row, &mine);
    if (kept) clear_except(&mine.leaf, kept);
    leaf_join(&mine.leaf, &nothing, NULL, theirs, &nothing);
    if (!c->failed) (kept ? ring_store : ring_store_repair)(c, &mine);
    ring_element_done(&mine);
    ring_key_close(c, &k);
}

/* Rows of mine go only where I have doubts, and the sender has none. */
static bool yields(const struct ring *r, const struct ring_portion *p, str row)
{
    u32 leaf = ring_leaf_of(row);
    return sums_doubts(r, leaf) && !ring_portion_doubts(p, leaf);
}

/* The values that did not fit in this portion (siblings.c). Their dots are in this replica's clock,
 * so a row without them would tell other replicas that they were removed. */
static err find_omitted(const struct ring_portion *p, struct dots *out)
{
    struct dots sent = {0};
    u64 fence;

    err e = ring_news_head(p->news, &fence, &sent);
    dots_copy(out, &p->clock);
    dots_remove(out, &sent);
    dots_done(&sent);
    return e;
}

static void mend_range(struct ring_call *c, const struct ring_portion *p)
{
    static const struct leaf nothing;
    struct ring_range range;
    struct ring_names mine = {0};
    struct leaf theirs = {0};
    struct ring_item i = {0};
    struct dots omitted = {0};

    ring_note(c, ring_range_decode(p->news, &range));
    ring_note(c, find_omitted(p, &omitted));
    if (!c->failed) ring_names_of(c, range.from, range.to, &mine);
    struct reader at = reader_of(buf_str(&mine.bytes));
    for (u32 k = 0; k < mine.count && !c->failed; k++) {
        str row = ring_next_str(&at);
        if (yields(c->ring, p, row)) mend_row(c, row, &nothing, &omitted);
    }
    for (u32 k = 0; k < range.count && !c->failed; k++) {
        ring_note(c, ring_next_item(&range.items, &i));
        struct reader r = reader_of(i.value);
        if (!c->failed) ring_note(c, leaf_decode(&r, &theirs));
        if (!c->failed && !ring_is_element(c->ring, &i, &theirs)) ring_note(c, ERR_MALFORMED);
        if (!c->failed && !ring_portion_doubts(p, ring_leaf_of(i.row)))
            mend_row(c, i.row, &theirs, NULL);
    }
    leaf_done(&theirs);
    dots_done(&omitted);
    dots_done(&i.own);
    buf_done(&mine.bytes);
}

void ring_mend(struct ring_call *c)
{
    struct ring *r = c->ring;
    struct ring_portion p;
    bool is_over = true;
    str stands_at = STR("");

    ring_note(c, ring_portion_decode(c->argc > 1 ? c->argv[1] : STR(""), &p));
    if (!c->failed && p.sum && is_settled(r) && dots_equal(&r->clock, &p.clock)) {
        if (p.news.len) mend_range(c, &p);
        is_over = ring_has_ranges(c, &p, &stands_at);
        if (is_over) memset(r->sums.doubts, 0, sizeof r->sums.doubts);
    }
    buf_append_u8(c->w.out, !is_over);
    ring_put_str(c->w.out, stands_at);
    ring_clock(c);
    dots_done(&p.clock);
}
