/* See stopped.h. */
#include "model/kv/redis/stopped.h"

#include "base/mutant.h"
#include "model/kv/redis/mirror.h"
#include "model/kv/redis/origins.h"
#include "model/kv/redis/subscriptions.h"

#include <string.h>

bool kv_reply_is_error(str reply, const char *text)
{
    size_t len = strlen(text);

    return reply.len >= 1 + len && reply.at[0] == '-' && mem_equal(reply.at + 1, text, len);
}

bool kv_reply_is_stop(str reply)
{
    return kv_reply_is_error(reply, "TOOBIG limit=") ||
           kv_reply_is_error(reply, KV_SCRIPT_MET_LOCK) ||
           kv_reply_is_error(reply, KV_READ_CHANGED) ||
           kv_reply_is_error(reply, KV_BACKLOG_IS_FULL) ||
           kv_reply_is_error(reply, KV_MIRROR_IS_READ_ONLY) ||
           kv_reply_is_error(reply, KV_ORIGIN_ERROR) ||
           kv_reply_is_error(reply, KV_ORIGIN_IS_FULL) ||
           (kv_reply_is_error(reply, KV_SCRIPT_NOT_LOCAL) &&
            !MUTANT(script_stops_at_another_partition));
}

enum kv_script_need kv_script_need_of(str reply)
{
    if (kv_reply_is_error(reply, KV_SCRIPT_NOT_LOCAL "; nothing was done"))
        return KV_NEEDS_OTHER_KEYS;
    if (kv_reply_is_error(reply, KV_SCRIPT_MET_LOCK "; nothing was done"))
        return KV_NEEDS_LOCKED_KEY;
    return kv_reply_is_error(reply, KV_NO_SCRIPT "\r\n") ? KV_NEEDS_TEXT : KV_NEEDS_NOTHING;
}

void kv_reply_stop(struct resp_writer *w, size_t from, size_t at)
{
    struct buf error = {0};
    size_t len = 1;
    str reply = str_from(buf_bytes(w->out) + at, w->out->len - at);

    assert(buf_bytes(w->out) && reply.len);
    /* What follows a semicolon is advice, or speaks of one command alone. */
    while (len < reply.len && reply.at[len] != ';' && reply.at[len] != '\r') len++;
    buf_append(&error, reply.at + 1, len - 1);
    buf_truncate(w->out, from);
    resp_errorf(w, "%.*s; nothing was done", STR_ARG(buf_str(&error)));
    buf_done(&error);
}
