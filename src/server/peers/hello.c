/* Who may speak. A HELLO names cluster, node, the life of its sender and what that one can do; both
 * sides read the other's before anything else. docs/formats/peer.md. */
#include "server/peers/peers_internal.h"
#include "server/peers/timelines.h"
#include "server/self/address.h"
#include "server/self/long_hosts.h"

#include <inttypes.h>

static void add_listeners(const struct node_config *c, u32 their_level, struct hello *h)
{
    _Static_assert(1 + NODE_LISTENERS_MAX * (6 + DOOR_TEXT_MAX) <= HELLO_LISTENERS_BYTES_MAX,
                   "a node's own list fits");

    for (u32 i = 0; i < c->member_count; i++) {
        struct doors d;
        if (c->members[i].id != c->self) continue;
        doors_of(c, &c->members[i], &d);
        struct listeners own = doors_listeners(&d, node_level_max(c));
        if (their_level >= addresses_level_min(STR(""), &own)) hello_set_listeners(h, &own);
    }
}

void hello_put(struct peers *p, struct buf *out, node_id to, u8 channel, u32 their_level)
{
    const struct node_config *c = &p->self->config;
    const struct peer *q = peer_find(p, to);
    struct frame f = {.type = FRAME_HELLO,
                      .src_node = c->self,
                      .src_boot = p->self->identity.boot,
                      .dst_node = to,
                      .req = c->value_bytes_max,
                      .deadline_ms = p->life};
    struct hello h = {.version_min = QUORATE_LEVEL_MIN,
                      .version_max = node_level_max(c),
                      .channel = channel,
                      .blank = p->handlers.is_blank(p->handlers.context),
                      .redis_port = c->redis_port,
                      .admin_port = c->admin_port,
                      .pid = c->pid};

    mem_copy(h.cluster_id, q && q->tries_other ? q->other_cluster : c->cluster_id, 16);
    mem_copy(h.incarnation, p->self->identity.incarnation, 16);
    if (their_level >= 3 && h.version_max >= 3) add_listeners(c, their_level, &h);
    timelines_put(p->self, &f);
    size_t place = frame_begin(out, &f);
    hello_encode(&h, out);
    frame_end(out, place);
}

bool hello_has_proofs(const struct peers *p, const struct hello *h)
{
    return h->version_max >= 2 && node_level_max(&p->self->config) >= 2;
}

/* The value limit decides replies inside the replicated state, so it must be the same everywhere.
 * theirs 0: a node that does not say. */
static bool values_fit(struct peers *p, struct peer *q, u64 theirs, const char *how)
{
    u64 ours = p->self->config.value_bytes_max;
    u64 other = theirs && theirs != ours ? theirs : 0;
    bool is_news = other != q->other_value_max;

    q->other_value_max = other;
    if (!other) return true;
    p->stats.refused++;
    if (!is_news) return false;
    env_log(p->env, LOG_ERROR,
            "peer refused: --value-max must be the same on every node how=%s node=%u ours=%" PRIu64
            " theirs=%" PRIu64,
            how, q->id, ours, theirs);
    return false;
}

/* NULL: nothing is in the way. q: the sender, if it is a member. */
static const char *obstacle_to(const struct node_config *c, const struct peer *q,
                               const struct frame *f, const struct hello *h)
{
    if (!mem_equal(h->cluster_id, c->cluster_id, 16) && !MUTANT(another_cluster_accepted))
        return PEER_OTHER_CLUSTER;
    if (f->dst_node != c->self && !MUTANT(another_node_accepted))
        return "it expects a different node id at this address";
    if (!q) return "its node id is not a member";
    bool meet = h->version_min <= node_level_max(c) && h->version_max >= QUORATE_LEVEL_MIN;
    return meet ? NULL : "no common format level";
}

/* Another cluster id in a HELLO may be the right one, if this node is new and guessed its own. The
 * peer has to say it again where this node dials it. */
static void note_other_cluster(struct peers *p, struct peer *q, const struct frame *f,
                               const struct hello *h)
{
    q->tries_other = q->refused && strcmp(q->refused, PEER_OTHER_CLUSTER) == 0 &&
                     f->dst_node == p->self->config.self &&
                     p->handlers.may_learn(p->handlers.context, q->id, h->blank);
    if (q->tries_other) mem_copy(q->other_cluster, h->cluster_id, 16);
}

void hello_learn_cluster(struct peers *p, struct peer *q, const struct hello *h)
{
    if (!q->tries_other || !mem_equal(h->cluster_id, q->other_cluster, 16)) return;
    if (p->handlers.may_learn(p->handlers.context, q->id, h->blank))
        p->handlers.on_learned(p->handlers.context, h->cluster_id);
}

bool hello_fits(struct peers *p, struct stream *from, const struct frame *f, const struct hello *h,
                const char *how)
{
    struct peer *q = peer_find(p, f->src_node);
    u32 certified = env_peer_proof(p->env, from).node;
    const char *why = obstacle_to(&p->self->config, q, f, h);

    if (!why && certified && certified != f->src_node)
        why = "its certificate belongs to another node";
    if (mem_equal(h->cluster_id, p->self->config.cluster_id, 16) &&
        (!certified || certified == f->src_node) && !timelines_meet(p, f))
        why = PEER_OTHER_TIMELINE;
    bool is_news = why && (q ? q->refused != why : strangers_are_news(p));

    if (q) {
        q->refused = why;
        note_other_cluster(p, q, f, h);
    }
    if (!why) return values_fit(p, q, f->req, how);
    p->stats.refused++;
    if (!is_news) return false;
    env_log(p->env, LOG_WARN, "peer refused: %s how=%s node=%u wants=%u", why, how, f->src_node,
            f->dst_node);
    return false;
}

struct past hello_take(struct peers *p, struct peer *q, const struct frame *f,
                       const struct hello *h)
{
    u32 boot = f->src_boot, life = f->deadline_ms;
    bool same_disk = mem_equal(q->hello.incarnation, h->incarnation, 16);
    bool same_life = q->boot == boot && q->life == life && same_disk;

    scan_soon(p); /* the control channel may be wanted now */
    /* Whatever the earlier life promised to answer is gone. */
    if (!same_life) q->reply_path = NULL;
    if (!same_life) q->map_epoch = 0; /* a restart may bring an older map */
    if (q->boot && !same_life) p->handlers.on_lost(p->handlers.context, q->id, true);
    if (!same_disk) q->secret = (struct secret_name){0};
    if (!same_life) p->handlers.on_met(p->handlers.context, q->id, boot, q->boot && !same_disk);
    q->boot = boot;
    q->life = life;
    /* Only the peer's answer has its listeners. Its HELLO on a connection that it dials must not erase them. */
    struct listeners known;
    struct hello merged = *h;
    if (same_life && !h->listeners_bytes && hello_listeners(&q->hello, &known))
        hello_set_listeners(&merged, &known);
    q->hello = merged;
    q->heard_at = p->self->now;
    q->blank_said = h->blank;
    q->status.pid = h->pid;
    q->status.redis_port = h->redis_port;
    return lives_met(&p->lives, q->id, h->incarnation, life, boot);
}
