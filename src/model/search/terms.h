/* The terms of a document: all that a query can ask about it. An index keeps them, a scan makes them from
 * the key, and one evaluator decides on both.
 *
 *   term   field:u8 | kind:u8 | len:u8, or 255 and len:u32 | bytes        in the order of the fields */
#pragma once

#include "model/search/source.h"

enum search_term_kind {
    TERM_VALUE,   /* a word, a tag, a number (search_order_of) or a geohash; these two are u64be */
    TERM_STEM,    /* of the word before it, if that differs */
    TERM_MISSING, /* with INDEXMISSING: the field has no value */
    TERM_GAP,     /* between two values of a TEXT field. This and the next kinds have no postings */
    TERM_SORT,    /* the first value of a SORTABLE field that is not NUMERIC */
    TERM_RAW,     /* a value that search_expand has yet to split into words or tags */
};

struct search_term {
    u8 field, kind;
    str bytes;
};

/* All other functions trust their terms. */
bool search_terms_are_valid(const struct search_schema *schema, str terms);

static inline bool search_next_term(str *terms, struct search_term *out)
{
    const u8 *at = terms->at;

    if (!terms->len) return false;
    assert(at);
    bool is_long = at[2] == UINT8_MAX;
    *out = (struct search_term){
        at[0], at[1], str_from(at + (is_long ? 7 : 3), is_long ? get_u32(at + 3) : at[2])};
    terms->at = out->bytes.at + out->bytes.len;
    terms->len -= (size_t)(terms->at - at);
    return true;
}

/* Numbers as integers in the same order, and back. */
u64 search_order_of(double number);
double search_number_of(u64 order);

enum search_membership {
    SEARCH_MEMBER,
    SEARCH_FILTERED, /* the index's FILTER rejects it */
    SEARCH_INVALID,  /* a field has a value that its type cannot index; the terms are of the rest */
};

/* Replaces *terms. The result means nothing if the source's meter has stopped or its view failed. */
enum search_membership search_extract(const struct search_schema *schema,
                                      struct search_source *source, struct search_scratch *scratch,
                                      struct buf *terms);

/* The same in a few milliseconds. *is_partial: some terms are TERM_RAW. */
enum search_membership search_extract_briefly(const struct search_schema *schema,
                                              struct search_source *source,
                                              struct search_scratch *scratch, struct buf *terms,
                                              bool *is_partial);

struct search_expansion {   /* begins with `rest` alone */
    str rest;               /* of the partial terms, borrowed */
    struct search_term raw; /* the rest of the current value; bytes.at NULL: none */
    struct buf terms;       /* the result */
};
/* Continues until *work reaches work_max. True: the terms are complete. */
bool search_expand(const struct search_schema *schema, struct search_expansion *e,
                   struct search_scratch *scratch, u64 *work, u64 work_max);

/* The first value of a NUMERIC or SORTABLE field. */
struct search_value search_terms_value(const struct search_schema *schema, str terms,
                                       const struct search_field *f);
