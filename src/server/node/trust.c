/* What another node may ask of the cluster's core: core/proposers.c has the rule. */
#include "server/node/audit.h"
#include "server/access/proposers.h"
#include "server/node/node_state.h"

#include "replica/machine/entry.h"

#include <stdio.h>

static const struct core *map_of(const struct node *n)
{
    const struct core *map = n->cluster ? map_newest(&n->map) : NULL;

    return map && core_cluster(map) ? map : NULL;
}

bool node_may_renew(void *context, node_id node)
{
    const struct core *map = map_of(context);
    const struct core_command any = {.op = CORE_SETTINGS};

    return !map || core_may_propose(map, node, &any);
}

bool node_trusts(struct node *n, node_id from, str entry)
{
    const struct core *map = map_of(n);
    struct core_command cmd;
    struct entry e;
    char who[32];

    if (!map || !core_has_users(map)) return true;
    if (!entry_decode(entry, &e) && e.op == ENTRY_COMMAND && !core_command_decode(e.body, &cmd) &&
        access_may_propose(&n->self, map, from, &cmd))
        return true;
    snprintf(who, sizeof who, "node %u", from);
    audit_tell(n->audit,
               &(struct audit_event){.event = "refused",
                                     .from = str_of(who),
                                     .what = STR("a change of the cluster map"),
                                     .reason = "the node has no replica of the metadata service"});
    return false;
}
