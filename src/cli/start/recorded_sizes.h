/* The file `sizes` records --value-max and --wal-segment. The results of log entries depend on
 * --value-max, so `quorate recover` must replay the log with the node's own value. */
#pragma once

#include "server/self/config.h"

#define RECORDED_SIZES_FILE "sizes"

/* A node serves without the file, so a failure only removes the outdated record. */
void recorded_sizes_write(struct env *env, const struct node_config *config);
/* Sets the two sizes. False: the file is missing or damaged, and `config` is unchanged. */
bool recorded_sizes_read(struct env *env, struct node_config *config);
