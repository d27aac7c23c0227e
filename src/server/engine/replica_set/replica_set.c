/* See replica_set.h. */
#include "server/engine/replica_set/replica_set.h"

#include "base/bytes.h"

#define SILENCE_MAX (450 * NANOS_MS) /* nodes speak to each other five times a second or more */

static struct replica_set *set_of(struct engine *e)
{
    return CONTAINER_OF(e, struct replica_set, engine);
}

static bool is_remote(const struct replica_set *s, const struct set_member *m)
{
    return m->node != s->front->self->config.self;
}

void replica_set_init(struct replica_set *s, const struct engine_ops *ops, struct gateway *front,
                      void *members, const struct replica_set_hooks *hooks)
{
    *s = (struct replica_set){
        .engine.ops = ops,
        .front = front,
        .hooks = hooks,
        .members = members,
        .member_bytes = hooks ? hooks->member_bytes : sizeof(struct set_member),
        .nearest = front->self->config.self}; /* nodes without a replica spread over the others */
    (void)replica_set_look_at_map(s);
}

/* The engine's state of one member may have requests in the gateway of another, so all gateways go
 * first. */
void replica_set_done(struct replica_set *s)
{
    for (u32 i = 0; i < s->count; i++) {
        gateway_free(replica_set_at(s, i)->gateway);
        replica_set_at(s, i)->gateway = NULL;
    }
    for (u32 i = 0; s->hooks && i < s->count; i++) s->hooks->dropped(replica_set_at(s, i));
}

/* ---- members that come and go ---- */

static struct gateway *gateway_to(const struct replica_set *s, node_id node)
{
    struct gateway *f = s->front;
    struct gateway *g = gateway_new(f->self, f->peers, f->parts, NULL, f->partition);

    g->only = node;
    /* A member that left and comes again gets a new gateway, whose numbers begin anywhere. In the
     * earlier session they could count as answered long ago. */
    put_u64(g->session.bytes + 8, get_u64(g->session.bytes + 8) ^ (env_random(g->env) >> 1));
    return g;
}

static void drop(const struct replica_set *s, struct set_member *m)
{
    gateway_free(m->gateway);
    if (s->hooks) s->hooks->dropped(m);
}

/* This node's member stays while its replica is here. */
static bool has_left(const struct replica_set *s, const struct set_member *m)
{
    if (m->is_member || m->stands_in || !gateway_is_idle(m->gateway)) return false;
    if (s->hooks && s->hooks->is_in_use(s, m)) return false;
    return is_remote(s, m) || !s->front->partition->part;
}

/* Under load the members can never be reordered, so a new one may take the slot of one that left. */
static struct set_member *find_slot(struct replica_set *s)
{
    for (u32 i = 0; i < s->count; i++) {
        struct set_member *m = replica_set_at(s, i);
        if (!has_left(s, m)) continue;
        drop(s, m);
        return m;
    }
    return s->count < REPLICA_SET_MAX ? replica_set_at(s, s->count++) : NULL;
}

struct set_member *replica_set_find(const struct replica_set *s, node_id node)
{
    for (u32 i = 0; i < s->count; i++)
        if (replica_set_at(s, i)->node == node) return replica_set_at(s, i);
    return NULL;
}

struct set_member *replica_set_add(struct replica_set *s, node_id node)
{
    struct set_member *m = replica_set_find(s, node);

    if (m) return m;
    m = find_slot(s);
    if (!m) return NULL;
    memset(m, 0, s->member_bytes);
    *m = (struct set_member){.node = node, .gateway = gateway_to(s, node)};
    if (s->hooks) s->hooks->added(s, m);
    return m;
}

void replica_set_forget_gone(struct replica_set *s)
{
    if (s->hooks && !s->hooks->may_reorder(s)) return;
    for (u32 i = 0; i < s->count;) {
        struct set_member *m = replica_set_at(s, i);
        if (has_left(s, m)) {
            drop(s, m);
            memmove(m, replica_set_at(s, --s->count), s->member_bytes);
        } else {
            i++;
        }
    }
}

/* The engine gets a turn to look after a remote member. */
static void doubt(struct replica_set *s, struct set_member *m)
{
    if (!is_remote(s, m)) return;
    if (s->hooks) s->hooks->on_doubt(m);
    parts_touch(s->front->parts, s->front->partition);
}

/* ---- the map ---- */

static bool is_swapped(const struct core_op *op)
{
    return op->kind == CORE_OP_REMOVE || (op->kind == CORE_OP_MOVE && op->step == CORE_STEP_SWAP);
}

static bool is_rebuilt(const struct core_part *p)
{
    return p->op.kind == CORE_OP_MOVE && p->op.out &&
           core_replica_node(p, p->op.in) == core_replica_node(p, p->op.out);
}

static void note_roles(struct replica_set *s, const struct core_part *p)
{
    s->swaps = is_swapped(&p->op);
    s->mute_old = is_rebuilt(p);
    s->mute_new = s->mute_old && !s->swaps;
    for (u32 i = 0; i < s->count; i++) {
        struct set_member *m = replica_set_at(s, i);
        m->is_member = m->in_old = m->in_new = false;
    }
    for (u32 i = 0; i < p->member_count; i++) {
        const struct core_member *row = &p->members[i];
        struct set_member *m = replica_set_find(s, row->node);
        if (!m) continue;
        bool votes = row->role == CORE_VOTER;
        bool comes = p->op.kind != CORE_OP_NONE && row->replica == p->op.in;
        bool goes = p->op.kind != CORE_OP_NONE && row->replica == p->op.out;
        if (goes && s->mute_old) continue; /* `m` is its successor */
        m->is_member = true;
        m->in_old = votes && !comes;
        m->in_new = s->swaps ? comes || (votes && !goes) : m->in_old;
        m->goes = goes;
    }
}

static void note_places(struct replica_set *s, const struct core *map)
{
    const struct core_node *self = core_node(map, s->front->self->config.self);

    for (u32 i = 0; i < s->count; i++) {
        struct set_member *m = replica_set_at(s, i);
        const struct core_node *n = core_node(map, m->node);
        m->is_near = n && self && str_equal(core_datacentre(n), core_datacentre(self));
        m->is_removed = !n || n->state == CORE_REMOVED;
    }
}

/* False: some have no slot yet, and no quorum may be computed from the others alone. */
static bool add_members(struct replica_set *s, const struct core_part *p)
{
    for (u32 i = 0; i < p->member_count; i++) {
        struct set_member *m = replica_set_add(s, p->members[i].node);
        if (!m) return false;
        m->is_member = true; /* or the next one would take its slot */
    }
    return true;
}

bool replica_set_look_at_map(struct replica_set *s)
{
    const struct core *map = map_newest(s->front->map);
    const struct core_part *p = map ? core_part(map, s->front->partition->id) : NULL;
    const struct core_keyspace *k = p ? core_keyspace(map, p->keyspace) : NULL;
    node_id self = s->front->self->config.self;

    /* A replica that stands in for others starts without a new map. */
    bool is_started = s->front->partition->part && !replica_set_find(s, self);
    if (!k || (s->map_epoch == core_cluster(map)->epoch && !is_started)) return false;
    if (!add_members(s, p)) return false;
    bool is_new = s->epoch != p->epoch;
    s->map_epoch = core_cluster(map)->epoch;
    s->epoch = p->epoch;
    /* A replica that has left still brings the others what it has. */
    if (s->front->partition->part) replica_set_add(s, self);
    note_roles(s, p);
    note_places(s, map);
    s->majority = replica_set_majority(s, false);
    if (s->hooks) s->hooks->on_map(s, k, is_new);
    for (u32 i = 0; is_new && i < s->count; i++) doubt(s, replica_set_at(s, i));
    replica_set_forget_gone(s);
    return is_new;
}

u32 replica_set_voters(const struct replica_set *s)
{
    u32 count = 0;

    for (u32 i = 0; i < s->count; i++) count += replica_set_at(s, i)->in_old;
    return count;
}

u32 replica_set_majority(const struct replica_set *s, bool near)
{
    u32 old = s->mute_old && !near, new = s->mute_new && !near;

    for (u32 i = 0; i < s->count; i++) {
        const struct set_member *m = replica_set_at(s, i);
        if (near && !m->is_near) continue;
        old += m->in_old;
        new += m->in_new;
    }
    return (old > new ? old : new) / 2 + 1;
}

/* ---- routes ---- */

struct gateway *replica_set_route(const struct replica_set *s, node_id node)
{
    const struct set_member *m = replica_set_find(s, node);

    return m ? m->gateway : NULL;
}

struct gateway *replica_set_route_to(struct engine *e, node_id node)
{
    return replica_set_route(set_of(e), node);
}

bool replica_set_is_in_reach(const struct replica_set *s, const struct set_member *m)
{
    const struct gateway *f = s->front;

    if (!is_remote(s, m)) return f->partition->part != NULL;
    return peers_is_connected(f->peers, m->node) && peers_silence(f->peers, m->node) < SILENCE_MAX;
}

/* The member's node should have been heard by now, with a probability of 90%. */
static bool is_late(const struct replica_set *s, const struct set_member *m)
{
    return peers_phi(s->front->peers, m->node) > 1;
}

static bool is_better(const struct replica_set *s, const struct set_member *m,
                      const struct set_member *best)
{
    if (m->is_near != best->is_near) return m->is_near;
    return is_late(s, best) && !is_late(s, m);
}

bool replica_set_has_slow_disk(const struct replica_set *s, const struct set_member *m)
{
    const struct gateway *f = s->front;

    if (!is_remote(s, m)) return f->self->disk_stalls;
    return peers_marks(f->peers, m->node) & STATUS_DISK_SLOW;
}

/* From best to worst. */
enum member_disk { MEMBER_DISK_HEALTHY, MEMBER_DISK_SLOW, MEMBER_DISK_FULL };

static enum member_disk disk_of(const struct replica_set *s, const struct set_member *m)
{
    if (self_knows_full(s->front->self, m->node)) return MEMBER_DISK_FULL;
    return replica_set_has_slow_disk(s, m) ? MEMBER_DISK_SLOW : MEMBER_DISK_HEALTHY;
}

static bool is_usable(const struct replica_set *s, const struct set_member *m,
                      enum member_disk worst)
{
    if (worst != MEMBER_DISK_FULL && disk_of(s, m) > worst) return false;
    return m->in_new && !m->lacks && replica_set_is_in_reach(s, m);
}

/* The local replica, else one in this datacentre, else any in reach. Among equals, the search takes
 * the first from the position `*start`, and moves that position to it. */
static struct set_member *find_nearest(const struct replica_set *s, enum member_disk worst,
                                       u32 *start)
{
    struct set_member *best = NULL;
    u32 best_at = 0;
    struct set_member *own = replica_set_find(s, s->front->self->config.self);

    if (own && is_usable(s, own, worst)) return own;
    for (u32 i = 0; i < s->count; i++) {
        u32 at = (i + *start) % s->count;
        struct set_member *m = replica_set_at(s, at);
        if (!is_usable(s, m, worst) || (best && !is_better(s, m, best))) continue;
        best = m;
        best_at = at;
    }
    if (best) *start = best_at + MUTANT(pipeline_spread_over_replicas);
    return best;
}

/* The choice stays until another is better: a write supersedes only what its replica has seen, and
 * pipelined requests overlap only at one replica. */
struct set_member *replica_set_nearest(struct replica_set *s)
{
    return find_nearest(s, MEMBER_DISK_FULL, &s->nearest);
}

struct set_member *replica_set_nearest_healthy(struct replica_set *s, u32 quorum)
{
    struct set_member *nearest = replica_set_nearest(s);
    enum member_disk disk = nearest ? disk_of(s, nearest) : MEMBER_DISK_HEALTHY;

    if (disk == MEMBER_DISK_FULL && replica_set_lacks_space(s, quorum)) return nearest;
    for (enum member_disk worst = MEMBER_DISK_HEALTHY; worst < disk; worst++) {
        u32 start = s->nearest; /* a copy, because sessions stay at the nearest replica */
        struct set_member *better = find_nearest(s, worst, &start);
        if (better) return better;
    }
    return nearest;
}

struct gateway *replica_set_nearest_route(struct engine *e)
{
    const struct set_member *m = replica_set_nearest(set_of(e));

    return m ? m->gateway : NULL;
}

struct rcbuf *replica_set_entry(const str *argv, u32 argc)
{
    struct buf body = {0};

    entry_encode_command(0, argv, argc, &body);
    struct rcbuf *entry = entry_make(
        &(struct entry){.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = buf_str(&body)});
    buf_done(&body);
    return entry;
}

/* ---- the gateways of all members ---- */

void replica_set_turn(struct replica_set *s, nanos now)
{
    for (u32 i = 0; i < s->count; i++) gateway_turn(replica_set_at(s, i)->gateway, now);
}

nanos replica_set_deadline(const struct replica_set *s)
{
    nanos at = NANOS_NEVER;

    for (u32 i = 0; i < s->count; i++)
        at = u64_min(at, gateway_deadline(replica_set_at(s, i)->gateway));
    return at;
}

bool replica_set_is_idle(const struct replica_set *s)
{
    for (u32 i = 0; i < s->count; i++)
        if (!gateway_is_idle(replica_set_at(s, i)->gateway)) return false;
    return true;
}

bool replica_set_fail_requests(struct replica_set *s)
{
    bool is_over = true;

    for (u32 i = 0; i < s->count; i++) gateway_fail_all(replica_set_at(s, i)->gateway);
    for (u32 i = 0; i < s->count; i++)
        is_over &= list_is_empty(&replica_set_at(s, i)->gateway->waiting);
    return is_over;
}

void replica_set_on_peer_lost(struct engine *e, node_id peer)
{
    struct replica_set *s = set_of(e);

    for (u32 i = 0; i < s->count; i++) {
        struct set_member *m = replica_set_at(s, i);
        gateway_on_peer_lost(m->gateway, peer);
        if (m->node == peer) doubt(s, m);
    }
}

bool replica_set_spares_own_disk(const struct replica_set *s, u32 quorum)
{
    u32 healthy = 0;

    if (LIKELY(!s->front->self->disk_stalls)) return false;
    for (u32 i = 0; i < s->count; i++) {
        const struct set_member *m = replica_set_at(s, i);
        healthy += m->in_old && !m->lacks && replica_set_is_in_reach(s, m) &&
                   disk_of(s, m) == MEMBER_DISK_HEALTHY;
    }
    return healthy >= quorum;
}

bool replica_set_lacks_space(const struct replica_set *s, u32 quorum)
{
    u32 in_reach = 0, full = 0;

    if (s->front->partition->is_over_quota) return true;
    if (LIKELY(!s->front->self->full_nodes.count)) return false;
    for (u32 i = 0; i < s->count; i++) {
        const struct set_member *m = replica_set_at(s, i);
        if (!m->in_old || !replica_set_is_in_reach(s, m)) continue;
        in_reach++;
        full += self_knows_full(s->front->self, m->node);
    }
    return in_reach >= quorum && in_reach - full < quorum;
}
