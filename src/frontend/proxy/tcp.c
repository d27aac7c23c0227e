/* TCP routes. No byte leaves before the backend has accepted, so a failed attempt can be retried. */
#include "frontend/proxy/flow.h"

static void run(struct flow *s)
{
    if (s->client.is_closed && !s->has_verdict) return;
    if (!s->upstream && !flow_begin(s, s->endpoint->pools[0], str_of(s->client_host))) {
        flow_close(s);
        return;
    }
    const struct leg *backend = &s->upstream->leg;
    if (backend->is_connected) {
        if (!s->has_verdict) flow_set_timeout(s, s->pool->route->timeout);
        flow_judge(s, true);
        flow_relay(s);
    } else if (backend->is_closed || flow_is_late(s)) {
        flow_judge(s, false);
        if (!flow_retry(s)) flow_close(s);
    }
}

const struct protocol tcp_protocol = {.name = "tcp", .flow_bytes = sizeof(struct flow), .run = run};
