/* The reply queue of a connection. Every request has its slot in request order, whoever answers it
 * and whenever; bytes leave only from the head. A request is told from others by its own slot's
 * address, never by its place in the queue, so a late or repeated answer can not meet the wrong
 * one. */
#pragma once

#include "server/gateway/gateway.h"
#include "frontend/redis/again.h"
#include "frontend/redis/ask.h"
#include "frontend/redis/calls.h"
#include "frontend/redis/price.h"
#include "frontend/redis/trace.h"
#include "frontend/redis/sample_commands.h"
#include "frontend/redis/tracking.h"
#include "wire/resp/resp.h"

#define REPLY_INLINE_BYTES 96
#define REPLY_SHORT_BYTES  256 /* no longer than this: +OK, a number, an error */

struct awaited;
struct block;
struct client;
struct gather;
struct redis_door;
struct slot;
struct together;

typedef void (*slot_finish_fn)(struct slot *s, const struct gateway_reply *reply);

struct slot { /* a struct is written by the file named beside it, all else by slot.c */
    struct gateway_request req;
    struct list link; /* in its connection's queue, or in the door's free list */
    struct client *client;

    /* The command's: */
    slot_finish_fn finish; /* makes the reply from the gateway's and calls redis_slot_answer; NULL:
                              the gateway's is the reply */
    void (*after_ok)(
        struct slot *s);   /* a further step that runs in place of the answer +OK, once */
    bool is_partly_done;   /* an earlier step has had its effect, so an error becomes UNKNOWN */
    struct buf bytes;      /* what `finish` needs; when ready a reply longer than inline_bytes */
    void *state;           /* what else it needs: redis_slot_state; NULL: nothing */
    struct gather *gather; /* many partitions are asked (gather.c); NULL: one, or none */
    struct together
        *together;       /* its keys lie in several partitions (together.c); NULL: they do not */
    struct block *block; /* it waits for elements (blocking.c); NULL: not such a command */
    struct awaited
        *awaited; /* other nodes have a part in its reply (pubsub/); NULL: they have not */
    str messages; /* owned: they leave with its reply (machine/parcel.h); empty: none */
    size_t sent_messages_bytes; /* an EXEC sends them command by command */
    bool is_write, is_lookup;
    bool is_message;     /* a PUBLISH: the next one need not wait for its reply */
    bool holds_messages; /* a barrier that subscribes: messages to its client follow its reply */
    bool must_end;       /* also without its client: it publishes, or what follows depends on it */

    struct slot_ask ask;           /* ask.c */
    struct slot_call call;         /* calls.c */
    struct slot_tracking tracking; /* tracking.c */
    struct slot_again again;       /* again.c */
    struct slot_price price;       /* price.c */
    struct slot_trace trace;       /* trace.c */
    struct slot_sample sample;     /* sample_commands.c */

    nanos wake_at; /* of one that sleeps; 0 otherwise */
    size_t request_bytes;
    size_t reply_room; /* how long its reply may become, as far as one can guess */
    bool ready;
    bool silent; /* CLIENT REPLY OFF or SKIP */
    u8 inline_len;
    u8 inline_bytes[REPLY_INLINE_BYTES];
};

struct reply_queue {      /* of a connection */
    struct list slots;    /* in request order */
    u32 count, messages;  /* of them is_message */
    u32 lock_waits;       /* of them await a lock of Q.TXN; nothing more is parsed meanwhile */
    u32 reply_guess;      /* how long a reply of this connection may be, by what the last were */
    struct slot *barrier; /* nothing more is parsed before this one is answered */
    size_t request_bytes; /* of all of them */
    size_t held_bytes;    /* replies that wait for an earlier one */
    size_t reply_room;    /* what the slots not yet answered may need, by that guess */
    u64 written;          /* bytes of replies, in all */
};

struct slots { /* of the door */
    struct list free;
    u32 free_count;
    nanos wake_at; /* the first of those that sleep */
};

void redis_slots_init(struct slots *s);
void redis_slots_done(struct slots *s);
void redis_queue_init(struct reply_queue *q);

/* A new last place in the connection's order. */
struct slot *redis_slot_push(struct client *c, size_t request_bytes);
/* Zeroed memory for `finish`, in s->state; it is freed with the slot. */
void *redis_slot_state(struct slot *s, size_t bytes);
/* Parse nothing behind it before it is answered. */
void redis_slot_hold(struct slot *s);
/* Likewise, and it ends also without its client: it decides what becomes of what is behind it. */
void redis_slot_decide(struct slot *s);
/* The reply came with messages: take them out of it. They leave with it, in its place, or before: those of an
 * EXEC's commands up to this one, for who listens in the keyspace that it has selected. */
str redis_slot_take_messages(struct slot *s, str reply);
void redis_slot_send_messages(struct slot *s, u32 keyspace, u32 command);
void redis_slot_is_message(struct slot *s);
/* The reply is known to be short: it takes no part in what long replies may be. */
void redis_slot_expect_short(struct slot *s);
void redis_count_lookup(struct redis_door *d, str reply); /* as a keyspace hit or miss */
/* The reply is known: it leaves as soon as all before it have. The slot is gone afterwards. */
void redis_slot_answer(struct slot *s, str reply);
/* The same, without a copy of a long reply if possible. The caller still frees `reply`. */
void redis_slot_answer_buffer(struct slot *s, struct buf *reply);
/* The reply is known, and earlier ones are not. */
void redis_slot_keep(struct slot *s, str reply);
/* The connection is gone: forget what was only for its eyes, let writes go on. */
void redis_queue_abandon(struct client *c);
void redis_queue_done(struct client *c);

/* Answer +OK at this time, and not before. If the slot has a `finish`, that is called instead, without a reply. */
void redis_slot_sleep(struct slot *s, nanos until);
void redis_slots_wake(struct redis_door *d);
