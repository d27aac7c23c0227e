#include "frontend/redis/audit_commands.h"

#include "base/escape.h"
#include "frontend/redis/commands/subjects.h"
#include "frontend/redis/extension.h"
#include "model/kv/redis/subjects.h"
#include "server/node/audit.h"
#include "frontend/redis/arguments.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"

#include <stdio.h>

#define ARGUMENTS_BYTES_MAX (32 * KIB) /* twice the longest rules of a user */
#define ALL                 UINT32_MAX

/* ---- which commands ---- */

static const struct audit_rule rules[] = {
    /* With CMD_ADMIN, but they change nothing beyond their connection. */
    {.command = "acl|dryrun"},
    {.command = "acl|getuser"},
    {.command = "acl|list"},
    {.command = "acl|users"},
    {.command = "client|list"},
    {.command = "client|no-evict"},
    {.command = "config|get"},
    {.command = "latency|doctor"},
    {.command = "latency|graph"},
    {.command = "latency|histogram"},
    {.command = "latency|history"},
    {.command = "latency|latest"},
    {.command = "module|list"},
    {.command = "pfselftest"},
    {.command = "q.feed|subscriptions"},
    {.command = "q.subject|mark"},
    {.command = "slowlog|get"},
    {.command = "slowlog|len"},

    /* With CMD_ADMIN, but a reader sends it after each batch. */
    {.command = "q.feed|ack"},

    /* With CMD_ADMIN, and logged in part: the other arguments may be keys and values. */
    {"acl|log", ALL, "reset"},
    {"debug", 2, NULL},
    {"pfdebug", 2, NULL},

    /* Without CMD_ADMIN, but they change a whole keyspace, its code, indexes or members. */
    {"flushall", ALL, NULL},
    {"flushdb", ALL, NULL},
    {"ft.aliasadd", ALL, NULL},
    {"ft.aliasdel", ALL, NULL},
    {"ft.aliasupdate", ALL, NULL},
    {"ft.alter", ALL, NULL},
    {"ft.create", ALL, NULL},
    {"ft.dropindex", ALL, NULL},
    {"function|delete", ALL, NULL},
    {"function|flush", ALL, NULL},
    {"function|kill", ALL, NULL},
    {"function|load", ALL, NULL},
    {"function|restore", 2, NULL},
    {"q.ledger", 2, "approve"},
    {"script|flush", ALL, NULL},
    {"script|kill", ALL, NULL},
    {"swapdb", ALL, NULL},
};

static struct audit_rule find_rule(const struct redis_command *cmd)
{
    for (size_t i = 0; i < ARRAY_LEN(rules); i++)
        if (!strcmp(rules[i].command, cmd->name)) return rules[i];
    const struct audit_rule *registered = extension_audit_rule(cmd->name);
    return registered ? *registered
                      : (struct audit_rule){.shown = cmd->flags & CMD_ADMIN ? ALL : 0};
}

void redis_audit_init(struct redis_door *d)
{
    u32 count = kv_commands.count + door_commands.count;

    if (!d->config->has_audit) return;
    d->audit.rule_of = mem_zalloc_array(count, sizeof *d->audit.rule_of);
    for (u32 i = 0; i < count; i++) d->audit.rule_of[i] = find_rule(redis_call_at(i));
}

void redis_audit_done(struct redis_door *d) { mem_free(d->audit.rule_of); }

static u32 words_shown(const struct redis_door *d, const struct redis_command *cmd, const str *argv,
                       u32 argc)
{
    const struct audit_rule *r = &d->audit.rule_of[redis_call_number(cmd)];
    u32 first = r->first && strchr(cmd->name, '|') ? 2 : 1;

    if (!r->first) return r->shown;
    for (str words = str_of(r->first); words.len && first < argc;)
        if (str_equal_word(str_next_word(&words), argv[first])) return r->shown;
    return 0;
}

/* ---- what a line says ---- */

/* The first line of a library names it. */
static void put_library(struct buf *out, str code)
{
    const u8 *end = code.len ? memchr(code.at, '\n', code.len) : NULL;

    escape_word(out, str_from(code.at, size_min(end ? (size_t)(end - code.at) : code.len, 256)));
    buf_printf(out, " (%zu bytes)", code.len);
}

static void put_request(struct buf *out, const struct redis_door *d,
                        const struct redis_command *cmd, const str *argv, u32 argc, u32 shown)
{
    size_t bytes = 0;

    for (u32 i = 0; i < argc; i++) {
        bool is_code = i + 1 == argc && !strcmp(cmd->name, "function|load");
        if (i) buf_append_u8(out, ' ');
        if (!is_code) bytes += argv[i].len + 1;
        if (i == shown || bytes > ARGUMENTS_BYTES_MAX) {
            buf_printf(out, "(%u more)", argc - i);
            return;
        }
        if (is_code)
            put_library(out, argv[i]);
        else if (cmd->serve == door_acl_setuser && i == 2)
            audit_put_name(out, argv[i]);
        else if (cmd->serve == door_acl_setuser || cmd->serve == door_acl_deluser)
            audit_put_rule(out, argv[i]);
        else if (i == 2 && subjects_is_command(cmd) && command_has_keys(cmd))
            redis_subjects_put_hash(d, argv[i], out);
        else if (redis_arg_is_secret(argv, i))
            buf_append_text(out, AUDIT_HIDDEN);
        else
            escape_word(out, argv[i]);
    }
}

static void put_sized(struct buf *out, str s)
{
    buf_append_u32(out, (u32)s.len);
    buf_append_str(out, s);
}

/* A record is step:u32, then the keyspace, the request, and the request as it is logged if it is
 * refused (empty: the same), each len:u32 and text. */
static void put_record(struct buf *out, const struct client *c, u32 step,
                       const struct redis_command *cmd, const str *argv, u32 argc)
{
    u32 shown = words_shown(c->door, cmd, argv, argc);
    struct buf request = {0};

    if (!shown) return;
    put_request(&request, c->door, cmd, argv, argc, shown);
    buf_append_u32(out, step);
    put_sized(out, core_str(&c->keyspace->name));
    put_sized(out, buf_str(&request));
    buf_clear(&request);
    if (cmd->serve == door_acl_setuser) put_request(&request, c->door, cmd, argv, argc, 3);
    put_sized(out, buf_str(&request));
    buf_done(&request);
}

/* ---- from dispatch to reply ---- */

struct audited {
    u64 client;
    str user, from; /* owned: the command may drop its user, or close its connection */
    bool in_array;  /* the reply to a record's command is element `step` of the reply */
    struct buf records;
};

void redis_audit_begin(const struct call *call, const struct redis_command *cmd, const str *argv,
                       u32 argc)
{
    struct redis_door *d = call->door;
    struct client *c = call->client;
    struct buf records = {0};
    bool is_exec = cmd->serve == door_exec && redis_transaction_is_open(c);

    if (!d->audit.rule_of || d->audit.current || c->is_internal) return;
    if (is_exec)
        buf_append_str(&records, buf_str(&c->tx->audited));
    else
        put_record(&records, c, 0, cmd, argv, argc);
    if (!records.len) {
        buf_done(&records);
        return;
    }
    struct audited *a = d->audit.current = mem_zalloc(sizeof *a);
    a->client = c->id;
    a->from = str_copy(str_of(redis_client_address(c)));
    if (!access_is_open(d->access)) a->user = str_copy(principal_name(&c->principal));
    a->in_array = is_exec;
    a->records = records;
}

void redis_audit_queue(const struct call *call)
{
    struct transaction *t = call->client->tx;

    if (call->door->audit.rule_of)
        put_record(&t->audited, call->client, (u32)t->steps.len, call->command, call->argv,
                   call->argc);
}

struct audited *redis_audit_take(const struct client *c)
{
    struct audited *a = c->door->audit.current;

    if (!a || a->client != c->id) return NULL;
    c->door->audit.current = NULL;
    return a;
}

static void audited_free(struct audited *a)
{
    str_free(&a->user);
    str_free(&a->from);
    buf_done(&a->records);
    mem_free(a);
}

/* Only the name of an error: its text may repeat a password. */
static void name_result(str reply, char *out, size_t size)
{
    size_t len = 1;

    if (!reply.len) {
        snprintf(out, size, AUDIT_UNKNOWN);
    } else if (reply.at[0] == '-') {
        while (len < reply.len && reply.at[len] > ' ') len++;
        snprintf(out, size, "%.*s", (int)len - 1, (const char *)reply.at + 1);
    } else {
        bool is_null = str_begins(reply, STR("*-1")) || reply.at[0] == '_';
        snprintf(out, size, "%s", is_null ? "ABORTED" : "OK"); /* a watched key had changed */
    }
}

void redis_audit_end(struct redis_door *d, struct audited *a, str reply)
{
    i64 count = 0;
    str elements;

    if (!a) return;
    if (a->in_array && resp_take_number(reply, '*', &count, &elements) && count > 0)
        reply = elements;
    else
        count = 0;
    struct reader r = reader_of(buf_str(&a->records));
    for (u32 at = 0; reader_left(&r);) {
        u32 step = reader_u32(&r);
        char result[32];
        struct audit_event e = {
            .event = "admin", .user = a->user, .from = a->from, .result = result};
        e.keyspace = reader_str(&r, reader_u32(&r));
        e.what = reader_str(&r, reader_u32(&r));
        str if_refused = reader_str(&r, reader_u32(&r));
        for (; count && at < step; at++) {
            size_t bytes = resp_value_length(reply);
            reply = str_from(reply.at + bytes, reply.len - bytes);
        }
        name_result(reply, result, sizeof result);
        bool may_be_done = !strcmp(result, "OK") || !strcmp(result, AUDIT_UNKNOWN);
        if (if_refused.len && !may_be_done) e.what = if_refused;
        audit_tell(node_audit(d->node), &e);
    }
    audited_free(a);
}

void redis_audit_dispatched(struct redis_door *d, bool is_taken)
{
    struct audited *a = d->audit.current;

    d->audit.current = NULL;
    if (is_taken)
        redis_audit_end(d, a, (str){0});
    else if (a)
        audited_free(a);
}
