/* Lease reads of a hot key go to the nearest replica as `follower` reads. These reads are
 * linearizable too, and cost the leader one message for each round trip, however many there are.
 * docs/design/consistency.md gives the reason for each exception. */
#include "server/gateway/gateway_internal.h"

#include "base/hash.h"

#define LEADER_READ_EVERY (100 * NANOS_MS) /* keeps the key recent for the leader's eviction */
#define SLOW_REPLICA      (100 * NANOS_MS)
#define PAUSE             (5 * NANOS_SEC) /* after a slow replica has failed a read */

u32 gateway_key_hash(str key) { return (u32)hash64(key.at, key.len) | 1; }

/* Misra-Gries counters, halved every second. A count is a lower bound. NULL: the key has none. */
static struct hot_read_counter *count_read(struct hot_reads *h, u32 key_hash, nanos now)
{
    u64 halvings = (now - h->halved_at) / NANOS_SEC;
    struct hot_read_counter *unused = NULL, *end = h->counters + ARRAY_LEN(h->counters);

    h->halved_at += halvings * NANOS_SEC;
    for (struct hot_read_counter *c = h->counters; halvings && c < end; c++)
        c->count = halvings < 32 ? c->count >> halvings : 0;
    for (struct hot_read_counter *c = h->counters; c < end; c++) {
        if (c->key_hash == key_hash) {
            c->count++;
            return c;
        }
        if (!c->count) unused = c;
    }
    if (unused) {
        *unused = (struct hot_read_counter){.key_hash = key_hash, .count = 1};
        return unused;
    }
    for (struct hot_read_counter *c = h->counters; c < end; c++) c->count--;
    return NULL;
}

static bool is_in_this_datacentre(const struct gateway *g, node_id node)
{
    const struct core *map = map_newest(g->map);
    const struct core_node *own = map ? core_node(map, g->self->config.self) : NULL;
    const struct core_node *other = map ? core_node(map, node) : NULL;

    return !own || !other || str_equal(core_datacentre(own), core_datacentre(other));
}

/* A connection submits the requests of one pipeline in a row. */
static bool begins_pipeline(const struct gateway *g, const struct gateway_request *r)
{
    return list_is_empty(&g->waiting) ||
           CONTAINER_OF(g->waiting.prev, struct gateway_request, link)->order != r->order;
}

bool hot_reads_admit(struct gateway *g, const struct gateway_request *r)
{
    struct hot_reads *h = &g->hot_reads;
    u32 rate = g->self->config.hot_key_reads;
    node_id leader = partition_leader(g->partition);
    nanos now = g->self->now;

    if (!rate || r->level.kind != LEVEL_LEASE || !leader || leader == g->self->config.self)
        return false;
    struct hot_read_counter *key = count_read(h, r->key_hash, now);
    if (!key || key->count < rate || now < h->paused_until) return false;
    if (now >= key->leader_read_at) {
        key->leader_read_at = now + LEADER_READ_EVERY;
        return false;
    }
    if (r->order && begins_pipeline(g, r)) r->order->has_cold_request = false;
    return is_in_this_datacentre(g, leader);
}

bool hot_reads_may_spread(const struct gateway *g, const struct gateway_request *r)
{
    const struct gateway_order *o = r->order;

    if (!o) return true;
    if (o->has_cold_request || o->flying != o->near || o->waits_in == g->pass) return false;
    if (o->near) return o->near_here;
    return g->partition->part || r->ordinal == o->submitted;
}

void hot_reads_on_return(struct gateway *g, const struct gateway_request *r)
{
    if (g->self->now >= r->sent_at + SLOW_REPLICA) g->hot_reads.paused_until = g->self->now + PAUSE;
}
