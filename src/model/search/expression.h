/* The expressions of APPLY and FILTER, such as `upper(@name)` or `@total * 2 > 10 && exists(@tax)`.
 * An operator or a function gives null for an argument that is null or of the wrong type. */
#pragma once

#include "base/arena.h"
#include "model/document/document.h"
#include "model/search/value.h"
#include "model/search/words.h"

struct search_expression;

struct search_names { /* what the names in an expression mean */
    /* Of `@name`, as an index into the row. False sets the error. */
    bool (*column)(void *context, str name, u32 *out);
    /* Of `$name`; likewise. The value must outlive the expression. Optional. */
    bool (*parameter)(void *context, str name, str *out);
    void *context;
};

/* NULL sets the error. */
struct search_expression *search_expression_new(str text, const struct search_names *names,
                                                struct problem *error);
void search_expression_free(struct search_expression *e); /* NULL is accepted */

struct search_scratch { /* the strings that expressions make for one row; zero is empty */
    struct mem_arena arena;
    struct buf text;
    size_t bytes;
    bool is_full; /* they were too long, and a result is wrong */
};
#define SEARCH_SCRATCH_MAX (64 * MIB)
str search_scratch_copy(struct search_scratch *s, str bytes);
str search_scratch_borrow(struct search_scratch *s, str bytes); /* counts them without a copy */
void search_scratch_reset(struct search_scratch *s);            /* keeps is_full */
void search_scratch_done(struct search_scratch *s);

/* Null if the meter stops or the scratch is full. */
struct search_value search_evaluate(const struct search_expression *e,
                                    const struct search_value *row, struct search_scratch *scratch,
                                    struct doc_meter *meter);
bool search_is_true(struct search_value v);

/* "longitude,latitude", also with a space. */
struct geo_point;
bool search_parse_point(str text, struct geo_point *out);

/* ---- functions.c ---- */

struct search_function {
    const char *name;
    u8 least, most; /* arguments */
    struct search_value (*run)(const struct search_function *f, const struct search_value *args,
                               u32 count, struct search_scratch *scratch);
    double (*of_number)(double);
};
const struct search_function *search_function_named(str name); /* NULL: there is none */
