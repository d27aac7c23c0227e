#include "server/peers/gossip.h"

#include "server/peers/packet.h"
#include "server/peers/peers_internal.h"
#include "server/self/address.h"
#include "server/self/guard.h"

#define EVERY        (500 * NANOS_MS)
#define PATIENCE     (200 * NANOS_MS) /* for an answer, before others are asked */
#define TIME_TO_COME (5 * NANOS_SEC)  /* after a start nobody is suspected who was not met yet */
#define COME_MAX     (256 * KIB)      /* bytes of packets that wait */

struct gossip {
    struct self *self;
    struct peers *peers;
    struct datagrams datagrams;
    struct swim swim;
    struct swim_actions out;
    struct swim_message heard;
    bool is_on, has_told; /* told: once, that packets are lost */
};

const char *gossip_state_name(enum swim_state s)
{
    static const char *const names[] = {"unheard", "alive", "suspect", "dead", "left"};
    return names[s];
}

/* ---- out ---- */

/* One that the receiver knows, too. NULL: it has none, as far as this node knows. */
static const struct secret *secret_for(struct gossip *g, node_id to)
{
    const struct secrets *s = &g->self->secrets;

    if (s->agreed.generation && !peers_has_secret(g->peers, to)) return &s->agreed;
    return s->newest.generation && peers_has_secret(g->peers, to) ? &s->newest : NULL;
}

/* Packets of another timeline fail authentication, as those of another cluster do. */
static const u8 *packet_scope(const struct gossip *g, u8 out[16])
{
    mem_copy(out, g->self->config.cluster_id, 16);
    put_u32(out, get_u32(out) ^ g->self->identity.timeline.id);
    return out;
}

static void send_packet(struct gossip *g, const struct peer *q, str body)
{
    const struct packet p = {
        .from = g->self->config.self, .to = q->id, .clock = g->self->events.clock, .body = body};
    struct buf packet = {0};

    if (!q->address[0] || !g->datagrams.impl) return;
    packet_seal(&p, packet_scope(g, (u8[16]){0}), secret_for(g, q->id), &packet);
    g->self->env->ops->datagram_send(g->self->env, &g->datagrams, q->address, q->port,
                                     buf_str(&packet));
    buf_done(&packet);
}

static void send(struct gossip *g, const struct swim_message *m)
{
    const struct peer *q = peer_find(g->peers, m->to);
    struct frame f = {.type = FRAME_GOSSIP, .may_overtake = true};
    struct buf body = {0};

    if (!q) return;
    swim_encode(m, &body);
    if (m->way == SWIM_DATAGRAM) {
        send_packet(g, q, buf_str(&body));
    } else if (level_is_common(g->peers, q)) {
        struct buf *out = peers_begin(g->peers, m->to, &f, true);
        if (out) {
            buf_append_str(out, buf_str(&body));
            peers_end(g->peers);
        }
    }
    buf_done(&body);
}

static void tell(struct gossip *g, const struct swim_change *c)
{
    bool is_bad = c->to == SWIM_DEAD;

    if (c->from == SWIM_UNHEARD && c->to == SWIM_ALIVE) return;
    self_event(g->self, is_bad ? LOG_WARN : LOG_INFO, "member is %s node=%u was=%s by=%u",
               gossip_state_name(c->to), c->node, gossip_state_name(c->from), c->by);
}

static void step(struct gossip *g, struct swim_event ev)
{
    ev.now = env_mono(g->self->env);
    swim_step(&g->swim, &ev, &g->out);
    for (u32 i = 0; i < g->out.send_count; i++) send(g, &g->out.send[i]);
    for (u32 i = 0; i < g->out.change_count; i++) tell(g, &g->out.changes[i]);
}

/* ---- in ---- */

static void hear(struct gossip *g, node_id from, node_id to, enum swim_way way)
{
    g->heard.from = from;
    g->heard.to = to;
    g->heard.way = way;
    step(g, (struct swim_event){.kind = SWIM_RECEIVED, .message = &g->heard});
}

/* Where nodes have no secret, only this machine's may speak, as at the other doors. */
static bool is_let_in(const struct gossip *g, const struct packet *p, str from)
{
    char name[128];

    if (p->is_proven) return true;
    if (self_wants_proofs(g->self) || from.len >= sizeof name) return false;
    mem_copy(name, from.at, from.len);
    name[from.len] = 0;
    return g->self->serves_others || guard_is_near(g->self, name);
}

void gossip_on_event(struct gossip *g)
{
    size_t at = 0;
    str from, bytes;

    while (env_datagram_next(&g->datagrams, &at, &from, &bytes)) {
        struct packet p;
        if (!packet_open(bytes, packet_scope(g, (u8[16]){0}), &g->self->secrets, &p)) continue;
        if (!is_let_in(g, &p, from) || swim_decode(p.body, &g->heard)) continue;
        events_hear(&g->self->events, p.clock);
        hear(g, p.from, p.to, SWIM_DATAGRAM);
    }
    buf_clear(&g->datagrams.in);
}

err gossip_on_frame(struct gossip *g, node_id from, str body)
{
    if (!g->is_on) return OK;
    if (swim_decode(body, &g->heard)) return ERR_MALFORMED;
    hear(g, from, g->self->config.self, SWIM_STREAM);
    return OK;
}

/* ---- who takes part, and where each is ---- */

/* What a link was dialled to, as a number: no name is looked up for a packet. */
static void learn_address(struct gossip *g, struct peer *q)
{
    char name[128];
    u16 port;

    env_peer_name(g->self->env, &q->links[0].stream, name, sizeof name);
    if (!address_parse(str_of(name), q->address, &port)) q->address[0] = 0;
    q->port = q->links[0].address.peer_port;
}

static void look_at_members(struct gossip *g)
{
    node_id members[NODE_MEMBERS_MAX], met[NODE_MEMBERS_MAX];
    u32 count = 0, met_count = 0;

    for (u32 i = 0; i < g->peers->count && count < NODE_MEMBERS_MAX; i++) {
        struct peer *q = g->peers->peer[i];
        bool is_up = q->links[0].state == LINK_UP;
        if (q->gone || (q->boot && !level_is_common(g->peers, q))) continue;
        if (!q->boot && g->self->now < g->peers->started_at + TIME_TO_COME) continue;
        members[count++] = q->id;
        if (is_up && !q->was_up) met[met_count++] = q->id;
        if (is_up && !q->was_up) learn_address(g, q);
        q->was_up = is_up;
    }
    step(g, (struct swim_event){.kind = SWIM_MEMBERS, .members = members, .member_count = count});
    for (u32 i = 0; i < met_count; i++)
        step(g, (struct swim_event){.kind = SWIM_MET, .peer = met[i]});
}

u32 gossip_blocked(const struct gossip *g)
{
    u32 count = 0;
    for (u32 i = 0; i < g->swim.count; i++) count += swim_is_blocked(&g->swim.members[i]);
    return count;
}

static void tell_blocked(struct gossip *g)
{
    for (u32 i = 0; i < g->swim.count && !g->has_told; i++) {
        const struct swim_member *m = &g->swim.members[i];
        if (!swim_is_blocked(m)) continue;
        g->has_told = true;
        env_log(g->self->env, LOG_INFO,
                "UDP packets to or from another node are lost: gossip falls back to the TCP peer "
                "connections node=%u port=%u",
                m->news.node, g->self->config.peer_port);
    }
}

void gossip_say(struct gossip *g, u16 load, u64 map_epoch)
{
    if (!g->is_on) return;
    look_at_members(g);
    step(g, (struct swim_event){.kind = SWIM_SAY, .load = load, .map_epoch = map_epoch});
    tell_blocked(g);
}

/* ---- its life ---- */

static void open_port(struct gossip *g)
{
    const struct node_config *c = &g->self->config;
    struct env *env = g->self->env;

    if (!env->ops->datagrams_open) return;
    err e = env->ops->datagrams_open(env, c->host, c->peer_port, &g->datagrams);
    if (e)
        env_log(env, LOG_INFO,
                "UDP is unavailable: gossip falls back to the TCP peer connections port=%u "
                "reason=\"%s\"",
                c->peer_port, err_text(e));
}

struct gossip *gossip_new(struct self *self, struct peers *peers, u32 kind)
{
    struct gossip *g = mem_zalloc(sizeof *g);

    g->self = self;
    g->peers = peers;
    g->is_on = node_level_max(&self->config) >= 2;
    g->datagrams = (struct datagrams){.owner = g, .kind = kind};
    buf_init(&g->datagrams.in, COME_MAX);
    swim_init(&g->swim, &(struct swim_options){.self = self->config.self,
                                               .boot = self->identity.boot,
                                               .every = EVERY,
                                               .patience = PATIENCE,
                                               .seed = env_random(self->env),
                                               .has_stream = true});
    if (g->is_on) open_port(g);
    return g;
}

void gossip_free(struct gossip *g)
{
    if (!g) return;
    if (g->datagrams.impl) g->self->env->ops->datagrams_close(g->self->env, &g->datagrams);
    buf_done(&g->datagrams.in);
    mem_free(g);
}

void gossip_turn(struct gossip *g)
{
    if (g->self->now >= gossip_deadline(g)) step(g, (struct swim_event){.kind = SWIM_TICK});
}

nanos gossip_deadline(const struct gossip *g) { return g->is_on ? g->swim.due_at : NANOS_NEVER; }

void gossip_leave(struct gossip *g)
{
    if (g->is_on) step(g, (struct swim_event){.kind = SWIM_LEAVE});
}

/* ---- what is known ---- */

void gossip_view(const struct gossip *g, node_id node, struct gossip_view *out)
{
    const struct swim_member *m = swim_member(&g->swim, node);
    nanos silence = peers_silence(g->peers, node);

    *out = (struct gossip_view){.phi = peers_phi(g->peers, node)};
    if (node == g->self->config.self) {
        const struct swim_news *me = &g->swim.self;
        out->state = me->state;
        out->load = me->facts.load;
        out->map_epoch = me->facts.map_epoch;
    } else if (m && m->news.state != SWIM_UNHEARD) {
        out->state = m->news.state;
        out->since = m->since;
        out->load = m->news.facts.load;
        out->map_epoch = m->news.facts.map_epoch;
        out->is_blocked = swim_is_blocked(m);
    } else if (silence != NANOS_NEVER) {
        out->state = SWIM_ALIVE; /* its program does not gossip, or it has just come */
    }
}

const struct swim_stats *gossip_stats(const struct gossip *g) { return &g->swim.stats; }
