/* See oversize.h. What Redis itself refuses with its default limits, and a command's name of that
 * size, is a protocol error as there, and the connection ends. */
#include "frontend/redis/oversize.h"

#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/door_state.h"

#include <stdio.h>

/* The length in a whole `$<digits>\r\n` at the start of input; *bytes is the line's. */
static bool read_length(str input, i64 *length, size_t *bytes)
{
    const u8 *end = memchr(input.at, '\n', size_min(input.len, 32));

    if (!end || end == input.at || end[-1] != '\r' || input.at[0] != '$') return false;
    *bytes = (size_t)(end - input.at) + 1;
    return str_to_i64(str_from(input.at + 1, *bytes - 3), length) && *length >= 0 &&
           (u64)*length <= REDIS_BULK_MAX;
}

static void refuse_length(struct client *c, u64 length)
{
    struct redis_door *d = c->door;
    struct resp_writer w = redis_reply_begin(c);
    size_t limit = d->config->value_bytes_max;

    if (length > limit)
        resp_errorf(&w,
                    "TOOBIG limit=client.value-bytes value of %llu bytes is over the limit of %zu "
                    "(--value-max); nothing was "
                    "done, store it in parts",
                    (unsigned long long)length, limit);
    else
        resp_errorf(&w,
                    "TOOBIG limit=client.request-bytes request is over the limit of %zu bytes "
                    "(--value-max and 1 MiB); nothing "
                    "was done, send it in parts",
                    limit + REQUEST_ROOM_BYTES);
    redis_reply_end(c, &w, 0);
    d->stats.too_big++;
    redis_transaction_flag(c);
}

bool redis_oversize_begin(struct client *c)
{
    const struct resp_parser *p = c->input.parser;
    str input = buf_str(&c->stream.in);
    i64 length = 0;
    size_t bytes = 0;

    if (p->args_wanted <= 0 || p->argc == 0 || p->at >= input.len) return false;
    str header = str_from(input.at + p->at, input.len - p->at);
    if (!read_length(header, &length, &bytes)) return false;
    refuse_length(c, (u64)length);
    c->input.is_skipping = true;
    c->input.skip_args = (u32)p->args_wanted - p->argc - 1;
    c->input.skip_bytes = (u64)length + 2;
    redis_input_consume(c, p->at + bytes);
    resp_parser_done(c->input.parser); /* it stopped inside a request; begin afresh after it */
    return true;
}

/* The arguments that are whole are dropped, what there is of the next one, and the rest when it
 * comes. */
bool redis_oversize_give_up(struct client *c, struct admission_refusal why)
{
    const struct resp_parser *p = c->input.parser;

    if (!p || p->args_wanted <= 0 || p->at > c->stream.in.len) return false; /* one long line */
    struct resp_writer w = redis_reply_begin(c);
    resp_errorf(&w,
                "OVERLOADED retry=%u limit=%s this request arrives too slowly while other clients "
                "wait for memory; nothing was done",
                why.retry_ms, limit_rows[why.limit].name);
    redis_reply_end(c, &w, 0);
    redis_transaction_flag(c);
    redis_input_consume(c, p->at);
    c->input.is_skipping = true;
    c->input.skip_args = (u32)p->args_wanted - p->argc;
    c->input.skip_bytes = 0;
    if (p->bulk_wanted >= 0) {
        c->input.skip_args--;
        c->input.skip_bytes = (u64)p->bulk_wanted + 2;
    }
    resp_parser_done(c->input.parser);
    redis_oversize_skip(c);
    return true;
}

bool redis_oversize_skip(struct client *c)
{
    struct buf *in = &c->stream.in;
    size_t before = in->len;

    while (c->input.is_skipping && in->len) {
        size_t step = (size_t)u64_min(in->len, c->input.skip_bytes);
        redis_input_consume(c, step);
        c->input.skip_bytes -= step;
        if (c->input.skip_bytes) break;
        if (c->input.skip_args == 0) {
            c->input.is_skipping = false;
            break;
        }
        i64 length = 0;
        size_t bytes = 0;
        if (!read_length(buf_str(in), &length, &bytes)) {
            if (in->len >= 32) redis_client_protocol_error(c, "invalid bulk length");
            break;
        }
        redis_input_consume(c, bytes);
        c->input.skip_args--;
        c->input.skip_bytes = (u64)length + 2;
    }
    return in->len < before;
}

/* The keyspace's value-bytes-max is about what a write stores, not about the text of a script. */
bool redis_oversize_value(struct client *c, const struct redis_command *cmd, const str *argv,
                          u32 argc, char error[OVERSIZE_ERROR_BYTES])
{
    u64 bytes_max = routes_value_bytes_max(c->door->routes, c->keyspace);

    if (!bytes_max || !(cmd->flags & CMD_WRITE) || !command_has_keys(cmd)) return false;
    for (u32 i = cmd->flags & CMD_AS_SCRIPT ? 2 : 1; i < argc; i++) {
        if (argv[i].len <= bytes_max) continue;
        snprintf(error, OVERSIZE_ERROR_BYTES,
                 "TOOBIG limit=client.value-bytes value of %zu bytes is over the limit of %llu "
                 "(value-bytes-max of the keyspace); nothing was done, store it in parts",
                 argv[i].len, (unsigned long long)bytes_max);
        c->door->stats.too_big++;
        return true;
    }
    return false;
}
