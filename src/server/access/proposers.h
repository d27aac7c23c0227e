/* Which node may ask the metadata service for a change. Beyond core_may_propose, every member may
 * change users if a metadata node serves etcd, whose clients cannot be redirected. A compromised node
 * gains nothing by that: the node could sign an administrator's etcd token. Without etcd, the same
 * needs --user-changes any. */
#pragma once

#include "server/access/access.h"

bool access_may_propose(const struct self *self, const struct core *map, node_id node,
                        const struct core_command *cmd);
