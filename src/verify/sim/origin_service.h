/* The origin of workload/origins.c: an HTTP server on a host of its own, which follows the protocol of
 * docs/formats/origins.md. Until the faults end, it is slow, fails requests before or after their
 * effect, and has outages. A delayed request takes effect even if its connection has closed.
 * The same server receives the POSTs of workload/calls.c. */
#pragma once

#include "base/list.h"
#include "runtime/env/env.h"
#include "verify/sim/call_receiver.h"
#include "verify/sim/origin_model.h"

#define SIM_ORIGIN_ADDRESS "10.0.1.1:9379"

struct origin_row {
    u32 write; /* its number, or WRITE_NIL */
    u64 version;
    u64 series; /* of the latest conditional write */
    bool is_of_other_program;
    u64 floor; /* the latest beginning of a write that the row has held */
};

struct sim_origin {
    struct origin_model model;
    struct origin_row rows[MODEL_KEYS]; /* the path of a request is the index */

    struct call_receiver receiver;

    /* What the clients share. */
    bool is_conditional;
    bool is_defined[CACHE_MODES];
    bool is_auditing, is_audited;
    bool holds_own_writes; /* writes of the keys from SHARED_KEYS on fail */

    /* Private to origin_service.c. */
    struct host *host;
    struct prng chance;
    struct listener listener;
    struct list connections;
    nanos delay_mean, outage_from, outage_until;
    u32 failure_ppm;
    bool answers_412; /* to a version that is not higher; otherwise 204 */
    u64 loads, writes, old_versions, conflicts, failures;
};

/* After all clients are made. Does nothing unless a workload needs the origin. */
void sim_origin_make(struct world *w);
void sim_origin_free(struct world *w);

/* Another program changes the key. Returns the number of that write. */
u32 sim_origin_change(struct sim_origin *o, u32 key, bool is_delete);
/* After the clients have stopped: one of them waits until no write is pending, and reads all keys. */
void sim_origin_finish(struct world *w);
