/* `quorate subject export`: all keys of a subject with their values, as one JSON document. */
#include "base/hex.h"
#include "base/utf8.h"
#include "cli/admin/subject_cmd.h"
#include "model/consumer/commands.h"
#include "wire/json/unicode.h"

#include <stdio.h>

/* Only a script can name a database for one command. */
#define IN_DATABASE "redis.call('SELECT', ARGV[1]); return redis.call(unpack(ARGV, 2))"

enum { DEPTH_MAX = 4, BATCH_KEYS = 256 };

static const struct reading {
    const char *type, *command, *options[3];
    bool has_pairs;
} readings[] = {
    {"string", "GET", {NULL}, false},
    {"hash", "HGETALL", {NULL}, true},
    {"list", "LRANGE", {"0", "-1"}, false},
    {"set", "SMEMBERS", {NULL}, false},
    {"zset", "ZRANGE", {"0", "-1", "WITHSCORES"}, true},
    {"stream", "XRANGE", {"-", "+"}, false},
    {"ReJSON-RL", "JSON.GET", {NULL}, false},
};

/* A string if the bytes are UTF-8, and otherwise {"hex":DIGITS}. */
static void put_bytes(struct buf *out, str bytes)
{
    if (utf8_is_valid(bytes)) {
        json_put_unicode(out, bytes);
        return;
    }
    buf_append_text(out, "{\"hex\":\"");
    hex_append(out, bytes.at, bytes.len);
    buf_append_text(out, "\"}");
}

/* A bulk string, or arrays of them. With `has_pairs`, each two elements become an array. */
static bool put_reply(struct buf *out, str reply, bool has_pairs)
{
    i64 left[DEPTH_MAX], count;
    u32 depth = 0;
    str whole, bytes;

    do {
        bool is_paired = has_pairs && depth == 1;
        if (depth && buf_bytes(out)[out->len - 1] != '[') buf_append_u8(out, ',');
        if (is_paired && left[0] % 2 == 0) buf_append_u8(out, '[');
        if (depth) left[depth - 1]--;
        if (depth < DEPTH_MAX && resp_take_number(reply, '*', &count, &reply)) {
            left[depth++] = count;
            buf_append_u8(out, '[');
        } else if (resp_take_bulk(&reply, &whole, &bytes)) {
            put_bytes(out, bytes);
            if (is_paired && left[0] % 2 == 0) buf_append_u8(out, ']');
        } else {
            return false;
        }
        for (; depth && left[depth - 1] <= 0; depth--) buf_append_u8(out, ']');
    } while (depth);
    return true;
}

static const struct reading *reading_of(str reply)
{
    for (const struct reading *r = readings; r < readings + ARRAY_LEN(readings); r++)
        if (str_equal(resp_line_text(reply), str_of(r->type))) return r;
    return NULL;
}

/* ---- A batch of keys, read in one pipeline for each question ---- */

enum question { TYPE, EXPIRY, VALUE, QUESTIONS };

struct exporter {
    struct verb_call *call;
    struct exported_key {
        i64 db;
        str name;
        struct buf replies[QUESTIONS];
    } keys[BATCH_KEYS];
    u32 count;
    bool has_key; /* in the output */
    struct buf out;
};

static enum loader_verdict take_reply(void *exporter, const struct loader_request *r, str reply)
{
    struct exporter *x = exporter;
    struct buf *to = &x->keys[r->tag / QUESTIONS].replies[r->tag % QUESTIONS];

    buf_clear(to);
    buf_append_str(to, reply);
    return LOADER_DONE;
}

/* Alone, a request is repeated after a transient error, and any other error is printed. */
static bool ask_key(struct exporter *x, u32 index, enum question q, bool is_alone)
{
    struct exported_key *k = &x->keys[index];
    const struct reading plain = {.command = q == TYPE ? "TYPE" : "PEXPIRETIME"};
    const struct reading *r = q == VALUE ? reading_of(buf_str(&k->replies[TYPE])) : &plain;
    u32 first = k->db ? 0 : 5, count = 7;

    buf_clear(&k->replies[q]);
    if (!r) return true;
    str words[10] = {STR("EVAL_RO"),    STR(IN_DATABASE),   STR("1"), k->name,
                     NUMBER_STR(k->db), str_of(r->command), k->name};
    for (u32 i = 0; i < 3 && r->options[i]; i++) words[count++] = str_of(r->options[i]);
    if (!is_alone)
        return loader_put_words(&x->call->redis.loader, words + first, count - first,
                                (u64)index * QUESTIONS + q);
    bool ok = call_redis(x->call, MAY_REPEAT, words + first, count - first);
    buf_append_str(&k->replies[q], call_reply(x->call));
    return ok;
}

static bool ask_all(struct exporter *x, enum question q)
{
    struct cli_redis *c = &x->call->redis;
    bool ok = true;

    c->loader.take = take_reply;
    c->loader.context = x;
    for (u32 i = 0; i < x->count && ok; i++) ok = ask_key(x, i, q, false);
    ok = ok && loader_drain(&c->loader);
    c->loader.take = NULL;
    c->loader.context = NULL;
    if (!ok) return cli_redis_fail(c) || call_fail_redis(x->call);
    for (u32 i = 0; i < x->count && ok; i++)
        if (str_begins(buf_str(&x->keys[i].replies[q]), STR("-"))) ok = ask_key(x, i, q, true);
    return ok;
}

/* A key that has gone since the listing is left out. False: a reply is malformed. */
static bool put_key(struct exporter *x, const struct exported_key *k)
{
    str type = buf_str(&k->replies[TYPE]), reply = buf_str(&k->replies[VALUE]), rest, document;
    const struct reading *r = reading_of(type);
    struct buf *out = &x->out;
    i64 expire_ms;

    if (str_equal(type, STR("+none\r\n")) || str_begins(reply, STR("$-1"))) return true;
    if (!r || !resp_line_integer(buf_str(&k->replies[EXPIRY]), &expire_ms)) return false;
    bool is_document = r == &readings[ARRAY_LEN(readings) - 1];
    buf_append_text(out, x->has_key ? ",\n{\"key\":" : "\n{\"key\":");
    x->has_key = true;
    put_bytes(out, k->name);
    buf_printf(out, ",\"database\":%ld,\"type\":\"%s\"", k->db, is_document ? "json" : r->type);
    if (expire_ms > 0) buf_printf(out, ",\"expires-ms\":%ld", expire_ms);
    buf_append_text(out, ",\"value\":");
    if (is_document && resp_take_bulk(&reply, &rest, &document))
        buf_append_str(out, document);
    else if (!put_reply(out, reply, r->has_pairs))
        return false;
    buf_append_u8(out, '}');
    return true;
}

static bool flush_output(struct exporter *x)
{
    bool ok = fwrite(buf_bytes(&x->out), 1, x->out.len, stdout) == x->out.len && !fflush(stdout);

    buf_clear(&x->out);
    return ok || !call_fail(x->call, "FAILED", "cannot write the export to standard output");
}

static bool put_batch(struct exporter *x)
{
    bool ok = ask_all(x, TYPE) && ask_all(x, EXPIRY) && ask_all(x, VALUE);

    for (u32 i = 0; i < x->count; i++) {
        ok = ok && (put_key(x, &x->keys[i]) || call_fail_malformed(x->call));
        for (u32 q = 0; q < QUESTIONS; q++) buf_done(&x->keys[i].replies[q]);
    }
    x->count = 0;
    return ok && (x->out.len < MIB || flush_output(x));
}

/* ---- The listing ---- */

static bool put_keys(struct exporter *x, str listing)
{
    i64 left, two;
    str whole;

    if (!resp_take_number(listing, '*', &left, &listing)) return call_fail_malformed(x->call);
    while (left-- > 0) {
        struct exported_key *k = &x->keys[x->count++];
        if (!resp_take_number(listing, '*', &two, &listing) ||
            !resp_take_number(listing, ':', &k->db, &listing) ||
            !resp_take_bulk(&listing, &whole, &k->name))
            return call_fail_malformed(x->call);
        if ((!left || x->count == BATCH_KEYS) && !put_batch(x)) return false;
    }
    return true;
}

/* Below format level 4, and for a user without SCAN, KEYS returns everything as the only page. */
static bool list_page(struct verb_call *call, str subject, i64 *cursor, str *out)
{
    if (cli_redis_ask(&call->redis, MAY_REPEAT,
                      WORDS(STR("Q.SUBJECT"), STR("SCAN"), subject, NUMBER_STR(*cursor))))
        return subject_take_page(call, cursor, out);
    if (*cursor || !call->redis.reply.len) return call_fail_redis(call);
    bool ok = call_redis(call, MAY_REPEAT, WORDS(STR("Q.SUBJECT"), STR("KEYS"), subject));
    *out = call_reply(call);
    return ok;
}

int subject_export(struct verb_call *call)
{
    str subject = str_of(call->words[1]), page = {0};
    struct exporter x = {.call = call};
    i64 cursor = 0;
    bool ok;

    if (!call_open_redis(call, call->words[0])) return 1;
    buf_append_text(&x.out, "{\"keyspace\":");
    put_bytes(&x.out, str_of(call->words[0]));
    buf_append_text(&x.out, ",\"subject\":");
    put_bytes(&x.out, subject);
    buf_append_text(&x.out, ",\"keys\":[");
    do {
        ok = list_page(call, subject, &cursor, &page);
        str listing = ok ? str_copy(page) : (str){0};
        ok = ok && put_keys(&x, listing);
        str_free(&listing);
    } while (ok && cursor);
    buf_append_text(&x.out, "\n]}\n");
    ok = ok && flush_output(&x);
    buf_done(&x.out);
    return !ok;
}
