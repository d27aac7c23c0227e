/* Fetches verified stripes of one chunk from the members of its group, for coroutines. */
#pragma once

#include "server/objects/bucket.h"
#include "server/objects/calls.h"

struct chunk_fetch { /* zero but for `group` and the first two fields of `stripes` */
    struct chunk_group group;
    struct stripes stripes;
    erasure_set intact; /* the result */
    /* Runs in the job that finds enough intact fragments. Optional. */
    void (*use)(struct chunk_fetch *fetch);

    /* Members are passed over for the rest of the chunk. */
    erasure_set lacking, failed, slow;

    /* Read-ahead. If this is not 0 and the fetch succeeds, the next fetch must be for so many bytes
     * right after these stripes. */
    u32 next_length;
    struct chunk_calls calls[2]; /* private: of this fetch and of the next, in turn */
    bool current;
};

/* Fetches stripes.offset and stripes.length from `count` of the `candidates`. A member that is
 * slow, fails or sends a damaged cell is replaced by another one.
 *
 * BUCKET_UNREADABLE: the fragments do not exist. BUCKET_TOO_FEW_MEMBERS: they may. */
enum bucket_status chunk_fetch(struct coroutine *co, struct chunk_fetch *fetch,
                               erasure_set candidates, u32 count);
void chunk_fetch_done(struct chunk_fetch *fetch);
