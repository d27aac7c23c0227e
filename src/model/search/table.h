/* The documents of one index that are in memory: each key's terms, and a counted B+ tree of
 * postings. Counts by rank let a query choose its most selective condition.
 *
 *   posting   field:u8 | kind:u8 | the term, at most 48 bytes | 0 | document number:u32be */
#pragma once

#include "model/kv/tree.h"
#include "model/search/document.h"
#include "model/search/query.h"

struct document_slot {
    struct search_document *document; /* NULL: the slot is free */
    u32 next_free;                    /* number + 1; 0: none */
};

struct search_table {
    /* The table has all documents of the index. No key leaves a table that is incomplete or has
     * readers, so a document's number tells a reader whether the key came after the reader began. */
    bool is_complete;
    u32 readers;

    struct tree_pages pages;
    struct tree tree;
    struct table_page *page_at; /* by number */
    u32 page_count, page_cap, free_page;

    struct hash_table by_key;
    struct document_slot *slots; /* by document number */
    u32 slot_count, slot_cap, free_slot;

    u32 queries; /* for seen_by */
    u64 bytes;
};

struct search_table *search_table_new(bool is_complete);
/* Frees up to `steps` documents and pages, after which only this call is allowed. True: the whole
 * table is freed. */
bool search_table_free_some(struct search_table *x, u64 steps);

/* These two accept a NULL table. */
u64 search_table_bytes(const struct search_table *x);
struct search_document *search_table_find(const struct search_table *x, str key);
/* `old` is the table's document of the same key, or NULL. */
void search_table_put(struct search_table *x, struct search_document *old,
                      struct search_document *d);

/* ---- table_search.c ---- */

/* The earliest stale_us after this time; UINT64_MAX: there is none. */
u64 search_table_next_stale(struct search_table *x, u64 now_us);

/* Adds each document that may match, or is stale at now_us, once. The table must not change, nor
 * another query begin on it, while the meter lets others work. */
void search_table_candidates(struct search_table *x, const struct search_schema *s,
                             const struct search_query *q, u64 now_us, struct doc_meter *meter,
                             struct search_documents *out);

/* ---- Between table.c and table_search.c ---- */

struct posting {
    u8 bytes[2 + POSTING_TERM_MAX + 1 + 4];
    u32 len;
};

struct posting posting_of(const struct search_term *t); /* up to the end of the term */
/* The cursor before the first posting that is not below this one. */
void posting_find(struct search_table *x, const struct posting *p, struct tree_cursor *out);
