/* See cluster.h. This file: who takes a frame, and whose turn it is. */
#include "server/cluster/cluster_internal.h"

struct cluster *cluster_new(struct replica_host *host, struct peers *peers, struct map *map)
{
    struct cluster *c = mem_zalloc(sizeof *c);

    c->self = host->self;
    c->env = host->self->env;
    c->host = host;
    c->parts = host->parts;
    c->replicas = &host->replicas;
    c->peers = peers;
    c->map = map;
    c->started_at = env_mono(c->env);
    c->placement.look_again_at = NANOS_NEVER;
    c->controller.plan = mem_zalloc(sizeof *c->controller.plan);
    for (u32 i = 0; i < JOINS_MAX; i++) c->membership.joins[i].cluster = c;
    changes_init(c);
    saved_map_open(c);
    return c;
}

void cluster_free(struct cluster *c)
{
    if (!c) return;
    controller_free(c);
    disk_reports_free(c);
    op_ages_free(c);
    core_free(c->saved_map.found);
    buf_done(&c->saved_map.save.bytes);
    mem_free(c->placement.births);
    mem_free(c->placement.ops);
    mem_free(c->reports.groups);
    buf_done(&c->reports.body);
    mem_free(c);
}

static void on_transfer(struct cluster *c, const struct frame *f, str body)
{
    struct partition *h = parts_find(c->parts, f->part);
    struct reader r = reader_of(body);
    replica_id to = reader_u32(&r);

    if (r.bad || !h || !h->part || !raft_is_leader(part_raft(h->part))) return;
    part_transfer(h->part, to);
    parts_touch(c->parts, h);
}

void cluster_on_frame(struct cluster *c, node_id from, const struct frame *f, str body)
{
    switch (f->type) {
    case FRAME_MAP_PULL: map_serve(c->map, from, body); break;
    case FRAME_MAP: map_take(c->map, from, body); break;
    case FRAME_REPORT: controller_take(c, from, body); break;
    case FRAME_DISKS: disk_reports_take(c, from, body); break;
    case FRAME_TRANSFER: on_transfer(c, f, body); break;
    case FRAME_MIDDLE: controller_see_middle(c, f->part, body); break;
    case FRAME_DOORS: addresses_take(c, from, body); break;
    default: break;
    }
}

void cluster_on_lost(struct cluster *c, node_id peer)
{
    if (peer == c->reports.to) reports_forget(c);
}

void cluster_on_join(struct cluster *c, u64 ticket, str body)
{
    membership_on_join(c, ticket, body);
}

void cluster_turn(struct cluster *c, nanos now)
{
    c->now = now;
    map_turn(c->map);
    placement_turn(c);
    saved_map_turn(c);
    membership_turn(c);
    readiness_turn(c);
    group_ops_turn(c);
    remaking_turn(c);
    reports_turn(c);
    controller_turn(c);
}

nanos cluster_deadline(const struct cluster *c)
{
    nanos at = u64_min(c->membership.next_at, c->reports.next_at);

    at = u64_min(at, placement_deadline(c));
    at = u64_min(at, readiness_deadline(c));
    at = u64_min(at, controller_deadline(c));
    if (c->placement.op_count) at = u64_min(at, c->ops.next_at);
    return u64_min(at, map_deadline(c->map));
}
