/* See again.h.
 *
 * The order of the connection stays. The reads sent behind such a read are taken back and wait with
 * it. If a write was sent behind it, the read would see that write the second time: then its reply
 * may take what is there for the others, or it is refused. */
#include "frontend/redis/again.h"

#include "base/mutant.h"
#include "server/node/node_calls.h"
#include "frontend/redis/door_state.h"

static const char no_room[] =
    "-OVERLOADED retry=100 limit=memory.replies no memory is free for this reply, and later "
    "requests in the pipeline keep it from waiting; nothing was done\r\n";

static bool can_run_again(const struct slot *s)
{
    return s->req.kind == GATEWAY_READ && !s->finish && !s->gather && !s->silent &&
           !s->client->gone;
}

/* As s is a walk that rested. If it runs again it sees a newer state. */
static bool has_passed(const struct slot *behind, const struct slot *s)
{
    bool is_ordered = !level_is_orderless(s->req.level) && !level_is_orderless(behind->req.level);
    return is_ordered && behind->ready && behind->ask.order == s->ask.order;
}

/* Something was sent behind it that cannot be taken back. */
static bool is_overtaken(const struct slot *s)
{
    if (MUTANT(read_repeated_behind_a_later_write)) return false;
    if (s->ask.order->order.last_write != s->req.after) return true;
    for (const struct list *at = s->link.next; at != &s->client->queue.slots; at = at->next) {
        const struct slot *behind = CONTAINER_OF(at, struct slot, link);
        if (has_passed(behind, s)) return true;
        if ((behind->ask.is_under_way || behind->gather) && !can_run_again(behind)) return true;
    }
    return false;
}

void redis_again_forget(struct slot *s)
{
    struct client *c = s->client;

    c->again.reserved -= s->again.reserved;
    s->again.reserved = 0;
    if (LIKELY(!s->again.entry)) return;
    rcbuf_unref(s->again.entry);
    s->again.entry = NULL;
    if (--c->reads_to_repeat == 0) list_remove(&c->again.link);
}

static void wait_for_room(struct slot *s, size_t reply_bytes)
{
    struct client *c = s->client;

    str_free(&s->messages); /* a script's notes come again */
    s->again.entry = rcbuf_from(rcbuf_str(s->req.entry));
    s->again.part = s->ask.order->part;
    s->again.bytes = reply_bytes;
    if (c->reads_to_repeat++) return;
    list_push(&c->door->delayed, &c->again.link);
    admission_await_memory(c->door->admission);
    redis_door_count_limit(c->door, LIMIT_MEMORY_REPLIES);
}

static void take_back_those_behind(struct slot *first)
{
    struct client *c = first->client;

    for (struct list *at = first->link.next; at != &c->queue.slots; at = at->next) {
        struct slot *s = CONTAINER_OF(at, struct slot, link);
        if (!s->ask.is_under_way) continue;
        redis_again_forget(s);
        wait_for_room(s, first->again.bytes); /* probably */
        redis_slot_take_back(s);
    }
}

bool redis_again_on_answer(struct slot *s, const struct gateway_reply *reply)
{
    const struct client *c = s->client;
    const struct room *r = &c->door->bulkhead->room;
    size_t bytes = reply->bytes.len;
    bool was_reserved = bytes <= s->again.reserved;

    redis_again_forget(s);
    if (was_reserved || reply->failed || !can_run_again(s) ||
        admission_reply_fits(&c->admission, bytes))
        return false;
    if (!is_overtaken(s)) {
        wait_for_room(s, bytes);
        take_back_those_behind(s);
        return true;
    }
    if (r->of[ROOM_REPLIES] + bytes <= r->bytes_max)
        return false; /* more than its part, but not more than all */
    redis_slot_answer(s, str_of(no_room));
    return true;
}

static struct slot *first_delayed(const struct client *c)
{
    for (struct list *at = c->queue.slots.next; c->reads_to_repeat; at = at->next) {
        struct slot *s = CONTAINER_OF(at, struct slot, link);
        if (s->again.entry) return s;
    }
    return NULL;
}

/* All that its connection has for its reader stands behind it: nothing would ever leave. */
static bool holds_back_the_others(const struct slot *s)
{
    const struct client *c = s->client;
    return c->queue.held_bytes && !c->stream.out.len && !c->stream.unsent &&
           c->queue.slots.next == &s->link;
}

static void run_again(struct slot *s)
{
    struct client *c = s->client;
    struct redis_door *d = c->door;
    struct partition *h = parts_way(node_parts(d->node), s->again.part);
    struct rcbuf *entry = rcbuf_ref(s->again.entry);

    redis_again_forget(s);
    if (!h || !h->gateway) {
        rcbuf_unref(entry);
        redis_slot_tell(s, (struct outcome){.kind = OUTCOME_MOVED});
        return;
    }
    s->again.reserved = s->again.bytes;
    c->again.reserved += s->again.reserved;
    redis_memory_recount(c);
    s->req.deadline = d->self->now + redis_client_patience(c);
    redis_slot_ask(s, h, GATEWAY_READ, entry);
}

bool redis_again_feed(struct redis_door *d)
{
    LIST_EACH_SAFE(at, &d->delayed)
    {
        struct client *c = CONTAINER_OF(at, struct client, again.link);
        struct slot *s;
        while ((s = first_delayed(c)) &&
               (holds_back_the_others(s) || admission_reply_fits(&c->admission, s->again.bytes)))
            run_again(s);
        if (!s) redis_client_wake(c);
        if (s && !admission_has_large_output(&c->admission)) return true; /* not for its reader */
    }
    return false;
}
