/* The proxy's copy of the services. It reads the registry four times a second.
 *
 * No lease can be renewed during an outage of the cluster, so afterwards the registry may be empty
 * although every instance is alive. The proxy therefore keeps its list while it cannot read,
 * also in a file, and removes no instance for one lease period after it can read again. */
#pragma once

#include "frontend/proxy/cluster_client.h"
#include "frontend/proxy/route.h"

struct discovery {
    struct services services;
    struct cluster_client cluster;
    bool is_known; /* there is a list, from the file or from the cluster */
    nanos read_at; /* the end of the latest complete read; 0: none */
    u64 invalid;   /* fields and services that the latest read left out */

    const struct route *routes;
    u32 route_count;
    bool reads_all; /* for DNS or changing routes; otherwise only the routes' services */

    char (*names)[SERVICE_NAME_BYTES]; /* owned, sorted: those of the read under way */
    u32 name_count, name_cap, answered, denied;
    enum { DISCOVERY_IDLE, DISCOVERY_SCANNING, DISCOVERY_READING } phase;
    u64 invalid_so_far;
    nanos due_at, heard_at, resumed_at;
    bool is_interrupted;

    struct oversized { /* a service whose reply has closed the connection */
        char name[SERVICE_NAME_BYTES];
        nanos retry_at;
    } * oversized; /* owned; the oldest first */
    u32 oversized_count, oversized_cap;

    struct env_job save;
    struct buf file; /* the job's while it runs */
    bool is_saving;
    u64 saved_version;
    nanos save_at;
};

/* Reads the file, and so blocks. `access` and `routes` are borrowed. */
void discovery_init(struct discovery *d, struct env *env, const struct cluster_access *access,
                    const struct route *routes, u32 route_count, bool reads_all);
void discovery_done(struct discovery *d);
/* After the events of an iteration. Those of streams go to d->cluster. */
void discovery_flush(struct discovery *d);
void discovery_on_saved(struct discovery *d); /* ENV_JOB_DONE */
