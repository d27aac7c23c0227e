/* What a connection's subscriptions mean to its other commands. */
#pragma once

#include "base/types.h"

struct call;
struct client;

/* It speaks RESP2 and has subscriptions: what is no command about them is refused, because it could
 * not tell a reply from a message. */
bool redis_client_only_listens(const struct client *c);
void redis_subscriptions_drop(struct client *c);
void redis_subscriptions_drop_in(struct call *call);  /* the same, by the steps of a long call */
void redis_subscriptions_drop_gone(struct client *c); /* of a closed connection: perhaps later */
