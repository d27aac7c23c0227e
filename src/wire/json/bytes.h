/* Members for users' keys and values, which need not be UTF-8. Other programs read a JSON string as
 * Unicode, where the byte e9 and the text c3 a9 are one character. So a member with such bytes is
 * followed by NAME-base64, which has the same shape, and base64 in each string. */
#pragma once

#include "wire/json/json.h"

struct json_bytes {
    struct buf *out;
    bool is_base64, has_binary;
};

/* A string in quotes. Bytes that are not UTF-8 as a whole get one code point each. */
void json_bytes_put(struct json_bytes *w, str bytes);

/* `put` writes the member's value, and is called again for NAME-base64. */
void json_put_nested_bytes(struct buf *out, bool *first, const char *name, const void *value,
                           void (*put)(struct json_bytes *w, const void *value));
void json_put_bytes(struct buf *out, bool *first, const char *name, str bytes);
