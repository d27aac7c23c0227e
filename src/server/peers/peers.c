/* See peers.h. The door: who is a member, and what is known of each. Its connections are in links.c
 * and inbound.c, the greeting in hello.c. */
#include "server/peers/peers_internal.h"

#include "base/hash.h"
#include "server/peers/timelines.h"
#include "server/self/address.h"

#include <stdio.h>

/* A snapshot's rows go whole. The longest is a marker: it has what transactions have prepared, 16 MiB of many or one request of any
 * length, and names the keys again. */
#define PREPARED_BYTES (40 * MIB)

const struct node_config *peers_config(const struct peers *p) { return &p->self->config; }

/* ---- members come and go ---- */

static void add_peer(struct peers *p, const struct node_member *m)
{
    struct peer *q = mem_zalloc(sizeof *q);

    q->id = m->id;
    q->member = *m;
    for (u8 ch = 0; ch < CHANNELS; ch++) link_init(&q->links[ch], q, ch);
    p->peer = mem_grow(p->peer, p->count, &p->cap, sizeof *p->peer);
    p->peer[p->count++] = q;
    p->by_id[q->id % ARRAY_LEN(p->by_id)] = q;
    scan_soon(p);
}

static void free_peer(struct peers *p, struct peer *q)
{
    struct peer **cached = &p->by_id[q->id % ARRAY_LEN(p->by_id)];

    if (*cached == q) *cached = NULL;
    for (u32 ch = 0; ch < CHANNELS; ch++) {
        list_remove(&q->links[ch].unflushed);
        buf_done(&q->links[ch].stream.in);
        buf_done(&q->links[ch].stream.out);
    }
    buf_done(&q->degraded.rows);
    mem_free(q);
}

static void close_links(struct peers *p, struct peer *q)
{
    for (u32 ch = 0; ch < CHANNELS; ch++) link_close(p, &q->links[ch]);
}

/* Those that are no member any more go with the last of their links. */
static void free_gone(struct peers *p)
{
    for (u32 i = 0; i < p->count; i++) {
        struct peer *q = p->peer[i];
        if (q->is_dialled) continue;
        if (!q->gone || q->links[0].state != LINK_DOWN || q->links[1].state != LINK_DOWN ||
            q->links[CHANNEL_CONTROL].state != LINK_DOWN)
            continue;
        p->removed_heard_at = u64_max(p->removed_heard_at, q->heard_at);
        p->peer[i--] = p->peer[--p->count];
        free_peer(p, q);
    }
}

static const struct node_member *member_find(const struct node_member *members, u32 count,
                                             node_id id)
{
    for (u32 i = 0; i < count; i++)
        if (members[i].id == id) return &members[i];
    return NULL;
}

void peers_set(struct peers *p, const struct node_member *members, u32 count)
{
    for (u32 i = 0; i < p->count; i++) {
        struct peer *q = p->peer[i];
        const struct node_member *m = member_find(members, count, q->id);
        if (q->gone) continue;
        if (!m) {
            q->gone = true;
            scan_soon(p);
            close_links(p, q);
            inbound_retire(p, q);
        } else if (!address_equal(m, &q->member)) {
            q->member = *m;
            q->candidate = (struct node_member){0};
            for (u32 ch = 0; ch < CHANNELS; ch++)
                if (!address_equal(m, &q->links[ch].address)) link_close(p, &q->links[ch]);
        }
    }
    for (u32 i = 0; i < count; i++)
        if (members[i].id != p->self->config.self && !peer_find(p, members[i].id))
            add_peer(p, &members[i]);
}

void peers_dial_removed(struct peers *p, const struct node_member *m)
{
    for (u32 i = 0; i < p->count; i++)
        if (p->peer[i]->id == m->id) return;
    add_peer(p, m);
    p->peer[p->count - 1]->gone = p->peer[p->count - 1]->is_dialled = true;
}

/* ---- start, turn, end ---- */

struct peers *peers_new(struct self *self, const struct peer_handlers *h)
{
    struct peers *p = mem_zalloc(sizeof *p);

    p->self = self;
    p->env = self->env;
    p->handlers = *h;
    p->started_at = self->now;
    p->frame_bytes_max = self->config.value_bytes_max * 4 + PREPARED_BYTES;
    list_init(&p->inbound);
    list_init(&p->unflushed);
    return p;
}

err peers_open(struct peers *p, char *problem, size_t problem_size)
{
    const struct node_config *c = &p->self->config;

    u64 chance = env_random(p->env);
    p->life = (u32)hash_mix(chance, p->self->identity.boot) | 1;
    prng_init(&p->prng, chance, 7);
    seal_keys_make(p->env, &p->seal);
    peers_set(p, c->members, c->member_count);
    p->listener = (struct listener){.owner = p, .kind = NODE_PEER_ACCEPTED, .is_for_nodes = true};
    err e = p->env->ops->listen(p->env, c->host, c->peer_port, &p->listener);
    if (e) {
        snprintf(problem, problem_size,
                 "cannot listen on %s:%u for peers: %s (another port: --peer-port)", c->host,
                 c->peer_port, err_text(e));
        return e;
    }
    p->listening = true;
    return OK;
}

void peers_free(struct peers *p)
{
    if (!p) return;
    if (p->listening) p->env->ops->unlisten(p->env, &p->listener);
    for (u32 i = 0; i < p->count; i++) free_peer(p, p->peer[i]);
    buf_done(&p->degraded.rows);
    mem_free(p->peer);
    LIST_EACH_SAFE(l, &p->inbound) inbound_free(p, CONTAINER_OF(l, struct inbound, link));
    mem_free(p);
}

void peers_on_event(struct peers *p, const struct env_event *ev)
{
    if (ev->kind != ENV_RECEIVED && ev->kind != ENV_DRAINED) scan_soon(p);
    if (ev->kind == ENV_ACCEPTED)
        inbound_accept(p, ev->pending);
    else if (ev->stream->kind == NODE_PEER_DIALLED)
        link_on_event(p, ev->stream->owner, ev);
    else
        inbound_on_event(p, ev->stream->owner, ev);
}

static void scan_connections(struct peers *p)
{
    p->scans++;
    p->scan_at = NANOS_NEVER;
    free_gone(p);
    links_turn(p);
    inbound_turn(p);
    p->scan_at = u64_min(p->scan_at, u64_min(links_deadline(p), inbound_deadline(p)));
}

void peers_turn(struct peers *p)
{
    if (p->self->now >= p->scan_at) scan_connections(p);
    spread_turn(p);
    discovery_turn(p);
}

nanos peers_deadline(const struct peers *p) { return u64_min(p->scan_at, spread_deadline(p)); }

u64 peers_scans(const struct peers *p) { return p->scans; }

/* ---- what is known of the peers ---- */

struct lives *peers_lives(struct peers *p) { return &p->lives; }

size_t peers_queued(const struct peers *p, node_id to)
{
    const struct peer *q = peer_find(p, to);
    return q ? q->links[0].stream.out.len + q->links[0].stream.unsent : 0;
}

bool peers_is_connected(const struct peers *p, node_id to)
{
    const struct peer *q = peer_find(p, to);
    return q && q->links[0].state == LINK_UP && q->reply_path;
}

static u32 level_of(const struct peer *q)
{
    if (MUTANT(level_of_peers_ignored)) return QUORATE_LEVEL_MAX;
    return q && q->boot ? q->hello.version_max : 0;
}

u32 peers_connected(const struct peers *p, u32 level, node_id out[NODE_MEMBERS_MAX])
{
    u32 count = 0;

    if (node_level_max(&p->self->config) < level) return 0;
    for (u32 i = 0; i < p->count && count < NODE_MEMBERS_MAX; i++) {
        const struct peer *q = p->peer[i];
        if (!q->gone && q->links[0].state == LINK_UP && level_of(q) >= level) out[count++] = q->id;
    }
    return count;
}

nanos peers_silence(const struct peers *p, node_id of)
{
    const struct peer *q = peer_find(p, of);
    nanos now = p->self->now;

    if (!q || !q->heard_at || q->links[0].state != LINK_UP) return NANOS_NEVER;
    return now - u64_min(now, q->heard_at);
}

nanos peers_last_departure(const struct peers *p)
{
    nanos latest = u64_max(p->started_at, p->removed_heard_at);

    for (u32 i = 0; i < p->count; i++)
        if (p->peer[i]->links[0].state != LINK_UP) latest = u64_max(latest, p->peer[i]->heard_at);
    return latest;
}

const u8 *peers_incarnation(const struct peers *p, node_id of)
{
    if (of == p->self->config.self) return p->self->identity.incarnation;
    const struct peer *q = peer_find(p, of);
    return q && q->boot ? q->hello.incarnation : NULL;
}

u32 peers_level(const struct peers *p, node_id of) { return level_of(peer_find(p, of)); }

bool level_is_common(const struct peers *p, const struct peer *q)
{
    return level_of(q) >= 2 && node_level_max(&p->self->config) >= 2;
}

double peers_phi(const struct peers *p, node_id of)
{
    const struct peer *q = peer_find(p, of);
    return q ? phi_of(&q->phi, env_mono(p->env)) : 0;
}

u32 peers_map_epoch(const struct peers *p, node_id of)
{
    const struct peer *q = peer_find(p, of);
    return q && !q->gone ? q->map_epoch : 0;
}

u64 peers_marks(const struct peers *p, node_id of)
{
    const struct peer *q = peer_find(p, of);
    return q && q->boot ? q->status.marks : 0;
}

bool peers_all_blank(const struct peers *p)
{
    for (u32 i = 0; i < p->count; i++)
        if (!p->peer[i]->gone && (!p->peer[i]->boot || !p->peer[i]->blank_said)) return false;
    return true;
}

u32 peers_view(const struct peers *p, struct peer_view *out, u32 max)
{
    nanos now = env_mono(p->env);
    u32 n = 0;

    for (u32 i = 0; i < p->count && n < max; i++) {
        const struct peer *q = p->peer[i];
        if (q->gone) continue;
        out[n++] = (struct peer_view){
            .id = q->id,
            .alive = peer_is_alive(q, now),
            .silent = now - u64_max(q->heard_at, p->started_at),
            .boot = q->boot,
            .map_epoch = q->map_epoch,
            .hello = q->boot ? &q->hello : NULL,
            .status = q->status,
            .other_value_max = q->other_value_max,
            .refused = q->refused,
            .refuses = q->refuses,
        };
    }
    return n;
}

const struct peers_stats *peers_stats(const struct peers *p) { return &p->stats; }
