/* The way to a partition whose replicas each have a log of their own (src/ring). One of them executes a request, this node's if it has one;
 * what came of it is brought to the others, and the client is answered when as many have it on disk as his keyspace wants. A read is
 * answered when as many agree. Whom that misses, exchange.c catches up.
 *
 * To a door it is a gateway as any: gateway.c gives its requests here. */
#pragma once

#include "server/gateway/gateway.h"

struct copies;

struct copies *copies_new(struct gateway *front);
void copies_free(struct copies *c);

void copies_submit(struct copies *c, struct gateway_request *r);
void copies_cancel(struct copies *c, struct gateway_request *r);
void copies_hasten(struct copies *c, struct gateway_request *r, nanos deadline);

struct gateway *copies_of(struct copies *c, node_id node); /* who answers there; NULL: none does */
struct gateway *
copies_near(struct copies *c); /* whom a request would go to; NULL: nobody is in reach */

/* Of a partition whose members change, by its front gateway. Has this node's replica all that was acknowledged by those who count on the
 * members as they were, and who have been told of this epoch (0: whether or not)? May it be deleted, as the others have what it has? */
bool copies_has_caught_up(struct gateway *front, u64 fence);
bool copies_may_leave(struct gateway *front);

/* Of registers, whose members cannot refill it: this node's replica does not know what it has promised. */
bool copies_lost_promises(struct gateway *front);

/* Ask again until one replica may. Of other partitions the leader's does. */
bool copies_may_back_up(struct gateway *front);
/* The replica was cut. The next backup has to catch up with the others again. */
void copies_note_cut(struct gateway *front);

struct copy_lag { /* of another replica of an eventual partition, behind this node's */
    node_id node;
    u64 changes;
    nanos age; /* of the oldest of them, at least */
    bool is_learner, resyncs;
};
u32 copies_lags(const struct gateway *front, struct copy_lag *out,
                u32 max); /* how many; 0 for other partitions */

void copies_turn(struct copies *c, nanos now);
nanos copies_deadline(const struct copies *c);
bool copies_is_idle(const struct copies *c);
void copies_on_ledger(struct copies *c, node_id from, str body);
void copies_on_peer_lost(struct copies *c, node_id peer);
void copies_fail_all(struct copies *c);
