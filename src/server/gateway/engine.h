/* A replication engine serves the requests of a partition that has no leader. Each replica of such
 * a partition is a Raft group of one, and the engine decides which replicas a request needs.
 *
 * Raft is no engine: a gateway without one forwards its requests to the leader. Frontends see no
 * difference, because they call gateway.h. A node finds its engines in `self->engines`. */
#pragma once

#include "server/gateway/gateway.h"

struct machine;
struct parts_place;
struct store;

struct engine { /* the first member of an engine's state */
    const struct engine_ops *ops;
};

/* Where a member has no comment, the function of that name in gateway.h says what it does. */
struct engine_ops {
    u8 machine; /* of its replicas, as the catalog numbers it (host/replicas.h) */
    /* Makes the state machine of a replica. `self` is the node's struct self. */
    struct machine *(*make_machine)(void *self, struct store *store,
                                    const struct parts_place *place);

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
    bool (*may_leave)(struct engine *e);   /* true */
    bool (*may_back_up)(struct engine *e); /* false */
    void (*note_backup)(struct engine *e);
    bool (*needs_rebuild)(struct engine *e);                               /* false */
    bool (*needs_node)(struct engine *e, node_id node);                    /* false */
    bool (*is_excluded)(struct engine *e);                                 /* false */
    u32 (*lags)(const struct engine *e, struct gateway_lag *out, u32 max); /* 0 */
};
