/* Prometheus text of what requests cost, by keyspace and kind. At most LATENCY_KEYSPACES_MAX keyspaces have lines, those used last. */
#pragma once

#include "base/buf.h"
#include "model/core/core.h"
#include "server/node/latency.h"

/* map: for names; NULL before the founding. */
void keyspace_metrics(const struct latencies *l, const struct core *map, nanos now, struct buf *out);
struct core_text keyspace_name(const struct core *map, u32 keyspace);
void keyspace_put_label(struct buf *out, str name); /* quoted */
