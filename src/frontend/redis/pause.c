/* See pause.h. */
#include "frontend/redis/pause.h"

#include "model/kv/redis/script_reads.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/place.h"

void redis_pause(struct redis_door *d, nanos until, bool all)
{
    /* A shorter or milder one does not end the one there is. */
    d->pause.until = u64_max(d->pause.until, until);
    d->pause.all |= all;
    admission_wake_at(d->admission, d->pause.until);
}

static void wake_all(struct redis_door *d)
{
    struct list *at;

    while ((at = list_first(&d->pause.waiting))) {
        list_remove(at);
        redis_client_wake(CONTAINER_OF(at, struct client, paused));
    }
}

void redis_unpause(struct redis_door *d)
{
    d->pause.until = 0;
    d->pause.all = false;
    wake_all(d);
}

static void look_for_map(struct redis_door *d)
{
    bool is_awaited = access_is_awaited(d->access);

    if (is_awaited && d->self->now < d->pause.map_look) {
        admission_wake_at(d->admission, d->pause.map_look);
        return;
    }
    d->pause.map_look = is_awaited ? NANOS_NEVER : 0;
    wake_all(d);
}

void redis_pause_turn(struct redis_door *d)
{
    if (UNLIKELY(d->pause.map_look)) look_for_map(d);
    if (LIKELY(!d->pause.until)) return;
    if (d->self->now >= d->pause.until)
        redis_unpause(d);
    else
        admission_wake_at(d->admission, d->pause.until);
}

/* In Redis these reach the replicas, too. */
static bool is_replicated(const struct redis_command *cmd)
{
    static const char *const names[] = {"pfcount", "publish", "spublish"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (!strcmp(cmd->name, names[i])) return true;
    return false;
}

/* A script or function of this keyspace that says so itself. */
static bool only_reads(const struct client *c, const struct redis_command *cmd, const str *argv)
{
    u64 part;
    struct partition *h = routes_count(c->door->routes, c->keyspace)
                              ? routes_at(c->door->routes, c->keyspace, 0, &part)
                              : NULL;

    parts_hold(node_parts(c->door->node), h);
    return kv_script_only_reads(h && h->part ? part_machine(h->part) : NULL, cmd, argv);
}

static bool may_write(const struct client *c, const struct redis_command *cmd, const str *argv)
{
    if (cmd->flags & CMD_AS_SCRIPT && cmd->flags & CMD_WRITE) return !only_reads(c, cmd, argv);
    return cmd->flags & CMD_WRITE || is_replicated(cmd);
}

static bool transaction_may_write(const struct client *c)
{
    struct reader r = reader_of(buf_str(&c->tx->commands));
    bool writes = c->tx->record_count > 0;

    for (u32 i = 0; i < c->tx->command_count && !writes; i++) {
        struct entry_command args;
        err e = entry_decode_command(&r, &args);
        assert(!e); /* the door wrote it */
        writes = may_write(c, command_of(&kv_commands, args.argv, args.argc), args.argv);
        entry_command_done(&args);
    }
    return writes;
}

bool redis_pause_for_map(struct client *c)
{
    struct pause *p = &c->door->pause;
    nanos until = c->seen_at + c->door->config->request_timeout;

    if (!p->map_look || c->door->self->now >= until) return false;
    p->map_look = u64_min(p->map_look, until);
    admission_wake_at(c->door->admission, p->map_look);
    if (list_is_empty(&c->paused)) list_push(&p->waiting, &c->paused);
    return true;
}

bool redis_pause_holds(const struct call *call)
{
    struct client *c = call->client;
    struct pause *p = &call->door->pause;
    bool queues = redis_transaction_is_open(c), is_exec = call->command->serve == door_exec;

    if (LIKELY(!p->until) || (queues && !is_exec)) return false;
    bool writes = is_exec && queues ? transaction_may_write(c)
                                    : may_write(c, call->command, call->argv);
    /* It has to be possible to end a pause. */
    if (!writes && (!p->all || call->command->flags & CMD_ADMIN)) return false;
    if (list_is_empty(&c->paused)) list_push(&p->waiting, &c->paused);
    return true;
}
