/* A message to those who listen here. */
#pragma once

#include "base/meter.h"
#include "frontend/redis/pubsub/subscriptions.h"
#include "wire/peer/messages.h"

struct redis_door;

struct delivery { /* from the backlog */
    struct meter meter;
    u64 serial_max; /* later subscriptions get nothing */
    u64 question;   /* of a publisher on this node; 0: none */
    struct buf wording[2];
};

/* Counts the subscriptions that the message reaches: a client has it once for each that fits.
 * With `late` NULL, the function returns false and does nothing if the work belongs in the backlog. */
bool messages_deliver(struct redis_door *d, const struct message *m, struct delivery *late,
                      u32 *count);
/* A message of this node itself, on a channel where clients cannot publish. A pattern that has a
 * `*` gets it only with `to_stars`. */
void messages_announce(struct redis_door *d, const struct message *m, bool to_stars);
/* The channels of this node that are asked for: channel_row_put for each. `late` is as above. */
bool messages_put_channels(struct redis_door *d, const struct channels_ask *a,
                           struct delivery *late, struct buf *out);
