/* This node's share of an online backup: the cuts of the groups it leads (part/part.h: cut.c). The
 * coordinator is outside: it asks every node to hold, then every node to cut at one stamp, then
 * reads the rows from those who made them. */
#pragma once

#include "base/buf.h"
#include "server/node/node.h"

struct backup_group {
    u64 group;
    u64 hlc;               /* held: the greatest stamp it has given */
    u64 stamp, index;      /* of its cut */
    u64 unconfirmed_batch; /* of a ledger's member whose checkpoint may lack earlier writes */
    u32 unheard;           /* gateway_count_unheard */
    u8 state;              /* enum part_cut_state */
    bool is_drained;       /* node_backup_drain: no transaction over partitions is open */
};
typedef void (*backup_each_fn)(void *context, const struct backup_group *g);

#define BACKUP_HOLD_MAX                                                                            \
    (1200 * NANOS_MS) /* shorter than clients wait: a hold that is forgotten costs no error */

/* Leaderless replicas catch up anew, although they may have done so for an aborted backup. */
void node_backup_begin(struct node *n);
/* The groups that could be held here prepare no new transaction for so long, and are named. */
void node_backup_drain(struct node *n, nanos how_long, backup_each_fn each, void *context);
/* Of those led here: they stamp nothing for so long. Who is not named did not hold. */
void node_backup_hold(struct node *n, u64 id, nanos how_long, bool is_undrained,
                      backup_each_fn each, void *context);
/* Each group that was held under this id, cut or failed. */
void node_backup_cut(struct node *n, u64 id, u64 stamp, backup_each_fn each, void *context);
void node_backup_state(struct node *n, backup_each_fn each, void *context);
/* Rows that nobody reads go after two minutes: those of this stamp are wanted still. */
void node_backup_keep(struct node *n, u64 stamp);
void node_backup_skip_damaged(struct node *n, u64 group, u64 stamp); /* part_rows_skip_damaged */
void node_backup_end(struct node *n);
/* Rows as docs/formats/backup.md has them, from a cursor that begins empty. ERR_STALE: there is no
 * such cut. */
MUST_USE err node_backup_rows(struct node *n, u64 group, u64 stamp, struct buf *cursor,
                              size_t bytes, struct buf *out, u32 *rows, bool *last);
/* The same for the group's scripts and function libraries. */
MUST_USE err node_backup_scripts(struct node *n, u64 group, u64 stamp, struct buf *cursor,
                                 size_t bytes, struct buf *out, u32 *rows, bool *last);
