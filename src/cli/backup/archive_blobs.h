/* Copies chunked blobs into a generation of the archive, in the form that a backup gives them. */
#pragma once

#include "cli/backup/archive_agent.h"

enum { BLOB_COPIERS = 4 };

struct blob_copiers { /* zero to begin */
    struct archive_nodes nodes[BLOB_COPIERS];
};
void blob_copiers_done(struct blob_copiers *c);

struct blob_copy {
    struct archive_agent *agent;
    const struct shared_map *map;
    const struct core_keyspace *bucket;
    const char *dir, *earlier_dir; /* the second may be NULL */
    u64 bytes;
};

/* `records` are backup records. An object that the cluster itself has lost is logged and left out.
 * False: the problem's code is DELETED if the garbage collector has been faster. */
bool archive_copy_blobs(struct blob_copiers *c, struct blob_copy *copy, str records,
                        struct problem *problem);
