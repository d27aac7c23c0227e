/* SUBSCRIBE, PUBLISH and their kin: pubsub/ has who listens, and the way to other nodes. */
#include "frontend/redis/commands/pubsub.h"

#include "base/mem.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/long_call.h"
#include "frontend/redis/place.h"
#include "frontend/redis/pubsub/deliver.h"
#include "frontend/redis/pubsub/publish.h"
#include "frontend/redis/rights.h"
#include "frontend/redis/version.h"

#define RESERVE_PARTS 64 /* a keyspace may have one such part of the memory, whatever others hold */

static const char *const subscribe_words[CHANNEL_KINDS] = {"subscribe", "psubscribe", "ssubscribe"};
static const char *const unsubscribe_words[CHANNEL_KINDS] = {"unsubscribe", "punsubscribe",
                                                             "sunsubscribe"};

bool redis_client_only_listens(const struct client *c)
{
    return c->subscriber && c->settings.proto < 3;
}

static void recount(struct redis_door *d)
{
    room_change(&d->bulkhead->room, ROOM_SUBSCRIPTIONS, d->subscriptions_counted,
                d->subscriptions.bytes);
    d->subscriptions_counted = d->subscriptions.bytes;
}

/* Shard channels are counted by themselves. */
static void put_confirmation(struct resp_writer *w, const struct client *c, const char *word,
                             enum channel_kind kind, const str *name)
{
    u32 count = kind == CHANNEL_SHARD
                    ? subscriptions_of(c, CHANNEL_SHARD)
                    : subscriptions_of(c, CHANNEL_PLAIN) + subscriptions_of(c, CHANNEL_PATTERN);

    resp_push(w, 3);
    resp_bulk_text(w, word);
    if (name)
        resp_bulk(w, *name);
    else
        resp_null(w);
    resp_integer(w, count);
}

/* ---- SUBSCRIBE ---- */

struct subscribing { /* the others do not all know yet that these are listened to here */
    struct awaited awaited;
    struct hearing hearing;
    u32 keyspace;
    enum channel_kind kind;
    struct buf args;
};

static void listen_to(struct client *c, enum channel_kind kind, const str *names, u32 count)
{
    for (u32 i = 0; i < count; i++) others_listen(c->door, c->keyspace->id, kind, names[i]);
}

/* Behind listen_to. The confirmations go to w. */
static void subscribe_now(struct client *c, enum channel_kind kind, const str *names, u32 count,
                          struct resp_writer *w)
{
    struct redis_door *d = c->door;

    for (u32 i = 0; i < count; i++) {
        if (!subscriptions_add(&d->subscriptions, c, kind, names[i]))
            others_unlisten(d, c->keyspace->id, kind, names[i]); /* it was counted before */
        put_confirmation(w, c, subscribe_words[kind], kind, &names[i]);
    }
    recount(d);
}

/* They are no replies that could be off. */
static void subscribe_and_tell(struct client *c, enum channel_kind kind, const str *names,
                               u32 count)
{
    struct buf out = {0};
    struct resp_writer w = {&out, c->settings.proto};

    subscribe_now(c, kind, names, count, &w);
    redis_push(c, buf_str(&out));
    buf_done(&out);
}

static enum channel_kind kind_subscribed_by(const struct redis_command *cmd)
{
    if (cmd->serve == door_subscribe) return CHANNEL_PLAIN;
    return cmd->serve == door_psubscribe ? CHANNEL_PATTERN : CHANNEL_SHARD;
}

/* Behind listen_to and a wait. Each confirmation leaves before a message of its channel can. */
static void subscribe_late(struct client *c, enum channel_kind kind, const str *name)
{
    if (redis_rights_keep_channel(c, kind, *name))
        subscribe_and_tell(c, kind, name, 1);
    else
        others_unlisten(c->door, c->keyspace->id, kind, *name);
}

static void subscribe_in_slices(struct call *call)
{
    for (u32 i = 1; i < call->argc; i++) {
        (void)redis_long_call_step(call);
        subscribe_late(call->client, kind_subscribed_by(call->command), &call->argv[i]);
    }
}

static void on_heard(struct hearing *h)
{
    awaited_close(&CONTAINER_OF(h, struct subscribing, hearing)->awaited);
}

static void subscribing_answer(struct awaited *a)
{
    struct subscribing *s = CONTAINER_OF(a, struct subscribing, awaited);
    struct reader r = reader_of(buf_str(&s->args));
    struct entry_command args;

    err bad = entry_decode_command(&r, &args);
    assert(!bad); /* we wrote it */
    bool is_long = args.argc > LONG_CALL_ITEMS;
    if (is_long) redis_long_call_start(a->slot, subscribe_in_slices, args.argv, args.argc);
    for (u32 i = 1; !is_long && i < args.argc; i++)
        subscribe_late(a->slot->client, s->kind, &args.argv[i]);
    entry_command_done(&args);
    buf_clear(&s->args); /* they are subscriptions now, or the long call's */
    if (!is_long) redis_slot_answer(a->slot, STR(""));
}

static void subscribing_free(struct awaited *a)
{
    struct subscribing *s = CONTAINER_OF(a, struct subscribing, awaited);
    struct reader r = reader_of(buf_str(&s->args));
    struct entry_command args;

    hearing_cancel(&s->hearing);
    if (s->args.len && !entry_decode_command(&r, &args)) {
        for (u32 i = 1; i < args.argc; i++)
            others_unlisten(a->slot->client->door, s->keyspace, s->kind, args.argv[i]);
        entry_command_done(&args);
    }
    buf_done(&s->args);
    mem_free(s);
}

static bool must_wait(struct call *call, enum channel_kind kind)
{
    struct client *c = call->client;
    struct subscribing *s = mem_zalloc(sizeof *s);

    s->hearing.done = on_heard;
    bool must_hear = others_must_hear(c->door, &s->hearing);
    if (!must_hear && call->argc <= LONG_CALL_ITEMS) {
        mem_free(s);
        return false;
    }
    s->kind = kind;
    s->keyspace = c->keyspace->id;
    s->awaited.answer = subscribing_answer;
    s->awaited.free = subscribing_free;
    entry_encode_command(0, call->argv, call->argc, &s->args);
    struct slot *slot = redis_slot_push(c, call->request_bytes);
    redis_slot_hold(slot);
    awaited_begin(&s->awaited, slot); /* it is open until all have heard */
    if (!must_hear) awaited_close(&s->awaited);
    return true;
}

static bool has_room(struct call *call)
{
    const struct room *room = &call->door->bulkhead->room;
    size_t bytes = 0;

    for (u32 i = 1; i < call->argc; i++) bytes += subscriptions_bytes_for(call->argv[i]);
    if (room_has(room, ROOM_SUBSCRIPTIONS, bytes)) return true;
    const struct keyspace_channels *k = subscriptions_in(&call->door->subscriptions,
                                                         call->client->keyspace->id);
    for (u32 i = 0; k && i < CHANNEL_KINDS; i++)
        bytes += k->name_bytes[i] + k->subscriptions[i] * subscriptions_bytes_for(STR(""));
    if (bytes <= room->bytes_max / RESERVE_PARTS && !admission_is_overdrawn(call->door->admission))
        return true;
    resp_error(&call->w, "OVERLOADED retry=100 limit=memory.subscriptions the subscriptions of all "
                         "connections hold too much memory; nothing was done");
    return false;
}

/* A client that goes by the map of slots is told which node to ask, as for a key. */
static bool is_elsewhere(struct call *call)
{
    struct place p = redis_place(call->client, call->command, call->argv, call->argc);

    if (p.verdict != PLACE_MOVED) return false;
    redis_place_refuse(call->client, &p, &call->w);
    return true;
}

/* The confirmations are part of the EXEC's reply, so messages wait behind that reply. */
static void subscribe_in_exec(struct call *call, enum channel_kind kind)
{
    struct client *c = call->client;

    call->counted->has_subscribed = true;
    call->counted->awaited.slot->holds_messages = true;
    for (u32 i = 1; i < call->argc && redis_rights_keep_channel(c, kind, call->argv[i]); i++) {
        listen_to(c, kind, &call->argv[i], 1);
        subscribe_now(c, kind, &call->argv[i], 1, &call->w);
        (void)redis_long_call_step(call);
    }
}

static void subscribe(struct call *call, enum channel_kind kind)
{
    struct client *c = call->client;
    const str *names = call->argv + 1;
    u32 count = call->argc - 1;

    if (c->gone) return; /* nobody listens */
    if ((kind == CHANNEL_SHARD && is_elsewhere(call)) || !has_room(call)) return;
    if (call->in_exec) {
        subscribe_in_exec(call, kind);
        return;
    }
    redis_reply_leave(call->door);
    call->later = true;
    listen_to(c, kind, names, count);
    if (!must_wait(call, kind)) subscribe_and_tell(c, kind, names, count);
}

void door_subscribe(struct call *call) { subscribe(call, CHANNEL_PLAIN); }
void door_psubscribe(struct call *call) { subscribe(call, CHANNEL_PATTERN); }
void door_ssubscribe(struct call *call) { subscribe(call, CHANNEL_SHARD); }

/* ---- UNSUBSCRIBE ---- */

static void unsubscribe_one(struct client *c, enum channel_kind kind, str name,
                            struct resp_writer *w)
{
    struct redis_door *d = c->door;

    if (subscriptions_remove(&d->subscriptions, c, kind, name))
        others_unlisten(d, c->keyspace->id, kind, name);
    put_confirmation(w, c, unsubscribe_words[kind], kind, &name);
}

/* The oldest of the client's. */
static void unsubscribe_first(struct client *c, enum channel_kind kind, struct resp_writer *w)
{
    struct buf name = {0};

    buf_append_str(&name, channel_name(subscriptions_first(c, kind)));
    unsubscribe_one(c, kind, buf_str(&name), w);
    buf_done(&name);
}

/* The confirmations so far leave before other work can push a message. */
static void step_after(const struct call *call, struct buf *confirmations)
{
    if (call->long_call && !call->in_exec) {
        redis_push(call->client, buf_str(confirmations));
        buf_clear(confirmations);
    }
    (void)redis_long_call_step(call);
}

static void unsubscribe_from(struct call *call, enum channel_kind kind, struct resp_writer *w)
{
    struct client *c = call->client;

    for (u32 i = 1; i < call->argc; i++) {
        unsubscribe_one(c, kind, call->argv[i], w);
        step_after(call, w->out);
    }
    if (call->argc > 1) return;
    if (!subscriptions_of(c, kind)) put_confirmation(w, c, unsubscribe_words[kind], kind, NULL);
    while (subscriptions_of(c, kind)) {
        unsubscribe_first(c, kind, w);
        step_after(call, w->out);
    }
}

static void unsubscribe(struct call *call, enum channel_kind kind)
{
    struct buf out = {0};
    struct resp_writer w = {&out, call->client->settings.proto};
    u32 count = call->argc > 1 ? call->argc - 1 : subscriptions_of(call->client, kind);

    if (redis_long_call_defers(call, count)) return;
    if (call->in_exec) {
        unsubscribe_from(call, kind, &call->w);
    } else {
        redis_reply_leave(call->door);
        call->later = true;
        unsubscribe_from(call, kind, &w);
        redis_push(call->client, buf_str(&out));
        buf_done(&out);
    }
    recount(call->door);
}

void door_unsubscribe(struct call *call) { unsubscribe(call, CHANNEL_PLAIN); }
void door_punsubscribe(struct call *call) { unsubscribe(call, CHANNEL_PATTERN); }
void door_sunsubscribe(struct call *call) { unsubscribe(call, CHANNEL_SHARD); }

void redis_subscriptions_drop_in(struct call *call)
{
    struct client *c = call->client;
    struct redis_door *d = c->door;

    for (u32 kind = 0; kind < CHANNEL_KINDS; kind++)
        while (subscriptions_of(c, (enum channel_kind)kind)) {
            const struct channel *ch = subscriptions_first(c, (enum channel_kind)kind);
            others_unlisten(d, ch->keyspace->keyspace, (enum channel_kind)kind, channel_name(ch));
            subscriptions_remove_first(&d->subscriptions, c, (enum channel_kind)kind);
            (void)redis_long_call_step(call);
        }
    recount(d);
}

void redis_subscriptions_drop(struct client *c)
{
    redis_subscriptions_drop_in(&(struct call){.client = c});
}

void redis_subscriptions_drop_gone(struct client *c)
{
    if (subscriptions_count(c) > LONG_CALL_ITEMS)
        redis_long_call_start(redis_slot_push(c, 0), redis_subscriptions_drop_in, NULL, 0);
    else
        redis_subscriptions_drop(c);
}

/* ---- PUBLISH ---- */

/* The reply comes when all nodes with subscribers have said how many. */
static void publish_and_count(struct call *call, const struct message *m)
{
    struct slot *s = redis_slot_push(call->client, call->request_bytes);

    redis_slot_expect_short(s);
    redis_slot_is_message(s);
    struct counted *r = counted_new(s);
    struct buf text = {0};
    counted_publish(r, m, &text);
    counted_seal(r, &text);
}

static void publish_here(struct call *call, const struct message *m)
{
    struct client *c = call->client;
    /* A slot holds the client's own message back. */
    bool needs_slot = c->subscriber && redis_version(call->door) >= REDIS_7_2;
    u32 receivers;

    if (needs_slot || !messages_deliver(call->door, m, NULL, &receivers)) {
        publish_and_count(call, m);
        return;
    }
    u8 text[RESP_I64_TEXT + 3];

    if (!c->queue.count) {
        struct resp_writer w = redis_reply_begin(c);
        resp_integer(&w, receivers);
        redis_reply_end(c, &w, call->request_bytes);
        return;
    }
    text[0] = ':';
    u32 len = 1 + resp_format_i64(receivers, text + 1);
    text[len++] = '\r';
    text[len++] = '\n';
    struct slot *s = redis_slot_push(c, call->request_bytes);
    redis_slot_expect_short(s);
    redis_slot_is_message(s);
    redis_slot_answer(s, str_from(text, len));
}

static void publish(struct call *call, enum channel_kind kind)
{
    struct client *c = call->client;
    struct message m = {c->keyspace->id, (u8)kind, call->argv[1], call->argv[2]};

    if (kind == CHANNEL_SHARD && is_elsewhere(call)) return;
    if (call->in_exec) {
        counted_publish(call->counted, &m, call->w.out);
        return;
    }
    enum others_listening others = others_listening(call->door, &m);
    if (others == OTHERS_FULL) {
        resp_error(&call->w, "OVERLOADED retry=100 limit=peer.queue-bytes a node with subscribers "
                             "does not keep up; nothing was done");
        return;
    }
    redis_reply_leave(call->door); /* the publisher may listen itself */
    call->later = true;
    if (others == OTHERS_NONE)
        publish_here(call, &m);
    else
        publish_and_count(call, &m);
}

void door_publish(struct call *call) { publish(call, CHANNEL_PLAIN); }
void door_spublish(struct call *call) { publish(call, CHANNEL_SHARD); }
