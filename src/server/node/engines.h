/* The table of replication engines (gateway/engine.h). */
#pragma once

#include "server/gateway/engine.h"
#include "server/host/host.h"

/* Gives `self` the engines, and `host` the constructors of their state machines. */
void engines_register(struct self *self, struct replica_host *host);
const struct engine_ops *engines_at(u32 index); /* below CORE_ENGINES; NULL for Raft */
/* All zero for a replica that Raft replicates. */
struct engine_status engines_status(const struct machine *m);
/* See copies_has_recent_weak_write. `g` may be NULL, or have another engine. */
bool engines_has_recent_weak_write(const struct gateway *g, nanos known_for);
