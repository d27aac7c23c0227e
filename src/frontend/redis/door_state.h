/* The door itself, for the files of this folder. */
#pragma once

#include "runtime/env/offload.h"
#include "runtime/env/sliced.h"
#include "server/cluster/wish.h"
#include "server/node/latency.h"
#include "server/node/sample.h"
#include "server/node/traces.h"
#include "frontend/redis/admission.h"
#include "frontend/redis/audit_commands.h"
#include "frontend/redis/arguments.h"
#include "frontend/redis/calls.h"
#include "frontend/redis/client.h"
#include "frontend/redis/commands/acl_log.h"
#include "frontend/redis/commands/remembered.h"
#include "frontend/redis/commands/sentinel.h"
#include "frontend/redis/door.h"
#include "frontend/redis/jobs.h"
#include "frontend/redis/latency_events.h"
#include "frontend/redis/pause.h"
#include "frontend/redis/pubsub/others.h"
#include "frontend/redis/direct_read.h"
#include "frontend/redis/reply.h"
#include "frontend/redis/retry.h"
#include "frontend/redis/sample_commands.h"
#include "frontend/redis/slot.h"
#include "frontend/redis/slow_log.h"
#include "frontend/redis/stats.h"

struct redis_door { /* a struct is written by the file named beside it, all else by door.c */
    struct node *node;
    const struct self *self; /* the node's, as the next nine */
    struct env *env;
    const struct node_config *config;
    struct latencies *latencies;
    struct sample *sample;
    struct traces *traces;
    struct admission *admission;
    struct bulkhead *bulkhead;
    struct access *access;
    u64 users_version; /* rights.c */
    struct txns *txns;
    struct workplaces *workplaces; /* txn/workplace.h */
    struct routes *routes;
    struct keyspace_routes *keyspace; /* "default", where connections begin */

    struct listener listener, sentinel_listener, socket_listener; /* the last two are optional */
    bool listening, stopping;
    nanos stop_at; /* then what is left is dropped */
    u64 map_epoch; /* at the latest flush; 0: there was no map */

    struct clients clients;             /* client.c */
    struct parsers parsers;             /* input.c */
    struct admission_frontend frontend; /* server/admission */
    struct slots slots;                 /* slot.c */
    struct direct_reads direct;         /* direct_read.c */
    struct open_reply reply;            /* reply.c */
    struct push_limits push;            /* push.c */
    struct tracking tracking;           /* tracking.c */
    struct sliced long_calls;           /* by keyspace: long_call.c */
    struct subscriptions subscriptions; /* pubsub/, as the next six */
    size_t subscriptions_counted;       /* of their bytes, in the node's room */
    struct others others;
    struct sliced backlog;
    struct list paused_producers;
    struct slot *publisher; /* of the message that is being delivered; NULL: no request here */
    struct buf wording[2];  /* of a message on its way to clients */
    struct list delayed;    /* again.c: clients whose reads wait for room */
    struct list parted;     /* blocking.c: waits for keys whose partition is not known yet */
    struct wishes wishes;   /* what clients want of the core */
    struct list keyspace_changes;      /* commands/keyspace_settings.c */
    struct etcd_cursors *etcd_cursors; /* etcd_cursors.c */
    struct list acl_changes;           /* commands/acl_change.c */
    struct acl_log acl_log;            /* commands/acl_log.c */
    struct retries retries;            /* retry.c */
    struct rcblock *entries;           /* dispatch.c: where the next write's entry lies */
    struct buf exec;                   /* commands/queued_locals.c: the reply of an EXEC */
    struct stale_read stale_read;      /* sample_commands.c */
    struct remembered remembered;      /* commands/remembered.c */
    struct sentinel sentinel;          /* commands/sentinel.c */
    u64 pubsub_scripts[16];            /* script_pubsub.c: a Bloom filter of the names of scripts */
    u32 sent_scripts[4096];       /* script_retry.c: by hash of connection, partition and SHA-1 */
    struct redis_stats stats;     /* stats.c */
    struct calls calls;           /* calls.c */
    struct redis_audit audit;     /* audit_commands.c */
    struct slow_log slow_log;     /* slow_log.c */
    struct latency_events events; /* latency_events.c */
    struct list monitors;         /* monitor.c: clients */
    struct pause pause;           /* pause.c */
    struct offloads merges;       /* gather.c */
    struct jobs jobs;             /* jobs.c */
};

/* For the services of features, which are flushed after this frontend. All ask in every turn, so they
 * share one search for the map. */
static inline bool redis_runs_tasks(const struct redis_door *d)
{
    return d->map_epoch && !d->stopping;
}

/* Does anybody want to be told of requests, or to have one read wrongly? */
static inline bool redis_door_is_sampled(const struct redis_door *d)
{
    return d->sample->until || d->stale_read.key.len;
}
