/* JSON documents in canonical text: no white space, one spelling of each string and number, no
 * member name twice. A value inside a document is a span of that text, so nothing builds a tree:
 * a read returns spans, and a write splices text.
 *
 * Replicas store what these functions produce, so their results are apply rules. */
#pragma once

#include "base/assert.h"
#include "base/buf.h"
#include "base/meter.h"

#define DOC_DEPTH_MAX 128 /* of nested arrays and objects */

/* ---- Work ---- */

/* Counts work in bytes scanned, and reports it to the owner in batches. */
struct doc_meter {
    u64 limit; /* of `total` */
    /* False stops the work. It may suspend the caller's fiber. Optional. */
    bool (*charge)(struct doc_meter *m, u64 bytes);
    u64 total, charged;
    bool is_stopped;
    struct meter *work; /* optional: for loops that spend their bytes in advance */
};

#define DOC_METER_BATCH 4096

bool doc_meter_flush(struct doc_meter *m);

/* False: the work has to stop, and the caller returns ERR_TOO_BIG. */
static inline bool doc_spend(struct doc_meter *m, u64 bytes)
{
    m->total += bytes;
    return LIKELY(m->total - m->charged < DOC_METER_BATCH) ? !m->is_stopped : doc_meter_flush(m);
}

/* ---- From any JSON text: parse.c ---- */

struct doc_problem {
    const char *text; /* static */
    size_t at;        /* byte offset in the input */
};

/* Appends the canonical form of an RFC 8259 text. Of equal member names, the first keeps its
 * position and the last gives the value. *depth: of the deepest nesting; 0 for a scalar.
 *
 * ERR_MALFORMED sets *problem. After an error `out` is as before. */
MUST_USE err doc_parse(str text, struct doc_meter *m, struct buf *out, u32 *depth,
                       struct doc_problem *problem);
/* The same, but a number keeps its digits if the way through a double would change its value. */
MUST_USE err doc_parse_exact(str text, struct doc_meter *m, struct buf *out, u32 *depth,
                             struct doc_problem *problem);

/* Takes a string in `quote` characters from the start of *text, and appends its canonical form
 * without quotes. Returns the problem, or NULL. */
const char *doc_parse_string(str *text, u8 quote, struct buf *out);

/* ---- Values in canonical text: value.c ---- */

enum doc_type { DOC_NULL, DOC_BOOLEAN, DOC_INTEGER, DOC_FLOAT, DOC_STRING, DOC_ARRAY, DOC_OBJECT };

enum doc_type doc_type_of(str value);
static inline bool doc_is_number(str value)
{
    assert(value.at);
    return value.at[0] == '-' || (value.at[0] >= '0' && value.at[0] <= '9');
}
static inline bool doc_is_container(str value) { return value.at[0] == '[' || value.at[0] == '{'; }

size_t doc_length(str text); /* of the value with which the text begins */

/* The elements of an array, or the members of an object. */
struct doc_items {
    const u8 *at, *end;
    bool is_object;
    struct meter *meter;
};
struct doc_item {
    const u8 *begin; /* of the name's quote, or of the element */
    str name;        /* canonical, without quotes; empty in an array */
    str value;
};
/* `container` may go on after its closing bracket. */
struct doc_items doc_items_metered(str container, struct meter *m);
static inline struct doc_items doc_items_of(str container)
{
    return doc_items_metered(container, NULL);
}
bool doc_next_item(struct doc_items *items, struct doc_item *out);
u64 doc_count_items(str container, struct meter *m);

/* Between the bytes of a string and its canonical form, both without quotes. */
void doc_escape(str bytes, struct buf *out);
void doc_put_string(str bytes, struct buf *out); /* escaped, and in quotes */
void doc_unescape(str canonical, struct buf *out);
static inline str doc_inside(str value) { return str_from(value.at + 1, value.len - 2); }

/* Numbers are equal by value, and objects in any order of their members. */
bool doc_equal(str a, str b, struct doc_meter *m);

struct doc_layout {
    str indent, newline, space;
};
/* ERR_TOO_BIG: the result is longer than `bytes_max`. */
MUST_USE err doc_print(str value, const struct doc_layout *layout, size_t bytes_max,
                       struct meter *m, struct buf *out);

/* ---- Numbers: number.c ---- */

/* Takes a JSON number from the start of *text, and appends its canonical form. An integer that
 * fits into i64 or u64 keeps its digits. Any other number becomes the shortest text of the nearest
 * double, with a '.' or an exponent. `is_exact`: see doc_parse_exact. Returns the problem, or NULL. */
const char *doc_parse_number(str *text, bool is_exact, struct buf *out);
void doc_put_float(double finite, struct buf *out);
double doc_to_double(str number);
int doc_compare_numbers(str a, str b); /* exact between integers */

enum doc_operation { DOC_ADD, DOC_MULTIPLY };
/* Two integers give an integer. False: the result is out of range, and nothing is appended. */
bool doc_calculate(str a, enum doc_operation operation, str b, struct buf *out);
