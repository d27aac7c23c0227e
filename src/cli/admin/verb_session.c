/* See verb_session.h. */
#include "cli/admin/verb_session.h"

#include "base/escape.h"
#include "wire/resp/resp.h"

#include <stdio.h>
#include <string.h>

/* ---- Requests ---- */

bool session_begin(struct session *s, struct verb_call *call, const char *keyspace)
{
    struct http_place redis;

    *s = (struct session){.call = call};
    if (!call_find_redis(call, &redis)) return false;
    loader_open_node(&s->loader, &redis, str_of(keyspace));
    return true;
}

int session_end(struct session *s, bool has_succeeded)
{
    loader_close(&s->loader);
    buf_done(&s->reply);
    json_done(&s->listing);
    return !has_succeeded;
}

static bool send_words(struct session *s, const str *words, u32 count)
{
    struct buf command = {0};

    loader_words(&command, words, count);
    bool is_answered = loader_ask(&s->loader, &command, &s->reply);
    buf_done(&command);
    return is_answered;
}

/* In a cluster with users, only a node with a replica of the metadata service changes the catalogue.
 * Any other node names one in parentheses. */
static bool follow_redirection(struct session *s)
{
    char error[512], address[256], keyspace[sizeof s->loader.keyspace];
    struct http_place redis;

    snprintf(error, sizeof error, "%.*s", STR_ARG(buf_str(&s->reply)));
    if (sscanf(error, "-ELSEWHERE %*[^(](%255[^)]", address) != 1 || !place_parse(address, &redis))
        return false;
    memcpy(keyspace, s->loader.keyspace, sizeof keyspace);
    loader_close(&s->loader);
    loader_open_node(&s->loader, &redis, str_of(keyspace));
    return true;
}

bool session_send(struct session *s, const str *words, u32 count)
{
    return send_words(s, words, count) && (!follow_redirection(s) || send_words(s, words, count));
}

bool session_ask(struct session *s, const str *words, u32 count)
{
    if (!session_send(s, words, count))
        return !call_fail(s->call, loader_error(&s->loader), "%s", s->loader.problem);
    str text = buf_str(&s->reply);
    if (!str_begins(text, STR("-"))) return true;
    text = str_from(text.at + 1, text.len - 1);
    if (str_begins(text, STR("ERR "))) (void)str_next_word(&text);
    str force = STR(" FORCE");
    bool advises_force = text.len > force.len &&
                         str_equal(str_from(text.at + text.len - force.len, force.len), force);
    if (advises_force) text.len -= force.len;
    return !call_fail(s->call, "REFUSED", "%.*s%s", STR_ARG(text), advises_force ? " --force" : "");
}

bool session_report(const struct verb_call *call, const char *name, const char *state)
{
    struct buf out = {0};
    bool is_first = true;

    if (call->json) {
        buf_append_u8(&out, '{');
        json_put_text(&out, &is_first, "name", str_of(name));
        json_put_text(&out, &is_first, "result", str_of(state));
        buf_append_u8(&out, '}');
    } else {
        buf_printf(&out, "%s is %s", name, state);
    }
    printf("%.*s\n", STR_ARG(buf_str(&out)));
    buf_done(&out);
    return true;
}

/* ---- Listings ---- */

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

static bool put_rows(str rest, const char *into, struct buf *out)
{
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

bool session_fail_malformed(const struct session *s)
{
    return !call_fail(s->call, "FAILED", "the node's reply is malformed");
}

bool session_add_rows(struct session *s, const char *into, struct buf *rows)
{
    return put_rows(buf_str(&s->reply), into, rows) || session_fail_malformed(s);
}

bool session_end_listing(struct session *s, const char *member, const struct buf *rows)
{
    buf_clear(&s->reply);
    buf_printf(&s->reply, "{\"%s\":[", member);
    buf_append_str(&s->reply, buf_str(rows));
    buf_append_text(&s->reply, "]}");
    return !json_parse(&s->listing, buf_str(&s->reply)) || session_fail_malformed(s);
}

void session_put_cell(struct table *t, str text)
{
    struct buf safe = {0};

    escape_append(&safe, text);
    table_str(t, buf_str(&safe));
    buf_done(&safe);
}
