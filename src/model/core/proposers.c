/* Whom the core believes, once there are users. A node that has a replica of it could write its log, so doubting that one would gain
 * nothing. Every other node is heard in what nodes need, and in no more: what an administrator wants has to come in by a node whose word
 * counts, and there the door has judged who asks. */
#include "model/core/core_internal.h"
#include "model/core/topics.h"

static bool is_of(const struct core_part *p, u32 node)
{
    for (u32 i = 0; p && i < p->member_count; i++)
        if (p->members[i].node == node) return true;
    return false;
}

/* What clients are told loses no data, and libraries set it wherever they are connected. */
static bool sets_notices_alone(const struct core_command *cmd)
{
    for (u32 i = 0; i < cmd->row_count; i++)
        if (!str_equal(cmd->rows[i].name, STR("notify"))) return false;
    return cmd->row_count > 0;
}

/* Kafka clients cause these at whichever node they use, and they harm no data. */
static bool creates_on_use(const struct core_command *cmd)
{
    struct core_topic_change change;

    if (core_topic_change_decode(cmd->key, &change)) return false;
    return change.action == CORE_TOPIC_CREATE_ON_USE ||
           change.action == CORE_TOPIC_CREATE_COORDINATOR;
}

bool core_may_propose(const struct core *c, u32 node, const struct core_command *cmd)
{
    if (!core_has_users(c) || is_of(core_part(c, CORE_GROUP), node)) return true;
    switch (cmd->op) {
    case CORE_NODE_JOIN: /* for a stranger, who has shown the cluster's secret or certificate */
    case CORE_ID_BLOCK_TAKE: return true;
    case CORE_NODE_UPDATE: return cmd->node == node && !(cmd->mask & ~CORE_UPDATE_RACK);
    case CORE_PART_STEP:
    case CORE_PART_DONE: return is_of(core_part(c, cmd->part), node);
    case CORE_KS_SET: return sets_notices_alone(cmd);
    case CORE_TOPIC: return creates_on_use(cmd);
    /* S3 clients cannot be sent to another node. Every node knows the access keys anyway, and can delete objects. */
    case CORE_BUCKET: return true;
    case CORE_DEFINE:
        return core_kind(cmd->kind) && core_kind(cmd->kind)->proposers == KIND_FROM_ANY_NODE;
    default: return false;
    }
}

const struct core_node *core_whom_to_ask(const struct core *c)
{
    const struct core_part *p = core_part(c, CORE_GROUP);
    u32 node = p && p->member_count ? p->members[0].node : 0;

    for (u32 i = 0; p && i < p->member_count; i++)
        if (p->members[i].replica == p->leader) node = p->members[i].node;
    return core_node(c, node);
}
