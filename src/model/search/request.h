/* FT.SEARCH, FT.AGGREGATE, FT.TAGVALS and FT.INFO as one kind of plan: a query, the columns to load
 * from each match, and steps over the rows. Each partition runs the steps up to the first one that
 * needs all rows, the barrier, and its own share of that. The receiving node merges those shares,
 * and runs the rest. Both make the plan from the same arguments. */
#pragma once

#include "model/search/cursor.h"
#include "model/search/query.h"

#define SEARCH_COLUMNS_MAX 300
#define SEARCH_KEYS_MAX    16 /* of one SORTBY or GROUPBY */
#define SEARCH_STEPS_MAX   64
#define SEARCH_NO_LIMIT    ((u64)1 << 62)

enum search_command { FT_SEARCH, FT_AGGREGATE, FT_TAGVALS, FT_INFO };

enum column_source {
    COLUMN_COMPUTED,
    COLUMN_KEY,
    COLUMN_TERMS, /* search_terms_value of `field` */
    COLUMN_DOCUMENT, /* search_source_value of `place`; a number if `field` is NUMERIC and it is typed */
    COLUMN_ALL,      /* search_source_all */
    COLUMN_TAGS, /* a list of the tags of `field` */
};

struct search_column { /* column 0 is the key, and orders rows that are otherwise equal */
    str name;
    enum column_source source;
    const struct search_field *field;
    struct search_place place; /* its path is owned unless there is a field */
    bool is_typed;
    bool is_late;  /* loaded only for the rows that a partition returns */
    bool is_shown; /* in the reply; while the plan is made, later steps can name it */
};

enum reducer_kind {
    REDUCE_COUNT,
    REDUCE_SUM,
    REDUCE_MIN,
    REDUCE_MAX,
    REDUCE_AVG,
    REDUCE_STDDEV,
    REDUCE_QUANTILE,
    REDUCE_COUNT_DISTINCT,
    REDUCE_TOLIST,
    REDUCE_FIRST_VALUE,
};

struct search_key {
    u32 column;
    bool descends;
};

struct search_reducer {
    enum reducer_kind kind;
    u32 input;
    struct search_key by; /* of FIRST_VALUE */
    double quantile;
};

enum step_kind { STEP_APPLY, STEP_FILTER, STEP_GROUP, STEP_SORT };

struct search_step {
    enum step_kind kind;
    struct search_expression *expression;
    u32 output; /* the column of APPLY; of GROUP the first: its keys, then its reducers */
    struct search_key keys[SEARCH_KEYS_MAX];
    u32 key_count;
    struct search_reducer *reducers;
    u32 reducer_count;
    bool keeps_order; /* a SORT that is only a LIMIT */
    u64 offset, limit;
};

struct search_request {
    enum search_command command;
    struct search_schema *schema; /* a reference */
    struct query_options options;
    struct search_query query;
    str *in_keys; /* sorted; NULL: any key */
    u32 in_key_count;
    str after; /* only greater keys match; .at NULL: all */
    struct search_cursor cursor;

    struct search_column *columns;
    u32 column_count, column_cap;
    struct search_step *steps; /* the last one is a SORT */
    u32 step_count, step_cap, barrier;
    bool has_content, with_sort_keys; /* of FT.SEARCH */
    struct search_scratch names;
};

/* `args` follow the index's name, and are borrowed until the request is done. False sets the
 * error; the request has to be done either way. */
bool search_request_parse(struct search_request *r, enum search_command command,
                          struct search_schema *schema, const str *args, u32 count,
                          struct problem *error);
void search_request_done(struct search_request *r);

/* ---- Between request.c and aggregate.c ---- */

/* These set the error when they return false or NULL. */
bool request_add_column(struct search_request *r, struct search_column c, u32 *out,
                        struct problem *error);
/* The column that gives a field's value, or that of a path or a hash's field outside the schema. */
bool request_describe_column(const struct search_request *r, str identifier, bool is_typed,
                             struct search_column *out, struct problem *error);
struct search_column request_sort_column(const struct search_field *f);
struct search_step *request_add_step(struct search_request *r, enum step_kind kind,
                                     struct problem *error);
bool request_take_limit(struct search_step *sort, struct search_words *w);
bool request_take_option(struct search_request *r, struct search_words *w); /* of both commands */
bool request_take_pipeline(struct search_request *r, struct search_words *w);
