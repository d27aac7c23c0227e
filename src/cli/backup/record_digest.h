/* A digest of the records of a keyspace that is equal before and after a restore. A record yields
 * items, without the fields that a restore renews. The digest is the sum of the items' hashes, so
 * neither order nor partitioning matters. */
#pragma once

#include "base/hash128.h"
#include "model/kv/redis/restore_subscriptions.h"
#include "model/ring/contents.h"
#include "replica/machine/backup.h"

#define DIGEST_TYPES 32

struct digest_sum {
    u64 count;
    struct hash128 hash;
};

struct record_digest {
    /* The caller sets these. */
    u64 now_us;    /* what has expired by then is left out */
    str topic_ids; /* sorted; offsets of other topics are not restored */
    u32 partition; /* of a topic's current file */

    struct digest_sum sums[DIGEST_TYPES]; /* by the type of the record */
    u64 unchecked;                        /* records that cannot be compared */

    struct buf item, candidates;
    struct feed_contents feed;
    struct ring_contents ring;
    u64 topic_start, idempotency_ms;
};

void record_digest_add(struct record_digest *d, const struct backup_row *row);
void record_digest_end(struct record_digest *d); /* completes the sums, and frees the rest */
int record_digest_compare_ids(const void *a, const void *b);
