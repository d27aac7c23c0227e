/* A watcher for services that wait for a key to change. */
#pragma once

#include "frontend/etcd/calls.h"

struct etcd_waiter { /* zero is idle */
    void (*wake)(struct etcd_waiter *waiter);
    struct etcd_watcher *watcher;
};

/* Calls `wake` once, and never before it returns, when a key of the span may have changed after
 * revision `after`. The owner reads again, because nothing need have changed. Copies the span. */
void etcd_waiter_start(struct etcd_endpoint *e, struct etcd_waiter *waiter, struct mvcc_span span,
                       u64 after);
void etcd_waiter_cancel(struct etcd_waiter *waiter); /* accepts an idle waiter */

struct limits_now;
void etcd_watch_limits(const void *frontend, struct limits_now *out); /* door_ops.limits */
