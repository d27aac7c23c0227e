/* Background work in small steps, so that no turn is long: looking after the rows of a finished
 * checkpoint, freeing dropped keyspaces, CLOCK eviction of clean rows, and moving those that keep sparse slabs. */
#include "storage/store/store_internal.h"

enum { LEAF_STEPS = 4 }; /* rows freed in a row cost less than rows looked at */
/* A new row is settled once, and the clock passes it about three times before its eviction. */
enum { STEPS_PER_NEW_ROW = 4, EARNED_STEPS_MAX = 100000 };

/* ---- rows of the finished checkpoint ---- */

static void remove_tombstone(struct store *s, struct keyspace *ks, struct row *r)
{
    struct place at = table_locate(ks, row_position(r), row_user_key(r));
    assert(table_row(at) == r);
    table_remove(ks, at);
    store_row_free(s, r);
}

/* The mistake of taking "this key was written" for "this row was written". */
static void mutant_clean_newer(struct store *s, struct row *old)
{
    struct keyspace *ks = s->settling_is_retired ? NULL : store_table_of(s, old);
    if (!ks) return;
    struct place at = table_locate(ks, row_position(old), row_user_key(old));
    if (!at.found) return;
    struct row *r = table_row(at);
    if (!(r->flags & ROW_DIRTY) || r->generation != s->generation || r->kind != ROW_VALUE) return;
    generation_remove(&s->current, r);
    r->flags &= (u8)~ROW_DIRTY;
    ks->clean++;
    s->clean_rows++;
}

static void settle_row(struct store *s, struct row *r)
{
    assert(r->flags & ROW_DIRTY);
    if (r->flags & ROW_DETACHED) {
        if (MUTANT(settle_cleans_newer_row)) mutant_clean_newer(s, r);
        store_row_free(s, r);
        return;
    }
    r->flags &= (u8)~ROW_DIRTY;
    struct keyspace *ks = s->settling_is_retired ? NULL : store_table_of(s, r);
    if (!ks) return; /* its keyspace is dying, and frees it */
    if (s->settling_thaws && !MUTANT(thaw_forgets_rows)) {
        store_make_dirty(s, r);
    } else if (r->kind == ROW_TOMBSTONE) {
        remove_tombstone(s, ks, r); /* the kvs has no such row now */
    } else {
        ks->clean++;
        s->clean_rows++;
    }
}

void store_settle_all(struct store *s)
{
    while (s->settling.count) settle_row(s, generation_pop(&s->settling));
}

static u32 settle(struct store *s, u32 steps)
{
    for (; steps && s->settling.count; steps--) settle_row(s, generation_pop(&s->settling));
    return steps;
}

/* ---- dying keyspaces ---- */

void store_release_row(void *context, struct row *r)
{
    struct store *s = context;
    if (store_frozen_has(s, r)) {
        r->flags |= ROW_DETACHED;
        return;
    }
    /* A dirty row of the current generation leaves it; one of a generation that an install
     * discarded is in no list. */
    if ((r->flags & ROW_DIRTY) && r->generation == s->generation) generation_remove(&s->current, r);
    store_row_free(s, r);
}

static u32 free_dying(struct store *s, u32 steps)
{
    while (steps) {
        struct list *first = list_first(&s->dying);
        if (!first) return steps;
        struct keyspace *ks = CONTAINER_OF(first, struct keyspace, link);
        u32 taken;
        if (table_take_leaf(ks, store_release_row, s, &taken)) {
            u32 cost = 1 + taken / LEAF_STEPS;
            steps -= cost < steps ? cost : steps;
        } else {
            list_remove(&ks->link);
            s->stats.freed += keyspace_objects(ks);
            keyspace_free_nodes(ks);
            steps--;
        }
    }
    return 0;
}

/* ---- walks over all rows ---- */

void hand_begin(struct hand *h)
{
    h->zone = 0;
    h->keyspace = 0;
    buf_clear(&h->key);
}

/* The keyspace the hand is in, or the next one; NULL: it is behind the last. */
static struct keyspace *hand_keyspace(const struct store *s, struct hand *h)
{
    for (u32 i = 0; i < s->keyspace_count; i++) {
        struct keyspace *ks = s->keyspaces[i];
        if (ks->zone < h->zone || (ks->zone == h->zone && ks->id < h->keyspace)) continue;
        if (ks->zone > h->zone || ks->id > h->keyspace) buf_clear(&h->key);
        h->zone = ks->zone;
        h->keyspace = ks->id;
        return ks;
    }
    return NULL;
}

static void hand_set(struct hand *h, const struct row *r)
{
    buf_clear(&h->key);
    row_key_append(&h->key, r);
}

static void hand_leave(struct hand *h, const struct keyspace *ks)
{
    h->keyspace = ks->id + 1;
    h->zone = h->keyspace ? ks->zone : ks->zone + 1;
    buf_clear(&h->key);
}

/* ---- CLOCK ---- */

/* Bring this store's share of the common account up to date. */
static bool over_budget(struct store *s)
{
    struct store_budget *b = s->options.budget;
    size_t now = store_memory_bytes(s);
    b->bytes += now - s->budgeted;
    s->budgeted = now;
    return b->bytes > b->bytes_max && (!s->is_spared || b->bytes - b->bytes_max > b->bytes_max / 8);
}

bool store_budget_needs_checkpoint(const struct store_budget *b, size_t all_dirty,
                                   size_t most_dirty)
{
    return most_dirty >= b->bytes_max / 64 && all_dirty >= b->bytes_max / 2;
}

void store_spare(struct store *s, bool is_spared) { s->is_spared = is_spared; }

void store_settle(struct store *s, struct store_budget *budget)
{
    slabs_share(s->slabs); /* all stores have them, as rows go from one to the other */
    s->options.budget->bytes -= s->budgeted;
    budget->bytes += s->budgeted;
    s->options.budget = budget;
}

static u64 protected_rows(struct store *s)
{
    const struct keyspace *ks = s->resident.is_set ? store_keyspace(s, s->resident.keyspace) : NULL;

    return ks && resident_is_protected(s, ks) ? ks->clean : 0;
}

static bool can_evict(struct store *s)
{
    return (over_budget(s) || s->evicts_all) && s->clean_rows > protected_rows(s) && !s->held;
}

bool store_is_evicting(struct store *s) { return !s->meter.is_suspended && can_evict(s); }

void store_hold(struct store *s, bool held) { s->held = held; }

static bool is_evictable(struct store *s, const struct row *r)
{
    if (!(r->flags & ROW_DIRTY)) return true;
    if (MUTANT(evict_frozen_rows)) return s->running != NULL && r->generation != s->generation;
    if (MUTANT(evict_dirty_rows)) return r->generation == s->generation;
    return false;
}

static void evict(struct store *s, struct keyspace *ks, struct place at)
{
    struct row *r = table_row(at);
    table_remove(ks, at);
    ks->values -= r->kind == ROW_VALUE;
    s->stats.rows_resident -= r->kind == ROW_VALUE;
    s->stats.evicted++;
    if (r->flags & ROW_DIRTY) { /* a mutant's doing */
        store_release_row(s, r);
        return;
    }
    ks->clean--;
    s->clean_rows--;
    if (ks->is_resident) resident_restart(s, true);
    if (ks->zone == ZONE_PAGE) s->fetches.warm_probes = 0;
    if (!MUTANT(evict_keeps_keyspace_complete)) ks->complete = false;
    store_row_free(s, r);
}

/* If every clean row is read again within each lap, the clock would never stop. */
#define IDLE_LAPS_MAX 8

static u32 turn_clock(struct store *s, u32 steps)
{
    while (steps && can_evict(s)) {
        struct keyspace *ks = hand_keyspace(s, &s->clock);
        if (!ks) {
            hand_begin(&s->clock);
            s->idle_laps++;
            continue; /* there is one: it has a clean row */
        }
        if (resident_is_protected(s, ks)) {
            hand_leave(&s->clock, ks);
            continue;
        }
        struct table_walk w;
        walk_seek(&w, ks, buf_str(&s->clock.key));
        struct row *r = NULL;
        bool evicted = false;
        for (; steps && !evicted && (r = walk_row(&w)); steps--) {
            if (is_evictable(s, r) &&
                (!(r->flags & ROW_REFERENCED) || s->idle_laps > IDLE_LAPS_MAX)) {
                s->idle_laps = 0;
                hand_set(&s->clock, r);
                evict(s, ks, w.at);
                evicted = true;
            } else {
                r->flags &= (u8)~ROW_REFERENCED;
                walk_next(&w);
            }
        }
        if (evicted) continue;
        r = walk_row(&w);
        if (r) { /* out of steps */
            hand_set(&s->clock, r);
        } else {
            steps -= steps > 0;
            hand_leave(&s->clock, ks);
        }
    }
    return steps;
}

bool store_evict_clean(struct store *s)
{
    if (s->held || s->moments.active || s->meter.is_suspended) return false;
    store_settle_all(s);
    s->evicts_all = true;
    turn_clock(s, UINT32_MAX);
    s->evicts_all = false;
    return true;
}

/* ---- rows in sparse slabs ---- */

enum { UNUSED_MIN = 8 * MIB, UNUSED_PART = 3 }; /* sparse slabs alone come to more than a third */

/* Not again at once for what the last time has left. */
static bool should_pack(struct store *s)
{
    size_t unused = slabs_unused(s->slabs);

    s->packed = size_min(s->packed, unused);
    if (UNLIKELY(s->packs_all)) return true;
    return unused > UNUSED_MIN + slabs_used(s->slabs) / UNUSED_PART && unused / 5 * 4 > s->packed;
}

static void pack_row(struct store *s, struct keyspace *ks, struct place at)
{
    struct row *old = table_row(at);
    bool moves = slab_is_sparse(s->slabs, old, row_block(old)) || s->packs_all;

    if (LIKELY(!moves) || row_is_frozen(s, old)) return;
    store_put_clone(s, ks, at);
    store_row_free(s, old);
}

static void pack(struct store *s, u32 steps)
{
    struct keyspace *ks;

    if (LIKELY(!s->is_packing)) {
        if (LIKELY(!should_pack(s))) return;
        s->is_packing = true;
        hand_begin(&s->packer);
    }
    while (steps && (ks = hand_keyspace(s, &s->packer))) {
        struct table_walk w;
        struct row *r;
        for (walk_seek(&w, ks, buf_str(&s->packer.key)); (r = walk_row(&w)) && steps; steps--) {
            pack_row(s, ks, w.at);
            walk_next(&w);
        }
        if (r) {
            hand_set(&s->packer, r);
        } else {
            steps -= steps > 0;
            hand_leave(&s->packer, ks);
        }
    }
    if (!steps) return;
    s->is_packing = false;
    s->packed = slabs_unused(s->slabs);
}

/* Memory may not grow faster than it is given back, however few steps the caller grants. */
static u32 earned_steps(struct store *s)
{
    const struct store_budget *b = s->options.budget;
    u64 rows = s->cached_since_tidy + s->stats.rows_written - s->written_at_tidy;

    s->cached_since_tidy = 0;
    s->written_at_tidy = s->stats.rows_written;
    /* If all rows are referenced, the clock makes a whole round before it evicts one. */
    if (b->bytes > b->bytes_max + b->bytes_max / 32) rows *= 4;
    return (u32)u64_min(STEPS_PER_NEW_ROW * rows, EARNED_STEPS_MAX);
}

bool store_tidy(struct store *s, u32 steps)
{
    if (s->moments.active || s->open_scans || s->meter.is_suspended) return true;
    s->moments.in_a_row = 0;
    u32 earned = earned_steps(s);
    steps = settle(s, steps + earned / 2);
    steps = free_dying(s, steps);
    steps = lives_sweep(s, steps);
    if (list_is_empty(&s->dying)) {
        u32 left = turn_clock(s, steps + earned);
        pack(s, left < steps ? left : steps);
    }
    return s->settling.count || !list_is_empty(&s->dying) || s->unswept.count || can_evict(s) ||
           s->is_packing;
}
