/* The state of the query parser: query.c has the operators, and conditions.c their operands. */
#pragma once

#include "model/search/query.h"

struct query_parser {
    struct search_query *query;
    const struct query_options *options;
    struct problem *error;
    str whole, text;
    u64 text_bits; /* of the innermost `@field:` */
};

bool parser_refuse(struct query_parser *p, const char *problem);
void parser_advance(struct query_parser *p, size_t bytes);
u8 parser_peek(struct query_parser *p);                     /* after white space; 0 at the end */
bool parser_take(struct query_parser *p, const char *sign); /* likewise */
str parser_take_name(struct query_parser *p); /* without its escapes; the query owns it */
bool parser_emit(struct query_parser *p, struct query_node node);
/* NULL sets the error. */
const struct search_field *parser_field(struct query_parser *p, str name);

/* ---- conditions.c: each emits one subtree ---- */

/* A word, a pattern or a phrase. *is_void: it has only stop words, and nothing was emitted. */
bool parser_take_text(struct query_parser *p, bool *is_void);
bool parser_take_tags(struct query_parser *p, const struct search_field *f);   /* after '{' */
bool parser_take_bounds(struct query_parser *p, const struct search_field *f); /* after '[' */
bool parser_take_comparison(struct query_parser *p, const struct search_field *f);
