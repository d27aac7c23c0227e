/* The owners that share one event loop. An owner is a keyspace, topic or bucket, under its keyspace
 * id, or one of the few below. Its weight divides what is contended.
 *
 * An owner exists while something holds it: each partition does (`struct partition.owner`), and the
 * node holds the built-in ones. Only the loop of `env` may touch its owners. */
#pragma once

#include "base/hash_table.h"
#include "base/memory_kinds.h"
#include "runtime/env/env.h"
#include "runtime/env/fair_queue.h"

enum owner_id {
    OWNER_CONNECTIONS = 0,     /* clients' work outside any keyspace, topic or bucket */
    OWNER_SYSTEM = 1,          /* the metadata service, and the node itself */
    OWNER_DEFAULT = 2,         /* the keyspace `default` */
    OWNER_BACKGROUND = 14,     /* work that no client waits for */
    OWNER_UNAUTHENTICATED = 15 /* connections before their first permitted request */
};

enum { OWNER_WEIGHT_DEFAULT = 100, OWNER_WEIGHT_MAX = 1000, OWNER_WEIGHT_BACKGROUND = 10 };

enum run_stage { /* run_queue.h */
                 RUN_CONNECTIONS,
                 RUN_FETCHES,   /* of Kafka, after a wait */
                 RUN_TRANSFERS, /* the coroutines of objects */
                 RUN_REPLICAS,
                 RUN_JOBS,   /* of the Redis frontend */
                 RUN_SLICED, /* sliced.h */
                 RUN_STAGES
};

struct owner_usage {
    u64 memory[MEMORY_KINDS];
    u64 dirty_bytes; /* a part of MEMORY_ROWS */
    u64 disk_bytes;
};

struct owner {
    u32 id;
    u16 weight;
    bool is_high;   /* priority=high */
    bool is_tenant; /* not built in, and not Kafka's coordinator */

    nanos cpu_ns;    /* the time that its work has taken on the loop */
    nanos queued_ns; /* the time that it had work ready, and waited for other owners */

    struct owner_usage replicas,
        counting;                     /* the latest census and the next: server/node/memory.c */
    u64 transfer_bytes, parked_bytes; /* server/objects/transfer.c */

    struct env *env;
    u32 holders;
    struct list link;
    struct hash_link by_id;
    struct { /* run_queue.c */
        u64 time;
        bool is_deferred;
        nanos ran_at, ready_at[RUN_STAGES];
        struct fair_lane lanes[RUN_STAGES];
    } run;
    struct byte_lane *byte_lanes; /* byte_window.c */
};

struct run_queue { /* run_queue.c */
    struct fair_queue stages[RUN_STAGES];
    u32 left_out[RUN_STAGES]; /* rounds in a row that found the quota used up */
    bool is_overdrawn;        /* in this iteration */
    u64 clock;
    struct owner *solo;    /* no other owner has work, and its lanes are in no heap; NULL: none */
    struct owner *running; /* held; NULL: none */
    nanos now;             /* the latest clock reading */
    nanos spent;           /* by owners, in this iteration */
};

struct owners { /* env->owners; NULL while there is none */
    struct list all;
    struct hash_table by_id;
    struct run_queue run;
    struct {
        u32 id; /* the tenant that was active last */
        nanos until, others_until, high_until;
    } active;
    struct { /* byte_window.c */
        struct byte_window *first;
        u64 bytes_min; /* of a window, beside an active high owner; the node sets it */
        bool any_contended;
    } windows;
};

struct owner *owner_hold(struct env *env, u32 id); /* creates it, with the default settings */
void owner_release(struct owner *o);               /* accepts NULL */
/* Holds the owner `id` in `*held`, and releases the one that was there. */
void owner_assign(struct env *env, struct owner **held, u32 id);

struct owner *owner_find(const struct env *env, u32 id); /* NULL: nothing holds it */
/* The owner after `o`, oldest first; the first for NULL; NULL after the last. */
struct owner *owner_next(const struct env *env, const struct owner *o);
const char *owner_builtin_name(u32 id); /* NULL: the cluster map has its name */

/* `o` does work for a client. It counts as active for a second, or for ten if it is high: a client
 * that renews a lease every few seconds must find short queues each time. */
static inline void owner_note_active(struct owner *o, nanos now)
{
    struct owners *all = o->env->owners;

    if (!o->is_tenant) return;
    if (o->id != all->active.id)
        all->active.others_until = u64_max(all->active.others_until, all->active.until);
    all->active.id = o->id;
    all->active.until = now + NANOS_SEC;
    if (o->is_high) all->active.until = all->active.high_until = now + 10 * NANOS_SEC;
}

/* Two or more tenants are active. */
static inline bool owners_contend(const struct env *env, nanos now)
{
    return env->owners && now < env->owners->active.others_until;
}

static inline struct owner *owner_running(const struct env *env) /* NULL: none */
{
    return env->owners ? env->owners->run.running : NULL;
}

/* A job that names no owner becomes that of the running one, if any. */
void owners_charge_job(const struct env *env, struct env_job *job);
