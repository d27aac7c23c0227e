#include "cli/client/admin.h"

#include <stdio.h>

struct http_request cli_admin_request(const struct http_place *node, const char *path,
                                      const char *form, u32 timeout_ms)
{
    return (struct http_request){.place = *node,
                                 .method = form ? "POST" : "GET",
                                 .path = path,
                                 .body = str_of(form ? form : ""),
                                 .timeout_ms = timeout_ms};
}

static void describe_failure(const struct http_place *node, const struct json *j,
                             struct http_answer *a)
{
    str reason = a->is_json ? json_get_str(j, 0, "reason") : buf_str(&a->body);

    if (a->is_json) {
        (void)snprintf(a->reason, sizeof a->reason, "%.*s", STR_ARG(reason));
        (void)snprintf(a->error, sizeof a->error, "%.*s", STR_ARG(json_get_str(j, 0, "error")));
    }
    while (reason.at && reason.len && reason.at[reason.len - 1] == '\n') reason.len--;
    (void)snprintf(a->problem, sizeof a->problem, "%s:%u %s %u: %.*s", node->host, node->port,
                   a->refused ? "refuses with" : "answers", a->status, STR_ARG(reason));
}

bool cli_admin_decode(const struct http_request *q, struct json *out, struct http_answer *a)
{
    struct json j = {0};

    a->is_json = a->whole && json_parse(&j, buf_str(&a->body)) == OK;
    bool ok = a->is_json && a->status == 200;
    if (!ok && a->whole) describe_failure(&q->place, &j, a);
    if (!ok) json_done(&j);
    json_done(out);
    *out = ok ? j : (struct json){0};
    buf_done(&a->body);
    return ok;
}

bool cli_admin_ask(struct http_request *q, struct json *out, struct http_answer *a)
{
    http_ask(q, a);
    return cli_admin_decode(q, out, a);
}

/* ---- The leader of the metadata service ---- */

bool cli_admin_relay_path(u64 node, const char *path, char *out, size_t size)
{
    int used = node ? snprintf(out, size, "/v1/nodes/%lu/relay?path=", node)
                    : snprintf(out, size, "/v1/nodes/leader/relay?path=");

    return (size_t)used < size && url_put(out + used, size - (size_t)used, path);
}

static bool is_same_place(const struct http_place *a, const struct http_place *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

static void ask_at(const struct http_place *node, const char *path, struct http_request *q,
                   struct http_answer *a)
{
    http_answer_done(a);
    q->place = *node;
    q->path = path;
    http_ask(q, a);
}

/* A node of an older release may lack a route. A route's own 404 is JSON. */
static bool lacks_route(const struct http_answer *a)
{
    return a->status == 404 && a->body.len && !str_begins(buf_str(&a->body), STR("{"));
}

/* The leader sees all facts. If the leader is out of reach, or refuses a client that the named node
 * accepts (a local one without a password), the named node relays or answers the request. */
void cli_admin_ask_leader(struct http_request *q, struct http_answer *a)
{
    const struct http_place named = q->place;
    const char *plain = q->path;
    char path[1024];

    *a = (struct http_answer){0};
    (void)snprintf(path, sizeof path, "%s%sleader=1", plain, strchr(plain, '?') ? "&" : "?");
    ask_at(&named, path, q, a);
    bool is_elsewhere = !is_same_place(&q->place, &named);
    bool is_read = strcmp(q->method, "GET") == 0;
    bool is_away = !a->reached || (is_read && !a->status); /* a hung leader may apply a write */
    bool falls_back = (is_elsewhere && (is_away || a->refused || lacks_route(a))) ||
                      a->status == 307;
    if (is_elsewhere && a->refused && is_read &&
        cli_admin_relay_path(0, plain, path, sizeof path)) {
        ask_at(&named, path, q, a);
        falls_back = a->status != 200;
    }
    if (falls_back) ask_at(&named, plain, q, a);
}

/* ---- Addresses in a list of nodes ---- */

bool cli_admin_place(const struct json *j, u32 node, const char *port, struct http_place *out)
{
    char address[NODE_HOST_MAX + 8];

    (void)snprintf(address, sizeof address, "%.*s", STR_ARG(json_get_str(j, node, port)));
    return place_parse(address, out);
}

bool cli_admin_redis_nodes(const struct json *j, struct redis_nodes *out)
{
    u64 self = json_get_u64(j, 0, "self");
    u32 nodes = json_get(j, 0, "nodes");

    out->count = 0;
    for (u32 n = json_each(j, nodes, 0); n; n = json_each(j, nodes, n))
        if (json_get_u64(j, n, "id") == self || (!out->count && json_get_true(j, n, "alive")))
            out->count = cli_admin_place(j, n, "redis", out->at);
    if (!out->count) return false;
    for (u32 n = json_each(j, nodes, 0); n && out->count < ARRAY_LEN(out->at);
         n = json_each(j, nodes, n)) {
        struct http_place *next = &out->at[out->count];
        if (cli_admin_place(j, n, "redis", next) && !is_same_place(next, out->at)) out->count++;
    }
    return true;
}
