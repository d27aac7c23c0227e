/* See stopped.h. */
#include "kv/redis/stopped.h"

#include <string.h>

static bool is_error(str reply, const char *text)
{
    size_t len = strlen(text);

    return reply.len > len && reply.at[0] == '-' && mem_equal(reply.at + 1, text, len);
}

bool kv_reply_is_stop(str reply)
{
    return is_error(reply, "TOOBIG limit=") || is_error(reply, KV_SCRIPT_MET_LOCK);
}

void kv_reply_stop(struct resp_writer *w, size_t from, size_t at)
{
    struct buf error = {0};
    size_t len = 1;
    str reply = str_from(buf_bytes(w->out) + at, w->out->len - at);

    /* What follows a semicolon is advice, or speaks of one command alone. */
    while (len < reply.len && reply.at[len] != ';' && reply.at[len] != '\r') len++;
    buf_append(&error, reply.at + 1, len - 1);
    buf_truncate(w->out, from);
    resp_errorf(w, "%.*s; nothing was done", STR_ARG(buf_str(&error)));
    buf_done(&error);
}
