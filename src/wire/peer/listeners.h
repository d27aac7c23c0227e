/* Where clients reach a node: a list of (protocol, keyspace, advertised address).
 *
 *     listeners := count:u8 | count * (protocol:u8 | keyspace:u32 | len:u8 | HOST:PORT)
 *
 * The list ascends strictly by (protocol, keyspace), and no address is empty. A program carries
 * protocols that it does not know, so a new protocol needs no new format level.
 *
 * Formats before level 3 have two fixed fields, which hold the Redis and the admin listener of all
 * keyspaces. A list with only these is still written that way. */
#pragma once

#include "base/buf.h"

#define NODE_LISTENERS_MAX 16

enum listener_protocol {
    LISTENER_REDIS = 1,
    LISTENER_ADMIN = 2,
    LISTENER_ETCD = 3,
    LISTENER_KAFKA = 4,
    LISTENER_S3 = 5,
    LISTENER_KAFKA_NAMED = 6, /* its `keyspace` is the hash of the listener's name */
    LISTENER_PROTOCOLS_END
};

struct listener_address {
    u8 protocol;
    u32 keyspace; /* listener_keyspace_hash of the only one that it serves; 0: all */
    str address;  /* 1 to 255 bytes */
};

/* Addresses are borrowed, except in the result of listeners_copy. */
struct listeners {
    u32 count;
    struct listener_address at[NODE_LISTENERS_MAX];
};

const char *listener_protocol_name(u8 protocol); /* NULL: only a newer program knows it */
/* A listener names its keyspace by a hash of the name, which is never 0. An id would not do: a node
 * listens before the keyspace exists, and after it has been dropped and created again. */
u32 listener_keyspace_hash(str name);

/* Appends `item`, which must sort behind the others. An empty address adds nothing. */
void listeners_add(struct listeners *l, struct listener_address item);
/* The address of the keyspace's own listener, else of that for all keyspaces, else empty. */
str listeners_find(const struct listeners *l, u8 protocol, u32 keyspace);
bool listeners_equal(const struct listeners *a, const struct listeners *b);
struct listeners listeners_copy(const struct listeners *l); /* release it with listeners_done */
void listeners_done(struct listeners *l);

/* Decoders report malformed input in r->bad. */
void listeners_encode(const struct listeners *l, struct buf *out);
void listeners_decode(struct reader *r, struct listeners *out);

/* ---- the fixed fields ---- */

struct listeners listeners_fixed(str redis, str admin);
bool listeners_are_fixed(const struct listeners *l); /* the fixed fields hold all of them */
/* The part of the list that a cluster at this format level can carry. */
struct listeners listeners_at_level(const struct listeners *l, u32 level);
void listeners_encode_fixed(const struct listeners *l, struct buf *out);
void listeners_decode_fixed(struct reader *r, struct listeners *out);
/* Replaces `l`, which came from the fixed fields, by a whole list that has to agree with them. */
void listeners_decode_extension(struct reader *r, struct listeners *l);
