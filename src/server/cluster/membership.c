/* The nodes of the cluster: its founding by members that were named at the start, strangers who
 * ask to join, nodes that are ready, and disks that were replaced. */
#include "server/cluster/cluster_internal.h"
#include "server/self/address.h"
#include "server/self/long_hosts.h"

#include <stdio.h>

#define LOOK_EVERY  (200 * NANOS_MS)
#define FOUND_EVERY (20 * NANOS_MS) /* clients wait for the founding */
#define ASK_TIME    (4 * NANOS_SEC) /* a joiner waits a little longer */

/* The spec borrows the texts. */
static struct core_node_spec spec_of(const struct doors *d, const u8 incarnation[16], u32 level_min,
                                     u32 level_max)
{
    struct core_node_spec s = {.peer = str_of(d->peer),
                               .listeners = doors_listeners(d, level_max),
                               .version_min = level_min,
                               .version_max = level_max};
    mem_copy(s.incarnation.bytes, incarnation, 16);
    return s;
}

static struct core_node_spec own_spec(struct cluster *c, const struct node_member *m,
                                      struct doors *d)
{
    doors_of(&c->self->config, m, d);
    return spec_of(d, c->self->identity.incarnation, QUORATE_LEVEL_MIN,
                   node_level_max(&c->self->config));
}

/* As far as its HELLO tells. */
static struct core_node_spec met_spec(const struct node_member *m, const struct hello *h,
                                      struct doors *d)
{
    *d = (struct doors){0};
    address_print(d->peer, sizeof d->peer, m->host, m->peer_port);
    address_print(d->listener[LISTENER_REDIS], DOOR_TEXT_MAX, m->host, h->redis_port);
    address_print(d->listener[LISTENER_ADMIN], DOOR_TEXT_MAX, m->host, h->admin_port);
    struct core_node_spec s = spec_of(d, h->incarnation, h->version_min, h->version_max);
    struct listeners advertised;
    if (hello_listeners(h, &advertised)) s.listeners = advertised;
    return s;
}

static const struct peer_view *peer_of(const struct peer_view *peers, u32 count, node_id id)
{
    for (u32 i = 0; i < count; i++)
        if (peers[i].id == id) return &peers[i];
    return NULL;
}

/* ---- founding ---- */

/* Every member named at the start, in order; false: somebody was not met yet. */
static bool name_founders(struct cluster *c, struct core_command *cmd, struct doors *texts)
{
    const struct node_config *config = &c->self->config;
    struct peer_view peers[NODE_MEMBERS_MAX];
    u32 count = peers_view(c->peers, peers, NODE_MEMBERS_MAX);

    for (u32 i = 0; i < config->member_count; i++) {
        const struct node_member *m = &config->members[i];
        const struct peer_view *p = peer_of(peers, count, m->id);
        u32 at = m->id - 1;
        if (m->id == config->self) {
            cmd->nodes[at] = own_spec(c, m, &texts[at]);
            cmd->nodes[at].rack = str_of(config->rack);
            continue;
        }
        if (!p || !p->hello) return false;
        cmd->nodes[at] = met_spec(m, p->hello, &texts[at]);
    }
    cmd->node_count = config->member_count;
    return true;
}

static void found_cluster(struct cluster *c)
{
    const struct node_config *config = &c->self->config;
    struct core_command cmd = {.op = CORE_FOUND, .version = QUORATE_LEVEL_MAX};
    struct doors texts[CORE_VOTERS_MAX];
    struct core *own = map_core_here(c->map);

    if (!map_leads_core(c->map) || !own || core_cluster(own) || changes_is_busy(c, PART_CORE))
        return;
    if (!name_founders(c, &cmd, texts)) return;
    for (u32 i = 0; i < cmd.node_count; i++)
        cmd.version = (u32)u64_min(cmd.version, cmd.nodes[i].version_max);
    for (u32 i = 0; i < cmd.node_count; i++)
        cmd.nodes[i].listeners = listeners_at_level(&cmd.nodes[i].listeners, cmd.version);
    mem_copy(cmd.uuid.bytes, config->cluster_id, 16);
    cmd.part = PART_CORE; /* not encoded: one at a time */
    self_event(c->self, LOG_INFO, "founding the cluster with %u nodes", cmd.node_count);
    changes_propose(c, &cmd);
}

/* ---- joining ---- */

static void answer_join(struct joining *j, struct join_reply *r)
{
    u64 ticket = j->ticket;

    j->ticket = 0;
    peers_answer_join(j->cluster->peers, ticket, r);
}

static void on_joined(struct cluster_request *request, const struct core_reply *reply,
                      const struct outcome *failed)
{
    struct joining *j = CONTAINER_OF(request, struct joining, request);
    const struct core *map = map_newest(j->cluster->map);
    struct buf why = {0};
    if (failed) outcome_say(failed, &why);
    struct join_reply r = {.status = JOIN_NOT_NOW, .reason = buf_str(&why)};
    u32 count = 0;

    if (reply && reply->status != CORE_OK)
        r = (struct join_reply){.status = JOIN_REFUSED, .reason = reply->reason};
    if (reply && reply->status == CORE_OK && reply->result.len == 4) {
        struct reader in = reader_of(reply->result);
        r = (struct join_reply){.status = JOIN_DONE, .node = reader_u32(&in)};
        mem_copy(r.cluster_id, j->cluster->self->config.cluster_id, 16);
        const struct core_node *const *nodes = core_nodes(map, &count);
        for (u32 i = 0; i < count && r.member_count + 1 < JOIN_MEMBERS_MAX; i++)
            if (nodes[i]->state != CORE_REMOVED && nodes[i]->id != r.node)
                r.members[r.member_count++] = (struct join_member){
                    .node = nodes[i]->id, .peer = core_str(&nodes[i]->peer)};
        r.members[r.member_count++] = (struct join_member){.node = r.node, .peer = str_of(j->peer)};
    }
    answer_join(j, &r);
    buf_done(&why);
}

void membership_on_join(struct cluster *c, u64 ticket, str body)
{
    struct join_request q;
    struct joining *j = NULL;
    struct join_reply later = {.status = JOIN_NOT_NOW,
                               .reason = STR("the cluster is not founded yet")};

    for (u32 i = 0; i < JOINS_MAX && !j; i++)
        if (!c->membership.joins[i].ticket) j = &c->membership.joins[i];
    err e = join_request_decode(body, &q);
    if (e || !j || !map_is_founded(c->map) || q.peer.len >= sizeof j->peer) {
        if (e)
            later = (struct join_reply){.status = JOIN_REFUSED,
                                        .reason = STR("the join request is malformed")};
        if (!e && map_is_founded(c->map)) later.reason = STR("too many nodes are joining at once");
        peers_answer_join(c->peers, ticket, &later);
        return;
    }
    if (!addresses_fit_level(c, q.peer, &q.listeners)) {
        peers_answer_join(
            c->peers, ticket,
            &(struct join_reply){.status = JOIN_REFUSED, .reason = STR(LONG_HOST_TEXT)});
        return;
    }
    struct core_command cmd = {.op = CORE_NODE_JOIN,
                               .node_count = 1,
                               .nodes = {{.peer = q.peer,
                                          .listeners = q.listeners,
                                          .rack = q.rack,
                                          .version_min = q.version_min,
                                          .version_max = q.version_max}}};
    mem_copy(cmd.nodes[0].incarnation.bytes, q.incarnation, 16);
    mem_copy(j->peer, q.peer.at, q.peer.len);
    j->peer[q.peer.len] = 0;
    j->ticket = ticket;
    j->request.done = on_joined;
    cluster_ask(c, &j->request, &cmd, c->now + ASK_TIME);
}

/* ---- the nodes, as the leader of the core sees them ---- */

/* tells: the node sends its addresses by itself (addresses.c). */
static void update_node(struct cluster *c, const struct core_node *n,
                        const struct core_node_spec *s, bool tells)
{
    struct core_command cmd = {
        .op = CORE_NODE_UPDATE, .node = n->id, .node_count = 1, .nodes = {*s}};

    if (!mem_equal(n->incarnation.bytes, s->incarnation.bytes, 16)) {
        cmd.mask |= CORE_UPDATE_INCARNATION;
        env_log(c->env, LOG_WARN, "node %u has a new disk", n->id);
    }
    if (n->state == CORE_JOINING) cmd.mask |= CORE_UPDATE_READY;
    if (!tells && !addresses_match(n, s->peer, &s->listeners) &&
        addresses_fit_level(c, s->peer, &s->listeners))
        cmd.mask |= CORE_UPDATE_ADDRESSES;
    if (n->version_min != s->version_min || n->version_max != s->version_max)
        cmd.mask |= CORE_UPDATE_VERSIONS;
    if (cmd.mask && changes_has_room(c)) changes_propose(c, &cmd);
}

static void update_nodes(struct cluster *c)
{
    const struct node_config *config = &c->self->config;
    struct peer_view peers[NODE_MEMBERS_MAX];
    struct doors text;
    u32 count, met = peers_view(c->peers, peers, NODE_MEMBERS_MAX);
    const struct core_node *const *nodes = core_nodes(map_newest(c->map), &count);

    for (u32 i = 0; i < count; i++) {
        struct node_member m = {0};
        const struct peer_view *p = peer_of(peers, met, nodes[i]->id);
        if (nodes[i]->state == CORE_REMOVED ||
            !address_parse(core_str(&nodes[i]->peer), m.host, &m.peer_port))
            continue;
        m.id = nodes[i]->id;
        identity_use_named(config, &m, 1);
        struct core_node_spec s;
        if (nodes[i]->id == config->self)
            s = own_spec(c, &m, &text);
        else if (p && p->alive && p->hello)
            s = met_spec(&m, p->hello, &text);
        else
            continue;
        s.listeners = listeners_at_level(&s.listeners, core_cluster(map_newest(c->map))->version);
        update_node(c, nodes[i], &s, nodes[i]->id != config->self && s.version_max >= 2);
    }
}

void membership_turn(struct cluster *c)
{
    if (c->now < c->membership.next_at) return;
    c->membership.next_at = c->now + (map_is_founded(c->map) ? LOOK_EVERY : FOUND_EVERY);
    if (!map_is_founded(c->map)) {
        found_cluster(c);
        forming_tell(c);
        return;
    }
    forming_note_past(c);
    forming_tell_strangers(c);
    addresses_turn(c);
    if (map_leads_core(c->map) && map_newest(c->map) == map_core_here(c->map) &&
        list_is_empty(&c->changes.busy))
        update_nodes(c);
}
