/* See remote_keys.h. A script's command that names a remote key is reduced to calls on single keys,
 * and each call on a remote key is logged and answered. Any other command runs on the copies, and
 * needs the values of its keys there. */
#include "frontend/redis/txn/remote_keys.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "frontend/redis/txn/subcommands.h"
#include "frontend/redis/txn/workplace.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/context.h"
#include "model/kv/redis/stopped.h"

#include <string.h>

enum {
    LOG_BYTES_MAX = 16 * MIB, /* of all keys in one run */
    LOOP_CALLS_MAX = 8,       /* on one key, in a loop that the guesses follow */
    GUESSES_MIN = 16,
    GUESSES_GROWTH = 4,
};

/* ---- a call on one key ---- */

static const struct remote_call *log_call(struct remote_log *log, const struct kv_call *c)
{
    size_t at = log->commands.len;

    entry_encode_command(c->db, c->argv, c->argc, &log->commands);
    if (c->context) { /* some replies depend on the version that the node answers as */
        struct buf context = {0};
        command_context_put(&(struct command_context){.version = c->context->version}, &context);
        entry_add_rights(&log->commands, at, buf_str(&context));
        buf_done(&context);
    }
    log->calls = mem_grow(log->calls, log->count, &log->cap, sizeof *log->calls);
    log->calls[log->count] = (struct remote_call){.row = c->command,
                                                  .proto = c->w.proto,
                                                  .at = (u32)at,
                                                  .len = (u32)(log->commands.len - at)};
    return &log->calls[log->count++];
}

static bool was_sent(const struct remote_key *k, u32 nth)
{
    if (nth >= k->sent.count) return false;
    const struct remote_call *sent = &k->sent.calls[nth], *call = &k->called.calls[nth];
    return sent->proto == call->proto && sent->len == call->len &&
           (MUTANT(remote_call_known_by_its_length) ||
            mem_equal(buf_bytes(&k->sent.commands) + sent->at,
                      buf_bytes(&k->called.commands) + call->at, call->len));
}

/* The sent call whose reply the nth call gets: the one at its place, or else a recent one of the
 * same command. So a loop goes on beyond the known replies, several times as far in each run.
 * NULL: there is none. */
static const struct remote_call *most_alike(const struct remote_key *k, u32 nth)
{
    u32 end = (u32)u64_min(nth + 1, k->sent.count);

    if (nth > GUESSES_MIN + GUESSES_GROWTH * k->sent.count) return NULL;
    for (u32 i = end; i && end - i < LOOP_CALLS_MAX; i--)
        if (k->sent.calls[i - 1].row == k->called.calls[nth].row) return &k->sent.calls[i - 1];
    return NULL;
}

/* False: the guess is what the command replies here, where the key began empty. */
static bool call_on_key(struct read_set *keys, struct copy *copy, struct kv_call *c)
{
    struct remote_key *k = &copy->remote;
    u32 nth = k->called.count;

    copy->may_be_remote &= keys->logged_bytes <= LOG_BYTES_MAX;
    if (!copy->may_be_remote) return false;
    const struct remote_call *call = log_call(&k->called, c);
    keys->logged_bytes += sizeof *call + call->len;
    k->has_guess |= !was_sent(k, nth);
    keys->has_guess |= k->has_guess;
    const struct remote_call *like = most_alike(k, nth);
    if (like) buf_append(c->w.out, buf_bytes(&k->replies) + like->reply_at, like->reply_len);
    view_work(c->view, METER_ROW + call->len + (like ? like->reply_len : 0));
    return like != NULL;
}

/* ---- a command on several keys ---- */

/* Comes back to remote_call, with one key. */
static void run_part(const struct kv_call *whole, const str *argv, u32 argc, struct buf *reply)
{
    struct kv_call c = *whole;

    c.argv = argv;
    c.argc = argc;
    c.w.out = reply;
    kv_run(&c);
}

static bool counts_keys(const struct redis_command *row)
{
    return row->run == cmd_del || row->run == cmd_exists; /* UNLINK and TOUCH, too */
}

static void count_each_key(struct kv_call *c)
{
    struct buf reply = {0};
    bool is_number = true;
    i64 sum = 0;

    for (u32 at = 1; at < c->argc && is_number; at++) {
        i64 count = 0;
        str rest;
        buf_clear(&reply);
        run_part(c, (const str[]){c->argv[0], c->argv[at]}, 2, &reply);
        is_number = resp_take_number(buf_str(&reply), ':', &count, &rest);
        sum += count;
    }
    if (is_number)
        resp_integer(&c->w, sum);
    else
        buf_append_str(c->w.out, buf_str(&reply));
    buf_done(&reply);
}

/* Takes over `list`. False: one of them met a limit, and that error is the reply of `c`. */
static bool run_subcommands(struct kv_call *c, struct subcommands *list, struct buf *replies)
{
    bool is_stopped = false;

    for (struct reader r = reader_of(buf_str(&list->all)); reader_left(&r) && !is_stopped;) {
        struct reader bytes = reader_of(reader_str(&r, reader_u32(&r)));
        struct entry_command part;
        size_t from = replies->len;
        err bad = entry_decode_command(&bytes, &part);
        assert(!bad); /* subcommands.c wrote it */
        run_part(c, part.argv, part.argc, replies);
        entry_command_done(&part);
        str reply = str_from(buf_bytes(replies) + from, replies->len - from);
        is_stopped = kv_reply_is_stop(reply);
        if (is_stopped) buf_append_str(c->w.out, reply);
    }
    buf_done(&list->all);
    return !is_stopped;
}

static bool run_by_rule(struct kv_call *c)
{
    struct entry_command whole = {.db = c->db, .argv = (str *)(uintptr_t)c->argv, .argc = c->argc};
    const struct subcommand_rule *rule = subcommand_rule_of(c->command, &whole);
    struct subcommands probes = {0}, actions = {0};
    struct buf probed = {0}, acted = {0};

    if (!rule) return false;
    rule->probes(c->command, &whole, &probes);
    if (run_subcommands(c, &probes, &probed)) {
        rule->actions(c->command, &whole, buf_str(&probed), &actions);
        if (run_subcommands(c, &actions, &acted))
            rule->reply(buf_str(&probed), buf_str(&acted), &c->w);
    }
    buf_done(&probed);
    buf_done(&acted);
    return true;
}

/* ---- any command ---- */

/* The others reach further databases or keys, or the state of a partition. */
static bool uses_only_its_keys(const struct redis_command *row)
{
    return strcmp(row->group, "quorate") != 0 && row->run != cmd_move && row->run != cmd_copy &&
           row->run != cmd_sort;
}

/* After a guess the script may be in a branch that it will never take, and a copy is costly. */
void remote_need_value(struct read_set *keys, struct copy *c)
{
    if (c && c->is_remote && !keys->has_guess && read_set_is_here(keys)) c->may_be_remote = false;
}

static bool run_without_copy(struct read_set *keys, struct copy *remote, bool has_one_key,
                             struct kv_call *c)
{
    if (!uses_only_its_keys(c->command)) return false;
    if (has_one_key) return call_on_key(keys, remote, c);
    if (!counts_keys(c->command)) return run_by_rule(c);
    count_each_key(c);
    return true;
}

bool remote_call(struct read_set *keys, u32 keyspace, struct kv_call *c)
{
    struct key_walk k = command_keys(c->command, c->argv, c->argc);
    struct copy *remote = NULL;
    bool has_one_key = true;
    u32 first = 0;

    for (u32 at; command_next_key(&k, &at);) {
        struct copy *copy = read_set_find(keys, keyspace, c->db, c->argv[at]);
        if (copy && copy->is_remote) remote = copy;
        if (!first) first = at;
        has_one_key &= str_equal(c->argv[at], c->argv[first]);
    }
    if (!remote) return false;
    if (run_without_copy(keys, remote, has_one_key, c)) return true;
    k = command_keys(c->command, c->argv, c->argc);
    for (u32 at; command_next_key(&k, &at);)
        remote_need_value(keys, read_set_find(keys, keyspace, c->db, c->argv[at]));
    return false;
}
