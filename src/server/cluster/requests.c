/* Commands to the core, as any node gives them: entries like a client's, through the gateway of the
 * core's partition. */
#include "server/cluster/cluster_internal.h"

#include "replica/machine/entry.h"

static void on_done(struct gateway_request *g, const struct gateway_reply *reply)
{
    struct cluster_request *r = CONTAINER_OF(g, struct cluster_request, gateway);
    struct core_reply answer;

    if (!reply->failed && core_reply_decode(reply->bytes, &answer) == OK) {
        r->done(r, &answer, NULL);
        return;
    }
    /* A leader of level 1 says in Redis's words that it cannot tell. */
    struct outcome failed = reply->outcome.kind ? reply->outcome
                                                : (struct outcome){.kind = OUTCOME_UNKNOWN};
    r->done(r, NULL, &failed);
}

static void submit(struct cluster_request *r, enum gateway_kind kind,
                   const struct core_command *cmd, nanos deadline);

/* Appends the members to which this node has no connection, as u32le. If there are none, appends
 * those with a full disk. The list has no order of preference, and a dead node is the worse place. */
static void list_unreachable(const struct cluster *c, struct buf *out)
{
    const struct node_config *config = &c->self->config;

    for (u32 i = 0; i < config->member_count; i++) {
        node_id id = config->members[i].id;
        if (id != config->self && !peers_is_connected(c->peers, id)) buf_append_u32(out, id);
    }
    if (out->len) return;
    for (u32 i = 0; i < config->member_count; i++) {
        node_id id = config->members[i].id;
        if (id == config->self ? self_is_full(c->self) : peers_marks(c->peers, id) & STATUS_DISK_FULL)
            buf_append_u32(out, id);
    }
}

/* The read carried the command, which the core ignores in a read. */
static void on_leader_reached(struct gateway_request *g, const struct gateway_reply *reply)
{
    struct cluster_request *r = CONTAINER_OF(g, struct cluster_request, gateway);
    struct buf unreachable = {0};
    struct core_command cmd;
    struct entry e;

    if (reply->failed || entry_decode(rcbuf_str(g->entry), &e) ||
        core_command_decode(e.body, &cmd)) {
        on_done(g, reply);
        return;
    }
    list_unreachable(r->cluster, &unreachable);
    cmd.unreachable = buf_str(&unreachable);
    submit(r, GATEWAY_WRITE, &cmd, g->own_deadline ? g->deadline : 0);
    buf_done(&unreachable);
}

static void submit(struct cluster_request *r, enum gateway_kind kind,
                   const struct core_command *cmd, nanos deadline)
{
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND};
    struct buf body = {0};

    core_command_encode(cmd, &body);
    e.body = buf_str(&body);
    r->gateway = (struct gateway_request){.kind = kind,
                                          .entry = entry_make(&e),
                                          .deadline = deadline,
                                          .trace = r->trace,
                                          .done = kind == GATEWAY_READ ? on_leader_reached
                                                                       : on_done};
    buf_done(&body);
    gateway_submit(map_core_partition(r->cluster->map)->gateway, &r->gateway);
}

static bool must_name_unreachable(const struct cluster *c, const struct core_command *cmd)
{
    const struct core_cluster *cluster = core_cluster(map_newest(c->map));
    struct buf unreachable = {0};

    if (!cluster || cluster->version < 3 || !core_command_places_replicas(cmd)) return false;
    list_unreachable(c, &unreachable);
    bool has_any = unreachable.len > 0;
    buf_done(&unreachable);
    return has_any;
}

/* A node that has just started, or is cut off, reaches nobody. So it names the unreachable nodes only
 * after a read has shown that it reaches the core's leader. */
void cluster_ask(struct cluster *c, struct cluster_request *r, const struct core_command *cmd,
                 nanos deadline)
{
    r->cluster = c;
    submit(r, must_name_unreachable(c, cmd) ? GATEWAY_READ : GATEWAY_WRITE, cmd, deadline);
}

void cluster_cancel(struct cluster *c, struct cluster_request *r)
{
    gateway_cancel(map_core_partition(c->map)->gateway, &r->gateway);
}

static bool is_led(const struct core_keyspace *k)
{
    for (u32 i = 0; k && i < k->part_count; i++)
        if (!k->parts[i]->leader) return false;
    return true; /* one that is gone, too */
}

bool cluster_has_settled(const struct cluster *c, u64 epoch, u32 keyspace)
{
    struct peer_view peers[NODE_MEMBERS_MAX];
    u32 count = peers_view(c->peers, peers, NODE_MEMBERS_MAX);

    if (map_epoch(c->map) < epoch || c->placement.epoch < epoch) return false;
    for (u32 i = 0; i < count; i++)
        if (peers[i].alive && (i32)(peers[i].map_epoch - (u32)epoch) < 0) return false;
    return is_led(core_keyspace(map_newest(c->map), keyspace));
}
