#include "wire/resp/reply.h"

#include "wire/resp/resp.h"

static void advance(struct resp_reply *r, size_t bytes)
{
    r->rest = str_from(r->rest.at + bytes, r->rest.len - bytes);
}

static i64 take_number(struct resp_reply *r, u8 type)
{
    i64 number = 0;

    r->is_bad = r->is_bad || !resp_take_number(r->rest, type, &number, &r->rest);
    return r->is_bad ? 0 : number;
}

u64 resp_reply_array(struct resp_reply *r)
{
    i64 count = take_number(r, '*');

    r->is_bad = r->is_bad || count < 0 || (u64)count > r->rest.len;
    return r->is_bad ? 0 : (u64)count;
}

i64 resp_reply_integer(struct resp_reply *r) { return take_number(r, ':'); }

str resp_reply_string(struct resp_reply *r)
{
    str whole, value = STR("");

    if (r->is_bad) return value;
    size_t line = str_begins(r->rest, STR("+")) ? resp_value_length(r->rest) : 0;
    if (line) {
        value = str_from(r->rest.at + 1, line - 3);
        advance(r, line);
    } else {
        r->is_bad = !resp_take_bulk(&r->rest, &whole, &value);
    }
    return value;
}

bool resp_reply_null(struct resp_reply *r)
{
    const str null = STR("$-1\r\n");
    bool is_next = !r->is_bad && str_begins(r->rest, null);

    if (is_next) advance(r, null.len);
    return is_next;
}

void resp_reply_skip(struct resp_reply *r)
{
    size_t bytes = r->is_bad ? 0 : resp_value_length(r->rest);

    r->is_bad = !bytes;
    if (bytes) advance(r, bytes);
}

bool resp_reply_is_error(struct resp_reply r, const char *prefix)
{
    return str_begins(r.rest, STR("-")) &&
           str_begins(str_from(r.rest.at + 1, r.rest.len - 1), str_of(prefix));
}

str resp_line(str reply)
{
    if (reply.len >= 3 && reply.at[0] != '*' && reply.at[0] != '$') reply.len -= 2;
    return reply;
}

str resp_line_text(str reply)
{
    return reply.len ? str_from(reply.at + 1, resp_line(reply).len - 1) : STR("");
}

bool resp_line_integer(str reply, i64 *out)
{
    return str_begins(reply, STR(":")) && str_to_i64(resp_line_text(reply), out);
}
