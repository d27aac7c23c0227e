/* A replication engine serves the requests of a partition that has no leader. Each replica of such
 * a partition is a Raft group of one, and the engine decides which replicas a request needs.
 *
 * Raft is no engine: a gateway without one forwards its requests to the leader. Frontends see no
 * difference, because they call gateway.h. A node finds its engines in `self->engines`. */
#pragma once

#include "server/gateway/gateway.h"

struct backup_format;
struct machine;
struct parts_place;
struct store;

struct engine { /* the first member of an engine's state */
    const struct engine_ops *ops;
};

struct engine_status {   /* of one replica, for status and metrics */
    bool lacks_data;     /* it lost acknowledged data, and counts in no quorum */
    bool repairs_itself; /* the engine fetches that data; else the cluster replaces the replica */
    bool takes_state;    /* it is copying the whole state from another replica */
    bool counts_batches; /* its replicas execute one sequence of batches, */
    u64 executed;        /* and this one has executed so many */
    u64 unconfirmed;     /* changes that some other replica has not confirmed */
    u64 conflicts, overwritten; /* concurrent values received, and discarded unread */
    u64 repaired;               /* rows that a comparison with another replica changed */
};

struct engine_version { /* one of the concurrent values of a key; borrowed for the call */
    const char *type;
    str element; /* a field or a member; empty: the key has none */
    str value;
    u64 hlc;          /* when `value` was written; 0: this is a writer's share of a counter, */
    i64 added;        /* which is this */
    u64 node, change; /* the writer, and the number of the change among that writer's */
};
typedef void (*engine_version_fn)(void *context, const struct engine_version *v);

/* Where a member has no comment, the function of that name in gateway.h says what it does. */
struct engine_ops {
    u8 machine; /* of its replicas, as the catalog numbers it (host/replicas.h) */
    /* Makes the state machine of a replica. `self` is the node's struct self. */
    struct machine *(*make_machine)(void *self, struct store *store,
                                    const struct parts_place *place);
    const struct backup_format *backup; /* of the records of its backups; NULL: it has none */
    /* Of ledgers only. The read-only machine that takes a restore; and the batch of the newest signed
     * checkpoint, which a backup without a quorum can take from `m`, or 0. */
    struct machine *(*make_copy)(void *self, struct store *store, const struct parts_place *place);
    u64 (*backup_batch)(struct machine *m);
    /* False: `m` is not a state machine of this engine. */
    bool (*status)(const struct machine *m, struct engine_status *out);
    /* Visits the values that a replica has of a key. Only engines that merge writes have it. */
    err (*versions)(struct machine *m, str key, engine_version_fn fn, void *context);

    /* `front` is the partition's gateway, which owns the engine and outlives it. */
    struct engine *(*make)(struct gateway *front);
    void (*free)(struct engine *e); /* completes no request */

    void (*submit)(struct engine *e, struct gateway_request *r);
    void (*cancel)(struct engine *e, struct gateway_request *r);
    void (*turn)(struct engine *e, nanos now);
    nanos (*deadline)(const struct engine *e);
    bool (*is_idle)(const struct engine *e);
    void (*fail_all)(struct engine *e);
    void (*on_peer_lost)(struct engine *e, node_id peer);

    /* The gateway that takes the replies of that node's replica; NULL: there is none. */
    struct gateway *(*route_to)(struct engine *e, node_id node);
    /* The gateway to which the next request would go, for admission control; NULL: none is in reach. */
    struct gateway *(*nearest)(struct engine *e);

    bool (*has_caught_up)(struct engine *e, u64 epoch);

    /* Optional. The comment gives the result where the member is NULL. */
    void (*hasten)(struct engine *e, struct gateway_request *r, nanos deadline);
    void (*on_frame)(struct engine *e, node_id from, str body);
    struct gateway *(*reach)(struct engine *e, node_id node); /* gateway_of_replica; NULL */
    bool (*may_leave)(struct engine *e);                      /* true */
    bool (*may_back_up)(struct engine *e);                    /* false */
    u32 (*count_unheard)(struct engine *e);                   /* 0 */
    void (*note_backup)(struct engine *e);
    bool (*needs_rebuild)(struct engine *e);                               /* false */
    bool (*needs_node)(struct engine *e, node_id node);                    /* false */
    bool (*is_excluded)(struct engine *e);                                 /* false */
    u32 (*lags)(const struct engine *e, struct gateway_lag *out, u32 max); /* 0 */
};
