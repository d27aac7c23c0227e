/* `quorate status --stored`: the table of stored data (server/stored), summed over all nodes. */
#pragma once

#include "cli/common/ask.h"

/* False: some node did not report, and is named in the output. */
bool status_print_stored(const struct survey *s, const struct verb_call *call);
