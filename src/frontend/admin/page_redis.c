/* POST /v1/redis: requests to this node's Redis port (page_relay.h).
 *
 *     AUTH user (if there are any), SELECT keyspace, the requests, QUIT ->      -> +OK, +OK, the replies, +OK, end    */
#include "frontend/admin/page_relay.h"

#include "model/core/hidden.h"

/* `greetings` commands are ahead of the requests: each is answered +OK, or nothing was asked. */
static void answer(str replies, u32 greetings, struct admin_reply *reply)
{
    static const char ok[] = "+OK\r\n";
    enum { OK_BYTES = sizeof ok - 1 };
    str got = replies;
    size_t line = 0;

    for (u32 i = 0; i < greetings && got.len > OK_BYTES && got.at[0] == '+'; i++)
        got = str_from(got.at + OK_BYTES, got.len - OK_BYTES);
    bool is_greeted = got.at == replies.at + greetings * OK_BYTES;
    while (line < got.len && got.at[line] != '\r') line++;
    if (!is_greeted && got.len && got.at[0] == '-')
        admin_refuse(reply, 403, "REFUSED", "%.*s", (int)line - 1, (const char *)got.at + 1);
    else if (!is_greeted || got.len < OK_BYTES ||
             !mem_equal(got.at + got.len - OK_BYTES, ok, OK_BYTES))
        admin_refuse(
            reply, 504, "UNKNOWN",
            "the connection to the Redis port was lost; the requests may have been executed");
    else
        buf_append(&reply->body, got.at, got.len - OK_BYTES);
}

static const struct page_protocol redis = {
    .port_name = "Redis",
    .patience_s = 8,
    .advice_if_large = " (SCAN, LRANGE, GETRANGE)",
    .advice_if_slow = " or may be blocked (use another client for commands like BLPOP)",
    .answer = answer};

/* The same user as here, judged by the rules for commands and keys. */
static void log_in(struct page_relay_request *r, struct admin_request *q)
{
    const struct principal *p = &q->client->principal;
    str user = admin_param(q->params, "user"), password = admin_param(q->params, "password");

    if (!user.len && r->delegates && !p->is_verified &&
        !access_is_open(node_access(q->door->node))) {
        user = principal_name(p); /* has no password, and so no delegation */
        password = STR("none");
    }
    if (!user.len) return;
    buf_printf(&r->requests, "*3\r\n$4\r\nAUTH\r\n$%zu\r\n", user.len);
    buf_append_str(&r->requests, user);
    buf_printf(&r->requests, "\r\n$%zu\r\n", password.len);
    buf_append_str(&r->requests, password);
    buf_append_text(&r->requests, "\r\n");
    r->greetings++;
}

void page_post_redis(struct admin_request *q)
{
    const struct core *map = admin_map(q);
    str name = admin_param(q->params, "keyspace"), requests = admin_param(q->params, "requests");

    if (!map) return;
    const struct core_keyspace *k = core_keyspace_named(map, name.len ? name : STR("default"));
    if (!k || k->id == CORE_KEYSPACE) {
        admin_refuse(q->reply, 404, "NOSUCH",
                     "there is no keyspace %.*s for clients; quorate ks list shows the keyspaces",
                     STR_ARG(name));
        return;
    }
    if (!requests.len) {
        admin_refuse(q->reply, 400, "INVALID",
                     "requests= must hold RESP commands, with %%XX for other bytes");
        return;
    }
    struct page_relay_request r = {&redis, q->door->self->config.redis_port,
                                   .delegates = admin_is_yes(q, "same-user"), .greetings = 1};
    /* Behind a failed AUTH, the requests would run as the listener's anonymous user. */
    if (r.delegates && q->door->self->config.anonymous_users.redis && !page_has_user(q)) return;
    log_in(&r, q);
    if (k->id == CORE_KEYSPACE_DEFAULT) /* SELECT 0 would stay in the user's home keyspace */
        buf_append_text(&r.requests, "SELECT default\r\n");
    else
        buf_printf(&r.requests, "SELECT %u\r\n", core_keyspace_number(k));
    buf_append_str(&r.requests, requests);
    buf_append_text(&r.requests, "QUIT\r\n");
    page_relay(q, r);
}
