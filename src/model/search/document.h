/* One version of a key, in an index. */
#pragma once

#include "base/hash_table.h"
#include "model/search/terms.h"

#define POSTING_TERM_MAX 48 /* a posting has only the first bytes of a longer term */
/* Postings outside the schema's fields. */
#define FIELD_IS_LONG  (UINT8_MAX - 1) /* only in memory, with an empty term */
#define FIELD_STALE_AT UINT8_MAX       /* the term is the document's stale_us, as u64be */

struct search_document {
    struct hash_link link;
    u32 refs, seen_by;
    u32 number;  /* in its table */
    u32 change;  /* the place among the index's unwritten changes, if any */
    u64 read_at; /* notes of changes before this place of the queue are included */

    /* The rest is immutable, so a query or a worker can hold a document while its key changes. */
    u32 key_len, terms_len, postings;
    bool is_invalid; /* SEARCH_INVALID: matches only a request with a cursor */
    bool is_deleted; /* hides a stored version */
    u64 expire_us;   /* of the key; 0: never */
    /* From this time on the terms may be wrong, and a query reads the key from the store. 0: never. */
    u64 stale_us;
    u8 bytes[];
};

/* Takes the flags and the times of `as`. The caller has the only reference. */
struct search_document *search_document_new(str key, str terms, const struct search_document *as);
struct search_document *search_document_deleted(str key);
struct search_document *search_document_ref(struct search_document *d); /* both accept NULL */
void search_document_unref(struct search_document *d);
size_t search_document_bytes(const struct search_document *d);
bool search_documents_equal(const struct search_document *a, const struct search_document *b);

static inline str search_document_key(const struct search_document *d)
{
    return str_from(d->bytes, d->key_len);
}
static inline str search_document_terms(const struct search_document *d)
{
    return str_from(d->bytes + d->key_len, d->terms_len);
}
/* Inserting so many postings would delay the event loop, so only the store has them. */
static inline bool search_document_is_long(const struct search_document *d)
{
    return d->postings > 4096;
}

/* Two versions of a document, field by field. */
struct field_pairs {
    str old_rest, new_rest;
    str old, new; /* the terms of the current field; one side may be empty */
};
bool search_next_field(struct field_pairs *p);

struct search_documents { /* each is a reference or NULL; zero is empty */
    struct search_document **at;
    u32 count, cap;
};
void search_documents_add(struct search_documents *list, struct search_document *d);
void search_documents_done(struct search_documents *list);
