/* See loads.h. */
#include "verify/sim/drill/loads.h"

#include "base/prng.h"

enum { RANDOM_STREAM = 910 };

const struct drill_load drill_loads[] = {
    {"keys", .features = "range,bank,sagas"},
    {"eventual-keys", .features = "causal,carts"},
    {"registers", .features = "leaderless,flags"},
    {"ledger", .features = "ledger,flags"},
    {"etcd-keys", .features = "etcd"},
    {"records", .features = "kafka"},
    {"kafka-coordinator", .features = "kafka"},
    {"objects", .features = "s3"},
    {"fragments", .features = "s3"},
    {"metadata", .features = "encryption,subjects"},
    {"hinted-writes", .features = "eventual,carts"},
    {"history", .features = "history,past"},
    {"feed", .features = "feed"},
    {"backlogs", .features = "projections"},
    {"scripts", .features = "tokens,consumers"},
    {"shares", .features = "sums"},
    {"replies", .features = "counters"},
    {"indexes", .features = "indexes"},
    {"consumer-results", .features = "consumers"},
    {"dead-letters", .features = "consumers"},
    {"skipped-rows", .features = "consumers"},
    {"cached-keys", .features = "origins"},
    {"linked-keys", .features = "links"},
    {"cached-objects", .features = "links,s3"},
    {"budgets", .features = "budgets"},
    {"log", .features = "registers"},
    {"diagnostics", .reason = "A restart clears them, so there is nothing to read back."},
    {0},
};

static feature_set features_of_row(u64 number)
{
    const char *list = drill_loads[number % (ARRAY_LEN(drill_loads) - 1)].features;

    return list ? features_named(list) : 0;
}

/* Several steps need objects, so more seeds get them. */
feature_set drill_features_of(u64 seed)
{
    struct prng p;

    prng_init(&p, seed, RANDOM_STREAM);
    feature_set drawn = features_of_row(seed) | features_of_row(prng_next(&p));
    return drawn | features_named(prng_below(&p, 4) ? "hash,spread" : "hash,spread,s3");
}
