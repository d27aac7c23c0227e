/* Limits on bytes or requests per second, for any number of clients in a fixed amount of memory. Each key has a
 * token bucket that holds one second of its rate and may go into debt. */
#pragma once

#include "base/types.h"

#define RATES_SLOTS  16384u
#define RATES_PROBES 8u

struct rate_bucket;

struct rates { /* zero is empty */
    struct rate_bucket *buckets;
};

void rates_done(struct rates *r);

/* Charges bytes that were transferred, and returns how long the key must wait to be within its rate
 * again. `key` is a hash that clients cannot predict. If all of a key's slots are in use, the key
 * adds to the debt of another: many keys can make a limit stricter, but never looser. */
nanos rates_charge(struct rates *r, u64 key, u64 bytes_per_second, size_t bytes, nanos now);
