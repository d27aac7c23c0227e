/* The policy of a keyspace with an origin, and the requests that miss. */
#include "feature/origins/feature.h"

#include "feature/origins/origins.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/together.h"
#include "frontend/redis/txn/workplace.h"
#include "model/kv/redis/origin_commands.h"
#include "replica/part/session.h"
#include "server/node/node_calls.h"
#include "server/txn/strategy.h"

/* ---- The policy ---- */

static bool find_definition(const struct call *call, struct origin_definition *out)
{
    const struct core_definition *d = core_origin_of(routes_map(call->door->routes),
                                                     call->client->keyspace->id);
    struct problem problem;

    return d && origin_parse(d->text, out, &problem);
}

/* calls.c refuses the delivery in any case, but a write-behind is acknowledged before that. */
static bool writes_outside_path(const struct call *call)
{
    const struct redis_command *cmd = call->command;
    struct origin_definition d;

    if (!(cmd->flags & CMD_WRITE) || !command_has_keys(cmd) || call->client->settings.db ||
        cmd->flags & CMD_INTERNAL || cmd->run == cmd_q_invalidate || !find_definition(call, &d) ||
        !d.settings.write_mode)
        return false;
    struct key_walk k = command_keys(cmd, call->argv, call->argc);
    for (u32 at; command_next_key(&k, &at);) {
        str key = call->argv[at];
        if (str_begins(key, d.settings.prefix) && origin_is_valid_key(&d.settings, key) &&
            origin_key_leaves_path(&d, key))
            return true;
    }
    return false;
}

static const char *refusal_of(const struct call *call)
{
    const struct redis_command *cmd = call->command;
    bool uses_keys = command_has_keys(cmd) || cmd->serve == door_at ||
                     cmd->serve == door_q_explain || cmd->run == cmd_flushdb ||
                     cmd->run == cmd_flushall || cmd->run == cmd_swapdb;

    /* A session would store the miss as the reply. */
    if (cmd->serve == door_q_session_call || cmd->serve == door_q_session_once)
        return "ERR a keyspace with an origin has no Q.SESSION CALL";
    if (call->client->keyspace->origin_is_restored && uses_keys && !(cmd->flags & CMD_INTERNAL))
        return KV_ORIGIN_ERROR "the origin was restored from a backup; confirm it with `quorate "
                               "origin set`, or run `quorate origin drop`";
    return writes_outside_path(call) ? "ERR " ORIGIN_DOT_SEGMENT : NULL;
}

/* With write=through an unconditional write can stop, too. */
static bool may_miss(const struct call *call)
{
    const struct redis_command *cmd = call->command;
    struct origin_definition definition;

    if (cmd->flags & CMD_INTERNAL || cmd->run == cmd_q_invalidate) return false;
    if (!command_has_keys(cmd))
        return cmd->serve == door_exec || cmd->serve == door_at || cmd->serve == door_q_explain ||
               cmd->serve == door_q_txn_commit;
    if (cmd->flags & CMD_AS_SCRIPT || cmd->run == cmd_fence ||
        origin_command_reads(cmd, call->argv, call->argc))
        return true;
    return find_definition(call, &definition) &&
           definition.settings.write_mode == ORIGIN_WRITE_THROUGH;
}

/* If a command can miss, no later request of the connection is parsed before its reply. */
static void keep_order(const struct call *call)
{
    struct reply_queue *q = &call->client->queue;
    struct slot *last = CONTAINER_OF(q->slots.prev, struct slot, link);

    if (!last->ready && !q->barrier && may_miss(call)) redis_slot_hold(last);
}

static enum policy_verdict check(struct call *call, enum call_path path, struct resp_writer *error)
{
    return policy_refuse(error, path == CALL_GENERATED
                                    ? "ERR a keyspace with an origin has no FT.DROPINDEX with DD"
                                    : refusal_of(call));
}

static bool applies(const struct core *map, const struct keyspace_routes *k)
{
    (void)map;
    return k->has_origin;
}

const struct keyspace_policy origin_policy = {.applies = applies,
                                              .paths = CALL_DIRECT | CALL_GENERATED,
                                              .check = check,
                                              .submitted = keep_order};

/* ---- Prefetching: a miss names one key, and the request's other keys load beside it ---- */

static void prefetch_command(struct origins *o, u32 keyspace, struct reader *commands)
{
    struct entry_command c;

    err bad = entry_decode_command(commands, &c);
    assert(!bad); /* this node wrote it */
    const struct redis_command *cmd = command_of(&kv_commands, c.argv, c.argc);
    if (cmd && !c.db && (cmd->flags & CMD_AS_SCRIPT || origin_command_reads(cmd, c.argv, c.argc))) {
        struct key_walk k = command_keys(cmd, c.argv, c.argc);
        for (u32 at; command_next_key(&k, &at);)
            origin_load_in_background(o, keyspace, c.argv[at], false);
    }
    entry_command_done(&c);
}

static void prefetch_entry(struct origins *o, u32 keyspace, const struct entry *e)
{
    struct reader r = reader_of(e->body);
    bool is_exec = e->op == ENTRY_EXEC;

    for (u32 watches = is_exec ? reader_u32(&r) : 0; watches; watches--) {
        reader_str(&r, 1 + 1 + 8);
        reader_str(&r, reader_u32(&r));
    }
    for (u32 count = is_exec ? reader_u32(&r) : 1; count; count--)
        prefetch_command(o, keyspace, &r);
}

/* Prefetches unless `o` is NULL. Returns whether a command is for the keyspace. */
static bool visit_txn(struct origins *o, u32 keyspace, const struct txn *t)
{
    bool has_keyspace = false;

    for (struct reader r = reader_of(buf_str(&t->commands)); reader_left(&r);) {
        bool is_meant = reader_u32(&r) == keyspace;
        struct reader command = reader_of(reader_str(&r, reader_u32(&r)));
        has_keyspace |= is_meant;
        if (is_meant && o) prefetch_command(o, keyspace, &command);
    }
    return has_keyspace;
}

/* ---- Waiting ---- */

void origin_fail_slot(struct slot *s, const char *error)
{
    struct buf text = {0};

    if (s->together) redis_together_leave(s);
    resp_error(&(struct resp_writer){&text, 2}, error);
    if (s->finish)
        s->finish(s, &(struct gateway_reply){.bytes = buf_str(&text)});
    else
        redis_slot_answer(s, buf_str(&text));
    buf_done(&text);
}

static void send_again(const struct origin_waiter *w)
{
    struct slot *s = w->slot;
    struct partition *h = parts_way(node_parts(s->client->door->node), w->partition);

    if (!h || !h->gateway) {
        origin_fail_slot(s, "TRYAGAIN the partition has changed during a load; nothing was done");
        return;
    }
    s->req.deadline = w->deadline;
    redis_slot_ask(s, h, s->req.kind, rcbuf_ref(w->entry));
}

void origin_waiter_end(struct origin_waiter *w, const char *error)
{
    struct redis_door *d = w->slot->client->door;

    list_remove(&w->link);
    routes_look(d->routes);
    if (!error && d->self->now >= w->deadline)
        error = KV_ORIGIN_ERROR
            "a key was not ready before the request's deadline; nothing was done";
    if (error)
        origin_fail_slot(w->slot, error);
    else if (w->entry)
        send_again(w);
    else
        redis_together_resume(w->slot);
    rcbuf_unref(w->entry);
    mem_free(w);
}

/* The slot outlives its connection, because a write that was sent is executed in any case. */
static struct origin_waiter *waiter_new(struct slot *s, nanos deadline)
{
    struct origin_waiter *w = mem_zalloc(sizeof *w);

    redis_slot_decide(s);
    w->slot = s;
    w->deadline = deadline;
    return w;
}

static void wait_with_entry(struct slot *s, str key)
{
    struct client *c = s->client;
    struct origins *o = origins_of(c->door);
    struct entry e;

    err bad = entry_decode(rcbuf_str(s->req.entry), &e);
    assert(!bad); /* this node wrote it */
    /* This node did not know of the origin, or of its write mode, when it sent the request. */
    if (s->link.next != &c->queue.slots || session_is_client(&e.session)) {
        origin_fail_slot(s, "TRYAGAIN the keyspace's origin is changing; nothing was done");
        return;
    }
    struct origin_waiter *w = waiter_new(s, s->ask.began + redis_client_patience(c));
    w->partition = s->ask.order->part;
    w->entry = entry_make(&(struct entry){
        .op = e.op, .flags = e.flags & (u8) ~(ENTRY_NO_MEMORY | ENTRY_NO_SPACE), .body = e.body});
    if (origin_load_for(o, s->ask.keyspace, key, w)) prefetch_entry(o, s->ask.keyspace, &e);
}

/* A script can return any text as its error, so the keyspace has to be the request's. */
static bool retry_entry(struct slot *s, str reply)
{
    struct buf key = {0};
    u32 keyspace;
    bool is_miss = origin_read_miss(reply, &keyspace, &key) && keyspace == s->ask.keyspace;

    if (is_miss) wait_with_entry(s, buf_str(&key));
    buf_done(&key);
    return is_miss;
}

static bool retry_txn(struct slot *s, str reply, const struct txn *t)
{
    struct origins *o = origins_of(s->client->door);
    struct buf key = {0};
    u32 keyspace;
    bool is_miss = origin_read_miss(reply, &keyspace, &key) && visit_txn(NULL, keyspace, t);

    if (is_miss && origin_load_for(o, keyspace, buf_str(&key), waiter_new(s, t->spec.deadline)))
        (void)visit_txn(o, keyspace, t);
    buf_done(&key);
    return is_miss;
}

static void prepare_txn(struct workplace *w, const struct core *map, u32 keyspace)
{
    struct origin_copy origin;

    if (origin_copy_init(&origin, map, keyspace))
        workplace_use_origin(w, keyspace, &origin.definition.settings);
    origin_copy_done(&origin);
}

const struct redis_hooks origin_hooks = {.retry_entry = retry_entry,
                                         .retry_txn = retry_txn,
                                         .holds_reply = origin_holds_reply,
                                         .prepare_txn = prepare_txn};
