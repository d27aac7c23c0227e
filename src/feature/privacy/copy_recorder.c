/* See copy_recorder.h. */
#include "feature/privacy/copy_recorder.h"

#include "model/core/flows.h"
#include "model/core/residency.h"
#include "model/core/topics.h"
#include "model/kv/redis/subscription_commands.h"
#include "server/node/audit_data.h"
#include "server/node/node.h"
#include "server/stored/stored.h"

#include <stdio.h>

#define RETRY_AFTER NANOS_SEC
/* After the raise of the level. A replica that is replaying its log shows its subscriptions late. */
#define LINK_SEARCH_TIME (300 * NANOS_SEC)

static void on_proposed(struct cluster_request *request, const struct core_reply *reply,
                        const struct outcome *failed)
{
    (void)reply;
    (void)failed;
    CONTAINER_OF(request, struct copy_recorder, proposal)->is_proposing = false;
}

/* This function and the next two return whether they have proposed a record. */
static bool propose(struct copy_recorder *r, const struct core *map, u32 keyspace,
                    const char *label, str cause)
{
    struct core_command record = {.op = CORE_DEFINE,
                                  .kind = CORE_COPY,
                                  .keyspace = keyspace,
                                  .name = str_of(label),
                                  .key = cause};

    if (!core_lacks_copy_record(map, keyspace, record.name)) return false;
    r->is_proposing = true;
    r->retry_at = node_self(r->node)->now + RETRY_AFTER;
    r->proposal = (struct cluster_request){.done = on_proposed};
    cluster_ask(node_cluster(r->node), &r->proposal, &record, 0);
    return true;
}

static bool record_audit_log(struct copy_recorder *r, const struct core *map,
                             const struct core_keyspace *k)
{
    const struct core_node *self = core_node(map, node_self(r->node)->config.self);
    char label[CORE_TEXT_BYTES_MAX + 1];

    if (!self || !audit_has_followed(node_audit(r->node), core_str(&k->name)) ||
        !core_may_serve(map, k, self->id))
        return false;
    (void)snprintf(label, sizeof label, COPY_OF_AUDIT "%.*s/%.*s", STR_ARG(core_str(&k->name)),
                   STR_ARG(core_datacentre(self)));
    return propose(r, map, k->id, label, STR("--audit-data"));
}

static bool record_links(struct copy_recorder *r, const struct core *map,
                         const struct core_keyspace *k)
{
    char label[CORE_TEXT_BYTES_MAX + 1];

    if (!core_keyspace_model(k)->serves_redis ||
        !stored_has_subscription(r->node, k, STR(LINK_SUBSCRIPTION_PREFIX)))
        return false;
    (void)snprintf(label, sizeof label, COPY_OF_ANY_LINK "%.*s", STR_ARG(core_str(&k->name)));
    return propose(r, map, k->id, label, STR("a link of another cluster"));
}

void copy_recorder_turn(struct copy_recorder *r)
{
    const struct core *map = node_cluster(r->node) ? map_newest(node_map(r->node)) : NULL;
    nanos now = node_self(r->node)->now;
    bool is_due = copy_recorder_deadline(r) <= now;
    u32 count;

    if (is_due) r->retry_at = 0;
    if (!map || !core_cluster(map) || r->is_proposing) return;
    if (!is_due && core_cluster(map)->epoch == r->checked_epoch) return;
    r->checked_epoch = core_cluster(map)->epoch;
    if (r->is_below_level) r->links_until = now + LINK_SEARCH_TIME;
    r->is_below_level = core_cluster(map)->version < core_kind(CORE_COPY)->level;
    if (r->is_below_level) return;
    bool checks_links = now < r->links_until;
    if (checks_links) r->retry_at = now + RETRY_AFTER;
    if (!checks_links && !audit_has_followed(node_audit(r->node), STR(""))) return;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);
    for (u32 i = 0; i < count; i++) {
        const struct core_keyspace *k = all[i];
        if (k->hidden || k->id == CORE_KEYSPACE || core_is_topic(k)) continue;
        if (record_audit_log(r, map, k) || (checks_links && record_links(r, map, k))) return;
    }
}

nanos copy_recorder_deadline(const struct copy_recorder *r)
{
    return r->retry_at && !r->is_proposing ? r->retry_at : NANOS_NEVER;
}

void copy_recorder_done(struct copy_recorder *r)
{
    if (r->is_proposing) cluster_cancel(node_cluster(r->node), &r->proposal);
}
