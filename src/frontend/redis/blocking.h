/* Commands that wait for elements: BLPOP and its kin.
 *
 * The command is a write that takes what is there. If that finds nothing, a BLOCK goes to each
 * partition that has some of the keys (server/gateway/gateway.h), and when one is answered the write
 * is sent again, for the key that has something. If another client was faster, all begins again with
 * the old ticket, until the time is up. The connection waits meanwhile, as in Redis. */
#pragma once

#include "frontend/redis/dispatch.h"

struct block; /* of one command: slot.block */

/* Does it wait, with these arguments? Its keys may lie in several partitions; of one that `moves` only
 * where redis_together_may. */
bool redis_block_is_meant(const struct call *call, bool *moves);
void redis_block_submit(struct call *call);
/* All earlier requests of the connection are answered: a push among them has woken the clients
 * that wait, so this command cannot overtake them. It may answer the slot. */
void redis_block_begin(struct slot *s);

bool redis_client_is_blocked(const struct client *c);
/* The keys that the client waits for. `in_group`: with XREADGROUP. */
u32 redis_client_blocking_keys(const struct client *c, const str **keys, bool *in_group);
/* It waits no longer: null, as if its time were up, or an error. False: it does not wait. */
bool redis_client_unblock(struct client *c, bool with_error);
void redis_blocks_look(struct redis_door *d);  /* for partitions that were not known here yet */
void redis_client_end_block(struct client *c); /* the node stops */
/* If it waits: it has hung up, or may have, and is given nothing that could still be another's. */
void redis_client_leave_line(struct client *c);
void redis_block_cancel(struct slot *s); /* nobody wants its answer any more */
