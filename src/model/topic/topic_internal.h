/* What the files of this folder share. */
#pragma once

#include "model/topic/aborted.h"
#include "model/topic/epochs.h"
#include "model/topic/machine.h"
#include "model/topic/producers.h"
#include "model/topic/queues.h"
#include "model/txn/prepared.h"
#include "replica/machine/machine.h"
#include "storage/segments/segments.h"
#include "wire/kafka/batch.h"

#define TOPIC_OFFSET_MAX ((u64)1 << 62)
#define TOPIC_MARKS_MAX  8

/* Replicated, together with the tables that follow it in struct topic. */
struct topic_state {
    u64 clock, ahead_us; /* machine_ops.clock_hlc and ahead_us */
    u64 start, end;
    bool is_restoring; /* clients are refused */
    struct topic_finished finished;
};

/* Tombstones below `end` had outlived all earlier records of their keys by this time. */
struct tombstone_mark {
    u64 end, time_ms;
};

struct aborted_copy { /* for the next round of compaction */
    struct aborted_range *at;
    u32 count, cap;
    bool is_partial;
};

/* This replica's own. `cleaned_to` and the marks are stored as the note of its segments. */
struct topic_compaction {
    u64 cleaned_to; /* below it no key occurs twice */
    struct tombstone_mark marks[TOPIC_MARKS_MAX];
    u32 mark_count;
    u64 look_at_ms;    /* TOPIC_UNLIMITED: only after an append or new settings */
    u64 retry_at_ms;   /* after a round that failed */
    bool avoids_spill; /* a spill has failed, so the next round covers one table of keys */
    struct aborted_copy aborted;
    struct compaction_round *round; /* under way */
};

struct topic {
    struct machine base;
    struct topic_options options;
    struct topic_settings settings;
    struct segments *segments;

    struct topic_state state;
    struct topic_epochs epochs;
    struct topic_rows rows;
    struct topic_producers producers;
    struct topic_aborted aborted;
    struct topic_queues queues;
    struct kv_txns *prepared; /* of two-phase commit; NULL until the first */

    struct topic_compaction compaction;
    u64 now_ms;                  /* of the latest turn */
    u64 dropped_to;              /* files below it went before the entry that deletes them came */
    u64 trimmed_at_ms;           /* when retention last advanced the start offset */
    struct topic_stats counters; /* only the counters are kept here */
};

static inline u64 topic_time_ms(const struct topic *t) { return machine_time_us(&t->base) / 1000; }

/* The start offset for reads. It is this replica's own, so no reply to a write may depend on it. */
static inline u64 topic_readable_start(const struct topic *t)
{
    return u64_max(t->state.start, t->dropped_to);
}

static inline u64 topic_stable_offset(const struct topic *t)
{
    return u64_max(t->state.start, topic_producers_oldest_open(&t->producers, t->state.end));
}

/* Retention and compaction stay below this offset. A report about other groups releases nothing. */
static inline u64 topic_finished_offset(const struct topic *t)
{
    if (!t->settings.groups) return TOPIC_UNLIMITED;
    return t->state.finished.groups == t->settings.groups ? t->state.finished.offset : 0;
}

static inline u64 topic_after(u64 time, u64 span) /* saturates at TOPIC_UNLIMITED */
{
    return span > TOPIC_UNLIMITED - time ? TOPIC_UNLIMITED : time + span;
}

/* Records without a timestamp age from the last append to their file. */
static inline u64 topic_age_from_ms(const struct segment_file *f, i64 timestamp_max)
{
    return timestamp_max >= 0 ? (u64)timestamp_max : f->appended_ms;
}

/* Retention by time spares a file that is younger than this, whatever its timestamps say. */
static inline u64 topic_grace_ms(const struct topic *t)
{
    return u64_min(t->settings.retention_ms, (u64)10 * 60 * 1000);
}

/* ---- state.c ---- */

struct topic_offsets topic_offsets_of(const struct topic *t);
void topic_state_encode(const struct topic *t, struct buf *out);
MUST_USE err topic_state_decode(struct topic *t, str bytes);
void topic_state_begin_paging(struct topic *t);
void topic_state_clear(struct topic *t);
u64 topic_state_digest(struct topic *t);

/* ---- append.c ---- */

enum topic_status topic_read_header(const struct topic *t, const struct topic_produce *request,
                                    struct kafka_batch *out);
enum topic_status topic_produce(struct topic *t, const struct topic_produce *request, u64 term,
                                struct topic_produced *out);
/* Stores the batch at `offset`, which is the end or beyond it, with the epoch of this term. */
void topic_append(struct topic *t, const struct kafka_batch *batch, u64 offset, u64 term);
/* When the active file has to be closed; TOPIC_UNLIMITED: never, or there is none. */
u64 topic_roll_due_ms(const struct topic *t);

/* ---- markers.c ---- */

enum topic_status topic_end_transaction(struct topic *t, const struct topic_marker *m, u64 term);

/* ---- participant.c: EXEC and the entries of two-phase commit ---- */

MUST_USE err topic_participant_apply(struct topic *t, const struct entry *e, u64 ver,
                                     struct buf *out);
void topic_participant_keys(const struct entry *e, machine_key_fn fn, void *context);
bool topic_participant_waits(const struct topic *t, const struct entry *e, u64 *since);

/* ---- backup.c ---- */

void topic_backup_begin(const struct topic *t, struct buf *state, u64 *rows);
void topic_backup_head(str state, struct buf *out, u64 *start);
MUST_USE err topic_backup_row(const struct machine_backup *b, u32 keyspace, str key, str value,
                              u64 *from, struct buf *out, bool *told);
/* The end of batches that ascend from `from`. 0: there are none, or they cannot be loaded. */
u64 topic_batches_end(str batches, u64 from, bool checks_crc);
enum topic_status topic_load(struct topic *t, str load, u64 term);

/* ---- fetch.c, search.c. Their errors are those of segments_read ---- */

MUST_USE err topic_fetch(struct topic *t, const struct topic_fetch *request, struct buf *out);
bool topic_fetch_waits(const struct topic *t, const struct topic_fetch *request);
MUST_USE err topic_list_offset(struct topic *t, const struct topic_list_offset *request,
                               struct topic_position *out);

/* ---- retention.c ---- */

/* Advances the start offset, if `offset` is beyond it. */
void topic_trim(struct topic *t, u64 offset);
void topic_drop_files_before(struct topic *t, u64 offset); /* machine_files.drop_before */
bool topic_trim_frees_file(const struct topic *t, u64 offset);
u64 topic_bytes_from(const struct topic *t, u64 offset);      /* from the extent that holds it */
u64 topic_retention_start(const struct topic *t, u64 now_ms); /* that the settings ask for */
u64 topic_retention_due_ms(const struct topic *t);            /* TOPIC_UNLIMITED: never */
void topic_retention_describe(const struct topic *t, u64 now_ms, struct topic_stats *out);

/* ---- maintenance.c ---- */

u64 topic_maintenance_due_us(const struct topic *t);
void topic_maintenance_find(const struct topic *t, u64 now_us, struct buf *body);
void topic_maintenance_find_space(const struct topic *t, u64 now_us, struct buf *body);
MUST_USE err topic_maintenance_apply(struct topic *t, str body);

/* ---- compaction.c ---- */

void topic_compaction_load(struct topic *t); /* the files were exchanged as a whole */
void topic_compaction_forget_from(struct topic *t, u64 offset); /* some were, from this offset */
void topic_compaction_drop_aborted(struct topic_compaction *c);
void topic_compaction_look_soon(struct topic *t);
u64 topic_compaction_turn(struct topic *t); /* returns the time of the next, or TOPIC_UNLIMITED */

/* ---- The rows that a request will read. Each function returns a ticket of store_fetch ---- */

u64 topic_load_fetch(const struct topic *t, str load);
u64 topic_fetch_aborted_rows(const struct topic *t, const struct topic_fetch *request);
u64 topic_trim_fetch(const struct topic *t, u64 offset);
u64 topic_maintenance_fetch(const struct topic *t, str body);

/* ---- check.c ---- */

MUST_USE err topic_check(struct machine *base);
