/* The documents of one index in one partition, in memory: each key's terms, and a counted B+ tree
 * of postings. Counts by rank let a query choose its most selective condition.
 *
 *   posting   field:u8 | kind:u8 | the term, at most 48 bytes | 0 | document number:u32be */
#pragma once

#include "base/hash_table.h"
#include "model/kv/tree.h"
#include "model/search/query.h"

/* Immutable but for the first three members, so a query can hold one while its key changes. */
struct search_document {
    struct hash_link link;
    u32 refs, seen_by;
    u32 number, key_len, terms_len;
    bool is_invalid; /* SEARCH_INVALID: it is only counted */
    u64 expire_us;   /* of the key; 0: never */
    /* From this time on the terms may be wrong, and a query reads the key from the store. 0: never. */
    u64 stale_us;
    u8 bytes[];
};

static inline str search_document_key(const struct search_document *d)
{
    return str_from(d->bytes, d->key_len);
}
static inline str search_document_terms(const struct search_document *d)
{
    return str_from(d->bytes + d->key_len, d->terms_len);
}
void search_document_unref(struct search_document *d);

struct search_index;

struct search_index *search_index_new(void);
void search_index_free(struct search_index *x); /* NULL is accepted */

/* Of `as`, is_invalid, expire_us and stale_us count. */
void search_index_put(struct search_index *x, str key, str terms, const struct search_document *as);
void search_index_remove(struct search_index *x, str key);

struct search_index_stats {
    u64 documents, invalid, postings, bytes;
};
struct search_index_stats search_index_stats(const struct search_index *x);

/* The earliest stale_us after this time; UINT64_MAX: there is none. */
u64 search_index_next_stale(struct search_index *x, u64 now_us);

struct search_candidates { /* each holds a reference; zero is empty */
    struct search_document **at;
    u32 count, cap;
};
void search_candidates_done(struct search_candidates *c);

/* Each document that may match, or is stale at now_us, once. The index must not change, nor another
 * query begin on it, while the meter lets others work. */
void search_index_candidates(struct search_index *x, const struct search_schema *s,
                             const struct search_query *q, u64 now_us, struct doc_meter *meter,
                             struct search_candidates *out);
