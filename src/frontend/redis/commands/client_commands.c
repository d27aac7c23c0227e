/* CLIENT: what this connection is called, what others there are, and ending them. */
#include "base/mem.h"
#include "frontend/redis/blocking.h"
#include "frontend/redis/commands/client_filter.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/long_call.h"
#include "frontend/redis/version.h"

static const char bad_name[] =
    "ERR Client names cannot contain spaces, newlines or special characters.";

/* --- CLIENT LIST, CLIENT INFO --- */

/* One line about a connection. Fields of Redis that mean nothing here have the value Redis gives an
 * idle connection. */
void redis_client_describe(struct client *c, struct buf *out)
{
    struct redis_door *d = c->door;
    nanos now = d->self->now;
    char flags[CLIENT_FLAGS_MAX];
    size_t unsent = c->stream.out.len + c->queue.held_bytes;
    str user = client_user(c);

    client_flags(c, flags);
    buf_printf(out, "id=%llu addr=%s laddr=%s:%u fd=-1 name=%s age=%llu idle=%llu flags=%s db=%u ",
               (unsigned long long)c->id, redis_client_address(c), d->config->host,
               redis_door_port(d), c->name ? c->name : "",
               (unsigned long long)((now - c->created_at) / NANOS_SEC),
               (unsigned long long)((now - c->seen_at) / NANOS_SEC), flags, c->settings.db);
    buf_printf(out, "sub=%u psub=%u ssub=%u multi=%d ", subscriptions_of(c, CHANNEL_PLAIN),
               subscriptions_of(c, CHANNEL_PATTERN), subscriptions_of(c, CHANNEL_SHARD),
               redis_transaction_is_open(c) ? (int)redis_transaction_length(c) : -1);
    if (redis_version(d) >= REDIS_7_4) buf_printf(out, "watch=%u ", redis_transaction_watches(c));
    buf_printf(out, "qbuf=%zu qbuf-free=%zu argv-mem=0 multi-mem=%zu ", c->stream.in.len,
               c->stream.in.cap - c->stream.in.len, c->tx ? c->tx->bytes : 0);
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

static bool is_listed(const struct client *c)
{
    return !c->gone && !c->closed && !c->admission.is_rejected;
}

static bool names_only_ids(const struct call *call)
{
    i64 id;

    for (u32 i = 3; i < call->argc; i++)
        if (!str_to_i64(call->argv[i], &id)) return false;
    return call->argc > 3 && str_is_word(call->argv[2], "id");
}

/* In the order of the arguments, as in Redis. */
static void describe_ids(const struct call *call, struct buf *out)
{
    i64 id;

    for (u32 i = 3; i < call->argc && str_to_i64(call->argv[i], &id); i++) {
        (void)redis_long_call_step(call);
        struct client *c = redis_client_find(call->door, (u64)id);
        if (c) redis_client_describe(c, out);
    }
}

static void describe_matching(const struct call *call, struct buf *out)
{
    LIST_EACH(at, &call->door->frontend.connections)
    {
        struct client *c = CONTAINER_OF(at, struct client, admission.link);
        if (is_listed(c) && client_filter_matches(call, c, false)) redis_client_describe(c, out);
    }
}

void door_client_list(struct call *call)
{
    struct buf text = {0};

    if (!client_filter_check(call)) return;
    if (names_only_ids(call) && redis_long_call_defers(call, call->argc)) return;
    (names_only_ids(call) ? describe_ids : describe_matching)(call, &text);
    resp_verbatim_txt_head(&call->w, text.len);
    for (struct reader r = reader_of(buf_str(&text));
         reader_left(&r) && redis_long_call_step(call);)
        buf_append_str(call->w.out, reader_str(&r, size_min(reader_left(&r), 64 * KIB)));
    buf_append_text(call->w.out, "\r\n");
    buf_done(&text);
}

/* --- CLIENT KILL --- */

void door_client_kill(struct call *call)
{
    bool by_address = call->argc == 3; /* the form without a filter's name */
    u32 killed = 0;

    if (!by_address && !client_filter_check(call)) return;
    LIST_EACH(at, &call->door->frontend.connections)
    {
        struct client *c = CONTAINER_OF(at, struct client, admission.link);
        if (!is_listed(c)) continue;
        if (by_address ? !str_equal(str_of(redis_client_address(c)), call->argv[2])
                       : !client_filter_matches(call, c, true))
            continue;
        killed++;
        if (c == call->client)
            redis_client_close(c); /* after this reply */
        else
            redis_client_close_now(c);
    }
    if (!by_address)
        resp_integer(&call->w, killed);
    else if (killed)
        resp_simple(&call->w, "OK");
    else
        resp_error(&call->w, "ERR No such client");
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

/* The only capability is `redirect`, and no node is a replica that would redirect. */
void door_client_capa(struct call *call) { resp_simple(&call->w, "OK"); }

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
