/* `quorate bucket check`, for coroutines. It starts from the metadata, so it also finds a chunk that
 * every member has lost. Members that lack a fragment are told to repair. */
#pragma once

#include "server/objects/bucket.h"

struct chunk_id;

struct bucket_check {
    /* Replaces the verification of each chunk. May be NULL. */
    void (*visit)(struct bucket_check *check, u64 group, const struct chunk_id *id, str name);
    /* Called for each chunk of a live blob that has fewer than `total` intact fragments. */
    void (*on_problem)(struct bucket_check *check, str object, u32 intact, u32 unreachable,
                       struct erasure_code code);
    /* Called before each chunk. False ends the check with BUCKET_UNAVAILABLE. */
    bool (*goes_on)(struct bucket_check *check);
    struct buf next; /* the key to begin at; afterwards the key to go on at, or empty */
    u64 chunks, bytes;
};

/* Verifies every cell of some blobs, for about `duration`. */
enum bucket_status bucket_check_some(struct coroutine *co, u32 bucket, struct bucket_check *check,
                                     nanos duration);
