/* JSON (RFC 8259), read into a flat list of items and written piece by piece.
 *
 * Strings are bytes, any of them: one outside ASCII is written as the code point of the same number
 * (\u00e9), and read back as that byte. Code points from 256 on become UTF-8.
 */
#pragma once

#include "base/buf.h"

/* ---- reading ---- */

#define JSON_DEPTH_MAX 16

enum json_type {
    JSON_NULL,
    JSON_FALSE,
    JSON_TRUE,
    JSON_NUMBER,
    JSON_STRING,
    JSON_ARRAY,
    JSON_OBJECT
};

struct json_item {
    enum json_type type;
    u32 after;      /* the item behind this one and all in it */
    size_t at, len; /* of a string or number, in text */
};

struct json {
    struct json_item *items; /* item 0 is the whole; the children of an item follow it */
    u32 count, cap;
    struct buf text;     /* strings decoded, one after another */
    const char *problem; /* of a text that was refused; static */
};

/* Read a text into `j`, which is empty or holds an earlier one; its memory is used again.
 *
 * ERR_MALFORMED: `j` is empty but for the problem.
 */
MUST_USE err json_parse(struct json *j, str text);
void json_done(struct json *j);

/* The value of a member; 0: there is none. */
u32 json_get(const struct json *j, u32 object, const char *name);
/* Elements of an array, or values of an object, one by one: begin with 0; 0 ends. */
u32 json_each(const struct json *j, u32 parent, u32 item);
str json_name(const struct json *j, u32 value); /* of a value in an object */
u32 json_count(const struct json *j, u32 parent);
str json_str(const struct json *j, u32 item); /* a string or number as text, else empty */
u64 json_u64(const struct json *j, u32 item); /* 0 for what is none */
bool json_true(const struct json *j, u32 item);

/* The same of a member. */
str json_get_str(const struct json *j, u32 object, const char *name);
u64 json_get_u64(const struct json *j, u32 object, const char *name);
bool json_get_true(const struct json *j, u32 object, const char *name);

/* ---- writing ---- */

void json_put(struct buf *out, str s); /* a string in quotes */

/* Members of an object; `first` is true before its first one. */
void json_put_name(struct buf *out, bool *first, const char *name); /* ,"name": */
void json_begin_element(struct buf *out); /* an object, in the array that `out` ends in */
void json_put_text(struct buf *out, bool *first, const char *name, str value);
void json_put_number(struct buf *out, bool *first, const char *name, u64 value);
void json_put_bool(struct buf *out, bool *first, const char *name, bool value);
