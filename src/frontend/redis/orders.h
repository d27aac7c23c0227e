/* The program order of a connection, kept once for each partition it has asked: a read sees the
 * connection's earlier writes in that partition and none of its later ones (gateway.h). */
#pragma once

#include "server/gateway/gateway.h"

#define ORDERS_KEPT 31u /* and its connection's home */

struct client;

struct client_order {
    u64 part; /* 0: none yet */
    struct gateway_order order;
    u64 last_index; /* log index of the latest write answered, for WAIT; 0: none */
    u32 under_way;  /* requests that point to `order` */
    struct client_order *next;
};

struct client_orders {
    struct client_order home;   /* of the partition it asked first */
    struct order_table *others; /* NULL: none */
};

/* The connection's order in this partition; it stays where it is while something is under way. */
struct client_order *redis_order_of(struct client *c, u64 part);
/* Before a `sequential` read. The leader must serve it unless the connection has used only this
 * partition since its previous such read here. This leading synchronisation makes the orders of the
 * partitions compose (Lev-Ari et al. 2017, "Composing ordered sequential consistency"). */
void redis_order_begin_sequential(struct client *c, struct client_order *order);
/* Partitions in which the connection has seen or made something, where it still knows all of that. */
u32 redis_orders_seen(struct client *c, struct client_order **out, u32 max);
/* Another connection had seen more than is told here, and then this. */
void redis_orders_note_more(struct client *c);
void redis_order_note_seen(struct client *c, u64 part, u64 hlc);
void redis_order_note_dots(struct client *c, u64 part, const struct dots *saw);
/* Partitions in which it has written; what does not fit counts as forgotten. */
u32 redis_orders_written(struct client *c, struct client_order **out, u32 max);
void redis_orders_done(struct client *c);
