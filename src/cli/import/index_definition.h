/* The arguments of FT.CREATE, rebuilt from a reply of FT.INFO in RESP2. */
#pragma once

#include "model/search/words.h"

/* The elements of an array, and the next one of those. Both are still in RESP. */
str index_info_elements(str array);
bool index_info_next(str *rest, str *value);

/* A member of a reply that lists names and values, still in RESP. Empty: the reply lacks it. */
str index_info_member(str info, const char *name);
str index_info_text(str info, const char *name); /* the same, as the text of a string */

/* Both put the arguments after the index's name into an empty `out`, as words_encode writes them. They
 * return false and set the error if Quorate cannot create the same index.
 *
 * Quorate's FT.INFO has the original arguments, which the first function prefers. The second one
 * ignores them, so it gives the same words for two spellings of one definition. */
bool index_definition_read(str info, struct buf *out, struct problem *error);
bool index_definition_rebuild(str info, struct buf *out, struct problem *error);
