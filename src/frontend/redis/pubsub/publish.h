/* From a message to everybody who listens, on any node, and to the number of them in a reply.
 *
 * A reply may have several such numbers, and be about subscriptions as well: an EXEC's. Its text is
 * written with gaps, which are filled when all nodes have answered. */
#pragma once

#include "frontend/redis/pubsub/awaited.h"
#include "frontend/redis/pubsub/others.h"
#include "wire/resp/resp.h"

struct redis_door;

struct counted { /* a reply with such numbers */
    struct awaited awaited;
    struct list gaps; /* in the order of the text */
    struct buf text;
    size_t listed_bytes; /* of all gaps with channels */
    bool has_subscribed;
    struct hearing hearing;
};

struct gap { /* the first member of what fills it; zero to begin */
    struct question question;
    void (*put)(struct gap *g, struct resp_writer *w);
    struct buf replies; /* for `put` */
    struct list link;
    struct counted *of;
    size_t at;         /* in its text */
    size_t filling_at; /* the length of what fills the gaps before it */
};

struct counted *counted_new(struct slot *s);
/* The gap belongs to the end of `text`, and is freed with the reply. The reply waits for it only if
 * the caller counts it in `awaited.open`. */
void counted_add_gap(struct counted *r, struct gap *g, const struct buf *text);
/* Publishes. The number belongs to the end of `text`, where counted_seal will find it. */
void counted_publish(struct counted *r, const struct message *m, struct buf *text);
/* Takes `text`, the reply but for its gaps. The reply leaves now, or later. */
void counted_seal(struct counted *r, struct buf *text);

/* Without anybody who wants to know the number. */
void messages_publish(struct redis_door *d, const struct message *m);
