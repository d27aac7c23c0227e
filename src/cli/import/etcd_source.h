/* The etcd that an import reads: blocking calls and one watch, on one connection. After a lost
 * connection or an expired token it connects and logs in again. */
#pragma once

#include "cli/client/dial.h"
#include "security/tls/tls.h"
#include "wire/etcd/messages.h"
#include "wire/grpc/client.h"

struct etcd_source {
    /* Set by the caller, with the rest zero. */
    struct http_place place;
    struct tls_options tls;      /* with PLACE_TLS_ALWAYS */
    const char *user, *password; /* an empty user: no login */
    int stop_fd;                 /* when it is readable, every function fails with is_stopped */

    char problem[600]; /* explains a false result */
    bool is_stopped;
    u64 watched; /* all changes through this revision have been returned; set it to start */

    /* Private. */
    struct line line;
    struct grpc_client *client;
    struct buf out, token;
    u64 cluster_id; /* 0 until the first answer */
    u32 watch;      /* the call; 0: none */
    bool is_transient;
};

void etcd_source_close(struct etcd_source *s);

/* The current revision and the number of keys, by a linearizable read. */
bool etcd_source_status(struct etcd_source *s, u64 *revision, u64 *keys);
/* Appends up to `limit` keys from `from` on, as of `revision`, for mvcc_row_next. */
bool etcd_source_range(struct etcd_source *s, str from, u64 revision, u64 limit, struct buf *rows,
                       bool *has_more);
bool etcd_source_leases(struct etcd_source *s, struct buf *ids); /* appends a u64 for each */
bool etcd_source_lease_ttl(struct etcd_source *s, i64 id, u64 *granted_s); /* 0: it has ended */

/* Appends the whole revisions after `watched` that arrive within `wait_ms`, for mvcc_load_next.
 * Returns as soon as there is one. */
bool etcd_source_changes(struct etcd_source *s, u32 wait_ms, struct buf *records);
