/* The DNS zone quorate.internal, answered from the services. docs/reference/proxy.md lists its
 * names. The protocol of a DNS endpoint needs the zone as its context. */
#pragma once

#include "base/prng.h"
#include "frontend/proxy/services.h"
#include "runtime/env/env.h"

#define ZONE_TTL_SECONDS 5

struct zone {
    const struct services *services;
    const char *datacentre;
    struct prng *prng;
    u64 queries, failures;
};

/* Appends the response, if the packet gets one. */
void zone_answer(struct zone *z, str packet, bool is_udp, struct buf *out);
void zone_serve_datagrams(struct zone *z, struct env *env, struct datagrams *d);
