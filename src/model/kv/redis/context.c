#include "model/kv/redis/context.h"

static void put_text(str text, struct buf *out)
{
    buf_append_u32(out, (u32)text.len);
    buf_append_str(out, text);
}

struct command_context command_context_of(str rights)
{
    struct command_context none = {.rules = rights}, context;
    struct reader r = reader_of(rights);

    if (!rights.len || reader_u8(&r)) return none;
    context.version = reader_u16(&r);
    context.tracks = reader_u8(&r);
    context.user = reader_str(&r, reader_u32(&r));
    context.answers = reader_str(&r, reader_u32(&r));
    context.rules = reader_str(&r, reader_left(&r));
    return r.bad || !context.version ? none : context;
}

void command_context_put(const struct command_context *context, struct buf *out)
{
    buf_append_u8(out, 0);
    buf_append_u16(out, context->version);
    buf_append_u8(out, context->tracks);
    put_text(context->user, out);
    put_text(context->answers, out);
    buf_append_str(out, context->rules);
}

void command_context_put_answer(str question, str reply, struct buf *answers)
{
    put_text(question, answers);
    put_text(reply, answers);
}

str command_context_answer(const struct command_context *context, str question, u32 *count)
{
    struct reader r = reader_of(context->answers);

    for (*count = 0; reader_left(&r) && !r.bad; ++*count) {
        str asked = reader_str(&r, reader_u32(&r));
        str reply = reader_str(&r, reader_u32(&r));
        if (!r.bad && str_equal(asked, question) && resp_value_length(reply) == reply.len)
            return reply;
    }
    return (str){0};
}
