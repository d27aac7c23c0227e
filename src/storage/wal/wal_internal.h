/* Inside the write-ahead log. The format is docs/formats/wal.md; who writes what:
 *
 *   format.c   bytes <-> structs, and which unit is valid by itself
 *   unit.c     struct wal_units: the open unit, units on their way, the durable prefix
 *   segment.c  struct wal_segments: the files of the log and which is next
 *   job.c      the blocking work of making and retiring files
 *   reclaim.c  struct wal_parts: what each part still needs, which file may go
 *   read.c     struct wal_reader: one part's entries, while the log is in use
 *   tail.c     struct wal_tail: the entries of many parts by position, for the archive
 *   scan.c     reading files at boot: headers, images, the proven end V
 *   walk.c     torn tail or damage: the order of reading
 *   recover.c  cutting the tail, taking up the log again
 *   mend.c     files that are missing in the middle
 *   witness.c  struct wal_witness: what another place than the log knows of it
 *   seal.c     units that are encrypted
 *   inspect.c  the same reading for people
 *   lane.c     struct wal_lane: the log for another thread */
#pragma once

#include "storage/wal/wal.h"

#include "base/list.h"

#define WAL_BLOCK        ((u64)4096)
#define WAL_FILE_HEADER  64
#define WAL_FILE_COPY_AT 2048 /* of block 0: the header's second copy, in another sector */
#define WAL_UNIT_HEADER  64
#define WAL_SEALED_HEADER 80 /* of an encrypted unit */
#define WAL_FRAME_HEADER 40
#define WAL_FORMAT       1
#define WAL_SPARES_MAX   16 /* as many as a log at its limit is released at once: a file that is deleted may be a discard of 64 MB */
#define WAL_SPARES_RETAINED 2 /* the same of retained files: the log does not soon need as many again */
#define WAL_QUIET        (20 * NANOS_MS) /* silence after which an empty unit proves the last one */
#define WAL_RETRY_FULL   (1 * NANOS_SEC) /* out of space: try to make the next segment this often */
#define WAL_WITNESS_EVERY (100 * NANOS_MS) /* at most this long the witness does not know what is durable */
#define WAL_NAME_BYTES   320             /* "<dir>/<name>" */

/* --- format.c --- */

struct wal_file_header {
    u32 reactor;
    u8 uuid[16];
    u64 seq, start_lsn, salt, bytes; /* bytes: of the whole file */
};

struct wal_unit_header {
    u32 crc;
    u64 lsn, salt, durable;
    u32 epoch, len, nframes, prev_crc;
    bool is_sealed;
};

/* Fill block 0 (WAL_BLOCK bytes). */
void wal_file_encode(const struct wal_file_header *h, u8 *block);

/* ERR_CORRUPT when neither copy is readable. *damaged: one of the two is not, or differs. */
MUST_USE err wal_file_decode(const u8 *block, struct wal_file_header *out, bool *damaged);

/* Write the header of a unit whose frames are in place; returns its checksum. h->crc is ignored. */
u32 wal_unit_encode(u8 *unit, const struct wal_unit_header *h);

/* Where a unit must say it is. */
struct wal_place {
    u64 lsn, salt;
};

/* Is there a unit at `at`, valid by itself (chain and epoch aside)? `room`: bytes to the end of the
 * file. NULL and *out filled, or why not; never reads beyond room. */
const char *wal_unit_check(const u8 *at, u64 room, struct wal_place place,
                           struct wal_unit_header *out);

/* Does the block at `at` bear the mark of a unit written for this very place, whole or torn? */
bool wal_unit_is_trace(const u8 *at, u64 room, struct wal_place place);

/* Bytes a frame takes in a unit. */
static inline size_t wal_frame_bytes(size_t payload)
{
    return WAL_FRAME_HEADER + (size_t)round_up(payload, 8);
}

/* Write one frame at `to`; returns the place of its payload there. */
str wal_frame_encode(u8 *to, const struct wal_frame *f, const str *parts, u32 count,
                     size_t payload_bytes);

/* Where the frames of a unit begin. */
u32 wal_unit_start(const u8 *unit);
u32 wal_unit_len(const u8 *unit); /* as its header says, unchecked */

/* Step through the frames of a valid unit: *offset starts at wal_unit_start. False at the end. */
bool wal_frame_next(const u8 *unit, u32 len, u32 *offset, struct wal_frame *f, str *payload);

/* The frames of a unit whose checksum matches: NULL, or what is wrong. */
const char *wal_frames_check(const u8 *unit, u32 len, u32 nframes);

/* --- seal.c --- */

/* Encrypt the frames of a unit, before its header is written. */
void wal_unit_seal(struct wal *w, u8 *unit, size_t len);
/* And back, in place. ERR_WRONG_KEY: it is not there, or it does not fit. */
MUST_USE err wal_unit_unseal(const struct keys *keys, u8 *unit, const struct wal_unit_header *h);

/* --- segments --- */

/* What one part has in one segment. */
struct wal_use {
    u32 part;        /* index in wal_parts.parts */
    u64 entry_last;  /* largest index of an entry that is not void; 0: none */
    u64 marker_last; /* largest index of a TRUNC_PREFIX, CKPT, SNAP_* frame; 0: none */
};

struct wal_segment {
    u64 seq, start_lsn, bytes, salt;
    struct file *file; /* NULL: not made yet, or closed because nothing is written there any more */
    u64 end_lsn;       /* end of the last unit placed here; start_lsn: none yet */
    u64 pin_lsn;       /* may not go before this is durable (a truncation freed entries in it) */
    struct wal_use *uses;
    u32 use_count, use_cap;
};

static inline u64 wal_segment_limit(const struct wal_segment *s)
{
    return s->start_lsn + s->bytes - WAL_BLOCK;
}

static inline u64 wal_segment_offset(const struct wal_segment *s, u64 lsn)
{
    return lsn - s->start_lsn + WAL_BLOCK;
}

struct wal_segments {
    struct wal_segment **at; /* oldest first; consecutive seq */
    u32 count, cap;
    u32 head;  /* where units are placed now */
    u32 retained; /* segments [0, retained) are released, and stayed because of wal_retain */
    u32 ready; /* segments [0, ready) exist on disk; the next one to make is at[ready] */
    u64 spares[WAL_SPARES_MAX];
    u32 spare_count;
    bool full;      /* there was no space for the next one */
    nanos retry_at; /* then, or when a job is to go on */
    u32 holders;    /* owners that need the space: make none out of it */
    u64 drain_to;   /* wal_drain: files before this seq are not retained */
    enum wal_growth growth;
    u64 archive_from, archive_bytes_max; /* wal_retain_from */
};

/* The log is short of the segments it wants if this is set: at[ready] exists in memory only. */
static inline bool wal_segments_lacking(const struct wal_segments *s)
{
    return s->ready < s->count;
}

struct wal_segment *wal_segment_push(struct wal *w, u64 seq, u64 start_lsn, u64 bytes);

/* Move placing to the next segment, which may not be on disk yet. */
struct wal_segment *wal_segments_advance(struct wal *w);

/* Start the next piece of work on files, if there is any and none is running. */
void wal_segments_maintain(struct wal *w, nanos now);

/* At boot: the next files may be of a life with smaller ones, in which not every entry of this one would find a place. */
MUST_USE err wal_segments_drop_small(struct wal *w);

/* Make every segment that is wanted, blocking: boot only. ERR_NO_SPACE sets stats.full. */
MUST_USE err wal_segments_make_now(struct wal *w, nanos now);

MUST_USE err wal_segments_job_done(struct wal *w, nanos now);
void wal_segments_free(struct wal *w);

/* Is the log full, or not any more? Tells it, once. */
void wal_segments_note_space(struct wal *w);

u64 wal_salt_of(const struct wal *w, u64 seq);
bool wal_name_parse(const char *name, u64 *seq, bool *spare);
void wal_name_segment(char *out, const char *dir, u64 seq);
void wal_name_spare(char *out, const char *dir, u64 seq);
void wal_name_new(char *out, const char *dir);

/* --- job.c --- */

enum wal_job_kind { WAL_JOB_MAKE, WAL_JOB_RETIRE };

/* Everything run() needs, copied, so that it shares nothing with the log. */
struct wal_job {
    struct env_job job;
    struct env *env;
    const char *dir; /* the log's copy; constant for its life */
    enum wal_job_kind kind;
    bool running;
    bool renamed;    /* what names say is changed, and not durable yet */
    bool unfinished; /* it has paused, or found no space at a step that cannot be taken back: it goes on from there */
    u64 zeroed, zeros_max; /* MAKE of a new file: bytes filled so far, and the most that one run fills */
    nanos started_at;      /* of this run */
    struct wal_file_header header; /* MAKE: of the segment wanted */
    bool from_spare;
    u64 spare_seq;     /* MAKE from this spare */
    bool keep;         /* RETIRE: as a spare; else unlink, that of spare_seq if from_spare */
    u64 retire_seq;    /* RETIRE */
    struct file *file; /* MAKE: the result. RETIRE: to close, or NULL */
};

#define WAL_ZEROS_PER_RUN (4 * MIB)

/* The run has succeeded, and a new file is not filled yet. */
static inline bool wal_job_has_paused(const struct wal_job *j)
{
    return j->kind == WAL_JOB_MAKE && !j->job.result && !j->from_spare && j->zeroed < j->header.bytes;
}

void wal_job_run(struct env_job *job);

/* --- reclaim.c --- */

struct wal_run { /* consecutive entries that nothing has truncated or replaced */
    u64 first, last; /* 0: none */
    u64 lsn;         /* of the first one's frame */
};

struct wal_part {
    u64 id, released; /* by the replica below */
    struct wal_run run; /* the newest */
    struct wal_retention retention;
    u32 repl;         /* the latest that wrote for the part */
    struct wal_frame hard_frame; /* the newest hard state staged, kept to stage it again */
    u8 *hard;
    u32 hard_len, hard_cap;
    u64 hard_seq, hard_lsn; /* the segment it is in, 0: none; its LSN */
    u64 next_seq, next_lsn; /* the same of the oldest one that was not seen durable yet, */
    u64 safe_seq;           /* and where the newest is that was */
    u64 use_seq;            /* the segment last used, and this part's place in its uses */
    u32 use_at;
    bool is_forgotten; /* and not looked up since */
};

struct wal_parts {
    struct wal_part *parts; /* in order of appearance */
    u32 count, cap;
    u32 *table; /* open addressing: index + 1 into parts, 0 free */
    u32 table_size;
    u32 last; /* index of the part looked up last */
    u32 forgotten; /* times since the last sweep */
};

/* Remember what a frame, placed at `lsn` in `s`, means for reclaiming. */
void wal_reclaim_note(struct wal *w, struct wal_segment *s, const struct wal_frame *f, str payload,
                      u64 lsn);
void wal_reclaim_forget(struct wal *w, u64 part);
void wal_reclaim_forget_others(struct wal *w, bool (*is_known)(void *context, u64 part), void *context);
void wal_reclaim_release(struct wal *w, u64 part, u64 index);
void wal_reclaim_retain(struct wal *w, const struct wal_retention *r);
struct wal_run wal_reclaim_run(struct wal *w, u64 part);
/* The oldest segment that may have this entry of the part's run; NULL: none has. */
const struct wal_segment *wal_reclaim_find(struct wal *w, u64 part, u64 index);
u64 wal_reclaim_holder(const struct wal *w); /* the first part whose entries hold the oldest live segment; 0: none */
void wal_reclaim_renewed(struct wal *w, u64 part, u64 lsn);

/* Stage again what keeps the oldest segment from going, if nothing else does. */
void wal_reclaim_restage(struct wal *w);

/* May the oldest segment go now? */
bool wal_reclaim_may_retire(const struct wal *w);
void wal_reclaim_free(struct wal *w);

/* --- unit.c --- */

struct wal_unit {
    struct disk_op op;
    u8 *data; /* block-aligned */
    size_t cap, used;
    u32 frames;
    u64 lsn;
    struct wal_segment *segment;
    nanos submitted;
    bool done;
    bool starved; /* the file system found no space for it: it is written again */
    struct list link;
};

struct wal_units {
    struct wal_unit *open; /* NULL: the next frame opens one at `cursor` */
    struct list closed;    /* full, not submitted: in order */
    struct list flying;    /* submitted, oldest first */
    struct list idle;      /* buffers of unit_bytes_max to use again */
    u32 flying_count, idle_count;
    u64 cursor;     /* LSN where the next unit starts if it fits the head segment */
    u64 staged;     /* LSN of the newest frame */
    size_t backlog; /* bytes used in closed and open units */
    u64 durable;
    u64 proved;        /* the largest `durable` submitted: what recovery would believe */
    u64 worth_proving; /* end of the last unit with frames that completed */
    u32 last_crc;      /* of the last unit submitted, for the chain */
    nanos quiet_since; /* the last completion */
    bool starving;     /* since one was starved none was written: nothing else leaves */
    nanos retry_at;    /* the starved leave again; NANOS_NEVER: they have */
    u64 chance;        /* of nonces; drawn anew when `sealed` begins at 0 */
    u32 sealed;
};

void wal_units_init(struct wal *w);
void wal_units_resume(struct wal *w, u64 cursor, u32 last_crc, nanos now);
void wal_units_submit(struct wal *w, nanos now);
nanos wal_units_proof_at(const struct wal *w);
void wal_units_done(struct wal *w, struct wal_unit *u, nanos now);
void wal_units_starve(struct wal *w, struct wal_unit *u, nanos now);
bool wal_units_are_starved(const struct wal *w); /* and wait for their time to leave again */
void wal_units_hasten(struct wal *w, nanos now); /* there is space now */
void wal_units_free(struct wal *w);

/* Write one empty unit at the cursor with blocking calls, durably: the end of wal_open. */
MUST_USE err wal_units_prove_now(struct wal *w);

/* End of everything placed so far, in whole blocks. */
void wal_units_leave_segment(struct wal *w); /* the next unit begins a file */
u64 wal_units_end(const struct wal *w);

/* --- scan.c --- */

struct wal_scan_file {
    u64 name_seq;
    struct file *file;
    struct wal_file_header header;
    u64 bytes;                      /* the file's size */
    bool header_ok, header_damaged; /* damaged: one of its two copies */
    bool refused;                   /* the device could not read all of it */
    bool used;                      /* of those out of the row: there are units in it */
};

struct wal_scan {
    struct env *env;
    const char *dir;
    struct wal_scan_file *files; /* the log's files, oldest first, consecutive unless broken */
    u32 count;
    bool broken;   /* some are missing between them: what they held is damage */
    bool headless; /* one before or behind them has units, and no header that says where they belong */
    struct wal_scan_file *unneeded; /* after those: unreadable or out of place, and without units */
    u32 unneeded_count;
    u64 *spares;
    u32 spare_count;
    bool new_tmp; /* a half-made file is there */
    u64 proven;   /* V */
};

/* The contents of one file. */
struct wal_image {
    u8 *bytes;
    u64 len;
    u64 bad_from, bad_to; /* blocks the device could not read; equal: none */
};

/* List dir and read all headers. `flags`: how to open files. ERR_CORRUPT: the device refuses a needed one. */
MUST_USE err wal_scan_open(struct wal_scan *s, struct env *env, const char *dir, u32 flags);
MUST_USE err wal_scan_prove(struct wal_scan *s); /* finds V */
void wal_scan_done(struct wal_scan *s);

MUST_USE err wal_image_read(struct env *env, struct file *f, u64 bytes, struct wal_image *out);
void wal_image_done(struct wal_image *i);

/* --- walk.c --- */

struct wal_walk_unit {
    u32 file_at; /* index in wal_scan.files */
    u64 offset;
    struct wal_unit_header header; /* zero when not valid */
    const u8 *bytes;               /* NULL when not valid, or encrypted by a key that is not there */
    u64 span;                      /* bytes of the file it takes */
    const char *problem;           /* NULL when valid */
};

struct wal_walk {
    struct wal_scan *scan;
    const struct keys *keys;
    bool may_lack_keys; /* for people: then encrypted units come without their bytes */
    /* Called for every unit, the ones cut or damaged too (problem set). */
    void (*on_unit)(void *context, const struct wal_walk_unit *u);
    void (*on_damage)(void *context, const struct wal_damage *d);
    void *context;

    /* The result: where the log ends. tail_at == scan->count: behind the last file. */
    u32 tail_at;
    u64 tail_offset, tail_lsn;
    u32 last_crc, last_epoch;
    u64 last_end; /* of the last unit accepted */
    bool any; /* a unit was accepted */

    /* inside */
    bool gap; /* units between the last accepted one and the next are missing: no chain */
    bool looking_ahead;
    struct wal_damage *accepted;
    u32 accepted_count;
    bool accepted_known;
};

MUST_USE err wal_walk_run(struct wal_walk *k);
void wal_walk_done(struct wal_walk *k);

/* The payload of the PAD frame that accepts damage. */
#define WAL_ACCEPT_BYTES 16
bool wal_accept_decode(const struct wal_frame *f, str payload, struct wal_damage *out);

/* --- mend.c --- */

/* Make the files that a broken row lacks, empty, and read the directory again. */
MUST_USE err wal_mend(struct wal *w, struct wal_scan *s, u32 flags);

/* --- recover.c --- */

MUST_USE err wal_recover(struct wal *w, wal_replay_fn on_frame, wal_damage_fn on_damage,
                         void *context);

/* --- witness.c --- */

struct wal_claims { /* what held when they were written */
    u8 uuid[16]; /* of the log; zeros: what is there must not be taken for whole */
    u64 begin;   /* nothing before it is needed */
    u64 end;     /* a unit that was on disk ended there; 0: there was none */
    u64 lost;    /* bytes that logs of this directory lost: wal_mileage */
    u32 epoch;   /* of the start that wrote them */
};

struct wal_found { /* what a start has read */
    u8 uuid[16];
    u64 begin, end; /* end of the last valid unit */
    u32 epoch;      /* of the last valid unit */
    bool files;     /* there were any */
    bool frames;    /* there was one in them */
};

struct wal_witness {
    struct file *file; /* NULL: there is none */
    struct disk_op op;
    u8 *block;
    bool flying, known; /* known: there were claims */
    bool no_frames;     /* in the log, at open */
    u64 serial;         /* the greatest written */
    struct wal_claims said, saying; /* durable; on their way */
    bool doubtful;      /* claims failed, and nobody relies on the log that there is */
    bool trusting;      /* somebody is about to: as soon as what was staged until then is durable */
    u64 trust_lsn, begin_wanted, found_end, found_mileage;
    bool has_notes;
    nanos next_at, retry_at;
    u32 notes_len;
    u8 notes[WAL_NOTES_MAX];
};

/* Both fill a zeroed one; there may be none. False: it cannot be read. */
bool wal_witness_decode(str bytes, struct wal_witness *t);
MUST_USE err wal_witness_read(struct env *env, const char *path, struct wal_witness *t);
/* What is wrong with what was found; NULL: nothing, for all one knows. */
const char *wal_witness_refutes(const struct wal_witness *t, const struct wal_found *f);
/* Before anything is written into the log: blocks. */
MUST_USE err wal_witness_open(struct wal *w, const struct wal_found *f, bool refuted);
void wal_witness_free(struct wal *w);
void wal_witness_turn(struct wal *w, nanos now);
nanos wal_witness_deadline(const struct wal *w);
MUST_USE err wal_witness_done(struct wal *w, nanos now);
/* May the oldest file go, so that the log begins at `begin`? If not, it may soon. */
bool wal_witness_lets_go(struct wal *w, u64 begin);

/* --- wal.c --- */

struct wal {
    struct env *env;
    struct wal_config config; /* dir is the log's own copy */
    u8 uuid[16];
    u64 reserve; /* bytes at the end of the last ready segment that take no entries */
    struct wal_units units;
    struct wal_segments segments;
    struct wal_parts parts;
    struct wal_job job;
    struct wal_witness witness;
    struct wal_stats stats;
    err failed;                 /* set once; the log takes nothing any more */
    struct wal_damage *damages; /* found at open, for wal_accept_damage */
    u32 damage_count;
    struct wal_lane { /* lane.c */
        const struct wal_lane_ops *ops; /* NULL: it is a log itself */
        void *context;
        struct wal_lane_state told;
        size_t used; /* of its room, since */
    } lane;
};

u64 wal_lane_stage(struct wal *w, const struct wal_frame *f, const str *parts, u32 count);
static inline size_t wal_lane_left(const struct wal_lane *l, size_t room) { return room > l->used ? room - l->used : 0; }

u64 wal_stage_frame(struct wal *w, const struct wal_frame *f, const str *parts, u32 count);
