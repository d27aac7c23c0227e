/* The keyspace that an import from etcd fills, through the restore route of a node's admin port. */
#pragma once

#include "cli/backup/restore_client.h"
#include "model/mvcc/reply.h"

struct etcd_target { /* client.sink.problem explains a false result */
    struct restore_client client;
    struct buf leases, keys; /* loads that are not sent yet */
    struct buf request, reply;
};

/* `creates`: a missing keyspace is created. The target must be closed in any case. */
bool etcd_target_open(struct etcd_target *t, const struct http_place *node, const char *keyspace,
                      bool creates);
void etcd_target_close(struct etcd_target *t);

/* Records run in their order, except that a new lease may run earlier. */
bool etcd_target_load(struct etcd_target *t, enum mvcc_load_kind kind, const struct mvcc_row *row);
bool etcd_target_flush(struct etcd_target *t); /* true: all records are acknowledged */

/* Each read flushes first. What it returns is valid until the next read. */
bool etcd_target_status(struct etcd_target *t, u64 *revision, struct mvcc_summary *out);
bool etcd_target_range(struct etcd_target *t, struct mvcc_span span, struct mvcc_result *out);
bool etcd_target_leases(struct etcd_target *t, struct reader *ids); /* u64 each, ascending */
