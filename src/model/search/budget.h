/* The memory and the counters of all indexes on a node. Its replicas run on several threads. */
#pragma once

#include "base/types.h"

#include <stdatomic.h>

struct search_budget {
    _Atomic u64 bytes_max, bytes;
    _Atomic u64 unwritten;            /* the memory that checkpoints will need for changes */
    _Atomic u64 building, over_limit; /* indexes of replicas that are in these states */
    _Atomic u64 discarded;            /* times that one went over the limit */
    _Atomic u64 queries, scans, cache_hits;
    _Atomic u64 work; /* of queries and of following keys, in bytes scanned */
};
