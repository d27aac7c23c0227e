/* Prometheus text of everything the node counts: one table per owner, base units in the names. */
#include "model/core/residency.h"
#include "replica/part/status.h"
#include "server/node/cache_metrics.h"
#include "server/node/encryption.h"
#include "server/node/expiries.h"
#include "server/node/follower_metrics.h"
#include "server/node/indexes.h"
#include "server/node/keyspace_metrics.h"
#include "server/node/node_state.h"
#include "server/node/owner_report.h"
#include "server/node/process_metrics.h"
#include "server/node/resync.h"
#include "server/node/space.h"
#include "server/node/tls_metrics.h"
#include "server/self/limits.h"
#include "server/self/metric.h"

#include <inttypes.h>

#define REACTORS_TOLD_MAX 64

#define COUNTER(name, help, value) metric_counter(out, name, help, value)
#define GAUGE(name, help, value)   metric_gauge(out, name, help, value)

/* Of the default keyspace's replica here, if there is one. */
static void raft_metrics(struct node *n, struct buf *out)
{
    const struct partition *h = parts_find(n->host.parts, PART_DEFAULT);
    struct part *p = h->part;
    struct raft *r = p ? part_raft(p) : NULL;

    GAUGE("raft_leader", "Node id of the default keyspace's known leader, 0 if none.", node_live_leader(n, h));
    if (!r) return;
    GAUGE("raft_term", "Current term.", raft_term(r));
    GAUGE("raft_role", "0 follower, 1 pre-candidate, 2 candidate, 3 leader.", (u64)raft_role(r));
    GAUGE("raft_commit_index", "Highest index known committed.", raft_commit(r));
    GAUGE("raft_applied_index", "Highest index applied.", part_applied(p));
    GAUGE("raft_durable_index", "Highest index on this node's disk.", raft_durable(r));
    GAUGE("raft_last_index", "Highest index in the log.", raft_last(r).index);
    GAUGE("raft_tail_bytes", "Entry payload bytes kept in memory.", raft_tail_bytes(r));
    GAUGE("replica_impaired", "1 while this replica may not vote.", part_is_damaged(p));
}

static void part_metrics(const struct node_totals *t, struct buf *out)
{
    const struct part_stats *s = &t->part;

    GAUGE("replicas", "Replicas of partitions on this node.", t->replicas);
    GAUGE("partitions_led", "Partitions that this node leads.", t->leads);
    GAUGE("partitions_without_leader",
          "Partitions with a replica on this node and no known leader.", t->leaderless);
    COUNTER("raft_elections_total", "Elections won by this node.", s->elections);
    COUNTER("raft_proposed_total", "Entries proposed by this node as leader.", s->proposed);
    COUNTER("raft_stale_messages_total",
            "Raft messages that were refused or dropped because of their older term.",
            t->stale_messages);
    COUNTER("raft_applied_total", "Entries applied.", s->applied);
    COUNTER("reads_lease_total", "Linearizable reads served under the lease.", s->reads_lease);
    COUNTER("reads_index_total", "Linearizable reads confirmed by a ReadIndex round.",
            s->reads_index);
    COUNTER("reads_near_total",
            "Reads that a replica on this node served at a level that needs no leader.",
            s->reads_near);
    COUNTER("session_duplicates_total", "Requests answered from the session table.", s->duplicates);
    GAUGE("sessions", "Sessions in the session tables.", s->sessions);
    COUNTER("expiry_ticks_total", "TICK entries proposed.", s->ticks);
    GAUGE("group_loss_window_ms",
          "Age in milliseconds of the oldest acknowledged entry that is not yet on disk at a "
          "majority, in partitions that this node leads.",
          t->loss_age / NANOS_MS);
    metric_seconds(out, "group_loss_window_seconds",
                   "Age in seconds of the oldest acknowledged entry that is not yet on disk at a "
                   "majority, in partitions that this node leads.",
                   t->loss_age);
    GAUGE("replicas_recovering",
          "Replicas with durability=memory that crashed and have not been resynced yet.",
          t->recovering);
    COUNTER("memory_loss_recoveries_total",
            "Partitions that an operator recovered on this node, losing entries that were only in "
            "memory.",
            s->recoveries);
    COUNTER("apply_stalls_total", "Times apply waited for a checkpoint.", s->apply_stalls);
    COUNTER("long_entries_total",
            "Scripts and other entries that took longer than one event-loop iteration.",
            s->long_entries);
    GAUGE("submit_queue_bytes", "Requests waiting to be proposed.", s->queue_bytes);
    COUNTER("checkpoints_total", "Checkpoints finished.", s->checkpoints);
    COUNTER("snapshots_sent_total", "Snapshots sent to followers.", s->snapshots_sent);
    COUNTER("snapshots_installed_total", "Snapshots installed here.", s->snapshots_installed);
    COUNTER("segment_sent_bytes_total", "Bytes of records sent to other replicas for snapshots and repairs.", s->record_bytes_sent);
    COUNTER("segment_received_bytes_total", "Bytes of records received for snapshots and repairs.", s->record_bytes_received);
    COUNTER("segment_repairs_total", "Times that damaged segment files were replaced from another replica.", s->repairs);
}

static void wal_metrics(struct node *n, const struct node_totals *t, struct buf *out)
{
    const struct wal_stats *s = wal_stats(n->host.wal);

    COUNTER("wal_units_total", "Durable log writes.", s->units);
    COUNTER("wal_written_bytes_total", "Bytes written to the log, padding included.", s->bytes);
    COUNTER("wal_frames_total", "Frames staged for the write-ahead log.", s->frames);
    GAUGE("wal_segments", "Log files.", s->segments);
    COUNTER("wal_recycled_total", "Log files recycled.", s->recycled);
    GAUGE("wal_live_bytes", "Bytes of log kept for recovery.", wal_bytes_live(n->host.wal));
    GAUGE("wal_retained_bytes", "Bytes of log kept only for followers that are behind.",
          wal_bytes_retained(n->host.wal));
    COUNTER("wal_entries_read_total",
            "Entries read from the log on disk for followers that were behind.",
            t->part.entries_read_back);
    GAUGE("wal_full", "1 while the log has no next file.", s->full);
    GAUGE("disk_full",
          "1 while this node's disk is full. Other nodes take over leadership, and writes on this "
          "node are limited to the remaining space.",
          t->full || self_is_full(&n->self));
    GAUGE("wal_direct_refused",
          "1 if the file system refused O_DIRECT (buffered writes with fdatasync).",
          n->self.env->direct_refused);
    metric_seconds(out, "wal_last_write_seconds", "Latest log write, submit to durable.",
            s->last_write_ns);
    metric_seconds(out, "wal_max_write_seconds", "Slowest log write since start.", s->max_write_ns);
    metric_head(out, "wal_write_duration_seconds", "histogram", "Log writes, submit to durable.");
    metric_timings(out, "wal_write_duration_seconds", STR(""), &s->writes);
}

static void store_metrics(const struct node_totals *t, struct buf *out)
{
    const struct store_stats *s = &t->store;

    GAUGE("store_memory_bytes", "Bytes in memtables.", t->memory_bytes);
    GAUGE("store_dirty_bytes", "Rows newer than the last checkpoint.", t->dirty_bytes);
    GAUGE("store_rows_resident", "Rows in memtables.", s->rows_resident);
    COUNTER("store_hits_total", "Reads served from a memtable.", s->hits);
    COUNTER("store_misses_total", "Reads that found no row.", s->misses);
    COUNTER("store_engine_reads_total", "Reads that went to the storage engine.", s->kvs_reads);
    COUNTER("store_fetched_rows_total", "Engine reads that a worker thread made, off the event loop.", s->rows_fetched);
    COUNTER("store_scanned_rows_total", "Rows visited by scans, including deleted rows.",
            s->rows_scanned);
    COUNTER("store_sweep_reads_total",
            "Hits, misses and scanned rows caused by the search for expired keys.", t->sweep_reads);
    COUNTER("store_written_rows_total", "Rows put or deleted.", s->rows_written);
    COUNTER("store_written_bytes_total", "Bytes of the values of rows that were put.",
            s->bytes_written);
    COUNTER("store_evicted_total", "Clean rows evicted.", s->evicted);
    COUNTER("store_checkpoint_rows_total", "Rows written by checkpoints.", s->checkpoint_rows);
    COUNTER("store_checkpoint_bytes_total", "Bytes written by checkpoints.", s->checkpoint_bytes);
}

static void anti_entropy_metrics(const struct gateway_stats *g, struct buf *out)
{
    static const char *const kinds[ANTI_ENTROPY_KINDS] = {[ANTI_ENTROPY_CLOCKS] = "clocks",
                                                          [ANTI_ENTROPY_CHANGES] = "changes",
                                                          [ANTI_ENTROPY_MERKLE] = "merkle"};

    metric_head(out, "eventual_anti_entropy_bytes_total", "counter",
                "Bytes sent and received in the anti-entropy exchanges that this node began: "
                "clocks, missed changes, and Merkle comparisons with their rows.");
    for (u32 k = 0; k < ANTI_ENTROPY_KINDS; k++)
        buf_printf(out, "quorate_eventual_anti_entropy_bytes_total{kind=\"%s\"} %" PRIu64 "\n",
                   kinds[k], g->anti_entropy_bytes[k]);
}

static void way_metrics(struct node *n, const struct gateway_stats *g, struct buf *out)
{
    const struct peers_stats *p = peers_stats(n->peers);
    const struct live_stats *l = live_stats(support_live(n->host.support));

    COUNTER("gateway_requests_total", "Commands submitted to the gateway.", g->requests);
    COUNTER("gateway_forwarded_total", "Commands sent to another node.", g->forwarded);
    COUNTER("gateway_retried_total", "Commands that the gateway retried.", g->retried);
    COUNTER("gateway_near_total", "Reads sent to a replica regardless of whether it is the leader.",
            g->near);
    COUNTER("gateway_stale_total", "STALE answers.", g->stale);
    COUNTER("gateway_noquorum_total", "NOQUORUM answers.", g->noquorum);
    COUNTER("gateway_unknown_total", "UNKNOWN answers.", g->unknown);
    COUNTER("gateway_overloaded_total", "OVERLOADED answers.", g->overloaded);
    GAUGE("gateway_inflight", "Commands not yet answered.", g->inflight);
    GAUGE("gateway_inflight_bytes", "Bytes of commands not yet answered.", g->inflight_bytes);
    COUNTER("ledger_signatures_total", "Signatures that this node created for ledgers.",
            g->signatures);
    COUNTER("ledger_macs_total", "Message authentication codes that this node created for ledgers.",
            g->macs);
    anti_entropy_metrics(g, out);
    COUNTER("peer_frames_in_total", "Frames from other nodes.", p->frames_in);
    COUNTER("peer_frames_out_total", "Frames to other nodes.", p->frames_out);
    COUNTER("peer_in_bytes_total", "Bytes from other nodes.", p->bytes_in);
    COUNTER("peer_bulk_bytes_total", "Bytes to other nodes on the bulk channel: snapshots.", p->bytes_bulk);
    COUNTER("peer_dropped_full_total", "Frames dropped at a full queue.", p->dropped_full);
    COUNTER("peer_dropped_stale_total", "Frames of an older boot dropped.", p->dropped_stale);
    COUNTER("peer_bad_frames_total", "Malformed frames; their connections were closed.",
            p->bad_frames);
    COUNTER("peer_connects_total", "Connections made to other nodes.", p->connects);
    COUNTER("peer_refused_total", "Peers refused at HELLO.", p->refused);
    COUNTER("support_pings_total", "Lease support requests sent to other nodes.", l->pings);
    COUNTER("support_given_total", "Answers to other nodes' PINGs.", l->pongs);
    COUNTER("support_withdrawn_total",
            "Leases granted to other nodes that ended because the node fell silent or restarted.",
            l->withdrawn);
    COUNTER("support_lost_total", "Times that another node's lease support for this node expired.",
            l->lost);
    const struct swim_stats *s = gossip_stats(n->gossip);
    COUNTER("gossip_messages_total", "Gossip messages sent.", s->sent);
    COUNTER("gossip_failed_total", "Times that both direct and indirect probes of a member failed.",
            s->failed);
    COUNTER("gossip_refuted_total", "Times that this node refuted a suspicion that it had failed.",
            s->refuted);
    COUNTER("clock_stood_still_total", "Times this machine's monotonic clock fell behind another node's: a paused virtual machine, or a wrong rate.",
            l->stood_still);
    GAUGE("clock_slow",
          "1 while this machine's monotonic clock keeps falling behind, so that the node leads no "
          "partition.",
          live_is_slow(support_live(n->host.support), n->self.now));
}

static void standin_metrics(struct node *n, struct buf *out)
{
    u64 bytes;
    u32 count = node_standins(n, &bytes);

    GAUGE("standins",
          "Hinted-handoff replicas on this node, which hold writes for unreachable members.",
          count);
    GAUGE("standins_bytes", "Bytes held by hinted-handoff replicas on this node.", bytes);
}

static void damage_metrics(const struct node *n, struct buf *out)
{
    const char *file = n->scrub.damaged_file[0] ? n->scrub.damaged_file : host_damaged_file(&n->host);

    scrub_metrics(&n->scrub, out);
    buf_append_text(out, "# HELP quorate_store_damaged 1 while replicas that had rows in an "
                         "unreadable file await or get their resync.\n"
                         "# TYPE quorate_store_damaged gauge\n");
    if (file) buf_printf(out, "quorate_store_damaged{file=\"%s\"} 1\n", file);
    else buf_append_text(out, "quorate_store_damaged 0\n");
}

/* Of a node with one reactor there is nothing to compare. */
static void reactor_metrics(struct node *n, struct buf *out)
{
    struct env_reactor r[REACTORS_TOLD_MAX];
    struct env *env = n->self.env;
    u32 count = env->ops->reactors ? (u32)u64_min(env->ops->reactors(env, r, ARRAY_LEN(r)), ARRAY_LEN(r)) : 0;

    if (!count) return;
    buf_append_text(out, "# HELP quorate_reactor_connections Client connections on each reactor.\n"
                         "# TYPE quorate_reactor_connections gauge\n");
    for (u32 i = 0; i < count; i++) buf_printf(out, "quorate_reactor_connections{reactor=\"%u\"} %u\n", i, r[i].connections);
    buf_append_text(out, "# HELP quorate_reactor_replicas Replicas that each reactor runs.\n"
                         "# TYPE quorate_reactor_replicas gauge\n");
    for (u32 i = 0; i < count; i++)
        buf_printf(out, "quorate_reactor_replicas{reactor=\"%u\"} %u\n", i, parts_replicas_at(n->host.parts, i));
    buf_append_text(out, "# HELP quorate_reactor_holds_total Event-loop iterations in which a "
                         "reactor paused its replicas so that the main reactor could access them.\n"
                         "# TYPE quorate_reactor_holds_total counter\n");
    for (u32 i = 0; i < count; i++)
        buf_printf(out, "quorate_reactor_holds_total{reactor=\"%u\"} %" PRIu64 "\n", i, parts_holds_of(n->host.parts, i));
    buf_append_text(out, "# HELP quorate_reactor_busy_seconds_total CPU time of each reactor; the "
                         "first reactor also writes the log.\n"
                         "# TYPE quorate_reactor_busy_seconds_total counter\n");
    for (u32 i = 0; i < count; i++)
        buf_printf(out, "quorate_reactor_busy_seconds_total{reactor=\"%u\"} %.3f\n", i, (double)r[i].busy_us / 1e6);
}

static void residency_metrics(const struct node *n, struct buf *out)
{
    const struct core *map = n->cluster ? map_newest(&n->map) : NULL;
    u32 count = 0, outside = 0;
    const struct core_keyspace *const *all = map ? core_keyspaces(map, &count) : NULL;

    for (u32 i = 0; i < count; i++)
        if (all[i]->settings[CORE_RESIDENCY]) outside += core_replicas_outside(map, all[i]);
    metric_gauge(out, "residency_replicas_outside",
                 "Replicas of keyspaces with a residency that are outside their datacentres.", outside);
}

void node_metrics(struct node *n, struct buf *out)
{
    struct node_view v;
    struct node_totals t;
    struct limits_now limits;
    u64 lag_ms = node_replication_lag_ms(n);

    node_view(n, &v);
    node_totals(n, &t);
    GAUGE("up", "1 while the node runs.", 1);
    GAUGE("serving", "1 while the node is ready: it has the cluster map, and a leader is reachable.", v.serving);
    COUNTER("checker_violations_total",
            "Consistency violations reported by checkers of live traffic.", node_alerts(n));
    GAUGE("node_boot", "Times that a node has started on this data directory.", v.boot);
    metric_seconds(out, "uptime_seconds", "Time since the node started.",
                   env_mono(n->self.env) - v.started_at);
    process_metrics(n, out);
    raft_metrics(n, out);
    part_metrics(&t, out);
    follower_metrics(n, out);
    wal_metrics(n, &t, out);
    store_metrics(&t, out);
    standin_metrics(n, out);
    resync_metrics(n, out);
    damage_metrics(n, out);
    space_metrics(n, out);
    objects_put_metrics(n->objects, out);
    metric_gauge(out, "disk_slow", "1 while writes to the log stall: nodes with faster disks lead.",
                 n->host.disk.is_slow);
    encryption_metrics(n, out);
    residency_metrics(n, out);
    purge_metrics(n, out);
    reactor_metrics(n, out);
    for (u32 i = 0; i < n->door_count; i++)
        if (n->doors[i].ops->metrics) n->doors[i].ops->metrics(n->doors[i].door, out);
    way_metrics(n, &t.gateway, out);
    access_metrics(n->access, out);
    metric_gauge(out, "access_unproven_peers",
                 "1 while other hosts can connect as members without the cluster's secret. "
                 "`quorate status` names the member that lacks it.",
                 n->unproven_remedy.len != 0);
    tls_metrics(n->self.env, out);
    expiries_put_metrics(n, out);
    audit_metrics(n->audit, out);
    series_recorder_put_metrics(&n->series, out);
    GAUGE("replication_lag_ms",
          "Age in milliseconds of the oldest entry that a follower lacks, in partitions that this "
          "node leads.",
          lag_ms);
    metric_seconds(out, "replication_lag_seconds",
                   "Age in seconds of the oldest entry that a follower lacks, in partitions that "
                   "this node leads.",
                   lag_ms * NANOS_MS);
    walltime_metrics(n->host.walltime, out);
    cache_metrics(n->host.parts, map_newest(node_map(n)), out);
    node_index_metrics(n, out);
    owner_report_metrics(n, out);
    keyspace_metrics(&n->latencies, map_newest(node_map(n)), n->self.now, out);
    node_limits(n, &limits);
    limits_put_metrics(&limits, out);
}
