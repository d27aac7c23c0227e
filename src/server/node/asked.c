/* What its partitions and other nodes ask of the node. */
#include "model/kv/redis/outcome.h"
#include "replica/part/control.h"
#include "server/cluster/fence.h"
#include "server/cluster/saved_map.h"
#include "server/node/node_state.h"
#include "wire/peer/join.h"
#include "wire/remedy/remedy.h"

/* Nodes of level 1 know of no outcomes, and hand Redis's bytes on to their clients. */
static str in_old_words(const struct node *n, const struct part_answer *a, struct forward_reply *r,
                        struct buf *room)
{
    bool is_old = peers_level(n->peers, a->to.node) < 2 || node_level_max(&n->self.config) < 2;
    struct outcome o;

    if (LIKELY(!is_old) || (a->status != PART_TOLD && a->status != PART_STALE) ||
        outcome_decode(a->reply, &o))
        return a->reply;
    if (a->status == PART_TOLD) r->status = PART_DONE;
    redis_put_outcome(&o, room);
    return buf_str(room);
}

static void answer_peer(struct node *n, const struct part_answer *a)
{
    /* Numbers begin anew in each life of a node: an answer is for the life that asked. */
    struct frame f = {
        .type = FRAME_FORWARD_REPLY, .part = a->part, .req = a->to.number, .dst_boot = a->to.boot};
    struct forward_reply r = {
        .status = (u8)a->status, .leader = a->leader, .index = a->index, .hlc = a->hlc};
    struct buf *out = peers_begin(n->peers, a->to.node, &f, false), cost = {0}, words = {0};

    if (!out) return; /* its gateway asks again, or answers UNKNOWN */
    if (a->cost) cost_encode(a->cost, &cost);
    r.cost = buf_str(&cost);
    r.reply = in_old_words(n, a, &r, &words);
    forward_reply_encode(&r, out);
    buf_done(&cost);
    buf_done(&words);
    peers_end(n->peers);
}

void node_on_answer(void *context, const struct part_answer *a)
{
    struct node *n = context;
    const struct partition *h = parts_way(n->host.parts, a->part);

    if (a->to.node == n->self.config.self && (a->to.number & CLUSTER_NUMBER) == CLUSTER_NUMBER)
        cluster_on_answer(n->cluster, a);
    else if (a->to.node == n->self.config.self)
        gateway_on_answer(h->gateway, a);
    else if (!h || !h->gateway || !gateway_withholds(h->gateway, a))
        answer_peer(n, a);
}

bool node_on_wants(void *context, u64 part, const struct part_waiter *to)
{
    struct node *n = context;
    if (to->node != n->self.config.self)
        return peers_queued(n->peers, to->node) < n->self.config.memory_bytes / 16;
    return (to->number & CLUSTER_NUMBER) == CLUSTER_NUMBER ||
           gateway_waits_for(parts_way(n->host.parts, part)->gateway, to);
}

struct buf *node_on_peer_begin(void *context, node_id to, const struct frame *f)
{
    struct node *n = context;
    struct frame full = *f;

    if (f->type == FRAME_RAFT)
        full.req = wal_mileage(n->host.wal); /* an acknowledgement says how far the log had come */
    return peers_begin(n->peers, to, &full, true);
}

void node_on_peer_end(void *context)
{
    struct node *n = context;
    peers_end(n->peers);
}

const u8 *node_on_incarnation(void *context, node_id node)
{
    struct node *n = context;
    return peers_incarnation(n->peers, node);
}

struct live_support node_on_support_from(void *context, node_id node)
{
    struct node *n = context;
    return support_from(n->host.support, node);
}

nanos node_on_silence(void *context, node_id node)
{
    struct node *n = context;
    return support_silence(n->host.support, node);
}

u64 node_on_support_given(void *context, node_id node)
{
    struct node *n = context;
    return live_given(support_live(n->host.support), node);
}

u64 node_on_time(void *context, u64 past_us, bool *exact)
{
    const struct node *n = context;
    return walltime_us(n->host.walltime, past_us, exact);
}

u64 node_on_clock_error(void *context)
{
    const struct node *n = context;
    return clock_judge_error_us(walltime_judge(n->host.walltime), env_mono(n->self.env));
}

bool node_on_clock(void *context, node_id node)
{
    const struct node *n = context;
    if (node == n->self.config.self) return host_clock_is_wrong(&n->host);
    return clock_judge_is_wrong(walltime_judge(n->host.walltime), node) ||
           (peers_marks(n->peers, node) & STATUS_CLOCK_WRONG);
}

/* A node with a damaged store should not lead either: a read of the damage forces its repair. */
bool node_on_slow_disk(void *context, node_id node)
{
    const struct node *n = context;
    if (node == n->self.config.self) return n->self.disk_stalls || n->scrub.damaged_file[0];
    return peers_marks(n->peers, node) & (STATUS_DISK_SLOW | STATUS_DAMAGED);
}

void node_set_busy_after(struct node *n, nanos after) { n->self.busy_after = after; }

const char *node_busy_with(const struct partition *p) { return partition_busy(p); }

nanos node_on_busy_after(void *context) { return ((struct node *)context)->self.busy_after; }

void node_pause_sweep(struct node *n, bool pauses) { n->self.pauses_sweep = pauses; }

bool node_on_pauses_sweep(void *context) { return ((struct node *)context)->self.pauses_sweep; }

void node_on_refused(void *context, const char *why, const char *from)
{
    const struct node *n = context;

    audit_tell(n->audit,
               &(struct audit_event){
                   .event = "refused", .from = str_of(from), .what = STR("peer"), .reason = why});
}

void node_on_admitted(void *context, node_id node, const char *from)
{
    const struct node *n = context;
    struct buf what = {0};

    buf_printf(&what, "JOIN node=%u", node);
    audit_tell(n->audit,
               &(struct audit_event){
                   .event = "admin", .from = str_of(from), .what = buf_str(&what), .result = "OK"});
    buf_done(&what);
}

u32 node_on_level(void *context)
{
    const struct node *n = context;
    const struct core_cluster *k = n->cluster ? core_cluster(map_newest(&n->map)) : NULL;

    if (n->self.config.fixed_members)
        return node_level_max(&n->self.config); /* of one program, and no map that says so */
    if (!n->cluster && n->host.kvs && n->host.kvs->ops->loss(n->host.kvs))
        return saved_map_level(&n->self); /* the repair of the store depends on the level */
    return k ? k->version : QUORATE_LEVEL_MIN;
}

const struct kv_txns *node_open_txns(const struct partition *h)
{
    const struct machine *m = part_machine(h->part);

    return raft_is_leader(part_raft(h->part)) && m->ops->txn ? m->ops->txn->table(m) : NULL;
}

void node_on_txns(void *context, u64 part)
{
    struct node *n = context;
    if (n->txns) txns_watch(n->txns, part);
}

void node_on_settled(void *context, struct part *p, u32 reactor)
{
    struct machine *m = part_machine(p);

    if (kv_machine_kv(m)) scripts_share(&((struct node *)context)->scripts, m, reactor);
}

bool node_on_gathered(void *context)
{
    return parts_gathered(((struct node *)context)->host.parts);
}

void node_on_notices(void *context, u64 part, const struct feed *feed)
{
    struct node *n = context;

    for (u32 i = 0; i < n->door_count; i++)
        if (n->doors[i].ops->on_notices) n->doors[i].ops->on_notices(n->doors[i].door, part, feed);
}

/* A replica knows when an entry was staged and when it was durable. The log knows when its write began. */
void node_on_span(void *context, const struct trace_span *span)
{
    struct node *n = context;
    const struct wal_stats *log = wal_stats(n->host.wal);
    nanos submitted_at = log->last_write_at - log->last_write_ns;
    struct trace_span s = *span;

    if (s.is_log_write && s.began <= submitted_at && log->last_write_at <= s.ended) {
        s.queued = submitted_at - s.began;
        s.began = submitted_at;
        s.ended = log->last_write_at;
    }
    traces_add_span(&n->traces, &s);
}

bool node_has_all_replicas(void *context)
{
    const struct node *n = context;
    return !n->cluster || cluster_has_all_replicas(n->cluster);
}

void node_on_met(void *context, node_id peer, u32 boot, bool other_disk)
{
    struct node *n = context;
    support_on_met(n->host.support, peer, boot, other_disk);
    walltime_on_met(n->host.walltime);
}

struct part *node_on_replica(void *context, u64 part)
{
    struct node *n = context;
    struct partition *h = parts_find(n->host.parts, part);
    return h && !h->retiring ? h->part : NULL;
}

bool node_on_ship(void *context, node_id to)
{
    struct node *n = context;
    return snapshot_slots_begin(parts_snapshot_slots(n->host.parts), to);
}

void node_on_shipped(void *context, node_id to)
{
    struct node *n = context;
    snapshot_slots_end(parts_snapshot_slots(n->host.parts), to);
}

void node_on_born(void *context, struct part *parent, u64 child)
{
    struct node *n = context;
    if (n->cluster) cluster_on_born(n->cluster, part_id(parent), child);
}

void node_on_gone(void *context, u64 part)
{
    struct node *n = context;
    struct partition *h = parts_find(n->host.parts, part);
    if (h && h->part) h->was_merged = true;
    if (h) parts_touch(n->host.parts, h);
}

void node_on_wake(void *context, u64 part)
{
    struct node *n = context;
    struct partition *h = parts_find(n->host.parts, part);
    if (h) parts_touch(n->host.parts, h);
}

void node_on_log(void *context, enum log_level level, const char *line)
{
    struct node *n = context;
    env_log(n->self.env, level, "%s", line);
}

static void tell_peer(struct node *n, node_id from, const struct frame *f, const struct outcome *o)
{
    struct buf reply = {0};

    outcome_encode(o, &reply);
    struct part_answer a = {.part = f->part,
                            .to = {from, f->src_boot, f->req},
                            .status = PART_TOLD,
                            .reply = buf_str(&reply)};
    answer_peer(n, &a);
    buf_done(&reply);
}

/* Refused before it is in a log: what a newer program's client asks for and this one does not know, and what this node may not ask. */
static bool refuse(struct node *n, const struct partition *h, node_id from, const struct frame *f,
                   const struct forward *fw)
{
    char what[PART_NEWER_TEXT_MAX];

    if (UNLIKELY(f->part == CORE_GROUP) && fw->kind == PART_WRITE &&
        !node_trusts(n, from, fw->entry)) {
        const struct core_node *self = core_node(map_newest(&n->map), n->self.config.self);
        tell_peer(
            n, from, f,
            &(struct outcome){.kind = OUTCOME_NOT_TRUSTED,
                              .number = n->self.config.self,
                              .name = self ? core_node_address(self, LISTENER_REDIS) : STR("")});
        return true;
    }
    if (LIKELY(peers_level(n->peers, from) <= node_level_max(&n->self.config))) return false;
    parts_hold(n->host.parts, h);
    if (!h || !h->part || fw->kind > PART_READ || !part_is_newer(h->part, fw->entry, what))
        return false;
    tell_peer(n, from, f,
              &(struct outcome){
                  .kind = OUTCOME_TOO_NEW, .number = n->self.config.self, .name = str_of(what)});
    return true;
}

static err on_forward(struct node *n, struct partition *h, node_id from, const struct frame *f,
                      str body)
{
    struct forward fw;

    err e = forward_decode(body, &fw);
    if (e) return e;
    if (refuse(n, h, from, f, &fw)) return OK;
    struct level level;
    if (fw.kind < PART_WRITE || fw.kind > PART_TRACK || !level_from_u64(fw.level, &level))
        return ERR_MALFORMED;
    if (fw.kind != PART_WAIT && fw.kind != PART_UNBLOCK) {
        struct entry checked;
        if (entry_decode(fw.entry, &checked)) return ERR_MALFORMED;
    }
    if (h && h->gateway && UNLIKELY(gateway_excludes(h->gateway, from, fw.entry)))
        return OK; /* its map is old; it times out until it has the new one */
    if (!h || !h->part ||
        fence_refuses(n->cluster, h, from, f, body)) { /* whoever asks has an old map */
        struct part_answer a = {.part = f->part,
                                .to = {from, f->src_boot, f->req},
                                .status = PART_NOT_LEADER,
                                .leader = h ? h->leader_hint : 0};
        answer_peer(n, &a);
        return OK;
    }
    struct part_request req = {.kind = (enum part_kind)fw.kind,
                               .from = {from, f->src_boot, f->req},
                               .entry = fw.entry.len ? rcbuf_from(fw.entry) : NULL,
                               .after = fw.after,
                               .deadline = n->self.now + (nanos)f->deadline_ms * NANOS_MS,
                               .index = fw.index,
                               .replicas = fw.replicas,
                               .level = level,
                               .floor = fw.floor,
                               .tracks = fw.kind == PART_WRITE  ? fw.floor
                                         : fw.kind == PART_READ ? fw.index
                                                                : 0,
                               .wants_cost = fw.wants_cost,
                               .needs_residency = h->gateway &&
                                                  !gateway_excludes(h->gateway, from, STR(""))};
    if (UNLIKELY(fw.trace != NULL)) {
        req.wants_cost = true;
        parts_trace(h, &(struct part_trace){req.from, *fw.trace, fw.kind == PART_WRITE});
    }
    parts_submit(h, &req);
    return OK;
}

static err on_door_frame(struct node *n, node_id from, const struct frame *f, str body)
{
    err e = OK;

    for (u32 i = 0; i < n->door_count && !e; i++)
        if (n->doors[i].ops->on_frame)
            e = n->doors[i].ops->on_frame(n->doors[i].door, from, f, body);
    return e;
}

err node_on_frame(void *context, node_id from, const struct frame *f, str body)
{
    struct node *n = context;

    struct partition *h = f->part ? parts_way(n->host.parts, f->part) : NULL;
    if (h) parts_touch(n->host.parts, h);
    if (f->type != FRAME_FORWARD && fence_refuses(n->cluster, h, from, f, body)) return OK;
    switch (f->type) {
    case FRAME_MAP_PULL:
    case FRAME_MAP:
    case FRAME_REPORT:
    case FRAME_DISKS:
    case FRAME_TRANSFER:
    case FRAME_MIDDLE:
    case FRAME_DOORS:
        if (n->cluster) cluster_on_frame(n->cluster, from, f, body);
        return OK;
    case FRAME_USAGE: usage_on_frame(n, body); return OK;
    case FRAME_PING:
    case FRAME_PONG: return support_on_frame(n->host.support, from, f, body);
    case FRAME_GOSSIP: return gossip_on_frame(n->gossip, from, body);
    case FRAME_DUTY:
    case FRAME_DUTY_REPLY: return n->duties ? duties_on_frame(n->duties, from, f, body) : OK;
    case FRAME_EVENTS_HAVE:
    case FRAME_EVENTS: return event_spread_on_frame(n->event_spread, from, f, body);
    case FRAME_CLOCK:
    case FRAME_CLOCK_REPLY: return walltime_on_frame(n->host.walltime, from, f, body);
    case FRAME_FORWARD: return h && UNLIKELY(h->keeps_out) ? OK : on_forward(n, h, from, f, body);
    case FRAME_FORWARD_REPLY:
        return h && h->gateway ? gateway_on_reply(h->gateway, from, f, body) : OK;
    case FRAME_CHUNK_REQUEST:
    case FRAME_CHUNK_REPLY: return objects_on_frame(n->objects, from, f, body);
    case FRAME_ENGINE:
        if (h && h->gateway) gateway_on_engine_frame(h->gateway, from, body);
        return OK;
    case FRAME_LISTENS:
    case FRAME_LISTENS_REPLY:
    case FRAME_PUBLISH:
    case FRAME_CHANNELS:
    case FRAME_MESSAGES_REPLY:
    case FRAME_TELL:
    case FRAME_TOLD: return on_door_frame(n, from, f, body);
    default:
        return h && h->part && LIKELY(!h->keeps_out) ? parts_frame(n->host.parts, h, from, f, body)
                                                     : OK;
    }
}

void node_on_lost(void *context, node_id peer, bool restarted)
{
    struct node *n = context;
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct partition *h = parts_at(n->host.parts, i);
        if (h->part && part_involves(h->part, peer)) {
            part_on_peer_lost(h->part, peer, restarted);
            parts_touch(n->host.parts, h);
        }
        if (h->gateway) gateway_on_peer_lost(h->gateway, peer);
    }
    if (n->cluster) cluster_on_lost(n->cluster, peer);
    objects_on_peer_lost(n->objects, peer);
    for (u32 i = 0; i < n->door_count; i++)
        if (n->doors[i].ops->on_lost) n->doors[i].ops->on_lost(n->doors[i].door, peer);
}

bool node_is_removed(void *context, node_id node)
{
    const struct node *n = context;
    const struct core_node *row = n->cluster ? core_node(map_newest(&n->map), node) : NULL;

    return row && row->state == CORE_REMOVED && !gateways_need_node(n->host.parts, node);
}

bool node_on_blank(void *context)
{
    const struct node *n = context;
    return host_is_blank(&n->host);
}

void node_on_removed(void *context)
{
    struct node *n = context;
    self_fail(&n->self, REMEDY_NODE_REMOVED, OK);
}

void node_on_join(void *context, u64 ticket, str body)
{
    struct node *n = context;
    struct join_reply r = {.status = JOIN_REFUSED,
                           .reason = STR("the members of this cluster are fixed")};

    if (n->cluster)
        cluster_on_join(n->cluster, ticket, body);
    else
        peers_answer_join(n->peers, ticket, &r);
}
