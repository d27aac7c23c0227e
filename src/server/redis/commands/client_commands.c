/* CLIENT: what this connection is called, what others there are, and ending them. */
#include "base/mem.h"
#include "server/redis/blocking.h"
#include "server/redis/commands/transaction.h"
#include "server/redis/dispatch.h"

#include <stdio.h>

static const char bad_name[] =
    "ERR Client names cannot contain spaces, newlines or special characters.";

/* --- CLIENT LIST, CLIENT INFO --- */

enum { FLAGS_MAX = 12 };

/* Redis's letters, in its order. */
static void put_flags(const struct client *c, char out[FLAGS_MAX])
{
    const struct {
        bool is_set;
        char letter;
    } flags[] = {{!list_is_empty((struct list *)(void *)&c->monitor), 'O'},
                 {c->subscriber != NULL, 'P'},
                 {redis_transaction_is_open(c), 'x'},
                 {redis_client_is_blocked(c), 'b'},
                 {c->tracking.is_on, 't'},
                 {c->tracking.is_broken, 'R'},
                 {c->tracking.bcast, 'B'},
                 {c->settings.readonly, 'r'},
                 {c->settings.no_evict, 'e'},
                 {c->settings.no_touch, 'T'}};
    u32 len = 0;

    _Static_assert(ARRAY_LEN(flags) < FLAGS_MAX, "all of them fit");
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (flags[i].is_set) out[len++] = flags[i].letter;
    if (len == 0) out[len++] = 'N';
    out[len] = 0;
}

/* While there are no users, its keyspace is one. */
static str user_of(struct client *c)
{
    return access_is_open(c->door->access) ? core_str(&c->keyspace->name)
                                           : principal_name(&c->principal);
}

/* One line about a connection. Fields of Redis that mean nothing here have the value Redis gives an
 * idle connection. */
void redis_client_describe(struct client *c, struct buf *out)
{
    struct redis_door *d = c->door;
    nanos now = d->self->now;
    char flags[FLAGS_MAX];
    size_t unsent = c->stream.out.len + c->queue.held_bytes;
    str user = user_of(c);

    put_flags(c, flags);
    buf_printf(out, "id=%llu addr=%s laddr=%s:%u fd=-1 name=%s age=%llu idle=%llu flags=%s db=%u ",
               (unsigned long long)c->id, redis_client_address(c), d->config->host,
               redis_door_port(d), c->name ? c->name : "",
               (unsigned long long)((now - c->created_at) / NANOS_SEC),
               (unsigned long long)((now - c->seen_at) / NANOS_SEC), flags, c->settings.db);
    buf_printf(out,
               "sub=%u psub=%u ssub=%u multi=%d qbuf=%zu qbuf-free=%zu argv-mem=0 multi-mem=%zu ",
               subscriptions_of(c, CHANNEL_PLAIN), subscriptions_of(c, CHANNEL_PATTERN),
               subscriptions_of(c, CHANNEL_SHARD),
               redis_transaction_is_open(c) ? (int)redis_transaction_length(c) : -1,
               c->stream.in.len, c->stream.in.cap - c->stream.in.len, c->tx ? c->tx->bytes : 0);
    buf_printf(
        out, "rbs=0 rbp=0 obl=0 oll=%u omem=%zu tot-mem=%zu events=%s cmd=%s user=%.*s redir=%lld ",
        c->queue.count, unsent,
        sizeof *c + c->stream.in.cap + c->stream.out.cap + c->queue.held_bytes, unsent ? "rw" : "r",
        c->last_command ? c->last_command : "NULL", STR_ARG(user),
        c->tracking.is_on ? (long long)c->tracking.redirect : -1);
    buf_printf(out, "resp=%u lib-name=%s lib-ver=%s\n", c->settings.proto,
               c->lib_name ? c->lib_name : "", c->lib_version ? c->lib_version : "");
}

void door_client_info(struct call *call)
{
    struct buf text;

    buf_init(&text, 0);
    redis_client_describe(call->client, &text);
    resp_verbatim_txt(&call->w, buf_str(&text));
    buf_done(&text);
}

static bool is_listed(const struct client *c) { return !c->gone && !c->closed && !c->rejected; }

static bool type_is_known(str type)
{
    return str_is_word(type, "normal") || str_is_word(type, "master") ||
           str_is_word(type, "replica") || str_is_word(type, "slave") ||
           str_is_word(type, "pubsub");
}

static void reply_bad_type(struct call *call, str type)
{
    resp_errorf(&call->w, "ERR Unknown client type '%.*s'", (int)size_min(type.len, 128),
                (const char *)type.at);
}

static bool is_of_type(const struct client *c, str type)
{
    return str_is_word(type, c->subscriber ? "pubsub" : "normal");
}

static void list_all(struct call *call, const str *type)
{
    struct buf text;

    buf_init(&text, 0);
    LIST_EACH(at, &call->door->clients.all)
    {
        struct client *c = CONTAINER_OF(at, struct client, all);
        if (is_listed(c) && (!type || is_of_type(c, *type))) redis_client_describe(c, &text);
    }
    resp_verbatim_txt(&call->w, buf_str(&text));
    buf_done(&text);
}

static void list_ids(struct call *call)
{
    struct buf text;

    buf_init(&text, 0);
    for (u32 i = 3; i < call->argc; i++) {
        i64 id;
        if (!str_to_i64(call->argv[i], &id)) {
            resp_error(&call->w, "ERR Invalid client ID");
            goto done;
        }
        struct client *c = redis_client_find(call->door, (u64)id);
        if (c) redis_client_describe(c, &text);
    }
    resp_verbatim_txt(&call->w, buf_str(&text));
done:
    buf_done(&text);
}

void door_client_list(struct call *call)
{
    if (call->argc == 2) {
        list_all(call, NULL);
    } else if (call->argc == 4 && str_is_word(call->argv[2], "type")) {
        if (type_is_known(call->argv[3]))
            list_all(call, &call->argv[3]);
        else
            reply_bad_type(call, call->argv[3]);
    } else if (call->argc > 3 && str_is_word(call->argv[2], "id")) {
        list_ids(call);
    } else {
        resp_error(&call->w, "ERR syntax error");
    }
}

/* --- CLIENT KILL --- */

struct kill_filter {
    bool has_id, has_address, has_own_address, has_type, has_user, skip_me;
    u64 id;
    str address, own_address, type, user;
};

static bool is_meant(struct client *c, const struct kill_filter *f)
{
    char text[NODE_HOST_MAX + 16];

    if (!is_listed(c) || (f->has_type && !is_of_type(c, f->type))) return false;
    if (f->has_id && c->id != f->id) return false;
    if (f->has_user && !str_equal(user_of(c), f->user)) return false;
    if (f->has_address) {
        if (!str_equal(str_of(redis_client_address(c)), f->address)) return false;
    }
    if (f->has_own_address) {
        snprintf(text, sizeof text, "%s:%u", c->door->config->host, redis_door_port(c->door));
        if (!str_equal(str_of(text), f->own_address)) return false;
    }
    return true;
}

static u32 kill_all(struct call *call, const struct kill_filter *f)
{
    u32 killed = 0;

    LIST_EACH(at, &call->door->clients.all)
    {
        struct client *c = CONTAINER_OF(at, struct client, all);
        if (!is_meant(c, f) || (c == call->client && f->skip_me)) continue;
        killed++;
        if (c == call->client)
            redis_client_close(c); /* after this reply */
        else
            redis_client_close_now(c);
    }
    return killed;
}

static bool is_user(struct redis_door *d, str name)
{
    const struct core *map = routes_map(d->routes);

    if (str_equal(name, STR("default"))) return true;
    if (access_is_open(d->access)) return routes_named(d->routes, name) != 0;
    return map && core_user_named(map, false, name);
}

/* One `option value` of the filter. Returns false after replying with the error. */
static bool read_filter(struct call *call, u32 i, struct kill_filter *f)
{
    str option = call->argv[i], value = call->argv[i + 1];
    i64 id;

    if (str_is_word(option, "id")) {
        if (!str_to_i64(value, &id) || id < 1) {
            resp_error(&call->w, "ERR client-id should be greater than 0");
            return false;
        }
        f->has_id = true;
        f->id = (u64)id;
    } else if (str_is_word(option, "type")) {
        if (!type_is_known(value)) {
            reply_bad_type(call, value);
            return false;
        }
        f->has_type = true;
        f->type = value;
    } else if (str_is_word(option, "addr")) {
        f->has_address = true;
        f->address = value;
    } else if (str_is_word(option, "laddr")) {
        f->has_own_address = true;
        f->own_address = value;
    } else if (str_is_word(option, "user")) {
        f->has_user = true;
        f->user = value;
        if (!is_user(call->door, value)) {
            resp_errorf(&call->w, "ERR No such user '%.*s'", (int)size_min(value.len, 128),
                        (const char *)value.at);
            return false;
        }
    } else if (str_is_word(option, "skipme") && str_is_word(value, "yes")) {
        f->skip_me = true;
    } else if (str_is_word(option, "skipme") && str_is_word(value, "no")) {
        f->skip_me = false;
    } else {
        resp_error(&call->w, "ERR syntax error");
        return false;
    }
    return true;
}

void door_client_kill(struct call *call)
{
    struct kill_filter f = {.skip_me = true};

    if (call->argc == 3) {
        f = (struct kill_filter){.has_address = true, .address = call->argv[2]};
        if (kill_all(call, &f))
            resp_simple(&call->w, "OK");
        else
            resp_error(&call->w, "ERR No such client");
        return;
    }
    if (call->argc % 2) {
        resp_error(&call->w, "ERR syntax error");
        return;
    }
    for (u32 i = 2; i < call->argc; i += 2)
        if (!read_filter(call, i, &f)) return;
    resp_integer(&call->w, kill_all(call, &f));
}

/* --- CLIENT UNBLOCK --- */

void door_client_unblock(struct call *call)
{
    bool with_error = call->argc == 4 && str_is_word(call->argv[3], "error");
    i64 id;

    if (call->argc > 4) {
        resp_errorf(&call->w,
                    "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try CLIENT "
                    "HELP.",
                    (int)size_min(call->argv[1].len, 128), (const char *)call->argv[1].at);
        return;
    }
    if (call->argc == 4 && !with_error && !str_is_word(call->argv[3], "timeout")) {
        resp_error(&call->w, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
        return;
    }
    if (!str_to_i64(call->argv[2], &id)) {
        resp_error(&call->w, "ERR value is not an integer or out of range");
        return;
    }
    struct client *c = redis_client_find(call->door, (u64)id);
    resp_integer(&call->w, c && redis_client_unblock(c, with_error));
}

/* --- the rest --- */

void door_client_id(struct call *call) { resp_integer(&call->w, (i64)call->client->id); }

void door_client_getname(struct call *call)
{
    if (call->client->name)
        resp_bulk_text(&call->w, call->client->name);
    else
        resp_null(&call->w);
}

void door_client_setname(struct call *call)
{
    if (redis_client_set_name(&call->client->name, call->argv[2]))
        resp_simple(&call->w, "OK");
    else
        resp_error(&call->w, bad_name);
}

void door_client_setinfo(struct call *call)
{
    char **field;
    const char *name;

    if (str_is_word(call->argv[2], "lib-name")) {
        field = &call->client->lib_name;
        name = "lib-name";
    } else if (str_is_word(call->argv[2], "lib-ver")) {
        field = &call->client->lib_version;
        name = "lib-ver";
    } else {
        resp_errorf(&call->w, "ERR Unrecognized option '%.*s'",
                    (int)size_min(call->argv[2].len, 128), (const char *)call->argv[2].at);
        return;
    }
    if (redis_client_set_name(field, call->argv[3]))
        resp_simple(&call->w, "OK");
    else
        resp_errorf(&call->w, "ERR %s cannot contain spaces, newlines or special characters.",
                    name);
}

static void set_switch(struct call *call, bool *flag)
{
    if (str_is_word(call->argv[2], "on"))
        *flag = true;
    else if (str_is_word(call->argv[2], "off"))
        *flag = false;
    else {
        resp_error(&call->w, "ERR syntax error");
        return;
    }
    resp_simple(&call->w, "OK");
}

/* Nothing is ever evicted, and no access time is kept: both are true whatever they are set to. */
void door_client_no_evict(struct call *call) { set_switch(call, &call->client->settings.no_evict); }
void door_client_no_touch(struct call *call) { set_switch(call, &call->client->settings.no_touch); }

void door_client_reply(struct call *call)
{
    struct client *c = call->client;

    if (str_is_word(call->argv[2], "on")) {
        c->settings.reply_off = c->settings.reply_skip = false;
        resp_simple(&call->w, "OK");
    } else if (str_is_word(call->argv[2], "off")) {
        c->settings.reply_off = true;
    } else if (str_is_word(call->argv[2], "skip")) {
        c->settings.reply_skip_next = !c->settings.reply_off;
        c->settings.reply_skip = true;
    } else {
        resp_error(&call->w, "ERR syntax error");
    }
}
