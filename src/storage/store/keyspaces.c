/* Which keyspaces are in memory, which were dropped, and which wait to be freed. */
#include "storage/store/store_internal.h"

#include "base/search.h"

/* ---- sets of keyspace ids ---- */

static u32 id_set_find(const struct id_set *set, u32 id)
{
    u32 low;

    LOWER_BOUND(low, set->count, set->ids[low] < id);
    return low;
}

bool id_set_has(const struct id_set *set, u32 id)
{
    u32 at = id_set_find(set, id);
    return at < set->count && set->ids[at] == id;
}

void id_set_add(struct id_set *set, u32 id)
{
    u32 at = id_set_find(set, id);
    if (at < set->count && set->ids[at] == id) return;
    set->ids = mem_insert(set->ids, at, &set->count, &set->cap, sizeof *set->ids);
    set->ids[at] = id;
}

void id_set_done(struct id_set *set)
{
    mem_free(set->ids);
    *set = (struct id_set){0};
}

/* ---- keyspaces ---- */

static u64 name_of(u8 zone, u32 id) { return (u64)zone << 32 | id; }

static u32 keyspace_find(const struct store *s, u8 zone, u32 id)
{
    u32 low;

    LOWER_BOUND(low, s->keyspace_count, name_of(s->keyspaces[low]->zone, s->keyspaces[low]->id) < name_of(zone, id));
    return low;
}

static struct keyspace *find_table(const struct store *s, u8 zone, u32 id)
{
    u32 at = keyspace_find(s, zone, id);
    bool found = at < s->keyspace_count && s->keyspaces[at]->id == id && s->keyspaces[at]->zone == zone;
    return found ? s->keyspaces[at] : NULL;
}

struct keyspace *store_keyspace(struct store *s, u32 id)
{
    if (LIKELY(s->last && s->last->id == id)) return s->last;
    struct keyspace *ks = find_table(s, ZONE_HEAD, id);
    return ks ? s->last = ks : NULL;
}

struct keyspace *store_pages(struct store *s, u32 id)
{
    if (LIKELY(s->last_pages && s->last_pages->id == id)) return s->last_pages;
    struct keyspace *ks = find_table(s, ZONE_PAGE, id);
    return ks ? s->last_pages = ks : NULL;
}

struct keyspace *store_table_of(struct store *s, const struct row *r)
{
    return row_zone(r) == ZONE_HEAD ? store_keyspace(s, r->keyspace) : store_pages(s, r->keyspace);
}

bool store_is_dropped(const struct store *s, u32 id)
{
    return id_set_has(&s->dropped, id) || (s->running && id_set_has(&s->running->dropped, id));
}

/* No row in the kvs: asked once, when the keyspace is first met. A new id never has any; after a
 * restart an old one may. No checkpoint in flight can add some either, for its rows were met. */
static bool kvs_has_none(struct store *s, u8 zone, u32 id)
{
    enum { DEAD_MAX = 1000 }; /* then it may have some */
    struct buf start = {0}, end = {0};
    struct kvs_walk w;
    u32 dead = 0;

    keyspace_start_put(&start, zone, id);
    keyspace_end_put(&end, zone, id);
    /* The seek may pass any number of deleted rows, so even a lone tenant leaves it to a worker. */
    struct meter_scheduler *scheduler = s->meter.scheduler;
    if (scheduler && scheduler->block) scheduler->uses_workers = true; /* for this slice */
    store_walk_begin(s, &w, buf_str(&start), buf_str(&end));
    while (dead < DEAD_MAX && kvs_walk_valid(&w) && kvs_walk_is_dead(&w)) {
        kvs_walk_next(&w);
        dead++;
    }
    bool none = !kvs_walk_valid(&w);
    if (kvs_walk_end(&w)) none = false; /* whoever reads will meet the error */
    buf_done(&start);
    buf_done(&end);
    return none;
}

static void insert_table(struct store *s, struct keyspace *ks)
{
    u32 at = keyspace_find(s, ks->zone, ks->id);

    assert(!find_table(s, ks->zone, ks->id));
    s->keyspaces = mem_insert(s->keyspaces, at, &s->keyspace_count, &s->keyspace_cap,
                              sizeof *s->keyspaces);
    s->keyspaces[at] = ks;
}

static struct keyspace *meet(struct store *s, u8 zone, u32 id)
{
    assert(!store_is_dropped(s, id)); /* ids are never used again */
    bool none = kvs_has_none(s, zone, id), by_key = s->options.by_key || zone == ZONE_PAGE;
    struct keyspace *ks = keyspace_new(zone, id, by_key, none && !s->gaps.ranges.count, s->slabs, &s->memory);
    ks->is_resident = s->resident.is_set && zone == ZONE_HEAD && id == s->resident.keyspace;
    insert_table(s, ks);
    return ks;
}

bool store_has_no_pages(struct store *s, u32 id) { return !store_pages(s, id) && kvs_has_none(s, ZONE_PAGE, id); }

struct keyspace *store_keyspace_ensure(struct store *s, u32 id)
{
    struct keyspace *ks = store_keyspace(s, id);
    if (LIKELY(ks)) return ks;
    return s->last = meet(s, ZONE_HEAD, id);
}

struct keyspace *store_pages_ensure(struct store *s, u32 id)
{
    struct keyspace *ks = store_pages(s, id);
    if (LIKELY(ks)) return ks;
    return s->last_pages = meet(s, ZONE_PAGE, id);
}

static void let_die(struct store *s, struct keyspace *ks)
{
    s->stats.dropped += keyspace_objects(ks);
    list_push(&s->dying, &ks->link);
}

/* Its rows are gone for every reader; tidy frees them. */
static void retire(struct store *s, struct keyspace *ks)
{
    s->last = s->last_pages = NULL;
    s->clean_rows -= ks->clean;
    s->stats.rows_resident -= ks->values;
    let_die(s, ks);
}

static void drop_table(struct store *s, struct keyspace *ks)
{
    if (!ks) return;
    mem_remove(s->keyspaces, keyspace_find(s, ks->zone, ks->id), &s->keyspace_count, sizeof *s->keyspaces);
    retire(s, ks);
}

static void drop_tables(struct store *s, u32 keyspace)
{
    drop_table(s, store_keyspace(s, keyspace));
    drop_table(s, store_pages(s, keyspace));
}

/* Until a split is durable, the tables may have the only copy of the child's rows. So they stay, and
 * the dropped ranges alone keep this store's rows out of the checkpoint. */
void store_drop_keyspace(struct store *s, u32 keyspace)
{
    assert(!store_is_dropped(s, keyspace));
    if (s->is_cut) extents_of_keyspace(s, keyspace, &s->dropped_ranges);
    if (s->holds_companion_rows) {
        id_set_add(&s->dropped_later, keyspace);
        return;
    }
    id_set_add(&s->dropped, keyspace);
    drop_tables(s, keyspace);
}

static void end_split(struct store *s)
{
    for (u32 i = 0; i < s->dropped_later.count; i++) drop_tables(s, s->dropped_later.ids[i]);
    id_set_done(&s->dropped_later);
    s->holds_companion_rows = false;
}

void store_retire_all(struct store *s)
{
    end_split(s);
    for (u32 i = 0; i < s->keyspace_count; i++) retire(s, s->keyspaces[i]);
    s->keyspace_count = 0;
    id_set_done(&s->dropped);
    extents_done(&s->dropped_ranges);
    life_set_done(&s->lives);
    s->stats.freed += s->unswept.count; /* with the tables */
    life_set_done(&s->unswept);
    /* The rows keep a generation that no list holds: tidy frees them with their tables. */
    generation_done(&s->current);
    s->generation++;
    s->settling_is_retired = true;
    hand_begin(&s->clock);
    resident_restart(s, false);
    fetches_invalidate(&s->fetches);
}

/* ---- the other half of a split ---- */

static struct keyspace *shed_new(struct store *s, const struct keyspace *ks)
{
    struct keyspace *to = keyspace_new(ks->zone, ks->id, ks->by_key, ks->complete, s->slabs, &s->memory);
    list_push(&s->shed, &to->link);
    return to;
}

/* Out of the table goes every range of keys that is not in the extents any more. */
static struct keyspace *shed_keys(struct store *s, struct keyspace *ks)
{
    struct keyspace *to = NULL;
    struct store_extents gone = {0};

    store_extents_add_rest(&gone, ks->id, ks->id);
    for (u32 i = 0; i < s->extents.count; i++) extents_subtract(&gone, s->extents.at[i].range);
    if (ks->zone == ZONE_PAGE) extents_to_pages(&gone);
    for (u32 i = 0; i < gone.count; i++) {
        if (!to) to = shed_new(s, ks);
        runs_move(ks, to, gone.at[i].range.lower, gone.at[i].range.upper);
    }
    extents_done(&gone);
    return to;
}

/* The same of slots. */
static struct keyspace *shed_slots(struct store *s, struct keyspace *ks)
{
    struct keyspace *to = NULL;
    u8 key[HEAD_PREFIX_BYTES];

    for (u32 slot = 0, first = 0; slot <= SLOTS; slot++) {
        bool here = true;
        if (slot < SLOTS) {
            head_key_put(key, ks->id, (u64)slot << HASH48_BITS);
            here = store_has_key(s, str_from(key, sizeof key));
        }
        if (!here) continue;
        if (first < slot) {
            if (!to) to = shed_new(s, ks);
            table_move_slots(ks, to, first, slot - 1);
        }
        first = slot + 1;
    }
    return to;
}

static void shed_keyspace(struct store *s, struct keyspace *ks)
{
    struct keyspace *to = ks->by_key ? shed_keys(s, ks) : shed_slots(s, ks);

    if (!to) return;
    s->clean_rows -= to->clean;
    s->stats.rows_resident -= to->values;
}

static void adopt(struct store *from, struct store *to, struct keyspace *ks)
{
    size_t bytes = table_memory(ks);

    insert_table(to, ks);
    from->memory -= bytes;
    to->memory += bytes;
    ks->memory = &to->memory;
    to->clean_rows += ks->clean;
    to->stats.rows_resident += ks->values;
}

void store_hand_over(struct store *from, struct store *to)
{
    assert(!store_checkpoint_running(from));
    from->last = from->last_pages = NULL;
    fetches_invalidate(&from->fetches);
    lives_sweep(from, UINT32_MAX);
    end_split(from);
    for (u32 i = 0; i < from->keyspace_count && from->is_cut; i++) shed_keyspace(from, from->keyspaces[i]);
    LIST_EACH_SAFE (l, &from->shed) {
        struct keyspace *ks = CONTAINER_OF(l, struct keyspace, link);
        list_remove(l);
        if (to)
            adopt(from, to, ks);
        else
            let_die(from, ks);
    }
}
