/* A query, such as `@state:{paid} @total:[100 +inf] -refund*`, as conditions in postfix order.
 * query.c parses it, and match.c decides whether a document's terms meet it. */
#pragma once

#include "model/kv/geo.h"
#include "model/search/terms.h"

#define QUERY_NODES_MAX 20000
#define QUERY_DEPTH_MAX 128

enum query_kind {
    QUERY_AND,
    QUERY_OR,
    QUERY_NOT,
    QUERY_ALL,
    QUERY_NONE,
    QUERY_MISSING,
    QUERY_RANGE,
    QUERY_CIRCLE,
    QUERY_PHRASE, /* `text` is words, each len:u32 and its bytes */
    QUERY_WORD,   /* a word of a text, or a tag. So are the rest */
    QUERY_PREFIX,
    QUERY_SUFFIX,
    QUERY_INFIX,
    QUERY_PATTERN, /* of base/glob.h */
};

struct query_node {
    enum query_kind kind;
    u32 begin;      /* the first node of its subtree */
    u32 list_count; /* of the alternatives that begin here (search_query_sort_lists); or 0 */
    u8 field;       /* unless text_bits is set */
    u64 text_bits;  /* the TEXT fields to look in */
    union {
        struct {
            str text, stem; /* stem.at NULL: only the word itself matches */
        };
        struct {
            u64 low, high; /* inclusive: search_order_of */
        };
        struct {
            struct geo_point center;
            double radius; /* metres */
        };
    };
};

struct search_query { /* zero is empty */
    struct query_node *nodes;
    u32 count, cap;
    struct search_scratch strings;
};

enum query_form {
    QUERY_KEEPS_CASE = 1,
    QUERY_IS_WILDCARD = 2,
    QUERY_IS_TRIMMED = 4,
    QUERY_FORMS = 8
};

struct query_parameter {
    const str *pair; /* the name and the value, among the request's arguments */
    str trimmed;     /* the value as a tag */
    str *forms;      /* the texts of its uses so far, by enum query_form; in the query's strings */
};

struct query_options {
    const struct search_schema *schema;
    u64 dialect;   /* 1 or 2 */
    u64 text_bits; /* where words without a field are looked for */
    bool is_verbatim, keeps_stop_words;
    struct search_stemmer *stemmer;
    struct query_parameter *parameters; /* sorted by name; NULL: the request has no PARAMS */
    u32 parameter_count;
};

/* All return false with the error set. */
bool search_query_parse(struct search_query *q, str text, const struct query_options *o,
                        struct problem *error);
/* For the arguments FILTER and GEOFILTER: takes a field and its bounds, which must hold as well. */
bool search_query_narrow(struct search_query *q, enum search_field_type type,
                         struct search_words *w, const struct query_options *o);
/* `pairs` are names and values. The caller frees o->parameters. */
void search_set_parameters(struct query_options *o, struct search_words pairs);
/* The first of this name. NULL sets the error. */
struct query_parameter *search_parameter(const struct query_options *o, str name,
                                         struct problem *error);
void search_query_done(struct search_query *q);

/* ---- match.c ---- */

static inline bool query_looks_in(const struct search_schema *s, const struct query_node *n,
                                  u32 field)
{
    return n->text_bits ? (s->fields[field].text_bit & n->text_bits) != 0 : field == n->field;
}

/* Sorts each list such as `@t:{a|b|c}` or `@n==1|@n==2`, so that a match needs a binary search. */
void search_query_sort_lists(struct search_query *q);

/* False also when the meter stops. */
bool search_query_matches(const struct search_query *q, const struct search_schema *s, str terms,
                          struct doc_meter *meter);
