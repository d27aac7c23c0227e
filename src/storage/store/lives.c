/* Lives that were dropped: a value went with all its pages, and nobody looked at them. Two things are left to do, in any
 * order: store_tidy frees what is in memory, and the next checkpoint deletes what is in the kvs, in the step that writes the
 * head. Until then the rows are there and nobody asks for them: a life is never named again. */
#include "storage/store/store_internal.h"

#include <stdlib.h>

void life_set_add(struct life_set *set, str prefix, u64 pages_max)
{
    set->all = mem_grow(set->all, set->count, &set->cap, sizeof *set->all);
    set->all[set->count++] = (struct dropped_life){
        .at = set->bytes.len, .pages_max = pages_max, .len = (u32)prefix.len};
    buf_append_str(&set->bytes, prefix);
}

void life_set_done(struct life_set *set)
{
    mem_free(set->all);
    buf_done(&set->bytes);
    *set = (struct life_set){0};
}

static int by_prefix(const void *a, const void *b, void *set)
{
    const struct dropped_life *x = a, *y = b;
    const u8 *bytes = buf_bytes(&((struct life_set *)set)->bytes);
    return str_compare(str_from(bytes + x->at, x->len), str_from(bytes + y->at, y->len));
}

void life_set_order(const struct life_set *set, struct life_set *out)
{
    *out = *set;
    if (!set->count) return;
    out->all = mem_copy_of(set->all, set->count * sizeof *set->all);
    qsort_r(out->all, out->count, sizeof *out->all, by_prefix, out);
}

void store_drop_life(struct store *s, u32 keyspace, const struct store_life *life, u64 pages_max)
{
    assert(!store_is_dropped(s, keyspace));
    assert(pages_max <= PAGES_MAX);
    buf_clear(&s->key);
    life_key_append(&s->key, s->options.by_key, keyspace, life);
    life_set_add(&s->lives, buf_str(&s->key), pages_max);
    life_set_add(&s->unswept, buf_str(&s->key), pages_max);
    s->stats.dropped++;
    s->fetches.dropped_lives++;
}

struct sweep {
    struct store *store;
    struct keyspace *ks;
};

static void sweep_row(void *context, struct row *r)
{
    struct sweep *w = context;
    bool is_value = r->kind == ROW_VALUE, is_clean = !(r->flags & ROW_DIRTY);

    w->ks->values -= is_value;
    w->store->stats.rows_resident -= is_value;
    w->ks->clean -= is_clean;
    w->store->clean_rows -= is_clean;
    store_release_row(w->store, r);
}

/* The last one dropped goes first, so the set shrinks from its end. */
static void forget_last(struct life_set *set)
{
    set->bytes.len = set->all[--set->count].at;
    if (!set->count) life_set_done(set);
}

u32 lives_sweep(struct store *s, u32 steps)
{
    enum { ROWS_PER_STEP = 4 };

    while (steps && s->unswept.count) {
        str prefix = life_at(&s->unswept, s->unswept.count - 1);
        struct sweep w = {s, store_pages(s, get_u32be(prefix.at + 1))};
        u32 taken = 0;
        if (w.ks) {
            struct table_walk from;
            walk_seek(&from, w.ks, prefix);
            taken = runs_take_prefix(w.ks, from.at, prefix, sweep_row, &w);
        }
        if (!taken) {
            forget_last(&s->unswept);
            s->stats.freed++;
        }
        u32 cost = 1 + taken / ROWS_PER_STEP;
        steps -= cost < steps ? cost : steps;
    }
    return steps;
}
