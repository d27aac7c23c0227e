#include "cli/common/listing.h"

#include "base/escape.h"
#include "wire/resp/resp.h"

static bool put_scalar(str *rest, struct buf *out)
{
    str whole, text;
    i64 number;

    if (resp_take_number(*rest, ':', &number, rest))
        buf_printf(out, "%lld", (long long)number);
    else if (resp_take_number(*rest, '$', &number, &text) && number < 0)
        buf_append_text(out, "null"), *rest = text;
    else if (resp_take_bulk(rest, &whole, &text))
        json_put(out, text);
    else
        return false;
    return true;
}

static bool put_value(str *rest, struct buf *out)
{
    i64 count;

    if (!resp_take_number(*rest, '*', &count, rest)) return put_scalar(rest, out);
    buf_append_u8(out, '[');
    for (i64 i = 0; i < count; i++) {
        if (i) buf_append_u8(out, ',');
        if (!put_scalar(rest, out)) return false;
    }
    buf_append_u8(out, ']');
    return true;
}

bool listing_add(const struct cli_redis *c, const char *into, struct buf *out)
{
    str rest = buf_str(&c->reply);
    i64 count, members;

    if (!resp_take_number(rest, '*', &count, &rest)) return false;
    for (i64 i = 0; i < count; i++) {
        if (!resp_take_number(rest, '*', &members, &rest)) return false;
        bool is_first = true;
        buf_append_text(out, out->len ? ",{" : "{");
        if (into) json_put_text(out, &is_first, "into", str_of(into));
        for (i64 at = 0; at < members; at++) {
            if (at || into) buf_append_u8(out, at % 2 ? ':' : ',');
            if (!put_value(&rest, out)) return false;
        }
        buf_append_u8(out, '}');
    }
    return true;
}

bool listing_end(struct cli_redis *c, const char *member, const struct buf *rows, struct json *out)
{
    buf_clear(&c->reply);
    buf_printf(&c->reply, "{\"%s\":[", member);
    buf_append_str(&c->reply, buf_str(rows));
    buf_append_text(&c->reply, "]}");
    return !json_parse(out, buf_str(&c->reply));
}

bool listing_take(struct cli_redis *c, const char *into, const char *member, struct json *out)
{
    struct buf rows = {0};
    bool ok = listing_add(c, into, &rows) && listing_end(c, member, &rows, out);

    buf_done(&rows);
    return ok;
}

void listing_put_cell(struct table *t, str text)
{
    struct buf safe = {0};

    escape_append(&safe, text);
    table_str(t, buf_str(&safe));
    buf_done(&safe);
}
