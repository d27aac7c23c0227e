/* Words of TEXT fields and of queries: splitting, case folding and stemming. Indexes are not
 * replicated state, so the libraries behind this may change between releases. */
#pragma once

#include "base/buf.h"

void search_fold(str text, struct buf *out); /* appends it in lower case */
void search_upper(str text, struct buf *out);
str search_trim(str text); /* of white space */

bool search_is_word_byte(u8 c);
/* Replaces *word by the next word of the text, in lower case. A backslash makes the following
 * character part of a word. False: no word is left. */
bool search_next_word(str *text, struct buf *word);

struct search_stemmer;

struct search_stemmer *search_stemmer_new(str language); /* NULL: there is no such language */
void search_stemmer_free(struct search_stemmer *s);      /* NULL is accepted */
/* The result is the word itself, or borrowed until the next call. */
str search_stem(struct search_stemmer *s, str word);

bool search_is_default_stop_word(str word);

/* Changes when the libraries may fold or stem a word differently. */
u64 search_text_fingerprint(void);
