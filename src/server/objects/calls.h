/* Calls to the members of a chunk group, for coroutines. A call to this node takes no network. */
#pragma once

#include "base/hash_table.h"
#include "model/core/core.h"
#include "server/objects/message.h"
#include "server/objects/objects.h"

#define CHUNK_CALL_TIME (20 * NANOS_SEC)

/* A copy from the cluster map, which stays valid across waits. */
struct chunk_group {
    u64 id, epoch;
    struct erasure_code code;
    struct core_uuid name_key;
    struct core_op op; /* without its key */
    erasure_set voters, given_up;
    struct core_member at[ERASURE_CELLS_MAX]; /* the voters, by position */
};
bool chunk_group_get(const struct coroutine *co, u64 id, struct chunk_group *out);
erasure_set chunk_group_reachable(const struct coroutine *co, const struct chunk_group *g);
erasure_set chunk_group_with_space(const struct coroutine *co, const struct chunk_group *g);
/* Encrypts or decrypts an object's name in place, for the footers of this chunk's blob. */
void chunk_group_crypt_name(const struct chunk_group *g, const struct chunk_id *id,
                            struct buf *name);

static inline u32 count_of(erasure_set set) { return (u32)__builtin_popcount(set); }

#define EACH_POSITION(p, set)                                                                      \
    for (u32(p) = 0; (p) < ERASURE_CELLS_MAX; (p)++)                                               \
        if ((set)&BIT(p))

struct chunk_call {
    enum chunk_status status;
    struct buf data; /* of the reply */

    struct coroutine *co;
    node_id node;
    struct hash_link by_number;
    struct list link;
};

struct chunk_calls { /* at most one for each position. Zero to begin */
    erasure_set started;
    struct chunk_call at[ERASURE_CELLS_MAX];
};

/* Fills in the member's fields of the request, and copies its data. An earlier call to this position
 * is forgotten. */
void chunk_call(struct coroutine *co, struct chunk_calls *calls, const struct chunk_group *g,
                u32 position, const struct chunk_request *request);
erasure_set chunk_calls_with(const struct chunk_calls *calls, enum chunk_status status);
/* Waits until no call is pending. Once `enough` calls have succeeded, the others get only a
 * little more time. Returns those that have succeeded. */
erasure_set chunk_calls_await(struct coroutine *co, struct chunk_calls *calls, u32 enough);
void chunk_calls_done(struct chunk_calls *calls);

/* Calls these positions, and waits for all. */
erasure_set chunk_call_each(struct coroutine *co, struct chunk_calls *calls,
                            const struct chunk_group *g, erasure_set positions,
                            const struct chunk_request *request);
/* Sends a request that gets no reply, and may be lost. */
void chunk_tell(struct coroutine *co, const struct chunk_group *g, erasure_set positions,
                const struct chunk_request *request);
