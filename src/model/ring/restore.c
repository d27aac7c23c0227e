#include "model/ring/restore.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "base/meter.h"
#include "model/ring/news_internal.h"
#include "model/ring/ttl.h"

#include <stdlib.h>

#define ROWS_BYTES  (64 * KIB) /* of one command */
#define CHANCE_BITS 44

struct ring_restore {
    ring_restore_fn fn;
    void *context;
    u64 actor, counter; /* the latest dot */
    struct buf prefix;  /* of the key that is at work */
    struct buf items, key;
    struct list_rows *list; /* of that key; NULL: it has been no list so far */
    struct leaf leaf;
    u64 limits[TTL_LIMITS_MAX]; /* of that key's TTL records */
    u32 limit_count;
    struct buf about; /* the row with those records */
    u64 string_hlc;
};

struct ring_restore *ring_restore_new(u64 chance, ring_restore_fn fn, void *context)
{
    struct ring_restore *r = mem_zalloc(sizeof *r);

    r->fn = fn;
    r->context = context;
    r->actor = (chance >> (64 - CHANCE_BITS)) | 1; /* of node 0, which is none */
    return r;
}

void ring_restore_free(struct ring_restore *r)
{
    if (!r) return;
    buf_done(&r->prefix);
    buf_done(&r->items);
    buf_done(&r->key);
    buf_done(&r->about);
    list_rows_free(r->list);
    leaf_done(&r->leaf);
    mem_free(r);
}

bool ring_same_key(str row, str other)
{
    size_t len = ring_prefix_of(row);
    return len && len == ring_prefix_of(other) && mem_equal(row.at, other.at, len);
}

bool ring_row_is_of_key(str row, str key)
{
    struct buf prefix = {0};

    ring_prefix(key, &prefix);
    bool is = str_begins(row, buf_str(&prefix));
    buf_done(&prefix);
    return is;
}

bool ring_restore_has_expired(const struct ring_restore *r, u64 now_us)
{
    struct reader in = reader_of(buf_str(&r->about));
    struct ttl_view view = {0};
    struct leaf about = {0};

    if (r->about.len && !leaf_decode(&in, &about))
        view = ttl_view_of(&about, r->string_hlc, now_us);
    leaf_done(&about);
    return view.horizon && !view.is_running;
}

/* ---- who restores ---- */

static struct dot next_dot(struct ring_restore *r) { return (struct dot){r->actor, ++r->counter}; }

static err send(struct ring_restore *r)
{
    if (!r->items.len) return OK;
    buf_clear(&r->key);
    ring_key_of(buf_str(&r->prefix), &r->key);
    bool goes_on = r->fn(r->context, buf_str(&r->key), buf_str(&r->items));
    buf_clear(&r->items);
    return goes_on ? OK : ERR_IO;
}

static err put_row(struct ring_restore *r, str row, const struct leaf *l, const struct dots *own)
{
    struct buf leaf = {0};

    leaf_encode(l, &leaf);
    ring_put_item(&r->items, &(struct ring_item){.row = row, .value = buf_str(&leaf), .own = *own});
    buf_done(&leaf);
    return r->items.len < ROWS_BYTES ? OK : send(r);
}

static int earlier_first(const void *a, const void *b)
{
    const struct leaf_mark *x = a, *y = b;
    return x->hlc < y->hlc ? -1 : x->hlc > y->hlc;
}

/* What was added from mark to mark, with the time of the later one. Returns how many. */
static u32 list_increments(const struct leaf *l, bool is_real, struct leaf_mark *out)
{
    u32 count = 0;

    for (u32 i = 0; i < l->amount_count; i++) {
        const struct leaf_amount *a = &l->amounts[i];
        union leaf_number before = a->floor;
        for (u32 k = 0; k <= a->mark_count; k++) {
            const struct leaf_mark mark = leaf_mark_at(a, k);
            if (2 * mark.counter <= a->floor_at) continue;
            out[count].hlc = u64_max(mark.hlc, 1);
            if (is_real && k && 2 * a->marks[k - 1].counter >= a->floor_at)
                out[count++].sum.real = a->marks[k - 1].since - mark.since;
            else if (is_real)
                out[count++].sum.real = mark.sum.real - before.real;
            else
                out[count++].sum.whole = (i64)((u64)mark.sum.whole - (u64)before.whole);
            before = mark.sum;
        }
    }
    return count;
}

/* The increments of all actors become those of one, and stay on their sides of the key's deadlines. */
static void add_timed(struct ring_restore *r, bool is_real, struct leaf *new, struct dots *own)
{
    static const struct dots none;
    struct leaf_mark *all = mem_zalloc_array((size_t)r->leaf.amount_count * (LEAF_MARKS_MAX + 1),
                                             sizeof *all);
    struct leaf_timing timing = {
        .limits = r->limits, .limit_count = r->limit_count, .stable = &none};
    u32 count = list_increments(&r->leaf, is_real, all);

    qsort(all, count, sizeof *all, earlier_first);
    for (u32 i = 0; i < count; i++) {
        struct dot dot = {r->actor, r->counter + 1};
        timing.hlc = all[i].hlc;
        if (leaf_add_timed(new, dot, all[i].sum, is_real, &timing)) dots_add(own, next_dot(r));
    }
    mem_free(all);
}

/* Every value under a dot of its own; of what was added the sum. */
static err put_renamed(struct ring_restore *r, str row, u8 shape)
{
    struct leaf new = {0};
    struct dots own = {0};
    const struct leaf *l = &r->leaf;
    size_t bytes = 0;
    err e = OK;

    for (u32 i = 0; i < l->register_count; i++) {
        struct dot dot = next_dot(r);
        leaf_write(&new, dot, l->registers[i].hlc, l->registers[i].value);
        dots_add(&own, dot);
        bytes += l->registers[i].value.len;
        if (bytes < ROWS_BYTES) continue;
        bytes = 0;
        if (!e) e = put_row(r, row, &new, &own); /* together they may be too large for a request */
        leaf_clear(&new);
        dots_clear(&own);
    }
    if (leaf_has_times(l)) {
        add_timed(r, shape == RING_ZSET, &new, &own);
    } else if (l->amount_count) {
        struct dot dot = next_dot(r);
        if (shape == RING_ZSET) {
            bool is_finite = leaf_add_real(&new, dot, leaf_sum_real(l));
            assert(is_finite);
        } else {
            leaf_add_whole(&new, dot, leaf_sum_whole(l));
        }
        dots_add(&own, dot);
    }
    if (!e && own.count) e = put_row(r, row, &new, &own);
    leaf_done(&new);
    dots_done(&own);
    return e;
}

struct list_sink {
    struct ring_restore *restore;
    struct dot run;
    err failed;
};

static bool put_list_element(void *context, str text, u64 hlc)
{
    struct list_sink *s = context;
    struct ring_restore *r = s->restore;
    struct buf row = {0}, value = {0};
    struct leaf new = {0};
    struct dots own = {0};
    struct dot dot = next_dot(r);

    if (!s->run.counter) s->run = dot;
    buf_append_str(&row, buf_str(&r->prefix));
    buf_append_u8(&row, RING_LIST);
    list_put_row(s->run, dot, text, &row, &value);
    leaf_write(&new, dot, hlc, buf_str(&value));
    dots_add(&own, dot);
    s->failed = put_row(r, buf_str(&row), &new, &own);
    buf_done(&row);
    buf_done(&value);
    leaf_done(&new);
    dots_done(&own);
    return !s->failed;
}

/* Its elements in their order: one run, as if they had been pushed at once. */
static err end_key(struct ring_restore *r)
{
    struct list_sink s = {.restore = r};

    if (r->list) list_rows_each(r->list, put_list_element, &s);
    list_rows_free(r->list);
    r->list = NULL;
    return s.failed ? s.failed : send(r);
}

static err put_library(struct ring_restore *r)
{
    const struct leaf_register *w = leaf_winner(&r->leaf);
    return !w || r->fn(r->context, STR(""), w->value) ? OK : ERR_IO;
}

err ring_restore_row(struct ring_restore *r, str row, str value)
{
    size_t prefix = ring_prefix_of(row);
    struct reader in = reader_of(value);

    if (!prefix || prefix == row.len || leaf_decode(&in, &r->leaf)) return ERR_MALFORMED;
    if (prefix != r->prefix.len || !mem_equal(row.at, buf_bytes(&r->prefix), prefix)) {
        err e = end_key(r);
        if (e) return e;
        buf_clear(&r->prefix);
        buf_append(&r->prefix, row.at, prefix);
        r->limit_count = 0;
        r->string_hlc = 0;
        buf_clear(&r->about);
    }
    u8 shape = row.at[prefix];
    if (ring_is_gone_row(row)) return OK;
    if (shape == RING_ABOUT) r->limit_count = ttl_limits_of(&r->leaf, r->limits);
    if (shape == RING_ABOUT) buf_append_str(&r->about, value);
    if (shape == RING_STRING) r->string_hlc = ring_written_at(&r->leaf);
    if (shape == RING_FUNCTION) return put_library(r);
    if (shape == RING_LIST) {
        if (!r->list) r->list = list_rows_new();
        return list_rows_add(r->list, str_from(row.at + prefix + 1, row.len - prefix - 1),
                             &r->leaf);
    }
    return leaf_exists(&r->leaf) ? put_renamed(r, row, shape) : OK;
}

err ring_restore_end(struct ring_restore *r) { return end_key(r); }

bool ring_restore_has_new_rows(str rows)
{
    struct reader in = reader_of(rows);
    struct ring_item i = {0};
    struct leaf leaf = {0};
    bool has = false;

    while (!has && reader_left(&in) && !ring_next_item(&in, &i)) {
        struct reader value = reader_of(i.value);
        has = i.kind == ITEM_ELEMENT && !leaf_decode(&value, &leaf) && ttl_is_new_row(i.row, &leaf);
    }
    dots_done(&i.own);
    leaf_done(&leaf);
    return has;
}

/* ---- a replica that is told ---- */

#define COUNTER_MAX ((u64)1 << 62) /* floors are twice as far, and others may follow */

static bool is_run(const struct dot_run *r)
{
    return r->actor && r->actor >> CHANCE_BITS == 0 && r->last <= COUNTER_MAX &&
           r->last - r->first < 2 * UINT16_MAX;
}

/* Somebody else's dots would be taken for changes that he made. */
static bool is_own(const struct ring_item *i, const struct leaf *l)
{
    bool is = i->own.count && !l->later.count;

    for (u32 k = 0; k < i->own.count; k++) is &= is_run(&i->own.runs[k]);
    for (u32 k = 0; k < l->register_count; k++) is &= dots_has(&i->own, l->registers[k].dot);
    for (u32 k = 0; k < l->amount_count; k++) is &= dots_has(&i->own, l->amounts[k].dot);
    return is && (leaf_has_times(l) || dots_count(&i->own) == l->register_count + l->amount_count);
}

static bool may_restore(const struct ring_item *i, str prefix, struct leaf *l)
{
    struct reader r = reader_of(i->value);

    if (i->kind != ITEM_ELEMENT || i->row.len <= prefix.len) return false;
    if (!mem_equal(i->row.at, prefix.at, prefix.len) || ring_is_gone_row(i->row)) return false;
    return i->row.at[prefix.len] < RING_FUNCTION && !leaf_decode(&r, l) && !reader_left(&r) &&
           is_own(i, l) && ring_is_of_shape(i->row, l);
}

static void restore_rows(struct ring_call *c, str rows)
{
    struct buf prefix = {0};
    struct leaf leaf = {0};
    struct ring_item i = {0};
    bool is_whole = true;

    c->restores = true;
    ring_prefix(c->argv[1], &prefix);
    for (u32 pass = 0; pass < 2 && is_whole; pass++) { /* all of them, or none */
        struct reader r = reader_of(rows);
        while (reader_left(&r) && is_whole && !c->failed) {
            meter_work(store_meter(c->ring->store), METER_ROW);
            is_whole = !ring_next_item(&r, &i) && may_restore(&i, buf_str(&prefix), &leaf);
            if (pass && is_whole) ring_join_item(c, &i);
        }
    }
    if (is_whole)
        resp_simple(&c->w, "OK");
    else
        resp_error(&c->w,
                   "ERR these are no rows of a backup of this key: quorate restore makes them");
    dots_done(&i.own);
    leaf_done(&leaf);
    buf_done(&prefix);
}

/* Q.RESTORE key rows, or from level 3 on Q.RESTORE key PARTS part...: older programs refuse that. */
void ring_q_restore(struct ring_call *c)
{
    struct buf rows = {0};
    bool has_parts = c->argc > 3;

    if (has_parts && !str_is_word(c->argv[2], "parts")) {
        resp_error(&c->w, "ERR syntax error");
        return;
    }
    for (u32 i = has_parts ? 3 : 2; i < c->argc; i++) buf_append_str(&rows, c->argv[i]);
    if (!c->ring->has_generations && (has_parts || ring_restore_has_new_rows(buf_str(&rows))))
        resp_error(&c->w, "ERR these rows need format level 3: quorate version raise");
    else
        restore_rows(c, buf_str(&rows));
    buf_done(&rows);
}
