/* See flow.h. */
#include "replica/part/flow.h"

#define BATCHES_PER_WINDOW 2u

struct follower_claim {
    struct follower_claim *next;
    replica_id replica;
    struct byte_claim claim;
};

struct proposed {
    u64 first, bytes; /* one batch, which becomes durable as a whole */
};

struct part_flow {
    struct byte_claim log;
    struct fifo proposed;
    u64 proposed_bytes;
    struct follower_claim *followers;
    bool has_appends; /* whose wait is over */
};

static void wake(void *context)
{
    struct part *p = context;

    p->host.wake(p->host.context, p->options.id);
}

static void wake_for_appends(void *context)
{
    ((struct part *)context)->flow->has_appends = true;
    wake(context);
}

static struct part_flow *flow_of(struct part *p)
{
    if (p->flow) return p->flow;
    p->flow = mem_zalloc(sizeof *p->flow);
    fifo_init(&p->flow->proposed, sizeof(struct proposed));
    byte_claim_init(&p->flow->log, byte_window_of(p->env, BYTE_WINDOW_DISK), p->owner, wake, p);
    return p->flow;
}

/* An append that waited leaves with the answer to the next heartbeat. */
void flow_free(struct part *p)
{
    struct part_flow *f = p->flow;

    if (!f) return;
    for (struct follower_claim *c; (c = f->followers); mem_free(c)) {
        f->followers = c->next;
        byte_claim_done(&c->claim);
    }
    byte_claim_done(&f->log);
    fifo_done(&f->proposed);
    mem_free(f);
    p->flow = NULL;
}

/* The disk writes a topic's records a second time, into segment files. */
static u64 writes_of(const struct part *p) { return p->files.segments ? 2 : 1; }

u64 flow_batch_bytes(const struct part *p)
{
    return byte_window_bytes(byte_window_of(p->env, BYTE_WINDOW_DISK), p->now) /
           (BATCHES_PER_WINDOW * writes_of(p));
}

bool flow_may_propose(struct part *p, u64 bytes)
{
    struct part_flow *f = flow_of(p);
    struct proposed batch = {raft_last(p->raft).index + 1, bytes * writes_of(p)};

    if (MUTANT(log_window_ignored)) return true;
    if (!byte_claim_take(&f->log, batch.bytes, p->now)) return false;
    *(struct proposed *)fifo_push(&f->proposed) = batch;
    f->proposed_bytes += batch.bytes;
    return true;
}

void flow_on_refused(struct part *p)
{
    struct part_flow *f = p->flow;

    if (!f->proposed.count) return;
    f->proposed_bytes -= ((struct proposed *)fifo_at(&f->proposed, f->proposed.count - 1))->bytes;
    f->proposed.count--;
    byte_claim_return(&f->log, f->proposed_bytes, p->now);
}

bool flow_may_append(void *part, replica_id to, u64 bytes)
{
    struct part *p = part;

    if (!flow_may_apply(p) || MUTANT(peer_window_ignored)) return true;
    struct follower_claim **at = &flow_of(p)->followers;
    while (*at && (*at)->replica != to) at = &(*at)->next;
    if (!*at) {
        node_id node = members_node(p, to);
        if (!node) return true;
        *at = mem_zalloc(sizeof **at);
        (*at)->replica = to;
        byte_claim_init(&(*at)->claim, byte_window_of(p->env, node), p->owner, wake_for_appends, p);
    }
    return byte_claim_take(&(*at)->claim, bytes, p->now);
}

void flow_on_step(struct part *p)
{
    struct part_flow *f = p->flow;

    for (struct proposed *b; (b = fifo_first(&f->proposed)) && b->first <= raft_durable(p->raft);
         fifo_pop(&f->proposed))
        f->proposed_bytes -= b->bytes;
    byte_claim_lower(&f->log, f->proposed_bytes, p->now);
    for (struct follower_claim *c = f->followers; c; c = c->next)
        byte_claim_lower(&c->claim, raft_inflight_bytes(p->raft, c->replica), p->now);
}

/* Each step of a leader sends what it may. */
void flow_resume(struct part *p)
{
    struct part_flow *f = p->flow;

    if (!f->has_appends || !raft_is_leader(p->raft)) return;
    f->has_appends = false;
    log_step_or_fail(p, &(struct raft_event){.kind = RAFT_TICK});
    for (struct follower_claim *c = f->followers; c && !f->has_appends; c = c->next)
        byte_claim_return(&c->claim, UINT64_MAX, p->now);
}

static void give_up(struct byte_claim *c, nanos now)
{
    fair_item_remove(&c->item);
    byte_claim_return(c, 0, now);
}

void flow_give_way(struct part *p)
{
    give_up(&p->flow->log, p->now);
    for (struct follower_claim *c = p->flow->followers; c; c = c->next) give_up(&c->claim, p->now);
    p->flow->has_appends = true;
}

void flow_end_turn(struct part *p)
{
    byte_claim_return(&p->flow->log, UINT64_MAX, p->now);
    if (flow_may_apply(p) && raft_is_leader(p->raft)) return;
    flow_free(p);
    byte_windows_turn(p->env, p->now);
}
