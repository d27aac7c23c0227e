/* Borrowed bytes with their length. Not NUL-terminated, may hold any byte. */
#pragma once

#include "base/mem.h"
#include "base/types.h"

#include <string.h>

typedef struct str {
    const u8 *at;
    size_t len;
} str;

#define STR(literal) ((str){(const u8 *)(literal), sizeof(literal) - 1})

static inline str str_from(const void *at, size_t len) { return (str){at, len}; }
static inline str str_of(const char *text) { return (str){(const u8 *)text, strlen(text)}; }
static inline bool str_equal(str a, str b)
{
    return a.len == b.len && mem_equal(a.at, b.at, a.len);
}

static inline bool str_begins(str s, str with)
{
    return s.len >= with.len && mem_equal(s.at, with.at, with.len);
}

/* False: *text does not begin with the prefix, and is unchanged. */
bool str_take_prefix(str *text, str prefix);

/* Returns the text before the first separator, and leaves what follows. Without a separator, the
 * whole text is returned and text->at becomes NULL. So this loop sees empty items too:
 *
 *     while (list.at) use(str_cut(&list, ',')); */
str str_cut(str *text, u8 separator);

/* Bytewise order; a prefix sorts first. */
int str_compare(str a, str b);

/* ASCII letters compare alike; `word` is a C string. */
bool str_is_word(str s, const char *word);
bool str_equal_word(str a, str b); /* the same of two strs */

/* An owned copy; of an empty one: nothing. */
str str_copy(str s);
void str_free(str *s); /* that is owned; it is empty then */

/* The next of words with one blank between them; *text is what is behind it. */
str str_next_word(str *text);

/* Bytes of the UTF-8 character that s begins with; 0: it begins with none. */
u32 str_utf8(str s);

/* Redis's string2ll: an optional '-', no leading zeros, no spaces, the whole of s, in range. */
bool str_to_i64(str s, i64 *out);

/* A number of bytes with a unit, as in redis.conf: 1k is 1000, 1kb is 1024. Not negative. */
bool str_to_bytes(str s, i64 *out);

/* For loops with printf: "%.*s", STR_ARG(s). */
#define STR_ARG(s) (int)(s).len, (const char *)(s).at
