/* A link's subscription at its source (model/kv/redis/subscriptions.h), as mirrors and caches read it.
 * It drops its oldest changes at backlog=, so a link never blocks the source's writers. */
#pragma once

#include "feature/links/links.h"

struct link_feed { /* in the state of a runner; it begins as zeros */
    u32 fetch_count;
    bool omits_scan;   /* the source's node is of a release without FETCH ... SCAN */
    bool is_delivered; /* this connection has logged `delivered`, and has fetched no later record */
    struct change_place delivered, acknowledged;
    size_t unacknowledged_bytes;
    nanos acknowledged_at, probed_at;
    i64 contact_ms;
    u64 unsent_bytes;
    struct change_place barrier; /* the source's end at barrier_ms; 0: no barrier is awaited */
    i64 barrier_ms;
};

struct link_record {
    struct change_place place;
    str event, key, bytes; /* key.at NULL: all keys were removed or replaced */
    u32 backfill;
};

/* Takes one record from the start of *rest. False: it is malformed. */
bool link_record_take(str *rest, struct link_record *out);

/* The keyspace, of this cluster, has a leader and a feed of its own writes. */
bool link_feed_check_keyspace(struct job *job, const struct core_keyspace *k, bool is_source);
bool link_feed_check_no_consumers(struct job *job, u32 keyspace); /* that write it */

/* `records` is EFFECTS or KEYS. */
void link_feed_put_subscribe(u64 token, u64 backlog, const char *records, struct commands *out);
bool link_feed_leave(struct job *job, const struct link *l, struct link_connection *remote);
/* The position after every write that the source has completed, or zero if all are acknowledged. */
bool link_feed_barrier(struct job *job, const struct link *l, struct link_connection *remote,
                       struct change_place *out);

/* Fails if the source may have lost changes that the mirror has. */
bool link_feed_check_history(struct job *job, const struct link *l, struct link_connection *remote);

/* ---- For a runner ---- */

/* At LINK_UNSUBSCRIBED: subscribes, and makes *next the cursor of a new scan. */
bool link_feed_begin_scan(struct link_runner *r, struct link_feed *f, const char *records,
                          struct link_cursor *next);
/* Begins or continues the cursor's backfill. */
bool link_feed_backfill(struct link_runner *r, bool *is_done);
/* Appends the records after `after`. It also logs their delivery, acknowledges the cursor and
 * measures the lag, when those are due. */
bool link_feed_fetch(struct link_runner *r, struct link_feed *f, struct change_place after,
                     bool may_wait, struct change_place *upto, struct buf *records);
/* The runner's cursor, moved to `place` by so many changes. */
struct link_cursor link_feed_advance(struct link_runner *r, struct link_feed *f,
                                     struct change_place place, u64 changes);

/* Fails with an error after which only a new scan helps. */
bool link_feed_lose(struct job *job, const char *reason);
/* After a failure: if changes are lost, goes back to LINK_UNSUBSCRIBED. Else false. */
bool link_feed_recover(struct link_runner *r);
