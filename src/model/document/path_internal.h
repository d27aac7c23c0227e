/* A compiled path: path.c builds it, and select.c runs it. */
#pragma once

#include "model/document/path.h"
#include "model/document/regex.h"

#define FILTER_DEPTH_MAX 64 /* of operators that wait for an operand */

struct slice_of { /* of one of the path's arrays, or of its texts */
    u32 first, count;
};

enum selector_kind { SELECT_NAME, SELECT_INDEX, SELECT_SLICE, SELECT_ALL, SELECT_FILTER };

struct selector {
    enum selector_kind kind;
    struct slice_of of; /* a name: texts. A filter: tests; while it is parsed, its source text */
    i64 start, end, step;
};

struct step {
    bool descends; /* it applies to all containers below as well */
    struct slice_of selectors;
};

enum operand_kind { OPERAND_LITERAL, OPERAND_CURRENT, OPERAND_ROOT };

struct operand {
    enum operand_kind kind;
    struct slice_of of; /* texts of a literal, or steps */
};

enum test_kind {
    TEST_OR,
    TEST_AND,
    TEST_NOT,
    TEST_EXISTS,
    TEST_EQUAL,
    TEST_NOT_EQUAL,
    TEST_LESS_OR_EQUAL,
    TEST_GREATER_OR_EQUAL,
    TEST_MATCHES,
    TEST_LESS,
    TEST_GREATER,
};

struct test { /* a filter is a list of these in postfix order */
    enum test_kind kind;
    struct operand left, right;
    struct doc_regex *regex; /* owned; of a literal pattern */
};

struct doc_path {
    u32 length; /* the path's own steps come first, then those of operands */
    struct step *steps;
    u32 step_count, step_cap;
    struct selector *selectors;
    u32 selector_count, selector_cap;
    struct test *tests;
    u32 test_count, test_cap;
    struct buf texts; /* canonical */
};

static inline str path_text(const struct doc_path *p, struct slice_of s)
{
    return s.count ? str_from(buf_bytes(&p->texts) + s.first, s.count) : STR("");
}

/* The expression in a string value. NULL: it is no string, or no valid expression. */
struct doc_regex *path_regex_of(str value, struct doc_meter *m);
