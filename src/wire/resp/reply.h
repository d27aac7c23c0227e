/* Reads a RESP2 reply from left to right. After the first value of an unexpected type, `is_bad`
 * stays set and all reads give zeros, so a decoder may check once at its end. */
#pragma once

#include "base/str.h"

struct resp_reply {
    str rest;
    bool is_bad;
};

u64 resp_reply_array(struct resp_reply *r); /* the number of elements */
i64 resp_reply_integer(struct resp_reply *r);
str resp_reply_string(struct resp_reply *r); /* a bulk or simple string, borrowed */
bool resp_reply_null(struct resp_reply *r);  /* takes a null if that is next */
void resp_reply_skip(struct resp_reply *r);  /* one value, with all its elements */

/* Whether the next value is an error that begins with this text. "" matches every error. */
bool resp_reply_is_error(struct resp_reply r, const char *prefix);

/* ---- Replies of one line ---- */

/* For messages: a simple string, error or integer without its CRLF. Other replies stay whole. */
str resp_line(str reply);
str resp_line_text(str reply); /* also without the type byte */
bool resp_line_integer(str reply, i64 *out);
