/* The hot keys of all nodes, for `quorate status`. */
#pragma once

#include "cli/client/http.h"

/* The table is left out if there is no hot key. */
void hot_keys_print_table(const struct http_place *node);
void hot_keys_print_json(const struct http_place *node);
