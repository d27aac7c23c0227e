/* Steps that are HTTP calls: POST with an Idempotency-Key that all attempts have in common. Each call says in the end what came of it,
 * as one of the functions of saga/saga.lua; if that is lost with this node, the step's time runs out, and it is tried again. */
#pragma once

#include "base/buf.h"
#include "base/list.h"
#include "runtime/env/env.h"
#include "server/outbound/pool.h"

#define CALLS_MAX 64 /* under way */

struct node;
struct self;

struct calls {
    struct node *node;
    const struct self *self;
    struct list all;
    u32 count;
    struct outbound_pool http;
};

struct saga_call { /* as saga_turn tells it; borrowed */
    u64 part;
    str key, url, body;
    u64 attempt, limit_ms;
};

void calls_init(struct calls *c, struct node *node, u32 kind);
void calls_done(struct calls *c);
void calls_begin(struct calls *c, const struct saga_call *call);
void calls_turn(struct calls *c); /* ends those whose time is over */
nanos calls_deadline(const struct calls *c);
void calls_metrics(const struct calls *c, struct buf *out);
