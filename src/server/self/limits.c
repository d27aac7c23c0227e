/* See limits.h: the rows. */
#include "server/self/limits.h"

#include "base/assert.h"
#include "base/mutant.h"
#include "server/self/metric.h"

#include <inttypes.h>
#include <string.h>

#define DOOR    "Redis door"
#define NODE    "node"
#define GATEWAY "gateway"
#define GROUP   "partition"
#define RAFT    "Raft"
#define PEERS   "peers"
#define WAL     "log"
#define COMMAND "commands"
#define CORE    "cluster metadata"
#define FIXED   "fixed"
#define MEMORY  "--memory"

const struct limit_row limit_rows[LIMIT_COUNT] = {
    [LIMIT_CLIENT_CONNECTIONS] =
        {"client.connections", "connections", DOOR, "--clients-max",
         "Redis connections of this node; a further connection gets an error and is closed"},
    [LIMIT_CLIENT_PIPELINE_REQUESTS] = {"client.pipeline-requests", "requests", DOOR, FIXED,
                                        "requests in flight on one connection; at the limit, the "
                                        "node pauses reading from the connection"},
    [LIMIT_CLIENT_PIPELINE_BYTES] =
        {"client.pipeline-bytes", "bytes", DOOR, FIXED,
         "requests in flight on one connection, plus their expected replies; at the limit, the "
         "node pauses reading from the connection"},
    [LIMIT_CLIENT_UNREAD] =
        {"client.unread-bytes", "bytes", DOOR, FIXED,
         "unread replies of one client; at the limit, the node pauses reading from the connection"},
    [LIMIT_CLIENT_UNREAD_DROP] =
        {"client.unread-drop-bytes", "bytes", DOOR, "--value-max",
         "unread replies of one client; at the limit, the connection is dropped"},
    [LIMIT_CLIENT_PUSH] = {"client.push-bytes", "bytes", DOOR,
                           "CONFIG SET client-output-buffer-limit",
                           "unread pub/sub messages of one client; the connection is dropped at "
                           "the limit, or after a minute above a quarter of the limit"},
    [LIMIT_CLIENT_VALUE] = {"client.value-bytes", "bytes", DOOR, "--value-max",
                            "size of one value; -TOOBIG. Also bounds a string that a command "
                            "builds, and the table of LCS; -ERR"},
    [LIMIT_CLIENT_REQUEST] = {"client.request-bytes", "bytes", DOOR, "--value-max",
                              "size of one request; -TOOBIG"},
    [LIMIT_CLIENT_TRANSACTION] = {"client.transaction-bytes", "bytes", DOOR, "--value-max",
                                  "queued commands and watched keys of one MULTI; -TOOBIG"},
    [LIMIT_CLIENT_PREFIXES] = {"client.tracking-prefixes", "bytes", DOOR, FIXED,
                               "CLIENT TRACKING prefixes of one client; -OVERLOADED"},
    [LIMIT_CLIENT_SESSION_CALLS] =
        {"client.session-calls", "calls", GROUP, FIXED,
         "calls of one client session ahead of its oldest unanswered call; -SESSION"},
    [LIMIT_PARTITION_SESSIONS] = {"partition.sessions", "sessions", GROUP, FIXED,
                                  "client sessions of one partition; -OVERLOADED"},
    [LIMIT_MEMORY_NODE] = {"memory.node", "bytes", NODE, MEMORY,
                           "the node's memory budget, which the other memory limits divide; with "
                           "--memory-strict, requests that would exceed it get -OVERLOADED"},
    [LIMIT_MEMORY_TABLES] = {"memory.tables", "bytes", NODE, MEMORY,
                             "memtables of all partitions; above the limit, clean rows are evicted "
                             "and checkpoints start early; the limit grows while the process uses "
                             "less than four fifths of --memory, and shrinks near --memory"},
    [LIMIT_MEMORY_LOG_TAILS] =
        {"memory.log-tails", "bytes", NODE, MEMORY,
         "log entries of all partitions in memory; above the limit, the longest logs are "
         "checkpointed and truncated; at twice a log's share, writes wait, then -OVERLOADED"},
    [LIMIT_MEMORY_INDEXES] =
        {"memory.indexes", "bytes", NODE, MEMORY,
         "secondary indexes of all replicas on this node; an index that does not fit is read from "
         "disk, or below format level 4 discarded, so that its queries scan"},
    [LIMIT_MEMORY_LARGE_REQUESTS] =
        {"memory.large-requests", "bytes", DOOR, MEMORY,
         "received parts of large requests; further large requests wait unread; a request that "
         "stalls while others wait gets -OVERLOADED"},
    [LIMIT_MEMORY_TRANSACTIONS] =
        {"memory.transactions", "bytes", DOOR, MEMORY,
         "queued commands and watched keys of every MULTI on this node; -OVERLOADED"},
    [LIMIT_MEMORY_REPLIES] =
        {"memory.replies", "bytes", DOOR, MEMORY,
         "unread replies of all clients; reads with large replies wait, or get -OVERLOADED if a "
         "write follows them; a client that reads nothing while others wait is dropped"},
    [LIMIT_MEMORY_SUBSCRIPTIONS] =
        {"memory.subscriptions", "bytes", DOOR, MEMORY,
         "channel names, patterns and their subscribers; SUBSCRIBE gets -OVERLOADED"},
    [LIMIT_MEMORY_CONNECTIONS] =
        {"memory.connections", "bytes", DOOR, MEMORY,
         "sum of memory.large-requests, memory.transactions, memory.replies, memory.subscriptions "
         "and node.bytes; each may use four times the free remainder; at twice the limit, the "
         "connections with the most unread replies are dropped"},
    [LIMIT_NODE_WRITES] = {"node.writes", "requests", DOOR, FIXED,
                           "writes in flight on all connections; at the limit, the node pauses "
                           "reading from connections"},
    [LIMIT_NODE_OTHERS] = {"node.others", "requests", DOOR, FIXED,
                           "reads and blocking commands in flight on all connections; at the "
                           "limit, the node pauses reading from connections"},
    [LIMIT_NODE_BYTES] =
        {"node.bytes", "bytes", DOOR, MEMORY,
         "bytes of all requests in flight; at the limit, the node pauses reading from connections"},
    [LIMIT_KEYSPACE_SHARE] =
        {"keyspace.share", "percent", DOOR, FIXED,
         "one keyspace's share of node.writes, node.others or node.bytes, at most four times the "
         "free remainder; the node pauses reading from the keyspace's connections; if other "
         "keyspaces are active, -OVERLOADED after the request timeout"},
    [LIMIT_KEYSPACE_WINDOW] =
        {"keyspace.window", "bytes", DOOR, FIXED,
         "writes in flight for one keyspace while other keyspaces are active: twice the amount "
         "that keeps its partitions busy; the node pauses reading from connections that write"},
    [LIMIT_KEYSPACE_MEMORY] = {"keyspace.maxmemory", "bytes", GROUP, "quorate ks set",
                               "one partition's share of its keyspace's maxmemory; writes wait "
                               "while keys are evicted, or get -OOM if no key can be evicted"},
    [LIMIT_KEYSPACE_REQUESTS] =
        {"keyspace.max-requests", "requests", NODE, "quorate ks set",
         "requests per second to one keyspace; further requests are refused"},
    [LIMIT_KEYSPACE_CONNECTIONS] =
        {"keyspace.max-connections", "connections", NODE, "quorate ks set",
         "connections that use one keyspace; a further connection gets an error and is closed"},
    [LIMIT_USER_REQUESTS] = {"user.requests", "requests", NODE, "quorate user set",
                             "requests per second of one user; further requests are refused, and "
                             "Kafka's clients are throttled"},
    [LIMIT_USER_CONNECTIONS] =
        {"user.connections", "connections", NODE, "quorate user set",
         "connections of one user; a further connection gets an error and is closed"},
    [LIMIT_GATEWAY_WRITES] = {"gateway.writes", "requests", GATEWAY, FIXED,
                              "writes in flight to one partition; at half the limit, the node "
                              "pauses reading from their connections; at the limit, -OVERLOADED"},
    [LIMIT_GATEWAY_OTHERS] =
        {"gateway.others", "requests", GATEWAY, FIXED,
         "reads and blocking commands in flight to one partition; at half the limit, the node "
         "pauses reading from their connections; at the limit, -OVERLOADED"},
    [LIMIT_GATEWAY_BYTES] =
        {"gateway.bytes", "bytes", GATEWAY, MEMORY,
         "bytes of requests in flight to one partition, at most the partition's throughput in 100 "
         "ms; the node pauses reading from their connections"},
    [LIMIT_PARTITION_QUEUE] = {"partition.submit-queue", "bytes", GROUP, MEMORY,
                               "requests queued for the log of one partition that this node leads; "
                               "further requests are retried, then -OVERLOADED"},
    [LIMIT_PARTITION_DIRTY] =
        {"partition.dirty-bytes", "bytes", GROUP, MEMORY,
         "rows of one partition changed since its checkpoint; applying waits for the next "
         "checkpoint; a single command, script or transaction that changes more gets -TOOBIG"},
    [LIMIT_PARTITION_QUERIES] = {"partition.queries", "requests", GROUP, FIXED,
                                 "long queries that run in one replica; further queries wait, "
                                 "then -OVERLOADED"},
    [LIMIT_PARTITION_WAITS] = {"partition.waits", "bytes", GROUP, FIXED,
                               "clients blocked (as by BLPOP) on one partition that this node "
                               "leads; a further client gets -OVERLOADED"},
    [LIMIT_PARTITION_KEY_LOCKS] =
        {"partition.key-locks", "bytes", GROUP, FIXED,
         "keys of one partition that locking transactions hold; a further "
         "lock, or a write that cannot wait longer, gets -OVERLOADED"},
    [LIMIT_PARTITION_HELD] = {"partition.held-answers", "bytes", GROUP, FIXED,
                              "replies of one partition that this node leads, held until "
                              "client-side caches are invalidated; at the limit, applying pauses"},
    [LIMIT_PARTITION_REPLIES] =
        {"partition.kept-replies", "bytes", GROUP, "--value-max",
         "replies over 1 KiB that contain removed data, kept until the requesting node has them; "
         "further such writes are retried, then -OVERLOADED"},
    [LIMIT_RAFT_TAIL] =
        {"raft.tail-bytes", "bytes", RAFT, "--log-keep, --memory",
         "entries of one partition kept in memory; writes wait for a checkpoint, then -OVERLOADED"},
    [LIMIT_RAFT_UNCOMMITTED] =
        {"raft.uncommitted-bytes", "bytes", RAFT, "--log-keep, --memory",
         "uncommitted entries of one partition; writes wait, then -OVERLOADED"},
    [LIMIT_RAFT_INFLIGHT_MESSAGES] = {"raft.inflight-messages", "messages", RAFT, FIXED,
                                      "unacknowledged messages of one partition to one follower; "
                                      "replication to that follower waits"},
    [LIMIT_PEER_WINDOW] = {"raft.node-window-bytes", "bytes", RAFT, FIXED,
                           "unacknowledged bytes of all partitions to one node while tenants "
                           "contend, by that node's speed; appends wait by weight"},
    [LIMIT_RAFT_INFLIGHT_BYTES] =
        {"raft.inflight-bytes", "bytes", RAFT, FIXED,
         "unacknowledged bytes of one partition to one follower; replication to that follower "
         "waits; all followers share one copy of the entries"},
    [LIMIT_RAFT_READS] = {"raft.reads", "rounds", RAFT, FIXED,
                          "ReadIndex rounds of one partition that wait for a majority; further "
                          "reads share the next round"},
    [LIMIT_PEER_QUEUE] =
        {"peer.queue-bytes", "bytes", PEERS, FIXED,
         "bytes queued for one node; a message that does not fit is dropped and requested again"},
    [LIMIT_PEER_REPAIRABLE] =
        {"peer.repairable-bytes", "bytes", PEERS, FIXED,
         "bytes queued for one node, for traffic that is resent when lost (replication and "
         "snapshots); a message that does not fit is dropped"},
    [LIMIT_PEER_SNAPSHOTS] =
        {"peer.snapshots", "snapshots", PEERS, FIXED,
         "snapshot transfers in progress to one node; a further transfer waits"},
    [LIMIT_NODE_SNAPSHOTS] =
        {"node.snapshots", "snapshots", NODE, FIXED,
         "snapshot transfers in progress to all nodes; a further transfer waits"},
    [LIMIT_NODE_FILES] =
        {"node.files", "files", NODE, "ulimit -n",
         "open files and connections; new connections are refused from seven eighths of the limit, "
         "or 256 below it, to reserve the rest for the node"},
    [LIMIT_WAL_WINDOW] = {"wal.window-bytes", "bytes", WAL, FIXED,
                          "bytes on their way to the log's disk while tenants contend, by the "
                          "disk's speed; writes wait by weight"},
    [LIMIT_WAL_BACKLOG] = {"wal.backlog-bytes", "bytes", WAL, "--value-max",
                           "bytes waiting to be written to the log; writes wait, then -OVERLOADED"},
    [LIMIT_WAL_LOG] = {"wal.log-bytes", "bytes", WAL, "--wal-segment",
                       "size of the log on disk; above the limit, partitions are checkpointed so "
                       "that log files can be recycled"},
    [LIMIT_WAL_RESERVE] = {"wal.reserve-bytes", "bytes", WAL, "--wal-segment",
                           "space in the last log file reserved for votes and terms when the disk "
                           "is full; -DISKFULL"},
    [LIMIT_COMMAND_STEPS] = {"command.steps", "steps", COMMAND, FIXED,
                             "work done by one log entry; -TOOBIG"},
    [LIMIT_SCRIPT_BYTES] = {"script.bytes", "bytes", COMMAND, FIXED,
                            "source text of one script or library; -TOOBIG"},
    [LIMIT_SCRIPT_MEMORY] = {"script.memory", "bytes", COMMAND, FIXED,
                             "memory of a running script; -TOOBIG"},
    [LIMIT_SCRIPTS_BYTES] = {"scripts.bytes", "bytes", COMMAND, FIXED,
                             "scripts and functions stored in one partition; -TOOBIG, and scripts "
                             "cached by EVAL are evicted"},
    [LIMIT_COMMAND_REPLY] = {"command.reply-bytes", "bytes", COMMAND, "--value-max",
                             "the reply of one request; -TOOBIG"},
    [LIMIT_COMMAND_WALK] = {"command.walk-time", "ms", COMMAND, "--request-timeout",
                            "duration of one scan of all keys, such as KEYS; -TOOBIG"},
    [LIMIT_ENTRY_TIME] = {"command.time", "ms", COMMAND, "--entry-time",
                          "time that a script, or a command on very many elements, may occupy its "
                          "partition; -TOOBIG, and the command is rolled back"},
    [LIMIT_ADMIN_CONNECTIONS] = {"admin.connections", "connections", "admin door", FIXED,
                                 "HTTP connections of this node, of which one user may have 64; "
                                 "the oldest without a login, or else the new one, is closed"},
    [LIMIT_CLUSTER_NODES] = {"cluster.nodes", "nodes", CORE, FIXED,
                             "nodes in the cluster map; a further join is refused"},
    [LIMIT_CLUSTER_MEMBERS] = {"cluster.peers", "nodes", PEERS, FIXED,
                               "nodes that this node connects to, including itself"},
    [LIMIT_CLUSTER_KEYSPACES] = {"cluster.keyspaces", "keyspaces", CORE, FIXED,
                                 "keyspaces in the cluster; creating another is refused"},
    [LIMIT_CLUSTER_GROUPS] =
        {"cluster.groups", "groups", CORE, FIXED,
         "partitions of all keyspaces; a further split or keyspace is refused"},
    [LIMIT_CLUSTER_GROUP_IDS] = {"cluster.group-ids", "groups", CORE, FIXED,
                                 "partitions ever created, including dropped ones, but from format "
                                 "level 4 on none of topics; "
                                 "a further split or keyspace is refused"},
    [LIMIT_GROUP_REPLICAS] = {"group.replicas", "replicas", CORE, FIXED,
                              "replicas of one partition, including a replica that is being added"},
    [LIMIT_CLUSTER_USERS] = {"cluster.users", "users", CORE, FIXED,
                             "users and roles; creating another is refused"},
    [LIMIT_CLUSTER_DEFINITIONS] = {"cluster.definition-bytes", "bytes", CORE, FIXED,
                                   "definitions of all keyspaces; a further one is refused"},
    [LIMIT_KEYSPACE_DEFINITIONS] = {"keyspace.definitions", "definitions", CORE, FIXED,
                                    "indexes, consumers, links and other definitions of one "
                                    "keyspace; a further one is refused"},
    [LIMIT_PARTITION_SUBSCRIPTIONS] = {"partition.subscriptions", "subscriptions", GROUP, FIXED,
                                       "subscriptions to the changes of one partition, also those "
                                       "of consumers and links; a further one is refused"},
    [LIMIT_PARTITION_FLUSHES] =
        {"partition.flushes", "databases", GROUP, FIXED,
         "databases of one partition, plus one for each that was ever "
         "flushed: 16,384 except in partition 2; a further flush is refused"},
    [LIMIT_TOPIC_QUEUES] = {"topic.share-groups", "groups", GROUP, FIXED,
                            "share groups of one partition of a topic; POLICY_VIOLATION"},
    [LIMIT_COORDINATOR_BYTES] =
        {"coordinator.bytes", "bytes", GROUP, "quorate topic defaults quorate.coordinator.bytes=",
         "groups with members, and unfinished transactions, in one "
         "partition of the coordinator; requests that add more are refused"},
    [LIMIT_KAFKA_SHARE_SESSIONS] = {"kafka.share-sessions", "bytes", NODE, MEMORY,
                                    "sessions of share consumers; SHARE_SESSION_LIMIT_REACHED"},
    [LIMIT_ETCD_WATCHERS] = {"etcd.watchers", "bytes", NODE, FIXED,
                             "watchers of one etcd listener; a further one is cancelled"},
};

#define WARNING_PERCENT 80

/* The limits that warn. */
static const char *const remedies[LIMIT_COUNT] = {
    [LIMIT_CLIENT_CONNECTIONS] = "close idle connections, or set quotas on connections",
    [LIMIT_CLIENT_PREFIXES] = "track fewer prefixes",
    [LIMIT_PARTITION_SESSIONS] = "close unused sessions",
    [LIMIT_PARTITION_WAITS] = "block on fewer keys, or split the partition",
    [LIMIT_PARTITION_KEY_LOCKS] = "keep locking transactions short",
    [LIMIT_MEMORY_SUBSCRIPTIONS] = "end unused subscriptions, or raise --memory",
    [LIMIT_NODE_FILES] = "raise ulimit -n",
    [LIMIT_SCRIPTS_BYTES] = "run SCRIPT FLUSH or FUNCTION DELETE",
    [LIMIT_CLUSTER_MEMBERS] = "grow with larger nodes",
    [LIMIT_CLUSTER_KEYSPACES] = "delete unused keyspaces, topics and buckets",
    [LIMIT_CLUSTER_GROUPS] = "delete unused keyspaces, topics and buckets",
    [LIMIT_CLUSTER_GROUP_IDS] = "reuse keyspaces and buckets, or plan a move to a new cluster",
    [LIMIT_CLUSTER_USERS] = "delete unused users and roles",
    [LIMIT_CLUSTER_DEFINITIONS] = "drop unused indexes, consumers and links",
    [LIMIT_KEYSPACE_DEFINITIONS] = "drop unused indexes, consumers and links",
    [LIMIT_PARTITION_SUBSCRIPTIONS] = "remove unused subscriptions, consumers and links",
    [LIMIT_PARTITION_FLUSHES] = "drop the keyspace and create it again, in place of a flush",
    [LIMIT_TOPIC_QUEUES] = "delete unused share groups",
    [LIMIT_COORDINATOR_BYTES] = "stop unused consumers, or raise quorate.coordinator.bytes",
    [LIMIT_KAFKA_SHARE_SESSIONS] = "stop unused share consumers, or raise --memory",
    [LIMIT_ETCD_WATCHERS] = "cancel unused watchers, or spread the clients over more nodes",
};

const char *limit_warning(enum limit_id id, const struct limit_now *l)
{
    u64 percent = MUTANT(limit_warns_when_full) ? 100 : WARNING_PERCENT;

    return l->value && l->use * 100 / l->value >= percent ? remedies[id] : NULL;
}

enum limit_id limit_find(str name)
{
    for (u32 id = LIMIT_NONE + 1; id < LIMIT_COUNT; id++)
        if (str_equal(name, str_of(limit_rows[id].name))) return (enum limit_id)id;
    return LIMIT_NONE;
}

enum limit_id limit_of_error(str reply)
{
    static const char mark[] = " limit=";
    const u8 *end = reply.at + reply.len;
    const u8 *at = memmem(reply.at, size_min(reply.len, 64), mark, sizeof mark - 1);

    if (!at) return LIMIT_NONE;
    at += sizeof mark - 1;
    size_t len = 0;
    while (at + len < end && at[len] > ' ') len++;
    return limit_find(str_from(at, len));
}

static void family(const struct limits_now *l, struct buf *out, const char *name, const char *type,
                   const char *help, u64 (*of)(const struct limit_now *))
{
    buf_printf(out, "# HELP quorate_limit_%s %s\n# TYPE quorate_limit_%s %s\n", name, help, name,
               type);
    for (u32 id = LIMIT_NONE + 1; id < LIMIT_COUNT; id++)
        buf_printf(out, "quorate_limit_%s{limit=\"%s\"} %" PRIu64 "\n", name, limit_rows[id].name,
                   of(&l->at[id]));
}

static u64 value_of(const struct limit_now *l) { return l->value; }
static u64 use_of(const struct limit_now *l) { return l->use; }
static u64 reached_of(const struct limit_now *l) { return l->reached; }

void limits_put_metrics(const struct limits_now *l, struct buf *out)
{
    family(l, out, "value", "gauge", "Value of the limit.", value_of);
    family(l, out, "use", "gauge",
           "Current usage. For a limit that applies per connection, partition or peer, the highest "
           "usage.",
           use_of);
    family(l, out, "reached_total", "counter",
           "Times that the limit was reached, so that work was refused or had to wait.",
           reached_of);
    metric_head(out, "limit_warning", "gauge",
                "1 while a limit that applications share is used to 80% or more.");
    for (enum limit_id id = LIMIT_NONE; id < LIMIT_COUNT; id++)
        if (remedies[id])
            buf_printf(out, "quorate_limit_warning{limit=\"%s\"} %d\n", limit_rows[id].name,
                       limit_warning(id, &l->at[id]) != NULL);
}
