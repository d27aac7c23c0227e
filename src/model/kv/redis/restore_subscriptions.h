/* Subscriptions and cursors in a backup. A record is one partition-local row.
 *
 * A restore sends each record to all partitions, after the keys. A subscription is parked there as
 * `restored:NAME`: it has the changes that were pending at the backup and records new ones, but it
 * refuses no write and has no reader. Q.FEED SUBSCRIBE ... FROM takes it over. */
#pragma once

#include "model/kv/redis/subscriptions.h"
#include "replica/machine/backup.h"

#define SUBSCRIPTION_RESTORED_PREFIX "restored:"
/* A consumer's subscription has this prefix, and its name ends with a colon and a token that a restore
 * keeps. */
#define SUBSCRIPTION_CONSUMER_PREFIX "consumer:"

static inline bool subscription_is_parked(str name)
{
    return str_begins(name, STR(SUBSCRIPTION_RESTORED_PREFIX));
}

/* Only then can one take over the other. */
static inline bool subscriptions_record_the_same(const struct feed_subscription *a,
                                                 const struct feed_subscription *b)
{
    return str_equal(a->prefix, b->prefix) && str_equal(a->fields, b->fields) &&
           a->records == b->records;
}

bool is_row_of_feed_state(str key);
bool restore_feed_state(struct restore_sink *sink, const struct backup_row *row);

/* What a restore keeps of these records: cursors, subscriptions and their changes. Partitions repeat
 * items, and of those with one name the highest rank counts. */
struct feed_contents {
    void (*put)(void *context, str name, u64 rank, str value);
    void *context;
    struct buf parked; /* the subscription that is being read; the caller frees it */
};
bool feed_contents_add(struct feed_contents *c, str key, str value); /* false: malformed */

/* Moves the changes of a parked subscription into a new one, and removes the parked one. */
void subscription_take_over(struct kv_machine *m, struct feed_subscription *s,
                            struct feed_subscription *parked);
/* The subscription of `m` that has taken over what its neighbour still has as `parked`, or NULL. */
struct feed_subscription *subscription_find_taker(const struct kv_machine *m,
                                                  const struct kv_machine *neighbour,
                                                  const struct feed_subscription *parked);
