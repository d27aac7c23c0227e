/* The part of compaction that runs on a worker. It first notes the last offset of each key in a
 * range of offsets, in a table of bounded size. It then copies batches without the records that
 * these supersede. Keys are compared by a hash of 128 bits.
 *
 * If the keys do not fit the table, the cleaner numbers all records and spills their hashes. It then
 * runs each bucket through the table, and sets a bit for each superseded record.
 *
 * Aborted batches supersede nothing and are dropped. Of the markers, only those of aborted ranges
 * stay: a consumer that is told of a range skips the producer's batches until it meets the marker. */
#pragma once

#include "model/topic/aborted.h"
#include "model/topic/spill.h"

struct cleaner_slot {
    struct hash128 key;
    u64 end; /* the key's last offset + 1; 0: the slot is free */
};

struct cleaner_anchor { /* the first batch of an extent, and the number of its first record */
    u64 offset, number;
};

struct cleaner {
    /* Set before cleaner_init. */
    u64 start;             /* records below it are deleted already */
    u64 first, end;        /* the offsets to note. cleaner_note lowers `end` if the table is full */
    u64 tombstones_before; /* tombstones below it are dropped; at most `first` */
    u64 stable;            /* the batch that ends here stays, also without records */
    struct aborted_range *aborted; /* owned; all that overlap the offsets to note */
    u32 aborted_count;

    /* Results of cleaner_copy. */
    u64 removed_to; /* the greatest offset of a dropped tombstone + 1 */
    u64 removed_records;
    bool keeps_new_tombstone; /* between `first` and `end` */

    struct cleaner_slot *slots;
    u32 slot_count, keys_left;
    bool has_sorted_aborted; /* by producer and offset */
    struct buf records, batch;

    /* After cleaner_begin_spill. */
    struct spill spill;
    u64 number;     /* of the next record */
    u64 dirty_from; /* the spilled records from this number on are at or beyond `first` */
    u64 dirty_left; /* that the buckets have room for */
    u32 keys_max, bucket;
    struct cleaner_anchor *anchors;
    u32 anchor_count, anchor_cap;
    u8 *superseded; /* a bit for each number */
    size_t superseded_bytes;
};

/* No transaction with records below `end` is open. */
void cleaner_init(struct cleaner *c, u32 keys_max);
void cleaner_done(struct cleaner *c);

/* Both take whole batches, in the order of their offsets. ERR_FULL: the table is full, and nothing
 * more is to be noted. Other errors are those of reading records, or of `out`. */
MUST_USE err cleaner_note(struct cleaner *c, str batches);
MUST_USE err cleaner_copy(struct cleaner *c, str batches, struct segment_writer *out);

/* After a full table: begins again, up to `end`. cleaner_spill then takes each extent from the
 * partition's start, and cleaner_copy must get the same extents. cleaner_spill may lower `end`. */
void cleaner_begin_spill(struct cleaner *c, u64 end);
MUST_USE err cleaner_spill(struct cleaner *c, str batches, struct segment_writer *scratch);
/* A bounded step after the last extent. ERR_TOO_BIG: a bucket does not fit the table. */
MUST_USE err cleaner_resolve(struct cleaner *c, struct segment_writer *scratch, bool *is_done);

/* Takes the first batch off `rest`, for an index. False: it does not begin with one. */
bool topic_next_batch(str *rest, struct segment_batch *out);
