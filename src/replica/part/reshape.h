/* One partition becomes two, two neighbours become one: split.c, merge.c,
 * docs/design/cluster.md.
 *
 * All of these are proposals to the leader, answered like part_change_members, and safe to repeat:
 *
 *   PART_DONE         it is applied here, or was already
 *   PART_REFUSED      the reply is a sentence that says why
 *   PART_NOT_LEADER   ask the leader
 *   PART_OVERLOADED   ask again
 *   PART_LOST         leadership ended on the way: ask again */
#pragma once

#include "replica/part/part.h"

/* The reply of a PART_OVERLOADED that is over in some milliseconds. */
#define PART_HAS_OPEN_TXNS "transactions"
/* That of a freeze which is PART_REFUSED for now: a new leader may not have heard of all yet. */
#define PART_HAS_SILENT_REPLICA "not every replica can be reached"
#define PART_SILENT_AFTER       NANOS_SEC

/* ---- split ---- */

/* Slots from `slot` on, or keys from `key` on, become a new partition with the same members.
 *
 *   child         its number; replicas keep theirs
 *   block_first   the keyspace ids it may give out, 32 at least, which nobody ever had
 *
 * Each replica makes its half of the child by itself. When that is durable, in one step with the
 * parent's marker, it calls `born`: the host lists the child among its replicas, makes store,
 * machine and part as at a boot (members: none, the marker has them), and calls part_boot. After
 * store_new it may call store_hand_over(parent's store, child's store) to keep cached rows. A node
 * that dies before the list knows loses nothing: a replica made later by the map finds the marker.
 *
 * `born` is not called where this replica is no member of the child, or where the host has one
 * already (`replica`), which gets its rows from the child's leader. PART_DONE comes when the
 * leader's half is durable and its log cut, so that members may change; it does not wait for the
 * child's leader.
 *
 * A replica of the child that the map wants on a node is made without founders, whatever its
 * members look like: its log does not begin at 1, and empty ones must not come together as a
 * group. */
struct part_split {
    u64 child;
    u32 block_first, block_count;
    u16 slot;
    str key;
};
void part_split(struct part *p, const struct part_split *split, const struct part_waiter *from);

/* By key: one that has half of the keys below it. Nothing is appended if there are too few. */
MUST_USE err part_middle(struct part *p, struct buf *key);
/* Likewise a key that has half of the requests below it. The first call begins to sample the
 * requests, of which there are about `per_second`. A later call appends a key if one has been found. */
void part_load_middle(struct part *p, u64 per_second, struct buf *key);
void part_end_load_sample(struct part *p);

/* ---- merge ---- */

/* `right` becomes part of its left neighbour, in this order:
 *
 *   1 part_freeze(right)        it refuses everything from now on (PART_WRONG_PLACE)
 *   2 part_merge(left)          done: the left has all keys
 *
 * or, to give up:
 *
 *   2 part_merge_cancel(left)   PART_REFUSED: it was merged already, carry the merge to its end
 *   3 part_unfreeze(right)      only when the cancel is PART_DONE
 *
 * part_freeze is answered when every member of the right has all of its log on disk, so that the
 * merge waits for nobody, and the leader's store has its rows; until then part_unfreeze may give it
 * up. Members must not change between 1 and 2. On each replica the left takes the rows over in
 * place, deletes what the right had of its own, and calls `gone(right)` when that is durable: free
 * the part, there is nothing of it on disk any more. */
struct part_merge {
    u64 right;
    struct log_pos final; /* the reply of part_freeze: part_final_decode */
};
void part_freeze(struct part *right, u64 left, const struct part_waiter *from);
MUST_USE err part_final_decode(str reply, struct log_pos *out);
void part_unfreeze(struct part *right, const struct part_waiter *from);
void part_merge(struct part *left, const struct part_merge *merge, const struct part_waiter *from);
void part_merge_cancel(struct part *left, const struct part_merge *merge,
                       const struct part_waiter *from);

/* ---- which keys a replica has, and when it may go ---- */

/* Frozen, or merged into its neighbour and `gone` follows. When the map does not name it any more:
 *
 *   not frozen, or empty   delete it at once (the node died before `gone`)
 *   frozen                 keep it for a minute, and while the left here stands before the merge
 *                          (part_waits_for_right). Then the left was refilled past the merge:
 *                          delete it, or what was split off since could not come here */
bool part_is_frozen(const struct part *p);
struct log_pos
part_frozen_at(const struct part *p); /* as part_freeze answers it; index 0: it is not */
/* On a leader: is a voter silent for PART_SILENT_AFTER, or so far behind that it catches up from disk? */
bool part_has_lagging_voter(const struct part *p);
bool part_waits_for_right(const struct part *p);
bool part_has_merged(const struct part *p, u64 right); /* that was its latest merge */
bool part_has_applied_own_term(const struct part *p);  /* a leader's span is not an earlier one */
/* The right that it waits for, if this node has lost that one's FREEZE; else 0. Once the other nodes have merged, none of them can
 * send it again, and only a snapshot of the left helps. */
u64 part_lost_right(const struct part *p);
/* The replica has no rows and would apply its log from the first entry, but a partition that was
 * split off later has rows here already, which those entries would overwrite. */
bool part_cannot_replay(const struct part *p);
void part_ask_for_snapshot(struct part *p); /* call it until neither of these two holds */
bool part_is_empty(const struct part *p);   /* it has no rows and no marker */

const struct span *part_span(const struct part *p); /* as applied; NULL: its machine is never cut */

/* This replica's store still holds rows of these slots or keys. No other replica that has them may
 * be made on this node: they come by themselves when this one has caught up with its split. */
bool part_covers(const struct part *p, const struct span *span);
