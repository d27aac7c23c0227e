/* See fence.h. Both travel as one EXEC, whose second reply is the client's. */
#include "frontend/redis/commands/fence.h"

#include "frontend/redis/dispatch.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"
#include "frontend/redis/script_retry.h"
#include "frontend/redis/together.h"

static bool is_of_locks(const struct redis_command *cmd)
{
    return !strcmp(cmd->name, "q.lock") || !strcmp(cmd->name, "q.renew") ||
           !strcmp(cmd->name, "q.unlock");
}

static bool refuse(const struct call *call, u64 wanted, struct resp_writer *w)
{
    struct buf name = {0};

    core_lock_name_print(wanted, &name);
    resp_errorf(w,
                "FENCED keyspace %.*s accepts only writes prefixed with FENCE %.*s token (the lock "
                "is in database 0); nothing was done",
                STR_ARG(core_str(&call->client->keyspace->name)), STR_ARG(buf_str(&name)));
    buf_done(&name);
    return false;
}

/* Each database has a lock of that name. */
static bool is_wanted(u64 wanted, u8 db, str lock)
{
    u64 named = 0;
    return !db && core_lock_name_parse(lock, &named) && named == wanted;
}

bool redis_fence_lets(const struct call *call, const struct redis_command *cmd, const str *argv,
                      str lock, struct resp_writer *w)
{
    u64 wanted = routes_fence(call->door->routes, call->client->keyspace);

    if (LIKELY(!wanted) || !(cmd->flags & CMD_WRITE) || job_is_exempt(call->client, cmd))
        return true;
    if (is_of_locks(cmd)) lock = argv[1];
    if (is_wanted(wanted, call->client->settings.db, lock)) return true;
    return refuse(call, wanted, w);
}

bool redis_fence_lets_all(const struct call *call, str commands, u32 count, struct resp_writer *w)
{
    u64 wanted = routes_fence(call->door->routes, call->client->keyspace);
    struct reader r = reader_of(commands);
    struct entry_command c;
    bool writes = false, fenced = false;

    for (; wanted && count; count--) {
        err bad = entry_decode_command(&r, &c);
        assert(!bad); /* we wrote it */
        const struct redis_command *cmd = command_of(&kv_commands, c.argv, c.argc);
        writes |= cmd && cmd->flags & CMD_WRITE;
        fenced |= cmd && cmd->run == cmd_fence && c.argc == 3 && is_wanted(wanted, c.db, c.argv[1]);
        entry_command_done(&c);
    }
    return !writes || fenced || refuse(call, wanted, w);
}

static void finish(struct slot *s, const struct gateway_reply *reply)
{
    static const char before[] = "*2\r\n+OK\r\n";
    str bytes = reply->bytes;
    size_t len = sizeof before - 1;

    if (!reply->failed && bytes.len > len && mem_equal(bytes.at, before, len))
        bytes = str_from(bytes.at + len, bytes.len - len);
    redis_slot_answer(s, bytes);
}

static void add(struct client *c, const struct redis_command *cmd, const str *argv, u32 argc,
                struct buf *body)
{
    size_t at = body->len;

    entry_encode_command(c->settings.db, argv, argc, body);
    redis_rights_add(c, cmd, body, at);
}

static struct rcbuf *entry_of(struct call *call, const struct redis_command *cmd)
{
    struct entry e = {.op = ENTRY_EXEC, .flags = redis_client_entry_flags(call->client)};
    struct buf body = {0};

    buf_append_u32(&body, 0); /* watches */
    buf_append_u32(&body, 2);
    add(call->client, call->command, call->argv, 3, &body);
    add(call->client, cmd, call->argv + 3, call->argc - 3, &body);
    e.body = buf_str(&body);
    struct rcbuf *entry = entry_make(&e);
    buf_done(&body);
    return entry;
}

/* The lock's partition, if the command's keys lie there too. */
static struct place place_of(struct call *call, const struct redis_command *cmd)
{
    struct client *c = call->client;
    struct place lock = redis_place(c, call->command, call->argv, 3);
    struct place p = redis_place(c, cmd, call->argv + 3, call->argc - 3);
    struct key_walk k = command_keys(cmd, call->argv + 3, call->argc - 3);
    u32 at;

    if (lock.verdict != PLACE_HERE) return lock;
    if (p.verdict != PLACE_HERE || p.part == lock.part) return p;
    if (!command_next_key(&k, &at)) return lock; /* anywhere */
    return (struct place){
        .verdict = PLACE_APART, .one = call->argv[1], .other = call->argv[3 + at]};
}

/* The lock's partition votes with the others, and keeps the lock's key until the decision. */
static void run_apart(struct slot *s, struct rcbuf *entry)
{
    struct entry e;

    err bad = entry_decode(rcbuf_str(entry), &e);
    assert(!bad);
    s->is_write = s->call.command->flags & CMD_WRITE;
    redis_together_retry(s, &e, false);
    rcbuf_unref(entry);
}

static void run(struct call *call)
{
    struct client *c = call->client;
    const struct redis_command *cmd = redis_inner_command(call, 3);

    if (!cmd) return;
    struct place p = place_of(call, cmd);
    bool is_apart = p.verdict == PLACE_APART && redis_together_may(c);
    if (p.verdict != PLACE_HERE && !is_apart) {
        redis_place_refuse(c, &p, &call->w);
        return;
    }
    call->later = true;
    struct slot *s = redis_slot_push(c, call->request_bytes);
    s->call.command = cmd;
    s->finish = finish;
    if (is_apart) {
        run_apart(s, entry_of(call, cmd));
        return;
    }
    if (cmd->flags & CMD_AS_SCRIPT && redis_scripts_may_spread(c)) redis_slot_hold(s);
    redis_slot_ask(s, p.partition, cmd->flags & CMD_WRITE ? GATEWAY_WRITE : GATEWAY_READ,
                   entry_of(call, cmd));
}

void redis_fenced_run(struct call *call)
{
    call->w = redis_reply_begin(call->client);
    run(call);
    if (call->later)
        redis_reply_leave(call->door);
    else
        redis_reply_end(call->client, &call->w, call->request_bytes);
}
