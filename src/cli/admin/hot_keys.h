/* The hot keys of all nodes, for `quorate status`. */
#pragma once

#include "cli/common/ask.h"

/* Both ask each node of the survey that answers. The table is left out if there is no hot key. */
void hot_keys_print_table(const struct survey *s, const struct http_place *named);
void hot_keys_print_json(const struct survey *s, const struct http_place *named);
