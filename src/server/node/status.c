/* A node's own numbers, for `quorate status` and `quorate top`. */
#include "base/escape.h"
#include "model/topic/machine.h"
#include "replica/machine/entry.h"
#include "replica/part/space.h"
#include "replica/part/status.h"
#include "server/gateway/gateway.h"
#include "server/node/engines.h"
#include "server/node/node_state.h"
#include "server/node/resync.h"
#include "storage/segments/segments.h"

static struct door_counts counts_of_doors(const struct node *n)
{
    struct door_counts sum = {0}, one;

    for (u32 i = 0; i < n->door_count; i++) {
        if (!n->doors[i].ops->counts) continue;
        n->doors[i].ops->counts(n->doors[i].door, &one);
        sum.connected += one.connected;
        sum.commands += one.commands;
        sum.bytes_in += one.bytes_in;
        sum.bytes_out += one.bytes_out;
    }
    return sum;
}

struct kv_script_watch *node_script_watch(struct node *n) { return &n->scripts.watch; }

u64 node_log_bytes(const struct node *n) { return wal_bytes_live(n->host.wal); }

nanos node_log_write(const struct node *n, nanos *ended_at)
{
    const struct wal_stats *log = wal_stats(n->host.wal);

    *ended_at = log->last_write_at;
    return log->last_write_ns;
}

bool node_is_checkpointing(const struct node *n)
{
    return parts_checkpoint_is_under_way(n->host.parts);
}

bool node_checkpoint(struct node *n)
{
    if (node_is_checkpointing(n)) return false;
    parts_checkpoint(n->host.parts);
    return true;
}

bool node_drop_cache(struct node *n)
{
    bool is_done = true;

    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct part *p = parts_at(n->host.parts, i)->part;
        if (p && !store_evict_clean(part_store(p))) is_done = false;
    }
    return is_done;
}

static void count_row_reads(const struct store_stats *s, struct node_local *out)
{
    out->row_reads += s->hits + s->misses;
    out->row_misses += s->kvs_reads;
}

static void count_refusals(const struct gateway_stats *g, struct node_local *out)
{
    out->overloaded += g->overloaded;
    out->unknown += g->unknown;
    out->noquorum += g->noquorum;
}

void node_local(const struct node *n, struct node_local *out)
{
    struct door_counts door = counts_of_doors(n);
    const struct wal_stats *log = wal_stats(n->host.wal);

    bool is_slow;
    node_id outrun_by = live_outrun_by(support_live(n->host.support), n->self.now, &is_slow);
    *out = (struct node_local){.self = n->self.config.self,
                               .uptime = env_mono(n->self.env) - n->started_at,
                               .clients = door.connected,
                               .commands = door.commands,
                               .bytes_in = door.bytes_in,
                               .bytes_out = door.bytes_out,
                               .memory_used = node_memory_used(n),
                               .memory_bytes = n->self.config.memory_bytes,
                               .log_bytes = wal_bytes_live(n->host.wal),
                               .log_write = log->last_write_ns,
                               .log_write_age = env_mono(n->self.env) - log->last_write_at,
                               .log_write_max = log->max_write_ns,
                               .unrepaired_file = n->scrub.damaged_file[0] ? n->scrub.damaged_file : NULL,
                               .disk_full = self_is_full(&n->self),
                               .disk_slow = n->host.disk.is_slow,
                               .clock_is_wrong = clock_judge_is_wrong(walltime_judge(n->host.walltime), 0),
                               .clock_is_slow = outrun_by && is_slow,
                               .clock_outrun_by = outrun_by,
                               .clock_stood_still = support_stood_still(n->host.support, n->self.now),
                               .clock_is_disputed = walltime_judge(n->host.walltime)->is_disputed,
                               .clock_offset_us = clock_judge_offset_us(walltime_judge(n->host.walltime), 0),
                               .clock_error_us = clock_judge_error_us(walltime_judge(n->host.walltime), env_mono(n->self.env)),
                               .damaged_file = host_damaged_file(&n->host),
                               .group_count = parts_count(n->host.parts)};
    out->standins = node_standins(n, &out->standins_bytes);
    out->unready_reason = n->cluster ? cluster_unready_reason(n->cluster) : NULL;
    out->unproven_remedy = buf_str(&n->unproven_remedy);
    resync_count(n, out);
    count_row_reads(&n->retired.totals.store, out);
    count_refusals(&n->retired.totals.gateway, out);
    if (n->self.env->ops->disk_space) n->self.env->ops->disk_space(n->self.env, &out->disk_free, &out->disk_bytes);
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct partition *h = parts_at(n->host.parts, i);
        if (h->part) out->disk_full |= part_is_full(h->part);
        if (h->part) count_row_reads(store_stats(h->store), out);
        if (h->part) out->clock_is_unsafe |= raft_is_leader(part_raft(h->part)) && part_clock_is_unsafe(h->part);
        if (h->gateway) count_refusals(gateway_stats(h->gateway), out);
    }
}

u32 node_standins(const struct node *n, u64 *bytes)
{
    u32 count = 0;

    *bytes = 0;
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        const struct partition *h = parts_at(n->host.parts, i);
        const struct replica_row *row = h->part ? replicas_find(&n->host.replicas, h->id) : NULL;
        if (!row || !replica_stands_in(row->replica)) continue;
        struct machine *m = part_machine(h->part);
        *bytes += m->ops->bytes(m);
        count++;
    }
    return count;
}

/* How long ago the oldest entry was made that a replica with all up to `match` lacks, by what its leader stamped it with. Entries
 * without a stamp (the first of a term, members) are passed over. */
static u64 age_of_first_behind(struct part *p, u64 match)
{
    enum { LOOKED_AT = 64 };
    const struct raft *r = part_raft(p);
    u64 first = u64_max(match, raft_first(r).index) + 1, last = u64_min(raft_last(r).index, first + LOOKED_AT);

    for (u64 i = first; i <= last; i++) {
        const struct raft_entry *at = raft_entry_at(r, i);
        struct entry e;
        if (at->kind != RAFT_COMMAND || !at->data || entry_decode(rcbuf_str(at->data), &e) != OK) continue;
        return part_age_us(p, e.hlc) / 1000;
    }
    return 0;
}

/* A new leader does not know a member's position until the member replies, and takes it for 0. The member
 * is known to lack only what this leader has written. */
u64 node_replica_lag_ms(struct part *p, u64 match, nanos now)
{
    u64 age = age_of_first_behind(p, match);

    return match ? age : u64_min(age, (now - u64_min(now, part_leader_changed_at(p))) / NANOS_MS);
}

enum { ALERT_KEY_MAX = 300, ALERT_LEVEL_MAX = 60, ALERT_TEXT_MAX = 560 }; /* together they fit a line */

void node_alert(struct node *n, str text, str key, str level)
{
    struct buf line = {0};

    buf_append_text(&line, "key=");
    escape_quote(&line, key, ALERT_KEY_MAX);
    buf_append_text(&line, " level=");
    escape_quote(&line, level, ALERT_LEVEL_MAX);
    buf_append_text(&line, " what=");
    escape_quote(&line, text, ALERT_TEXT_MAX);
    n->alerts++;
    env_log(n->self.env, LOG_ERROR, "consistency violation %.*s", STR_ARG(buf_str(&line)));
    buf_done(&line);
}

u64 node_alerts(const struct node *n)
{
    return n->alerts;
}

/* The other replicas of an eventual partition are in no Raft group with this one. */
static void see_eventual_peers(const struct partition *h, struct node_group *out)
{
    struct gateway_lag lags[RAFT_MEMBERS_MAX];
    u32 count = h->gateway ? gateway_lags(h->gateway, lags, RAFT_MEMBERS_MAX - out->peer_count) : 0;

    for (u32 i = 0; i < count; i++)
        out->peers[out->peer_count++] = (struct node_group_peer){.node = lags[i].node,
                                                                 .behind = lags[i].changes,
                                                                 .behind_ms = lags[i].age / NANOS_MS,
                                                                 .learner = lags[i].is_learner,
                                                                 .impaired = lags[i].resyncs};
}

static void see_peers(const struct partition *h, nanos now, struct node_group *out)
{
    struct part *p = h->part;
    struct raft *r = part_raft(p);
    const struct raft_config *c = raft_config(r);

    for (u32 i = 0; i < c->count; i++) {
        const struct raft_member *m = &c->members[i];
        struct raft_peer_status s;
        if (!raft_peer_status(r, m->id, &s)) continue;
        out->peers[out->peer_count++] = (struct node_group_peer){
            .replica = m->id,
            .node = m->node,
            .behind = raft_last(r).index - u64_min(s.match, raft_last(r).index),
            .behind_ms = node_replica_lag_ms(p, s.match, now),
            .snapshot_sent = part_snapshot_sent(p, m->id),
            .learner = (m->roles & RAFT_LEARNER) != 0,
            .impaired = s.impaired,
            .snapshot = s.state == 2,
        };
    }
    see_eventual_peers(h, out);
}

u64 node_replication_lag_ms(const struct node *n)
{
    u64 most = 0;

    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct partition *h = parts_at(n->host.parts, i);
        struct node_group g = {0};
        if (!h->part || !raft_is_leader(part_raft(h->part))) continue;
        see_peers(h, n->self.now, &g);
        for (u32 p = 0; p < g.peer_count; p++) most = u64_max(most, g.peers[p].behind_ms);
    }
    return most;
}

void *node_door(const struct node *n, const struct door_ops *ops)
{
    u32 at = 0;

    while (at < n->door_count && n->doors[at].ops->make != ops->make) at++;
    assert(at < n->door_count);
    return n->doors[at].door;
}

void node_put_door_status(const struct node *n, struct buf *out)
{
    for (u32 k = 0; k < n->door_count; k++)
        if (n->doors[k].ops->status) n->doors[k].ops->status(n->doors[k].door, out);
}

static void see_topic(const struct partition *h, struct node_group *out)
{
    struct topic_offsets offsets;
    struct topic_stats stats;

    if (!topic_machine_stats(part_machine(h->part), &offsets, &stats)) return;
    out->start_holder = topic_holder_name(stats.holder);
    out->start_offset = offsets.start;
    out->end_offset = offsets.end;
}

bool node_group(const struct node *n, u32 i, struct node_group *out)
{
    struct partition *h = i < parts_count(n->host.parts) ? parts_at(n->host.parts, i) : NULL;

    if (!h || !h->part) return false;
    struct raft *r = part_raft(h->part);
    const struct part_stats *s = part_stats(h->part);
    struct part_durability d = part_durability(h->part);
    bool is_damaged = resync_lacks_rows(h->part);
    struct engine_status engine = engines_status(part_machine(h->part));
    struct raft_recovery_status recovery = raft_recovery_status(r);
    *out = (struct node_group){
        .id = h->id,
        .role = (u32)raft_role(r),
        .leader = partition_leader(h),
        .term = raft_term(r),
        .commit = raft_commit(r),
        .applied = part_applied(h->part),
        .last = raft_last(r).index,
        .bytes = part_disk_bytes(h->part),
        .used_bytes = part_used_bytes(h->part),
        .proposed = s->proposed,
        .reads = s->reads_lease + s->reads_index,
        .entries_applied = s->applied,
        .impaired = is_damaged,
        .has_lease = raft_is_leader(r) && raft_lease_holds(r, env_mono(n->self.env)),
        .full = part_refuses_for_space(h->part),
        .last_term = raft_last(r).term,
        .memory = d.memory,
        .crashed = d.recovering || (engine.lacks_data && !engine.repairs_itself),
        .recovering = d.recovering || is_damaged || part_is_blank(h->part),
        .abandoned = d.abandoned,
        .loss_entries = d.entries,
        .loss_age = d.age,
        .recovery = (u32)recovery.state,
        .recovery_heard = recovery.heard,
        .recovery_of = recovery.of,
        .obstacle = n->cluster ? cluster_obstacle(n->cluster, h->id) : NULL};
    nanos lost_at = out->leader ? 0 : part_leader_changed_at(h->part);
    if (lost_at) out->leaderless_for = u64_max(env_mono(n->self.env) - lost_at, 1);
    if (part_segments(h->part)) out->damaged_files = segments_damaged_count(part_segments(h->part));
    out->outside = h->gateway && gateway_is_excluded(h->gateway);
    out->recovering |= out->outside;
    out->executed = engines_status(part_machine(h->part)).executed;
    /* Where keys do not end by the log's time, nothing has to be mended. */
    if (part_machine(h->part)->ops->ahead_us) out->ahead_us = part_ahead_us(h->part);
    if (raft_is_leader(r)) see_peers(h, n->self.now, out);
    if (raft_is_leader(r)) see_topic(h, out);
    for (u32 k = 0; k < n->door_count; k++)
        if (n->doors[k].ops->group) n->doors[k].ops->group(n->doors[k].door, out);
    return true;
}
