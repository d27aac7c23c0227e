/* The engine of eventual and causal keyspaces (src/model/ring). One replica executes a request, this node's if it has one;
 * what came of it is brought to the others, and the client is answered when as many have it on disk as its keyspace wants. A read is
 * answered when as many agree. exchange.c catches up the replicas that this misses. */
#pragma once

#include "server/gateway/engine.h"

extern const struct engine_ops copies_engine;

/* This node has acknowledged a write with fewer copies than the keyspace's write quorum, so recently
 * that a replica which is in sync may lack the write. Only the writes of the last `known_for` have a
 * coordinator that can still report them, so any earlier write may have been weak. `e` may be NULL. */
bool copies_has_recent_weak_write(const struct engine *e, nanos known_for);
