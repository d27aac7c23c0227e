/* The rules by which a load balancer chooses a backend. Every rule respects weights. */
#pragma once

#include "algorithms/balance/latency.h"

enum balance_rule {
    BALANCE_LATENCY,     /* the better of two random targets, by latency_cost for each weight */
    BALANCE_ROUND_ROBIN, /* smooth: a heavy target's turns are spread over the cycle */
    BALANCE_LEAST,       /* fewest active requests for each weight; ties go round */
    BALANCE_HASH,        /* rendezvous hashing: docs/formats/services.md */
};

struct balance_target {
    u64 id;                 /* hash64 of its address */
    u32 weight;             /* at least 1 */
    i64 credit;             /* for round robin; zero to start */
    struct latency latency; /* the caller keeps it up to date */
};

/* An index below `count`, which must be positive. `key` is the hash64 of the request's key with
 * BALANCE_HASH, and 64 random bits with BALANCE_LATENCY. */
u32 balance_select(enum balance_rule rule, struct balance_target *const *targets, u32 count,
                   u64 key, nanos now);
