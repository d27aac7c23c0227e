#include "cli/sql/http_api.h"

#include "cli/common/values.h"
#include "model/core/core.h"
#include "security/jwt/jwt.h"
#include "wire/http/form.h"
#include "wire/json/unicode.h"

static const struct {
    const char *name, *content_type;
} formats[SQL_FORMATS] = {
    [SQL_FORMAT_TABLE] = {"table", "text/plain; charset=utf-8"},
    [SQL_FORMAT_CSV] = {"csv", "text/csv; charset=utf-8"},
    [SQL_FORMAT_EXACT_CSV] = {"exact-csv", "text/csv; charset=utf-8"},
    [SQL_FORMAT_JSON] = {"json", "application/json"},
};

/* ---- Requests ---- */

static bool read_format(const char *name, enum sql_format *out)
{
    for (enum sql_format f = 0; f < SQL_FORMATS; f++) {
        if (strcmp(name, formats[f].name) != 0) continue;
        *out = f;
        return true;
    }
    return false;
}

/* Returns what the value should have been, or NULL. */
static const char *set_parameter(struct sql_request *r, str name, const char *value)
{
    bool is_on = true;

    if (str_equal(name, STR("keyspace"))) {
        r->client.keyspace = value;
        return value[0] && strlen(value) <= CORE_NAME_BYTES_MAX ? NULL : "the name of a keyspace";
    }
    if (str_equal(name, STR("at"))) {
        r->client.at = value;
        return sql_is_timestamp(value) ? NULL : "a timestamp, such as -60 or 1766582400.25";
    }
    if (str_equal(name, STR("format")))
        return read_format(value, &r->format) ? NULL : "json, csv, exact-csv or table";
    if (!str_equal(name, STR("snapshot"))) return "one of keyspace, at, snapshot and format";
    bool is_valid = value_switch(value, &is_on);
    r->client.has_no_snapshot = !is_on;
    return is_valid ? NULL : "yes or no";
}

static bool read_parameters(str query, struct sql_http_request *out, struct problem *error)
{
    char *room = mem_arena_alloc(&out->strings, query.len + 1);
    struct http_field pair;
    enum http_form_step step;

    while ((step = http_form_next(&query, &room, &pair)) == HTTP_FORM_PAIR) {
        const char *value = (const char *)sql_copy(&out->strings, pair.value).at;
        const char *expected = strlen(value) == pair.value.len
                                   ? set_parameter(&out->request, pair.name, value)
                                   : "a value without NUL";
        if (expected)
            return problem_set_code(error, "USAGE", "%.*s=%.64s: expected %s",
                                    (int)size_min(pair.name.len, 64), (const char *)pair.name.at,
                                    value, expected);
    }
    if (step == HTTP_FORM_BROKEN)
        return problem_set_code(error, "USAGE", "the query string is malformed");
    return !out->request.client.at || !out->request.client.has_no_snapshot ||
           problem_set_code(error, "USAGE", "at= needs snapshot=yes");
}

static bool read_login(str authorization, bool needs_login, struct sql_http_request *out,
                       struct problem *error)
{
    struct sql_client_options *o = &out->request.client;

    if (!authorization.at && !needs_login) return true;
    str token = authorization;
    if (token.at && auth_scheme_is(&token, "bearer") && jwt_has_token_form(token)) {
        buf_append_str(&out->token, token);
        o->user = STR("token"); /* `default` may take any password on a node without token keys */
        o->password = buf_str(&out->token);
        return true;
    }
    return (authorization.at &&
            auth_basic_read(authorization, out->credentials, &o->user, &o->password)) ||
           problem_set_code(error, "NOAUTH", "log in with a user name and a password (Basic)");
}

bool sql_http_read_head(const struct http_head *head, bool needs_login,
                        struct sql_http_request *out, struct problem *error)
{
    const u8 *mark = memchr(head->target.at, '?', head->target.len);
    str path = mark ? str_from(head->target.at, (size_t)(mark - head->target.at)) : head->target;
    str query = mark ? str_from(mark + 1, head->target.len - path.len - 1) : STR("");

    assert(!out->request.client.uses_process_login);
    if (!str_equal(path, STR("/query")))
        return problem_set_code(error, "NOTFOUND", "the only route is POST /query");
    if (!str_equal(head->method, STR("POST")))
        return problem_set_code(error, "METHOD", "send the statement as the body of a POST");
    /* A browser sends Origin with every POST. Any page could otherwise use the rights of local
     * clients, and read the result after DNS rebinding. */
    if (http_fields_get(head->fields, "origin").at)
        return problem_set_code(error, "DENIED", "requests from web pages are refused");
    return read_login(http_fields_get(head->fields, "authorization"), needs_login, out, error) &&
           read_parameters(query, out, error);
}

void sql_http_request_done(struct sql_http_request *r)
{
    auth_wipe(r->credentials, sizeof r->credentials);
    if (r->token.len) auth_wipe(buf_bytes(&r->token), r->token.len);
    buf_done(&r->token);
    mem_arena_done(&r->strings);
}

/* ---- Responses ---- */

u32 sql_http_status(const struct problem *error)
{
    static const struct {
        const char *name;
        u32 status;
    } statuses[] = {
        {"USAGE", 400},     {"SQL", 400},    {"LEVEL", 400},   {"NOAUTH", 401},
        {"WRONGPASS", 401}, {"NOPERM", 403}, {"DENIED", 403},  {"NOSUCH", 404},
        {"NOTFOUND", 404},  {"METHOD", 405}, {"CHANGED", 409}, {"NOHISTORY", 409},
        {"TOOBIG", 413},    {"FAILED", 500}, {"TIMEOUT", 504},
    };

    for (size_t i = 0; i < ARRAY_LEN(statuses); i++)
        if (strcmp(error->code, statuses[i].name) == 0) return statuses[i].status;
    return 503;
}

const char *sql_http_content_type(enum sql_format format) { return formats[format].content_type; }

void sql_http_put_error(const struct problem *error, struct buf *out)
{
    buf_append_text(out, "{\"error\":");
    json_put_unicode(out, str_of(error->code));
    buf_append_text(out, ",\"reason\":");
    json_put_unicode(out, str_of(error->text));
    buf_append_text(out, "}\n");
}
