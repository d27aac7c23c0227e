/* Options of the form NAME=VALUE. A table has a row for each: name, type, bounds, and the member of
 * the caller's struct that receives the value.
 *
 *     {"ttl", OPTION_DURATION(struct cache, ttl_ms, NANOS_MS, NANOS_SEC, 60 * NANOS_SEC),
 *      .expected = "1s to 1m"},
 *
 * Sizes and durations have the grammar of units.h. Nodes of format level 3 know only a part of that
 * grammar, so an option is stored as option_respell writes it. */
#pragma once

#include "base/buf.h"
#include "base/problem.h"
#include "base/units.h"

enum option_type {
    OPTION_IS_CUSTOM,
    OPTION_IS_TEXT,
    OPTION_IS_ARGUMENT, /* a const char *; the value must end with a zero byte */
    OPTION_IS_CHOICE,
    OPTION_IS_NUMBER,
    OPTION_IS_BYTES,
    OPTION_IS_DURATION,
};

struct option_row {
    const char *name;
    const char *expected; /* ends the sentence "NAME= takes ..." */
    /* Of a custom option. False without a problem reports `expected`. */
    bool (*read)(void *target, str value, struct problem *problem);
    const char *choices;            /* like "no|yes"; the member receives the position */
    const char *placeholder, *help; /* of a flag of the command line */
    u64 min, max;                   /* of a text's length, a number, bytes or nanoseconds */
    nanos unit;                     /* in which the member counts a duration */
    enum option_type type;
    u32 offset, size; /* of the member: a str for a text, and otherwise any integer */
    u32 tags;         /* for the table's owner */
    bool may_repeat;
};

#define OPTION_MEMBER(kind, owner, member)                                                         \
    .type = (kind), .offset = offsetof(owner, member), .size = sizeof(((owner *)0)->member)
#define OPTION_TEXT(owner, member, low, high)                                                      \
    OPTION_MEMBER(OPTION_IS_TEXT, owner, member), .min = (low), .max = (high)
#define OPTION_CHOICE(owner, member, words)                                                        \
    OPTION_MEMBER(OPTION_IS_CHOICE, owner, member), .choices = (words), .max = UINT64_MAX
#define OPTION_NUMBER(owner, member, low, high)                                                    \
    OPTION_MEMBER(OPTION_IS_NUMBER, owner, member), .min = (low), .max = (high)
#define OPTION_BYTES(owner, member, low, high)                                                     \
    OPTION_MEMBER(OPTION_IS_BYTES, owner, member), .min = (low), .max = (high)
#define OPTION_DURATION(owner, member, in, low, high)                                              \
    OPTION_MEMBER(OPTION_IS_DURATION, owner, member), .unit = (in), .min = (low), .max = (high)

#define OPTION_DURATION_MAX (NANOS_SEC * 3650 * 86400) /* that nodes of level 3 read */

struct option_table {
    const struct option_row *rows;
    u32 count;        /* 64 at most */
    bool is_lenient;  /* a name has any case, and NAME alone has an empty value */
    const char *verb; /* of the sentence about a wrong value: "takes" */
};

/* The row of NAME=VALUE, or NULL. */
const struct option_row *option_find(const struct option_table *t, str option, str *value);
/* Checks the value and stores it in `target`, which borrows texts. *given has a bit for each row
 * that was taken before. */
bool option_take(const struct option_table *t, const struct option_row *row, str value,
                 void *target, u64 *given, struct problem *problem);
/* Appends the option, with its size or duration in a spelling that every release reads. */
void option_respell(const struct option_table *t, str option, struct buf *out);
/* The same for a value alone. Returns `text` itself, or a text in `room`. */
str option_respell_value(const struct option_row *row, str text, struct units_text *room);

/* A stored list has `len:u32 | NAME=VALUE` for each option. With a table, options are respelled. */
void options_put(const struct option_table *t, const str *options, u32 count, struct buf *out);
bool options_next(struct reader *options, str *out);
