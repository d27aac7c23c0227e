/* The owners that share one event loop. An owner is a keyspace, topic or bucket, under its keyspace
 * id, or one of the few below. Its weight divides what is contended.
 *
 * An owner exists while something holds it: each partition does (`struct partition.owner`), and the
 * node holds the built-in ones. Only the loop of `env` may touch its owners. */
#pragma once

#include "base/hash_table.h"
#include "runtime/env/env.h"

enum owner_id {
    OWNER_CONNECTIONS = 0,     /* work for a client that names no keyspace, topic or bucket */
    OWNER_SYSTEM = 1,          /* the metadata service, and the node itself */
    OWNER_DEFAULT = 2,         /* the keyspace `default` */
    OWNER_BACKGROUND = 14,     /* work that no client waits for */
    OWNER_UNAUTHENTICATED = 15 /* connections before their login */
};

enum { OWNER_WEIGHT_DEFAULT = 100, OWNER_WEIGHT_MAX = 1000, OWNER_WEIGHT_BACKGROUND = 10 };

struct owner {
    u32 id;
    u16 weight;
    bool is_high;   /* priority=high */
    bool is_tenant; /* not built in, and not Kafka's coordinator */

    nanos cpu_ns;    /* the time that its work has taken on the loop */
    nanos queued_ns; /* the time that it had work ready, and waited for other owners */

    struct env *env;
    u32 holders;
    struct list link;
    struct hash_link by_id;
};

struct owners { /* env->owners; NULL while there is none */
    struct list all;
    struct hash_table by_id;
};

struct owner *owner_hold(struct env *env, u32 id); /* creates it, with the default settings */
void owner_release(struct owner *o);               /* accepts NULL */
/* Holds the owner `id` in `*held`, and releases the one that was there. */
void owner_assign(struct env *env, struct owner **held, u32 id);

struct owner *owner_find(const struct env *env, u32 id); /* NULL: nothing holds it */
/* The owner after `o`, oldest first; the first for NULL; NULL after the last. */
struct owner *owner_next(const struct env *env, const struct owner *o);
const char *owner_builtin_name(u32 id); /* NULL: the cluster map has its name */
