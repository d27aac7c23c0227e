/* The requests of a locking transaction to a partition's leader (docs/design/locking.md). Each is a
 * VERSIONS request whose body continues after the keys:
 *
 *     keys, as a command | op:u8 | started:u64 | len:u32 | name | chain
 *
 *     chain   any number of: started:u64 | node:u32 | number:u32
 *
 * The owner of the locks is the request's node, boot and connection number. The reply to
 * LOCK_ACQUIRE is that of VERSIONS. The reply to LOCK_PROBE is empty unless the owner waits here:
 *
 *     len:u32 | the holder's name | chain: the holder, then the transactions that it waits for */
#pragma once

#include "base/buf.h"
#include "base/err.h"

/* Set in the connection number of every request of a locking transaction. */
#define LOCK_OWNER_BIT ((u32)1 << 31)

enum { LOCK_CHAIN_ITEM_BYTES = 16, LOCK_CHAIN_MAX = 64, LOCK_NAME_BYTES_MAX = 64 };

enum lock_op {
    LOCK_ACQUIRE = 1, /* waits for the keys, and holds them until the request's deadline */
    LOCK_PROBE,       /* publishes the owner's chain, and asks for that of the holder */
    LOCK_RELEASE,
    LOCK_CANCEL, /* releases, and voids a LOCK_ACQUIRE that is still queued */
};

struct lock_request {
    enum lock_op op;
    u64 started_us;
    str name, chain;
    u32 key_count; /* set by decoding */
    str keys;      /* each len:u32 | key; likewise */
};

struct lock_chain_item {
    u64 started_us;
    u32 node, number;
};

/* Appends what follows the keys. */
void lock_request_encode(const struct lock_request *r, struct buf *out);
/* ERR_MALFORMED also for a VERSIONS request without a continuation. `out` borrows from `body`. */
MUST_USE err lock_request_decode(str body, struct lock_request *out);

void lock_chain_append(struct buf *chain, struct lock_chain_item item);
/* Does `self` have to abort? True if the chain leads back to `self`, and no transaction on the way
 * is younger. So each cycle has exactly one victim. */
bool lock_chain_names_victim(str chain, struct lock_chain_item self);
