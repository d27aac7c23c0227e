/* See proposers.h. */
#include "server/access/proposers.h"

#define SINCE_LEVEL 4 /* an older leader would refuse the change */

/* Each etcd listener serves one keyspace, so core_node_address finds none. */
static bool has_etcd_listener(const struct listeners *l)
{
    for (u32 i = 0; i < l->count; i++)
        if (l->at[i].protocol == LISTENER_ETCD) return true;
    return false;
}

/* The map learns of a listener only a moment after the node's start. */
static bool metadata_node_serves_etcd(const struct self *self, const struct core *map)
{
    const struct core_part *group = core_part(map, CORE_GROUP);

    for (u32 i = 0; group && i < group->member_count; i++) {
        const struct core_node *n = core_node(map, group->members[i].node);
        if (n && n->id == self->config.self && self->config.etcd_count) return true;
        if (n && has_etcd_listener(&n->listeners)) return true;
    }
    return false;
}

bool access_may_propose(const struct self *self, const struct core *map, node_id node,
                        const struct core_command *cmd)
{
    if (core_may_propose(map, node, cmd)) return true;
    if ((!self->config.any_node_changes_users && !metadata_node_serves_etcd(self, map)) ||
        core_cluster(map)->version < SINCE_LEVEL || !core_node(map, node))
        return false;
    return cmd->op == CORE_USER_SET || cmd->op == CORE_USER_DROP ||
           (cmd->op == CORE_KS_SET && cmd->row_count == 1 &&
            str_equal(cmd->rows[0].name, STR("auth")));
}
