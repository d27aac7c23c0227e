/* The short path of a read: the local leader answers it straight into the connection's output. */
#pragma once

#include "wire/resp/resp.h"

struct call;
struct client;
struct entry;
struct partition;

struct direct_reads {         /* of the frontend */
    struct buf body;          /* of the entry at hand */
    struct resp_parser ahead; /* reads the requests behind the one at hand */
};

void redis_direct_reads_init(struct direct_reads *r);
void redis_direct_reads_done(struct direct_reads *r);

/* Input has arrived. An iteration takes the input of all connections before it serves any, so rows
 * that are prefetched now have time to arrive, also without pipelining. */
void redis_direct_reads_on_input(struct client *c);

/* False: nothing was written, and the read has to be submitted. */
bool redis_read_direct(const struct call *call, struct partition *h, const struct entry *header);
