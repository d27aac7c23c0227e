/* Clients' commands on one register. Redis's own handlers run them: the text is put under its key into a keyspace in memory, and taken out
 * again. */
#include "model/registers/registers.h"

#include "base/mem.h"
#include "model/kv/redis/command.h"
#include "model/kv/redis/scratch.h"
#include "replica/machine/entry.h"
#include "wire/resp/resp.h"
#include "model/kv/redis/refusals.h"

#include <stdio.h>
#include <string.h>

#define BYTES_MAX     (8 * MIB) /* of the keyspace in memory; then it begins anew */
#define STEPS         1000000
#define PLAIN_KEY_MAX 1024

struct runner {
    struct scratch *keys;
    struct buf texts[2]; /* the latest, and the one before */
    struct buf told;
    u64 now_us;
    bool old_rules;
};

struct runner *runner_new(void) { return mem_zalloc(sizeof(struct runner)); }

void runner_use_rules(struct runner *r, u8 apply_ver)
{
    r->old_rules = apply_ver < ENTRY_APPLY_VER_2;
}

void runner_free(struct runner *r)
{
    if (!r) return;
    scratch_free(r->keys);
    buf_done(&r->texts[0]);
    buf_done(&r->texts[1]);
    buf_done(&r->told);
    mem_free(r);
}

/* ---- which requests ---- */

static const char *const known[] = {
    "append",  "bitcount",  "bitfield",    "bitfield_ro", "bitpos", "decr",        "decrby",
    "del",     "exists",    "expire",      "expireat",    "get",    "getbit",      "getdel",
    "getex",   "getrange",  "getset",      "incr",        "incrby", "incrbyfloat", "persist",
    "pexpire", "pexpireat", "pexpiretime", "psetex",      "pttl",   "q.cas",       "set",
    "setbit",  "setex",     "setnx",       "setrange",    "strlen", "substr",      "touch",
    "ttl",     "type",      "unlink",      "expiretime",  "delex",  "delifeq",     "digest",
    "increx",
};

bool register_offers(const struct redis_command *cmd)
{
    for (u32 i = 0; i < ARRAY_LEN(known); i++)
        if (strcmp(cmd->name, known[i]) == 0) return true;
    return false;
}

void refuse_several_keys(const char *name, struct resp_writer *w)
{
    resp_errorf(w,
                "ONEKEY %s uses more than one key, and leader=none supports only single-key "
                "commands: use a keyspace with leader=yes",
                name);
}

bool register_of(const struct entry *e, struct buf *key, struct buf *refusal)
{
    struct resp_writer w = {refusal, e->flags & ENTRY_RESP3 ? 3 : 2};
    struct reader in = reader_of(e->body);
    struct entry_command words;
    u32 at, count = 0;

    if (e->op != ENTRY_COMMAND || entry_decode_command(&in, &words)) {
        refuse_several_keys("a transaction", &w);
        return false;
    }
    const struct redis_command *cmd = command_of(&kv_commands, words.argv, words.argc);
    if (!cmd) { /* a door's own, about all keys */
        refuse_several_keys("this", &w);
        entry_command_done(&words);
        return false;
    }
    struct key_walk k = command_keys(cmd, words.argv, words.argc);
    while (command_next_key(&k, &at))
        if (!count++) buf_append_str(key, words.argv[at]);
    if (count != 1)
        refuse_several_keys(cmd->name, &w);
    else if (!register_offers(cmd))
        resp_errorf(&w,
                    "ERR '%s' is not offered with leader=none, which supports only single-key "
                    "commands on strings: use a keyspace with leader=yes",
                    cmd->name);
    entry_command_done(&words);
    return count == 1 && !refusal->len;
}

/* ---- one at work ---- */

static void do_words(struct runner *r, u8 flags, const str *argv, u32 argc, struct buf *reply)
{
    struct scratch_call c = {.now_us = r->now_us, .flags = flags, .argv = argv, .argc = argc};
    err e = scratch_write(r->keys, &c, reply);
    assert(!e); /* it is memory */
}

static void put_in(struct runner *r, const struct register_state *s, str key)
{
    char end[24];
    int len = snprintf(end, sizeof end, "%llu", (unsigned long long)(s->end_us / 1000));
    const str put[] = {STR("set"), key, s->text, STR("pxat"), str_from(end, (size_t)len)};
    const str drop[] = {STR("del"), key};

    buf_clear(&r->told);
    if (s->is_there)
        do_words(r, 0, put, s->end_us ? 5 : 3, &r->told);
    else
        do_words(r, 0, drop, 2, &r->told);
}

static void keep_text(struct runner *r, struct register_state *s, str text)
{
    struct buf old = r->texts[0];

    r->texts[0] = r->texts[1];
    r->texts[1] = old;
    buf_clear(&r->texts[0]);
    buf_append_str(&r->texts[0], text);
    s->text = buf_str(&r->texts[0]);
}

enum taken { TAKEN_SAME, TAKEN_NEW, TAKEN_TOO_LONG };

/* Its state is as it was, unless what came of it is new. */
static enum taken take_out(struct runner *r, struct register_state *s, str key)
{
    const str get[] = {STR("get"), key}, end[] = {STR("pexpiretime"), key};
    str rest, whole, text;
    i64 end_ms = 0;

    buf_clear(&r->told);
    do_words(r, 0, get, 2, &r->told);
    rest = buf_str(&r->told);
    bool is_there = resp_take_bulk(&rest, &whole, &text);
    if (is_there && text.len > REGISTER_BYTES_MAX) return TAKEN_TOO_LONG;
    bool is_same = is_there == s->is_there && (!is_there || str_equal(text, s->text));
    if (!is_same) keep_text(r, s, is_there ? text : STR(""));
    buf_clear(&r->told);
    if (is_there) do_words(r, 0, end, 2, &r->told);
    if (is_there) (void)resp_take_number(buf_str(&r->told), ':', &end_ms, &rest);
    u64 end_us = end_ms > 0 ? (u64)end_ms * 1000 : 0;
    is_same &= end_us == s->end_us;
    s->is_there = is_there;
    s->end_us = end_us;
    return is_same ? TAKEN_SAME : TAKEN_NEW;
}

/* Registers had SET ... IFEQ text before SET itself, and take it behind NX or XX too. The place of
 * the word; 0: there is none, or SET's handler knows this form. */
static u32 find_condition(const struct runner *r, const struct entry_command *words)
{
    bool is_unknown = r->old_rules;

    if (!str_is_word(words->argv[0], "set")) return 0;
    for (u32 i = 3; i + 1 < words->argc; i++) {
        if (str_is_word(words->argv[i], "ifeq")) return is_unknown ? i : 0;
        is_unknown |= str_is_word(words->argv[i], "nx") || str_is_word(words->argv[i], "xx");
    }
    return 0;
}

/* As if NX or XX did not hold. */
static void run_conditional(struct runner *r, const struct register_state *s, const struct entry *e,
                            struct entry_command *words, u32 at, struct buf *reply)
{
    bool holds = s->is_there && str_equal(s->text, words->argv[at + 1]);
    u32 argc = words->argc - 2;
    str *argv = mem_zalloc_array(argc + 1, sizeof *argv);

    mem_copy(argv, words->argv, at * sizeof *argv);
    mem_copy(argv + at, words->argv + at + 2, (argc - at) * sizeof *argv);
    if (!holds) argv[argc++] = s->is_there ? STR("nx") : STR("xx");
    do_words(r, e->flags, argv, argc, reply);
    mem_free(argv);
}

/* Its key is in the command. */
static str key_of(const struct entry_command *words)
{
    const struct redis_command *cmd = command_of(&kv_commands, words->argv, words->argc);
    struct key_walk k = command_keys(cmd, words->argv, words->argc);
    u32 at = 0;

    bool found = command_next_key(&k, &at);
    assert(found);
    return words->argv[at];
}

static void refuse_long(struct buf *reply, size_t from)
{
    struct resp_writer w = {reply, 2};

    buf_truncate(reply, from);
    resp_errorf(&w, "ERR a register holds at most %llu bytes, as each write carries all of them",
                (unsigned long long)REGISTER_BYTES_MAX);
}

/* SET key text and GET key are most of what is asked, and need no keyspace to run in. What may end differently there is left to it. */
static bool is_plain(const struct register_state *s, const struct entry_command *words)
{
    if (words->argc < 2 || words->argv[1].len > PLAIN_KEY_MAX) return false;
    if (words->argc == 2) return s->is_there && !s->end_us && str_is_word(words->argv[0], "get");
    return words->argc == 3 && words->argv[2].len <= REGISTER_BYTES_MAX &&
           str_is_word(words->argv[0], "set");
}

static bool run_plain(struct runner *r, struct register_state *s, const struct entry_command *words,
                      struct buf *reply)
{
    struct resp_writer w = {reply, 2};

    if (words->argc == 2) {
        resp_bulk(&w, s->text);
        return false;
    }
    resp_simple(&w, "OK");
    if (s->is_there && !s->end_us && str_equal(s->text, words->argv[2])) return false;
    keep_text(r, s, words->argv[2]);
    s->is_there = true;
    s->end_us = 0;
    return true;
}

bool runner_run(struct runner *r, struct register_state *s, u64 now_us, const struct entry *e,
                struct buf *reply)
{
    struct reader in = reader_of(e->body);
    struct entry_command words;
    size_t from = reply->len;

    err bad = entry_decode_command(&in, &words);
    assert(!bad); /* register_of took it */
    if (is_plain(s, &words)) {
        bool is_new = run_plain(r, s, &words, reply);
        entry_command_done(&words);
        return is_new;
    }
    if (r->keys && scratch_bytes(r->keys) > BYTES_MAX) {
        scratch_free(r->keys);
        r->keys = NULL;
    }
    if (!r->keys) r->keys = scratch_new(2 * (size_t)REGISTER_BYTES_MAX, STEPS);
    scratch_name_value_limit(r->keys, "a register holds at most 1 MiB");
    scratch_use_rules(r->keys, r->old_rules ? ENTRY_APPLY_VER : ENTRY_APPLY_VER_2);
    str key = key_of(&words);
    r->now_us = now_us;
    put_in(r, s, key);
    u32 condition = find_condition(r, &words);
    if (condition)
        run_conditional(r, s, e, &words, condition, reply);
    else
        do_words(r, e->flags, words.argv, words.argc, reply);
    enum taken taken = take_out(r, s, key);
    if (taken == TAKEN_TOO_LONG) refuse_long(reply, from);
    entry_command_done(&words);
    return taken == TAKEN_NEW;
}
