/* One batch of a restore, on its way into the logs of a keyspace's partitions. The keyspace's model
 * (replica/machine/backup.h) turns each request into an entry, and the gateways bring the entries to
 * their leaders. The node keeps nothing between batches and repeats nothing: the client sends again
 * what is not acknowledged.
 *
 *     batch   := ( db:u8 | len:u32 | request )*
 *     answer  := acknowledged:u32 | ( request:u32 | len:u32 | reply )*     a reply for each read
 */
#pragma once

#include "base/list.h"
#include "replica/machine/backup.h"

struct cluster;
struct map;
struct parts;
struct self;
struct wishes;

#define RESTORE_BATCH_BYTES                                                                        \
    (2 * MIB) /* that a client sends at once, unless one request is larger */
#define RESTORE_BATCH_TIME (5 * NANOS_SEC) /* after it a batch submits no further request */

/* The largest request is a value and 1 MiB, as at the Redis port. */
static inline size_t restore_batch_bytes_max(size_t value_bytes_max)
{
    return value_bytes_max + RESTORE_BATCH_BYTES;
}

struct restore_batch {
    /* Set by the caller, with the rest zero. All is borrowed until restore_batch_done. */
    const struct self *self;
    const struct map *map;
    struct parts *parts;
    struct cluster *cluster; /* takes definitions; NULL: they are refused */
    struct wishes *wishes;   /* a definition waits until every living node has it, or a timeout */
    u32 keyspace;
    const struct restore_model *model;
    struct restore_policy policy; /* the batch adds the keyspace's limit */
    bool is_of_subject_keys; /* the requests write no key, so fences and consumers do not matter */
    str requests;
    void (*finished)(struct restore_batch *b);

    /* The result. */
    u32 acknowledged;             /* so many requests from the first one on are done */
    enum restore_verdict verdict; /* RESTORE_DONE: nothing failed, though requests may be left */
    struct buf reason;            /* of another verdict */
    struct buf replies;           /* as in an answer */
    /* A request that has a line for the audit log runs alone, so the verdict is its result. */
    struct buf audit;
    /* The failed request is a definition that only a node of the metadata service may make. */
    bool needs_other_node;

    /* Private. */
    struct routes *routes;
    struct keyspace_routes *table;
    struct reader unsent;
    str request; /* the latest that was read, and its entry */
    struct restore_entry entry;
    struct list calls; /* in flight */
    u32 call_count, next;
    nanos submit_until;
};

/* True: the result is there already. False: `finished` is called in a later turn. */
bool restore_batch_start(struct restore_batch *b);
/* The HTTP status of the result. With 200 the answer is appended; else `reason` explains it. */
u32 restore_batch_status(const struct restore_batch *b, struct buf *answer);
/* Frees the result. Requests in flight are cancelled, and may still be applied. */
void restore_batch_done(struct restore_batch *b);
