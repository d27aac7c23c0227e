/* What the files of this folder share on one node. */
#pragma once

#include "base/hash_table.h"
#include "feature/origins/definition.h"
#include "frontend/redis/jobs.h"
#include "model/kv/redis/origins.h"
#include "server/outbound/pool.h"

#define ORIGIN_POLL_MIN (NANOS_MS / 2)
#define ORIGIN_POLL_MAX (20 * NANOS_MS)

struct gateway_reply;
struct rcbuf;
struct slot;

struct origin_stats {
    u64 misses, loads, load_failures, late_fills, refreshes;
    u64 writes, write_failures, write_refusals;
};

struct origins {
    struct redis_door *redis;
    struct origin_stats stats;
    struct outbound_pool http; /* calls.c */
    struct {                   /* loads.c */
        struct hash_table by_key;
        struct list queues;
        size_t background_bytes;
        nanos waiters_due; /* not later than the deadline of any waiter */
    } loads;
};

struct origins *origins_of(const struct redis_door *d);

static inline nanos origin_next_poll(nanos pause)
{
    return u64_min(pause + pause / 2, ORIGIN_POLL_MAX);
}

/* ---- calls.c ---- */

struct origin_call { /* the caller sets the method and the texts, and zeroes the other members */
    const char *method;
    str key, body, version;       /* borrowed until the call is done; a GET has only the key */
    str series, base, set_fields; /* only a PATCH sends them */

    struct buf response;                    /* the body */
    u32 status;                             /* 0: there was no whole response */
    char newer_version[24];                 /* of a 412 */
    char error[ORIGIN_ERROR_BYTES_MAX + 1]; /* in case the caller cannot use the response */
    const struct origin_definition *definition;

    /* Private to calls.c. */
    struct job *job;
    struct origin_connection *connection; /* NULL: it is done */
    struct buf url;
    str path;
    nanos deadline;
};

void origin_calls_init(struct origins *o, u32 stream_kind);
/* On a job's fiber: makes the calls at the same time, and waits for all. False: the job is
 * cancelled. origin_call_done in any case. */
bool origin_calls_run(struct origins *o, struct job *job, const struct origin_definition *d,
                      struct origin_call *calls, u32 count);
void origin_call_done(struct origin_call *call);
bool origin_is_allowed(struct origins *o, const struct origin_definition *d);
bool origin_is_failing(struct origins *o, const struct origin_definition *d); /* by its breaker */

/* ---- loads.c ---- */

struct origin_waiter { /* a request that has missed */
    struct list link;
    struct slot *slot;
    nanos deadline;
    struct rcbuf *entry; /* to send again; NULL: the slot has a transaction */
    u64 partition;
};

/* origin_waiter_end follows, but not inside this call. True: this node had no load of the key. */
bool origin_load_for(struct origins *o, u32 keyspace, str key, struct origin_waiter *waiter);
/* Does nothing if too many such loads are queued. */
void origin_load_in_background(struct origins *o, u32 keyspace, str key, bool refreshes);
void origin_loads_expire_waiters(struct origins *o);
/* Takes one reply of Q.ORIGIN STATE, LEASE or VERDICT. */
bool origin_take_state(str *replies, enum origin_state *state, str *error);

/* ---- requests.c ---- */

/* Sends the request again if `error` is NULL and there is time, and else answers it.
 * Frees the waiter. */
void origin_waiter_end(struct origin_waiter *waiter, const char *error);
void origin_fail_slot(struct slot *s, const char *error);

/* ---- confirmations.c ---- */

/* Takes the write-throughs out of s->messages. True: there are some, and the slot gets this reply,
 * or an error, once the origin has answered them. */
bool origin_holds_reply(struct slot *s, const struct gateway_reply *reply);

/* ---- commands.c ---- */

/* On a job's fiber: gives all partitions of the settings' keyspace these settings. */
bool origin_configure(struct job *job, const struct origin_settings *settings);
