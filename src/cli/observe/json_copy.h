/* Writes parsed JSON out again. */
#pragma once

#include "wire/json/json.h"

/* Appends the replacement of the string `item`. `parent` is the object or array that holds it.
 * `name` is that of the member, or of the enclosing array. */
typedef void (*json_string_fn)(void *context, const struct json *j, u32 parent, str name, u32 item,
                               struct buf *out);

/* `put_string` may be NULL, which keeps all strings. */
void json_copy(const struct json *j, u32 root, struct buf *out, json_string_fn put_string,
               void *context);
void json_copy_print(const struct json *j); /* to standard output, without a newline */
