/* See proposers.h. */
#include "server/access/proposers.h"

#define SINCE_LEVEL 4 /* an older leader would refuse the change */

bool access_may_propose(const struct self *self, const struct core *map, node_id node,
                        const struct core_command *cmd)
{
    if (core_may_propose(map, node, cmd)) return true;
    if (self->config.only_metadata_changes_users || core_cluster(map)->version < SINCE_LEVEL ||
        !core_node(map, node))
        return false;
    return cmd->op == CORE_USER_SET || cmd->op == CORE_USER_DROP ||
           (cmd->op == CORE_KS_SET && cmd->row_count == 1 &&
            str_equal(cmd->rows[0].name, STR("auth")));
}
