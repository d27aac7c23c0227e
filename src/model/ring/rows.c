#include "model/ring/mirrors.h"
#include "model/ring/ttl.h"

#include "base/bytes.h"
#include "base/mem.h"

#define PLACE_BYTES 8

void ring_prefix(str key, struct buf *out)
{
    u8 place[PLACE_BYTES];

    put_u64be(place, store_position(key));
    buf_append(out, place, PLACE_BYTES);
    for (size_t i = 0; i < key.len; i++) {
        buf_append_u8(out, key.at[i]);
        if (!key.at[i]) buf_append_u8(out, 0xff);
    }
    buf_append(out, "\0\1", 2);
}

size_t ring_prefix_of(str row)
{
    for (size_t i = PLACE_BYTES; i + 1 < row.len; i++) {
        if (row.at[i]) continue;
        if (row.at[i + 1] == 1) return i + 2;
        if (row.at[++i] != 0xff) return 0;
    }
    return 0;
}

bool ring_is_gone_row(str row)
{
    size_t prefix = ring_prefix_of(row);
    return row.at[prefix] == RING_ABOUT && row.len > prefix + 1;
}

void ring_key_of(str prefix, struct buf *out)
{
    assert(prefix.len >= PLACE_BYTES + 2);
    for (size_t i = PLACE_BYTES; i < prefix.len - 2; i++) {
        buf_append_u8(out, prefix.at[i]);
        i += !prefix.at[i];
    }
}

void ring_prefix_end(str prefix, struct buf *out)
{
    buf_append(out, prefix.at, prefix.len - 1);
    buf_append_u8(out, 2);
}

/* ---- elements ---- */

static void note(struct ring_call *c, err e)
{
    if (e && !c->failed) c->failed = e;
}

u32 ring_losers(str row, const struct leaf *l)
{
    u32 count = 0;

    if (l->register_count < 2) return 0;
    u8 shape = row.at[ring_prefix_of(row)];
    const struct leaf_register *winner = leaf_winner(l);
    for (u32 i = 0; i < l->register_count; i++)
        count += !str_equal(l->registers[i].value, winner->value);
    return shape >= RING_STRING && shape <= RING_ZSET ? count : 0;
}

void ring_load_row(struct ring_call *c, str row, struct ring_element *e)
{
    str value;

    *e = (struct ring_element){0};
    buf_append_str(&e->row, row);
    note(c, store_get(c->ring->store, c->ring->options.keyspace_first, row, &value, &e->had_row));
    if (c->failed || !e->had_row) return;
    buf_append_str(&e->bytes, value);
    e->stored = value.len;
    struct reader r = reader_of(buf_str(&e->bytes));
    note(c, leaf_decode(&r, &e->leaf) ? ERR_CORRUPT : OK);
    e->had_later = e->leaf.later.count != 0;
    e->losers = ring_losers(row, &e->leaf);
    if (row.at[ring_prefix_of(row)] == RING_LIST) e->shown = (u8)ring_list_shows(&e->leaf);
    e->was_shown = c->ring->cleared && ring_shows(row.at[ring_prefix_of(row)], &e->leaf);
}

void ring_load(struct ring_call *c, str prefix, u8 shape, str element, struct ring_element *e)
{
    struct buf row = {0};

    buf_append_str(&row, prefix);
    buf_append_u8(&row, shape);
    buf_append_str(&row, element);
    ring_load_row(c, buf_str(&row), e);
    buf_done(&row);
}

void ring_load_live(struct ring_call *c, str prefix, u8 shape, str element, struct ring_element *e)
{
    ring_load(c, prefix, shape, element, e);
    leaf_hide_before(&e->leaf, c->horizon);
}

void ring_copy_live(const struct ring_call *c, const struct leaf *l, struct leaf *out)
{
    leaf_copy(out, l);
    leaf_hide_before(out, c->horizon);
}

static void count_row(struct ring *r, str row, int by)
{
    u8 shape = row.at[ring_prefix_of(row)];

    if (shape == RING_ABOUT) r->abouts += (u64)(i64)by;
    if (shape > RING_STRING) r->collections += (u64)(i64)by;
}

/* As is said, and nothing else beside it. */
bool ring_never_ends(const struct leaf *about)
{
    for (u32 i = 0; i < about->register_count; i++)
        if (ttl_record_of(&about->registers[i], 0).deadline_us != TTL_NEVER) return false;
    return about->register_count != 0;
}

bool ring_is_unsettled(str row, const struct leaf *l)
{
    if (l->later.count) return true;
    for (u32 i = 0; i < l->amount_count; i++)
        if (leaf_amount_is_gone(&l->amounts[i])) return true;
    u8 shape = row.at[ring_prefix_of(row)];
    return (shape == RING_ABOUT && ring_never_ends(l)) ||
           (shape == RING_LIST && ring_list_shows(l) == RING_ANCHOR);
}

void ring_mark(struct ring_call *c, str row, bool is_unsettled)
{
    struct ring *r = c->ring;
    u32 index = r->options.keyspace_first + 1;
    struct buf mark = {0};
    bool is_marked = false;
    str value;

    buf_append_u64(&mark, 0); /* no actor's */
    buf_append_str(&mark, row);
    note(c, store_get(r->store, index, buf_str(&mark), &value, &is_marked));
    if (!c->failed && is_unsettled && !is_marked) {
        store_put(r->store, index, buf_str(&mark), (str){0}, (str){0});
        r->expecting++;
    } else if (!c->failed && !is_unsettled && is_marked) {
        store_delete(r->store, index, buf_str(&mark));
        r->expecting--;
    }
    buf_done(&mark);
}

/* An element that is stored twice no longer has the bytes of its row. */
static void note_replaced(struct ring_call *c, str row, bool had_row)
{
    str value;

    if (had_row)
        note(c, store_get(c->ring->store, c->ring->options.keyspace_first, row, &value, &had_row));
    if (had_row && !c->failed) totals_note_write(c->ring, row, value, -1);
}

void ring_store(struct ring_call *c, struct ring_element *e)
{
    struct ring *r = c->ring;
    str row = buf_str(&e->row);
    bool has_row = !leaf_is_empty(&e->leaf), has_later = e->leaf.later.count != 0;

    latest_note(r, row);
    if (!r->has_generations && ttl_is_new_row(row, &e->leaf)) ttl_enable(r);
    if (r->hidden) hidden_note_write(r, row);
    if (r->mirrors) mirrors_note_write(r, row, &e->leaf, e->shown);
    if (e->had_later != has_later) ring_mark(c, row, ring_is_unsettled(row, &e->leaf));
    e->had_later = has_later;
    if (e->had_row != has_row) count_row(r, row, has_row ? 1 : -1);
    if (r->totals) note_replaced(c, row, e->had_row);
    if (e->had_row) {
        r->bytes -= u64_min(r->bytes, row.len + e->stored);
        sums_remove(r, row, e->hash ? e->hash : ring_row_hash(row, buf_str(&e->bytes)));
    }
    if (has_row) {
        buf_clear(&r->scratch);
        leaf_encode(&e->leaf, &r->scratch);
        e->hash = ring_row_hash(row, buf_str(&r->scratch));
        sums_add(r, row, e->hash);
        if (r->totals) totals_note_write(r, row, buf_str(&r->scratch), 1);
        store_put(r->store, r->options.keyspace_first, row, buf_str(&r->scratch), (str){0});
        e->stored = r->scratch.len;
        r->bytes += row.len + e->stored;
    } else if (e->had_row) {
        store_delete(r->store, r->options.keyspace_first, row);
    }
    e->had_row = has_row;
    if (r->cleared) {
        bool is_shown = ring_shows(row.at[ring_prefix_of(row)], &e->leaf);
        cleared_count(r, row, e->was_shown, is_shown);
        e->was_shown = is_shown;
    }
    if (row.at[ring_prefix_of(row)] == RING_FUNCTION) {
        lens_free(r->functions);
        r->functions = NULL;
        r->changes++;
    }
    if (row.at[ring_prefix_of(row)] != RING_LIST) return;
    ring_list_changed(r, row, &e->leaf, e->shown);
    e->shown = (u8)ring_list_shows(&e->leaf);
}

/* Without `later`, which a join also changes in rows whose values were equal. */
static void encode_values(struct leaf l, struct buf *out)
{
    l.later = (struct dots){0};
    leaf_encode(&l, out);
}

void ring_store_repair(struct ring_call *c, struct ring_element *e)
{
    struct reader r = reader_of(buf_str(&e->bytes));
    struct leaf loaded = {0};
    struct buf before = {0}, after = {0};

    if (e->had_row) note(c, leaf_decode(&r, &loaded));
    encode_values(loaded, &before);
    encode_values(e->leaf, &after);
    c->ring->repaired += !str_equal(buf_str(&before), buf_str(&after));
    buf_done(&after);
    buf_done(&before);
    leaf_done(&loaded);
    ring_store(c, e);
}

void ring_element_done(struct ring_element *e)
{
    buf_done(&e->row);
    buf_done(&e->bytes);
    leaf_done(&e->leaf);
}

struct scan {
    struct ring *ring;
    ring_row_fn fn;
    void *context;
};

static bool scan_row(void *context, str row, str value)
{
    struct scan *s = context;

    s->ring->rows_scanned++;
    return s->fn(s->context, row, value);
}

void ring_each_row(struct ring_call *c, str from, str to, ring_row_fn fn, void *context)
{
    struct scan scan = {c->ring, fn, context};
    const u64 all = STORE_EXACT | UINT64_MAX >> 1;
    struct buf next = {0};
    bool more;

    if (!c->failed)
        note(c, store_scan_keys(c->ring->store, c->ring->options.keyspace_first, from, to, all,
                                scan_row, &scan, &next, &more));
    buf_done(&next);
}

/* ---- keys ---- */

bool ring_shows(u8 shape, const struct leaf *l)
{
    if (shape == RING_LIST) return ring_list_shows(l) == RING_SHOWN;
    return shape != RING_EDGE && shape != RING_FUNCTION && leaf_exists(l);
}

struct type_search {
    struct ring_call *call;
    size_t prefix;
    struct leaf leaf;
    u8 type;
    bool is_at_edges;
};

static bool visit_for_type(void *context, str row, str value)
{
    struct type_search *s = context;
    struct reader r = reader_of(value);

    if (row.at[s->prefix] == RING_ABOUT) return true;
    s->is_at_edges = row.at[s->prefix] == RING_EDGE;
    if (leaf_decode(&r, &s->leaf)) s->call->failed = ERR_CORRUPT;
    if (ring_shows(row.at[s->prefix], &s->leaf)) s->type = row.at[s->prefix];
    return !s->type && !s->is_at_edges && !s->call->failed;
}

static u8 find_type(struct ring_call *c, str prefix)
{
    struct type_search s = {.call = c, .prefix = prefix.len};

    if (cleared_type(c->ring, prefix, &s.type)) return s.type;
    if (!c->ring->collections) {
        struct ring_element e;
        ring_load(c, prefix, RING_STRING, STR(""), &e);
        s.type = leaf_exists(&e.leaf) ? RING_STRING : 0;
        ring_element_done(&e);
        return s.type;
    }
    struct buf end = {0};
    ring_prefix_end(prefix, &end);
    ring_each_row(c, prefix, buf_str(&end), visit_for_type, &s);
    if (s.is_at_edges) { /* they give no type, however many they are */
        struct buf vertices = {0};
        buf_append_str(&vertices, prefix);
        buf_append_u8(&vertices, RING_VERTEX);
        ring_each_row(c, buf_str(&vertices), buf_str(&end), visit_for_type, &s);
        buf_done(&vertices);
    }
    buf_done(&end);
    leaf_done(&s.leaf);
    return s.type;
}

u64 ring_end_of(const struct leaf *about, u64 since)
{
    u64 end = 0;

    for (u32 i = 0; i < about->register_count; i++)
        if (about->registers[i].value.len == 8 && about->registers[i].hlc >= since)
            end = u64_max(end, get_u64(about->registers[i].value.at));
    return end == UINT64_MAX ? 0 : end;
}

u64 ring_written_at(const struct leaf *string)
{
    const struct leaf_register *latest = leaf_winner(string);
    return latest ? latest->hlc : 0;
}

static u64 find_end(struct ring_call *c, str prefix, u8 type)
{
    struct ring_element about, string = {0};

    if (!c->ring->abouts) return 0;
    ring_load(c, prefix, RING_ABOUT, STR(""), &about);
    if (about.leaf.register_count && type == RING_STRING)
        ring_load(c, prefix, RING_STRING, STR(""), &string);
    u64 end = ring_end_of(&about.leaf, ring_written_at(&string.leaf));
    ring_element_done(&about);
    ring_element_done(&string);
    return end;
}

bool ring_is_lone_string(const struct ring *r, str row)
{
    return !r->collections && !r->cleared && row.at[row.len - 1] == RING_STRING &&
           ring_prefix_of(row) + 1 == row.len;
}

void ring_key_open_stored(struct ring_call *c, str prefix, struct ring_key *k)
{
    c->horizon = 0;
    *k = (struct ring_key){0};
    buf_append_str(&k->prefix, prefix);
    k->type = find_type(c, prefix);
    k->had_type = k->type != 0;
}

static void hide_expired(struct ring_call *c, struct ring_key *k)
{
    const struct ttl_view view = ttl_view_of_key(c, k);

    c->horizon = view.horizon;
    if (k->type && view.horizon) k->type = hidden_live_type(c, buf_str(&k->prefix));
    k->end_us = k->type ? view.end_us : 0;
    k->has_deadline = view.has_deadline;
    k->string_hlc = view.string_hlc;
}

void ring_key_open(struct ring_call *c, str prefix, struct ring_key *k)
{
    ring_key_open_stored(c, prefix, k);
    if (c->ring->has_generations) {
        hide_expired(c, k);
        return;
    }
    k->end_us = k->type ? find_end(c, prefix, k->type) : 0;
    if (k->end_us && k->end_us <= c->now_us) k->type = 0;
}

void ring_key_close(struct ring_call *c, struct ring_key *k)
{
    if (k->may_open && c->item_count > k->item_count) ttl_open_generation(c, k);
    bool has_type = c->failed ? k->had_type : find_type(c, buf_str(&k->prefix)) != 0;

    c->ring->keys += (u64)((i64)has_type - (i64)k->had_type);
    buf_done(&k->prefix);
}
