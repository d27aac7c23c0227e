/* An index takes each changed key as it is in the store now. So it needs to know nothing of
 * commands, and a change that was rolled back does no harm. */
#include "model/search/indexes_internal.h"

#include "model/kv/changed.h"
#include "model/kv/hash.h"
#include "model/kv/state.h"

/* In bytes scanned. */
#define SLICE_WORK     (512 * KIB)
#define SLICE_WORK_MAX (4 * MIB)
#define TEXT_BYTE_COST 128
#define KEY_COST       256
#define GET_COST       2048

#define BUILD_ROWS     64
#define FREED_STEPS    8192
#define KEYS_BYTES_MAX (128 * MIB) /* each stored posting of a document repeats the key */
#define TERMS_BYTES_MAX                                                                            \
    (32 * MIB)                  /* beside two values; a row must fit into a message between nodes */
#define SMALL_BUILD (256 * KIB) /* the cost of changes that need no checkpoint of their own */

struct slice { /* of work */
    struct search_indexes *x;
    struct view view;
    struct doc_meter meter;
    struct search_source source;
    u64 work, work_max;
    bool is_new_key; /* no index has the key that is being followed */
    struct local_index *building;
};

static void begin_slice(struct slice *s, struct search_indexes *x, u64 work_max)
{
    s->x = x;
    s->work = 0;
    s->is_new_key = false;
    s->work_max = work_max;
    s->source.view = &s->view;
    s->source.meter = &s->meter;
    s->source.is_open = false;
    s->source.matches = (struct doc_matches){0};
    view_begin_read(&s->view, x->kv, 0, 0);
}

static bool goes_on(const struct slice *s) { return s->work < s->work_max && !s->view.failed; }

static void check(struct slice *s, err e)
{
    if (e) s->view.failed = e;
}

static err end_slice(struct slice *s)
{
    struct search_indexes *x = s->x;

    search_source_done(&s->source);
    view_end(&s->view);
    if (x->terms.cap > MIB) buf_done(&x->terms);
    if (x->scratch.text.cap > MIB) buf_done(&x->scratch.text);
    indexes_review(x);
    return s->view.failed;
}

/* ---- Pending keys ---- */

bool indexes_have_pending(const struct search_indexes *x)
{
    return x->expanding || kv_has_changed(x->kv);
}

bool indexes_are_behind(const struct search_indexes *x)
{
    for (u32 i = 0; i < x->count; i++)
        if (x->at[i]->is_trimming) return true;
    return indexes_have_pending(x);
}

void indexes_each_pending(const struct search_indexes *x, machine_key_fn fn, void *context)
{
    if (x->expanding) fn(context, buf_str(&x->long_key));
    kv_each_changed(x->kv, fn, context);
}

static bool take_key(struct search_indexes *x, str *key)
{
    size_t before = x->kv->changed.keys.len;

    if (!kv_take_changed(x->kv, key)) return false;
    x->taken += before - x->kv->changed.keys.len;
    return true;
}

void indexes_end_expansion(struct search_indexes *x, struct local_index *l)
{
    if (!l->partial) return;
    search_document_unref(l->partial);
    l->partial = NULL;
    buf_done(&l->expansion.terms);
    x->expanding--;
}

void indexes_forget_pending(struct search_indexes *x)
{
    str key;

    for (u32 i = 0; i < x->count; i++) indexes_end_expansion(x, x->at[i]);
    while (take_key(x, &key)) continue;
}

/* ---- Documents ---- */

/* When a field of the open hash next expires. A due field that is not removed yet hides nothing
 * from the terms, but the hash may have no other. */
static u64 stale_time(struct slice *s)
{
    u64 first_us = 0;

    if (s->source.is_open && (s->source.row.head.flags & HEAD_TIMED))
        check(s, hash_first_end(&s->source.hash, &first_us));
    return first_us;
}

/* Each query reads such a key from the store. */
static struct search_document *unindexed(str key)
{
    return search_document_new(key, STR(""), &(struct search_document){.stale_us = 1});
}

static void put(struct slice *s, struct local_index *l, struct search_document *d)
{
    u64 unwritten = s->x->unwritten;

    if ((u64)d->postings * d->key_len > KEYS_BYTES_MAX ||
        d->terms_len > TERMS_BYTES_MAX + 2 * kv_options(s->x->kv)->value_bytes_max) {
        struct search_document *instead = unindexed(search_document_key(d));
        search_document_unref(d);
        d = instead;
    }
    check(s, indexes_put(s->x, l, d, s->is_new_key));
    s->work += l->table->is_complete ? 0 : GET_COST;
    s->work += (s->x->unwritten - u64_min(unwritten, s->x->unwritten)) / 8;
}

static struct search_document *extract(struct slice *s, const struct local_index *l, str key,
                                       const struct kv_row *row, bool *is_partial)
{
    struct search_indexes *x = s->x;

    s->meter = (struct doc_meter){.limit = SLICE_WORK_MAX + 16 * head_value_bytes(row)};
    search_source_open(&s->source, key, row);
    enum search_membership m = search_extract_briefly(l->schema, &s->source, &x->scratch, &x->terms,
                                                      is_partial);
    struct search_document as = {.read_at = x->taken + x->kv->changed.keys.len,
                                 .is_invalid = m != SEARCH_MEMBER,
                                 .expire_us = row->head.expire_us,
                                 .stale_us = stale_time(s)};
    search_source_close(&s->source);
    x->scratch.is_full = false;
    s->work += s->meter.total;
    *is_partial &= !s->meter.is_stopped;
    if (s->meter.is_stopped) return unindexed(key);
    if (m == SEARCH_FILTERED && !as.stale_us) return search_document_deleted(key);
    return search_document_new(key, buf_str(&x->terms), &as);
}

static void follow_row(struct slice *s, struct local_index *l, str key, const struct kv_row *row)
{
    struct search_indexes *x = s->x;
    bool is_partial;

    if (l->stored.counts.long_ones) {
        const struct search_document *known = search_table_find(l->table, key);
        if (known && known->read_at > x->taken) return; /* the last note absorbs later changes */
    }
    struct search_document *d = extract(s, l, key, row, &is_partial);
    if (!is_partial) {
        put(s, l, d);
        return;
    }
    l->partial = d;
    l->expansion = (struct search_expansion){.rest = search_document_terms(d)};
    x->expanding++;
    buf_clear(&x->long_key);
    buf_append_str(&x->long_key, key);
}

static void follow_key(struct slice *s, str key)
{
    struct kv_row row;
    bool is_known = false, found = false;

    s->work += KEY_COST;
    for (u32 i = 0; i < s->x->count && !s->view.failed; i++) {
        struct local_index *l = s->x->at[i];
        if (!l->table || !search_has_prefix_of(l->schema, key)) continue;
        if (!is_known) found = view_find_any(&s->view, 0, key, &row);
        is_known = true;
        if (found && search_source_fits(l->schema, &row))
            follow_row(s, l, key, &row);
        else
            put(s, l, search_document_deleted(key));
    }
}

/* If the key changes meanwhile, it is in the queue again. */
static void expand(struct slice *s, struct local_index *l)
{
    if (!search_expand(l->schema, &l->expansion, &s->x->scratch, &s->work, s->work_max)) return;
    put(s, l,
        search_document_new(buf_str(&s->x->long_key), buf_str(&l->expansion.terms), l->partial));
    indexes_end_expansion(s->x, l);
}

static void follow(struct slice *s)
{
    struct search_indexes *x = s->x;
    str key;

    if (kv_take_all_changed(x->kv)) indexes_rebuild_all(x);
    while (goes_on(s) && !x->owner.is_full) {
        for (u32 i = 0; x->expanding && i < x->count; i++)
            if (x->at[i]->partial) expand(s, x->at[i]);
        bool is_new = kv_next_change_is_new(x->kv);
        if (x->expanding || !take_key(x, &key)) break;
        s->is_new_key = is_new;
        follow_key(s, key);
        s->is_new_key = false;
    }
    atomic_fetch_add(&x->budget->work, s->work);
}

err search_indexes_follow(struct search_indexes *x, size_t entry_bytes)
{
    struct slice s;

    if (!indexes_have_pending(x)) return OK;
    begin_slice(&s, x, u64_min(SLICE_WORK + TEXT_BYTE_COST * entry_bytes, SLICE_WORK_MAX));
    follow(&s);
    return end_slice(&s);
}

/* ---- The build: changes are followed meanwhile, so a key may be put twice ---- */

static bool visit_row(void *context, str key, str value)
{
    struct slice *s = context;
    struct kv_row row;

    s->work += KEY_COST;
    if (!search_has_prefix_of(s->building->schema, key)) return true;
    if (!head_decode(value, &row)) s->view.failed = ERR_CORRUPT;
    if (s->view.failed || !search_source_fits(s->building->schema, &row)) return !s->view.failed;
    /* A scan cannot read pages, nor stop within a piece of a range-partitioned keyspace. */
    bool is_deferred = row.head.flags & HEAD_PAGES || s->work > SLICE_WORK_MAX;
    struct search_document *d = is_deferred ? NULL
                                            : extract(s, s->building, key, &row, &is_deferred);
    if (is_deferred) {
        search_document_unref(d);
        kv_note_changed(s->x->kv, 0, key);
    } else {
        put(s, s->building, d);
    }
    return !s->view.failed;
}

static void build(struct slice *s, struct local_index *l)
{
    s->building = l;
    s->work += GET_COST;
    check(s, kv_scan_db(s->x->kv, 0, l->cursor, BUILD_ROWS, visit_row, s, &l->cursor));
    if (l->cursor || s->view.failed) return;
    indexes_set_state(s->x, l, INDEX_COMPLETE);
    s->x->is_due |= l->changes.cost > SMALL_BUILD || l->residence == SPILLED;
}

/* ---- Trimming and loading: walks over the stored documents ---- */

static void sweep(struct slice *s, struct local_index *l)
{
    struct search_documents batch = {0};

    s->work += SLICE_WORK;
    check(s, stored_next_documents(&l->stored, l->schema, &l->sweep, &batch));
    for (u32 i = 0; i < batch.count && !s->view.failed; i++) {
        str key = search_document_key(batch.at[i]);
        if (l->is_trimming && !kv_has_key(s->x->kv, key)) put(s, l, search_document_deleted(key));
        if (!l->is_trimming && !search_table_find(l->table, key))
            search_table_put(l->table, NULL, batch.at[i]);
    }
    search_documents_done(&batch);
    if (l->sweep.len || s->view.failed) return;
    if (!l->is_trimming) {
        l->table->is_complete = true;
        l->residence = RESIDENT;
    }
    l->is_trimming = false;
}

/* ---- Work in the background ---- */

static bool may_sweep(const struct search_indexes *x, const struct local_index *l)
{
    if (!l->is_trimming) return l->residence == LOADING;
    return !x->has_much_to_write && !x->split.is_unwritten && !x->checkpoint.has_split;
}

/* Beside a held query, a checkpoint could add keys that the query expects from the donor. */
static bool may_build(const struct search_indexes *x, const struct local_index *l,
                      bool has_held_query)
{
    return l->state == INDEX_BUILDING && !x->has_much_to_write && !(l->pin && has_held_query) &&
           !(l->residence == SPILLED && x->owner.lacks_space);
}

err search_indexes_work(struct search_indexes *x, bool has_held_query, bool *more)
{
    struct slice s;

    if (x->garbage_count) *more |= indexes_free_garbage(x, FREED_STEPS);
    indexes_review(x);
    bool has_work = indexes_have_pending(x) && !x->owner.is_full;
    for (u32 i = 0; i < x->count; i++)
        has_work |= may_sweep(x, x->at[i]) || may_build(x, x->at[i], has_held_query);
    x->owner.is_idle = !x->count && !x->garbage_count && !x->has_rows && !x->owner.awaits_space;
    if (LIKELY(!has_work)) return OK;
    begin_slice(&s, x, SLICE_WORK);
    follow(&s);
    for (u32 i = 0; i < x->count; i++) {
        struct local_index *l = x->at[i];
        while (goes_on(&s) && !indexes_have_pending(x) && may_build(x, l, has_held_query))
            build(&s, l);
        if (goes_on(&s) && may_sweep(x, l)) sweep(&s, l);
    }
    *more = true;
    return end_slice(&s);
}
