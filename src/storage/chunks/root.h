/* Where a node keeps its fragments: `chunks` in its directory, or other disks. */
#pragma once

#include "runtime/env/env.h"

#define CHUNK_ROOT_DEFAULT "chunks"
#define CHUNK_ROOTS_MAX    32
#define CHUNK_ROOT_BYTES   256

struct chunk_roots {
    u32 count;
    char paths[CHUNK_ROOTS_MAX][CHUNK_ROOT_BYTES];
};
/* `list` has different absolute paths, or is empty. Only a comma before a slash separates two. */
bool chunk_roots_parse(const char *list, struct chunk_roots *out);
MUST_USE err chunk_roots_recorded(struct env *env,
                                  struct chunk_roots *out); /* at the latest start */

/* At a start. Each listed disk has a file `identity` with the node's incarnation, so a disk that is not
 * mounted is not taken for an empty one. One such disk is enough to start. After an error `problem`
 * holds one sentence with the remedy. */
MUST_USE err chunk_root_check(struct env *env, const char *list, const u8 incarnation[16],
                              char *problem, size_t size);
/* Is the node's disk mounted there? An empty `identity` is the operator's mark of a new disk, and gets
 * the incarnation. ERR_WRONG_IDENTITY: the disk is another node's. */
MUST_USE err chunk_root_identify(struct env *env, const char *root, const u8 incarnation[16]);
MUST_USE err chunk_root_try_write(struct env *env, const char *root); /* of a small file, durably */
/* Before a directory is made in the root. Creates the default root. Another disk must still have its
 * identity file: once it is unmounted, new files would go to the disk below. */
MUST_USE err chunk_root_prepare(struct env *env, const char *root);
bool chunk_root_exists(struct env *env, const char *root); /* never, in the simulator */
