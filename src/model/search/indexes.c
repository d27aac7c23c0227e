/* See indexes.h and indexes_internal.h. */
#include "model/search/indexes_internal.h"

#include "model/kv/changed.h"
#include "model/kv/state.h"

#define REPORT_BYTES (16 * KIB) /* the budget hears of changes of this size */
/* Each query evaluates all long documents of a table. */
#define LONG_POSTINGS_MAX 65536
/* Of a node. Larger checkpoints would delay those of other partitions for seconds. */
#define UNWRITTEN_MAX (512 * MIB)

/* ---- Freeing ---- */

void indexes_discard(struct search_indexes *x, struct search_table **table,
                     struct search_documents *documents)
{
    struct index_garbage g = {0};

    if (table) {
        g.table = *table;
        *table = NULL;
    }
    if (documents) {
        g.documents = *documents;
        *documents = (struct search_documents){0};
    }
    if (!g.table && !g.documents.at) return;
    x->garbage = mem_grow(x->garbage, x->garbage_count, &x->garbage_cap, sizeof *x->garbage);
    x->garbage[x->garbage_count++] = g;
}

bool indexes_free_garbage(struct search_indexes *x, u64 steps)
{
    for (u32 i = x->garbage_count; i--;) {
        struct index_garbage *g = &x->garbage[i];
        if (g->table && g->table->readers) continue;
        for (; g->documents.count && steps; steps--)
            search_document_unref(g->documents.at[--g->documents.count]);
        if (!steps || (g->table && !search_table_free_some(g->table, steps))) return true;
        search_documents_done(&g->documents);
        mem_remove(x->garbage, i, &x->garbage_count, sizeof *x->garbage);
        return x->garbage_count > 0;
    }
    return false;
}

void donor_pin_unref(struct donor_pin *pin)
{
    if (!pin || --pin->refs) return;
    derived_unpin(&pin->source);
    mem_free(pin);
}

void local_index_unref(struct local_index *l)
{
    if (--l->refs) return;
    search_cache_clear(&l->cache);
    search_schema_unref(l->schema);
    mem_free(l);
}

/* ---- States ---- */

static void report(struct search_indexes *x, struct local_index *l, u64 bytes)
{
    atomic_fetch_add(&x->budget->bytes, bytes - l->reported); /* modulo 2^64 */
    l->reported = bytes;
}

static void count_state(struct search_indexes *x, enum local_state state, u64 by)
{
    if (state == INDEX_BUILDING) atomic_fetch_add(&x->budget->building, by);
    if (state == INDEX_OVER_LIMIT) atomic_fetch_add(&x->budget->over_limit, by);
}

void indexes_set_state(struct search_indexes *x, struct local_index *l, enum local_state state)
{
    count_state(x, l->state, UINT64_MAX);
    count_state(x, state, 1);
    l->state = state;
    l->cursor = 0;
    donor_pin_unref(l->pin);
    l->pin = NULL;
    search_cache_clear(&l->cache);
}

void indexes_reset(struct search_indexes *x, struct local_index *l, enum local_state state)
{
    bool is_kept = state == INDEX_BUILDING;

    if (l->stored.id && x->has_rows) buf_append_u32(&x->dropped, l->stored.id);
    indexes_end_expansion(x, l);
    indexes_discard(x, &l->table, &l->changes.pairs);
    indexes_discard(x, &l->frozen, NULL);
    x->unwritten -= l->changes.cost;
    l->changes.cost = 0;
    report(x, l, 0);
    buf_done(&l->sweep);
    l->is_trimming = l->has_childs_keys = false;
    l->residence = RESIDENT;
    l->table = is_kept ? search_table_new(true) : NULL;
    l->stored.id = is_kept && x->stores ? ++x->last_id : 0;
    l->stored.counts = (struct search_counts){0};
    indexes_set_state(x, l, state);
}

void indexes_rebuild_all(struct search_indexes *x)
{
    for (u32 i = 0; i < x->count; i++) indexes_reset(x, x->at[i], INDEX_BUILDING);
}

/* ---- Memory ---- */

u64 local_index_bytes(const struct local_index *l)
{
    return search_table_bytes(l->table) + search_table_bytes(l->frozen) + l->cache.bytes;
}

u64 search_indexes_bytes(const struct search_indexes *x)
{
    u64 bytes = 0;

    for (u32 i = 0; x && i < x->count; i++) bytes += local_index_bytes(x->at[i]);
    return bytes;
}

/* A high estimate, so that a loaded index has room to grow. */
static u64 bytes_if_loaded(const struct search_counts *c)
{
    return 2 * c->bytes + 32 * c->postings;
}

/* The last quarter of the budget is for the tables of spilled indexes. */
static bool has_room(const struct search_budget *b, u64 bytes)
{
    return b->bytes + bytes <= b->bytes_max / 4 * 3;
}

/* The index leaves memory. Queries then read it from the store, or scan. */
static void evict(struct search_indexes *x, struct local_index *l)
{
    if (l->stored.id) {
        l->residence = SPILLED;
        x->is_due = true;
        return;
    }
    atomic_fetch_add(&x->budget->discarded, 1);
    l->failed_bytes = local_index_bytes(l);
    l->failed_keys = kv_key_count(x->kv);
    indexes_reset(x, l, INDEX_OVER_LIMIT);
}

void search_indexes_set_share(struct search_indexes *x, u64 bytes) { x->share = bytes; }

/* A quarter more gives the others time to give way. */
static bool may_overdraw(const struct search_indexes *x)
{
    return x->share == UINT64_MAX && x->budget->bytes / 5 * 4 <= x->budget->bytes_max;
}

static void keep_share(struct search_indexes *x)
{
    struct local_index *largest = NULL;
    u64 bytes = 0;

    if (x->stores ? has_room(x->budget, 0) : x->budget->bytes <= x->budget->bytes_max) return;
    for (u32 i = 0; i < x->count; i++) {
        struct local_index *l = x->at[i];
        if (l->residence == SPILLED) continue;
        bytes += l->reported;
        if (!largest || l->reported > largest->reported) largest = l;
    }
    if (bytes > x->share) evict(x, largest);
}

static void review_stored(struct search_indexes *x, struct local_index *l, bool has_grown)
{
    const struct search_counts *counts = &l->stored.counts;

    if (l->residence != SPILLED) {
        if (counts->long_ones > LONG_POSTINGS_MAX || (has_grown && !has_room(x->budget, 0)))
            evict(x, l);
    } else if (l->state == INDEX_COMPLETE && !l->is_trimming && !l->frozen &&
               !l->table->is_complete && counts->long_ones <= LONG_POSTINGS_MAX / 2 &&
               has_room(x->budget, bytes_if_loaded(counts))) {
        l->residence = LOADING;
        buf_clear(&l->sweep);
        report(x, l, bytes_if_loaded(counts));
    }
}

/* Another attempt needs clearly more room, or clearly fewer keys. */
static bool may_fit_now(const struct search_indexes *x, const struct local_index *l)
{
    return kv_key_count(x->kv) < l->failed_keys - l->failed_keys / 4 ||
           x->budget->bytes + 2 * l->failed_bytes < x->budget->bytes_max;
}

static void review_memory(struct search_indexes *x, struct local_index *l)
{
    u64 bytes = local_index_bytes(l);

    if (l->residence == LOADING) bytes = u64_max(bytes, l->reported);
    bool has_grown = bytes > l->reported + REPORT_BYTES;
    if (has_grown || bytes + REPORT_BYTES < l->reported) report(x, l, bytes);
    has_grown = has_grown && !may_overdraw(x);
    if (l->stored.id) {
        review_stored(x, l, has_grown);
    } else if (l->state == INDEX_OVER_LIMIT) {
        if (may_fit_now(x, l)) indexes_reset(x, l, INDEX_BUILDING);
    } else if (has_grown && x->budget->bytes > x->budget->bytes_max) {
        evict(x, l);
    }
}

/* The node's total concerns only replicas that have a noticeable share of that total. */
void indexes_review_changes(struct search_indexes *x)
{
    u64 own = x->unwritten + x->checkpoint.cost;
    u64 most = u64_min(x->budget->bytes_max, UNWRITTEN_MAX);

    if (own < x->reported || own > x->reported + REPORT_BYTES) {
        atomic_fetch_add(&x->budget->unwritten, own - x->reported); /* modulo 2^64 */
        x->reported = own;
    }
    u64 all = x->unwritten > most / 256 ? x->budget->unwritten : 0;
    bool is_current = x->owner.is_behind && !x->checkpoint.is_running && !indexes_are_behind(x);
    x->has_much_to_write = x->unwritten > most / 4 || all > most / 2;
    x->owner.is_full = all > most;
    x->owner.wants_checkpoint = x->has_much_to_write || x->is_due || x->dropped.len || is_current;
}

/* Each failed attempt makes the node refuse writes, so the next attempt needs clearly more space. */
static bool has_disk_space(const struct search_indexes *x)
{
    return !x->owner.lacks_space && x->owner.free_bytes >= x->tried_space + x->tried_space / 2;
}

void indexes_review(struct search_indexes *x)
{
    if (UNLIKELY(x->may_store && !x->stores && !x->has_rows && has_disk_space(x))) {
        x->tried_space = x->owner.free_bytes;
        x->owner.awaits_space = false;
        x->stores = true;
        indexes_rebuild_all(x);
    }
    for (u32 i = 0; i < x->count; i++) review_memory(x, x->at[i]);
    if (x->share) keep_share(x);
    indexes_review_changes(x);
}

/* ---- Definitions ---- */

struct local_index *indexes_find(const struct search_indexes *x, str definition)
{
    for (u32 i = 0; x && i < x->count; i++)
        if (str_equal(x->at[i]->schema->definition, definition)) return x->at[i];
    return NULL;
}

/* A definition that a newer program wrote may not parse here; queries then say why. */
struct local_index *indexes_add(struct search_indexes *x, str definition, u64 epoch)
{
    struct problem error = {0};
    struct search_schema *schema = search_schema_new(definition, &error);

    if (!schema) return NULL;
    struct local_index *l = mem_alloc(sizeof *l);
    *l = (struct local_index){.refs = 1,
                              .state = INDEX_DROPPED,
                              .schema = schema,
                              .epoch = epoch,
                              .stored.source = derived_source_of(x->kv->store)};
    search_cache_init(&l->cache);
    indexes_reset(x, l, INDEX_BUILDING);
    x->at = mem_grow((void *)x->at, x->count, &x->cap, sizeof *x->at);
    x->at[x->count++] = l;
    x->owner.is_idle = false;
    kv_track_changes(x->kv, true);
    return l;
}

static void drop(struct search_indexes *x, u32 at)
{
    indexes_reset(x, x->at[at], INDEX_DROPPED);
    x->tried_space = 0;
    local_index_unref(x->at[at]);
    mem_remove((void *)x->at, at, &x->count, sizeof *x->at);
    kv_track_changes(x->kv, x->count > 0);
}

/* After a start, the node's map may be older than a stored index. */
void search_indexes_define(struct search_indexes *x, const struct search_definitions *d)
{
    x->epoch = d->epoch;
    x->may_store |= d->may_store;
    for (u32 i = x->count; i--;) {
        bool is_wanted = x->at[i]->epoch > d->epoch;
        for (u32 n = 0; n < d->count; n++)
            is_wanted |= str_equal(d->texts[n], x->at[i]->schema->definition);
        if (!is_wanted) drop(x, i);
    }
    for (u32 n = 0; n < d->count; n++)
        if (!indexes_find(x, d->texts[n])) (void)indexes_add(x, d->texts[n], d->epoch);
}

enum local_state search_indexes_state(const struct search_indexes *x, str definition)
{
    const struct local_index *l = indexes_find(x, definition);

    return l ? l->state : INDEX_DROPPED;
}

struct search_indexes *search_indexes_new(struct kv *kv, struct search_budget *budget)
{
    struct search_indexes *x = mem_zalloc(sizeof *x);

    x->kv = kv;
    x->budget = budget;
    indexes_attach(x);
    return x;
}

void search_indexes_free(struct search_indexes *x)
{
    if (!x) return;
    while (x->count) drop(x, x->count - 1);
    indexes_detach(x);
    while (indexes_free_garbage(x, UINT64_MAX)) continue;
    atomic_fetch_sub(&x->budget->unwritten, x->reported);
    mem_free(x->garbage);
    mem_free((void *)x->at);
    buf_done(&x->long_key);
    buf_done(&x->terms);
    search_scratch_done(&x->scratch);
    mem_free(x);
}
