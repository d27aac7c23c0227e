/* Which format level a command needs (docs/formats/levels.md). The node that gets a request refuses
 * it below that level. A script can still call it, and an older node can still forward it, so a
 * replica that applies an entry by rules 1 must not know it either.
 *
 *   a new command      `.level = 3` in its row
 *   a new option       a row in `extensions` of levels.c, and kv_is_level_3_word() in its handler
 *   another arity      `.old_arity` in its row
 *   another result     `c->view->old_rules` in its handler; from level 4, `has_rules_3` */
#pragma once

#include "model/kv/redis/command.h"

struct command_need {
    u32 level;
    str option; /* the argument that needs it; empty: the command itself does */
};

/* For a call whose arity fits. */
struct command_need command_need_of(const struct redis_command *cmd, const str *argv, u32 argc);

/* The row, or NULL if there is none or these apply rules do not know it. */
static inline const struct redis_command *command_by_rules(const struct redis_command *cmd,
                                                           bool old_rules)
{
    return old_rules && cmd && cmd->level >= 3 ? NULL : cmd;
}

static inline bool command_takes_by_rules(const struct redis_command *cmd, u32 argc, bool old_rules)
{
    i32 arity = old_rules && cmd->old_arity ? cmd->old_arity : cmd->arity;

    return arity >= 0 ? argc == (u32)arity : argc >= (u32)-arity;
}
