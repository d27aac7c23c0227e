/* Reads whose replies have no room (admission_reply_fits). How long a reply is shows when the read has run. If
 * there is no room for it, the reply is forgotten and the read runs again when there is: its
 * connection waits meanwhile, and is not read from. */
#pragma once

#include "server/gateway/gateway.h"

struct redis_door;
struct slot;

struct slot_again {
    struct rcbuf *entry; /* the read, which waits for room for its reply; NULL: it does not */
    u64 part;
    size_t bytes;    /* of that reply, as far as one knows */
    size_t reserved; /* room for it, while the read runs again */
};

struct client_again {
    struct list link; /* among those whose reads wait */
    size_t reserved;  /* for replies that are being made again */
};

/* A read was answered. true: its reply has no room, and it runs again later or is refused. */
bool redis_again_on_answer(struct slot *s, const struct gateway_reply *reply);
void redis_again_forget(struct slot *s);
/* Run the reads that have room now. true: somebody waits for what others hold. */
bool redis_again_feed(struct redis_door *d);
