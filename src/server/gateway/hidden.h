/* What a gateway knows about the fence of a hidden keyspace: server/cluster/fence.h. */
#pragma once

#include "base/types.h"

struct gateway;

/* A map of this epoch hides the partition's keyspace from its former clients. 0: it is not hidden. */
u64 gateway_hidden_epoch(struct gateway *g);
