/* See arguments.h. */
#include "frontend/redis/arguments.h"

#include "frontend/redis/extension.h"
#include "model/kv/redis/covers.h"
#include "replica/machine/entry.h"
#include "wire/resp/resp.h"

#include <stdio.h>

static const str redacted = {(const u8 *)"(redacted)", 10};

/* ---- secrets ---- */

static const struct secret {
    const char *command, *behind; /* behind this word; NULL: all arguments */
    u32 count;
} secrets[] = {
    {"auth", NULL, 0},
    {"acl", "setuser", UINT32_MAX}, /* and the name, as in Redis */
    {"hello", "auth", 2},
    {"config", "masterauth", 1},
    {"config", "requirepass", 1},
    {"config", "tls-client-key-file-pass", 1},
    {"config", "tls-key-file-pass", 1},
};

static bool has_secrets(str command)
{
    for (size_t i = 0; i < ARRAY_LEN(secrets); i++)
        if (str_is_word(command, secrets[i].command)) return true;
    return false;
}

bool redis_arg_is_secret(const str *argv, u32 at)
{
    if (at == 0) return false;
    if (extension_is_secret(argv, at)) return true;
    for (size_t i = 0; i < ARRAY_LEN(secrets); i++) {
        const struct secret *s = &secrets[i];
        if (!str_is_word(argv[0], s->command)) continue;
        if (!s->behind) return true;
        for (u32 back = 1; back <= s->count && back < at; back++)
            if (str_is_word(argv[at - back], s->behind)) return true;
    }
    return false;
}

/* ---- the slow log ---- */

static void put_arg(struct resp_writer *w, str arg)
{
    static const char open[] = "... (", close[] = " more bytes)";
    u8 text[SHOWN_ARG_BYTES + sizeof open + RESP_I64_TEXT + sizeof close];

    if (arg.len <= SHOWN_ARG_BYTES) {
        resp_bulk(w, arg);
        return;
    }
    u8 *at = mempcpy(text, arg.at, SHOWN_ARG_BYTES);
    at = mempcpy(at, open, sizeof open - 1);
    at += resp_format_i64((i64)(arg.len - SHOWN_ARG_BYTES), at);
    at = mempcpy(at, close, sizeof close - 1);
    resp_bulk(w, str_from(text, (size_t)(at - text)));
}

/* The last string says how many are left out. */
static void put_rest(struct resp_writer *w, u32 more)
{
    char text[48];

    snprintf(text, sizeof text, "... (%u more arguments)", more);
    resp_bulk_text(w, text);
}

void redis_args_trim(const str *argv, u32 argc, struct buf *out)
{
    struct resp_writer w = {out, 2};
    u32 shown = argc > SHOWN_ARGS ? SHOWN_ARGS - 1 : argc;
    bool may_redact = argc && has_secrets(argv[0]);

    resp_array(&w, argc > SHOWN_ARGS ? SHOWN_ARGS : argc);
    for (u32 i = 0; i < shown; i++) {
        bool is_secret = may_redact ? redis_arg_is_secret(argv, i) : extension_is_secret(argv, i);
        put_arg(&w, is_secret ? redacted : argv[i]);
    }
    if (shown < argc) put_rest(&w, argc - shown);
}

/* A whole command as one argument; what follows the first bytes is cut off anyway. */
static void put_command(struct resp_writer *w, const struct entry_command *c)
{
    struct buf line = {0};
    size_t whole = c->argc - 1;

    for (u32 i = 0; i < c->argc; i++) {
        whole += c->argv[i].len;
        if (line.len > SHOWN_ARG_BYTES) continue;
        if (i) buf_append_u8(&line, ' ');
        buf_append(&line, c->argv[i].at, size_min(c->argv[i].len, SHOWN_ARG_BYTES + 1));
    }
    put_arg(w, str_from(buf_bytes(&line), size_min(whole, line.len)));
    buf_done(&line);
}

static void trim_exec(struct reader *r, struct buf *out)
{
    struct resp_writer w = {out, 2};
    struct entry_command c;

    for (u32 watches = reader_u32(r); watches && !r->bad; watches--) {
        reader_take(r, 1 + 1 + 8);
        reader_str(r, reader_u32(r));
    }
    u32 count = reader_u32(r), shown = count + 1 > SHOWN_ARGS ? SHOWN_ARGS - 2 : count;
    resp_array(&w, 1 + shown + (shown < count));
    resp_bulk_text(&w, "exec");
    for (u32 i = 0; i < shown; i++) {
        err e = entry_decode_command(r, &c);
        assert(!e); /* the door wrote it */
        put_command(&w, &c);
        entry_command_done(&c);
    }
    if (shown < count) put_rest(&w, count - shown);
}

bool redis_args_trim_entry(str entry, struct buf *out)
{
    struct entry_command c;
    struct span span;
    struct entry e;

    if (entry_decode(entry, &e)) return false;
    struct reader r = reader_of(e.body);
    if (e.op == ENTRY_EXEC) {
        trim_exec(&r, out);
        return true;
    }
    if (e.op != ENTRY_COMMAND || entry_decode_command(&r, &c)) return false;
    const str *argv = c.argv;
    u32 argc = c.argc;
    (void)kv_for_take(&argv, &argc, &span);
    redis_args_trim(argv, argc, out);
    entry_command_done(&c);
    return true;
}

/* ---- MONITOR ---- */

static void quote_byte(struct buf *out, u8 byte)
{
    static const char escaped[] = "\n\r\t\a\b\"\\", letters[] = "nrtab\"\\";
    const char *found = byte ? strchr(escaped, byte) : NULL;

    if (found)
        buf_printf(out, "\\%c", letters[found - escaped]);
    else if (byte < ' ' || byte > '~')
        buf_printf(out, "\\x%02x", byte);
    else
        buf_append_u8(out, byte);
}

void redis_args_quote(const str *argv, u32 argc, struct buf *out)
{
    for (u32 i = 0; i < argc; i++) {
        str arg = redis_arg_is_secret(argv, i) ? redacted : argv[i];
        size_t shown = size_min(arg.len, MONITOR_ARG_MAX);
        buf_append_text(out, " \"");
        for (size_t at = 0; at < shown; at++) quote_byte(out, arg.at[at]);
        if (shown < arg.len) buf_printf(out, "... (%zu more bytes)", arg.len - shown);
        buf_append_u8(out, '"');
    }
}
