/* /v1/events: what happened in the cluster, in Lamport's order. */
#include "frontend/admin/events_json.h"

#include "frontend/admin/admin_internal.h"

static void put_event(struct buf *out, const struct cluster_event *v)
{
    bool first = true;

    buf_append_u8(out, '{');
    json_put_number(out, &first, "stamp", v->stamp);
    json_put_number(out, &first, "node", v->node);
    json_put_number(out, &first, "boot", v->boot);
    json_put_number(out, &first, "at-ms", v->at_us / 1000);
    json_put_text(out, &first, "text", str_from(v->text, v->bytes));
    buf_append_u8(out, '}');
}

void admin_put_events(struct buf *out, node_id node, const struct events *events)
{
    bool first = true;

    buf_append_u8(out, '{');
    json_put_number(out, &first, "node", node);
    json_put_name(out, &first, "events");
    buf_append_u8(out, '[');
    for (u32 i = 0; i < events->count; i++) {
        if (i) buf_append_u8(out, ',');
        put_event(out, &events->all[i]);
    }
    buf_append_text(out, "]}\n");
}

void admin_get_events(struct admin_request *r)
{
    r->reply->type = "application/json";
    admin_put_events(&r->reply->body, r->door->self->config.self, &r->door->self->events);
}

void admin_post_events(struct admin_request *r)
{
    i64 count;

    if (!str_to_i64(admin_param(r->params, "drift"), &count) || count < 1) {
        admin_refuse(r->reply, 400, "INVALID",
                     "drift=N is required, and counts the corrected objects");
        return;
    }
    self_event(node_self(r->door->node), LOG_WARN,
               "drift from the spec file was corrected objects=%lld", (long long)count);
    r->reply->type = "application/json";
    buf_append_text(&r->reply->body, "{}\n");
}
