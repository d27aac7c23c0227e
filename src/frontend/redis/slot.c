/* See slot.h. */
#include "frontend/redis/slot.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "replica/machine/parcel.h"
#include "frontend/redis/blocking.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/pubsub/publish.h"
#include "frontend/redis/together.h"
#include "model/kv/redis/context.h"

#define SLOTS_KEPT       16384u /* for requests to come */
#define COPIED_BYTES_MAX MIB    /* the copy of a much longer reply would stall the loop */

void redis_slots_init(struct slots *s)
{
    list_init(&s->free);
    s->wake_at = NANOS_NEVER;
}

void redis_queue_init(struct reply_queue *q)
{
    list_init(&q->slots);
    q->reply_guess = MIB; /* until known */
}

/* A batch of slots is larger than the processor's nearest caches. */
static void prefetch_slot(const struct slot *s)
{
    for (size_t at = 0; at < offsetof(struct slot, inline_bytes); at += 64)
        __builtin_prefetch((const u8 *)s + at, 1);
}

static struct slot *slot_take(struct redis_door *d)
{
    struct list *at = list_first(&d->slots.free);

    if (!at) {
        struct slot *s = mem_zalloc(sizeof *s);
        list_init(&s->link);
        return s;
    }
    list_remove(at);
    d->slots.free_count--;
    if (d->slots.free_count) prefetch_slot(CONTAINER_OF(d->slots.free.next, struct slot, link));
    return CONTAINER_OF(at, struct slot, link);
}

/* Takes s out of its connection's queue. */
static void slot_free(struct slot *s)
{
    struct client *c = s->client;
    struct redis_door *d = c->door;

    list_remove(&s->link);
    assert(c->queue.count > 0);
    c->queue.count--;
    c->queue.messages -= s->is_message;
    c->queue.request_bytes -= s->request_bytes;
    if (s->ready)
        c->queue.held_bytes -= s->inline_len + s->bytes.len;
    else
        c->queue.reply_room -= s->reply_room;
    if (UNLIKELY(s->trace.span != NULL)) redis_trace_cancel(s);
    redis_again_forget(s);
    redis_calls_forget(s);
    if (c->queue.barrier == s) c->queue.barrier = NULL;
    if (UNLIKELY(s->tracking.behind.len)) redis_tracking_follow(s);
    buf_done(&s->bytes);
    mem_free(s->state);
    s->state = NULL;
    mem_free((void *)s->messages.at);
    s->messages = (str){0};
    s->sent_messages_bytes = 0;
    if (d->slots.free_count == SLOTS_KEPT) {
        mem_free(s);
        return;
    }
    list_insert_before(d->slots.free.next, &s->link); /* reused first, while it is in the cache */
    d->slots.free_count++;
}

void redis_slots_done(struct slots *s)
{
    struct list *at;

    while ((at = list_first(&s->free))) {
        list_remove(at);
        mem_free(CONTAINER_OF(at, struct slot, link));
    }
}

struct slot *redis_slot_push(struct client *c, size_t request_bytes)
{
    struct slot *s = slot_take(c->door);

    s->client = c;
    s->req = (struct gateway_request){.level = redis_client_level(c), .copies = c->asked_copies};
    s->price.form = PRICE_NONE;
    s->trace.is_decided = false;
    s->finish = NULL;
    s->after_ok = NULL;
    s->is_partly_done = false;
    s->gather = NULL;
    s->together = NULL;
    s->block = NULL;
    s->awaited = NULL;
    s->is_message = s->holds_messages = s->must_end = false;
    s->request_bytes = request_bytes;
    s->reply_room = c->queue.reply_guess;
    c->queue.reply_room += s->reply_room;
    s->wake_at = 0;
    s->ask.began = 0;
    s->ask.order = NULL;
    s->ask.is_of_topic = s->ask.awaits_lock = false;
    s->ask.keyspace = c->keyspace->id;
    s->ask.is_under_way = s->ready = s->is_write = s->is_lookup = s->sample.stale = false;
    s->again.entry = NULL;
    s->again.reserved = 0;
    s->sample.id = 0;
    s->tracking.keeps = redis_client_keeps(c) && !c->asked.past;
    s->tracking.is_answered = false;
    s->silent = c->settings.reply_off || c->settings.reply_skip;
    s->inline_len = 0;
    redis_calls_begin(s);
    list_push(&c->queue.slots, &s->link);
    c->queue.count++;
    c->queue.request_bytes += request_bytes;
    return s;
}

void *redis_slot_state(struct slot *s, size_t bytes)
{
    assert(!s->state);
    return s->state = mem_zalloc(bytes);
}

void redis_slot_hold(struct slot *s) { s->client->queue.barrier = s; }

void redis_slot_decide(struct slot *s)
{
    redis_slot_hold(s);
    s->must_end = true;
}

void redis_slot_is_message(struct slot *s)
{
    s->is_message = true;
    s->client->queue.messages++;
}

void redis_slot_expect_short(struct slot *s)
{
    struct client *c = s->client;
    size_t room = size_min(s->reply_room, REPLY_SHORT_BYTES);

    c->queue.reply_room -= s->reply_room - room;
    s->reply_room = room;
}

str redis_slot_take_messages(struct slot *s, str reply)
{
    str messages;

    reply = parcel_open(reply, &messages);
    s->messages = str_from(mem_copy_of(messages.at, messages.len), messages.len);
    return reply;
}

void redis_slot_send_messages(struct slot *s, u32 keyspace, u32 command)
{
    struct reader r = reader_of(s->messages);
    struct parcel_message m;

    reader_take(&r, s->sent_messages_bytes);
    while (parcel_next(&r, &m) && m.command <= command) {
        struct message out = {keyspace, m.kind, m.channel, m.text};
        s->client->door->publisher = s;
        if (m.kind < PARCEL_KEY_READ) messages_publish(s->client->door, &out);
        s->client->door->publisher = NULL;
        if (m.kind == PARCEL_DENIED && m.text.len && s->call.command)
            acl_log_add_script(s->client, s->call.command->name, m.text.at[0], m.channel);
        s->sent_messages_bytes = s->messages.len - reader_left(&r);
    }
    if (s->sent_messages_bytes == s->messages.len) s->messages.len = s->sent_messages_bytes = 0;
}

static void swap_contents(struct buf *a, struct buf *b)
{
    struct buf old_a = *a, old_b = *b;

    *a = old_b;
    *b = old_a;
    a->limit = old_a.limit;
    b->limit = old_b.limit;
}

/* Whether redis_slot_answer_buffer has left the reply in the slot, for the connection to take. */
static bool can_hand_over(const struct slot *s, str reply)
{
    return !s->ready && reply.at == buf_bytes(&s->bytes) && reply.len == s->bytes.len &&
           !s->client->stream.out.len;
}

/* One reply goes to the connection. */
static void send_reply(struct client *c, struct slot *s, str reply)
{
    if (UNLIKELY(s->messages.len)) redis_slot_send_messages(s, s->ask.keyspace, UINT32_MAX);
    if (UNLIKELY(c->tracking.is_on)) redis_tracking_look(c->door);
    if (c->gone || s->silent) return;
    if (UNLIKELY(reply.len > COPIED_BYTES_MAX) && can_hand_over(s, reply))
        swap_contents(&c->stream.out, &s->bytes);
    else
        buf_append_str(&c->stream.out, reply);
    c->queue.written += reply.len;
    c->door->stats.bytes_out += reply.len;
}

/* Everything at the head that is ready leaves. */
static void drain_queue(struct client *c)
{
    struct list *at;

    while ((at = list_first(&c->queue.slots))) {
        struct slot *s = CONTAINER_OF(at, struct slot, link);
        if (UNLIKELY(s->together != NULL)) redis_together_begin(s);
        if (UNLIKELY(s->block != NULL)) {
            redis_block_begin(s);
            break;
        }
        if (!s->ready) break;
        str reply = s->bytes.len ? buf_str(&s->bytes) : str_from(s->inline_bytes, s->inline_len);
        send_reply(c, s, reply);
        slot_free(s);
    }
}

void redis_slot_keep(struct slot *s, str reply)
{
    buf_clear(&s->bytes);
    s->ready = true;
    s->client->queue.reply_room -= s->reply_room;
    s->client->queue.held_bytes += reply.len;
    if (reply.len <= REPLY_INLINE_BYTES) {
        mem_copy(s->inline_bytes, reply.at, reply.len);
        s->inline_len = (u8)reply.len;
    } else {
        buf_append_str(&s->bytes, reply);
    }
}

/* Replies of one connection tend to be alike: remember the longest, and forget it slowly. */
static void note_length(struct client *c, size_t bytes)
{
    c->queue.reply_guess = (u32)size_max(size_min(bytes, UINT32_MAX),
                                         c->queue.reply_guess - c->queue.reply_guess / 64);
}

void redis_count_lookup(struct redis_door *d, str reply)
{
    bool miss = reply.len >= 1 &&
                (reply.at[0] == '_' || (reply.len >= 2 && reply.at[1] == '-' &&
                                        (reply.at[0] == '$' || reply.at[0] == '*')));
    if (miss)
        d->stats.lookup_misses++;
    else
        d->stats.lookup_hits++;
}

void redis_slot_answer(struct slot *s, str reply)
{
    const str partly_done_text = STR(
        "-UNKNOWN the command has deleted keys, but has not finished; repeat it\r\n");
    struct client *c = s->client;
    struct redis_door *d = c->door;

    assert(!s->ready);
    assert(!s->ask.is_under_way);
    if (UNLIKELY(s->after_ok != NULL) && str_equal(reply, STR("+OK\r\n"))) {
        void (*step)(struct slot *) = s->after_ok;
        s->after_ok = NULL;
        s->is_partly_done = true;
        step(s);
        return;
    }
    if (UNLIKELY(s->is_partly_done) && str_begins(reply, STR("-"))) reply = partly_done_text;
    if (UNLIKELY(s->trace.span != NULL)) redis_trace_end(s, reply);
    redis_calls_end(s, reply);
    if (UNLIKELY(s->sample.id || s->sample.stale)) reply = redis_sample_end(s, reply);
    if (reply.len && reply.at[0] == '-') {
        redis_door_count_error(d, reply);
        reply = redis_retry_spread(d, reply);
    } else if (s->is_lookup) {
        redis_count_lookup(d, reply);
    }
    if (s->reply_room > REPLY_SHORT_BYTES || reply.len > s->reply_room) note_length(c, reply.len);
    if (list_first(&c->queue.slots) == &s->link || MUTANT(reply_leaves_before_its_turn)) {
        send_reply(c, s, reply);
        slot_free(s);
        drain_queue(c);
    } else {
        if (c->queue.barrier == s) c->queue.barrier = NULL;
        redis_slot_keep(s, reply);
    }
    redis_memory_recount(c);
    redis_client_touch(c);
    redis_client_wake(c);
}

void redis_slot_answer_buffer(struct slot *s, struct buf *reply)
{
    if (reply->len > COPIED_BYTES_MAX && list_first(&s->client->queue.slots) == &s->link) {
        swap_contents(&s->bytes, reply);
        reply = &s->bytes;
    }
    redis_slot_answer(s, reply->len ? buf_str(reply) : STR(""));
}

/* What a client sent before it hung up is executed, as Redis does, and nobody misses a read. A connection that is gone is freed with its
 * last slot. */
static bool goes_on(const struct slot *s)
{
    bool is_asked = s->ask.is_under_way || s->gather || s->together;

    return (is_asked && s->is_write) || s->messages.len ||
           (s->must_end && !s->ready && !MUTANT(hung_up_before_it_was_decided));
}

void redis_queue_abandon(struct client *c)
{
    LIST_EACH_SAFE(at, &c->queue.slots)
    {
        struct slot *s = CONTAINER_OF(at, struct slot, link);
        if (goes_on(s)) continue;
        redis_slot_take_back(s);
        slot_free(s);
    }
    drain_queue(c); /* what waited for those alone is the first now */
}

void redis_queue_done(struct client *c)
{
    struct list *at;

    while ((at = list_first(&c->queue.slots))) {
        struct slot *s = CONTAINER_OF(at, struct slot, link);
        redis_slot_take_back(s);
        slot_free(s);
    }
}

/* ---- by time ---- */

void redis_slot_sleep(struct slot *s, nanos until)
{
    struct slots *all = &s->client->door->slots;

    redis_slot_hold(s);
    s->wake_at = until;
    all->wake_at = u64_min(all->wake_at, until);
}

/* A slot that sleeps is its connection's barrier. */
void redis_slots_wake(struct redis_door *d)
{
    nanos now = d->self->now;

    if (now < d->slots.wake_at) return;
    d->slots.wake_at = NANOS_NEVER;
    LIST_EACH(at, &d->frontend.connections)
    {
        struct client *c = CONTAINER_OF(at, struct client, admission.link);
        struct slot *s = c->queue.barrier;
        if (!s || !s->wake_at) continue;
        if (s->wake_at > now)
            d->slots.wake_at = u64_min(d->slots.wake_at, s->wake_at);
        else if (s->finish)
            s->finish(s, NULL);
        else
            redis_slot_answer(s, STR("+OK\r\n"));
    }
}
