/* Base64 (RFC 4648). The first three forms are canonical: a reader refuses the empty text, blanks,
 * wrong padding, and unused bits that are not zero. */
#pragma once

#include "base/buf.h"

enum base64_form {
    BASE64_PADDED,
    BASE64_UNPADDED,
    BASE64_URL,     /* with - and _, unpadded */
    BASE64_LENIENT, /* for reading: unpadded, of either alphabet, with CR, LF and any unused bits */
};

int base64_digit(u8 c, enum base64_form form); /* -1: no digit of this form */

size_t base64_write(str bytes, enum base64_form form, char *out); /* returns the length; no NUL */
void base64_append(struct buf *out, str bytes, enum base64_form form);

/* False: the text is malformed, or has more than `room` bytes. `out` may then be partly written. */
MUST_USE bool base64_read(str text, enum base64_form form, u8 *out, size_t room, size_t *bytes);
MUST_USE bool base64_read_exact(str text, enum base64_form form, u8 *out, size_t bytes);
/* Appends the bytes. False: the text is malformed, and nothing is appended. */
bool base64_decode(str text, enum base64_form form, struct buf *out);
