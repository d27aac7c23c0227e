/* Writes of a cache's clients. A job sends the command or the transaction to the source as the link's
 * user, drops the cached copies of its keys, and returns the source's reply. */
#include "feature/links/cache.h"

#include "base/mutant.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/rights.h"
#include "model/kv/redis/call.h"

#define INVALIDATION_PATIENCE (5 * NANOS_SEC)

struct passed_write {
    struct job job;
    u64 client;
    u32 keyspace;
    bool is_resp3;
    struct commands commands;
    struct buf keys; /* bulk strings */
    u32 key_count;
    struct buf reply;
};

/* ---- The job ---- */

static bool drop_copies(struct passed_write *f)
{
    nanos deadline = job_now(&f->job) + INVALIDATION_PATIENCE;

    if (!f->key_count || MUTANT(cache_write_keeps_copy)) return true;
    do {
        struct commands list = {0};
        struct resp_writer w = commands_begin(&list, 1 + (size_t)f->key_count);
        resp_bulk_text(&w, "Q.INVALIDATE");
        buf_append_str(w.out, buf_str(&f->keys));
        if (job_send(&f->job, f->keyspace, &list)) return true;
    } while (job_error_is_transient(&f->job) && job_now(&f->job) < deadline &&
             job_sleep(&f->job, LINK_POLL));
    return false;
}

static str last_reply(str replies)
{
    for (size_t len; (len = resp_value_length(replies)) < replies.len;)
        replies = str_from(replies.at + len, replies.len - len);
    return replies;
}

static void send_to_source(struct passed_write *f, const struct link *l,
                           struct link_connection *remote)
{
    struct resp_writer w = {&f->reply, 2};
    str replies;

    links_of(f->job.door)->stats.forwarded_writes++;
    if (link_exchange(remote, &f->commands, l->definition.timeout, &replies))
        buf_append_str(&f->reply, last_reply(replies));
    else
        resp_errorf(&w, "UNKNOWN the source may have done the write: %s", f->job.error);
    link_release(remote);
    if (drop_copies(f) || buf_bytes(&f->reply)[0] == '-') return;
    buf_clear(&f->reply);
    resp_errorf(&w,
                "UNKNOWN the source has answered, but the cache may still have the old value: %s",
                f->job.error);
}

static void run_forward(struct job *job)
{
    struct passed_write *f = CONTAINER_OF(job, struct passed_write, job);
    struct link l;
    struct link_connection *remote =
        cache_find_link(job, f->keyspace, &l)
            ? link_connect(job, &l, f->is_resp3 ? LINK_FOR_RESP3_CLIENT : LINK_FOR_CLIENT)
            : NULL;

    if (remote)
        send_to_source(f, &l, remote);
    else
        resp_errorf(&(struct resp_writer){&f->reply, 2}, "%s; nothing was done", job->error);
    link_done(&l);
}

static void free_forward(struct passed_write *f)
{
    commands_done(&f->commands);
    buf_done(&f->keys);
    buf_done(&f->reply);
    mem_free(f);
}

static void answer(struct job *job)
{
    struct passed_write *f = CONTAINER_OF(job, struct passed_write, job);

    redis_client_answer(job->door, f->client, buf_str(&f->reply));
    free_forward(f);
}

/* ---- Requests ---- */

/* A script and FENCE would run further commands with the rights of the link's user, and a command
 * without keys would act on the whole source. */
static bool may_pass(const struct redis_command *cmd)
{
    return cmd && cmd->run && command_has_keys(cmd) && cmd->run != cmd_fence &&
           cmd->run != cmd_q_invalidate &&
           !(cmd->flags & (CMD_AS_SCRIPT | CMD_INTERNAL | CMD_BLOCKING | CMD_TELLS_KEYS));
}

bool cache_is_write(const struct call *call)
{
    const struct transaction *t = call->client->tx;

    if (call->command->serve == door_exec)
        return t && t->open && t->writes && !t->dirty && !t->has_scripts;
    return call->command->flags & CMD_WRITE && may_pass(call->command) && !(t && t->thinker);
}

static bool leaves_database(const struct redis_command *cmd, const str *argv, u32 argc)
{
    for (u32 at = 3; cmd->run == cmd_copy && at + 1 < argc; at++)
        if (str_is_word(argv[at], "db") && !str_equal(argv[at + 1], STR("0"))) return true;
    return cmd->run == cmd_move;
}

static bool add_command(struct passed_write *f, u8 db, const str *argv, u32 argc)
{
    const struct redis_command *cmd = command_of(&kv_commands, argv, argc);

    if (db || !may_pass(cmd) || leaves_database(cmd, argv, argc)) return false;
    commands_add(&f->commands, argv, argc);
    struct key_walk k = command_keys(cmd, argv, argc);
    for (u32 at; cmd->flags & CMD_WRITE && command_next_key(&k, &at); f->key_count++)
        resp_bulk(&(struct resp_writer){&f->keys, 2}, argv[at]);
    return true;
}

static bool add_transaction(struct passed_write *f, const struct transaction *t)
{
    bool ok = !t->watch_count && !t->local_count && !t->record_count && !t->home;

    COMMANDS_ADD(&f->commands, STR("MULTI"));
    for (struct reader r = reader_of(buf_str(&t->commands)); ok && reader_left(&r);) {
        struct entry_command c;
        err bad = entry_decode_command(&r, &c);
        assert(!bad); /* this node wrote it */
        ok = add_command(f, c.db, c.argv, c.argc);
        entry_command_done(&c);
    }
    COMMANDS_ADD(&f->commands, STR("EXEC"));
    return ok;
}

static bool has_lost_rights(const struct call *exec)
{
    const struct transaction *t = exec->client->tx;
    struct buf ignored = {0};
    bool has_lost = t->users_version != access_version(exec->door->access) &&
                    !redis_rights_allow_queued(exec, t, &(struct resp_writer){&ignored, 2});

    buf_done(&ignored);
    return has_lost;
}

enum policy_verdict cache_forward_write(struct call *call, struct resp_writer *error)
{
    struct client *c = call->client;
    bool is_exec = call->command->serve == door_exec;

    if (c->queue.count) return POLICY_WAIT; /* an earlier read must not see this write */
    if (is_exec && has_lost_rights(call)) return POLICY_RUN; /* EXEC words the refusal */
    struct passed_write *f = mem_zalloc(sizeof *f);
    if (is_exec ? !add_transaction(f, c->tx)
                : !add_command(f, c->settings.db, call->argv, call->argc)) {
        free_forward(f);
        return policy_refuse(error, "ERR a cache passes on only commands on keys of database 0, "
                                    "without WATCH and without blocking; nothing was done");
    }
    if (is_exec) redis_transaction_drop(c);
    f->job = (struct job){.run = run_forward, .ended = answer, .name = "cache-write"};
    f->client = c->id;
    f->keyspace = c->keyspace->id;
    f->is_resp3 = c->settings.proto >= 3;
    redis_slot_decide(redis_slot_push(c, call->request_bytes));
    job_start(call->door, &f->job);
    return POLICY_TAKEN;
}
