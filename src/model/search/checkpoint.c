/* Indexes in checkpoints. A checkpoint writes the changed documents, their postings and the manifest
 * together with the keys, so a start finds each index right about all keys but the pending ones. */
#include "model/search/indexes_internal.h"

#include "base/mutant.h"
#include "model/kv/changed.h"
#include "model/kv/state.h"
#include "model/search/manifest.h"

#define PENDING_BYTES_MAX (16 * MIB) /* a row must fit into a message between nodes */

static void append_key(void *keys, str key)
{
    buf_append_u32(keys, (u32)key.len);
    buf_append_str(keys, key);
}

static void note_own_keys(struct search_indexes *x, str keys)
{
    for (struct reader r = reader_of(keys); x->count && reader_left(&r);) {
        str key = reader_str(&r, reader_u32(&r));
        if (kv_has_key(x->kv, key)) kv_note_changed(x->kv, 0, key);
    }
}

/* ---- Writing ---- */

static void put_manifests(struct search_indexes *x, struct derived_batch *b)
{
    struct buf row = {0}, pending = {0};

    buf_append_str(&pending, buf_str(&x->split.pending));
    if (!MUTANT(index_forgets_pending_keys)) indexes_each_pending(x, append_key, &pending);
    bool fits = pending.len <= PENDING_BYTES_MAX; /* otherwise a reader builds the indexes again */
    manifest_encode(&(struct manifest){.applied_ver = x->kv->applied_ver,
                                       .generation = fits ? x->kv->generation : UINT64_MAX,
                                       .last_id = x->last_id,
                                       .pending = fits ? buf_str(&pending) : STR("")},
                    &row);
    for (u32 i = 0; i < x->count; i++) {
        const struct local_index *l = x->at[i];
        struct manifest_index index = {.definition = l->schema->definition,
                                       .id = l->stored.id,
                                       .epoch = l->epoch,
                                       .cursor = l->cursor,
                                       .is_complete = l->state == INDEX_COMPLETE,
                                       .is_trimming = l->is_trimming,
                                       .has_childs_keys = l->has_childs_keys,
                                       .counts = l->stored.counts};
        manifest_append_index(&index, &row);
    }
    derived_put(b, STR(""), buf_str(&row));
    if (x->split.is_unwritten) {
        buf_clear(&row);
        manifest_encode(&(struct manifest){.applied_ver = x->split.applied_ver,
                                           .generation = x->kv->generation,
                                           .parent = derived_source_of(x->kv->store).part},
                        &row);
        derived_put_for_child(b, buf_str(&row));
    }
    buf_done(&row);
    buf_done(&pending);
}

static void freeze_changes(struct search_indexes *x)
{
    x->checkpoint.changes = mem_zalloc_array(x->count, sizeof *x->checkpoint.changes);
    x->checkpoint.count = x->count;
    x->checkpoint.cost = x->unwritten;
    x->unwritten = 0;
    for (u32 i = 0; i < x->count; i++) {
        struct local_index *l = x->at[i];
        l->changes.id = l->stored.id;
        x->checkpoint.changes[i] = l->changes;
        l->changes = (struct index_changes){0};
        l->has_childs_keys = false;
        x->checkpoint.has_build |= l->state == INDEX_BUILDING;
        if (l->residence != SPILLED) continue;
        l->frozen = l->table;
        l->table = search_table_new(false);
    }
}

static void forget_plans(struct search_indexes *x)
{
    x->is_due = x->drops_all = x->split.is_unwritten = false;
    buf_done(&x->dropped);
    buf_done(&x->split.pending);
}

static bool on_freeze(struct derived_owner *o, struct derived_batch *b)
{
    struct search_indexes *x = CONTAINER_OF(o, struct search_indexes, owner);
    bool writes = x->stores && x->count;

    if (kv_take_all_changed(x->kv)) indexes_rebuild_all(x);
    if (x->drops_all || (x->has_rows && !writes))
        derived_drop(b, STR(""));
    else
        for (struct reader r = reader_of(buf_str(&x->dropped)); reader_left(&r);)
            stored_drop(b, reader_u32(&r));
    if (writes) {
        put_manifests(x, b);
        freeze_changes(x);
    }
    x->checkpoints++;
    x->checkpoint.is_running = true;
    x->checkpoint.has_rows = writes;
    x->checkpoint.is_behind = writes && indexes_are_behind(x);
    x->checkpoint.has_split = x->split.is_unwritten;
    x->has_rows |= writes;
    forget_plans(x);
    indexes_review_changes(x);
    return writes;
}

static void on_write(const struct derived_owner *o, struct derived_batch *b)
{
    const struct search_indexes *x = CONTAINER_OF(o, const struct search_indexes, owner);
    struct buf scratch = {0};

    for (u32 i = 0; i < x->checkpoint.count; i++) {
        const struct index_changes *c = &x->checkpoint.changes[i];
        for (u32 at = 0; at < c->pairs.count; at += 2)
            stored_write(b, c->id, c->pairs.at[at], c->pairs.at[at + 1], &scratch);
    }
    buf_done(&scratch);
}

static void end_checkpoint(struct search_indexes *x)
{
    for (u32 i = 0; i < x->checkpoint.count; i++)
        indexes_discard(x, NULL, &x->checkpoint.changes[i].pairs);
    for (u32 i = 0; i < x->count; i++) indexes_discard(x, &x->at[i]->frozen, NULL);
    mem_free(x->checkpoint.changes);
    memset(&x->checkpoint, 0, sizeof x->checkpoint);
}

/* On a full disk, the indexes give their space to the keys. */
static void on_done(struct derived_owner *o, bool is_written)
{
    struct search_indexes *x = CONTAINER_OF(o, struct search_indexes, owner);

    if (is_written) {
        x->has_rows = x->checkpoint.has_rows;
        o->is_behind = x->checkpoint.is_behind;
        if (x->has_rows && !x->checkpoint.has_build && !o->is_behind) x->tried_space = 0;
    } else if (x->has_rows) {
        bool was_storing = x->stores;
        x->stores = false;
        x->is_due = o->awaits_space = true;
        if (was_storing) indexes_rebuild_all(x);
    }
    end_checkpoint(x);
    indexes_review_changes(x);
}

void indexes_attach(struct search_indexes *x)
{
    x->owner = (struct derived_owner){.freeze = on_freeze, .write = on_write, .done = on_done};
    store_set_derived(x->kv->store, &x->owner);
}

void indexes_detach(struct search_indexes *x)
{
    store_set_derived(x->kv->store, NULL);
    end_checkpoint(x);
    forget_plans(x);
}

/* ---- Reading ---- */

/* NULL: the node's map has dropped the index. */
static struct local_index *index_for(struct search_indexes *x, const struct manifest_index *index)
{
    struct local_index *l = indexes_find(x, index->definition);

    return l || index->epoch <= x->epoch ? l : indexes_add(x, index->definition, index->epoch);
}

static bool describes(const struct manifest *m, const struct kv *kv)
{
    return m->applied_ver == kv->applied_ver && m->generation == kv->generation;
}

struct donor {
    struct donor_pin *pin;
    struct buf row;
    struct manifest manifest;
};

/* Without a donor, queries scan. So an error is left to the replica that owns the rows. */
static bool open_donor(struct search_indexes *x, u64 part, struct donor *d)
{
    struct donor_pin pin = {1, derived_pin(x->kv->store, part)};
    bool found = false;

    *d = (struct donor){.pin = mem_copy_of(&pin, sizeof pin)};
    return !derived_get(&pin.source, STR(""), &d->row, &found) && found &&
           manifest_decode(buf_str(&d->row), &d->manifest);
}

static void close_donor(struct donor *d)
{
    donor_pin_unref(d->pin);
    buf_done(&d->row);
}

static void borrow(struct local_index *l, const struct donor *d, const struct manifest_index *index)
{
    donor_pin_unref(l->pin);
    l->pin = d->pin;
    l->pin->refs++;
    l->donor = (struct stored_index){d->pin->source, index->id, index->counts};
}

static void inherit_from_parent(struct search_indexes *x, u64 parent)
{
    struct manifest_index index;
    struct donor d;

    if (open_donor(x, parent, &d) && d.manifest.generation == x->kv->generation) {
        while (manifest_next_index(&d.manifest, &index)) {
            struct local_index *l = index.has_childs_keys ? index_for(x, &index) : NULL;
            if (l) borrow(l, &d, &index);
        }
        note_own_keys(x, d.manifest.pending);
    }
    close_donor(&d);
}

static void restore(struct search_indexes *x, const struct manifest_index *index)
{
    struct local_index *l = index_for(x, index);

    if (!l) {
        buf_append_u32(&x->dropped, index->id);
        return;
    }
    indexes_set_state(x, l, index->is_complete ? INDEX_COMPLETE : INDEX_BUILDING);
    l->stored.id = index->id;
    l->stored.counts = index->counts;
    l->cursor = index->cursor;
    l->is_trimming = index->is_trimming;
    l->table->is_complete = false;
    l->residence = SPILLED;
}

err search_indexes_load(struct search_indexes *x)
{
    struct derived_source own = derived_source_of(x->kv->store);
    struct manifest m = {0};
    struct manifest_index index;
    struct buf row = {0};
    bool found = false;

    err e = derived_get(&own, STR(""), &row, &found);
    bool is_usable = found && manifest_decode(buf_str(&row), &m) && describes(&m, x->kv);
    x->may_store |= found;
    x->stores = x->may_store;
    x->owner.awaits_space = x->owner.is_idle = false;
    x->last_id = (u32)u64_max(x->last_id, m.last_id);
    (void)kv_take_all_changed(x->kv);
    indexes_rebuild_all(x);
    forget_plans(x);
    x->has_rows = found;
    x->drops_all = found && !is_usable;
    if (is_usable) {
        while (manifest_next_index(&m, &index)) restore(x, &index);
        note_own_keys(x, m.pending);
        if (m.parent) inherit_from_parent(x, m.parent);
    }
    x->owner.is_behind = x->drops_all || x->dropped.len || indexes_are_behind(x);
    indexes_review_changes(x);
    buf_done(&row);
    return e;
}

/* ---- Splits and merges ---- */

void search_indexes_split(struct search_indexes *x)
{
    if (MUTANT(index_keeps_keys_after_split)) return;
    if (!x->stores) kv_note_all_changed(x->kv);
    if (!x->stores || !x->count) return;
    x->split.is_unwritten = true;
    x->split.applied_ver = x->kv->applied_ver;
    indexes_each_pending(x, append_key, &x->split.pending);
    indexes_forget_pending(x);
    note_own_keys(x, buf_str(&x->split.pending));
    for (u32 i = 0; i < x->count; i++) {
        struct local_index *l = x->at[i];
        search_cache_clear(&l->cache);
        buf_clear(&l->sweep);
        l->is_trimming = true;
        l->has_childs_keys = l->state == INDEX_COMPLETE;
        if (l->residence == LOADING) l->residence = SPILLED;
    }
}

static bool find_complete(struct manifest m, str definition, struct manifest_index *out)
{
    while (manifest_next_index(&m, out))
        if (str_equal(out->definition, definition)) return out->is_complete;
    return false;
}

/* The record of a trimmed key would hide the donor's document. */
static void note_trimmed_keys(struct search_indexes *x, const struct search_table *table,
                              const struct kv *right)
{
    for (u32 i = 0; i < table->slot_count; i++) {
        const struct search_document *d = table->slots[i].document;
        if (d && d->is_deleted && kv_has_key(right, search_document_key(d)))
            kv_note_changed(x->kv, 0, search_document_key(d));
    }
}

/* The keys that an index has yet to trim may have changed in the other partition. */
void search_indexes_merge(struct search_indexes *x, const struct kv *right)
{
    struct manifest_index index;
    struct donor d;

    if (!x->stores) kv_note_all_changed(x->kv);
    if (!x->stores || !x->count) return;
    bool is_usable = open_donor(x, derived_source_of(right->store).part, &d) &&
                     describes(&d.manifest, right);
    for (u32 i = 0; i < x->count; i++) {
        struct local_index *l = x->at[i];
        if (l->is_trimming) indexes_reset(x, l, INDEX_BUILDING);
        bool was_complete = l->state == INDEX_COMPLETE;
        indexes_set_state(x, l, INDEX_BUILDING);
        note_trimmed_keys(x, l->table, right);
        if (was_complete && is_usable && find_complete(d.manifest, l->schema->definition, &index))
            borrow(l, &d, &index);
    }
    if (is_usable) note_own_keys(x, d.manifest.pending);
    close_donor(&d);
}
