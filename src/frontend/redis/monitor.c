/* See monitor.h. */
#include "frontend/redis/monitor.h"

#include "model/kv/redis/machine.h"
#include "server/node/node_calls.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "model/kv/redis/context.h"

static void tell(struct redis_door *d, u8 db, const char *from, const str *argv, u32 argc)
{
    u64 us = node_time_us(d->node);
    struct buf line = {0};

    buf_printf(&line, "+%llu.%06llu [%u %s]", (unsigned long long)(us / 1000000),
               (unsigned long long)(us % 1000000), db, from);
    redis_args_quote(argv, argc, &line);
    buf_append_text(&line, "\r\n");
    LIST_EACH(at, &d->monitors)
    redis_push(CONTAINER_OF(at, struct client, monitor), buf_str(&line));
    buf_done(&line);
}

/* A script has called a command, here or at any node that it runs for. */
static void on_script_call(void *context, const struct redis_command *cmd, u8 db, const str *argv,
                           u32 argc, str reply)
{
    struct redis_door *d = context;
    bool failed = reply.len && reply.at[0] == '-';

    if (str_equal(reply, STR(KV_CALL_REJECTED))) {
        redis_calls_reject(d, cmd);
        return;
    }
    redis_calls_add(d, cmd, failed);
    if (UNLIKELY(!list_is_empty(&d->monitors))) tell(d, db, "lua", argv, argc);
}

void redis_monitor_init(struct redis_door *d)
{
    list_init(&d->monitors);
    *node_script_watch(d->node) = (struct kv_script_watch){on_script_call, d};
}

void redis_monitor_done(struct redis_door *d)
{
    *node_script_watch(d->node) = (struct kv_script_watch){0};
}

void redis_monitor_begin(struct client *c)
{
    if (list_is_empty(&c->monitor)) list_push(&c->door->monitors, &c->monitor);
}

void redis_monitor_end(struct client *c) { list_remove(&c->monitor); }

static void tell_of(struct client *from, const struct redis_command *cmd, u8 db, const str *argv,
                    u32 argc)
{
    if (cmd->flags & CMD_ADMIN)
        return; /* as in Redis: those of an administrator are nobody's business */
    tell(from->door, db, redis_client_address(from), argv, argc);
}

void redis_monitor_tell(const struct call *call, u8 db)
{
    tell_of(call->client, call->command, db, call->argv, call->argc);
}

static void tell_next(struct client *from, const struct redis_command *cmd, struct reader *r)
{
    struct entry_command c;

    err e = entry_decode_command(r, &c);
    assert(!e); /* the door wrote it */
    tell_of(from, cmd, c.db, c.argv, c.argc);
    entry_command_done(&c);
}

void redis_monitor_tell_queued(struct client *from)
{
    const struct transaction *t = from->tx;

    if (!redis_transaction_is_open(from) || t->dirty) return;
    struct reader commands = reader_of(buf_str(&t->commands)),
                  locals = reader_of(buf_str(&t->locals)),
                  numbers = reader_of(buf_str(&t->numbers));
    for (size_t i = 0; i < t->steps.len; i++)
        tell_next(from, redis_call_at(reader_u16(&numbers)),
                  buf_bytes(&t->steps)[i] == STEP_DATA ? &commands : &locals);
}
