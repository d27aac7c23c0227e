/* A job is background work of this node that talks to the cluster as a Redis client does: through an
 * internal connection, with routing, transactions, admission and a user's rights. It runs on a
 * fiber, so its code is sequential.
 *
 *     static void run(struct job *job)
 *     {
 *         struct commands list = {0};
 *         COMMANDS_ADD(&list, STR("GET"), key);
 *         if (job_send(job, keyspace, &list)) use(job->replies);      else job->error says why
 *     }
 *
 * Other work of the node runs during each wait, so nothing borrowed from the map survives one. Once
 * a job is cancelled, every wait fails at once, and `run` has to return. */
#pragma once

#include "base/list.h"
#include "model/consumer/commands.h"
#include "runtime/env/fair_queue.h"

#define JOB_ERROR_BYTES 400

struct client;
struct core;
struct redis_command;
struct redis_door;

struct job { /* embedded in its owner, which sets the first five members */
    void (*run)(struct job *job);
    void (*ended)(struct job *job); /* may free the job; optional */
    const char *name;               /* in CLIENT LIST */
    str user;                       /* borrowed; empty: no rule restricts the job */
    u32 home; /* a keyspace that it may write even if that is a view; 0: none */

    bool is_cancelled;
    str replies;                 /* of the latest job_send, until the next one */
    char error[JOB_ERROR_BYTES]; /* begins with the error's name */

    /* Private to jobs.c. */
    struct redis_door *door;
    struct fiber *fiber; /* NULL: it does not run */
    struct list link;
    nanos wake_at;
    struct fair_item ready;
    struct client *client;
    struct buf unsent, received;
    size_t counted; /* bytes of `received` that are whole replies */
    u32 awaited;
};

struct jobs { /* of the frontend */
    struct list all;
    nanos wake_at;
};

void job_start(struct redis_door *d, struct job *job); /* it begins at the end of this iteration */
void job_cancel(struct job *job); /* returns after `ended`; accepts a job that has ended */
void job_wake(struct job *job);   /* ends a job_sleep */

/* ---- On the job's fiber ---- */

/* Sends the commands in one keyspace, empties the list, and waits for all replies. False: the
 * connection failed, or a reply is an error; job->error has the first one. */
bool job_send(struct job *job, u32 keyspace, struct commands *commands);
bool job_sleep(struct job *job, nanos duration);                           /* or NANOS_NEVER */
bool job_fail(struct job *job, const char *format, ...) PRINTF_LIKE(2, 3); /* returns false */
bool job_reply_is_malformed(struct job *job);                              /* returns false */
bool job_error_is(const struct job *job, const char *beginning);
bool job_error_is_among(const struct job *job, const char *const *beginnings, size_t count);
bool job_error_is_transient(const struct job *job);
void job_disconnect(struct job *job);              /* the next job_send logs in again */
const struct core *job_map(const struct job *job); /* NULL: this node has none yet */
nanos job_now(const struct job *job);
i64 job_time_ms(const struct job *job); /* the cluster's */

/* ---- For the frontend ---- */

void redis_jobs_init(struct jobs *jobs);
bool redis_jobs_turn(struct redis_door *d); /* true: some job has run */
void redis_jobs_cancel_all(struct redis_door *d);
void job_exchange(struct client *c); /* in place of the flush of a socket */
/* Whether an internal connection may run the command whatever its user's rules say. */
bool job_is_exempt(const struct client *c, const struct redis_command *cmd);
