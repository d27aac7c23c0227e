/* What the files of this folder share. Functions with a job run on its fiber, and a result of false
 * sets job->error. */
#pragma once

#include "feature/links/definition.h"
#include "frontend/redis/jobs.h"
#include "frontend/redis/policy.h"
#include "model/kv/redis/subscription_commands.h"
#include "server/outbound/pool.h"
#include "server/tasks/runners.h"

#define LINK_PROTOCOL_VERSION 1
#define LINK_ERROR            "LINK "
#define LINK_POLL             (10 * NANOS_MS)

struct call;
struct catalogue_request;
struct link_connection;

struct link_stats {
    u64 changes, scans, failures, forwarded_writes, offline_reads;
};

struct links { /* of a node */
    struct redis_door *redis;
    struct link_stats stats;
    struct outbound_pool remote; /* remote.c, as the next one */
    struct list credential_reads;
};

struct links *links_of(const struct redis_door *d);

/* ---- link.c: a link and its cursor ---- */

enum link_stage {
    LINK_UNSUBSCRIBED, /* it has no position in the source's feed */
    LINK_SCANNING,     /* a mirror fills its spare database, or a cache empties itself */
    LINK_FOLLOWING,
    LINK_DRAINED, /* it has every change of a source that has yielded */
    LINK_STOPPED, /* no runner commits any more */
    LINK_STAGES
};

/* The progress of a link: a consumer's cursor row (model/kv/redis/cursors.h), which any node can read.
 * Each commit compares its version, so a second runner is harmless. */
struct link_cursor {
    enum link_stage stage;
    u32 scan; /* the number of the latest backfill */
    struct change_place place;
    struct change_place applied;   /* what clients see: during a scan, the place before it */
    struct change_place delivered; /* which the source has logged (subscription_gaps.h); 0: none */
    i64 contact_ms;                /* the latest answer of the other cluster; 0: none */
    i64 current_ms; /* every write that the source had completed by then is applied; 0: unknown */
    u64 unsent_bytes, changes;
    u64 other_keys; /* of the source, in databases that are not mirrored */
    char error[JOB_ERROR_BYTES], scan_reason[JOB_ERROR_BYTES];
};

struct link { /* a copy, which survives changes of the map */
    u32 keyspace;
    u32 home;  /* the keyspace of the cursor: its own, or `default` if that has no leader */
    u64 epoch; /* of the definition; 0: it is not in the catalogue */
    u64 made;  /* the epoch of the definition's first version */
    str name, owner, text; /* owned */
    struct link_definition definition;
    bool is_restored;
    bool is_record; /* of a former source (fence.h); the cursor then has only an error */
    u64 lineage;    /* of that source */

    i64 version; /* of the cursor; 0: there is none yet */
    struct link_cursor cursor;
};

struct link_id { /* of a cursor, and of a subscription */
    char text[24];
};
struct link_id link_id_of(u64 token);

/* The links and the records of former sources in all keyspaces. NULL asks for the first, and follows
 * the last. */
const struct core_definition *link_next(const struct core *map, const struct core_definition *d);
const struct core_definition *link_named(const struct core *map, str name); /* or NULL */
/* The link, or else the record of a former source, or NULL. */
const struct core_definition *link_or_record_named(const struct core *map, str name);

/* False: the text cannot be parsed. link_done in any case. */
bool link_init_stored(struct link *l, const struct core *map, const struct core_definition *d);
/* The same for a link that is not in the catalogue yet. */
bool link_init_new(struct job *job, struct link *l, u32 keyspace, str name, str owner, str text);
void link_done(struct link *l);
struct link_side link_local_side(const struct core *map, u32 keyspace);

/* Both compare l->epoch. After link_define, `l` has the new phase and epoch. */
bool link_define(struct job *job, struct link *l, enum link_phase phase);
bool link_undefine(struct job *job, const struct link *l);
struct view_guard link_guard(const struct core_definition *d);
bool link_send_guard(struct job *job, const struct link *l); /* that the phase needs */

bool link_read_cursor(struct job *job, struct link *l);
/* Commits `effects`, which may be NULL and are taken over, and makes `next` the cursor. */
bool link_commit(struct job *job, struct link *l, struct commands *effects,
                 const struct link_cursor *next);
/* The same with the spare database in place of effects. `what` is CLEAR or SWAP. */
bool link_commit_spare(struct job *job, struct link *l, const char *what,
                       const struct link_cursor *next);

/* ---- remote.c: connections to the other cluster ---- */

struct link_greeting { /* the reply of Q.LINK HELLO */
    struct link_side side;
    i64 level;
    bool follows_caller; /* that keyspace is a mirror of this one */
    i64 other_keys, value_bytes_max;
};

enum link_use {
    LINK_FOR_UPKEEP,
    LINK_FOR_FENCE,        /* no handshake, because a restore changes the ids */
    LINK_FOR_CLIENT,       /* it fails at once while the circuit breakers are open */
    LINK_FOR_RESP3_CLIENT, /* the same, and replies are in RESP3 */
};

/* A connection that has logged in, and has found the link's peer in its keyspace; any keyspace will
 * do for a link without a peer. It is the job's until link_release. NULL sets job->error. */
struct link_connection *link_connect(struct job *job, const struct link *l, enum link_use use);
/* `c` may be NULL. One that has not failed waits for the next job of its link. */
void link_release(struct link_connection *c);
const struct link_greeting *link_greeting_of(const struct link_connection *c);
bool link_greet(struct link_connection *c, const struct link *l);  /* again */
bool link_select(struct link_connection *c, const struct link *l); /* the keyspace of from= */
/* Begins a Q.LINK HELLO. The caller writes `more` further arguments. */
struct resp_writer link_begin_hello(struct job *job, const struct link *l, size_t more,
                                    struct commands *out);
/* After a failure of such a request: does the other cluster run an earlier release? */
bool link_hello_has_no_options(const struct job *job);
/* Every address is silent, or has another keyspace. A source that refuses the link is not lost. */
bool link_check_source_is_lost(struct job *job, const struct link *l);

/* Sends the commands, empties the list, and waits for all replies; the other cluster may be silent
 * for `timeout`. *replies is valid until the next call. False: the outcome is unknown. */
bool link_exchange(struct link_connection *c, struct commands *commands, nanos timeout,
                   str *replies);
/* The same, and also false if a reply is an error. */
bool link_send(struct link_connection *c, struct commands *commands, nanos timeout, str *replies);
bool link_refusal_is(const struct job *job, const char *beginning); /* of that error */

void link_remote_init(struct links *links, u32 stream_kind);
void link_remote_done(struct links *links);

/* ---- runner.c: the job that keeps a link going ---- */

struct link_runner {
    struct job job;
    struct link link;
    struct definition_runner base;
    struct link_connection *remote; /* during a mode's step */
    void *state;                    /* the mode's; zeros after each failure */
    u32 failures;                   /* in a row */
    u32 scans;                      /* that have begun since one was completed */
    u32 slow_sends;                 /* large requests of a merge that have failed in a row */
    bool is_compared;               /* a switch has found the keys of both sides equal */
};

struct link_runner *link_runner_start(struct redis_door *d, const struct core *map,
                                      const struct core_definition *definition);
void link_runner_stop(struct link_runner *r);
bool link_runner_is_failing(const struct link_runner *r);

/* ---- Modes: modes.c has the table ---- */

struct link_mode {
    const char *name;
    enum core_definition_kind kind;
    bool is_dialed;                  /* the other cluster dials, so the runner has no connection */
    size_t state_bytes;              /* of link_runner.state */
    void (*free_state)(void *state); /* what the state owns. Optional. */

    /* Whether the keyspace, of this cluster, can be that side of such a link. */
    bool (*check_keyspace)(struct job *job, const struct core_keyspace *k, bool is_source);
    /* At the source: completes the reply of a handshake. Optional. */
    bool (*greet)(struct job *job, u32 keyspace, struct link_greeting *out);
    /* In place of the handshake, for a source that is a bucket. r->remote then stays NULL. */
    bool (*probe)(struct job *job, const struct link *l, struct link_greeting *out);
    /* Whether a new link may begin with this source. Optional. */
    bool (*check_source)(struct job *job, const struct link_greeting *source);
    /* Whether a new link may take the keyspace's data. It is asked again under the guard. Optional. */
    bool (*check_data)(struct job *job, const struct link *l);

    /* Some work, with r->remote. It commits the cursor about once a second, and makes the link
     * LINK_ACTIVE. After a failure the runner pauses, reads the cursor, and connects again. */
    bool (*step)(struct link_runner *r);
    /* Commits `next`, whose stage is LINK_STOPPED. Optional: link_commit does. */
    bool (*stop)(struct job *job, struct link *l, const struct link_cursor *next);
    /* Whether a drop without FORCE may go on. Optional. */
    bool (*check_drop)(struct job *job, struct link *l);
    /* After a drop: removes what the link has left in the other cluster. Optional. */
    bool (*leave)(struct job *job, const struct link *l, struct link_connection *remote);

    /* This cluster's changes that the other one lacks. Optional. */
    u64 (*count_unsent)(struct job *job, const struct link *l);

    /* A request of a client, in a keyspace that the link owns. Optional. */
    enum policy_verdict (*intercept)(struct call *call, const struct core_definition *d,
                                     struct resp_writer *error);
};

const struct link_mode *link_mode_named(str name);                           /* or NULL */
const struct link_mode *link_mode_for_bucket(const struct link_mode *named); /* or NULL */
const struct link_mode *link_mode_of_kind(u8 kind);

/* ---- commands.c ---- */

/* The link that the request names. link_done in any case. */
bool link_find(struct catalogue_request *r, struct link *out);
/* Checks the name, the keyspace and the handshake of a new link, and gives it its peer. */
bool link_check_new(struct job *job, struct link *l, struct link_greeting *source);
/* Takes a checked link through LINK_PREPARING to `phase`. */
bool link_establish(struct job *job, struct link *l, enum link_phase phase);
bool link_end(struct job *job, struct link *l); /* returns when the runner has removed it */
/* The keys of the databases from `first` on. */
bool link_count_keys(struct job *job, u32 keyspace, u32 first, i64 *count);
bool link_read_side(str cluster, str keyspace, struct link_side *out);
/* Parses an optional FORCE after the name. False: the error is written. */
bool link_read_force(struct call *call, bool *is_forced);

/* ---- requests.c ---- */

bool link_uses_keys(const struct call *call);

/* ---- status.c ---- */

bool link_is_listed(const struct link *l); /* the record of a former source: only with a conflict */
void link_put_status(const struct link_runner *r, const struct core *map, struct buf *out);
