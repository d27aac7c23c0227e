/* The workload `archive`: the agent of the continuous archive, and an operator who restores it. */
#pragma once

#include "cli/backup/archive_agent.h"
#include "cli/backup/archive_choice.h"
#include "cli/backup/flags.h"
#include "cli/sim/memory_store.h"
#include "cli/sim/tool.h"

#define SIM_REPOSITORY "s3://backups/sim"
#define SIM_KEYS_FILE  "s3://backups/sim.keys"
#define SIM_EXCLUDED   "sums-party" /* an archived keyspace refuses secret shares */
#define SIM_SCHEDULE   "sim"

enum { ARCHIVE_PROCESSES = 2, ARCHIVE_KEYSPACES = 2 };
enum { ARCHIVE_PLACES = 12 }; /* in Redis; each has a set of links, and an account */

enum link_kind {
    LINK_OBJECT,
    LINK_RECORD,
    LINK_OFFSET,
    LINK_ETCD_KEY,
    LINK_KINDS
}; /* beside Redis */

struct hold_instant {    /* when a hold had begun on all nodes, and ended on none */
    u64 point_us;        /* 0: the hold has given no point */
    struct buf groups;   /* struct group_instant */
    u64 links;           /* of the chain, acknowledged; one more may have been sent */
    size_t purged_bytes; /* of sim_archive.purged */
};

struct agent_process {
    struct tool_env env; /* of all threads */
    struct sim_archive *archive;
    struct tool *threads[ARCHIVE_ACTIVITIES];
    struct archive_agent *agent; /* NULL: the process is not running */
    struct verb_call call;
    nanos dies_at;
    u32 busy_threads;
    u64 noted_hold; /* the latest hold that has an instant, */
    u32 instant;    /* and its place */
};

struct sim_archive {
    struct world *world;
    struct tool *admin, *chain_writer, *teller, *eraser;
    u32 ids[ARCHIVE_KEYSPACES]; /* 0 until the keyspaces exist */
    const char *awaited;        /* by the operator, for the report of a stall */
    bool is_scheduled, is_ending;
    u64 links;
    struct buf listed; /* u64: times at which the chain's keyspaces have been restorable */

    /* archive_purge.c: */
    struct backup_flags flags; /* of the agents and the operator; some seeds have no keys file */
    struct buf purged;         /* u32: the subjects whose purges are acknowledged */
    size_t checked_bytes;

    /* archive_agents.c: */
    u64 keep_ms;
    u32 failure_percent; /* of the repository's reads; writes fail more often */
    u32 stall_percent;   /* of the requests of holds */
    bool has_rival;
    nanos delay_mean, life_mean, outage_until;
    struct memory_store repository;
    struct agent_process processes[ARCHIVE_PROCESSES];
    struct tool *running; /* the agent's thread that has the CPU; NULL: another program has it */
    struct hold_instant *instants;
    u32 instant_count, instant_cap;

    /* archive_restore.c: */
    struct host *scratch;
    struct node_config scratch_config;
    u64 checked_log;
};

static inline bool sim_archive_has_ended(const struct sim_archive *s)
{
    return s->admin->program.is_cancelled || program_has_ended(&s->admin->program);
}

static inline bool sim_archive_can_decrypt(const struct archive_choice *c,
                                           const struct archive_block *block)
{
    return !key_name_is_set(block->key) || backup_keys_of_archive_key(c->keys, block->key);
}

/* ---- archive_agents.c ---- */

void agents_start(struct sim_archive *s);
void agents_free(struct sim_archive *s);
const struct hold_instant *agents_instant(const struct sim_archive *s, u64 point_us); /* or NULL */

/* ---- archive_restore.c: on the operator ---- */

void scratch_prepare(struct sim_archive *s);
void scratch_check_entries(struct sim_archive *s, const struct archive_choice *c);
/* Replays the point and checks its replicas. With labels, a node may then start on the result. */
void scratch_restore(struct sim_archive *s, const struct archive_choice *c);

/* ---- archive_data.c ---- */

void archive_run_chain_writer(struct program *p);
void archive_run_teller(struct program *p);
/* On the operator, while the scratch node runs. */
void archive_check_data(struct sim_archive *s, const struct hold_instant *at);

/* ---- archive_links.c: the chain writes one link of each kind in each round ---- */

bool link_kind_is_used(const struct world *w, enum link_kind kind);
/* Both make one attempt. A write may be repeated, and may arrive late. */
bool link_write(struct tool *t, const struct node_config *node, enum link_kind kind, u32 round);
bool link_count(struct tool *t, const struct host *h, enum link_kind kind, u32 rounds_max,
                i64 *out);

/* ---- archive_purge.c ---- */

void purge_give_keys(struct sim_archive *s);
void purge_run_eraser(struct program *p);
/* On the operator. */
void purge_read_keys(struct sim_archive *s, struct backup_keys *out);
void purge_check(struct sim_archive *s, const struct archive_choice *c);
