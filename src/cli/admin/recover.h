/* `quorate group recover`, a verb of cli/admin/group_cmd.c. */
#pragma once

#include "cli/common/verbs.h"

int group_recover(struct verb_call *call);
extern const struct flag_table group_recover_flags;
