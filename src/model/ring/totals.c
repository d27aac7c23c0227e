/* The digest and the element counts of a key. A quorum read compares the digest, and HLEN and its
 * kin reply with a count. Both need all rows, so for some large keys they are cached and follow each
 * write. The cache follows from the rows and may be dropped at any time. */
#include "model/ring/ring_internal.h"

#include "base/hash.h"
#include "base/mem.h"

#define SLOTS_CACHED 256
#define MANY_ROWS    64

struct ring_totals {
    struct cached_totals {
        struct buf prefix; /* empty: the slot is free */
        u64 horizon;       /* by which elements are counted */
        struct key_totals totals;
    } keys[SLOTS_CACHED];
};

static struct cached_totals *slot_of(const struct ring *r, str prefix)
{
    return &r->totals->keys[hash64(prefix.at, prefix.len) % SLOTS_CACHED];
}

static struct cached_totals *find(const struct ring *r, str prefix)
{
    struct cached_totals *k = r->totals ? slot_of(r, prefix) : NULL;
    return k && str_equal(buf_str(&k->prefix), prefix) ? k : NULL;
}

void totals_free(struct ring *r)
{
    for (u32 i = 0; r->totals && i < SLOTS_CACHED; i++) buf_done(&r->totals->keys[i].prefix);
    mem_free(r->totals);
    r->totals = NULL;
}

/* `sign` is 1, or -1 for a row that is replaced. False: it cannot be read. */
static bool count_row(struct cached_totals *k, str row, str value, int sign, struct leaf *scratch)
{
    struct reader r = reader_of(value);
    u8 shape = row.at[ring_prefix_of(row)];

    if (ring_is_gone_row(row)) return true;
    k->totals.digest += (u64)(i64)sign * ring_row_hash(row, value);
    if (shape >= RING_SHAPES || leaf_decode(&r, scratch)) return false;
    leaf_hide_before(scratch, k->horizon);
    if (ring_shows(shape, scratch)) k->totals.live[shape] += sign;
    return true;
}

void totals_note_write(struct ring *r, str row, str value, int sign)
{
    struct cached_totals *k = find(r, str_from(row.at, ring_prefix_of(row)));
    struct leaf leaf = {0};

    if (k && !count_row(k, row, value, sign, &leaf)) buf_done(&k->prefix);
    leaf_done(&leaf);
}

struct counting {
    struct cached_totals key;
    struct leaf leaf;
    u64 rows;
};

static bool visit(void *context, str row, str value)
{
    struct counting *n = context;

    n->rows++;
    (void)count_row(&n->key, row, value, 1, &n->leaf); /* who reads the row fails on it */
    return true;
}

/* Without collections a key has only these two rows that count, and two lookups cost less than a scan. */
static void visit_string(struct ring_call *c, str prefix, struct counting *n)
{
    struct buf row = {0};
    bool found;
    str value;

    for (u8 shape = c->ring->abouts ? RING_ABOUT : RING_STRING; shape <= RING_STRING && !c->failed;
         shape++) {
        buf_clear(&row);
        buf_append_str(&row, prefix);
        buf_append_u8(&row, shape);
        assert(row.data);
        c->failed = store_get(c->ring->store, c->ring->options.keyspace_first, buf_str(&row),
                              &value, &found);
        if (!c->failed && found) (void)visit(n, buf_str(&row), value);
    }
    buf_done(&row);
}

struct key_totals totals_of(struct ring_call *c, str prefix, bool needs_counts)
{
    struct ring *r = c->ring;
    struct cached_totals *k = find(r, prefix);
    struct counting n = {.key.horizon = needs_counts ? c->horizon : 0};
    struct buf end = {0};

    if (k && (!needs_counts || k->horizon == c->horizon)) return k->totals;
    if (r->collections) {
        ring_prefix_end(prefix, &end);
        ring_each_row(c, prefix, buf_str(&end), visit, &n);
    } else {
        visit_string(c, prefix, &n);
    }
    if (n.rows > MANY_ROWS && !c->failed) {
        if (!r->totals) r->totals = mem_zalloc(sizeof *r->totals);
        k = slot_of(r, prefix);
        buf_done(&k->prefix);
        *k = n.key;
        buf_append_str(&k->prefix, prefix);
    }
    buf_done(&end);
    leaf_done(&n.leaf);
    return n.key.totals;
}
