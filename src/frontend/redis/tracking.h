/* Copies of values that clients keep, as CLIENT TRACKING lets them (docs/design/redis.md): who has which, and the messages that they
 * are void. A message is in its client's socket before the write that caused it is answered. */
#pragma once

#include "base/hash_table.h"
#include "server/gateway/keeper.h"
#include "wire/resp/resp.h"

#define TRACKING_RECENT 1024

#define TRACKING_PREFIXES_MAX (64 * KIB) /* of one client, and of the list that a node sends */

struct client;
struct gateway_reply;
struct redis_door;
struct slot;

enum tracking_caching { CACHING_UNSAID, CACHING_YES, CACHING_NO };

struct client_tracking {
    bool is_on : 1, bcast : 1, optin : 1, optout : 1, noloop : 1;
    bool is_broken : 1;  /* the client that `redirect` names is gone */
    bool has_copies : 1; /* some were remembered since it was last told to forget all */
    bool has_moved : 1;  /* some may be of a keyspace that it has left */
    u8 caching;          /* CLIENT CACHING has said so of the next command */
    u64 redirect;        /* who is told instead; 0: itself */
    struct buf prefixes; /* of bcast, in order: track_put_prefix */
    struct list among;   /* while it is on: in the door's `clients` */
    struct list waits; /* CLIENT TRACKING ON is its barrier: not all partitions tell changes yet */
    nanos waits_until;
};

struct slot_tracking {
    bool keeps;        /* its client may keep what it reads */
    bool is_answered;  /* the value is here, and its reply has not left */
    u64 seen;          /* changes that were told when it was asked */
    struct buf behind; /* to be said right behind its reply */
};

struct tracking { /* of the door; each thread that serves clients can have its own */
    struct keeper keeper;
    struct list clients, waiting;
    u32 client_count, prefix_count;
    size_t longest_prefixes; /* the bytes of one client */
    struct hash_table copies;
    u64 bytes;
    u64 items, keys_max; /* clients of all keys; tracking-table-max-keys */
    u32 hand;            /* where the next key is looked for that has to go */
    struct recent_change {
        u64 hash;
        const struct slot *by; /* NULL: no command of a client here */
    } recent[TRACKING_RECENT]; /* what changed last */
    u64 recent_count;
    nanos sure_until, looked_at;
    u64 routes_version;
    nanos idle_since;
};

void redis_tracking_init(struct tracking *t);
void redis_tracking_done(struct redis_door *d);
void redis_tracking_turn(struct redis_door *d);
nanos redis_tracking_deadline(const struct redis_door *d);

/* Its settings are those of CLIENT TRACKING ON; it counts from now on. */
void redis_tracking_begin(struct client *c);
/* All partitions of its keyspace tell changes. */
bool redis_tracking_is_ready(struct client *c);
void redis_tracking_end(struct client *c);
void redis_tracking_move(struct client *c); /* it is in another keyspace now */
/* The error for a client whose keyspace sends no invalidations. */
const char *redis_tracking_refusal(const struct client *c);
/* The union of two sorted lists of prefixes. Returns its count. */
u32 redis_prefixes_merge(struct buf *all, str more);
/* The prefixes of some client are other ones. */
void redis_tracking_gather_prefixes(struct redis_door *d);

/* Before anything is said to a client that keeps copies: if they are not good any more, that comes first. */
void redis_tracking_look(struct redis_door *d);
/* May it keep what the command that is being dispatched reads? */
bool redis_client_keeps(const struct client *c);
void redis_tracking_ask(struct slot *s);
/* What it has read is remembered, or void already. */
void redis_tracking_answered(struct slot *s, const struct gateway_reply *reply);
/* Behind the reply of this slot, which has just left. */
void redis_tracking_follow(struct slot *s);
