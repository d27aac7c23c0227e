/* The document of GET /v1/events, and the event that `quorate apply --watch` records. */
#pragma once

#include "algorithms/events/events.h"

struct admin_request;

void admin_put_events(struct buf *out, node_id node, const struct events *events);
void admin_post_events(struct admin_request *r);
