/* `quorate origin postgres`: serves a table by the HTTP protocol of origins, and turns the table's
 * notifications into Q.INVALIDATE. An event loop has the sockets, and workers run the statements. */
#pragma once

#include "cli/client/admin.h"
#include "cli/origin/postgres.h"

#include <stdatomic.h>

struct adapter_options {
    struct http_place listen;
    const char *table, *key;
    bool installs;
    bool invalidates_at_start;
    const char *keyspace, *prefix;
    struct redis_nodes nodes;
};

/* Returns after SIGTERM or SIGINT. False: it could not start, and `problem` says why. */
bool adapter_run(const struct adapter_options *options, char *problem, size_t size);

/* ---- invalidations.c ---- */

struct invalidations {
    const struct adapter_options *options;
    const struct postgres_table *table;
    struct buf fingerprint; /* of the table; first read before any row is served */
    struct postgres *pg;    /* borrowed; it listens already */
    const atomic_bool *is_stopping;
};

/* Whether a node accepts the login and has the keyspace. */
bool invalidations_check(const struct adapter_options *options, char *problem, size_t size);
void invalidations_run(struct invalidations *i); /* blocks until is_stopping */
