/* Percent-encoding (RFC 3986, section 2.1): written in upper case, read in either. */
#pragma once

#include "base/buf.h"

#define PERCENT_UNRESERVED "-._~"
#define PERCENT_PATH       "-._~/"

/* Escapes all but ASCII letters, digits and the characters of `kept`. */
void percent_append(struct buf *out, str text, const char *kept);
void percent_append_escape(struct buf *out, u8 byte);

enum percent_form {
    PERCENT_STRICT,
    PERCENT_FORM,    /* strict, and a plus sign is a space */
    PERCENT_LENIENT, /* a percent sign that begins no escape stays */
};

/* Decodes into `room`, which has text.len bytes and may be text.at. False: an escape is broken. */
bool percent_read(str text, enum percent_form form, u8 *room, str *out);
bool percent_decode(str text, enum percent_form form, struct buf *out); /* appends, unless false */
bool percent_read_escape(str text, size_t at, u8 *out); /* false: no escape begins at this index */
