/* News: what changed at one replica, as others join it in.
 *
 *     news := fence:u64 | clock:dots | is_range:u8 | from:u32+bytes | to:u32+bytes
 *             | count:u32 | count * item
 *     item := kind:u8 | row:u32+bytes | value:u32+bytes | own:dots
 *
 * `clock` is the sender's as of the items, and `own` what is settled by that one item. Kind 0 is an element and its leaf. Kind 1 is a whole key that
 * went: `row` names it, `value` are the dots that were seen of it; its amounts come as elements beside
 * it. Items with a range are all there are in those rows; where ranges come to cover all rows, what their
 * senders had is settled (fill.c). */
#include "model/ring/news_internal.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "model/ring/salvage.h"

#include <stdlib.h>

#define SINCE_MAX      10000 /* changes told at once */
#define RANGE_ROWS_MAX 2000  /* of this replica that one range is compared with */

struct news {
    u64 fence; /* the epoch of the members that the sender knew */
    struct dots clock;
    bool is_range;
    str from, to; /* empty `to`: without end */
    u32 count;
    struct reader items;
};

void ring_put_item(struct buf *out, const struct ring_item *i)
{
    buf_append_u8(out, i->kind);
    ring_put_str(out, i->row);
    ring_put_str(out, i->value);
    dots_encode(&i->own, out);
}

static void put_news(struct buf *out, const struct news *n, str items)
{
    buf_append_u64(out, n->fence);
    dots_encode(&n->clock, out);
    buf_append_u8(out, n->is_range);
    ring_put_str(out, n->from);
    ring_put_str(out, n->to);
    buf_append_u32(out, n->count);
    buf_append_str(out, items);
}

static err news_decode(struct reader *r, struct news *out)
{
    *out = (struct news){.fence = reader_u64(r)};
    err e = dots_decode(r, &out->clock);
    out->is_range = reader_u8(r) == 1;
    out->from = ring_next_str(r);
    out->to = ring_next_str(r);
    out->count = reader_u32(r);
    out->items = *r;
    return e || r->bad ? ERR_MALFORMED : OK;
}

err ring_next_item(struct reader *r, struct ring_item *out)
{
    out->kind = reader_u8(r);
    out->row = ring_next_str(r);
    out->value = ring_next_str(r);
    err e = dots_decode(r, &out->own);
    size_t prefix = ring_prefix_of(out->row);
    if (e || !prefix || out->kind >= ITEM_KINDS) return ERR_MALFORMED;
    return (out->kind == ITEM_REMOVAL) == (prefix == out->row.len) ? OK : ERR_MALFORMED;
}

/* A deleted element of a list may stay as an anchor, whose first byte is set. */
static bool item_has_value(const struct ring_item *item)
{
    if (item->kind == ITEM_REMOVAL) return false;
    u8 shape = item->row.at[ring_prefix_of(item->row)];
    if (shape == RING_ABOUT) return false;
    struct reader r = reader_of(item->value);
    struct leaf leaf = {0};
    bool has_value = leaf_decode(&r, &leaf) != OK;
    for (u32 i = 0; i < leaf.register_count; i++) {
        str value = leaf.registers[i].value;
        has_value |= shape != RING_LIST || !value.len || !value.at[0];
    }
    for (u32 i = 0; i < leaf.amount_count; i++) has_value |= !leaf_amount_is_gone(&leaf.amounts[i]);
    leaf_done(&leaf);
    return has_value;
}

bool ring_news_only_remove(str news)
{
    struct reader r = reader_of(news);
    bool removes = true;

    while (removes && reader_left(&r)) {
        struct news n;
        removes = !news_decode(&r, &n);
        dots_done(&n.clock);
        for (u32 i = 0; removes && i < n.count; i++) {
            struct ring_item item = {0};
            removes = !ring_next_item(&r, &item) && !item_has_value(&item);
            dots_done(&item.own);
        }
    }
    return removes;
}

static void skip_dots(struct reader *r)
{
    reader_str(r, (size_t)reader_u32(r) * sizeof(struct dot_run));
}

/* Several together may be many rows, too. */
static bool has_one_element(struct reader *r)
{
    reader_u64(r);
    skip_dots(r);
    reader_u8(r);
    ring_next_str(r);
    ring_next_str(r);
    if (reader_u32(r) != 1 || reader_u8(r) == ITEM_REMOVAL) return false;
    ring_next_str(r);
    ring_next_str(r);
    skip_dots(r);
    return !r->bad;
}

bool ring_has_removals(str news)
{
    struct reader r = reader_of(news);

    while (reader_left(&r))
        if (!has_one_element(&r)) return true;
    return false;
}

err ring_range_decode(str news, struct ring_range *out)
{
    struct reader r = reader_of(news);
    struct news n;

    err e = news_decode(&r, &n);
    *out = (struct ring_range){.from = n.from, .to = n.to, .count = n.count, .items = n.items};
    dots_done(&n.clock);
    return e;
}

/* ---- changes made here ---- */

struct dot ring_next_dot(struct ring *r)
{
    struct dot dot = {r->actor, dots_last(&r->clock, r->actor) + 1};

    dots_add(&r->clock, dot);
    return dot;
}

void ring_tell_change(struct ring_call *c, u8 kind, str row, str value, struct dot dot)
{
    struct ring_item i = {.kind = kind, .row = row, .value = value};

    dots_add(&i.own, dot);
    ring_index_put(c->ring, dot, &i);
    ring_put_item(&c->items, &i);
    c->item_count++;
    dots_done(&i.own);
}

void ring_change(struct ring_call *c, struct ring_element *e, struct dot dot)
{
    struct buf leaf = {0};

    if (c->failed) return;
    if (e->leaf.register_count == 1 && e->leaf.registers[0].dot.actor == dot.actor &&
        e->leaf.registers[0].dot.counter == dot.counter)
        c->ring->overwritten += e->losers;
    leaf_forget_later(&e->leaf, &c->ring->clock);
    ring_store(c, e);
    leaf_encode(&e->leaf, &leaf);
    ring_tell_change(c, ITEM_ELEMENT, buf_str(&e->row), buf_str(&leaf), dot);
    buf_done(&leaf);
}

static bool collect(void *context, str row, str value)
{
    struct ring_names *rows = context;

    (void)value;
    if (ring_is_gone_row(row)) return true;
    ring_put_str(&rows->bytes, row);
    return ++rows->count != rows->count_max;
}

void ring_names_of(struct ring_call *c, str from, str to, struct ring_names *out)
{
    *out = (struct ring_names){0};
    ring_each_row(c, from, to, collect, out);
}

/* ---- joining ---- */

/* Returns by how many there are more of what clients see, if that is a string. */
static int join_element(struct ring_call *c, const struct news *n, str row,
                        const struct leaf *theirs, const struct dots *own)
{
    struct ring_element mine;
    struct dots gone = {0}, known = {0};

    ring_load_row(c, row, &mine);
    if (mine.leaf.register_count + theirs->register_count > UINT16_MAX ||
        mine.leaf.amount_count + theirs->amount_count > UINT16_MAX) { /* no row could hold them */
        ring_note(c, ERR_MALFORMED);
        ring_element_done(&mine);
        return 0;
    }
    removals_of(c, row, &gone);
    bool is_filled = fill_knows(c->ring, row, &known), had = leaf_exists(&mine.leaf);
    leaf_join(&mine.leaf, is_filled ? &known : &c->ring->clock, &gone, theirs, &n->clock);
    dots_join(&c->ring->clock, own);
    leaf_forget_later(&mine.leaf, &c->ring->clock);
    bool has = leaf_exists(&mine.leaf);
    c->ring->conflicts += ring_losers(row, &mine.leaf) > mine.losers;
    if (!c->failed) (n->is_range ? ring_store_repair : ring_store)(c, &mine);
    if (!own->count && ring_is_unsettled(row, &mine.leaf)) ring_mark(c, row, true);
    ring_element_done(&mine);
    dots_done(&gone);
    dots_done(&known);
    return (int)has - (int)had;
}

static err decode_value(const struct ring *ring, const struct ring_item *i, struct leaf *theirs)
{
    struct reader r = reader_of(i->value);
    struct dots seen = {0};
    bool is_sound;

    if (!ring_are_dots(ring, &i->own) || dots_count(&i->own) > RESP_ARGS_MAX) return ERR_MALFORMED;
    err e = i->kind == ITEM_ELEMENT ? leaf_decode(&r, theirs) : dots_decode(&r, &seen);
    is_sound = i->kind == ITEM_ELEMENT ? ring_is_element(ring, i, theirs)
                                       : ring_are_dots(ring, &seen);
    dots_done(&seen);
    return !e && !is_sound ? ERR_MALFORMED : e;
}

static void join_sound(struct ring_call *c, const struct news *n, const struct ring_item *i,
                       const struct leaf *theirs)
{
    struct ring_key k;

    ring_index_own(c->ring, i);
    if (i->kind == ITEM_ELEMENT && ring_is_lone_string(c->ring, i->row)) {
        c->ring->keys += (u64)(i64)join_element(c, n, i->row, theirs, &i->own);
        return;
    }
    ring_key_open_stored(c, str_from(i->row.at, ring_prefix_of(i->row)), &k);
    if (i->kind == ITEM_REMOVAL) {
        removals_join(c, i);
        dots_join(&c->ring->clock, &i->own);
    } else if (ring_is_gone_row(i->row)) {
        removals_expect(c, buf_str(&k.prefix), &theirs->later);
    } else if (!c->failed) {
        (void)join_element(c, n, i->row, theirs, &i->own);
    }
    ring_key_close(c, &k);
}

/* Of one that cannot be read nothing is kept. */
static void join_item(struct ring_call *c, const struct news *n, const struct ring_item *i)
{
    struct leaf theirs = {0};

    ring_note(c, decode_value(c->ring, i, &theirs));
    if (!c->failed) join_sound(c, n, i, &theirs);
    leaf_done(&theirs);
}

/* Nobody told it to this replica as news: it tells the others. */
void ring_join_item(struct ring_call *c, const struct ring_item *i)
{
    const struct news n = {.clock = i->own};

    join_item(c, &n, i);
    ring_put_item(&c->items, i);
    c->item_count++;
}

/* A row here that the sender does not have, in a range of which he sent all. */
static void join_absent(struct ring_call *c, const struct news *n, str row)
{
    static const struct leaf nothing;
    static const struct dots none;
    struct ring_key k;

    ring_key_open_stored(c, str_from(row.at, ring_prefix_of(row)), &k);
    (void)join_element(c, n, row, &nothing, &none);
    ring_key_close(c, &k);
}

/* A sender with few rows names a range with any number of this replica's. Then the range ends early, at
 * the row that is put in `end`, and the sender goes on from there. */
static void join_range(struct ring_call *c, const struct news *n, struct buf *end)
{
    struct reader items = n->items;
    struct ring_names rows = {.count_max = c->entry->apply_ver >= ENTRY_APPLY_VER_2 ? RANGE_ROWS_MAX
                                                                                    : 0};
    struct ring_item i = {0};
    u32 left = n->count;

    ring_each_row(c, n->from, n->to, collect, &rows);
    struct reader at = reader_of(buf_str(&rows.bytes));
    for (u32 k = 0; k < rows.count && !c->failed; k++) {
        str row = ring_next_str(&at);
        if (k + 1 == rows.count_max) {
            buf_append_str(end, row);
            break;
        }
        while (left && str_compare(i.row, row) < 0) {
            left--;
            ring_note(c, ring_next_item(&items, &i));
        }
        if (!str_equal(i.row, row)) join_absent(c, n, row);
    }
    dots_done(&i.own);
    buf_done(&rows.bytes);
}

/* The dots of all items, behind which `r` stands then. */
static err own_of(const struct news *n, struct reader *r, struct meter *meter, struct dots *out)
{
    struct ring_item i = {0};
    struct dot_run *runs = NULL;
    u32 count = 0, cap = 0;
    err e = OK;

    *r = n->items;
    for (u32 k = 0; k < n->count && !e; k++) {
        meter_work(meter, METER_STEP);
        e = ring_next_item(r, &i);
        for (u32 j = 0; j < i.own.count; j++) {
            runs = mem_grow(runs, count, &cap, sizeof *runs);
            runs[count++] = i.own.runs[j];
        }
    }
    dots_add_runs(out, runs, count, meter);
    mem_free(runs);
    dots_done(&i.own);
    return e;
}

/* An item of several. What comes with the others is not to be waited for: each row would remember thousands of dots until the last one is
 * there. Nor does it matter to this one, as a dot is of one element. */
static void join_one_of(struct ring_call *c, const struct news *n, const struct dots *before,
                        const struct ring_item *i)
{
    struct news alone = *n;

    alone.clock = (struct dots){0};
    dots_copy(&alone.clock, before);
    dots_join(&alone.clock, &i->own);
    join_item(c, &alone, i);
    dots_done(&alone.clock);
}

static void join_news(struct ring_call *c, struct reader *r, enum ring_gaps gaps)
{
    struct news n;
    struct ring_item i = {0};
    struct dots own = {0}, before = {0};
    struct buf end = {0};

    ring_note(c, news_decode(r, &n));
    if (!ring_are_dots(c->ring, &n.clock)) ring_note(c, ERR_MALFORMED);
    bool are_several = n.count > 1 && !n.is_range;
    if (!c->failed && (gaps == RING_NO_GAPS || are_several))
        ring_note(c, own_of(&n, r, store_meter(c->ring->store), &own));
    bool is_taken = gaps != RING_NO_GAPS || ring_has_causes(c->ring, &own, &n.clock);
    if (are_several) dots_copy(&before, &n.clock);
    if (are_several) dots_remove(&before, &own);
    dots_done(&own);
    if (!c->failed && is_taken && n.is_range) join_range(c, &n, &end);
    for (u32 k = 0; k < n.count && !c->failed && is_taken; k++) {
        ring_note(c, ring_next_item(&n.items, &i));
        if (!c->failed && are_several)
            join_one_of(c, &n, &before, &i);
        else if (!c->failed)
            join_item(c, &n, &i);
    }
    dots_done(&before);
    if (!c->failed && n.is_range)
        fill_take(c->ring, n.from, end.len ? buf_str(&end) : n.to, &n.clock);
    buf_done(&end);
    if (!c->failed && MUTANT(ring_clock_before_rows)) dots_join(&c->ring->clock, &n.clock);
    if (is_taken) *r = n.items;
    if (!c->failed && gaps == RING_GAPS_OWED) ring_owe(c->ring, &n.clock);
    dots_done(&i.own);
    dots_done(&n.clock);
}

err ring_news_own(str news, struct dots *out)
{
    struct reader r = reader_of(news);
    struct news n;

    err e = news_decode(&r, &n);
    if (!e) e = own_of(&n, &r, NULL, out);
    dots_done(&n.clock);
    return e;
}

err ring_news_clock(str news, struct dots *out)
{
    struct reader r = reader_of(news);
    struct ring_item i = {0};
    err e = OK;

    while (reader_left(&r) && !e) {
        struct news n;
        e = news_decode(&r, &n);
        for (u32 k = 0; k < n.count && !e; k++) e = ring_next_item(&n.items, &i);
        dots_join(out, &n.clock);
        r = n.items;
        dots_done(&n.clock);
    }
    dots_done(&i.own);
    return e;
}

/* Any number of them behind each other. */
void ring_join_news(struct ring_call *c, str news, enum ring_gaps gaps)
{
    struct reader r = reader_of(news);
    while (reader_left(&r) && !c->failed) join_news(c, &r, gaps);
    (void)ring_is_closed(c->ring);
}

void ring_merge(struct ring_call *c)
{
    if (!ring_hints_full(c->ring))
        ring_join_news(c, c->argc > 1 ? c->argv[1] : STR(""), ring_gaps_of(c));
    ring_clock(c);
}

/* ---- what others ask ---- */

void ring_clock(struct ring_call *c)
{
    if (c->failed) return;
    dots_encode(&c->ring->clock, c->w.out);
    buf_append_u64(c->w.out, ring_told_fence(c->ring));
    bool awaits_rows = ring_salvage_awaits_rows(&c->ring->base);
    buf_append_u64(c->w.out, awaits_rows ? RING_SUM_AWAITS_ROWS : ring_told_sum(c->ring));
    if (c->ring->newest_link) buf_append_u64(c->w.out, c->ring->newest_link);
}

err ring_clock_decode(str reply, struct ring_clock *out)
{
    struct reader r = reader_of(reply);

    err e = dots_decode(&r, &out->dots);
    out->fence = reader_u64(&r);
    out->sum = reader_u64(&r);
    out->newest_link = reader_left(&r) ? reader_u64(&r) : 0;
    if (!e && reader_end(&r)) e = ERR_MALFORMED;
    if (e) dots_done(&out->dots);
    return e;
}

err ring_news_head(str news, u64 *fence, struct dots *clock)
{
    struct reader r = reader_of(news);

    *fence = reader_u64(&r);
    return dots_decode(&r, clock);
}

/* Who counted on others before is told so by this, however late its requests come. */
void ring_fence(struct ring_call *c)
{
    struct reader r = reader_of(c->argc == 2 ? c->argv[1] : STR(""));

    u64 epoch = reader_u64(&r);
    if (r.bad) c->failed = ERR_MALFORMED;
    c->ring->fence = u64_max(c->ring->fence, epoch);
    ring_clock(c);
}

u64 ring_told_fence(const struct ring *r)
{
    bool is_full = ring_hints_full(r) && !MUTANT(ring_full_standin_counts);
    return r->lacks || is_full ? RING_LACKS : r->fence;
}

/* What was lost has come again, all that anybody was told of. */
void ring_whole(struct ring_call *c)
{
    struct reader r = reader_of(c->argc == 2 ? c->argv[1] : STR(""));

    u64 life = reader_u64(&r);
    if (r.bad) c->failed = ERR_MALFORMED;
    if (life == c->ring->lacks) {
        ring_salvage_end(c);
        c->ring->lacks = 0;
    } /* else it has lost some again */
    ring_clock(c);
}

err ring_page_decode(str reply, struct ring_page *out)
{
    struct reader r = reader_of(reply);

    out->is_whole = reader_u8(&r) == 1;
    out->news = reader_str(&r, reader_left(&r));
    return r.bad ? ERR_MALFORMED : OK;
}

static int compare_items(const void *a, const void *b)
{
    const struct ring_item *x = a, *y = b;
    int order = str_compare(x->row, y->row);
    return order ? order : (int)x->kind - (int)y->kind;
}

/* An element that many dots changed is told once, as it is now. With a `choice` they fit in one entry of a log, and some may be left out. */
static u32 put_elements(struct ring_call *c, struct ring_item *items, u32 count,
                        struct sibling_choice *choice, size_t bytes_max, struct buf *out)
{
    u32 told = 0;

    for (u32 i = 0; i < count && !c->failed && out->len <= bytes_max; i++) {
        struct ring_item *it = &items[i];
        bool is_same = i + 1 < count && it->kind == ITEM_ELEMENT && compare_items(it, it + 1) == 0;
        if (is_same) { /* the few to the many: a counter may have thousands */
            struct dots few = it[1].own;
            dots_join(&it->own, &few);
            it[1].own = it->own;
            it->own = few;
            continue;
        }
        struct buf leaf = {0};
        if (it->kind == ITEM_ELEMENT) {
            struct ring_element e;
            ring_load_row(c, it->row, &e);
            if (choice) siblings_fit(c->ring, &e.leaf, choice);
            if (choice && choice->omitted.count) dots_remove(&it->own, &choice->omitted);
            leaf_encode(&e.leaf, &leaf);
            it->value = buf_str(&leaf);
            ring_element_done(&e);
        }
        bool fits = !told || it->row.len + it->value.len <= bytes_max;
        if (fits) ring_put_item(out, it);
        buf_done(&leaf);
        if (!fits) break;
        told++;
    }
    return told;
}

/* For a replica of a causal keyspace, which must wait for the values that were left out of other news. */
static void put_clock_alone(const struct ring *r, struct buf *out)
{
    put_news(out, &(struct news){.clock = r->clock}, STR(""));
}

/* The clock is of the end of the call, and so have the elements to be: what it changed before a later change of the same element would be
 * taken for all there is of it. */
void ring_put_news(struct ring_call *c, struct buf *out)
{
    struct news n = {
        .fence = ring_told_fence(c->ring), .clock = c->ring->clock, .count = c->item_count};
    struct ring_item *all = mem_zalloc_array(c->item_count, sizeof *all);
    struct reader r = reader_of(buf_str(&c->items));
    struct buf items = {0};

    if (c->restores) { /* a row may come in several commands, and be too large for one entry */
        n.clock = (struct dots){0};
        n.items = r;
        ring_note(c, own_of(&n, &r, store_meter(c->ring->store), &n.clock));
        put_news(out, &n, buf_str(&c->items));
        meter_work(store_meter(c->ring->store), out->len);
        dots_done(&n.clock);
    } else if (c->item_count == 1) {
        put_news(out, &n, buf_str(&c->items));
    } else {
        for (u32 i = 0; i < c->item_count; i++) ring_note(c, ring_next_item(&r, &all[i]));
        meter_sort(store_meter(c->ring->store), all, c->item_count, sizeof *all, compare_items);
        n.count = put_elements(c, all, c->item_count, NULL, SIZE_MAX, &items);
        put_news(out, &n, buf_str(&items));
    }
    for (u32 i = 0; i < c->item_count; i++) dots_done(&all[i].own);
    mem_free(all);
    buf_done(&items);
}

static u32 count_distinct(const struct ring_item *sorted, u32 count)
{
    u32 distinct = 0;

    for (u32 i = 0; i < count; i++)
        distinct += !i || sorted[i].kind != ITEM_ELEMENT ||
                    compare_items(&sorted[i - 1], &sorted[i]);
    return distinct;
}

/* True: the index has all wanted changes, and some of them did not fit. */
static bool put_changes(struct ring_call *c, const struct dots *wanted, size_t page_bytes)
{
    size_t bytes_max = size_min(page_bytes, c->ring->options.value_bytes_max);
    struct ring_entries entries;
    struct buf items = {0};

    ring_entries_of(c, wanted, &entries);
    struct ring_item *all = mem_zalloc_array(entries.count + 1, sizeof *all);
    struct reader at = reader_of(buf_str(&entries.bytes));
    for (u32 i = 0; i < entries.count; i++) {
        str key = ring_next_str(&at);
        all[i] = ring_entry_item(key, ring_next_str(&at));
    }
    meter_sort(store_meter(c->ring->store), all, entries.count, sizeof *all, compare_items);
    /* It becomes one entry of a log; what is left out is still missing there, and asked for again. */
    struct sibling_choice choice = {.wanted = wanted};
    struct news n = {.count = put_elements(c, all, entries.count, &choice, bytes_max, &items)};
    dots_copy(&n.clock, &c->ring->clock);
    dots_remove(&n.clock, &choice.omitted);
    buf_append_u8(c->w.out, entries.count == dots_count(wanted));
    if (choice.omitted.count)
        put_clock_alone(c->ring, c->w.out); /* first: ring_news_head reads it */
    put_news(c->w.out, &n, buf_str(&items));
    bool is_cut = entries.count == dots_count(wanted) &&
                  n.count < count_distinct(all, entries.count);
    dots_done(&n.clock);
    dots_done(&choice.omitted);
    for (u32 i = 0; i < entries.count; i++) dots_done(&all[i].own);
    mem_free(all);
    buf_done(&items);
    buf_done(&entries.bytes);
    return is_cut;
}

/* A page is filled in the order of rows, so a page that is cut has scattered dots. Each row of it
 * would store all gaps of the receiver's clock. So a link's page has the first dots without a gap. */
static void put_first_changes(struct ring_call *c, struct dots *wanted, size_t page_bytes)
{
    size_t start = c->w.out->len;

    while (put_changes(c, wanted, page_bytes) && !c->failed && dots_count(wanted) > 1) {
        buf_truncate(c->w.out, start);
        dots_cut(wanted, dots_count(wanted) / 2);
    }
}

void ring_pull(struct ring_call *c)
{
    struct dots wanted = {0};
    struct reader in = reader_of(c->argc > 1 ? c->argv[1] : STR(""));
    bool has_limit = c->argc == 3 && c->argv[2].len == sizeof(u32);

    c->failed = dots_decode(&in, &wanted);
    if (!c->failed && has_limit) put_first_changes(c, &wanted, get_u32(c->argv[2].at));
    if (!c->failed && !has_limit) (void)put_changes(c, &wanted, SIZE_MAX);
    dots_done(&wanted);
}

void ring_since(struct ring_call *c)
{
    struct dots theirs = {0}, wanted = {0};
    struct reader in = reader_of(c->argc == 2 ? c->argv[1] : STR(""));

    c->failed = dots_decode(&in, &theirs);
    dots_copy(&wanted, &c->ring->clock);
    dots_remove(&wanted, &theirs);
    dots_cut(&wanted, SINCE_MAX);
    if (!c->failed) (void)put_changes(c, &wanted, SIZE_MAX);
    dots_done(&theirs);
    dots_done(&wanted);
}

struct page {
    struct buf items;
    u32 count;
    size_t bytes_max;
    struct ring_call *call;
    struct sibling_choice *choice; /* NULL: rows are sent whole */
};

static bool collect_page(void *context, str row, str value)
{
    struct page *p = context;
    struct buf some = {0};

    if (p->choice && value.len > p->call->ring->options.value_bytes_max) {
        struct reader r = reader_of(value);
        struct leaf leaf = {0};
        ring_note(p->call, leaf_decode(&r, &leaf) ? ERR_CORRUPT : OK);
        siblings_fit(p->call->ring, &leaf, p->choice);
        leaf_encode(&leaf, &some);
        value = buf_str(&some);
        leaf_done(&leaf);
    }
    ring_put_item(&p->items, &(struct ring_item){.row = row, .value = value});
    buf_done(&some);
    p->count++;
    return p->items.len < p->bytes_max;
}

bool ring_put_rows(struct ring_call *c, str from, size_t bytes_max, struct sibling_choice *choice,
                   struct buf *out, struct buf *next)
{
    const u64 all = STORE_EXACT | UINT64_MAX >> 1;
    struct page p = {.bytes_max = bytes_max, .call = c, .choice = choice};
    bool more = false;

    ring_note(c, store_scan_keys(c->ring->store, c->ring->options.keyspace_first, from, STR(""),
                                 all, collect_page, &p, next, &more));
    struct news n = {.is_range = true, .from = from, .to = buf_str(next), .count = p.count};
    dots_copy(&n.clock, &c->ring->clock);
    dots_remove(&n.clock, &choice->omitted);
    put_news(out, &n, buf_str(&p.items));
    if (choice->omitted.count) put_clock_alone(c->ring, out);
    dots_done(&n.clock);
    buf_done(&p.items);
    return more;
}

void ring_put_range(struct ring_call *c, str from, str to)
{
    struct page p = {.bytes_max = SIZE_MAX};

    ring_each_row(c, from, to, collect_page, &p);
    struct news n = {
        .clock = c->ring->clock, .is_range = true, .from = from, .to = to, .count = p.count};
    put_news(c->w.out, &n, buf_str(&p.items));
    buf_done(&p.items);
}
