/* The documents and postings of one index, as derived rows of the store: docs/formats/indexes.md. */
#pragma once

#include "model/search/document.h"
#include "model/search/query.h"
#include "storage/store/derived.h"

struct search_counts {       /* of all documents of an index, also the unwritten ones */
    u64 documents, invalid;  /* `documents` excludes the invalid */
    u64 expiring, stale;     /* with expire_us, and with stale_us */
    u64 postings, long_ones; /* with repetitions; and those of long documents */
    u64 bytes;               /* that the documents take in memory */
};

struct stored_index {
    struct derived_source source;
    u32 id; /* 0: the index is not stored */
    struct search_counts counts;
};

/* `old` is the stored version, or NULL. Runs on any thread. */
void stored_write(struct derived_batch *b, u32 id, const struct search_document *old,
                  const struct search_document *new, struct buf *scratch);
void stored_drop(struct derived_batch *b, u32 id);

/* *out is a new document, or NULL. */
MUST_USE err stored_get(const struct stored_index *x, const struct search_schema *s, str key,
                        struct search_document **out);
/* Adds the next documents in key order. *cursor is empty at the start, and again at the end. */
MUST_USE err stored_next_documents(const struct stored_index *x, const struct search_schema *s,
                                   struct buf *cursor, struct search_documents *out);

/* ---- stored_search.c ---- */

struct stored_search {
    struct stored_index index;
    const struct search_schema *schema;
    const struct search_query *query;
    u64 now_us;
    struct doc_meter *meter;
    /* Otherwise a candidate may have only the terms that decide whether it matches. */
    bool needs_all_terms;
    bool (*skips)(void *context, str key);
    bool (*take)(void *context, const struct search_document *d); /* false ends the search */
    void *context;
};

/* Gives each document that may match, or is stale at now_us, once. Checkpoints may meanwhile change
 * the keys that the caller skips. The documents of an unbounded query come in key order. */
MUST_USE err stored_search(const struct stored_search *call);

/* ---- Between stored.c and stored_search.c ---- */

enum posting_flags {
    POSTING_IS_PLAIN = BIT(0), /* the term is whole, and the document is valid and never expires */
    POSTING_IS_ALONE = BIT(1), /* the document has no other posting in this field */
};

struct posting_prefix { /* of the keys of a term's postings */
    u8 bytes[4 + 1 + 2 + 2 * POSTING_TERM_MAX + 2];
    u8 len;
};

/* Unless `is_whole`, the prefix is also that of longer terms. */
struct posting_prefix posting_prefix_of(u32 id, const struct search_term *t, bool is_whole);
static inline str posting_prefix_str(const struct posting_prefix *p)
{
    return str_from(p->bytes, p->len);
}

struct stored_posting {
    str prefix, key;
    u8 flags;
    u8 term[3 + POSTING_TERM_MAX]; /* as in terms.h */
};

/* Both check their input. False or NULL: the row is malformed. */
bool stored_decode_posting(const struct search_schema *s, str key, str value,
                           struct stored_posting *out);
struct search_document *stored_decode_document(const struct search_schema *s, str key, str value);
