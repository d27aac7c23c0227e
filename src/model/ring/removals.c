/* A key goes as a whole, or all keys do. What was seen of it is named by the dots that were seen, however many rows that is; amounts alone are told one
 * by one, as others have to know how much of them went. Dots that were seen and have not come here yet are dead when they come (RING_GONE).
 *
 * All keys are those behind a row of no key, whose place is behind all others. */
#include "model/ring/news_internal.h"

#include "base/mutant.h"

#define ROWS_AT_ONCE 500
#define MANY         1000

static bool is_of_all(str prefix) { return prefix.at[0] == 0xff; }

void ring_prefix_of_all(struct buf *out)
{
    buf_append(out, "\xff\xff\xff\xff\xff\xff\xff\xff\0\1", 10);
}

static void load_gone(struct ring_call *c, str prefix, struct dots *out)
{
    struct ring_element gone;

    ring_load(c, prefix, RING_ABOUT, RING_GONE, &gone);
    dots_join(out, &gone.leaf.later);
    ring_element_done(&gone);
}

void removals_of(struct ring_call *c, str row, struct dots *out)
{
    struct buf all = {0};

    if (!c->ring->abouts) return;
    load_gone(c, str_from(row.at, ring_prefix_of(row)), out);
    ring_prefix_of_all(&all);
    load_gone(c, buf_str(&all), out);
    buf_done(&all);
}

void removals_expect(struct ring_call *c, str prefix, const struct dots *seen)
{
    struct ring_element gone;

    if (dots_covers(&c->ring->clock, seen)) return;
    ring_load(c, prefix, RING_ABOUT, RING_GONE, &gone);
    dots_join(&gone.leaf.later, seen);
    leaf_forget_later(&gone.leaf, &c->ring->clock);
    if (!c->failed) ring_store(c, &gone);
    ring_element_done(&gone);
}

/* ---- some rows after the others ---- */

struct rows_walk {
    struct buf from, to;
    struct ring_names names;
    u32 count;              /* rows so far */
    u32 shown[RING_SHAPES]; /* of them, behind what is done to them */
    bool is_last;
};

static void walk_open(str prefix, struct rows_walk *w)
{
    *w = (struct rows_walk){0};
    if (is_of_all(prefix)) { /* but for libraries of functions, which are of no key */
        buf_append_str(&w->to, prefix);
    } else {
        buf_append_str(&w->from, prefix);
        ring_prefix_end(prefix, &w->to);
    }
}

static bool collect(void *context, str row, str value)
{
    struct ring_names *rows = context;

    (void)value;
    if (ring_is_gone_row(row)) return true;
    ring_put_str(&rows->bytes, row);
    rows->count++;
    return true;
}

/* False: there are no more. Rows may be written in between, and the node does something else now and then. */
static bool walk_next(struct ring_call *c, struct rows_walk *w)
{
    struct buf next = {0};
    bool more = false;

    if (w->is_last || c->failed) return false;
    buf_clear(&w->names.bytes);
    w->names.count = 0;
    ring_note(c, store_scan_keys(c->ring->store, c->ring->options.keyspace_first, buf_str(&w->from),
                                 buf_str(&w->to), ROWS_AT_ONCE, collect, &w->names, &next, &more));
    w->is_last = !more;
    buf_done(&w->from);
    w->from = next;
    w->count += w->names.count;
    ring_rest(c, ROWS_AT_ONCE);
    return !c->failed;
}

/* Of the key, or of all. */
static void walk_done(struct ring_call *c, str prefix, struct rows_walk *w)
{
    if (w->count > MANY && !is_of_all(prefix) && !c->failed) cleared_put(c->ring, prefix, w->shown);
    buf_done(&w->from);
    buf_done(&w->to);
    buf_done(&w->names.bytes);
}

/* ---- here ---- */

struct removal {
    struct dots seen, stays;
    struct buf run; /* of a list: its row of which an anchor is left */
    u64 end_us;     /* what was written later stays; UINT64_MAX: nothing does */
};

/* Of a string it is the end that does not count (ring_end_of). */
static bool is_newer(u8 shape, const struct leaf *l, u64 end_us)
{
    bool is = false;

    for (u32 i = 0; i < l->register_count; i++) is |= hlc_us(l->registers[i].hlc) > end_us;
    return is && shape > RING_STRING;
}

static void keep_row(const struct leaf *l, u8 shape, struct removal *m, struct rows_walk *w)
{
    for (u32 i = 0; i < l->register_count; i++) dots_add(&m->stays, l->registers[i].dot);
    w->shown[shape] += ring_shows(shape, l);
}

static void remove_row(struct ring_call *c, str row, struct removal *m, struct rows_walk *w)
{
    struct ring *r = c->ring;
    struct dots *seen = &m->seen;
    struct buf *run = &m->run;
    struct ring_element e;
    u8 shape = row.at[ring_prefix_of(row)];

    ring_load_row(c, row, &e);
    if (is_newer(shape, &e.leaf, m->end_us)) {
        keep_row(&e.leaf, shape, m, w);
        ring_element_done(&e);
        return;
    }
    /* What is here may be of a dot that is to come. Not so what is in `later`: that may be of elements that nobody here has seen. */
    for (u32 k = 0; k < e.leaf.register_count; k++) dots_add(seen, e.leaf.registers[k].dot);
    if (MUTANT(ring_removal_takes_unseen)) dots_join(seen, &e.leaf.later);
    bool is_list = shape == RING_LIST && e.leaf.register_count;
    if (is_list && ring_list_begins_run(row, buf_str(run))) {
        ring_list_anchor(c, &e);
        buf_clear(run);
        buf_append_str(run, row);
    } else if (e.leaf.amount_count) { /* others have to know how much of them went */
        struct dot dot = ring_next_dot(r);
        leaf_remove(&e.leaf, dot);
        ring_change(c, &e, dot);
    } else {
        leaf_remove(&e.leaf, (struct dot){0});
        if (!c->failed) ring_store(c, &e);
    }
    ring_element_done(&e);
}

void ring_remove(struct ring_call *c, str prefix) { ring_remove_ended(c, prefix, UINT64_MAX); }

void ring_remove_ended(struct ring_call *c, str prefix, u64 end_us)
{
    struct ring *r = c->ring;
    struct rows_walk w;
    struct removal m = {.end_us = end_us};
    struct buf bytes = {0};

    walk_open(prefix, &w);
    removals_of(c, prefix, &m.seen);
    if (!MUTANT(ring_removal_of_one_side)) dots_join(&m.seen, &r->clock);
    while (walk_next(c, &w)) {
        struct reader at = reader_of(buf_str(&w.names.bytes));
        for (u32 i = 0; i < w.names.count && !c->failed; i++)
            remove_row(c, ring_next_str(&at), &m, &w);
    }
    dots_remove(&m.seen, &m.stays);
    dots_encode(&m.seen, &bytes);
    if (!c->failed) ring_tell_change(c, ITEM_REMOVAL, prefix, buf_str(&bytes), ring_next_dot(r));
    removals_expect(c, prefix, &m.seen);
    walk_done(c, prefix, &w);
    buf_done(&bytes);
    buf_done(&m.run);
    dots_done(&m.seen);
    dots_done(&m.stays);
}

/* ---- at others ---- */

struct counted { /* keys, while rows of all of them go */
    struct buf prefix;
    bool was, is;
};

static void count_key(struct ring *r, struct counted *k, str prefix)
{
    if (str_equal(buf_str(&k->prefix), prefix)) return;
    r->keys += (u64)((i64)k->is - (i64)k->was);
    buf_clear(&k->prefix);
    buf_append_str(&k->prefix, prefix);
    k->was = k->is = false;
}

void removals_join(struct ring_call *c, const struct ring_item *i)
{
    struct reader r = reader_of(i->value);
    struct dots seen = {0};
    struct counted k = {0};
    struct rows_walk w;

    ring_note(c, dots_decode(&r, &seen));
    walk_open(i->row, &w);
    while (walk_next(c, &w)) {
        struct reader at = reader_of(buf_str(&w.names.bytes));
        for (u32 n = 0; n < w.names.count && !c->failed; n++) {
            struct ring_element e;
            str row = ring_next_str(&at);
            size_t prefix = ring_prefix_of(row);
            ring_load_row(c, row, &e);
            if (is_of_all(i->row)) count_key(c->ring, &k, str_from(row.at, prefix));
            bool is_value = row.at[prefix] != RING_ABOUT;
            k.was |= is_value && ring_shows(row.at[prefix], &e.leaf);
            leaf_remove_seen(&e.leaf, &seen);
            bool is_left = is_value && ring_shows(row.at[prefix], &e.leaf);
            k.is |= is_left;
            w.shown[row.at[prefix]] += is_left;
            if (!c->failed) ring_store(c, &e);
            ring_element_done(&e);
        }
    }
    if (is_of_all(i->row)) count_key(c->ring, &k, STR(""));
    removals_expect(c, i->row, &seen);
    buf_done(&k.prefix);
    walk_done(c, i->row, &w);
    dots_done(&seen);
}
