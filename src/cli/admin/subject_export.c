/* `quorate subject export`: all keys of a subject with their values, as one JSON document. */
#include "base/hex.h"
#include "cli/admin/subject_cmd.h"
#include "wire/json/unicode.h"
#include "wire/resp/resp.h"

#include <stdio.h>

/* Only a script can name a database for one command. */
#define IN_DATABASE "redis.call('SELECT', ARGV[1]); return redis.call(unpack(ARGV, 2))"

enum { DEPTH_MAX = 4 };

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
    size_t at = 0;

    for (u32 len = 1; at < bytes.len && len; at += len)
        len = bytes.at[at] < 0x80 ? 1 : str_utf8(str_from(bytes.at + at, bytes.len - at));
    if (at == bytes.len) {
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

static bool ask_key(struct verb_call *call, i64 db, const char *command, str key,
                    const char *const *options)
{
    char number[24];
    str words[10] = {STR("EVAL_RO"), STR(IN_DATABASE), STR("1"), key, {0}, str_of(command), key};
    u32 first = db ? 0 : 5, count = 7;

    (void)snprintf(number, sizeof number, "%ld", db);
    words[4] = str_of(number);
    for (u32 i = 0; options && i < 3 && options[i]; i++) words[count++] = str_of(options[i]);
    return call_redis(call, MAY_REPEAT, words + first, count - first);
}

static const struct reading *reading_of(str reply)
{
    for (const struct reading *r = readings; r < readings + ARRAY_LEN(readings); r++)
        if (str_equal(resp_line_text(reply), str_of(r->type))) return r;
    return NULL;
}

/* A key that has gone since the listing is left out. */
static bool put_key(struct verb_call *call, i64 db, str key, struct buf *out)
{
    i64 expire_ms;
    str rest, document;

    if (!ask_key(call, db, "TYPE", key, NULL)) return false;
    if (str_equal(call_reply(call), STR("+none\r\n"))) return true;
    const struct reading *r = reading_of(call_reply(call));
    if (!r) return call_fail_malformed(call);
    if (!ask_key(call, db, "PEXPIRETIME", key, NULL)) return false;
    if (!call_reply_integer(call, &expire_ms)) return false;
    if (!ask_key(call, db, r->command, key, r->options)) return false;
    str reply = call_reply(call);
    if (str_begins(reply, STR("$-1"))) return true;
    bool is_document = r == &readings[ARRAY_LEN(readings) - 1];
    buf_append_text(out, buf_bytes(out)[out->len - 1] == '[' ? "\n{\"key\":" : ",\n{\"key\":");
    put_bytes(out, key);
    buf_printf(out, ",\"database\":%ld,\"type\":\"%s\"", db, is_document ? "json" : r->type);
    if (expire_ms > 0) buf_printf(out, ",\"expires-ms\":%ld", expire_ms);
    buf_append_text(out, ",\"value\":");
    if (is_document && resp_take_bulk(&reply, &rest, &document))
        buf_append_str(out, document);
    else if (!put_reply(out, reply, r->has_pairs))
        return call_fail_malformed(call);
    buf_append_u8(out, '}');
    return true;
}

static bool put_keys(struct verb_call *call, str listing, struct buf *out)
{
    i64 count, two, db;
    str whole, key;

    if (!resp_take_number(listing, '*', &count, &listing)) return call_fail_malformed(call);
    for (; count > 0; count--) {
        if (!resp_take_number(listing, '*', &two, &listing) ||
            !resp_take_number(listing, ':', &db, &listing) ||
            !resp_take_bulk(&listing, &whole, &key))
            return call_fail_malformed(call);
        if (!put_key(call, db, key, out)) return false;
    }
    return true;
}

int subject_export(struct verb_call *call)
{
    const str words[] = {STR("Q.SUBJECT"), STR("KEYS"), str_of(call->words[1])};
    struct buf listing = {0}, out = {0};

    if (!call_open_redis(call, call->words[0])) return 1;
    bool ok = call_redis(call, MAY_REPEAT, words, ARRAY_LEN(words));
    buf_append_str(&listing, call_reply(call));
    buf_append_text(&out, "{\"keyspace\":");
    put_bytes(&out, str_of(call->words[0]));
    buf_append_text(&out, ",\"subject\":");
    put_bytes(&out, words[2]);
    buf_append_text(&out, ",\"keys\":[");
    ok = ok && put_keys(call, buf_str(&listing), &out);
    buf_append_text(&out, "\n]}\n");
    if (ok && (fwrite(buf_bytes(&out), 1, out.len, stdout) != out.len || fflush(stdout)))
        ok = !call_fail(call, "FAILED", "cannot write the export to standard output");
    buf_done(&listing);
    buf_done(&out);
    return !ok;
}
