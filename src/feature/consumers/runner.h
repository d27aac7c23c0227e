/* The runner of a consumer reads records after the cursor, and commits their effects together with
 * the next cursor in one transaction. The commit compares the cursor's version, so each record takes
 * effect once even if two nodes run the consumer, or if the outcome of a commit was unknown.
 *
 * After any failure the runner forgets what it knew, and reads the cursor again. */
#pragma once

#include "feature/consumers/consumer.h"
#include "model/consumer/batch.h"
#include "server/tasks/runners.h"

#define OUT_OF_RANGE "ERR the offset is out of range: the partition starts at "

struct records { /* one read of the source */
    struct buf bytes;
    struct record *at;
    u32 count, cap;
    struct change_place upto;   /* of a feed: all changes up to here are among them */
    struct record whole;        /* if `at` has the parts of one record */
    struct skipped_ids skipped; /* their old rows and keys that the view has skipped */
};

struct lane_state {
    nanos active_at;
    i64 next_offset; /* after the latest read; it may pass transaction markers */
};

struct build_progress {      /* since this runner last read the cursor */
    u32 ended_backfill;      /* its number; 0: none has ended */
    struct change_place end; /* the spare is complete once the cursor is here */
    u32 database;            /* that a verification is scanning */
    char scan_cursor[24];
    i64 differences;
    char different_key[CURSOR_TEXT_BYTES / 4];
};

struct sweep { /* of a published topic */
    u32 topic, count;
    i64 *offsets; /* of each partition: the keys of all earlier records have tombstones */
};

struct runner {
    struct job job;
    struct consumer consumer;
    struct definition_runner base;

    /* For metrics. */
    u64 records_committed;
    i64 lag_ms;
    u32 failures; /* in a row */

    /* Private to this folder. */
    u32 fetch_count;                 /* records to ask of each partition */
    u32 suspects;                    /* one of the next so many records fails; 0: none does */
    char skip_at[CHANGE_PLACE_TEXT]; /* the record that an operator has asked to skip */
    bool skips_source;               /* the same, of a source that has lost records */
    bool hides_removals;             /* as in struct batch, by the map of `flows_epoch` */
    u64 flows_epoch;
    struct records records;
    struct build_progress build;
    struct sweep sweep;
    bool has_appended_all; /* see runner_await_appends */
    nanos acknowledged_at;
    size_t unacknowledged_bytes;
    struct lane_state *lanes; /* of a topic, as the next two */
    bool *is_idle;
    u32 lane_count, next_lane;
    nanos poll_interval;
    i64 closed_until_ms; /* no window that ends by then is open */
};

struct runner *runner_start(struct redis_door *d, const struct core_definition *definition);
void runner_stop(struct runner *r); /* cancels it */
bool runner_is_failing(const struct runner *r);

/* ---- Within this folder. False sets r->job.error ---- */

/* runner.c. Both take over the effects, and make `next` the runner's cursor. */
bool runner_commit(struct runner *r, struct commands *effects, const struct cursor *next);
bool runner_commit_with_spare(struct runner *r, const struct cursor *next, const char *what);

/* sources.c */
bool source_begin(struct runner *r, u32 source, struct cursor *next);
bool source_inherit(struct runner *r, u32 source, struct cursor *next); /* from a backup */
bool source_read(struct runner *r, bool may_wait);                      /* into r->records */
void source_pass_all(const struct runner *r, struct cursor *next);      /* of r->records */
bool source_acknowledge(struct runner *r);
bool source_has_lost_records(const struct runner *r); /* by the latest error */
bool source_skip_loss(struct runner *r, u32 source, struct cursor *next);

/* apply.c */
bool runner_begin_batch(struct runner *r, struct batch *b); /* batch_done in any case */
bool runner_commit_batch(struct runner *r, struct batch *b);
bool runner_apply(struct runner *r);         /* some or all of r->records */
bool runner_close_windows(struct runner *r); /* those behind the watermark */

/* calls.c. In place of runner_apply, for call=. */
bool runner_call(struct runner *r);
bool consumer_check_url(struct job *job, str url); /* against this node's list */

/* erasures.c. Both functions examine r->records. */
bool runner_look_up_erasures(struct runner *r); /* sets is_erased */
bool view_check_erasures(struct runner *r, bool *needs_rebuild);

/* failures.c. The first of r->records has failed with r->job.error. */
bool runner_handle_failing_record(struct runner *r);

/* sweep.c. The first of r->records is a flush. */
bool runner_sweep_topic(struct runner *r);
/* After a failure, the cursor can be ahead of the topic: a commit is decided, but its records are not
 * appended yet. Locks order only the records of one key, and a flush is ordered with all keys. */
bool runner_await_appends(struct runner *r);

/* builds.c */
bool view_check_keyspace(struct runner *r);
bool view_begin_build(struct runner *r, struct cursor *next, enum view_build build);
bool view_serve_requests(struct runner *r);
bool view_delete_old_skips(struct runner *r);
bool runner_continue_build(struct runner *r); /* of a view, or a snapshot=yes */
