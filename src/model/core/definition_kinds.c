/* See definition_kinds.h. */
#include "model/core/definition_kinds.h"

#include "base/problem.h"
#include "model/core/definitions.h"

_Static_assert(CORE_DATASET == 11, "the numbers of kinds are stored");
_Static_assert(CORE_DEFINITION_KINDS <= 32, "`excludes` has a bit for each kind");

#define KIND_NOT_LISTED             NULL
#define KIND_EXCLUDES_NONE          0
#define KIND_ALLOWED                NULL, false
#define KIND_REFUSED(why)           why, false
#define KIND_REFUSED_IF_ACTIVE(why) why, true

static const struct core_kind kinds[CORE_DEFINITION_KINDS] = {
#define KIND(constant, level, noun, status, spec, keyspaces, ownership, excludes, proposers, flow, \
             storage, subjects, eviction, restore, drop)                                           \
    [constant] = {level,     noun, status,  spec,     keyspaces, ownership, excludes,              \
                  proposers, flow, storage, subjects, eviction,  {restore}, {drop}},
#include "model/core/definition_kinds.def"
#undef KIND
};

const struct core_kind *core_kind(u8 kind)
{
    return kind && kind < CORE_DEFINITION_KINDS ? &kinds[kind] : NULL;
}

/* Of several refusals, that of the last row is reported. */
static const char *find_refusal(const struct core *c, u32 keyspace, bool is_restore)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(c, keyspace, &count);
    const char *refusal = NULL;

    for (u32 i = 0, last = 0; i < count; i++) {
        u8 kind = all[i]->kind;
        struct kind_rule rule = is_restore ? kinds[kind].restore : kinds[kind].drop;
        if (!rule.refusal || kind < last || (rule.spares_inactive && !all[i]->owner.len)) continue;
        refusal = rule.refusal;
        last = kind;
    }
    return refusal;
}

const char *core_restore_refusal(const struct core *c, u32 keyspace)
{
    return find_refusal(c, keyspace, true);
}

const char *core_drop_refusal(const struct core *c, u32 keyspace)
{
    return find_refusal(c, keyspace, false);
}

bool core_may_evict(const struct core *c, u32 keyspace)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(c, keyspace, &count);

    for (u32 i = 0; i < count; i++) {
        const struct core_kind *kind = &kinds[all[i]->kind];
        if (kind->eviction == KIND_STOPS_EVICTION ||
            (kind->eviction == KIND_EVICTS_IF_ACTIVE && !all[i]->owner.len))
            return false;
    }
    return true;
}

/* Level 3 accepted some of these pairs, so such a pair can still be changed, and restored. */
bool core_kinds_allow(const struct core *c, const struct core_command *cmd, struct problem *problem)
{
    const struct core_kind *kind = cmd->op == CORE_DEFINE ? core_kind(cmd->kind) : NULL;
    u32 count;

    if (!kind || cmd->epoch || cmd->flags & (CORE_UNDEFINE | CORE_SAME_IS_FINE)) return true;
    const struct core_definition *const *all = core_definitions(c, cmd->keyspace, &count);
    for (u32 i = 0; i < count; i++) {
        const struct core_kind *other = &kinds[all[i]->kind];
        if (kind->excludes & BIT(all[i]->kind) || other->excludes & BIT(cmd->kind))
            return problem_set(problem, "the %s '%.*s' cannot share its keyspace with this %s",
                               other->noun, STR_ARG(core_str(&all[i]->name)), kind->noun);
    }
    return true;
}
