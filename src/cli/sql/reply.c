#include "cli/sql/reply.h"

#include "wire/resp/resp.h"

static void advance(struct sql_reply *r, size_t bytes)
{
    r->rest = str_from(r->rest.at + bytes, r->rest.len - bytes);
}

static i64 take_number(struct sql_reply *r, u8 type)
{
    i64 number = 0;

    r->is_bad = r->is_bad || !resp_take_number(r->rest, type, &number, &r->rest);
    return r->is_bad ? 0 : number;
}

u64 sql_reply_array(struct sql_reply *r)
{
    i64 count = take_number(r, '*');

    r->is_bad = r->is_bad || count < 0 || (u64)count > r->rest.len;
    return r->is_bad ? 0 : (u64)count;
}

i64 sql_reply_integer(struct sql_reply *r) { return take_number(r, ':'); }

str sql_reply_string(struct sql_reply *r)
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

bool sql_reply_null(struct sql_reply *r)
{
    const str null = STR("$-1\r\n");
    bool is_next = !r->is_bad && str_begins(r->rest, null);

    if (is_next) advance(r, null.len);
    return is_next;
}

void sql_reply_skip(struct sql_reply *r)
{
    size_t bytes = r->is_bad ? 0 : resp_value_length(r->rest);

    r->is_bad = !bytes;
    if (bytes) advance(r, bytes);
}

bool sql_reply_is_error(struct sql_reply r, const char *prefix)
{
    return str_begins(r.rest, STR("-")) &&
           str_begins(str_from(r.rest.at + 1, r.rest.len - 1), str_of(prefix));
}
