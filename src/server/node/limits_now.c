/* What each limit of a node is, how much of it is used and how often it was reached, read where it is kept. Of what
 * bounds each partition, follower or connection alone: the greatest use of any, and how often it was reached in all. */
#include "replica/part/status.h"
#include "server/node/windows.h"
#include "server/self/limits.h"

#include "model/coordinator/machine.h"
#include "model/core/definitions.h"
#include "model/core/topic_settings.h"
#include "model/kv/redis/fixed_tables.h"
#include "model/topic/machine.h"
#include "model/kv/redis/machine.h"
#include "replica/machine/long_reads.h"
#include "replica/part/session.h"
#include "model/script/script.h"
#include "server/node/indexes.h"
#include "server/node/node_state.h"

static void set(struct limits_now *out, enum limit_id id, u64 value, u64 use, u64 reached)
{
    out->at[id] = (struct limit_now){
        .value = value, .use = use, .reached = out->at[id].reached + reached, .has_use = true};
}

static void most(struct limits_now *out, enum limit_id id, u64 value, u64 use, u64 reached)
{
    struct limit_now *l = &out->at[id];

    *l = (struct limit_now){u64_max(l->value, value), u64_max(l->use, use), l->reached + reached,
                            true, l->group};
}

/* The row names the partition that is closest to its limit. */
static void fullest(struct limits_now *out, enum limit_id id, u64 group, u64 value, u64 use)
{
    struct limit_now *l = &out->at[id];

    if (!l->group || (double)use * (double)l->value > (double)l->use * (double)value)
        *l = (struct limit_now){value, use, l->reached, true, group};
}

static void see_machine(const struct machine *m, u64 group, struct limits_now *out)
{
    struct kv_fixed_tables kv;
    u64 use, value;

    if (coordinator_machine_usage(m, &use, &value))
        fullest(out, LIMIT_COORDINATOR_BYTES, group, value, use);
    fullest(out, LIMIT_TOPIC_QUEUES, group, SHARE_QUEUES_MAX, topic_machine_queue_count(m));
    if (!kv_machine_fixed_tables(m, &kv)) return;
    fullest(out, LIMIT_SCRIPTS_BYTES, group, KV_SCRIPTS_BYTES_MAX, kv.script_bytes);
    fullest(out, LIMIT_PARTITION_SUBSCRIPTIONS, group, kv.subscriptions_max, kv.subscriptions);
    fullest(out, LIMIT_PARTITION_FLUSHES, group, kv.databases_max, kv.databases);
}

static void see_followers(struct raft *r, const struct raft_options *o, struct limits_now *out)
{
    const struct raft_config *c = raft_config(r);
    struct raft_peer_status s;

    for (u32 i = 0; i < c->count; i++) {
        if (!raft_peer_status(r, c->members[i].id, &s)) continue;
        most(out, LIMIT_RAFT_INFLIGHT_MESSAGES, o->inflight_messages_max, s.inflight, 0);
        most(out, LIMIT_RAFT_INFLIGHT_BYTES, o->inflight_bytes_max, s.inflight_bytes, 0);
    }
}

static void see_replica(struct partition *h, size_t value_bytes_max, struct limits_now *out)
{
    const struct part_options *o = part_options(h->part);
    const struct part_stats *s = part_stats(h->part);
    struct raft *r = part_raft(h->part);
    struct raft_pressure p;

    raft_pressure(r, &p);
    most(out, LIMIT_PARTITION_QUEUE, o->queue_bytes_max, s->queue_bytes, s->queue_refused);
    fullest(out, LIMIT_PARTITION_WAITS, h->id, PART_WAITS_BYTES_MAX, s->wait_bytes);
    out->at[LIMIT_PARTITION_WAITS].reached += s->waits_refused;
    most(out, LIMIT_PARTITION_KEY_LOCKS, PART_KEY_LOCKS_BYTES_MAX, s->key_lock_bytes,
         s->key_locks_refused);
    most(out, LIMIT_PARTITION_HELD, PART_HELD_BYTES_MAX, s->held_bytes, s->held_full);
    most(out, LIMIT_PARTITION_REPLIES, value_bytes_max + MIB, s->reply_bytes, s->replies_full);
    most(out, LIMIT_KEYSPACE_MEMORY, part_cache(h->part)->bytes_max, part_used_bytes(h->part),
         s->memory_waits + s->memory_refused);
    most(out, LIMIT_PARTITION_DIRTY, o->dirty_bytes_max, store_dirty_bytes(h->store),
         s->apply_stalls);
    most(out, LIMIT_PARTITION_QUERIES, MACHINE_ASIDE_MAX, s->queries, s->queries_deferred);
    fullest(out, LIMIT_PARTITION_SESSIONS, h->id, SESSION_CLIENTS_MAX, s->client_sessions);
    most(out, LIMIT_RAFT_TAIL, o->raft.tail_bytes_max, raft_tail_bytes(r), s->tail_full);
    most(out, LIMIT_RAFT_UNCOMMITTED, o->raft.uncommitted_bytes_max, p.uncommitted_bytes,
         s->uncommitted_full);
    most(out, LIMIT_RAFT_INFLIGHT_MESSAGES, o->raft.inflight_messages_max, 0,
         p.windows_of_messages);
    most(out, LIMIT_RAFT_INFLIGHT_BYTES, o->raft.inflight_bytes_max, 0, p.windows_of_bytes);
    most(out, LIMIT_RAFT_READS, p.reads_waiting_max, p.reads_waiting, s->reads_full);
    most(out, LIMIT_WAL_BACKLOG, 0, 0, s->wal_short);
    see_followers(r, &o->raft, out);
    see_machine(part_machine(h->part), h->id, out);
}

static void see_wal(const struct node *n, struct limits_now *out)
{
    struct wal_pressure p;

    wal_pressure(n->host.wal, &p);
    most(out, LIMIT_WAL_BACKLOG, p.backlog_bytes_max, p.backlog_bytes, 0);
    windows_limits(n, out);
    set(out, LIMIT_WAL_LOG, 16 * n->self.config.wal_segment_bytes, wal_bytes_live(n->host.wal),
        n->log_looks);
    out->at[LIMIT_WAL_RESERVE] = (struct limit_now){.value = p.reserve_bytes,
                                                    .reached = wal_stats(n->host.wal)->times_full};
}

static void see_peers(const struct node *n, struct limits_now *out)
{
    const struct peers_stats *s = peers_stats(n->peers);
    struct peers_queues q;

    peers_queues(n->peers, &q);
    set(out, LIMIT_PEER_QUEUE, q.bytes_max, q.fullest, s->dropped_full - s->dropped_repairable);
    set(out, LIMIT_PEER_REPAIRABLE, q.repairable_bytes_max, q.fullest, s->dropped_repairable);
    const struct snapshot_slots *ships = parts_snapshot_slots(n->host.parts);
    set(out, LIMIT_PEER_SNAPSHOTS, SNAPSHOTS_TO_ONE_MAX, snapshot_slots_most(ships),
        ships->waits_for_one);
    set(out, LIMIT_NODE_SNAPSHOTS, SNAPSHOTS_MAX, ships->total, ships->waits_for_all);
    set(out, LIMIT_CLUSTER_MEMBERS, NODE_MEMBERS_MAX, n->self.config.member_count, 0);
}

static void see_definitions(const struct core *map, struct limits_now *out)
{
    u32 count;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);

    for (u32 i = 0; i < count; i++)
        if (all[i]->part_count)
            fullest(out, LIMIT_KEYSPACE_DEFINITIONS, all[i]->parts[0]->id, CORE_DEFINITIONS_MAX,
                    core_count_definitions(map, all[i]->id));
    set(out, LIMIT_CLUSTER_DEFINITIONS, CORE_CATALOGUE_BYTES_MAX, core_catalogue_bytes(map, NULL),
        0);
}

static void see_map(const struct node *n, struct limits_now *out)
{
    const struct core *map = map_newest(node_map(n));
    u32 nodes = 0, keyspaces = 0, parts = 0, users = 0;

    if (map) {
        core_nodes(map, &nodes);
        core_keyspaces(map, &keyspaces);
        core_parts(map, &parts);
        core_users(map, &users);
        see_definitions(map, out);
    }
    set(out, LIMIT_CLUSTER_NODES, CORE_NODES_MAX, nodes, 0);
    set(out, LIMIT_CLUSTER_KEYSPACES, map ? core_keyspaces_max(map) : CORE_KEYSPACES_MAX, keyspaces,
        0);
    set(out, LIMIT_CLUSTER_GROUPS, CORE_PARTS_MAX, parts, 0);
    const struct core_cluster *cluster = map ? core_cluster(map) : NULL;
    set(out, LIMIT_CLUSTER_GROUP_IDS, CORE_PART_IDS_END - 1, cluster ? cluster->next_part - 1 : 0,
        0);
    set(out, LIMIT_CLUSTER_USERS, CORE_USERS_MAX, users, 0);
    if (cluster && !out->at[LIMIT_COORDINATOR_BYTES].group)
        set(out, LIMIT_COORDINATOR_BYTES,
            (u64)core_topic_setting(map, NULL, CORE_TOPIC_COORDINATOR_BYTES), 0, 0);
    out->at[LIMIT_GROUP_REPLICAS].value = CORE_MEMBERS_MAX;
}

static void see_commands(const struct node *n, struct limits_now *out)
{
    out->at[LIMIT_CLIENT_SESSION_CALLS].value = SESSION_CLIENT_WINDOW;
    out->at[LIMIT_COMMAND_STEPS].value = n->self.config.entry_steps;
    out->at[LIMIT_SCRIPT_BYTES].value = KV_SCRIPT_BYTES_MAX;
    out->at[LIMIT_SCRIPT_MEMORY].value = SCRIPT_MEMORY_MAX;
    out->at[LIMIT_SCRIPTS_BYTES].value = KV_SCRIPTS_BYTES_MAX;
    out->at[LIMIT_COMMAND_REPLY].value = 2 * n->self.config.value_bytes_max + 2 * MIB;
    out->at[LIMIT_ENTRY_TIME].value = n->self.config.entry_time_max / NANOS_MS;
    out->at[LIMIT_COMMAND_WALK].value = n->self.config.request_timeout / NANOS_MS;
}

static void see_files(const struct node *n, struct limits_now *out)
{
    struct env_files f = {0};

    if (n->self.env->ops->files) n->self.env->ops->files(n->self.env, &f);
    set(out, LIMIT_NODE_FILES, f.max, f.open, f.refused);
}

void node_limits(struct node *n, struct limits_now *out)
{
    u64 budget, used, exceeded;

    *out = (struct limits_now){0};
    if (n->joiner) return;
    admission_limits(&n->admission, out);
    for (u32 i = 0; i < n->door_count; i++)
        if (n->doors[i].ops->limits) n->doors[i].ops->limits(n->doors[i].door, out);
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct partition *h = parts_at(n->host.parts, i);
        if (h->part) see_replica(h, n->self.config.value_bytes_max, out);
        if (h->gateway) gateway_limits(h->gateway, out);
    }
    parts_budget(n->host.parts, &budget, &used, &exceeded);
    set(out, LIMIT_MEMORY_TABLES, budget, used, exceeded);
    const struct tail_budget *tails = parts_tail_budget(n->host.parts);
    set(out, LIMIT_MEMORY_LOG_TAILS, tails->bytes_max, tails->bytes, tails->exceeded);
    set(out, LIMIT_MEMORY_INDEXES, n->indexes.bytes_max, n->indexes.bytes, n->indexes.discarded);
    set(out, LIMIT_MEMORY_NODE, n->self.config.memory_bytes, node_memory_used(n),
        node_work_budget(n)->refusals);
    see_wal(n, out);
    see_peers(n, out);
    see_map(n, out);
    see_commands(n, out);
    see_files(n, out);
    for (u32 id = 0; id < LIMIT_COUNT; id++) out->at[id].reached += n->retired.limits_reached[id];
}

void node_keep_limits_reached(struct node *n, struct partition *h)
{
    struct limits_now last = {0};

    see_replica(h, n->self.config.value_bytes_max, &last);
    for (u32 id = 0; id < LIMIT_COUNT; id++) n->retired.limits_reached[id] += last.at[id].reached;
}
