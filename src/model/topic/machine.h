/* The state machine of one partition of a keyspace with model=topic: a log of Kafka record batches
 * in segment files. Entries carry the bodies of request.h and get the replies of reply.h. */
#pragma once

#include "model/topic/reply.h"
#include "model/topic/settings.h"

struct machine;
struct store;

#define TOPIC_PAGE_ROWS 256 /* of a table that one entry reads, and ranges in a page of a queue */
/* Limits below level 4. */
#define TOPIC_PRODUCERS_MAX 16384   /* of a partition */
#define TOPIC_ABORTED_MAX   1000000 /* with so many aborted transactions, no further one begins */

/* Zero means the default. Tests and the simulator choose small values. */
struct topic_options {
    u32 producers_max;   /* the same on all replicas of a partition */
    u32 aborted_max;     /* likewise */
    u32 page_rows;       /* likewise */
    u32 compaction_keys; /* that one pass of compaction keeps in memory */
    u32 upkeep_gap_ms; /* between advances of the start offset, and between looks for compaction */
};

/* The partition attaches the segments (replica/machine/files.h). The machine deletes and compacts
 * nothing until it has its settings. The store is ordered by key, and outlives the machine. */
struct machine *topic_machine_new(struct store *store, const struct topic_options *options);

/* Both are called on the replica's thread, or while the replica is held. They return false for a
 * machine of another kind. */
bool topic_machine_configure(struct machine *m, const struct topic_settings *settings);
bool topic_machine_stats(const struct machine *m, struct topic_offsets *offsets,
                         struct topic_stats *stats);
/* Takes constant time. Also false while a restore loads the partition. */
bool topic_machine_offsets(const struct machine *m, struct topic_offsets *out);
/* The serial of the producer's open transaction; 0: it has none with this epoch. */
u64 topic_machine_open_serial(const struct machine *m, u64 producer_id, u16 epoch);
u32 topic_machine_queue_count(const struct machine *m);
/* Appends a summary of the group's queue, or of all queues if `group` is empty. */
void topic_machine_queues(const struct machine *m, str group, u64 now_us, struct buf *out);
/* Takes constant time, unless the group has just changed its isolation level. */
struct share_outlook topic_machine_outlook(const struct machine *m, str group,
                                           const struct share_policy *policy, u64 now_us);
