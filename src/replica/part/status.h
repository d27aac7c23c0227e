/* How a partition is: for its node, for people, and for the evidence of tests. */
#pragma once

#include "replica/machine/cache.h"
#include "replica/part/part.h"

/* ---- this replica ---- */

node_id part_leader(const struct part *p);          /* the node it lives on; 0: unknown */
nanos part_leader_changed_at(const struct part *p); /* 0: it has known none since the start */
u64 part_applied(const struct part *p);
u64 part_durable(const struct part *p);    /* so much of it is on disk */
u64 part_last_index(const struct part *p); /* of the log */
u64 part_marker(const struct part *p);
/* The live data, which is about what a new copy takes. A delete lowers the figure at once. */
u64 part_bytes(const struct part *p);
/* What this copy takes: store_disk_bytes, or the segment files of a topic. Both figures are O(1) and
 * may differ between replicas, so no rule of applying an entry may read them. */
u64 part_disk_bytes(const struct part *p);
bool part_is_blank(const struct part *p);
bool part_is_damaged(const struct part *p);
/* No member any more, or its number is another disk's: it serves nobody and may be deleted. */
bool part_is_removed(const struct part *p);
/* It takes no writes: the node has said that the log is full, or checkpoints find no space and what
 * waits for them in memory has come to half of its limit. */
bool part_is_full(const struct part *p);
u64 part_snapshot_sent(const struct part *p,
                       replica_id to); /* bytes that arrived; 0: none is sent */

/* The oldest entry that a leader retains in its log for this follower (catch_up.c). */
u64 part_retention_start(const struct raft_peer_status *s);

/* By the time of a leader's log (stamp.c). */
u64 part_age_us(struct part *p, u64 hlc); /* since that was stamped */
u64 part_ahead_us(struct part *p);        /* the log is so far ahead of the cluster's time */

/* ---- durability=memory: memory.c, docs/design/raft.md ---- */

struct part_durability {
    bool memory;     /* acknowledgements do not wait for disks, just now */
    bool recovering; /* after a crash: it neither votes nor counts until it is refilled */
    bool abandoned;  /* it has applied what a recovery gave up, and waits for a snapshot */
    u64 entries; /* acknowledged, and not on the disks of a majority as far as this leader knows */
    nanos age;   /* of the oldest of them */
};
struct part_durability part_durability(struct part *p);

/* A limit of memory for its part of the keyspace (evict.c), and what counts for it. */
const struct cache *part_cache(const struct part *p);
u64 part_used_bytes(const struct part *p); /* 0: not known */
bool part_lacks_memory(
    const struct part *p); /* a write that takes some is refused; by a leader's state */

/* ---- counts ---- */

#define PART_KEY_LOCKS_BYTES_MAX (8 * MIB)

struct part_stats {
    u64 proposed, applied, answered, reads_lease, reads_index, reads_near, duplicates, lock_waits,
        ticks, checkpoints, snapshots_sent, snapshots_installed, elections, apply_stalls,
        long_entries, queue_bytes, sessions, recoveries;
    u64 entries_read_back;                                 /* from the log on disk, for followers */
    u64 record_bytes_sent, record_bytes_received, repairs; /* of segment files: transfers.h */
    u64 client_sessions;                                   /* of the sessions, those of clients */
    /* times a limit was reached: of requests refused, and of batches or rounds that had to wait */
    u64 queue_refused, tail_full, uncommitted_full, wal_short, reads_full;
    u64 waits, wait_bytes, waits_refused;  /* blocked clients, as far as this replica leads */
    u64 key_lock_bytes, key_locks_refused; /* of locking transactions */
    u64 held_bytes, held_full;     /* answers that wait until copies of clients are void: track.c */
    u64 reply_bytes, replies_full; /* of those kept whatever their length */
    u64 memory_waits, memory_refused; /* writes, for a limit of memory */
    u64 queries, queries_deferred;    /* that run beside writes, and that had to wait: queries.h */
    u64 frames_not_ours; /* for another replica, or of one that the members do not know so */
    u64 config_index, config_changes;
    u32 voters, outgoing, learners, learners_caught_up; /* outgoing: a change is under way */
};
const struct part_stats *part_stats(struct part *p); /* as of now, until the next turn */

/* ---- evidence ---- */

/* Of state and rows; equal on replicas that applied as much. */
MUST_USE err part_digest(struct part *p, u64 *out);
/* Called for each applied entry with its reply (empty for entries without one). */
typedef void (*part_observer_fn)(void *context, u64 index, u64 term, str entry, str reply);
void part_observe(struct part *p, part_observer_fn fn, void *context);
