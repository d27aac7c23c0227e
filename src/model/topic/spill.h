/* Hashes of keys in a scratch file, divided into buckets that each fit the cleaner's table, as in a
 * Grace hash join. A bucket is a chain of blocks, and only its newest block is in memory.
 * Adding and taking block, so they belong in jobs. */
#pragma once

#include "base/hash128.h"
#include "storage/segments/file.h"

#define SPILL_BUCKETS_MAX   1024 /* their blocks take 12 MiB */
#define SPILL_BLOCK_ENTRIES 512

struct spill_entry {
    struct hash128 key;
    u64 number; /* of the record */
};

struct spill_block { /* in the file as in memory: only this process reads it */
    u64 previous;    /* the position of the bucket's previous block; 0: none */
    u32 previous_crc, count;
    struct spill_entry entries[SPILL_BLOCK_ENTRIES];
};

struct spill { /* zero: unused */
    struct spill_block *buckets;
    u32 bucket_count, block_entries;
    u64 bytes;
    struct segment_reader reader;
};

void spill_init(struct spill *s, u32 bucket_count, u32 block_entries);
void spill_done(struct spill *s);

MUST_USE err spill_add(struct spill *s, struct segment_writer *file, struct spill_entry entry);
/* After the last spill_add: removes the newest entry of a bucket that is not empty. */
MUST_USE err spill_take(struct spill *s, struct segment_writer *file, u32 bucket,
                        struct spill_entry *out);

static inline bool spill_is_empty(const struct spill *s, u32 bucket)
{
    return !s->buckets[bucket].count && !s->buckets[bucket].previous;
}
