/* Redis's glob patterns: * ? [abc] [a-z] [^a], and \ before a byte to be taken as it is. */
#pragma once

#include "base/str.h"

bool glob_match(str pattern, str text);
/* Reports each pass over the pattern to `spend`, in bytes. The result is false once `spend` is. */
bool glob_match_metered(str pattern, str text, bool (*spend)(void *context, size_t bytes),
                        void *context);
