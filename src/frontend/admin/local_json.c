/* GET /v1/local: what this node knows of itself and of the groups it has a replica of. */
#include "algorithms/raft/raft.h"
#include "base/hex.h"
#include "server/node/expiries.h"
#include "server/node/owner_report.h"
#include "server/node/purge.h"
#include "server/objects/objects.h"
#include "server/access/access.h"
#include "frontend/admin/admin_internal.h"
#include "frontend/admin/load_json.h"
#include "server/node/door.h"
#include "server/node/indexes.h"
#include "server/node/series.h"
#include "server/series/recorder.h"

#define REACTORS_TOLD_MAX 64

static void put_peer(struct buf *out, const struct node_group_peer *p)
{
    bool first = true;

    buf_append_u8(out, '{');
    if (p->replica) json_put_number(out, &first, "replica", p->replica);
    json_put_number(out, &first, "node", p->node);
    json_put_number(out, &first, "behind", p->behind);
    json_put_number(out, &first, "behind-ms", p->behind_ms);
    if (p->learner) json_put_bool(out, &first, "learner", true);
    if (p->impaired) json_put_bool(out, &first, "impaired", true);
    if (p->snapshot) json_put_number(out, &first, "snapshot-sent", p->snapshot_sent);
    buf_append_u8(out, '}');
}

/* What entries count on, and what a power cut everywhere would lose; what an operator's recovery has come to. */
static void put_durability(struct buf *out, bool *first, const struct node_group *g)
{
    static const char *const states[] = {
        [RAFT_RECOVERY_ASKING] = "asking",         [RAFT_RECOVERY_DONE] = "done",
        [RAFT_RECOVERY_HAS_LEADER] = "done",       [RAFT_RECOVERY_LONGER] = "longer log elsewhere",
        [RAFT_RECOVERY_NO_QUORUM] = "no majority",
    };

    json_put_text(out, first, "durability", g->memory ? STR("memory") : STR("disk"));
    if (g->memory || g->loss_entries) {
        json_put_number(out, first, "loss-window-ms", g->loss_age / NANOS_MS);
        json_put_number(out, first, "loss-window-entries", g->loss_entries);
    }
    if (g->recovering) json_put_bool(out, first, "recovering", true);
    if (g->recovering) json_put_bool(out, first, "crashed", g->crashed);
    if (g->abandoned) json_put_bool(out, first, "abandoned", true);
    if (g->recovery == RAFT_RECOVERY_NONE) return;
    json_put_text(out, first, "recovery", str_of(states[g->recovery]));
    json_put_number(out, first, "recovery-heard", g->recovery_heard);
    json_put_number(out, first, "recovery-of", g->recovery_of);
}

static void put_group(struct buf *out, const struct node_group *g)
{
    bool first = true;

    buf_append_u8(out, '{');
    json_put_number(out, &first, "id", g->id);
    json_put_bool(out, &first, "leads", g->role == RAFT_LEADER);
    json_put_number(out, &first, "leader", g->leader);
    json_put_number(out, &first, "term", g->term);
    json_put_number(out, &first, "commit", g->commit);
    json_put_number(out, &first, "applied", g->applied);
    json_put_number(out, &first, "last", g->last);
    json_put_number(out, &first, "bytes", g->bytes);
    if (g->used_bytes > g->bytes) json_put_number(out, &first, "used-bytes", g->used_bytes);
    json_put_number(out, &first, "writes", g->proposed);
    json_put_number(out, &first, "reads", g->reads);
    json_put_bool(out, &first, "impaired", g->impaired);
    json_put_bool(out, &first, "lease", g->has_lease);
    if (g->full) json_put_bool(out, &first, "full", true);
    json_put_number(out, &first, "last-term", g->last_term);
    put_durability(out, &first, g);
    if (g->leaderless_for)
        json_put_number(out, &first, "leaderless-ms", g->leaderless_for / NANOS_MS);
    if (g->damaged_files) json_put_number(out, &first, "damaged-files", g->damaged_files);
    if (g->outside) json_put_bool(out, &first, "outside", true);
    if (g->executed) json_put_number(out, &first, "executed", g->executed);
    if (g->sagas_parked) json_put_number(out, &first, "sagas-parked", g->sagas_parked);
    if (g->obstacle) json_put_text(out, &first, "obstacle", str_of(g->obstacle));
    if (g->ahead_us >= 1000) json_put_number(out, &first, "time-ahead-ms", g->ahead_us / 1000);
    if (g->start_holder) {
        json_put_number(out, &first, "start", g->start_offset);
        json_put_number(out, &first, "end", g->end_offset);
        json_put_text(out, &first, "held-by", str_of(g->start_holder));
    }
    if (g->peer_count) {
        json_put_name(out, &first, "peers");
        buf_append_u8(out, '[');
        for (u32 i = 0; i < g->peer_count; i++) {
            if (i) buf_append_u8(out, ',');
            put_peer(out, &g->peers[i]);
        }
        buf_append_u8(out, ']');
    }
    buf_append_u8(out, '}');
}

/* Nothing, if there is one. busy: thousandths of the latest tenth of a second; the first has the partitions. */
static void put_reactors(struct buf *out, bool *first, struct env *env)
{
    struct env_reactor all[REACTORS_TOLD_MAX];
    u32 count = env->ops->reactors
                    ? (u32)u64_min(env->ops->reactors(env, all, ARRAY_LEN(all)), ARRAY_LEN(all))
                    : 0;

    if (!count) return;
    json_put_name(out, first, "reactors");
    for (u32 i = 0; i < count; i++) {
        bool of_it = true;
        buf_append_u8(out, i ? ',' : '[');
        buf_append_u8(out, '{');
        json_put_number(out, &of_it, "connections", all[i].connections);
        json_put_number(out, &of_it, "busy", all[i].busy);
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, ']');
}

void admin_get_local(struct admin_request *r)
{
    struct buf *out = &r->reply->body;
    const struct self *self = r->door->self;
    struct node_local l;
    struct node_group g;
    bool first = true;
    u32 put = 0;

    node_local(r->door->node, &l);
    r->reply->type = "application/json";
    buf_append_u8(out, '{');
    json_put_number(out, &first, "node", l.self);
    if (self->config.version) json_put_text(out, &first, "version", str_of(self->config.version));
    json_put_number(out, &first, "uptime-ms", l.uptime / NANOS_MS);
    json_put_number(out, &first, "clients", l.clients);
    json_put_number(out, &first, "commands", l.commands);
    json_put_number(out, &first, "bytes-in", l.bytes_in);
    json_put_number(out, &first, "bytes-out", l.bytes_out);
    json_put_number(out, &first, "overloaded", l.overloaded);
    json_put_number(out, &first, "noquorum", l.noquorum);
    json_put_number(out, &first, "unknown", l.unknown);
    json_put_number(out, &first, "memory-used", l.memory_used);
    json_put_number(out, &first, "memory-bytes", l.memory_bytes);
    json_put_number(out, &first, "row-reads", l.row_reads);
    json_put_number(out, &first, "row-misses", l.row_misses);
    json_put_number(out, &first, "log-bytes", l.log_bytes);
    json_put_number(out, &first, "log-write-us", l.log_write / 1000);
    json_put_number(out, &first, "log-write-age-ms", l.log_write_age / NANOS_MS);
    json_put_number(out, &first, "log-write-max-us", l.log_write_max / 1000);
    json_put_number(out, &first, "disk-free", l.disk_free);
    json_put_number(out, &first, "disk-bytes", l.disk_bytes);
    json_put_bool(out, &first, "disk-full", l.disk_full);
    if (l.disk_slow) json_put_bool(out, &first, "disk-slow", true);
    if (l.standins) json_put_number(out, &first, "standins-bytes", l.standins_bytes);
    if (l.unready_reason) json_put_text(out, &first, "starting", str_of(l.unready_reason));
    if (l.resyncing) json_put_number(out, &first, "resyncing", l.resyncing);
    if (l.conflicts) json_put_number(out, &first, "conflicts", l.conflicts);
    if (l.overwritten) json_put_number(out, &first, "overwritten", l.overwritten);
    if (l.unrepaired_file) json_put_text(out, &first, "unrepaired-file", str_of(l.unrepaired_file));
    if (l.damaged_file) json_put_text(out, &first, "damaged-file", str_of(l.damaged_file));
    json_put_bool(out, &first, "clock-wrong", l.clock_is_wrong);
    json_put_bool(out, &first, "clock-disputed", l.clock_is_disputed);
    json_put_bool(out, &first, "clock-unsafe", l.clock_is_unsafe);
    if (l.clock_error_us != UINT64_MAX)
        json_put_number(out, &first, "clock-error-us", l.clock_error_us);
    json_put_bool(out, &first, "clock-slow", l.clock_is_slow);
    json_put_number(out, &first, "clock-outrun-by", l.clock_outrun_by);
    json_put_number(out, &first, "clock-stood-still-ms", l.clock_stood_still / NANOS_MS);
    json_put_number(out, &first, "clock-ahead-ms",
                    l.clock_offset_us > 0 ? (u64)l.clock_offset_us / 1000 : 0);
    json_put_number(out, &first, "clock-behind-ms",
                    l.clock_offset_us < 0 ? (u64)-l.clock_offset_us / 1000 : 0);
    struct access *access = node_access(r->door->node);
    if (access_is_exposed(access)) {
        if (access_is_open(access)) json_put_bool(out, &first, "unguarded", true);
        json_put_text(out, &first, "anonymous-remedy", str_of(access_how_to_close(access)));
    }
    if (l.unproven_remedy.len) json_put_text(out, &first, "unproven-remedy", l.unproven_remedy);
    struct members_view members;
    node_members(r->door->node, &members);
    if (members.blocked) json_put_number(out, &first, "udp-blocked", self->config.peer_port);
    put_reactors(out, &first, node_self(r->door->node)->env);
    admin_put_tls(out, &first, node_self(r->door->node)->env);
    admin_put_reached_quotas(out, &first, r->door->node);
    admin_put_limit_warnings(out, &first, r->door->node);
    node_put_door_status(r->door->node, out);
    owner_report_overdrafts(r->door->node, out);
    node_put_index_status(r->door->node, out);
    char cluster[2 * sizeof self->config.cluster_id];
    hex_write(self->config.cluster_id, sizeof self->config.cluster_id, cluster);
    json_put_text(out, &first, "cluster", str_from(cluster, sizeof cluster));
    json_put_bool(out, &first, "encrypted", self->identity.is_encrypted);
    expiries_put_status(r->door->node, out);
    purge_put_unpurged(r->door->node, out);
    anomalies_put_status(&node_series(r->door->node)->anomalies, out);
    objects_put_status(node_objects(r->door->node), out);
    json_put_name(out, &first, "groups");
    buf_append_u8(out, '[');
    for (u32 i = 0; i < l.group_count; i++) {
        if (!node_group(r->door->node, i, &g)) continue;
        if (put++) buf_append_u8(out, ',');
        put_group(out, &g);
    }
    buf_append_text(out, "]}\n");
}
