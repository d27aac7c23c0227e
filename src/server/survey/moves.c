#include "server/survey/moves.h"

/* What the leader says of the replica on that node. */
static u32 peer_on(const struct json *l, u32 led, u64 node)
{
    u32 peers = json_get(l, led, "peers");

    for (u32 p = peers ? json_each(l, peers, 0) : 0; p; p = json_each(l, peers, p))
        if (json_get_u64(l, p, "node") == node) return p;
    return 0;
}

bool survey_move_of(struct survey *s, u32 group, struct survey_move *out)
{
    const struct json *j = &s->groups, *l = NULL;
    u32 op = json_get(j, group, "operation");

    *out = (struct survey_move){.group = json_get_u64(j, group, "id"),
                                .from = json_get_u64(j, op, "from-node"),
                                .to = json_get_u64(j, op, "to-node"),
                                .kind = json_get_str(j, op, "kind"),
                                .step = json_get_str(j, op, "step")};
    if (!out->kind.len) return false;
    u32 led = survey_led(s, out->group, &l), peer = led && out->to ? peer_on(l, led, out->to) : 0;
    if (!peer) return true;
    out->clock_ms = json_get_u64(l, 0, "uptime-ms");
    out->behind = json_get_u64(l, peer, "behind");
    out->by_snapshot = json_get(l, peer, "snapshot-sent") != 0;
    out->sent = json_get_u64(l, peer, "snapshot-sent");
    u64 bytes = u64_max(json_get_u64(l, led, "bytes"),
                        json_get_u64(l, led, "used-bytes")); /* a guess below level 4 */
    out->all = u64_max(bytes, out->sent);
    return true;
}
