/* index.c writes this, and candidates.c reads it. */
#pragma once

#include "model/search/index.h"

#define POSTING_TERM_MAX 48
#define POSTING_MAX      (2 + POSTING_TERM_MAX + 1 + 4)
#define FIELD_STALE_AT   UINT8_MAX /* its term is a document's stale_us, as u64be */

struct search_index {
    struct tree_pages pages;
    struct tree tree;
    struct index_page *page_at; /* by number */
    u32 page_count, page_cap, free_page;

    struct hash_table by_key;
    struct document_slot *slots; /* by document number */
    u32 slot_count, slot_cap, free_slot;

    u32 queries; /* for seen_by */
    u64 invalid, bytes;
};

struct document_slot {
    struct search_document *document; /* NULL: it is free */
    u32 next_free;                    /* number + 1; 0: none */
};

struct posting {
    u8 bytes[POSTING_MAX];
    u32 len;
};

/* Up to the end of the term. */
struct posting posting_of(const struct search_term *t);
static inline str posting_str(const struct posting *p) { return str_from(p->bytes, p->len); }
/* The cursor before the first posting that is not below this one. */
void posting_find(struct search_index *x, const struct posting *p, struct tree_cursor *out);
