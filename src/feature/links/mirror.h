/* mode=mirror: a read-only copy of database 0 of the source, which always equals the source as it was
 * after some transaction. docs/design/links.md has the reasons. */
#pragma once

#include "feature/links/feed.h"

extern const struct link_mode link_mode_mirror;

struct mirror { /* the state of its runner */
    struct link_feed feed;
    u32 units_max;        /* transactions of the source in one commit; 0: not set yet */
    bool has_backlog;     /* the latest fetch was a large one */
    bool is_inside_fetch; /* only a part of it is committed: a scan may be inside a transaction */
    nanos greeted_at;
    bool is_checked; /* by mirror_check_complete, since then */
    bool has_scan_end, has_drain_end;
    struct change_place scan_end, drain_end;
    struct comparison *comparison; /* during compare_values */
};

/* Fails as link_feed_lose does if a partition has accepted a loss. */
bool mirror_check_complete(struct link_runner *r);

/* ---- mirror_apply.c ---- */

/* Fetches the next changes, and commits them with the cursor. */
bool mirror_follow(struct link_runner *r, bool may_wait);

/* ---- switch.c ---- */

u64 switch_reverse_token(const struct link_definition *d);
/* Sends Q.LINK YIELD with the reverse link of `l`. */
bool switch_send_yield(struct job *job, const struct link *l, struct link_connection *remote,
                       const char *what, str *reply);
bool switch_step(struct link_runner *r);          /* in LINK_SWITCHING, after each mirror_follow */
bool switch_await_reverse(struct link_runner *r); /* in LINK_YIELDED */
/* At LINK_DRAINED: begins to record this keyspace's changes for the former source. */
bool switch_subscribe_reverse(struct job *job, const struct link *l);
