/* See sample_commands.h. */
#include "frontend/redis/sample_commands.h"

#include "base/mutant.h"
#include "model/kv/redis/command.h"
#include "frontend/redis/door_state.h"
#include "wire/resp/errors.h"

struct sampled { /* what a request does, as far as the checker knows such */
    const char *op;
    bool has_value;
    str value;
};

/* A command on one key that the checker can follow; everything else that writes is "other". */
static struct sampled describe_command(const str *argv, u32 argc)
{
    static const struct {
        const char *name, *op;
        u32 argc;
    } rows[] = {{"get", "get", 2},       {"set", "set", 3},       {"setnx", "setnx", 3},
                {"getset", "getset", 3}, {"getdel", "getdel", 2}, {"del", "del", 2},
                {"unlink", "del", 2},    {"incr", "incr", 2},     {"incrby", "incr", 3}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (argc != rows[i].argc || !str_is_word(argv[0], rows[i].name)) continue;
        bool counts = strcmp(rows[i].op, "incr") == 0;
        str value = argc == 3 ? argv[2] : counts ? STR("1") : (str){0};
        return (struct sampled){rows[i].op, value.at != NULL, value};
    }
    return (struct sampled){.op = "other"};
}

/* ---- requests ---- */

static void tell_begin(struct slot *s, u32 keyspace, u8 db, const str *key,
                       const struct sampled *what)
{
    struct client *c = s->client;
    struct sample *sample = c->door->sample;

    if (!s->sample.id) s->sample.id = ++sample->last_id;
    sample_begins(sample, &(struct sample_request){.id = s->sample.id,
                                                   .client = c->id,
                                                   .keyspace = keyspace,
                                                   .database = db,
                                                   .level = s->req.level,
                                                   .op = what->op,
                                                   .key = key,
                                                   .value = what->has_value ? &what->value : NULL});
}

static void look_at_command(struct slot *s, u32 keyspace, const struct entry_command *c,
                            bool is_alone)
{
    struct redis_door *d = s->client->door;
    const struct redis_command *cmd = c->argc ? command_of(&kv_commands, c->argv, c->argc) : NULL;
    struct sampled what = is_alone ? describe_command(c->argv, c->argc)
                                   : (struct sampled){.op = "other"};
    struct sampled other = {.op = "other"};
    bool writes = s->req.kind != GATEWAY_READ && !(cmd && !(cmd->flags & CMD_WRITE));

    bool is_get = str_equal(str_of(what.op), STR("get"));
    if (is_get && d->stale_read.key.len && str_equal(buf_str(&d->stale_read.key), c->argv[1]))
        s->sample.stale = true;
    if (!d->sample->until || !(writes || is_get)) return;
    const struct core_keyspace *row = routes_map(d->routes)
                                          ? core_keyspace(routes_map(d->routes), keyspace)
                                          : NULL;
    if (row && row->settings[CORE_RESIDENCY]) return; /* the checker may run anywhere */
    struct key_walk k = cmd ? command_keys(cmd, c->argv, c->argc) : (struct key_walk){.at = 1},
                    rest;
    u32 at;
    bool more = command_next_key(&k, &at);
    if (!more) { /* about the whole database */
        tell_begin(s, keyspace, c->db, NULL, &other);
        return;
    }
    rest = k;
    bool is_one = !command_next_key(&rest, &(u32){0});
    for (; more; more = command_next_key(&k, &at)) {
        if (!sample_has_key(d->sample, c->argv[at])) continue;
        s->sample.follows = is_one && !str_equal(str_of(what.op), STR("other"));
        tell_begin(s, keyspace, c->db, &c->argv[at], s->sample.follows ? &what : &other);
    }
}

static void look_at_exec(struct slot *s, struct reader *r)
{
    for (u32 watches = reader_u32(r); watches && !r->bad; watches--) {
        reader_take(r, 1 + 1 + 8);
        reader_str(r, reader_u32(r));
    }
    for (u32 count = reader_u32(r); count && !r->bad; count--) {
        struct entry_command c;
        if (entry_decode_command(r, &c)) return;
        look_at_command(s, s->client->keyspace->id, &c, false);
        entry_command_done(&c);
    }
}

static bool is_clients_session(const struct session_id *id)
{
    for (size_t i = 0; i < sizeof id->bytes; i++)
        if (id->bytes[i]) return true;
    return false;
}

void redis_sample_begin(struct slot *s, str entry)
{
    struct entry_command c;
    struct entry e;

    sample_is_on(s->client->door->sample); /* or not any more */
    bool is_leaderless = s->ask.gateway &&
                         !gateway_has_leader(s->ask.gateway); /* a gather has no gateway */
    if (s->client->keyspace->is_mvcc || (s->ask.is_under_way && s->ask.is_of_topic))
        return; /* its entries hold no Redis command */
    if (s->sample.id || s->req.kind > GATEWAY_READ || is_leaderless || entry_decode(entry, &e))
        return;
    struct reader r = reader_of(e.body);
    if (e.op == ENTRY_EXEC) {
        look_at_exec(s, &r);
    } else if (e.op == ENTRY_COMMAND && !entry_decode_command(&r, &c)) {
        /* A call of a client's session may have run before: what it does here is not known. */
        look_at_command(s, s->client->keyspace->id, &c,
                        !is_clients_session(&e.session) || MUTANT(sample_follows_session_calls));
        entry_command_done(&c);
    }
}

void redis_sample_transaction(struct slot *s, u32 keyspace, str command)
{
    struct reader r = reader_of(command);
    struct entry_command c;

    if (!s->is_write || entry_decode_command(&r, &c)) return;
    look_at_command(s, keyspace, &c, false);
    entry_command_done(&c);
}

/* ---- answers ---- */

static bool promises_not_done(str reply)
{
    enum resp_error_code code = resp_error_of(reply);

    return code == RESP_ERROR_ERR || !resp_error_may_be_applied(code); /* no script is followed */
}

/* The text of a simple reply, if it is one of those that our commands give. */
static bool take_result(str reply, bool *is_null, str *text)
{
    str whole;
    i64 number;

    *is_null = false;
    *text = STR("");
    if (reply.len == 0) return false;
    if (str_equal(reply, STR("$-1\r\n")) || str_equal(reply, STR("_\r\n"))) {
        *is_null = true;
        return true;
    }
    if (reply.at[0] == '+') return true;
    if (reply.at[0] == ':') {
        str rest;
        bool good = resp_take_number(reply, ':', &number, &rest);
        *text = str_from(reply.at + 1, reply.len - 3);
        return good;
    }
    return resp_take_bulk(&reply, &whole, text);
}

/* A request that the checker does not follow matters only if it may still happen. */
static const char *outcome_of(const struct slot *s, str reply, bool known)
{
    bool is_unknown = reply.len >= 8 && mem_equal(reply.at, "-UNKNOWN", 8);

    if (!s->sample.follows) return is_unknown ? "unknown" : "ok";
    return known ? "ok" : promises_not_done(reply) ? "failed" : "unknown";
}

static void tell_end(struct slot *s, str reply)
{
    bool is_null;
    str text;
    bool known = take_result(reply, &is_null, &text);

    sample_ends(s->client->door->sample, s->sample.id, known && !is_null ? &text : NULL,
                outcome_of(s, reply, known));
}

str redis_sample_end(struct slot *s, str reply)
{
    struct stale_read *stale = &s->client->door->stale_read;

    if (s->sample.stale && stale->key.len) {
        if (!stale->has_reply) buf_append_str(&stale->reply, reply);
        stale->has_reply = true;
        reply = buf_str(&stale->reply);
    }
    if (s->sample.id) tell_end(s, reply);
    s->sample.id = 0;
    s->sample.stale = false;
    return reply;
}

void redis_sample_read_stale(struct redis_door *d, str key)
{
    struct stale_read *stale = &d->stale_read;

    buf_clear(&stale->key);
    buf_clear(&stale->reply);
    stale->has_reply = false;
    buf_append_str(&stale->key, key);
}
