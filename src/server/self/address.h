/* Where a node is found: addresses as text, and those of its listeners, as the map has them. */
#pragma once

#include "server/self/config.h"
#include "wire/peer/listeners.h"

/* HOST:PORT, the host in brackets if it holds colons. */
MUST_USE bool address_parse(str text, char host[NODE_HOST_MAX], u16 *port);
/* The same, printed; out is borrowed. */
str address_print(char *out, size_t size, const char *host, u16 port);
/* "0.0.0.0", "::" and the like: one can listen there, and not be found there. */
bool host_is_any(const char *host);
bool host_is_loopback(const char *host); /* only this machine reaches it */

#define DOOR_TEXT_MAX (NODE_HOST_MAX + 8)

struct named_address {
    u32 name; /* listener_keyspace_hash */
    char address[DOOR_TEXT_MAX];
};

struct doors { /* HOST:PORT each */
    char peer[DOOR_TEXT_MAX];
    char listener[LISTENER_ETCD][DOOR_TEXT_MAX]; /* of all keyspaces, by protocol; empty: none */
    char kafka[DOOR_TEXT_MAX];                   /* empty: none */
    char s3[DOOR_TEXT_MAX];                      /* likewise */
    u32 etcd_count, kafka_named_count;
    struct named_address etcd[NODE_ETCD_LISTENERS_MAX];     /* ascending by name */
    struct named_address kafka_named[NODE_KAFKA_NAMED_MAX]; /* likewise */
};
/* `me`: where others dial this node by its command line, or by the map. */
void doors_of(const struct node_config *c, const struct node_member *me, struct doors *out);
/* The listeners that a cluster at this format level can carry. They borrow from `d`. */
struct listeners doors_listeners(const struct doors *d, u32 level);

bool address_equal(const struct node_member *a, const struct node_member *b);
bool address_is_named(const struct node_config *c, node_id node); /* by --peers */
/* Replaces this node's recorded address with --host and --peer-port. A wildcard replaces nothing,
 * and an IP address replaces no host name, which may resolve to that address. */
void address_use_configured(const struct node_config *c, struct node_member *me);
