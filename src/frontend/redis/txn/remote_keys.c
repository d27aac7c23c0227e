/* See remote_keys.h. */
#include "frontend/redis/txn/remote_keys.h"

#include "frontend/redis/txn/run.h"
#include "frontend/redis/txn/subcommands.h"
#include "model/kv/redis/stopped.h"
#include "wire/resp/resp.h"

#include <string.h>

enum {
    MISSES_MAX = 16, /* then one copy is cheaper than more rounds */
    FREE_ROUNDS = 3, /* without locks, while others may change what the guesses rest on */
};

static void log_done(struct remote_log *log)
{
    mem_free(log->calls);
    buf_done(&log->commands);
    *log = (struct remote_log){0};
}

void remote_key_done(struct remote_key *k)
{
    log_done(&k->sent);
    log_done(&k->called);
    buf_done(&k->replies);
}

static bool writes(const struct remote_call *call) { return call->row->flags & CMD_WRITE; }

/* A write may store the time. Of the reads, those such as TTL and XPENDING tell it. */
static bool may_use_time(const struct remote_call *call)
{
    return writes(call) || (call->row->tips && !strcmp(call->row->tips, TIPS_VARIES));
}

static bool any_call(const struct copy *c, bool (*is)(const struct remote_call *call))
{
    for (u32 i = 0; c->may_be_remote && i < c->remote.called.count; i++)
        if (is(&c->remote.called.calls[i])) return true;
    return false;
}

void remote_begin_attempt(struct read_set *keys)
{
    for (u32 i = 0; i < keys->count; i++) keys->all[i]->remote.misses = 0;
}

bool remote_give_up(struct read_set *keys)
{
    bool found = false;

    for (u32 i = 0; i < keys->count; i++) {
        struct copy *c = keys->all[i];
        if (!c->may_be_remote || !c->remote.called.count) continue;
        c->may_be_remote = false;
        found = true;
    }
    return found;
}

/* Only a PREPARE can run a write and take it back. */
bool remote_needs_locks(const struct txn *t)
{
    const struct txn_run *run = run_of(t);

    for (u32 i = 0; i < run->keys.count; i++) {
        const struct copy *c = run->keys.all[i];
        if (any_call(c, writes) || (c->remote.called.count && run->rounds >= FREE_ROUNDS))
            return true;
    }
    return false;
}

/* ---- calls in inner transactions ---- */

static str command_of_call(const struct remote_log *log, u32 nth)
{
    return str_from(buf_bytes(&log->commands) + log->calls[nth].at, log->calls[nth].len);
}

static str reply_of_call(const struct remote_key *k, u32 nth)
{
    const struct remote_call *call = &k->sent.calls[nth];

    return str_from(buf_bytes(&k->replies) + call->reply_at, call->reply_len);
}

static void pin(const struct txn_run *run, struct txn *inner, const struct copy *c, u8 proto)
{
    u8 time[RESP_I64_TEXT], seed[RESP_I64_TEXT];
    const str argv[] = {STR("q.txn"),
                        STR("pin"),
                        c->key,
                        str_from(time, resp_format_i64((i64)run->sent_us, time)),
                        str_from(seed, resp_format_i64((i64)run->seed, seed)),
                        proto == 3 ? STR("3") : STR("2")};

    run_add_command(inner, c->keyspace, c->db, argv, ARRAY_LEN(argv));
}

static bool begins_protocol(const struct remote_log *log, u32 nth)
{
    return !nth || log->calls[nth].proto != log->calls[nth - 1].proto;
}

/* The calls stay in `called` until the copier has replied, so a failed copier loses none. */
void remote_send_calls(struct txn *t, struct txn *copier)
{
    struct txn_run *run = run_of(t);

    run->sent_us = run->time_us;
    for (u32 i = 0; i < run->keys.count; i++) {
        struct copy *c = run->keys.all[i];
        struct remote_log *log = &c->remote.called;
        if (!c->may_be_remote) log_done(log);
        for (u32 n = 0; n < log->count; n++) {
            meter_work(&t->meter, METER_ROW + log->calls[n].len);
            if (begins_protocol(log, n)) pin(run, copier, c, log->calls[n].proto);
            txn_add_command(copier, c->keyspace, command_of_call(log, n));
        }
    }
}

void remote_take_replies(struct read_set *keys, str *replies)
{
    keys->logged_bytes = 0;
    keys->has_guess = false;
    for (u32 i = 0; i < keys->count; i++) {
        struct remote_key *k = &keys->all[i]->remote;
        log_done(&k->sent);
        k->sent = k->called;
        k->called = (struct remote_log){0};
        k->has_guess = false;
        buf_clear(&k->replies);
        for (u32 n = 0; n < k->sent.count; n++) {
            if (begins_protocol(&k->sent, n)) (void)subcommands_take_reply(replies);
            str reply = subcommands_take_reply(replies);
            keys->all[i]->may_be_remote &= reply.len && !kv_reply_is_stop(reply);
            k->sent.calls[n].reply_at = (u32)k->replies.len;
            k->sent.calls[n].reply_len = (u32)reply.len;
            buf_append_str(&k->replies, reply);
        }
    }
}

bool remote_check_run(struct txn *t, bool has_undone_script)
{
    struct txn_run *run = run_of(t);
    bool has_all_keys = read_set_is_here(&run->keys), is_exact = has_all_keys;

    for (u32 i = 0; i < run->keys.count; i++) {
        struct copy *c = run->keys.all[i];
        if (!c->is_remote) continue;
        bool uses_time = c->remote.has_timed_fields ? c->remote.called.count != 0
                                                    : any_call(c, may_use_time);
        bool is_stale = uses_time && run->sent_us != run->time_us &&
                        !MUTANT(remote_call_keeps_earlier_time);
        bool has_missed = c->remote.has_guess || is_stale;
        if (has_missed && has_all_keys && ++c->remote.misses > MISSES_MAX) c->may_be_remote = false;
        is_exact &= c->may_be_remote && (!has_missed || MUTANT(guessed_reply_accepted));
    }
    /* The logs do not say which calls were those of the undone script. */
    return is_exact && !(has_undone_script && remote_give_up(&run->keys));
}

/* A write that failed has changed nothing. */
static bool is_committed(const struct remote_key *k, u32 nth)
{
    return nth < k->sent.count && writes(&k->called.calls[nth]) &&
           !str_begins(reply_of_call(k, nth), STR("-"));
}

bool remote_has_writes(const struct copy *c)
{
    for (u32 n = 0; n < c->remote.called.count; n++)
        if (is_committed(&c->remote, n)) return true;
    return false;
}

/* The locks have kept each value, so a guard fails only if a setting or the apply rules changed. */
void remote_add_writes(struct txn *t, struct txn *commit)
{
    const struct txn_run *run = run_of(t);

    for (u32 i = 0; i < run->keys.count; i++) {
        const struct copy *c = run->keys.all[i];
        const struct remote_log *log = &c->remote.called;
        u8 proto = 0;
        for (u32 n = 0; n < log->count; n++) {
            if (!is_committed(&c->remote, n)) continue;
            if (log->calls[n].proto != proto) pin(run, commit, c, proto = log->calls[n].proto);
            txn_add_command(commit, c->keyspace, command_of_call(log, n));
            run_add_guard(commit, c->keyspace, c->db, reply_of_call(&c->remote, n));
        }
    }
}
