/* Bytes that a client is sent between its replies: messages of its subscriptions, and whatever else
 * it is told without having asked just now. They go behind the replies that have left already, and
 * before those that are still to come. Who reads slower than they come is dropped at a limit. */
#pragma once

#include "base/str.h"

struct client;

enum { PUSH_LIMITS_TEXT_MAX = 128 };

/* For each connection of the door; Redis calls them client-output-buffer-limit pubsub. */
struct push_limits {
    size_t drop; /* unread bytes, 0: no limit */
    size_t slow; /* the same for `slow_for` on end */
    nanos slow_for;
    char text[PUSH_LIMITS_TEXT_MAX]; /* commands/buffer_limits.c */
};

struct client_push {
    nanos slow_since; /* over the second limit; 0: it is not */
};

void redis_push_limits_init(struct push_limits *l);
/* Whole values of RESP, in the client's protocol. They count as nobody's reply, so CLIENT REPLY OFF
 * does not keep them back. No reply of this client may be open (reply.h). */
void redis_push(struct client *c, str bytes);
void redis_push_drop(struct client *c, const char *why); /* as at its limit */
/* The same directly behind a reply, whose length does not make the client a slow one. */
void redis_push_behind_reply(struct client *c, str bytes);
