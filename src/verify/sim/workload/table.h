/* The workloads: a file and a row each. */
#pragma once

#include "verify/sim/resp_client.h"

extern const struct workload workload_registers; /* SET, GET, MGET on a few hot keys */
extern const struct workload
    workload_counters;                       /* Q.SESSION CALL ... INCR, repeated until answered */
extern const struct workload workload_plain; /* INCR without a session, each node as it comes */
extern const struct workload workload_transfers; /* MULTI/EXEC: sums stay, a text grows */
extern const struct workload
    workload_expiry; /* SET PX: not gone early, not served late, never back */
extern const struct workload workload_pipelines; /* many commands at once, answers in order */
extern const struct workload
    workload_watchers;                      /* WATCH as compare-and-set, among GETSET, SETNX, DEL */
extern const struct workload workload_wide; /* more and larger values than the front table holds */
extern const struct workload workload_mixture; /* many commands, only for replicas to agree on */
extern const struct workload workload_spread;  /* SET, GET over the partitions of made keyspaces */
extern const struct workload
    workload_collections; /* lists, sets, hashes and sorted sets that live for a while */
extern const struct workload workload_queues;  /* RPUSH and BLPOP */
extern const struct workload workload_lists;   /* long ones, of one client each */
extern const struct workload workload_scripts; /* long ones, and SCRIPT KILL */
extern const struct workload
    workload_copies; /* SET, GET, and copies that CLIENT TRACKING keeps good */

extern const struct workload
    workload_locks; /* Q.LOCK, and writes behind FENCE by who may have lost it */
extern const struct workload workload_feed; /* Q.FEED tells what others SET, in order */
extern const struct workload
    workload_carts; /* both sides of a cut change the same keys: with --eventual */
extern const struct workload workload_flags;       /* Q.CAS, in made keyspaces: with leader=none */
extern const struct workload workload_conditions;  /* likewise: SET IFEQ, DELEX, DELIFEQ */
extern const struct workload workload_indexes;     /* likewise: JSON and FT commands */
extern const struct workload workload_consumers;   /* a trigger, a view and processors */
extern const struct workload workload_origins;     /* caches over a simulated HTTP service */
extern const struct workload workload_projections; /* copies in a view and through a topic */
extern const struct workload workload_snapshots;   /* the paged reads of `quorate sql` */
extern const struct workload workload_recovery;    /* backup and restore: cli/sim/recovery.c */
extern const struct workload workload_budgets;     /* Q.DP, until each budget is spent */
extern const struct workload workload_sums;        /* Q.SUM, as one party */
extern const struct workload workload_subjects;    /* erasures and purges, with residency=strict */
extern const struct workload workload_disk_quota;  /* writes and deletes around a disk quota */
extern const struct workload workload_replacement; /* --replace and undrop: cli/sim/replacement.c */
extern const struct workload
    workload_sagas; /* of two steps, with workers that refuse and are slow */
extern const struct workload workload_bank; /* MULTI/EXEC over partitions: sums stay */
extern const struct workload
    workload_appends; /* likewise: lists and registers that tell the order of all transactions */
extern const struct workload workload_tokens;  /* likewise: LMOVE, BLMOVE, scripts */
extern const struct workload workload_persist; /* likewise: keys that expire meanwhile */
extern const struct workload workload_flushes; /* likewise: MSET beside FLUSHDB */
extern const struct workload workload_batches; /* likewise: the commands of the mixture */
extern const struct workload workload_across;  /* MULTI/EXEC over two keyspaces */
extern const struct workload workload_pairs;   /* MSET over partitions, as the feed shows it */
extern const struct workload workload_past; /* reads of one moment, then and later: with --past */
extern const struct workload workload_messages; /* PUBLISH and SUBSCRIBE */

extern const struct workload
    workload_levels; /* GET at every level, sessions over connections by their token */

extern const struct workload workload_subscriptions; /* readers that move each other's position */
extern const struct workload workload_retries; /* a session's calls over partitions, repeated */
extern const struct workload workload_ordered; /* pipelines=ordered: no flag before its data */
extern const struct workload workload_calls;   /* a trigger that posts each change */
extern const struct workload workload_contracts; /* a ledger that only its functions write */
extern const struct workload workload_archive;   /* the agent, and restore --at: cli/sim/archive.c */

/* NULL: no such row. */
const struct workload *workload_at(u32 row);
struct workload_needs workload_needs(u32 row);
bool workload_is_on_request(u32 row); /* outside a swarm it runs only if --workloads names it */
u32 workload_row(const struct workload *k);
