/* The values in the rows of a result.
 *
 *   encoded   0 | 1 number:f64 | 2 len:u32 bytes | 3 len:u32 encoded values, none of them a list */
#pragma once

#include "wire/resp/resp.h"

enum search_type { SEARCH_NULL, SEARCH_NUMBER, SEARCH_STRING, SEARCH_LIST };

struct search_value {
    enum search_type type;
    union {
        double number;
        str bytes; /* borrowed */
    };
};

static inline struct search_value search_number(double number)
{
    return (struct search_value){SEARCH_NUMBER, .number = number};
}
static inline struct search_value search_string(str bytes)
{
    return (struct search_value){SEARCH_STRING, .bytes = bytes.len ? bytes : STR("")};
}
static inline struct search_value search_list(str encoded)
{
    return (struct search_value){SEARCH_LIST, .bytes = encoded.len ? encoded : STR("")};
}

void search_value_encode(struct search_value v, struct buf *out);
/* False: the input has ended, or r->bad. */
bool search_value_decode(struct reader *r, struct search_value *out);

/* A total order: by type first. */
int search_value_compare(struct search_value a, struct search_value b);
/* The order of SORTBY, in which a null comes last in both directions. */
int search_value_sort(struct search_value a, struct search_value b, bool descends);

bool search_value_to_number(struct search_value v, double *out); /* also a numeric string */
void search_value_print(struct search_value v, struct buf *out); /* nothing of a null or a list */
void search_value_reply(struct search_value v, struct resp_writer *w);
