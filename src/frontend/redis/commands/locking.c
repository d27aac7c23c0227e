#include "frontend/redis/commands/locking.h"

#include "base/mutant.h"
#include "frontend/redis/commands/thinking.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"
#include "frontend/redis/together.h"
#include "model/core/definitions.h"
#include "model/kv/redis/call.h"
#include "server/access/authorize.h"

#include <string.h>

enum { SINCE_LEVEL = 4 };

/* In the other keyspaces, a lock would stop the writer that the keyspace depends on. */
const char *redis_locking_refusal(struct client *c)
{
    const struct core *map = routes_map(c->door->routes);
    u32 id = c->keyspace->id;

    if (!redis_has_level(c, SINCE_LEVEL))
        return "ERR Q.TXN BEGIN LOCKING needs level 4, and the cluster is at a lower format level: "
               "run `quorate version raise`";
    if (c->keyspace->has_origin || core_view_of(map, id) || core_owning_link_of(map, id) ||
        routes_fence(c->door->routes, c->keyspace))
        return "ERR Q.TXN BEGIN LOCKING is not available in a view, a mirror or a cache, or with "
               "an "
               "origin or require-fence";
    return NULL;
}

/* ---- keys ---- */

struct keys {
    str *at; /* borrowed */
    u32 count, cap;
};

static void add_keys(struct keys *keys, const struct redis_command *cmd, const str *argv, u32 argc)
{
    struct key_walk k = command_keys(cmd, argv, argc);

    for (u32 at; command_next_key(&k, &at);) {
        keys->at = mem_grow(keys->at, keys->count, &keys->cap, sizeof *keys->at);
        keys->at[keys->count++] = argv[at];
    }
}

static bool names_any(const struct keys *keys, const struct redis_command *cmd,
                      const struct entry_command *args)
{
    struct key_walk k = command_keys(cmd, args->argv, args->argc);

    for (u32 at; command_next_key(&k, &at);)
        for (u32 i = 0; i < keys->count; i++)
            if (str_equal(keys->at[i], args->argv[at])) return true;
    return false;
}

static bool is_locked(const struct transaction *t, str key)
{
    struct reader r = reader_of(buf_str(&t->watches));

    for (u32 i = 0; i < t->watch_count; i++) {
        (void)reader_take(&r, 1 + 1 + 8);
        if (str_equal(reader_str(&r, reader_u32(&r)), key)) return true;
    }
    return false;
}

static void remove_locked(const struct transaction *t, struct keys *keys)
{
    u32 kept = 0;

    for (u32 i = 0; i < keys->count; i++)
        if (!is_locked(t, keys->at[i])) keys->at[kept++] = keys->at[i];
    keys->count = kept;
}

/* Is this a command with which the user may write the key? */
static bool may_write_with(struct client *c, const struct redis_command *cmd, str name)
{
    if (!(cmd->flags & CMD_WRITE) || cmd->flags & (CMD_ADMIN | CMD_INTERNAL | CMD_AS_SCRIPT) ||
        !command_has_keys(cmd) || strchr(cmd->name, '|'))
        return false;
    struct auth_key key = {name, AUTH_WRITE};
    const struct auth_request r = {.command = str_of(cmd->name),
                                   .categories = command_categories(cmd),
                                   .keyspace = core_str(&c->keyspace->name),
                                   .keys = &key,
                                   .key_count = 1};

    return access_would_allow(c->door->access, redis_principal(c), &r);
}

/* A lock stops the key's writers, so a user who can only read the key must not take it. The call's
 * own command proves nothing: SORT counts as a write, and needs only the right to read. */
static bool may_lock(struct client *c, const struct keys *keys, struct resp_writer *w)
{
    u32 row = 0; /* the command that writes one key usually writes the next one too */

    if (access_scope(c->door->access, redis_principal(c)) == ACCESS_ALL) return true;
    for (u32 i = 0; i < keys->count; i++) {
        u32 left = kv_commands.count;
        for (; left && !may_write_with(c, &kv_commands.rows[row], keys->at[i]); left--)
            row = (row + 1) % kv_commands.count;
        if (left) continue;
        resp_error(w, "NOPERM a locking transaction can use only keys that its user may write");
        return false;
    }
    return true;
}

/* ---- reads ---- */

static void decode(struct reader *r, struct entry_command *out)
{
    err e = entry_decode_command(r, out);
    assert(e == OK); /* this node wrote it */
}

static bool has_varying_reply(const struct redis_command *cmd)
{
    return cmd->tips && !strcmp(cmd->tips, TIPS_VARIES);
}

struct replay {
    struct buf commands;
    u32 count;
    bool may_vary; /* at COMMIT, the same writes may have another effect */
};

/* The queued writes that can influence a read, in their order. The search runs backwards, because a
 * write such as RENAME adds the history of another key. */
static struct replay writes_before(const struct transaction *t, const struct redis_command *read,
                                   const struct entry_command *args)
{
    str *queued = mem_zalloc_array((size_t)t->command_count + 1, sizeof *queued);
    struct reader r = reader_of(buf_str(&t->commands));
    bool needs_all = redis_reads_other_keys(read, args->argv, args->argc);
    struct replay replay = {.may_vary = needs_all};
    struct keys keys = {0};
    struct entry_command c;

    for (u32 i = 0; i < t->command_count; i++) {
        const u8 *from = r.at;
        decode(&r, &c);
        queued[i] = str_from(from, (size_t)(r.at - from));
        entry_command_done(&c);
    }
    add_keys(&keys, read, args->argv, args->argc);
    for (u32 i = t->command_count; i--;) {
        r = reader_of(queued[i]);
        decode(&r, &c);
        const struct redis_command *cmd = command_of(&kv_commands, c.argv, c.argc);
        bool is_write = cmd->flags & CMD_WRITE;
        needs_all |= is_write && cmd->flags & CMD_AS_SCRIPT; /* it may use any key */
        if (is_write && (needs_all || names_any(&keys, cmd, &c))) {
            add_keys(&keys, cmd, c.argv, c.argc);
            replay.may_vary |= needs_all || has_varying_reply(cmd) || cmd->run == cmd_q_lock;
        } else {
            queued[i].len = 0;
        }
        entry_command_done(&c);
    }
    for (u32 i = 0; i < t->command_count && !MUTANT(locking_read_misses_own_write); i++) {
        buf_append_str(&replay.commands, queued[i]);
        replay.count += queued[i].len != 0;
    }
    mem_free(keys.at);
    mem_free(queued);
    return replay;
}

/* The last element of an array; empty: `reply` is none. */
static str last_of(str reply)
{
    i64 count;
    str rest;

    if (!resp_take_number(reply, '*', &count, &rest) || count < 1) return STR("");
    while (--count) {
        size_t bytes = resp_value_length(rest);
        rest = str_from(rest.at + bytes, rest.len - bytes);
    }
    return rest;
}

/* The slot keeps its read only if COMMIT has to repeat it. */
static void on_read(struct slot *s, const struct gateway_reply *reply)
{
    str answer = reply->failed ? STR("") : last_of(reply->bytes);

    if (!answer.len) {
        redis_transaction_flag(s->client);
        answer = reply->bytes;
    } else if (s->bytes.len && s->client->tx) {
        struct reader r = reader_of(buf_str(&s->bytes));
        struct entry_command read;
        decode(&r, &read);
        redis_thinking_repeat_read(s, &read, answer);
        entry_command_done(&read);
    }
    buf_clear(&s->bytes);
    redis_slot_answer(s, answer);
}

static void begin_read(struct slot *s, const struct entry_command *args)
{
    struct client *c = s->client;
    const struct redis_command *cmd = s->call.command;
    struct replay replay = writes_before(c->tx, cmd, args);
    struct place p = redis_place(c, cmd, args->argv, args->argc);
    struct buf body = {0};

    buf_append_u32(&body, 0); /* no watches: COMMIT checks them */
    buf_append_u32(&body, replay.count + 1);
    buf_append_str(&body, buf_str(&replay.commands));
    size_t at = body.len;
    entry_encode_command(args->db, args->argv, args->argc, &body);
    redis_rights_add(c, cmd, &body, at);
    if (!replay.may_vary || has_varying_reply(cmd)) buf_clear(&s->bytes);
    s->finish = on_read;
    const struct entry e = {
        .op = ENTRY_EXEC, .flags = redis_client_entry_flags(c), .body = buf_str(&body)};
    if (replay.count)
        redis_together_trial(s, &e, c->tx->lock_owner);
    else if (p.verdict == PLACE_HERE)
        redis_slot_ask(s, p.partition, GATEWAY_READ, entry_make(&e));
    else
        redis_together_retry(s, &e, false);
    buf_done(&body);
    buf_done(&replay.commands);
}

/* ---- a command ---- */

static void run_locked(struct slot *s)
{
    struct buf command = {0};
    struct entry_command args;

    buf_append_str(&command, buf_str(&s->bytes)); /* the slot may be answered before this returns */
    struct reader r = reader_of(buf_str(&command));
    decode(&r, &args);
    if (s->call.command->flags & CMD_WRITE) {
        redis_transaction_add(s->client, s->call.command, args.argv, args.argc);
        buf_clear(&s->bytes);
        redis_slot_answer(s, STR("+QUEUED\r\n"));
    } else {
        begin_read(s, &args);
    }
    entry_command_done(&args);
    buf_done(&command);
}

/* `reply` has the watches, each as keyspace:u32 | len:u32 | watch. */
static void on_locked(struct slot *s, const struct gateway_reply *reply)
{
    struct client *c = s->client;

    if (reply->failed || !c->tx) {
        redis_thinking_fail(s, reply->bytes);
        return;
    }
    for (struct reader r = reader_of(reply->bytes); reader_left(&r);) {
        (void)reader_u32(&r);
        str watch = reader_str(&r, reader_u32(&r));
        if (MUTANT(locking_commit_trusts_locks)) continue;
        buf_append_str(&c->tx->watches, watch);
        c->tx->watch_count++;
        if (MUTANT(locking_checks_first_key_only)) break;
    }
    redis_transaction_recount(c->door, c->tx);
    run_locked(s);
}

void redis_locking_run(struct call *call)
{
    struct client *c = call->client;
    struct keys keys = {0};
    struct resp_writer w = redis_reply_begin(c);

    add_keys(&keys, call->command, call->argv, call->argc);
    if (!may_lock(c, &keys, &w) || !redis_transaction_has_room(c, call->request_bytes, &w)) {
        redis_transaction_flag(c);
        redis_reply_end(c, &w, call->request_bytes);
        mem_free(keys.at);
        return;
    }
    redis_reply_leave(c->door);
    remove_locked(c->tx, &keys);
    c->tx->thinker->keys += keys.count;
    struct slot *s = redis_slot_push(c, call->request_bytes);
    s->call.command = call->command;
    s->req.level = (struct level){0};
    entry_encode_command(c->settings.db, call->argv, call->argc, &s->bytes);
    redis_slot_decide(s); /* the next command may be COMMIT */
    s->finish = on_locked;
    if (keys.count)
        redis_together_lock(s, c->tx->lock_owner, keys.at, keys.count);
    else
        run_locked(s);
    mem_free(keys.at);
}
