/* Text that others wrote, made safe for a terminal or a log without losing any of it.
 *
 *   a control character (C0, DEL, C1)    \u001b, which means the same inside a JSON string
 *   a byte that is not part of UTF-8     \xff
 *   any other character                  itself */
#pragma once

#include "base/buf.h"

struct escaped { /* one character */
    char text[6];
    u8 bytes; /* of text */
    u8 taken; /* of the input */
};

struct escaped escape_first(str s); /* s is not empty */
void escape_append(struct buf *out, str s);

/* In double quotes, with \" and \\ as well, so that escape_unquote gives `s` back. After about
 * `max` bytes of output the rest is replaced by "...". */
void escape_quote(struct buf *out, str s, size_t max);
/* As it is if it is one word without anything to escape, else quoted. */
void escape_word(struct buf *out, str s);
/* `s` is the text between the quotes. A backslash that begins no escape is kept. */
void escape_unquote(struct buf *out, str s);
