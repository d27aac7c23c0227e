/* Carries the cluster's events (events/events.h) between the nodes, and keeps them in this one's directory. */
#pragma once

#include "server/peers/peers.h"

struct event_spread;

struct event_spread *event_spread_new(struct self *self, struct peers *peers);
void event_spread_free(struct event_spread *s);
MUST_USE err event_spread_on_frame(struct event_spread *s, node_id from, const struct frame *f,
                                   str body); /* FRAME_EVENTS_HAVE, FRAME_EVENTS */
void event_spread_turn(struct event_spread *s);
nanos event_spread_deadline(const struct event_spread *s);
void event_spread_read_file(struct env *env,
                            struct events *into); /* blocks; a damaged file adds nothing */
