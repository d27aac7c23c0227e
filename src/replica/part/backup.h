/* The rows of a partition as of one stamp, for a backup that is consistent over many partitions:
 * cut.c, docs/formats/backup.md.
 *
 *   0 part_cut_drain  on all of them, until no transaction over partitions is open
 *   1 part_cut_hold   on all of them: nothing is stamped anywhere
 *   2 part_cut_make   with T, the greatest stamp that any has given: each logs a barrier stamped
 *                     T + 1 and goes on
 *   3 part_cut_rows   once the state is PART_CUT_READY
 *
 * What was acknowledged before the first hold is in. What is in one partition's cut did not depend
 * on what another's leaves out: whoever saw it acknowledged asks later than the last hold. A
 * barrier that commits in the term of the hold proves that nobody else led in between. */
#pragma once

#include "replica/part/part.h"

enum part_cut_state {
    PART_CUT_NONE,
    PART_CUT_HELD,    /* nothing is proposed, until the hold lapses */
    PART_CUT_LOGGED,  /* the barrier is on its way */
    PART_CUT_WRITING, /* it is applied; a checkpoint as of it is being written */
    PART_CUT_READY,   /* rows can be read */
    PART_CUT_FAILED,  /* leadership, the disk or time were lost; begin again */
};

/* Refuses new PREPAREs until then, or until the barrier is logged. Other writes go on. A later call
 * replaces the time, also by an earlier one.
 *
 *   is_drained   no transaction over partitions is open, so a hold would succeed
 *   false        this replica does not lead, has no quorum in reach, is about to be split or
 *                merged, or its machine has no backups */
bool part_cut_drain(struct part *p, nanos until, bool *is_drained);
/* `id` names this attempt; no other has it. An earlier cut is given up. False: as above, or a
 * transaction is open; then the partition drains for a second, for a caller that tries again. */
bool part_cut_hold(struct part *p, u64 id, nanos until, u64 *last_hlc);
/* For a partial backup: also with open transactions, whose prepared writes the rows then lack. */
bool part_cut_hold_undrained(struct part *p, u64 id, nanos until, u64 *last_hlc);
/* False: that hold has lapsed or was lost, or the stamp is not one to follow what was given. */
bool part_cut_make(struct part *p, u64 id, u64 stamp);
enum part_cut_state part_cut_state(const struct part *p, u64 *stamp, u64 *index);
void part_cut_end(struct part *p);
/* The calls above finish a suspended turn, however long that takes. This one gives up soon and
 * returns false. The replica then starts no entry for a second, so that a later attempt succeeds. */
bool part_cut_settle(struct part *p);

/* The rows of a cut that is ready; NULL: none is. They are those of the store as it was then. With
 * part_cut_take they are the caller's, and outlive a replica that is merged or moved. */
struct part_rows;
struct part_rows *part_cut_rows(struct part *p);
struct part_rows *part_cut_take(struct part *p);
void part_rows_free(struct part_rows *r);
u64 part_rows_part(const struct part_rows *r);
nanos part_rows_until(const struct part_rows *r); /* when nobody will read on */
/* Their reader has those of others to read first. Of another stamp: nothing. */
void part_rows_keep(struct part_rows *r, u64 stamp);
/* From now on, a record of BACKUP_MISSING_ROW replaces each run of damaged batches. */
void part_rows_skip_damaged(struct part_rows *r, u64 stamp);

/* The next rows, in the order of the store.
 *
 *   cursor      where to go on; empty at first
 *   bytes       about so many are appended to `out`; none while a worker reads segment files
 *   ERR_STALE   the cut has another stamp, or is not whole */
MUST_USE err part_rows_next(struct part_rows *r, u64 stamp, struct buf *cursor, size_t bytes,
                            struct buf *out, u32 *rows, bool *last);
/* The same for the scripts and function libraries of the cut (machine.h: backup_script). */
MUST_USE err part_scripts_next(struct part_rows *r, u64 stamp, struct buf *cursor, size_t bytes,
                               struct buf *out, u32 *rows, bool *last);
