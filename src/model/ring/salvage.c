/* See salvage.h. */
#include "model/ring/salvage.h"

#include "base/bytes.h"
#include "model/ring/news_internal.h"
#include "replica/machine/salvage.h"
#include "storage/store/lost_keys.h"

struct recount {
    struct ring_call *call;
    struct buf key; /* the prefix of the latest key that was counted */
    struct leaf leaf;
};

static bool count_row(void *context, str row, str value)
{
    struct recount *n = context;
    struct ring *r = n->call->ring;
    struct reader in = reader_of(value);
    str prefix = str_from(row.at, ring_prefix_of(row));
    u8 shape = row.at[prefix.len];

    r->bytes += row.len + value.len;
    r->abouts += shape == RING_ABOUT;
    r->collections += shape > RING_STRING;
    if (shape == RING_ABOUT || str_equal(prefix, buf_str(&n->key))) return true;
    ring_note(n->call, leaf_decode(&in, &n->leaf));
    if (n->call->failed || !ring_shows(shape, &n->leaf)) return !n->call->failed;
    r->keys++;
    buf_clear(&n->key);
    buf_append_str(&n->key, prefix);
    return true;
}

static void recount_rows(struct ring_call *c)
{
    struct ring *r = c->ring;
    struct recount n = {.call = c};

    r->keys = r->abouts = r->collections = r->bytes = 0;
    ring_each_row(c, STR(""), STR(""), count_row, &n);
    r->sums.is_known = false;
    (void)sums_ready(c);
    buf_done(&n.key);
    leaf_done(&n.leaf);
}

struct index_scan {
    struct ring *ring;
    struct dots all, in_lost_range;
};

static struct dot dot_of(str key) { return (struct dot){get_u64be(key.at), get_u64be(key.at + 8)}; }

static bool count_entry(void *context, str key, str value)
{
    struct index_scan *scan = context;

    if (!dot_of(key).actor) { /* ring_mark */
        scan->ring->expecting++;
        return true;
    }
    struct ring_item item = ring_entry_item(key, value);
    scan->ring->indexed++;
    dots_add(&scan->all, dot_of(key));
    if (salvage_may_lack(scan->ring->lacks, item.row)) dots_add(&scan->in_lost_range, dot_of(key));
    dots_done(&item.own);
    return true;
}

static struct index_scan recount_index(struct ring_call *c)
{
    struct ring *r = c->ring;
    struct index_scan scan = {.ring = r};
    struct buf next = {0};
    bool more;

    r->indexed = r->expecting = 0;
    ring_note(c, store_scan_keys(r->store, r->options.keyspace_first + 1, STR(""), STR(""),
                                 UINT64_MAX, count_entry, &scan, &next, &more));
    buf_done(&next);
    return scan;
}

static void shrink_clock(struct ring *r, const struct index_scan *index)
{
    dots_remove(&r->clock, &r->stable);
    dots_remove(&r->clock, &index->in_lost_range);
    if (!r->fill.is_open && dots_covers(&index->all, &r->clock)) return;
    /* A change without an index entry may belong to any row. */
    r->lacks = salvage_widen(r->lacks, 0, UINT64_MAX);
    dots_clear(&r->clock);
    fill_done(&r->fill);
}

static err recount(struct ring *r, bool has_lost)
{
    struct ring_call c = {.ring = r};

    recount_rows(&c);
    struct index_scan index = recount_index(&c);
    if (has_lost) shrink_clock(r, &index);
    dots_done(&index.all);
    dots_done(&index.in_lost_range);
    return c.failed;
}

err ring_salvage_begin(struct machine *m)
{
    struct ring *r = ring_of(m);
    bool took_commands = !salvage_has_range(r->lacks);
    u64 first, last;

    if (!store_lost_rows(r->store)) return OK;
    bool has_lost = store_lost_keys(r->store, r->options.keyspace_first, &first, &last);
    if (has_lost) r->lacks = salvage_widen(r->lacks, first, last);
    if (has_lost && took_commands) r->lacks &= ~SALVAGE_REPLAYED;
    return salvage_awaits_replay(r->lacks) ? OK : recount(r, has_lost);
}

bool ring_salvage_awaits_replay(const struct machine *m)
{
    return salvage_awaits_replay(ring_of(m)->lacks);
}

err ring_salvage_end_replay(struct machine *m)
{
    struct ring *r = ring_of(m);

    if (!salvage_awaits_replay(r->lacks)) return OK;
    r->lacks |= SALVAGE_REPLAYED;
    return recount(r, true);
}

bool ring_salvage_awaits_rows(const struct machine *m)
{
    const struct ring *r = ring_of(m);

    return salvage_has_range(r->lacks) && !dots_covers(&r->clock, &r->stable);
}

static bool row_has_dot(struct ring_call *c, const struct ring_item *item)
{
    struct ring_element e;
    bool has = false;

    if (item->kind != ITEM_ELEMENT) return false;
    ring_load_row(c, item->row, &e);
    for (u32 i = 0; i < e.leaf.register_count; i++)
        has |= dots_has(&item->own, e.leaf.registers[i].dot);
    for (u32 i = 0; i < e.leaf.amount_count; i++)
        has |= dots_has(&item->own, e.leaf.amounts[i].dot);
    ring_element_done(&e);
    return has;
}

/* No `ring.forget` would name the index entries of stable dots, or of dots that have not come back.
 * A dot of the second kind returns to the clock if its value is readable here. */
void ring_salvage_end(struct ring_call *c)
{
    struct ring *r = c->ring;
    struct ring_entries entries;

    if (!salvage_has_range(r->lacks)) return;
    struct index_scan index = recount_index(c);
    dots_remove(&r->clock, &r->stable);
    dots_remove(&index.all, &r->clock);
    dots_join(&r->clock, &r->stable);
    ring_entries_of(c, &index.all, &entries);
    struct reader in = reader_of(buf_str(&entries.bytes));
    for (u32 i = 0; i < entries.count && !c->failed; i++) {
        str key = ring_next_str(&in);
        struct ring_item item = ring_entry_item(key, ring_next_str(&in));
        if (!dots_has(&r->stable, dot_of(key)) && row_has_dot(c, &item)) {
            dots_add(&r->clock, dot_of(key));
        } else {
            store_delete(r->store, r->options.keyspace_first + 1, key);
            r->indexed--;
        }
        dots_done(&item.own);
    }
    buf_done(&entries.bytes);
    dots_done(&index.all);
    dots_done(&index.in_lost_range);
}
