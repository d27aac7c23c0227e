/* See rates.h. */
#include "server/admission/rates.h"

#include "base/assert.h"
#include "base/mem.h"

#define WAIT_MAX (24 * 3600 * NANOS_SEC)

struct rate_bucket {
    u64 key;
    double rate; /* of its latest charge; 0: the slot was never used */
    double used; /* bytes, at `at`. Above one second of the rate, the bucket is in debt */
    nanos at;
};

void rates_done(struct rates *r)
{
    mem_free(r->buckets);
    r->buckets = NULL;
}

static double used_at(const struct rate_bucket *b, nanos now)
{
    double drained = b->rate * (double)(now - b->at) / (double)NANOS_SEC;

    return b->used > drained ? b->used - drained : 0;
}

/* The key's own bucket, or else the least used one. */
static struct rate_bucket *find_bucket(struct rates *r, u64 key, nanos now)
{
    struct rate_bucket *least = &r->buckets[key % RATES_SLOTS];

    for (u32 i = 0; i < RATES_PROBES; i++) {
        struct rate_bucket *b = &r->buckets[(key + i) % RATES_SLOTS];
        if (b->key == key) return b;
        if (used_at(b, now) < used_at(least, now)) least = b;
    }
    return least;
}

nanos rates_charge(struct rates *r, u64 key, u64 bytes_per_second, size_t bytes, nanos now)
{
    assert(bytes_per_second > 0);
    if (!r->buckets) r->buckets = mem_zalloc_array(RATES_SLOTS, sizeof *r->buckets);
    struct rate_bucket *b = find_bucket(r, key, now);
    double used = used_at(b, now);
    double rate = (double)bytes_per_second;

    if (b->key == key || used <= 0) {
        b->key = key;
        b->rate = rate;
    }
    b->used = used + (double)bytes;
    b->at = now;
    double wait = (b->used / rate - 1) * (double)NANOS_SEC;
    if (wait <= 0) return 0;
    return wait < (double)WAIT_MAX ? (nanos)wait : WAIT_MAX;
}
