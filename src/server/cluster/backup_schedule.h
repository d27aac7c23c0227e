/* A backup schedule: its options, the lease of its agent, and the results of its last run. All three
 * are one definition (docs/formats/backup.md), so a result is stored only while the lease is held.
 * Times are Unix milliseconds by the clocks of nodes, and 0 is never. */
#pragma once

#include "base/buf.h"
#include "base/problem.h"

struct core;
struct core_keyspace;

enum { SCHEDULE_NAME_MAX = 64, SCHEDULE_REPOSITORY_MAX = 340, SCHEDULE_AGENT_MAX = 128 };

enum schedule_flag { /* stored */
                     SCHEDULE_RUNNING = BIT(0),
                     SCHEDULE_INTERRUPTED = BIT(1),
                     SCHEDULE_FAILED = BIT(2),
                     SCHEDULE_PARTIAL = BIT(3),
                     SCHEDULE_REHEARSAL_FAILED = BIT(4),
                     SCHEDULE_EXPIRY_FAILED = BIT(5),
};

/* The keyspaces that a backup could not have: ascending ids as u32 of the hidden keyspaces, and last
 * the id from which on no keyspace counts as included. Empty: there is no such backup. */
struct schedule_absent {
    str begun, complete, rehearsed;
};

struct backup_schedule { /* borrows its texts */
    str options;         /* a stored list: base/options.h */
    str to, include, exclude;
    u64 every_ms, keep_ms, rehearse_ms, lease_ms;
    u64 archive, backlog_bytes; /* `archive` is 1 with a continuous archive */

    str agent;
    u64 renewed_ms;
    u64 begun_ms, complete_ms, rehearsed_ms; /* when each of these backups began */
    struct schedule_absent absent;
    u32 flags;
};

bool schedule_decode(str text, struct backup_schedule *out);
void schedule_encode(const struct backup_schedule *s, struct buf *out);

/* `s` is zero for a new schedule. Changed options end the lease. */
bool schedule_set_options(struct backup_schedule *s, str options, struct problem *problem);
/* An agent may repeat a report. The problem's code is NOLEASE or INVALID. */
bool schedule_report(struct backup_schedule *s, str agent, str event, u64 now_ms,
                     struct problem *problem);

/* A time in the future counts as old too, so that a wrong clock hides no missing backup. */
u64 schedule_age_ms(u64 then_ms, u64 now_ms);
/* `absent` is a member of s->absent. */
bool schedule_has_keyspace(const struct backup_schedule *s, str absent, u32 id, str label);
/* Does the schedule's archive follow the log of this keyspace, unless a residency forbids that? An
 * archive always has `default`, which decides transactions, and with any topic the coordinator. */
bool schedule_archives(const struct backup_schedule *s, const struct core *map,
                       const struct core_keyspace *k);
bool schedule_selects(const struct backup_schedule *s, str label);
bool schedule_any_archives(const struct core *map, const struct core_keyspace *k);
bool schedule_has_agent(const struct backup_schedule *s, u64 now_ms);
bool schedule_is_backup_due(const struct backup_schedule *s, u64 now_ms);
bool schedule_is_rehearsal_due(const struct backup_schedule *s, u64 now_ms);
/* The worst problem apart from a missing agent, or NULL. */
const char *schedule_problem(const struct backup_schedule *s, u64 now_ms);
