/* The table of replication engines (gateway/engine.h). */
#pragma once

#include "server/host/host.h"

/* Gives `self` the engines, and `host` the constructors of their state machines. */
void engines_register(struct self *self, struct replica_host *host);
