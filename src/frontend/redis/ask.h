/* The request of one slot, asked of one partition. Many partitions: gather.h. */
#pragma once

#include "replica/machine/outcome.h"
#include "server/gateway/gateway.h"

struct partition;
struct share;
struct slot;

struct slot_ask {
    bool is_under_way;          /* a gateway has it */
    struct gateway *gateway;    /* then: this one */
    struct client_order *order; /* then: of its connection in that partition */
    struct share *share;        /* then: whose room it takes */
    nanos began;                /* the turn in which it was first asked; 0: not, or it is counted */
    u32 keyspace;     /* of its connection when it came: that one may have left it since */
    bool is_of_topic; /* its entry holds no Redis command */
    bool is_late;     /* its time was up when it was sent */
    bool awaits_lock; /* of Q.TXN: its share no longer counts it as a write */
};

/* Give the entry to the partition's gateway; its answer fills the slot. Takes over the entry's
 * reference. */
void redis_slot_ask(struct slot *s, struct partition *h, enum gateway_kind kind,
                    struct rcbuf *entry);
/* Whose request this is; NULL: of none, as NULL is. */
struct slot *redis_slot_of(struct gateway_request *req);
/* Nobody wants its answer any more. */
void redis_slot_take_back(struct slot *s);
/* Only its request to a partition, if that cannot have been done and never will. False: there is none, or it may have been. */
bool redis_slot_withdraw(struct slot *s);
/* Answer the slot with this outcome, in Redis's words. */
void redis_slot_tell(struct slot *s, struct outcome o);
/* The same reply with `bytes` for a client, whatever came of it; `room` has to live as long. */
struct gateway_reply redis_in_words(const struct gateway_reply *r, struct buf *room);
