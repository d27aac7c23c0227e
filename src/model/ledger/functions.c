/* Functions of a ledger: FUNCTION and FCALL are Redis's own, in a keyspace in memory. It has the libraries, and for the time of a call the
 * texts of the keys that the call names. Nothing else is there, whatever a member did before, so a call ends the same at all of them: its time is
 * that of its batch, its chance follows from the batches before, and its steps are counted. */
#include "model/ledger/machine_internal.h"

#include "base/hash.h"
#include "base/hex.h"
#include "base/mutant.h"
#include "model/kv/redis/command.h"
#include "model/kv/redis/scratch.h"
#include "replica/machine/parcel.h"
#include "wire/resp/resp.h"

#include <stdio.h>

#define KEYS_MAX 256
#define STEPS    1000000

struct functions {
    struct scratch *keys;
    struct buf told;
    u64 batch; /* of the latest call */
};

struct named { /* a key of the call */
    str key;
    struct ledger_text was;
    struct buf text; /* before, and then behind the call */
    bool is_there;
    u64 end_us;
};

void functions_free(struct functions *f)
{
    if (!f) return;
    scratch_free(f->keys);
    buf_done(&f->told);
    mem_free(f);
}

static void begin_anew(struct functions *f)
{
    scratch_free(f->keys);
    f->keys = NULL;
}

bool functions_take(const struct entry_command *words)
{
    return str_is_word(words->argv[0], "fcall") || str_is_word(words->argv[0], "fcall_ro") ||
           str_is_word(words->argv[0], "function");
}

/* A command of our own; its reply is borrowed until the next one. */
static str ask(struct ledger *l, const str *argv, u32 argc)
{
    struct functions *f = l->functions;
    const struct scratch_call c = {
        .now_us = ledger_wall_us(l->at.time_us), .argv = argv, .argc = argc};

    buf_clear(&f->told);
    err e = scratch_write(f->keys, &c, &f->told);
    assert(!e); /* it is memory */
    return buf_str(&f->told);
}

static bool ask_bulk(struct ledger *l, const str *argv, u32 argc, str *value)
{
    str rest = ask(l, argv, argc), whole;
    return resp_take_bulk(&rest, &whole, value);
}

static i64 ask_number(struct ledger *l, const str *argv, u32 argc)
{
    i64 number = 0;
    str rest;
    return resp_take_number(ask(l, argv, argc), ':', &number, &rest) ? number : -1;
}

/* ---- Libraries: a row of the state ---- */

struct libraries {
    u64 batch; /* that wrote them */
    str dump;
};

static err find_libraries(struct ledger *l, struct libraries *out)
{
    str row;
    bool found;
    err e = ledger_get(l, LEDGER_ROW_LIBRARIES, STR(""), &row, &found);

    *out = (struct libraries){0};
    if (e || !found) return e;
    struct reader r = reader_of(row);
    out->batch = reader_u64(&r);
    out->dump = reader_str(&r, reader_left(&r));
    return r.bad ? ERR_CORRUPT : OK;
}

static err open_libraries(struct ledger *l)
{
    struct libraries row;

    if (!l->functions) l->functions = mem_zalloc(sizeof *l->functions);
    /* Tokens of locks follow each other within a batch alone: a member that was restarted has given none before. */
    if (l->functions->batch != l->at.executed && l->functions->keys &&
        scratch_gave_tokens(l->functions->keys))
        begin_anew(l->functions);
    l->functions->batch = l->at.executed;
    if (l->functions->keys) return OK;
    err e = find_libraries(l, &row);
    if (e) return e;
    l->functions->keys = scratch_new(2 * (size_t)REGISTER_BYTES_MAX, STEPS);
    scratch_report_to(l->functions->keys, store_meter(l->store));
    scratch_name_value_limit(l->functions->keys, "on a ledger a key holds at most 1 MiB");
    const str restore[] = {STR("function"), STR("restore"), row.dump};
    if (!row.dump.len || ask(l, restore, 3).at[0] != '-') return OK;
    /* A library may need the Lua of later apply rules, whatever rules this batch has. */
    for (u8 rules = ENTRY_APPLY_VER_2; rules <= ENTRY_APPLY_VER_MAX; rules++) {
        scratch_use_rules(l->functions->keys, rules);
        if (ask(l, restore, 3).at[0] != '-') return OK;
    }
    return ERR_CORRUPT;
}

/* Who was restarted has them from the row, so all others take them from there, too: else they might tell them in another order. */
static err keep_libraries(struct ledger *l, struct buf *reply, size_t from)
{
    const str dump[] = {STR("function"), STR("dump")};
    struct resp_writer w = {reply, 2};
    struct libraries row;
    str bytes;

    err e = find_libraries(l, &row);
    u64 before = row.batch;
    if (e) return e;
    if (!ask_bulk(l, dump, 2, &bytes)) { /* it has more bytes than an answer may have */
        buf_truncate(reply, from);
        resp_error(&w, "TOOBIG the libraries of a ledger have less than 6 MiB together; nothing of "
                       "this change stays");
        begin_anew(l->functions);
        return OK;
    }
    buf_clear(&l->row);
    buf_append_u64(&l->row, l->at.executed);
    buf_append_str(&l->row, bytes);
    ledger_change(l, LEDGER_ROW_LIBRARIES, STR(""), buf_str(&l->row), before);
    begin_anew(l->functions);
    return OK;
}

err functions_retire(struct ledger *l, const struct ledger_config *now,
                     const struct ledger_config *next)
{
    struct ledger_library library, same;
    struct buf refusal = {0};
    bool has_deleted = false;

    for (struct reader r = reader_of(now->libraries); ledger_library_next(&r, &library);) {
        if (ledger_library_find(next, library.name, &same)) continue;
        err e = open_libraries(l);
        if (e) return e;
        scratch_use_rules(l->functions->keys, l->apply_ver);
        const str drop[] = {STR("function"), STR("delete"), library.name};
        has_deleted |= ask(l, drop, 3).at[0] != '-';
    }
    err e = has_deleted ? keep_libraries(l, &refusal, 0) : OK;
    buf_done(&refusal); /* none: the libraries have shrunk */
    return e;
}

static str reply_from(const struct buf *reply, size_t from)
{
    return str_from(buf_bytes(reply) + from, reply->len - from);
}

/* It is memory, so what fails makes no sense. A writer with a program of his own may send that, and no member is to end by it. */
static void run_entry(struct ledger *l, const struct entry *e, struct buf *reply)
{
    struct resp_writer w = {reply, 2};
    struct entry call = *e;
    size_t from = reply->len;

    l->chance = hash_mix(l->chance, l->at.executed);
    call.seed = l->chance;
    if (!scratch_apply(l->functions->keys, ledger_wall_us(l->at.time_us), &call, reply)) return;
    buf_truncate(reply, from);
    resp_error(&w, "ERR this command makes no sense");
}

static err run_function(struct ledger *l, const struct entry *e, const struct entry_command *words,
                        struct buf *reply)
{
    static const char *const changing[] = {"load", "delete", "flush", "restore"},
                             *const telling[] = {"list", "dump", "help"};
    struct resp_writer w = {reply, e->flags & ENTRY_RESP3 ? 3 : 2};
    bool changes = false, tells = false;
    size_t from = reply->len;

    for (u32 i = 0; i < ARRAY_LEN(changing); i++)
        changes |= str_is_word(words->argv[1], changing[i]);
    for (u32 i = 0; i < ARRAY_LEN(telling); i++) tells |= str_is_word(words->argv[1], telling[i]);
    if (!changes && !tells) {
        resp_error(&w, "ERR a ledger has no such command about functions");
        return OK;
    }
    run_entry(l, e, reply);
    bool is_done = reply->len > from && buf_bytes(reply)[from] != '-';
    if (changes && is_done && !contracts_allow_name(l, words, reply_from(reply, from))) {
        buf_truncate(reply, from);
        resp_error(&w, "NOPERM the members have approved this code under another library name");
        begin_anew(l->functions);
        return OK;
    }
    return changes && is_done ? keep_libraries(l, reply, from) : OK;
}

/* ---- Calls ---- */

static err put_in(struct ledger *l, struct named *n)
{
    err e = text_find(l, n->key, &n->was);
    char end[24];

    if (e || !n->was.is_there) return e;
    buf_append_str(&n->text, n->was.text);
    int len = snprintf(end, sizeof end, "%llu", (unsigned long long)(n->was.end_us / 1000));
    const str put[] = {STR("set"), n->key, buf_str(&n->text), STR("pxat"),
                       str_from(end, (size_t)len)};
    (void)ask(l, put, n->was.end_us ? 5 : 3);
    return OK;
}

/* False: it is no text, or a very long one. The keyspace is without it again. */
static bool take_out(struct ledger *l, struct named *n, bool *changed)
{
    const str get[] = {STR("get"), n->key}, end[] = {STR("pexpiretime"), n->key},
              drop[] = {STR("del"), n->key};
    str text = STR("");

    n->is_there = ask_bulk(l, get, 2, &text);
    bool is_good = l->functions->told.len && buf_bytes(&l->functions->told)[0] != '-' &&
                   text.len <= REGISTER_BYTES_MAX;
    *changed = n->is_there != n->was.is_there || !str_equal(text, buf_str(&n->text));
    buf_clear(&n->text);
    if (is_good) buf_append_str(&n->text, text);
    i64 end_ms = ask_number(l, end, 2);
    n->end_us = end_ms > 0 ? (u64)end_ms * 1000 : 0;
    *changed |= n->end_us / 1000 != n->was.end_us / 1000;
    (void)ask(l, drop, 2);
    return is_good;
}

static u32 find_keys(const struct entry_command *words, struct named *keys)
{
    const struct redis_command *cmd = command_of(&kv_commands, words->argv, words->argc);
    struct key_walk k = command_keys(cmd, words->argv, words->argc);
    u32 at, count = 0;

    while (command_next_key(&k, &at)) {
        u32 same = 0;
        while (same < count && !str_equal(keys[same].key, words->argv[at])) same++;
        if (same < count) continue;
        if (count == KEYS_MAX) return KEYS_MAX + 1;
        keys[count++] = (struct named){.key = words->argv[at]};
    }
    return count;
}

/* False: the contract ended with an error, so its writes and its messages are void. */
static bool run_contract(struct ledger *l, const struct entry *e, struct buf *reply)
{
    char caller[2 * DIGEST_BYTES];
    struct entry plain = *e;
    size_t from = reply->len;
    str messages;

    /* With other flags a writer could make single commands fail. */
    if (!MUTANT(ledger_contract_takes_writer_flags)) plain.flags &= ENTRY_RESP3;
    hex_write(l->writer.at, DIGEST_BYTES, caller); /* zeros in a copy, where nobody signs */
    scratch_set_caller(l->functions->keys, str_from(caller, sizeof caller));
    run_entry(l, &plain, reply);
    scratch_set_caller(l->functions->keys, STR(""));
    str result = parcel_open(reply_from(reply, from), &messages);
    if (!result.len || result.at[0] != '-' || MUTANT(ledger_failed_contract_writes)) return true;
    memmove(buf_bytes(reply) + from, result.at, result.len);
    buf_truncate(reply, from + result.len);
    return false;
}

static err call(struct ledger *l, const struct entry *e, struct named *keys, u32 count,
                struct buf *reply)
{
    struct resp_writer w = {reply, 2};
    bool changed[KEYS_MAX], is_good = true, commits = true;
    size_t from = reply->len;
    err failed = OK;

    for (u32 i = 0; i < count && !failed; i++) failed = put_in(l, &keys[i]);
    if (failed) return failed;
    if (law_in_force(l)->contracts_only)
        commits = run_contract(l, e, reply);
    else
        run_entry(l, e, reply);
    for (u32 i = 0; i < count; i++) is_good &= take_out(l, &keys[i], &changed[i]);
    bool is_empty = !scratch_keys(l->functions->keys);
    if (!is_good || !is_empty) {
        buf_truncate(reply, from);
        resp_error(&w, is_empty ? "ERR on a ledger a key holds a text of at most 1 MiB; nothing "
                                  "of this call stays"
                                : "ERR on a ledger a function writes only the keys that its call "
                                  "names; nothing of this call stays");
        begin_anew(l->functions);
        return OK;
    }
    for (u32 i = 0; i < count && commits; i++) {
        const struct ledger_text now = {
            .is_there = keys[i].is_there, .end_us = keys[i].end_us, .text = buf_str(&keys[i].text)};
        if (changed[i] && !failed) failed = text_change(l, keys[i].key, &keys[i].was, &now);
    }
    return failed;
}

err functions_run(struct ledger *l, const struct entry *e, const struct entry_command *words,
                  struct buf *reply)
{
    struct resp_writer w = {reply, 2};
    err failed = open_libraries(l);

    if (failed) return failed;
    scratch_use_rules(l->functions->keys, l->apply_ver);
    if (str_is_word(words->argv[0], "function")) return run_function(l, e, words, reply);
    struct named *keys = mem_zalloc_array(KEYS_MAX, sizeof *keys);
    u32 count = find_keys(words, keys);
    if (count > KEYS_MAX)
        resp_errorf(&w, "ERR on a ledger a call names at most %u keys", KEYS_MAX);
    else
        failed = call(l, e, keys, count, reply);
    for (u32 i = 0; i < KEYS_MAX; i++) buf_done(&keys[i].text);
    mem_free(keys);
    return failed;
}
