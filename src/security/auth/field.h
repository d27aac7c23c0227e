/* The fields of range, ACL and quota rules. ':' separates them, '*' may end one, and %XX stands for
 * any byte. */
#pragma once

#include "base/buf.h"

/* Decodes text up to the next ':' or '*', and appends it. False: an escape is malformed. */
MUST_USE bool auth_field_read(str *text, struct buf *out);
bool auth_field_skip(str *text, u8 separator); /* false: the text does not begin with it */
/* Takes the text up to the next ':', or all of it, without decoding. */
str auth_field_take(str *text);
void auth_field_print(str field, struct buf *out);
