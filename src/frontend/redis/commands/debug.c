/* DEBUG, where the configuration allows it: what test suites of clients call. */
#include "base/mem.h"
#include "frontend/redis/extension.h"
#include "model/kv/redis/samples.h"
#include "frontend/redis/dispatch.h"

static void reply_unknown(struct call *call)
{
    resp_errorf(&call->w,
                "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try DEBUG HELP.",
                (int)size_min(call->argv[1].len, 128), (const char *)call->argv[1].at);
}

/* Seconds with a fraction, as Redis takes them; what is no number is 0. */
static nanos read_seconds(str text)
{
    nanos whole = 0, fraction = 0, unit = NANOS_SEC;
    size_t i = 0;

    for (; i < text.len && text.at[i] >= '0' && text.at[i] <= '9' && whole < 1000000; i++)
        whole = whole * 10 + (nanos)(text.at[i] - '0');
    if (i < text.len && text.at[i] == '.') {
        for (i++; i < text.len && text.at[i] >= '0' && text.at[i] <= '9' && unit > 1; i++) {
            unit /= 10;
            fraction += (nanos)(text.at[i] - '0') * unit;
        }
    }
    return whole * NANOS_SEC + fraction;
}

/* Only this connection sleeps: its next requests wait behind this one. */
static void debug_sleep(struct call *call)
{
    if (call->in_exec) {
        resp_simple(&call->w, "OK");
        return;
    }
    call->later = true;
    struct slot *s = redis_slot_push(call->client, call->request_bytes);
    redis_slot_sleep(s, call->door->self->now + read_seconds(call->argv[2]));
}

/* These are about parts of Redis that do not exist here. tests/redis/suite.py reads the log line,
 * and does not count a test that used one. The argument 0 asks for what holds anyway. */
static void debug_no_effect(struct call *call)
{
    if (!str_equal(call->argv[call->argc - 1], STR("0")))
        env_log(call->door->env, LOG_INFO, "DEBUG %.*s has no effect here", STR_ARG(call->argv[1]));
    resp_simple(&call->w, "OK");
}

static void debug_log(struct call *call)
{
    char text[512];
    size_t len = size_min(call->argv[2].len, sizeof text);

    for (size_t i = 0; i < len; i++)
        text[i] = call->argv[2].at[i] < ' ' ? ' ' : (char)call->argv[2].at[i];
    env_log(call->door->env, LOG_INFO, "DEBUG LOG: %.*s", (int)len, text);
    resp_simple(&call->w, "OK");
}

static void debug_set_active_expire(struct call *call)
{
    node_pause_sweep(call->door->node, str_equal(call->argv[2], STR("0")));
    resp_simple(&call->w, "OK");
}

/* The keyspace answers, to a subcommand of OBJECT. */
static void ask_object(struct call *call, const char *subcommand)
{
    const struct redis_command *object = command_find(&kv_commands, STR("object"));
    struct entry header = {.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(call->client)};

    if (call->in_exec) {
        resp_error(&call->w, "ERR this command is not allowed inside a transaction");
        return;
    }
    str *argv = mem_copy_of(call->argv, call->argc * sizeof *argv);
    const str *before = call->argv;
    argv[0] = STR("object");
    argv[1] = str_of(subcommand);
    call->argv = argv;
    redis_submit_inner(call, command_sub(object, argv[1]), 0, &header);
    call->argv = before;
    mem_free(argv);
}

#define RELOAD_TIME_MAX (60 * NANOS_SEC)

struct reload {
    nanos deadline;
    bool has_begun; /* its checkpoint, which has all earlier writes of its connection */
};

static void continue_reload(struct slot *s, const struct gateway_reply *none)
{
    struct redis_door *d = s->client->door;
    struct reload *r = s->state;

    (void)none;
    if (!r->has_begun && s->client->queue.count == 1) r->has_begun = node_checkpoint(d->node);
    if (r->has_begun && !node_is_checkpointing(d->node) && node_drop_cache(d->node))
        redis_slot_answer(s, STR("+OK\r\n"));
    else if (d->self->now >= r->deadline)
        redis_slot_answer(s, STR("-ERR the checkpoint did not end within 60 s\r\n"));
    else
        redis_slot_sleep(s, d->self->now + NANOS_MS);
}

/* RELOAD and LOADAOF: this node writes a checkpoint and evicts its rows, so that the next commands
 * read them from disk. */
static void debug_reload(struct call *call)
{
    bool stays = false, merges = false;

    for (u32 i = 2; i < call->argc; i++) {
        stays |= str_is_word(call->argv[i], "noflush");
        merges |= str_is_word(call->argv[i], "merge");
    }
    if (stays && !merges) { /* each key would come twice, which is an error in Redis */
        resp_error(&call->w, "ERR Error trying to load the RDB dump, check server logs.");
    } else if (call->in_exec) {
        resp_error(&call->w, "ERR this command is not allowed inside a transaction");
    } else {
        struct slot *s = redis_slot_push(call->client, call->request_bytes);
        struct reload *r = redis_slot_state(s, sizeof *r);
        r->deadline = call->door->self->now + RELOAD_TIME_MAX;
        s->finish = continue_reload;
        redis_slot_sleep(s, call->door->self->now);
        call->later = true;
    }
}

static void debug_digest_value(struct call *call) { ask_object(call, "digest"); }
static void debug_object(struct call *call) { ask_object(call, "line"); }

static void debug_error(struct call *call)
{
    resp_errorf(&call->w, "%.*s", STR_ARG(call->argv[2]));
}

/* From now on this node answers GETs of the key with what the first of them got: what `quorate
 * check --online` is to find. An empty key ends it. */
static void debug_stale_read(struct call *call)
{
    redis_sample_read_stale(call->door, call->argv[2]);
    resp_simple(&call->w, "OK");
}

static void debug_protocol(struct call *call) { kv_reply_sample(&call->w, call->argv[2]); }

/* Redis does not know DEBUG's subcommands as commands, so neither does COMMAND INFO here. */
static const struct debug_command rows[] = {
    {"change-repl-id", 2, debug_no_effect},
    {"digest-value", -3, debug_digest_value},
    {"error", 3, debug_error},
    {"loadaof", 2, debug_reload},
    {"log", 3, debug_log},
    {"object", 3, debug_object},
    {"pause-cron", 3, debug_no_effect},
    {"protocol", 3, debug_protocol},
    {"quicklist-packed-threshold", 3, debug_no_effect},
    {"reload", -2, debug_reload},
    {"set-active-expire", 3, debug_set_active_expire},
    {"set-disable-deny-scripts", 3, debug_no_effect},
    {"sleep", 3, debug_sleep},
    {"stale-read", 3, debug_stale_read},
};

/* NULL: there are no more. */
static const struct debug_command *row_at(size_t i)
{
    return i < ARRAY_LEN(rows) ? &rows[i] : extension_debug_command(i - ARRAY_LEN(rows));
}

static void debug_help(struct call *call)
{
    size_t count = 0;

    while (row_at(count)) count++;
    resp_array(&call->w, count + 2);
    resp_simple(&call->w, "DEBUG <subcommand> [<arg> ...]. Subcommands are:");
    for (size_t i = 0; i < count; i++) resp_simple(&call->w, row_at(i)->name);
    resp_simple(&call->w, "help");
}

void door_debug(struct call *call)
{
    if (call->argc == 2 && str_is_word(call->argv[1], "help")) {
        debug_help(call);
        return;
    }
    const struct debug_command *row;
    for (size_t i = 0; (row = row_at(i)); i++) {
        i32 argc = (i32)call->argc;
        if (row->argc < 0 ? argc < -row->argc : argc != row->argc) continue;
        if (!str_is_word(call->argv[1], row->name)) continue;
        row->handler(call);
        return;
    }
    reply_unknown(call);
}
