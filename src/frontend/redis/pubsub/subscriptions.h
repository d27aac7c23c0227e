/* Who of this door's clients listens to which channels. Channels belong to a keyspace, as keys do,
 * and a client's are those of its own: it does not leave a keyspace that it listens in. */
#pragma once

#include "base/hash_table.h"
#include "base/list.h"
#include "base/str.h"

struct client;

enum channel_kind {
    CHANNEL_PLAIN,   /* SUBSCRIBE */
    CHANNEL_PATTERN, /* PSUBSCRIBE: plain channels whose names match */
    CHANNEL_SHARD,   /* SSUBSCRIBE */
    CHANNEL_KINDS,
};

struct channel {
    struct hash_link in_table;
    struct list of_keyspace; /* in the order in which somebody began to listen, as the next one */
    struct list subscriptions;
    struct keyspace_channels *keyspace;
    struct list *resume; /* the next subscription of a suspended delivery */
    u32 subscribers, name_bytes;
    u32 pins; /* they keep a channel without subscribers in its keyspace's list */
    u8 kind;
    u8 name[];
};

struct keyspace_channels { /* those that somebody listens to, in one keyspace */
    struct hash_link in_table;
    u32 keyspace, count;
    struct list of[CHANNEL_KINDS];
    u64 name_bytes[CHANNEL_KINDS], subscriptions[CHANNEL_KINDS];
    u64 spent; /* by deliver.c, in the iteration that began at: */
    nanos spent_at;
};

struct subscription {
    struct hash_link in_table;
    struct list of_client, of_channel;
    struct client *client;
    struct channel *channel;
    u64 serial;
};

struct subscriber { /* a client that has subscriptions; it has none of these otherwise */
    struct list of[CHANNEL_KINDS];
    u32 counts[CHANNEL_KINDS];
};

struct subscriptions { /* of the door; zero to begin */
    struct hash_table keyspaces, channels, all;
    u32 counts[CHANNEL_KINDS]; /* channels and patterns of all keyspaces */
    size_t bytes;              /* that they hold */
    u64 last_serial;
};

void subscriptions_done(struct subscriptions *s); /* no client has any */

/* False: the client has it already. */
bool subscriptions_add(struct subscriptions *s, struct client *c, enum channel_kind kind, str name);
/* False: it has none. */
bool subscriptions_remove(struct subscriptions *s, struct client *c, enum channel_kind kind,
                          str name);
/* The client's oldest one; NULL: it has none of this kind. */
const struct channel *subscriptions_first(const struct client *c, enum channel_kind kind);
void subscriptions_remove_first(struct subscriptions *s, struct client *c, enum channel_kind kind);

/* How many of these kinds the client has. */
u32 subscriptions_of(const struct client *c, enum channel_kind kind);
u32 subscriptions_count(const struct client *c);

/* NULL: nobody listens. */
struct channel *subscriptions_find(const struct subscriptions *s, u32 keyspace,
                                   enum channel_kind kind, str name);
struct keyspace_channels *subscriptions_in(const struct subscriptions *s, u32 keyspace);
/* A walk that may be suspended. It pins the channel that it returns, and unpins `after`, which is NULL
 * at first. */
struct channel *subscriptions_next(struct subscriptions *s, u32 keyspace, enum channel_kind kind,
                                   struct channel *after);
void subscriptions_unpin(struct subscriptions *s, struct channel *ch);
/* About so much one more takes. */
size_t subscriptions_bytes_for(str name);

static inline str channel_name(const struct channel *c) { return str_from(c->name, c->name_bytes); }
