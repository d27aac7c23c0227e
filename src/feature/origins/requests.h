/* The requests of clients in a keyspace with an origin. */
#pragma once

#include "base/str.h"

struct call;
struct gateway_reply;
struct slot;
struct txn;

/* Only for a keyspace with an origin. The error of a command that cannot run there, or NULL. */
const char *origin_refuses(const struct call *call);
/* After the dispatch of a command that has pushed a slot: if it can miss, no later request of the
 * connection is parsed before it is answered. `call` is as it was before the dispatch. */
void origin_keep_order(const struct call *call);

/* False: the reply is no miss. True: the slot waits for a load, or it is answered. */
bool origin_retry_entry(struct slot *s, str reply);
/* The same for a transaction that was denied. After the load, redis_together_resume follows. It
 * never answers the slot inside the call. */
bool origin_retry_txn(struct slot *s, str reply, const struct txn *t);

/* Takes the write-throughs out of s->messages. True: there are some, and the slot gets this reply,
 * or an error, once the origin has answered them. */
bool origin_holds_reply(struct slot *s, const struct gateway_reply *reply);
