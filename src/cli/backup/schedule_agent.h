/* `quorate backup agent NAME` competes for a schedule's lease, and runs the schedule. */
#pragma once

#include "cli/common/verbs.h"

/* `take` is the verb that takes a backup. Returns after SIGINT or SIGTERM. */
int schedule_agent_run(struct verb_call *call, int (*take)(struct verb_call *call));

/* A GET, or with a form a POST, that prints nothing. The answer is in call->answer. The problem has
 * the node's error code, if there is one. */
bool schedule_ask(struct verb_call *call, const char *path, const char *form,
                  struct problem *problem);
