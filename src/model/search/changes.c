/* A new version of a document: in the table, in the counts, and among the changes that the next
 * checkpoint writes. */
#include "model/search/indexes_internal.h"

#include "base/mutant.h"

#define ROW_COST 112 /* bytes that a checkpoint needs for a row, beside the document's key */

static void count(struct search_counts *c, const struct search_document *d, u64 by)
{
    if (!d || d->is_deleted) return;
    *(d->is_invalid ? &c->invalid : &c->documents) += by;
    c->expiring += d->expire_us ? by : 0;
    c->stale += d->stale_us ? by : 0;
    c->postings += by * d->postings;
    c->long_ones += search_document_is_long(d) ? by * d->postings : 0;
    c->bytes += by * search_document_bytes(d);
}

static u64 cost_of(const struct search_document *d)
{
    return d ? 2 * search_document_bytes(d) + d->postings * (u64)(ROW_COST + d->key_len) : 0;
}

static void note_change(struct search_indexes *x, struct local_index *l,
                        struct search_document *old, struct search_document *d)
{
    struct search_documents *pairs = &l->changes.pairs;
    u64 cost = cost_of(d);

    if (old && old->change % 2 && old->change < pairs->count && pairs->at[old->change] == old) {
        cost -= cost_of(old); /* modulo 2^64 */
        d->change = old->change;
        pairs->at[d->change] = search_document_ref(d);
        search_document_unref(old);
    } else {
        cost += cost_of(old);
        search_documents_add(pairs, old);
        d->change = pairs->count;
        search_documents_add(pairs, d);
    }
    l->changes.cost += cost;
    x->unwritten += cost;
}

/* For a key that the table lacks. *out is a reference, or NULL. */
static err find_older(const struct local_index *l, str key, struct search_document **out)
{
    *out = search_document_ref(search_table_find(l->frozen, key));
    if (*out || l->table->is_complete || (l->frozen && l->frozen->is_complete)) return OK;
    return stored_get(&l->stored, l->schema, key, out);
}

err indexes_put(struct search_indexes *x, struct local_index *l, struct search_document *d,
                bool is_new)
{
    struct search_document *in_table = search_table_find(l->table, search_document_key(d));
    struct search_document *older = NULL;
    err e = in_table || is_new ? OK : find_older(l, search_document_key(d), &older);
    struct search_document *old = in_table ? in_table : older;

    if (!MUTANT(query_cache_survives_write)) search_cache_clear(&l->cache);
    bool is_changed = !e && (old ? !search_documents_equal(old, d) : !d->is_deleted);
    /* A long document goes into the table even so, where its read_at saves repeated work. */
    if (is_changed || (!e && search_document_is_long(d))) {
        count(&l->stored.counts, old, UINT64_MAX);
        count(&l->stored.counts, d, 1);
        if (l->stored.id) note_change(x, l, old, d);
        search_table_put(l->table, in_table, d);
    }
    search_document_unref(older);
    search_document_unref(d);
    return e;
}
