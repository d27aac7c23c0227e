/* What the handlers of subscriptions share with each other and with their callers. */
#pragma once

#include "model/kv/redis/subscriptions.h"
#include "wire/resp/resp.h"

#define LINK_SUBSCRIPTION_PREFIX "link:"

#define BACKLOG_BYTES_MIN     MIB
#define BACKLOG_BYTES_DEFAULT (64 * MIB)
#define BACKLOG_BYTES_MAX     (1024 * MIB)
#define KV_NO_SUBSCRIPTION    "NOFEED there is no such subscription"

/* The reply of Q.FEED BACKFILL. That of a keyspace is the greatest among its partitions. */
enum backfill_state { BACKFILL_DONE, BACKFILL_UNFINISHED, BACKFILL_BROKEN };

/* The one that argv[2] names. NULL: the error is written, as with false of the next two. */
struct feed_subscription *kv_get_subscription(struct kv_call *c);
bool kv_read_position(str text, struct change_place *out, struct resp_writer *w);

struct fetch_request { /* Q.FEED FETCH name position [COUNT n] [BLOCK ms] [UNTIL position] */
    struct change_place after;
    struct change_place until; /* an idle partition advances its clock to here; zero: not given */
    u64 count, block_ms;
    bool blocks;
    bool reports_gaps; /* a property of the subscription: see KV_FETCH_HAS_GAP */
};
bool kv_read_fetch(const str *argv, u32 argc, struct fetch_request *out, struct resp_writer *w);

/* Follows a partition's reply to a fetch whose position is before the acknowledged one. That alone is
 * no gap, because each partition begins a subscription at a position of its own. It is a gap if all
 * partitions say so. The frontends of earlier releases ignore these bytes. */
#define KV_FETCH_IS_BEHIND "+BEHIND\r\n"
#define KV_FETCH_HAS_GAP   "TOOLATE changes after this position were acknowledged already"
