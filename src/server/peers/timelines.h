/* Keeps the nodes of different timelines apart, and stops the nodes of a superseded timeline. */
#pragma once

#include "server/peers/peers.h"

#define PEER_OTHER_TIMELINE "it is on another timeline, since quorate recover"

/* HELLO and JOIN_REPLY carry the sender's timeline in fields that older programs leave zero. */
void timelines_put(const struct self *self, struct frame *f);
struct timeline timelines_of(const struct frame *f);

/* For an authenticated HELLO of this cluster. False: the timelines differ. If the sender's timeline
 * succeeds this node's, a blank node adopts that timeline, and any other node stops for good. */
bool timelines_meet(struct peers *p, const struct frame *hello);
/* Is the sender a node of this cluster that a recovery has left behind? */
bool timelines_is_superseded(const struct self *self, const struct frame *f, const struct hello *h);

/* Keeps dialling a removed node, which may not know this node's address. */
void peers_dial_removed(struct peers *p, const struct node_member *m);
