/* See orders.h. Most connections ask one partition, whose order lies in the client itself. */
#include "frontend/redis/orders.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "frontend/redis/client.h"

enum { BUCKETS = 16 };

struct order_table {
    struct client_order *buckets[BUCKETS];
    u32 count;
    u64 synced_part; /* of the latest `sequential` read; 0: another partition was used since */
};

static struct client_order **bucket_of(struct order_table *o, u64 part)
{
    return &o->buckets[(part * 0x9e3779b97f4a7c15u) >> 60];
}

/* An order without a request under way orders nothing; of its writes WAIT can only say what holds
 * of any acknowledged one. */
static void forget_idle(struct client *c)
{
    struct order_table *o = c->orders.others;

    for (u32 b = 0; b < BUCKETS; b++) {
        for (struct client_order **at = &o->buckets[b]; *at;) {
            struct client_order *order = *at;
            if (order->under_way) {
                at = &order->next;
                continue;
            }
            c->forgets_writes |= order->last_index > 0;
            *at = order->next;
            dots_done(&order->order.saw);
            mem_free(order);
            o->count--;
        }
    }
}

struct client_order *redis_order_of(struct client *c, u64 part)
{
    if (c->orders.others && c->orders.others->synced_part != part)
        c->orders.others->synced_part = 0;
    if (LIKELY(c->orders.home.part == part) || MUTANT(one_order_for_all_partitions))
        return &c->orders.home;
    if (c->orders.home.part == 0) {
        c->orders.home.part = part;
        c->orders.home.order.lost = c->has_seen_more;
        return &c->orders.home;
    }
    if (!c->orders.others) c->orders.others = mem_zalloc(sizeof *c->orders.others);
    struct client_order **first = bucket_of(c->orders.others, part);
    for (struct client_order *order = *first; order; order = order->next)
        if (order->part == part) return order;
    if (c->orders.others->count >= ORDERS_KEPT) forget_idle(c);
    struct client_order *order = mem_zalloc(sizeof *order);
    order->part = part;
    order->order.lost = true; /* it may be the child of one it knows, or one it forgot */
    order->next = *first;
    *first = order;
    c->orders.others->count++;
    return order;
}

void redis_order_begin_sequential(struct client *c, struct client_order *order)
{
    struct order_table *o = c->orders.others;

    if (!o || o->synced_part == order->part) return;
    order->order.needs_sync = true; /* until such a read succeeds */
    o->synced_part = order->part;
}

u32 redis_orders_written(struct client *c, struct client_order **out, u32 max)
{
    u32 count = 0;

    if (c->orders.home.last_index && max) out[count++] = &c->orders.home;
    for (u32 b = 0; c->orders.others && b < BUCKETS; b++) {
        for (struct client_order *order = c->orders.others->buckets[b]; order;
             order = order->next) {
            if (!order->last_index) continue;
            if (count < max)
                out[count++] = order;
            else
                c->forgets_writes = true;
        }
    }
    return count;
}

/* And that is all: what is named is believed by whoever takes it over. */
static bool has_seen(const struct client_order *o)
{
    return (o->order.seen_hlc && !o->order.lost) || o->order.saw.count;
}

u32 redis_orders_seen(struct client *c, struct client_order **out, u32 max)
{
    u32 count = 0;

    if (has_seen(&c->orders.home) && max) out[count++] = &c->orders.home;
    for (u32 b = 0; c->orders.others && b < BUCKETS; b++)
        for (struct client_order *order = c->orders.others->buckets[b]; order && count < max;
             order = order->next)
            if (has_seen(order)) out[count++] = order;
    return count;
}

void redis_order_note_seen(struct client *c, u64 part, u64 hlc)
{
    struct gateway_order *order = &redis_order_of(c, part)->order;

    order->seen_hlc = u64_max(order->seen_hlc, hlc);
    order->lost = false;
}

void redis_order_note_dots(struct client *c, u64 part, const struct dots *saw)
{
    dots_join(&redis_order_of(c, part)->order.saw, saw);
}

void redis_orders_note_more(struct client *c)
{
    c->has_seen_more = c->orders.home.order.lost = true;
    for (u32 b = 0; c->orders.others && b < BUCKETS; b++)
        for (struct client_order *order = c->orders.others->buckets[b]; order; order = order->next)
            order->order.lost = true;
}

void redis_orders_done(struct client *c)
{
    dots_done(&c->orders.home.order.saw);
    if (!c->orders.others) return;
    for (u32 b = 0; b < BUCKETS; b++) {
        struct client_order *next;
        for (struct client_order *order = c->orders.others->buckets[b]; order; order = next) {
            next = order->next;
            dots_done(&order->order.saw);
            mem_free(order);
        }
    }
    mem_free(c->orders.others);
    c->orders.others = NULL;
}
