/* See ask.h. */
#include "frontend/redis/ask.h"

#include "frontend/redis/extension.h"
#include "model/kv/redis/outcome.h"
#include "replica/machine/parcel.h"
#include "frontend/redis/blocking.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/gather.h"
#include "frontend/redis/place.h"
#include "frontend/redis/pubsub/awaited.h"
#include "frontend/redis/script_retry.h"
#include "frontend/redis/together.h"

static void note_time_out(struct slot *s, const struct gateway_reply *reply)
{
    struct redis_door *d = s->client->door;
    nanos now = d->self->now;

    if (!reply->failed || s->ask.is_late || now < s->req.deadline) return;
    admission_on_timeout(&s->client->admission);
}

static void come_back(struct slot *s)
{
    s->ask.is_under_way = false;
    s->ask.order->under_way--;
    share_give_back(s->client->door->bulkhead, s->ask.share,
                    s->ask.awaits_lock ? GATEWAY_BLOCK : s->req.kind, s->request_bytes);
    s->client->queue.lock_waits -= s->ask.awaits_lock;
    s->ask.awaits_lock = false;
}

/* The connection's later commands would only wait too, and fill the keyspace's share. */
static void on_progress(struct gateway_request *req, const struct gateway_reply *applied)
{
    struct slot *s = CONTAINER_OF(req, struct slot, req);

    if (applied || s->ask.awaits_lock) return;
    share_note_wait(s->client->door->bulkhead, s->ask.share, req->kind, s->request_bytes);
    s->ask.awaits_lock = true;
    s->client->queue.lock_waits++;
}

struct gateway_reply redis_in_words(const struct gateway_reply *r, struct buf *room)
{
    struct gateway_reply worded = *r;

    if (LIKELY(!r->outcome.kind)) return worded;
    redis_put_outcome(&r->outcome, room);
    worded.bytes = buf_str(room);
    return worded;
}

void redis_slot_tell(struct slot *s, struct outcome o)
{
    struct buf words = {0};

    redis_put_outcome(&o, &words);
    redis_slot_answer(s, buf_str(&words));
    buf_done(&words);
}

static void take_answer(struct slot *s, const struct gateway_reply *reply, bool has_messages)
{
    const struct gateway_request *req = &s->req;
    bool has_awaited_lock = s->ask.awaits_lock;

    s->ask.order->last_index = u64_max(s->ask.order->last_index, reply->index);
    if (req->kind == GATEWAY_WRITE && !reply->failed)
        share_note_answer(s->client->door->bulkhead, s->ask.share, s->ask.gateway,
                          s->request_bytes);
    come_back(s);
    if (UNLIKELY(redis_again_on_answer(s, reply))) return;
    if (UNLIKELY(reply->moved) && (!s->finish || s->price.form) &&
        redis_slot_ask_elsewhere(s, reply->moved))
        return;
    if (UNLIKELY(reply->bytes.len && reply->bytes.at[0] == '-') &&
        (redis_script_retry(s, reply->bytes) || extension_retry_entry(s, reply->bytes)))
        return;
    if (!has_awaited_lock) note_time_out(s, reply); /* a lock's timeout tells of no outage */
    if (UNLIKELY(reply->cost) && s->trace.span) redis_trace_note_cost(s, reply->cost);
    if (UNLIKELY(s->tracking.keeps)) redis_tracking_answered(s, reply);
    latencies_count(s->client->door->latencies, s->ask.keyspace, req, s->ask.began, reply);
    s->ask.began = 0;
    if (has_messages && extension_holds_reply(s, reply)) return;
    if (s->finish) {
        routes_look(s->client->door->routes); /* it may ask another partition */
        s->finish(s, reply);
    } else {
        redis_slot_answer(s, reply->bytes);
    }
}

static void on_answer(struct gateway_request *req, const struct gateway_reply *told)
{
    struct slot *s = CONTAINER_OF(req, struct slot, req);
    struct calls *calls = &s->client->door->calls;
    struct buf words = {0};
    struct gateway_reply reply = redis_in_words(told, &words);

    bool has_messages = UNLIKELY(parcel_is_one(reply.bytes));
    if (has_messages) reply.bytes = redis_slot_take_messages(s, reply.bytes);
    calls->entry = req->entry;
    take_answer(s, &reply, has_messages);
    calls->entry = NULL;
    buf_done(&words);
}

struct slot *redis_slot_of(struct gateway_request *req)
{
    return req && req->done == on_answer ? CONTAINER_OF(req, struct slot, req) : NULL;
}

static bool is_gone(const struct slot *s)
{
    const struct core *map = routes_map(s->client->door->routes);

    return map && !core_part(map, s->ask.order->part);
}

/* The partition refuses it: is that so by our map, too? */
static bool is_moved(const struct gateway_request *req)
{
    const struct slot *s = CONTAINER_OF(req, struct slot, req);
    struct entry e;

    if (s->ask.is_of_topic) return is_gone(s);
    err bad = entry_decode(rcbuf_str(req->entry), &e);
    assert(!bad); /* we wrote it */
    return redis_entry_moved(s->client->door, s->ask.order->part, req->kind, &e);
}

void redis_slot_ask(struct slot *s, struct partition *h, enum gateway_kind kind,
                    struct rcbuf *entry)
{
    struct client *c = s->client;

    s->ask.gateway = h->gateway;
    bool has_one_partition = c->orders.home.part == h->id && !c->orders.others;
    s->ask.order = LIKELY(has_one_partition) ? &c->orders.home : redis_order_of(c, h->id);
    if (UNLIKELY(s->req.level.kind == LEVEL_SEQUENTIAL) && kind == GATEWAY_READ)
        redis_order_begin_sequential(c, s->ask.order);
    s->req.kind = kind;
    s->ask.order->under_way++;
    s->req.entry = entry;
    s->req.order = &s->ask.order->order;
    s->req.done = on_answer;
    s->req.progress = on_progress;
    s->req.moved = is_moved;
    if (UNLIKELY(c->settings.patience) && !s->req.deadline && kind != GATEWAY_WAIT)
        s->req.deadline = c->door->self->now + c->settings.patience;
    nanos inherited = admission_inherited_deadline(&c->admission);
    s->ask.is_late = inherited && !s->req.deadline;
    if (s->ask.is_late) s->req.deadline = inherited;
    s->ask.is_under_way = true;
    if (!s->ask.began) s->ask.began = c->door->self->now;
    s->is_write = kind == GATEWAY_WRITE;
    if (UNLIKELY(s->tracking.keeps)) redis_tracking_ask(s);
    s->ask.share = admission_charge(&c->admission, kind, s->request_bytes);
    if (UNLIKELY(redis_door_is_sampled(c->door)) && entry) redis_sample_begin(s, rcbuf_str(entry));
    if (UNLIKELY(traces_are_on(c->door->traces))) redis_trace_begin(s);
    gateway_submit(s->ask.gateway, &s->req);
}

static void cancel(struct slot *s)
{
    come_back(s);
    gateway_cancel(s->ask.gateway, &s->req);
}

void redis_slot_take_back(struct slot *s)
{
    if (s->gather) redis_gather_cancel(s);
    if (s->together) redis_together_leave(s);
    if (s->block) redis_block_cancel(s);
    if (s->awaited) awaited_cancel(s);
    if (s->ask.is_under_way) cancel(s);
}

bool redis_slot_withdraw(struct slot *s)
{
    if (!s->ask.is_under_way || gateway_may_be_done(s->ask.gateway, &s->req)) return false;
    cancel(s);
    return true;
}
