/* --audit-file: opened, and read from its end to see where its chain goes on. */
#pragma once

#include "cli/common/settings.h"
#include "runtime/env/env_real.h"
#include "server/self/config.h"

bool audit_file_open(const struct settings *s, struct env_real_options *env, struct node_config *c,
                     char *problem, size_t size);
bool audit_data_check(const struct settings *s, char *problem, size_t size); /* --audit-data */
