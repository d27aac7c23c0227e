/* Buckets and their pools in the cluster map (docs/design/objects.md).
 *
 * A bucket is a range keyspace with model=bucket. A pool is an internal keyspace that all buckets
 * with one erasure code and the same datacentres share. The partitions of a pool are chunk groups:
 * they have members, which the planner moves, but no log. Each member has a position in the code. */
#pragma once

#include "algorithms/erasure/erasure.h"
#include "model/core/definitions.h"

#define CORE_BUCKET_LEVEL 3

/* The `kind` of a CORE_BUCKET command. */
enum core_bucket_action {
    CORE_BUCKET_CREATE,      /* name. The settings are the defaults */
    CORE_BUCKET_CREATE_POOL, /* keyspace, uuid. Succeeds if the bucket's pool exists */
    /* keyspace, epoch. DeleteBucket closes all partitions at the bucket's epoch, and then drops the
     * bucket at that epoch. Raising the epoch reopens the partitions and makes that drop fail. */
    CORE_BUCKET_DROP,
    CORE_BUCKET_REOPEN,
};

bool core_is_bucket(const struct core_keyspace *k); /* NULL is accepted */
const struct core_keyspace *core_bucket_named(const struct core *c, str name);
/* The link that makes the bucket a cache, or NULL. Each change of it raises the bucket's epoch. */
const struct core_definition *core_bucket_link(const struct core *c, u32 bucket);
/* Numbers are never reused, so a map that says so is right for ever. */
bool core_keyspace_was_dropped(const struct core *c, u32 keyspace);

struct erasure_code core_code_of(const struct core_keyspace *bucket_or_pool);
/* NULL: no large object has been written with this code yet. */
const struct core_keyspace *core_pool_of(const struct core *c, const struct core_keyspace *bucket);

/* A chunk is acknowledged when so many of the group's voters have it on disk. */
u32 core_chunk_write_quorum(struct erasure_code code, u32 voters);
/* The file lists of so many voters together name every acknowledged chunk. */
u32 core_chunk_list_quorum(struct erasure_code code, u32 voters);
/* The member's node was removed or has another disk, so its fragments are gone for good. */
bool core_member_is_given_up(const struct core *c, const struct core_member *m);
