/* Where a node keeps its fragments: `chunks` in its directory, or another disk. */
#pragma once

#include "runtime/env/env.h"

#define CHUNK_ROOT_DEFAULT "chunks"

/* At a start. `other` is the absolute path of another disk, or empty. That disk has a file with the
 * node's incarnation, so a disk that is not mounted is not taken for an empty one. After an error
 * `problem` holds one sentence with the remedy. */
MUST_USE err chunk_root_check(struct env *env, const char *other, const u8 incarnation[16],
                              char *problem, size_t size);
