/* The write-ahead log: one per reactor, shared by every group. Entries, hard state and markers of all
 * groups are staged as frames in one open unit; a unit is one durable write (group commit without a
 * timer). An LSN is a byte position in the log's whole life; a frame is durable once
 * wal_durable() >= the LSN wal_stage() returned for it.
 *
 *   lsn = wal_stage(w, &frame, parts, count);      stage as many as the turn brings
 *   wal_flush(w);                                  at the end of the turn
 *   wal_on_disk_done(w, op);                       at ENV_DISK_DONE; then look at wal_durable()
 *
 * The format, torn tail against corruption, and recycling: docs/formats/wal.md. */
#pragma once

#include "base/timings.h"
#include "runtime/env/env.h"

struct keys;
struct wal;

enum wal_frame_type {
    WAL_ENTRY = 1,        /* index, term: one log entry; flags = its kind */
    WAL_HARD_STATE = 2,   /* payload: the group's hard state, opaque here */
    WAL_TRUNC_SUFFIX = 3, /* index: entries >= index are void from here on */
    WAL_TRUNC_PREFIX = 4, /* index, term: entries <= index are not needed any more */
    WAL_CKPT = 5,         /* index, term: the store's marker reached it */
    WAL_SNAP_BEGIN = 6,   /* index, term: an install is about to replace the store's rows */
    WAL_SNAP_DONE = 7,
    WAL_PAD = 15,
};

struct wal_frame { /* what a caller says of a frame; the wire header adds lengths and checksums */
    u8 type, flags;
    u64 part, index;
    u32 term, repl;
};

/* What recovery hands over, in log order, before wal_open returns. payload is borrowed for the call. */
struct wal_replayed {
    struct wal_frame frame;
    str payload;
    u64 lsn; /* end of the frame's unit */
};

struct wal_damage { /* units that were acknowledged and cannot be read: never a torn tail */
    u64 lsn_from, lsn_to;
    u64 file_seq; /* 0: files are missing, or all of it is older than it was; the range may be empty then */
    bool accepted; /* no news: wal_accept_damage was called for it in an earlier life */
};

typedef void (*wal_replay_fn)(void *context, const struct wal_replayed *r);
typedef void (*wal_damage_fn)(void *context, const struct wal_damage *d);

struct wal_config {
    const char *dir;          /* e.g. "wal/r0" */
    u32 reactor;
    u32 boot_epoch;           /* grows at each start; goes into every unit */
    u64 segment_bytes;        /* 64 MiB; a multiple of 4096; smaller in tests and the simulator */
    u32 units_in_flight_max;  /* 1 or 2 */
    size_t unit_bytes_max;    /* 1 MiB; exceeded only by one large frame */
    size_t frame_bytes_max;   /* largest payload: the value limit plus room for headers */
    size_t backlog_bytes_max; /* staged but not yet submitted; beyond it wal_room() is 0 */
    u64 salt;                 /* random: tells this life of a recycled file from the last */
    /* A small file outside `dir` that tells a log that has lost files, or is an older copy, from one that was never longer.
     * NULL: none, and such a log is taken for whole. */
    const char *witness;
    bool alone; /* nobody could refill what is lost: wal_open then refuses, and writes nothing */
    const struct keys *keys; /* units are encrypted by the newest; NULL: they are plain */
};

struct wal_stats {
    u64 units, bytes, frames, segments, recycled;
    u64 durable_lsn, staged_lsn;
    nanos last_write_ns, max_write_ns; /* submit to durable */
    nanos last_write_at;               /* when it was durable; 0: none yet */
    struct timings writes;             /* likewise from submit to durable */
    bool full; /* out of space: wal_room is 0, wal_space is what is left */
    bool held; /* by an owner that found no space: wal_hold */
    u64 times_full;
};

/* Does a file of this size hold a frame with such a payload? */
bool wal_segment_holds(u64 segment_bytes, size_t frame_bytes);

/* Open or found the log in config.dir and replay it: boot only, blocks. The torn tail is cut and
 * durably zeroed; damage below the proven durable end is reported through on_damage, and the frames
 * around it are still replayed. ERR_CORRUPT only if `alone`; ERR_IO if the device refuses
 * the header of a needed file.
 * Idempotent under a crash at any of its own writes. Two files are ready when it returns. */
MUST_USE err wal_open(struct env *env, const struct wal_config *config, wal_replay_fn on_frame,
                      wal_damage_fn on_damage, void *context, struct wal **out);

/* Copy a frame into the open unit. The payload is the concatenation of `parts`. The caller has
 * checked wal_room() (except for hard state, which always fits). Returns the frame's LSN. */
u64 wal_stage(struct wal *w, const struct wal_frame *f, const str *parts, u32 count);

/* Bytes that may still be staged; 0 when the backlog is at its limit or the disk is full. A frame
 * takes its payload plus WAL_FRAME_OVERHEAD. Taking more than there is room is not an error: what finds
 * no place waits in memory, and nothing behind it gets durable. */
#define WAL_FRAME_OVERHEAD ((size_t)48)
size_t wal_room(const struct wal *w);

/* The same for entries that a leader has taken already: what find their place in files that are there, however long the
 * backlog unless it is at its limit. With a full disk that is the rest of the last file, half its reserve included:
 * few and small entries, such as the no-op of a new term; the other half is for hard state alone. */
size_t wal_space(const struct wal *w);

/* While held by anyone, no file is made out of new space, only out of released ones, and the log is `full` when it lacks one: an
 * owner needs the space, and has to have it before anything can be released. */
void wal_hold(struct wal *w, bool hold);

/* How much of the disk the log may take. Each value includes those before it. Not for a lane. */
enum wal_growth {
    WAL_GROWS,
    WAL_NO_SPARES,
    WAL_SHRINKS,  /* no file is retained for a follower */
    WAL_RECYCLES, /* a third file is not made: the log is `full` until the oldest is released */
};
void wal_set_growth(struct wal *w, enum wal_growth growth);
u64 wal_surplus_bytes(const struct wal *w); /* on disk, beyond the two files that every log has */

/* Close and submit the open unit unless enough units are in flight already. After `quiet_after` of
 * silence an empty unit proves the last one; wal_deadline says when to call again. */
void wal_flush(struct wal *w, nanos now);
nanos wal_deadline(const struct wal *w);

/* Take a disk or job completion that belongs to this log. An error is final: the node must stop
 * (a failed flush leaves unknown bytes); want of space is none: the log is `full`, and tries again. */
MUST_USE err wal_on_disk_done(struct wal *w, struct disk_op *op, nanos now);
MUST_USE err wal_on_job_done(struct wal *w, struct env_job *job, nanos now);
bool wal_owns_op(const struct wal *w, const struct disk_op *op);
bool wal_owns_job(const struct wal *w, const struct env_job *job);

u64 wal_durable(const struct wal *w); /* everything below is on disk */
u64 wal_staged(const struct wal *w);  /* end of what has been staged so far */

/* Entries of `part` up to `index` are not needed for recovery any more (they are in the store's
 * durable marker). Files all of whose entries are released, and whose newest HARD_STATE of each part has
 * been staged again in a later durable unit, are recycled; wal rewrites those hard states by itself.
 */
void wal_release(struct wal *w, u64 part, u64 index);
/* Entries that cannot be released for long hold the oldest file, and with it all others. Is it this part's? Then its owner may stage
 * all that it needs again. `lsn` is the first of these: once they are durable, nothing that was staged before holds a file. */
bool wal_is_held_by(const struct wal *w, u64 part);
void wal_renewed(struct wal *w, u64 part, u64 lsn);
/* Nothing of this part is needed any more, hard state included: its replica here is gone, durably. */
void wal_forget(struct wal *w, u64 part);
/* After recovery: what it found of parts that are not known here any more is not needed. */
void wal_forget_others(struct wal *w, bool (*is_known)(void *context, u64 part), void *context);
u64 wal_bytes_live(const struct wal *w); /* what recovery needs: retained files are not counted */

/* Released files stay while they have entries of `part` from index `from` on (0: none), up to about bytes_max of
 * files. A log that is short of space retains nothing. */
struct wal_retention {
    u64 part, from, bytes_max;
};
void wal_retain(struct wal *w, const struct wal_retention *r);
u64 wal_bytes_retained(const struct wal *w);
/* The last entry of `part` in the oldest file, if that file is retained for `part`; else 0. */
u64 wal_retained_index(const struct wal *w, u64 part);

/* Go on in a new file, and recycle all earlier ones as soon as they are released, also those that wal_retain would
 * keep. Not for a lane, nor while the log is full. */
void wal_drain(struct wal *w);
bool wal_is_drained(const struct wal *w); /* no open will read those files again */

/* ---- read.c: durable entries of one part, while the log is in use; not for a lane ---- */

struct wal_reader;
struct wal_reader *wal_reader_new(u64 part);
void wal_reader_free(struct wal_reader *r);
/* The job that reads the next piece of the log in search of entry `index`. The caller sets its owner and submits it.
 * NULL: the log does not have that entry. */
struct env_job *wal_reader_begin(struct wal *w, struct wal_reader *r, u64 index);
/* After the job: hands over the piece's entries from `index` on, which may be none. An error means that the entry
 * behind these cannot be read; the log itself goes on. */
MUST_USE err wal_reader_end(struct wal *w, struct wal_reader *r, wal_replay_fn on_entry, void *context);

const struct wal_stats *wal_stats(const struct wal *w);
struct wal_pressure { /* on its limits, now */
    u64 backlog_bytes, backlog_bytes_max; /* staged and not on disk */
    u64 reserve_bytes;                    /* of the last file, for hard state when space is out */
};
void wal_pressure(const struct wal *w, struct wal_pressure *out);

/* Free the log. In flight operations must have ended, or the world has (crash in the simulator). */
void wal_free(struct wal *w);

/* Damage stays in the log until its file is recycled, so each open finds it again. Call this after
 * staging what the damage means (the hard state of every group that may have lost frames): once it is
 * durable, later opens report the same range with `accepted` set. Nothing happens without damage. */
void wal_accept_damage(struct wal *w);

/* Files of the log are missing, or it is older than it was: wal_open has reported it as damage, behind all frames, and will again
 * at each start until wal_trust. Until then nobody may rely on what the owner promises now; should the lost files come back,
 * they are the log. wal_trust takes a moment: wal_is_doubtful says when. */
bool wal_is_doubtful(const struct wal *w);
bool wal_is_new(const struct wal *w); /* wal_open found nothing in it; files may be there of a start that ended early */
void wal_trust(struct wal *w);
/* Others know that this log went further: at the next start it is doubtful. Blocks; the owner starts again. */
MUST_USE err wal_distrust(struct wal *w, u64 mileage);
/* How far the logs of this directory have come together, in bytes. It never falls, unless the directory itself is an older copy:
 * then what others have heard is more than it was at the start. */
u64 wal_mileage(const struct wal *w);
u64 wal_mileage_found(const struct wal *w); /* by wal_open */

/* A few bytes of the owner's, kept by the witness: written with its next claims, or `soon`. */
#define WAL_NOTES_MAX 4000
void wal_keep(struct wal *w, str notes, bool soon);
str wal_kept(const struct wal *w); /* until the next wal_keep */

/* ---- lane.c: the log, as replicas that another thread runs see it ----
 *
 * For them it is a log like any other, whose LSNs count their frames. What they do is told, in order, to who has the log itself;
 * he says what has become durable, and how much room there is. Boot and flush are not for it. */
struct wal_lane_ops {
    void (*stage)(void *context, const struct wal_frame *f, const str *parts, u32 count);
    void (*release)(void *context, u64 part, u64 index);
    void (*retain)(void *context, const struct wal_retention *r);
    void (*hold)(void *context, bool hold);
};
struct wal_lane_state {
    u64 durable; /* by the lane's count */
    size_t room, space;
    u64 bytes_live;
    bool full;
};
struct wal *wal_lane_new(const struct wal_lane_ops *ops, void *context); /* wal_free */
bool wal_is_lane(const struct wal *w);
void wal_lane_set(struct wal *lane, const struct wal_lane_state *s);
u64 wal_lane_mark(struct wal *lane); /* as if a frame was staged, and nobody told of it */
struct wal_lane_state wal_lane_view(const struct wal *w); /* of the log itself, but for `durable` */

/* Read-only inspection: calls on_unit for each unit of every file in order. Without the keys of encrypted units, which may be NULL,
 * they come without their frames. */
struct wal_unit_info {
    u64 file_seq, offset, lsn, durable;
    u32 epoch, bytes, frames;
    bool valid;
    const char *problem; /* NULL, or why it is not valid */
};
typedef void (*wal_unit_fn)(void *context, const struct wal_unit_info *u);
MUST_USE err wal_inspect(struct env *env, const char *dir, const char *witness, const struct keys *keys, wal_unit_fn on_unit, wal_replay_fn on_frame,
                         wal_damage_fn on_damage, void *context);
