/* /v1/chaos: the node's side of `quorate chaos`.
 *
 * A run holds a lease on every node that has --allow-chaos, so there is one run at a time. The
 * command announces each fault to all those nodes. Each node checks the fault against its cluster
 * map and reports it in status and metrics, and the nodes that the fault names inject it. Nothing
 * is stored: a node that has restarted gets the lease again with the run's next request. */
#pragma once

#include "runtime/env/injector.h"
#include "server/self/config.h"

#define CHAOS_RUN_DIGITS 16 /* a run's id, in hexadecimal */

struct admin_request;

struct chaos_targets {
    node_id at[NODE_MEMBERS_MAX];
    u32 count;
};

struct chaos_lease { /* zero: there is no run */
    char run[CHAOS_RUN_DIGITS + 1];
    nanos until;
    bool is_stopped;          /* by an operator: only a new run gets the lease */
    struct chaos_fault fault; /* the latest */
    struct chaos_targets targets;
};

void admin_get_chaos(struct admin_request *r);
void admin_post_chaos(struct admin_request *r);
void admin_post_chaos_fault(struct admin_request *r);
void admin_post_chaos_stop(struct admin_request *r);

/* For struct door_ops. */
void admin_chaos_status(const void *door, struct buf *out);
void admin_chaos_metrics(const void *door, struct buf *out);
