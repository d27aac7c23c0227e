/* Which other node gets a read that any replica may answer. Replicas in this node's datacentre come
 * first, unless they have just failed. Among the rest, latency decides (balance/latency.h). */
#include "server/gateway/gateway_internal.h"

#include "algorithms/balance/latency.h"
#include "base/hash.h"

#define SHUNNED_FOR  NANOS_SEC /* after a failure, a replica's datacentre is no advantage */
#define FORGET_AFTER (60 * NANOS_SEC)

struct near_node {
    node_id node;
    struct latency latency;
    nanos offered_at, shunned_until;
};

static struct near_node *find(const struct gateway *g, node_id node)
{
    for (u32 i = 0; i < g->near_count; i++)
        if (g->near_nodes[i].node == node) return &g->near_nodes[i];
    return NULL;
}

/* A new node takes the record of a former member, if there is one. */
static void remember(struct gateway *g, node_id node, nanos now)
{
    struct near_node *n = find(g, node);

    for (u32 i = 0; !n && i < g->near_count; i++) {
        struct near_node *old = &g->near_nodes[i];
        if (old->latency.active || now < old->offered_at + FORGET_AFTER) continue;
        n = old;
        *n = (struct near_node){.node = node};
    }
    if (!n) {
        g->near_nodes = mem_grow(g->near_nodes, g->near_count, &g->near_cap, sizeof *n);
        n = &g->near_nodes[g->near_count++];
        *n = (struct near_node){.node = node};
    }
    n->offered_at = now;
}

node_id near_choose(struct gateway *g, const struct near_candidate *all, u32 count)
{
    struct latency *chosen[CORE_CHUNK_MEMBERS_MAX];
    nanos now = g->self->now;
    u32 chosen_count = 0;

    assert(count > 0 && count <= ARRAY_LEN(chosen));
    for (u32 i = 0; i < count; i++) remember(g, all[i].node, now);
    for (u32 i = 0; i < count; i++) {
        struct near_node *n = find(g, all[i].node);
        if (all[i].is_local && now >= n->shunned_until) chosen[chosen_count++] = &n->latency;
    }
    if (!chosen_count)
        for (u32 i = 0; i < count; i++) chosen[chosen_count++] = &find(g, all[i].node)->latency;
    const u64 draw[] = {g->base, g->serial, now};
    u32 best = latency_choose(chosen, chosen_count, hash64(draw, sizeof draw), now);
    return CONTAINER_OF(chosen[best], struct near_node, latency)->node;
}

void near_begin(struct gateway *g, const struct gateway_request *r)
{
    struct near_node *n = find(g, r->at);

    if (n) latency_begin(&n->latency);
}

void near_end(struct gateway *g, const struct gateway_request *r, enum near_outcome outcome)
{
    struct near_node *n = find(g, r->at); /* NULL: this node's own replica */
    nanos now = g->self->now, took = now - u64_min(now, r->sent_at);

    if (!n) return;
    switch (outcome) {
    case NEAR_ANSWERED: latency_end(&n->latency, took, now); break;
    case NEAR_CANCELLED: latency_cancel(&n->latency); break;
    case NEAR_FAILED:
        latency_fail(&n->latency, took, now);
        n->shunned_until = now + SHUNNED_FOR;
        break;
    }
}
