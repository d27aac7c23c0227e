/* GET /v1/nodes/N/relay?path=PATH: node N's answer to a GET, fetched over the peer connection. It
 * serves a client that this node accepts and the others do not, such as a local one before the
 * cluster has users. Only the routes that routes.c marks `told` are relayed. */
#include "base/mem.h"
#include "frontend/admin/page.h"

#include <stdio.h>

struct relay_wait {
    struct admin_wait wait;
    struct page_question question;
};

static void drop(struct admin_client *c)
{
    struct relay_wait *w = CONTAINER_OF(c->wait, struct relay_wait, wait);

    page_question_done(&w->question);
    mem_free(w);
}

static void look(struct admin_client *c)
{
    struct relay_wait *w = CONTAINER_OF(c->wait, struct relay_wait, wait);
    struct admin_reply reply = {.status = 200, .type = "application/json"};

    if (w->question.is_open) return;
    if (w->question.body.len)
        buf_append_str(&reply.body, buf_str(&w->question.body));
    else
        admin_refuse(&reply, 503, "UNREACHABLE", "node %u gave no answer to the relayed request",
                     w->question.node);
    page_question_done(&w->question);
    admin_wait_end(c);
    mem_free(w);
    admin_http_answered(c, &reply);
    buf_done(&reply.body);
}

/* 0: the cluster has no such node, or no leader is known. */
static node_id find_node(const struct admin_request *r, const struct core *map)
{
    i64 id;

    if (str_equal(r->name, STR("leader"))) return map_core_leader(node_map(r->door->node));
    if (!str_to_i64(r->name, &id) || id <= 0 || id > UINT32_MAX) return 0;
    return core_node(map, (node_id)id) ? (node_id)id : 0;
}

void admin_get_relay(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    char path[ADMIN_URL_BYTES_MAX];

    if (!map) return;
    str wanted = admin_param(r->params, "path");
    node_id node = find_node(r, map);
    if (!node) {
        admin_refuse(r->reply, 404, "NOSUCH", "node %.*s is not known here", STR_ARG(r->name));
        return;
    }
    if (!str_begins(wanted, STR("/")) || wanted.len >= sizeof path) {
        admin_refuse(r->reply, 400, "INVALID", "path=PATH is needed, such as /v1/local");
        return;
    }
    (void)snprintf(path, sizeof path, "%.*s", STR_ARG(wanted));
    struct relay_wait *w = mem_zalloc(sizeof *w);
    w->wait = (struct admin_wait){.look = look, .drop = drop};
    page_ask(r->door, &w->question, node, path);
    admin_wait_begin(r->client, &w->wait);
}
