/* Writes the batches that a replica receives from another one into staged files. These belong to no
 * checkpoint, so the replica's own files stay valid until the whole range has arrived. A finished
 * staged file carries its index in a trailer (docs/formats/segments.md), and the next intake for the
 * same range goes on behind it: after a crash, a change of leader, or with another source.
 *
 *     in = segment_intake_new(user, range, outline, file_bytes);
 *     while (segment_intake_next(in) < range.to) segment_intake_add(in, piece);
 *     segment_intake_finish(in);
 *     segment_intake_files(in) go into the replica's list; segment_intake_end(in, INTAKE_TAKEN);
 *
 * `new`, `add` and `finish` each start a job, and the next call waits for its end. */
#pragma once

#include "storage/segments/source.h"

struct segment_range {
    u64 from; /* 0: wherever the source begins */
    u64 to;
    bool may_resume; /* false: the partition has no staged files, so nobody looks for them */
};

/* May the replica's batches below `offset` be followed by those of this source? Not if the source
 * has a gap there, or has dropped a tombstone that one of those batches still needs. */
bool segment_outline_continues(const struct segment_outline *source, u64 offset);

struct segment_intake;

/* Takes over the partition's staged files that fit, and deletes the others. A staged file ends with
 * the source's file, or at `file_bytes`. */
struct segment_intake *segment_intake_new(const struct segment_user *user,
                                          struct segment_range range,
                                          const struct segment_outline *source, u64 file_bytes);

/* ERR_WOULD_BLOCK: a job runs. After another error the intake can only be ended. */
MUST_USE err segment_intake_state(const struct segment_intake *in);
u64 segment_intake_next(const struct segment_intake *in); /* the first offset that it lacks */
/* Copies the piece. The job fails with ERR_MALFORMED unless it has whole batches, in order. */
void segment_intake_add(struct segment_intake *in, const struct segment_piece *piece);
/* Makes the files durable under their final names. */
void segment_intake_finish(struct segment_intake *in);
/* The new files, and the greatest `removed_to` of their sources. The caller may take the files. */
struct segment_list *segment_intake_files(struct segment_intake *in);

enum segment_intake_end {
    INTAKE_TAKEN,       /* the replica lists the finished files */
    INTAKE_INTERRUPTED, /* what has arrived stays for the next intake */
    INTAKE_STOPPED,     /* the node stops or the replica goes: no further job is started */
};
/* Frees the intake, also while a job runs. Accepts NULL. */
void segment_intake_end(struct segment_intake *in, enum segment_intake_end how);

/* Deletes the partition's staged files in the background. */
void segment_intake_discard(const struct segment_user *user);
