#pragma once

#include "algorithms/events/events.h"

/* The document of GET /v1/events. */
void admin_put_events(struct buf *out, node_id node, const struct events *events);
