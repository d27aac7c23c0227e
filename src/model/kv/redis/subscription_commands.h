/* What the handlers of subscriptions share with each other and with their callers. */
#pragma once

#include "model/kv/redis/subscription_gaps.h"
#include "wire/resp/resp.h"

#define LINK_SUBSCRIPTION_PREFIX "link:"
#define LINK_SUBSCRIPTION_SHOWN  9 /* the bytes of such a name that the users of links can list */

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
    bool reports_gaps; /* ONGAP FAIL, which links and consumers always have */
    /* SCAN n: a link's backfill number, which each partition must have. */
    struct gap_tally expected;
};
bool kv_read_fetch(const str *argv, u32 argc, struct fetch_request *out, struct resp_writer *w);

struct listed_subscription { /* a row of the reply to Q.FEED SUBSCRIPTIONS */
    str row, name, prefix;
    i64 backlog;
};
/* Takes one row from the start of *rows. False: there is none, or it is malformed. */
bool kv_take_listed_subscription(str *rows, struct listed_subscription *out);
