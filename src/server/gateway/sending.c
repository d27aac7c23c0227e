/* Requests on their way: to the leader, or to a replica that may answer in its place. Those not yet handed to either wait
 * in one list, in the order of submission. */
#include "server/gateway/gateway_internal.h"

#define WAIT_SLICE NANOS_SEC

static nanos deadline_at_leader(struct gateway *g, const struct gateway_request *r)
{
    bool is_long = r->kind == GATEWAY_WAIT || gateway_is_standing(r);
    return is_long ? u64_min(r->deadline, g->now + WAIT_SLICE) : r->deadline;
}

/* Asked of a replica as of the leader, it is the leader's to answer, or nobody's. */
static struct level level_sent(const struct gateway_request *r)
{
    if (r->at && r->spreads)
        return (struct level){.kind = MUTANT(hot_read_is_local) ? LEVEL_LOCAL : LEVEL_FOLLOWER};
    return r->at || level_is_leaders(r->level) || MUTANT(fallback_served_near)
               ? r->level
               : (struct level){.kind = LEVEL_LEASE};
}

/* What a write says of waiting is no matter once it may have run. */
static u64 index_sent(const struct gateway_request *r)
{
    return gateway_is_write(r) && r->in_log_maybe ? 0 : r->index;
}

/* Between nodes the session of who keeps copies stands where a request of its kind has nothing else. */
static void name_session(const struct gateway_request *r, struct forward *fw)
{
    if (gateway_is_write(r))
        fw->floor = r->session;
    else if (r->session)
        fw->index = r->session;
}

/* part_request.replicas or part_request.connection, by the kind of the request. */
static u32 replicas_or_connection(const struct gateway_request *r, bool names_connection)
{
    if (r->kind > GATEWAY_VERSIONS) return r->replicas;
    return !names_connection ? 0 : r->order ? r->order->connection : r->replicas;
}

static bool is_traced(const struct gateway_request *r)
{
    return UNLIKELY(trace_is_set(&r->trace)) && r->kind <= GATEWAY_VERSIONS;
}

static bool send_to_peer(struct gateway *g, struct gateway_request *r, node_id to)
{
    nanos deadline = deadline_at_leader(g, r);
    u32 level = peers_level(g->peers, to);
    struct frame f = {.type = FRAME_FORWARD,
                      .part = g->partition->id,
                      .req = r->number,
                      .deadline_ms = (u32)((deadline - u64_min(deadline, g->now)) / NANOS_MS)};
    struct forward fw = {.kind = (u8)r->kind,
                         .wants_cost = r->wants_cost,
                         .level = level_to_u64(level_sent(r)),
                         .floor = r->floor,
                         .after = gateway_order_after(g, r),
                         .index = index_sent(r),
                         .replicas = replicas_or_connection(r, level >= 4),
                         .entry = r->entry ? rcbuf_str(r->entry) : str_from("", 0)};
    name_session(r, &fw);
    if (is_traced(r) && level >= 3) fw.trace = &r->trace;
    struct buf *out = peers_begin(g->peers, to, &f, false);

    if (!out) return false;
    forward_encode(&fw, out);
    peers_end(g->peers);
    g->stats.forwarded++;
    return true;
}

static void send_to_self(struct gateway *g, struct gateway_request *r)
{
    struct part_request req = {.kind = (enum part_kind)r->kind,
                               .from = {g->self->config.self, g->boot, r->number},
                               .entry = r->entry ? rcbuf_ref(r->entry) : NULL,
                               .after = gateway_order_after(g, r),
                               .deadline = deadline_at_leader(g, r),
                               .index = index_sent(r),
                               .replicas = replicas_or_connection(r, true),
                               .level = level_sent(r),
                               .floor = r->floor,
                               .tracks = r->session,
                               .wants_cost = r->wants_cost};
    if (is_traced(r)) {
        req.wants_cost = true;
        parts_trace(g->partition, &(struct part_trace){req.from, r->trace, gateway_is_write(r)});
    }
    parts_submit(g->partition, &req);
}

/* How long ago it was first sent to who may have done it, by one clock. A leader of level 1 takes that for a time that is yet
 * to come, so never for too long ago; if the request was sent before, it needs ours. */
static u64 first_of(const struct gateway *g, const struct gateway_request *r)
{
    u64 age_us = r->in_log_maybe ? (g->now - r->maybe_since) / 1000 + 1 : 0; /* 0: nobody has it */
    bool is_old = g->target != g->self->config.self && peers_level(g->peers, g->target) < 2;

    return is_old && age_us ? hlc_from_us(env_wall_us(g->env) - age_us)
                            : entry_first_of_age(age_us);
}

/* A leader that has just started may not know the cluster's level yet. */
static void raise_apply_rules(const struct gateway *g, struct rcbuf *entry)
{
    const struct core *map = map_newest(g->map);
    const struct core_cluster *cluster = map ? core_cluster(map) : NULL;

    if (cluster) entry_raise_apply_ver(entry->data, entry_apply_ver_at(cluster->version));
}

/* What changes between two sends of a write. The entry may sit in a log with a leader's stamp by
 * now, so a retry is a fresh copy. */
static void refresh(struct gateway *g, struct gateway_request *r)
{
    if (r->entry->refs > 1) {
        struct rcbuf *copy = rcbuf_from(rcbuf_str(r->entry));
        rcbuf_unref(r->entry);
        r->entry = copy;
    }
    if (r->owned_session)
        entry_set_session(r->entry->data, &g->session, r->number, 0, g->base,
                          gateway_order_pending(g, r));
    else
        gateway_order_name_call(g, r);
    entry_set_first(r->entry->data, first_of(g, r));
    raise_apply_rules(g, r->entry);
    if (!r->in_log_maybe) r->maybe_since = g->now;
}

/* Send it to that node. false: the way to it is full or gone. */
static bool hand_over(struct gateway *g, struct gateway_request *r, node_id to, struct list *list)
{
    bool here = to == g->self->config.self;

    r->session = r->keeps ? kept_session(g) : 0;
    if (!here && !send_to_peer(g, r, to)) return false;
    r->state = REQUEST_SENT;
    r->sent = true;
    r->sent_at = g->now;
    gateway_order_leave(r);
    list_remove(&r->link);
    list_push(list, &r->link);
    if (here) send_to_self(g, r);
    return true;
}

/* Hand a request to the leader. false: keep the rest waiting. */
static bool offer(struct gateway *g, struct gateway_request *r)
{
    if (gateway_is_write(r)) refresh(g, r);
    r->floor = 0; /* the leader has it all */
    return hand_over(g, r, g->target, gateway_is_standing(r) ? &g->blocked : &g->sent);
}

/* Ask a replica. false: none is in reach, the leader has to do. */
static bool offer_near(struct gateway *g, struct gateway_request *r)
{
    node_id at = gateway_may_go_near(g, r) ? nearby_replica(g) : 0;

    if (!at) return false;
    r->at = at;
    if (level_has_memory(r->level) && r->order) r->floor = r->order->seen_hlc;
    if (r->order)
        r->order->near_here = at == g->self->config.self &&
                              (r->order->near_here || !r->order->near);
    bool is_remote = at != g->self->config.self, sent = hand_over(g, r, at, &g->near);
    if (sent && is_remote) near_begin(g, r);
    if (sent)
        g->stats.near++;
    else
        r->at = 0;
    return sent;
}

/* Back among the waiting, which are kept in the order of submission. What comes back is older than
 * most, and comes in order: look behind the last one that came. */
void gateway_wait_again(struct gateway *g, struct gateway_request *r)
{
    struct list *at = g->waiting.next;

    if (g->returned && g->returned->state == REQUEST_WAITING && g->returned->serial < r->serial)
        at = g->returned->link.next;
    while (at != &g->waiting && CONTAINER_OF(at, struct gateway_request, link)->serial < r->serial)
        at = at->next;
    list_remove(&r->link);
    list_insert_before(at, &r->link);
    if (r->at && r->spreads) hot_reads_on_return(g, r);
    if (r->counted && r->order) r->order->near_failed = true;
    if (r->at) near_end(g, r, NEAR_FAILED);
    if (r->at)
        r->sent =
            false; /* to the leader it is a new one; the connection's later writes were held back */
    gateway_order_return(r);
    r->state = REQUEST_WAITING;
    g->returned = r;
    g->stats.retried++;
}

void gateway_take_back(struct gateway *g)
{
    LIST_EACH_SAFE(l, &g->sent)
    {
        struct gateway_request *r = CONTAINER_OF(l, struct gateway_request, link);
        if (gateway_is_write(r)) r->in_log_maybe = true;
        gateway_wait_again(g, r);
    }
    if (!MUTANT(waits_stay_with_the_old_leader)) gateway_take_back_blocked(g, NANOS_NEVER);
}

/* Those whom the replica does not answer: the leader is to. */
void gateway_take_back_near(struct gateway *g, node_id peer, nanos sent_before)
{
    LIST_EACH_SAFE(l, &g->near)
    {
        struct gateway_request *r = CONTAINER_OF(l, struct gateway_request, link);
        if ((peer && r->at != peer) || r->sent_at > sent_before) continue;
        bool leads_here = r->at == g->target && r->at == g->self->config.self;
        if (leads_here && sent_before != NANOS_NEVER) continue; /* a long read would run twice */
        r->silent_replica = r->at;
        r->to_leader = true;
        gateway_wait_again(g, r);
    }
}

void gateway_on_peer_lost(struct gateway *g, node_id peer)
{
    /* A node has a gateway for each partition of the cluster. An idle one chooses its target again
     * with its next request. */
    if (g->engine || !gateway_is_idle(g) || gateway_deadline(g) != NANOS_NEVER)
        parts_touch(g->parts, g->partition);
    if (g->engine) {
        g->engine->ops->on_peer_lost(g->engine, peer);
        return;
    }
    if (peer != g->self->config.self) gateway_take_back_near(g, peer, NANOS_NEVER);
    if (peer == g->target && peer != g->self->config.self) gateway_take_back(g);
}

/* Connected peers in turn, another one after each refusal. The request goes with the question, so
 * a peer that residency=strict excludes is never asked. */
static node_id any_peer(struct gateway *g)
{
    const struct node_config *c = &g->self->config;

    for (u32 i = 0; i < c->member_count; i++) {
        node_id id = c->members[(g->probe + i) % c->member_count].id;
        if (id != c->self && peers_is_connected(g->peers, id) && !gateway_excludes(g, id, STR("")))
            return id;
    }
    return 0;
}

void gateway_choose_target(struct gateway *g)
{
    node_id self = g->self->config.self, leader = partition_leader(g->partition);
    node_id target = g->only ? g->only : leader;

    if (target && target != self && !peers_is_connected(g->peers, target)) target = 0;
    if (target == self && !g->partition->part)
        target = 0; /* the map says so: it was here, or will be */
    if (!target && !g->partition->part && !g->only)
        target = any_peer(g); /* whoever it is knows more */
    if (target == g->target) return;
    gateway_take_back(
        g); /* whoever had them may be gone; a second run is prevented by their numbers */
    g->target = target;
}

static void refuse_unnumbered(struct gateway *g, struct gateway_request *r)
{
    gateway_refuse_at_limit(g, r,
                            gateway_is_write(r) ? LIMIT_GATEWAY_WRITES : LIMIT_GATEWAY_OTHERS);
}

static bool refuse_at_once(struct gateway *g, struct gateway_request *r)
{
    bool has_number = r->number != 0;
    bool has_old_guard = UNLIKELY(r->is_of_restore) && gateway_used_stale_map(g, r);

    if (has_number && !has_old_guard && !gateway_order_is_broken(r) && !gateway_is_late(g, r))
        return false;
    if (has_number)
        gateway_time_out(g, r, true);
    else
        refuse_unnumbered(g, r);
    return true;
}

/* True: it has left. If that is to this node it may be answered by now, and gone. */
static bool offer_one(struct gateway *g, struct gateway_request *r, bool *way_open)
{
    bool is_due = !r->sent || g->now >= g->retry_at || gateway_is_standing(r);

    if (UNLIKELY(r->spreads)) r->spreads = hot_reads_may_spread(g, r);
    if (!is_due || gateway_must_hold(g, r)) return false;
    if (offer_near(g, r)) return true;
    if (!*way_open || !g->target || !gateway_may_block(g, r)) return false;
    *way_open = offer(g, r);
    return *way_open;
}

void gateway_offer_waiting(struct gateway *g)
{
    struct list batch;
    bool way_open = true;

    g->pass++;
    list_init(&batch);
    list_splice(&batch, &g->waiting);
    for (struct list *l; (l = list_first(&batch));) {
        struct gateway_request *r = CONTAINER_OF(l, struct gateway_request, link);
        list_remove(l);
        list_push(&g->waiting, l);
        if (refuse_at_once(g, r)) continue; /* it may be gone */
        if (offer_one(g, r, &way_open) && g->returned != r) continue;
        if (r->state == REQUEST_WAITING && r->order) r->order->waits_in = g->pass;
    }
}
