/* A command of the core, from a POST, and its answer to the client. */
#include "frontend/admin/admin_internal.h"

#include "base/mem.h"
#include "server/cluster/fence.h"

struct admin_ask {
    struct admin_wait wait;
    struct wish wish;
    struct admin_client *client;
    struct core_command cmd; /* op and numbers only: its texts are gone by the time of the answer */
};

static void put_result(struct buf *out, bool *first, const struct core_command *cmd, str result)
{
    struct reader r = reader_of(result);

    switch (cmd->op) {
    case CORE_KS_CREATE:
    case CORE_NODE_JOIN: json_put_number(out, first, "id", reader_u32(&r)); break;
    case CORE_HIDDEN:
    case CORE_TOPIC:
        if (result.len) json_put_number(out, first, "id", reader_u32(&r));
        break;
    case CORE_PART_BEGIN:
        if (cmd->kind == CORE_OP_MOVE) json_put_number(out, first, "replica", reader_u32(&r));
        if (cmd->kind == CORE_OP_SPLIT) json_put_number(out, first, "group", reader_u64(&r));
        break;
    default: break;
    }
}

void admin_put_core_reply(struct admin_reply *out, const struct core_command *cmd,
                          const struct core_reply *reply)
{
    bool first = true;

    if (reply->status != CORE_OK) {
        admin_refuse(out, 409, core_status_name(reply->status), "%.*s", STR_ARG(reply->reason));
        return;
    }
    out->status = 200;
    out->type = "application/json";
    buf_append_text(&out->body, "{");
    json_put_number(&out->body, &first, "epoch", reply->epoch);
    put_result(&out->body, &first, cmd, reply->result);
    buf_append_text(&out->body, "}\n");
}

static void put_failure(struct admin_reply *out, const struct outcome *failed)
{
    bool may_be_done = failed->kind >= OUTCOME_UNKNOWN;
    struct buf said = {0};

    outcome_say(failed, &said); /* its name, and a sentence */
    buf_append_u8(&said, 0);
    char *name = (char *)buf_bytes(&said), *space = strchr(name, ' ');
    if (space) *space = 0;
    admin_refuse(out, may_be_done ? 504 : 503, name, "%s", space ? space + 1 : "");
    buf_done(&said);
}

static void on_done(struct wish *w, const struct wish_answer *a)
{
    struct admin_ask *ask = CONTAINER_OF(w, struct admin_ask, wish);
    struct admin_client *c = ask->client;
    struct admin_reply out = {0};
    bool first = false;

    if (a->reply)
        admin_put_core_reply(&out, &ask->cmd, a->reply);
    else if (str_equal(a->failed->name, STR(FENCE_UNCONFIRMED)))
        admin_refuse(
            &out, 504, "UNFENCED",
            "the change is made, but too few replicas of the old keyspace have confirmed "
            "it. Nodes that are cut off may still serve the old keyspace: stop or reconnect them");
    else
        put_failure(&out, a->failed);
    if (out.status == 200 && !a->all_know) {
        out.body.len -= 2; /* in place of the end */
        json_put_bool(&out.body, &first, "settled", false);
        buf_append_text(&out.body, "}\n");
    }
    admin_wait_end(c);
    mem_free(ask);
    admin_http_answered(c, &out);
    buf_done(&out.body);
}

static void drop(struct admin_client *c)
{
    struct admin_ask *ask = CONTAINER_OF(c->wait, struct admin_ask, wait);

    wish_drop(&ask->wish);
    mem_free(ask);
}

void admin_ask_core(struct admin_request *r, const struct core_command *cmd)
{
    struct admin_ask *ask = mem_zalloc(sizeof *ask);

    ask->client = r->client;
    ask->cmd = *cmd;
    ask->wish.done = on_done;
    if (r->client->trace.span) ask->wish.request.trace = r->client->trace.span->context;
    ask->wait.drop = drop;
    admin_wait_begin(r->client, &ask->wait);
    wish_begin(&r->door->wishes, &ask->wish, node_cluster(r->door->node), cmd);
}
