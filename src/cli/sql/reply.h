/* Reads a RESP2 reply from left to right. After the first value of an unexpected type, `is_bad`
 * stays set and all reads give zeros, so a decoder may check once at its end. */
#pragma once

#include "base/str.h"

struct sql_reply {
    str rest;
    bool is_bad;
};

u64 sql_reply_array(struct sql_reply *r); /* the number of elements */
i64 sql_reply_integer(struct sql_reply *r);
str sql_reply_string(struct sql_reply *r); /* a bulk or simple string, borrowed */
bool sql_reply_null(struct sql_reply *r);  /* takes a null if that is next */
void sql_reply_skip(struct sql_reply *r);  /* one value, with all its elements */

/* Whether the next value is an error that begins with this text. "" matches every error. */
bool sql_reply_is_error(struct sql_reply r, const char *prefix);
