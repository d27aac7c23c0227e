/* For `quorate config check`: the first steps of a start, on an env that discards every write. So
 * the same code judges the directory's identity, keys, secret and chunk disks as in a real start.
 * The log and the store are not opened. */
#pragma once

#include "cli/common/settings.h"
#include "server/self/config.h"

/* `is_new`: the directory will be empty, whatever is there now. False: `problem` says why a start
 * would fail. */
bool trial_start(const struct settings *s, const struct node_config *config, bool is_new,
                 char *problem, size_t size);
