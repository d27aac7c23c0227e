/* The READs of one event-loop iteration travel to each member in one request. Only the transport is
 * shared: each register's proposer gets the answers that separate requests would have brought. */
#include "server/engine/registers/proposers_internal.h"

#define READS_MAX     64
#define KEY_BYTES_MAX 1024 /* a longer key travels alone, so a request stays small */

struct reads_request { /* to one member */
    struct gateway_request req;
    struct reads *reads;
    node_id node;
};

struct reads {
    struct proposers *all;
    struct list link; /* in `reads_sent` */
    u64 epoch;
    u32 to, in_reach; /* members, as bits */
    struct buf asks;
    u32 count;
    struct read {
        struct keyed *key; /* counts in its `under_way` until every request has ended */
        u32 round;
    } each[READS_MAX];
    u32 under_way;
    struct reads_request requests[]; /* one for each member in reach */
};

static bool is_current(const struct read *r) { return r->round == r->key->proposer.round; }

static void release(struct reads *b)
{
    if (--b->under_way) return;
    for (u32 i = 0; i < b->count; i++) keyed_release(b->each[i].key);
    list_remove(&b->link);
    mem_free(b);
}

static void send_separately(struct reads *b, u32 from, node_id node)
{
    for (u32 i = from; i < b->count; i++)
        if (is_current(&b->each[i])) keyed_send(b->each[i].key, node);
}

/* A member ends a long reply early. The remaining READs are then sent separately. */
static void on_reply(struct gateway_request *req, const struct gateway_reply *reply)
{
    const struct reads_request *r = CONTAINER_OF(req, struct reads_request, req);
    struct reads *b = r->reads;
    bool is_heard = !reply->failed && !reply->outcome.kind && reply->bytes.len;
    struct reader in = reader_of(is_heard ? reply->bytes : STR(""));
    struct paxos_now now = proposers_now(b->all);
    u32 i = 0;

    for (; i < b->count && (!is_heard || reader_left(&in)); i++) {
        str said = reader_str(&in, reader_u32(&in));
        is_heard &= !in.bad;
        if (is_current(&b->each[i]))
            keyed_on_said(b->each[i].key, r->node, b->each[i].round, is_heard ? said : STR(""),
                          now);
    }
    send_separately(b, i, r->node);
    release(b);
}

static void send_to(struct reads *b, struct reads_request *r)
{
    struct proposers *p = b->all;
    struct gateway *g = replica_set_route(&p->set, r->node);

    if (!g) return; /* the members have changed, so each proposer begins again */
    if (r->node != proposers_self(p)->config.self && peers_level(g->peers, r->node) < 3) {
        send_separately(b, 0, r->node);
        return;
    }
    r->req = (struct gateway_request){.kind = GATEWAY_READ,
                                      .entry = register_reads_entry(b->epoch, buf_str(&b->asks)),
                                      .deadline = proposers_self(p)->now + ASK_TIME,
                                      .done = on_reply};
    b->under_way++;
    gateway_submit(g, &r->req);
}

void reads_send(struct proposers *p)
{
    struct reads *b = p->reads;

    if (!b) return;
    p->reads = NULL;
    list_push(&p->reads_sent, &b->link);
    b->under_way = 1;
    for (int i = 0; b->count && i < __builtin_popcount(b->in_reach); i++)
        send_to(b, &b->requests[i]);
    buf_done(&b->asks);
    release(b);
}

static struct reads *reads_new(struct proposers *p, const struct proposer *by)
{
    u32 in_reach = proposers_in_reach(p, by->to), count = 0;
    struct reads *b = mem_zalloc(sizeof *b +
                                 (size_t)__builtin_popcount(in_reach) * sizeof b->requests[0]);

    b->all = p;
    b->epoch = by->ask.epoch;
    b->to = by->to;
    b->in_reach = in_reach;
    for (u32 i = 0; in_reach >> i; i++)
        if (in_reach & BIT(i))
            b->requests[count++] = (struct reads_request){.reads = b, .node = p->members.nodes[i]};
    parts_touch(p->set.front->parts, p->set.front->partition);
    return b;
}

bool reads_add(struct keyed *k, u32 *in_reach)
{
    struct proposers *p = k->all;
    const struct proposer *by = &k->proposer;
    struct reads *b = p->reads;

    if (by->ask.kind != PAXOS_READ || k->len > KEY_BYTES_MAX) return false;
    if (b && (b->count == READS_MAX || b->epoch != by->ask.epoch || b->to != by->to)) reads_send(p);
    if (!p->reads) p->reads = reads_new(p, by);
    b = p->reads;
    if (!proposer_may_succeed(by, b->in_reach)) return false;
    register_reads_add(&b->asks, str_from(k->name, k->len), by->ask.have);
    b->each[b->count++] = (struct read){k, by->round};
    k->under_way++;
    *in_reach = b->in_reach;
    return true;
}

void reads_free(struct proposers *p)
{
    if (p->reads) buf_done(&p->reads->asks);
    mem_free(p->reads);
    LIST_EACH_SAFE(l, &p->reads_sent) mem_free(CONTAINER_OF(l, struct reads, link));
}
