/* The registered services, for `quorate status`. */
#pragma once

#include "server/survey/survey.h"

/* The table is left out if the user may see no service, and the JSON is null if the registry is
 * missing or cannot be read. */
void service_status_print_table(const struct survey *s);
void service_status_print_json(const struct survey *s);
