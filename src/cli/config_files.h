/* For `quorate config check`: can a node use the files that its settings name? Nothing is created,
 * no command is run, and no pipe is read. */
#pragma once

#include "cli/settings.h"

/* False: `problem` names the setting or the file. */
bool config_files_check(const struct settings *s, char *problem, size_t size);
