/* The machine's state, and the calls between its files.
 *
 * A failure of the store is kept in `failed`, and rows then look absent. machine.c returns it at
 * the end of the request, which stops the node, so the other files need not pass errors on. */
#pragma once

#include "base/hash_table.h"
#include "model/mvcc/codec.h"
#include "model/mvcc/machine.h"
#include "model/mvcc/reply.h"
#include "model/mvcc/rows.h"
#include "replica/machine/machine.h"
#include "storage/store/store.h"

#define MVCC_SAMPLES_MAX 16
#define MICROS_SEC       1000000

struct mvcc_retention { /* automatic compaction: compact.c */
    u64 window_us, revisions, epoch;
    u32 sample_count;
    struct mvcc_sample { /* `revision` was current at that time */
        u64 time_us, revision;
    } samples[MVCC_SAMPLES_MAX];
};

struct mvcc_state { /* all of it is in the checkpoint record */
    u64 clock, ahead_us;
    u64 revision, compacted;
    struct mvcc_position sweep; /* the first change that the sweep has not visited */
    u64 keys, changes, bytes;
    u64 leases_restarted_us; /* every lease lasts at least its TTL from this time */
    u64 outages_us;          /* the lease clock is so far behind the stamps */
    bool skips_outages;      /* from the first entry of level 4 on */
    u64 loaded;              /* there are no events through this revision */
    u32 load_sub;            /* makes the positions of loaded rows distinct */
    u64 loss_term;           /* of the latest accepted loss */
    bool in_use, is_loading;
    bool is_restoring;  /* the load is a restore, which clients must not see or end */
    bool has_lost_rows; /* an operator accepted a loss, so a missing row is no error */
    struct mvcc_retention retention;
    u32 alarm_count;
    struct mvcc_alarm alarms[MVCC_ALARMS_MAX];
};

struct mvcc_lease {
    struct hash_link link;
    i64 id;
    u64 ttl_s, deadline_us;
    u32 heap_index;
};

struct mvcc_leases { /* an index over the leases table: leases.c */
    struct hash_table by_id;
    struct mvcc_lease **heap; /* by deadline */
    u32 count, cap;
};

struct mvcc_step { /* an operation of a chosen branch */
    struct mvcc_item item;
    bool succeeded; /* IF */
    u32 count;      /* IF: its operations */
};

struct mvcc_plan { /* of the current transaction: plan.c */
    struct mvcc_step *steps;
    u32 count, cap;
    bool writes;
};

struct mvcc_work { /* the progress of the entry that is being applied */
    bool is_paused;
    u32 rows_left;     /* of this turn */
    u32 step;          /* of the plan, or the lease of an expiry entry */
    bool is_deleting;  /* that step has begun */
    struct buf resume; /* its next key */
    u64 deleted;
    u32 row_count;
    size_t result_at, reply_at; /* offsets in the reply buffer */
    struct buf reply;           /* from the first pause on */
};

#define MVCC_EXPORT_HOLDS 16

struct mvcc_export_hold { /* not replicated: a leader proposes no sweep until the hold ends */
    u64 revision, until_us;
    u32 exports;
};

struct mvcc {
    struct machine base;
    struct store *store;
    struct mvcc_options options;
    err failed;
    struct mvcc_state state;
    struct mvcc_leases leases;
    struct mvcc_plan plan;
    struct mvcc_work work;
    u32 sub; /* changes of the open revision; 0: the next change opens a new one */
    struct mvcc_position released; /* a hint for the leader: where the next mvcc_release begins */
    u64 sweep_after_us;            /* a leader proposes no sweep before this time */
    u64 swept_bytes;               /* since the last mvcc_reclaim, or the start */
    u64 sweep_changes; /* state.changes after the latest entry of an unfinished sweep, or 0 */
    u64 sweep_writes;  /* the changes written between that entry and the one before it */
    struct mvcc_export_hold export_holds[MVCC_EXPORT_HOLDS];
    /* Not replicated: the oldest revision with MVCC_HOLDS_REVISION in each of two periods. */
    struct mvcc_range_hold {
        u64 revision, period;
    } range_holds[2];
    struct mvcc_counts *counts; /* count_cache.c; NULL: empty */
    struct buf scratch, kept_value;
};

/* The time of the stamps, which never goes back. */
static inline u64 mvcc_time_us(const struct mvcc *m) { return hlc_us(m->state.clock); }

/* ---- table.c: rows of any table ---- */

bool mvcc_table_get(struct mvcc *m, enum mvcc_table table, str key, str *value);
void mvcc_table_put(struct mvcc *m, enum mvcc_table table, str key, str head, str body);
void mvcc_table_delete(struct mvcc *m, enum mvcc_table table, str key);

/* Copies rows in batches, so its user may read and write the store between two of them. A row
 * stays valid until the next call. */
struct mvcc_cursor {
    struct mvcc *m;
    enum mvcc_table table;
    str to;
    u32 batch_rows;
    bool has_more;
    struct buf from, batch;
    struct reader rows;
    str key, value;
};
/* [from, to); an empty `to` is the end of the table. `to` is borrowed. */
void mvcc_cursor_open(struct mvcc_cursor *c, struct mvcc *m, enum mvcc_table table, str from,
                      str to);
void mvcc_cursor_open_span(struct mvcc_cursor *c, struct mvcc *m, struct mvcc_span span); /* keys */
void mvcc_cursor_expect(struct mvcc_cursor *c, u64 rows); /* so that one scan reads them all */
bool mvcc_cursor_next(struct mvcc_cursor *c);
void mvcc_cursor_close(struct mvcc_cursor *c);

/* ---- history.c: the versions of a key ---- */

bool mvcc_key_get(struct mvcc *m, str key, struct mvcc_key_row *out); /* also a deleted one */
bool mvcc_key_parse(struct mvcc *m, str value, struct mvcc_key_row *out);
bool mvcc_change_parse(struct mvcc *m, const struct mvcc_cursor *c, struct mvcc_change *out);
/* A key's first change above `revision`. The first of its `links` must be above it. */
bool mvcc_change_after(struct mvcc *m, str links, u64 revision, struct mvcc_change *out);

struct mvcc_version {    /* a key as of some revision */
    struct mvcc_row row; /* without the value, until mvcc_version_load */
    struct mvcc_link link;
};
/* False: the key did not exist at `revision`, which must not be compacted. */
bool mvcc_version_at(struct mvcc *m, str key, const struct mvcc_key_row *row, u64 revision,
                     struct mvcc_version *out);
/* Both lend the value until the next write. False: it was in an accepted loss. */
bool mvcc_version_load(struct mvcc *m, struct mvcc_version *version);
bool mvcc_link_load(struct mvcc *m, struct mvcc_link link, struct mvcc_row *out);
bool mvcc_change_load(struct mvcc *m, struct mvcc_change *change);

/* `old` is the key's row, or NULL. The value must not lie in the store. */
void mvcc_history_put(struct mvcc *m, const struct mvcc_key_row *old, str key, str value,
                      i64 lease);
void mvcc_history_delete(struct mvcc *m, const struct mvcc_key_row *old, str key);
/* For a key without older changes: it gets `row` as its only version, or it vanishes. */
void mvcc_history_replace(struct mvcc *m, const struct mvcc_key_row *old,
                          const struct mvcc_row *row);
void mvcc_history_erase(struct mvcc *m, const struct mvcc_key_row *old, str key);
/* Removes what only reads before this change needed. */
/* Removes only the version before the change, which stays as an event. */
void mvcc_history_release(struct mvcc *m, struct mvcc_change change);
void mvcc_history_sweep(struct mvcc *m, const struct mvcc_change *change);

/* ---- range.c ---- */

enum mvcc_status mvcc_check_revision(const struct mvcc *m, u64 revision);
bool mvcc_is_unswept(const struct mvcc *m, u64 revision);
enum mvcc_status mvcc_hold_revision(struct mvcc *m, u64 revision, u64 time_us);
u32 mvcc_sweep_allowance(const struct mvcc *m, u64 time_us); /* in changes */
/* Appends a result. Without a budget it has the whole range, and false means that `out` has grown
 * beyond `out_max`. */
bool mvcc_range_run(struct mvcc *m, const struct mvcc_range *range,
                    const struct mvcc_budget *budget, size_t out_max, struct buf *out);
void mvcc_range_set_count(u8 *result, u64 count); /* of a range without filters */
enum mvcc_status mvcc_hash_run(struct mvcc *m, const struct mvcc_hash *hash, struct buf *out);

/* ---- count_cache.c ---- */

bool mvcc_range_is_page(const struct mvcc_range *range); /* of a range with an end */
/* As mvcc_range_run, but the last piece may count more keys than the budget allows to visit. */
void mvcc_page_run(struct mvcc *m, struct mvcc_range range, const struct mvcc_budget *budget,
                   struct buf *out);
void mvcc_counts_clear(struct mvcc *m); /* the keys of a revision may have changed */

/* ---- plan.c, txn.c ---- */

/* Evaluates the compares, fills m->plan and checks that all of it can run. */
enum mvcc_status mvcc_plan_make(struct mvcc *m, const struct mvcc_request *request);
/* Runs the plan from m->work.step, until its end or a pause. */
enum mvcc_status mvcc_txn_run(struct mvcc *m, struct buf *out);
/* Counts a deleted key. True: the turn is over, and the work continues at `key`. */
bool mvcc_work_pauses(struct mvcc *m, str key);

/* ---- events.c ---- */

u64 mvcc_first_event(const struct mvcc *m); /* the lowest revision that Changes accepts */
/* Where a scan for the changes begins. Their span has no change from `from` to before there. */
struct mvcc_position mvcc_changes_start(struct mvcc *m, const struct mvcc_changes *changes);
enum mvcc_status mvcc_changes_run(struct mvcc *m, const struct mvcc_changes *changes,
                                  struct buf *out);

/* ---- lease_clock.c. Each `time_us` is a time of stamps ---- */

static inline u64 mvcc_lease_clock(const struct mvcc *m)
{
    return mvcc_time_us(m) - m->state.outages_us;
}
u64 mvcc_lease_clock_at(const struct mvcc *m, u64 time_us); /* if the next entry came then */
void mvcc_lease_clock_advance(struct mvcc *m, u64 time_us); /* before state.clock moves there */
void mvcc_lease_clock_rewind(struct mvcc *m);               /* by the most that one gap counts */
bool mvcc_lease_clock_needs_entry(const struct mvcc *m, u64 time_us);

/* ---- leases.c ---- */

struct mvcc_lease *mvcc_lease_find(const struct mvcc *m, i64 id);
void mvcc_leases_load(struct mvcc *m); /* from their table */
void mvcc_leases_done(struct mvcc_leases *leases);
void mvcc_lease_set(struct mvcc *m, i64 id, u64 ttl_s);            /* creates or renews it */
void mvcc_lease_attach(struct mvcc *m, str key, i64 from, i64 to); /* 0: no lease */
bool mvcc_lease_has_keys(struct mvcc *m, i64 id);
void mvcc_lease_revoke(struct mvcc *m, struct mvcc_lease *lease); /* may pause */
void mvcc_leases_restart(struct mvcc *m);
void mvcc_leases_find_due(const struct mvcc *m, u64 time_us, u32 count_max, struct buf *ids);
void mvcc_leases_expire(struct mvcc *m, str ids); /* may pause */
enum mvcc_status mvcc_lease_grant(struct mvcc *m, i64 id, i64 ttl_s, u64 seed, struct buf *out);
void mvcc_leases_renew(struct mvcc *m, str ids, struct buf *out);
enum mvcc_status mvcc_lease_describe(struct mvcc *m, i64 id, bool with_keys, u64 time_us,
                                     struct buf *out);
enum mvcc_status mvcc_leases_list(struct mvcc *m, struct buf *out);

/* ---- compact.c ---- */

enum mvcc_status mvcc_compact(struct mvcc *m, u64 revision);
static inline bool mvcc_sweep_is_due(const struct mvcc *m)
{
    return m->state.sweep.revision < m->state.compacted;
}
void mvcc_sweep(struct mvcc *m, u32 count);
void mvcc_release(struct mvcc *m, struct mvcc_position start, u32 count);
void mvcc_reclaim(struct mvcc *m);
bool mvcc_retention_is_due(const struct mvcc *m, u64 time_us);
void mvcc_retention_run(struct mvcc *m);
void mvcc_revision_jump(struct mvcc *m, u64 loss_term);

/* ---- load.c ---- */

enum mvcc_status mvcc_load(struct mvcc *m, str records);
void mvcc_mark_in_use(struct mvcc *m);

/* ---- state.c ---- */

void mvcc_state_encode(const struct mvcc_state *state, struct buf *out);
MUST_USE err mvcc_state_decode(str bytes, struct mvcc_state *out);
bool mvcc_has_alarm(const struct mvcc *m, enum mvcc_alarm_type type);
enum mvcc_status mvcc_alarm_set(struct mvcc *m, struct mvcc_alarm alarm, bool activate,
                                struct buf *out);
void mvcc_summary_append(const struct mvcc *m, struct buf *out);
void mvcc_recount(struct mvcc *m);

/* ---- lost_rows.c ---- */

void mvcc_repair(struct mvcc *m);

/* ---- maintenance.c: the entries that the leader proposes by itself ---- */

bool mvcc_maintenance_is_possible(const struct mvcc *m);
void mvcc_maintenance_find(const struct mvcc *m, const struct machine_look *look, struct buf *body);
MUST_USE err mvcc_maintenance_apply(struct mvcc *m, str body);
void mvcc_loss_propose(const struct mvcc *m, u64 term, struct buf *body);
void mvcc_retention_propose(const struct mvcc *m, const struct keep_past *set, struct buf *body);
MUST_USE err mvcc_retention_apply(struct mvcc *m, str body);

/* ---- backup.c ---- */

void mvcc_backup_begin(const struct mvcc *m, struct buf *state, u64 *rows);
MUST_USE err mvcc_backup_row(const struct machine_backup *b, u32 keyspace, str key, str value,
                             u64 *from, struct buf *out, bool *told);
enum mvcc_status mvcc_export_run(struct mvcc *m, const struct mvcc_export *export, u64 time_us,
                                 struct buf *out);
bool mvcc_export_is_running(const struct mvcc *m, u64 time_us);

/* ---- fetch.c ---- */

u64 mvcc_fetch(struct mvcc *m, const struct mvcc_request *request); /* a ticket of store_fetch */

/* ---- check.c ---- */

void mvcc_check(struct mvcc *m);
