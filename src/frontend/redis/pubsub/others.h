/* The other nodes, as far as messages between clients go: what is listened to there, what they know
 * of this one, and what they have been asked and not answered.
 *
 * Channels fall into classes by their names, and each node tells the others in which classes it has
 * subscribers (LISTENS). A message goes only to nodes that listen in its class. One that has not said
 * so yet is sent everything, and thereby learns that it is not known. A class that is new is
 * acknowledged by all before its first subscription counts, so no message passes it. */
#pragma once

#include "base/list.h"
#include "runtime/env/env.h"
#include "frontend/redis/pubsub/subscriptions.h"
#include "wire/peer/frame.h"
#include "wire/peer/messages.h"

struct redis_door;

struct hearing { /* somebody waits until all know what is listened to here; zero to begin */
    struct list link;
    u64 version;
    void (*done)(struct hearing *h);
};

struct question {      /* to some nodes; zero to begin */
    struct list asked; /* those that have not answered; NULL: nobody was asked */
    void (*answered)(struct question *q, str reply); /* by one of them */
    void (*done)(struct question *q);                /* all have, or are gone */
    struct slot *publisher;                          /* NULL: it is about no message */
};

struct asker {
    node_id node; /* 0: this one */
    u32 boot;
    u64 number; /* of its question; 0: it wants no reply */
};

struct others { /* of the door */
    struct list nodes;
    u32 listeners[LISTENS_CLASSES]; /* here: channels of each class, and subscriptions on the way */
    u8 classes[LISTENS_BYTES];      /* as others are told: some a while longer */
    u64 version;                    /* of these */
    bool untold;                    /* somebody may not have been sent the latest */
    u64 connects;                   /* connections to other nodes that were looked at */
    nanos swept_at;                 /* classes without listeners ended */
    u64 last_number;                /* of questions */
    struct hash_table asked;        /* by node and number: a backlog reorders replies */
    struct list own_replies;
    struct list hearings; /* by version */
    u64 lost;             /* messages that found no room on the way to a node */
};

void others_init(struct others *o);
void others_done(struct others *o);
/* Tell what is new, and wait for nobody who is silent. Every turn. */
void others_turn(struct redis_door *d);
MUST_USE err others_on_frame(struct redis_door *d, node_id from, const struct frame *f, str body);
void others_on_lost(struct redis_door *d, node_id peer);

/* There is one channel or pattern more that is listened to here, or one less. */
void others_listen(struct redis_door *d, u32 keyspace, enum channel_kind kind, str name);
void others_unlisten(struct redis_door *d, u32 keyspace, enum channel_kind kind, str name);
/* False: all connected nodes know it already, and `done` is not called. */
bool others_must_hear(struct redis_door *d, struct hearing *h);
void hearing_cancel(struct hearing *h);

enum others_listening {
    OTHERS_NONE, /* nobody has subscribers for it */
    OTHERS_SOME, /* somebody has, perhaps */
    OTHERS_FULL, /* the same, and the way there has no room: publish later */
};
enum others_listening others_listening(struct redis_door *d, const struct message *m);
/* To all that may have subscribers. q NULL: nobody wants to know how many there were. */
void others_publish(struct redis_door *d, const struct message *m, struct question *q);
void others_ask_channels(struct redis_door *d, const struct channels_ask *a, struct question *q);
/* The question also waits for this node's backlog, without a time limit. */
struct asker others_ask_self(struct redis_door *d, struct question *q);
struct slot *others_publisher(struct redis_door *d, u64 number); /* of such a question, or NULL */
/* A reply to this node itself waits for others_take_own_replies. */
void others_reply(struct redis_door *d, struct asker to, str reply);
void others_take_own_replies(struct redis_door *d);
static inline bool question_is_open(const struct question *q)
{
    return q->asked.next && !list_is_empty(&q->asked);
}
void question_cancel(struct question *q);
