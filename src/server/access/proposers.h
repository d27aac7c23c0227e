/* Which node may ask the metadata service for a change. Beyond core_may_propose, every member may
 * change users, because etcd clients pick any endpoint and cannot be redirected. A compromised node
 * can then make itself an administrator, which --user-changes metadata forbids. */
#pragma once

#include "server/access/access.h"

bool access_may_propose(const struct self *self, const struct core *map, node_id node,
                        const struct core_command *cmd);
