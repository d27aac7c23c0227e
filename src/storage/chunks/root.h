/* Where a node keeps its fragments: `chunks` in its directory, or another disk. */
#pragma once

#include "runtime/env/env.h"

#define CHUNK_ROOT_DEFAULT "chunks"

/* At a start. `other` is the absolute path of another disk, or empty. That disk has a file with the
 * node's incarnation, so a disk that is not mounted is not taken for an empty one. After an error
 * `problem` holds one sentence with the remedy. */
MUST_USE err chunk_root_check(struct env *env, const char *other, const u8 incarnation[16],
                              char *problem, size_t size);
/* Before a directory is made in the root. Creates the default root. Another disk must still have its
 * identity file: once it is unmounted, new files would go to the disk below. */
MUST_USE err chunk_root_prepare(struct env *env, const char *root);
bool chunk_root_exists(struct env *env, const char *root); /* never, in the simulator */
