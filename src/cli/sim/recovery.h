/* The workload `recovery`. Each function below runs on the operator, repeats its commands until they
 * succeed, and returns false only when the program is cancelled. */
#pragma once

#include "cli/sim/memory_backup.h"

/* In the order of enum reserved_keyspace. */
enum recovery_keyspace { ORDERS, TOTALS, SUMS, CACHE, RECOVERY_KEYSPACE_COUNT };

struct recovery {
    struct tool *admin, *writer;
    u32 ids[RECOVERY_KEYSPACE_COUNT];
    struct memory_backup backup;
    const char *awaited; /* by the operator, for the report of a stall */
    bool is_ending;
    u32 cycles;

    /* The writer adds the orders from 1 on, each exactly once. */
    u64 orders; /* that are acknowledged */
    bool writes, is_writing;
};

/* The operator's next commands run in this keyspace. */
static inline struct tool *recovery_enter(struct recovery *r, enum recovery_keyspace which,
                                          const char *awaited)
{
    r->awaited = awaited;
    r->admin->keyspace = r->ids[which];
    return r->admin;
}

/* ---- recovery_orders.c ---- */

void orders_run_writer(struct program *p);
bool orders_define(struct recovery *r);
bool orders_stop_writer(struct recovery *r);
void orders_try_pause(struct recovery *r); /* of a consumer, so that a backup has its backlog */
/* After a restore: sets r->orders, which must lie between the two. */
bool orders_count(struct recovery *r, u64 least, u64 most);
/* While the writer is stopped: adopts and resumes the consumers, and awaits their exact totals. */
bool orders_check(struct recovery *r);

/* ---- recovery_cache.c ---- */

bool cache_define(struct recovery *r); /* also confirms a restored origin */
/* While `holds`, the origin fails the cache's writes, which therefore stay pending. */
void cache_hold_writes(struct recovery *r, bool holds);
bool cache_write(struct recovery *r);
bool cache_write_refused(struct recovery *r);
bool cache_drop_origin(struct recovery *r, bool is_forced);
bool cache_check_restored(struct recovery *r); /* before cache_define */
bool cache_check_delivered(struct recovery *r);
