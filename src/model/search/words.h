/* The arguments of an FT command, read from left to right. */
#pragma once

#include "base/buf.h"
#include "base/problem.h"

struct search_words {
    const str *at, *end;
    struct problem *error; /* in all of search, its text is a RESP error without the '-' */
};

static inline bool words_left(const struct search_words *w) { return w->at < w->end; }
bool words_take(struct search_words *w, const char *keyword); /* false: another word is next */

/* These set the error when they return false. `option` names what the value belongs to. */
bool words_next(struct search_words *w, const char *option, str *out);
bool words_number(struct search_words *w, const char *option, u64 *out);
/* A count, and that many words. */
bool words_list(struct search_words *w, const char *option, struct search_words *out);

struct search_unsupported {
    const char *keyword, *why;
};
/* The next word is none that the caller knows. `known` ends with a row of zeros. */
bool words_refuse(struct search_words *w, const struct search_unsupported *known);

/* A definition is stored as its words, each a RESP bulk string. */
void words_encode(const str *words, size_t count, struct buf *out);
/* The caller frees *out; the words are borrowed. False: the text is malformed. */
bool words_decode(str text, str **out, u32 *count);

/* A decimal number, or inf with a sign. */
bool search_parse_number(str text, double *out);
