/* The pause between two attempts of a command, and the limits of the attempts.
 *
 *     struct backoff retry = {.pause_ms = 30, .pause_ms_max = 1000, .timeout = 30 * NANOS_SEC};
 *     while (!attempt())
 *         if (!backoff_wait(&retry)) return false;
 */
#pragma once

#include "cli/client/tool_env.h"

struct backoff { /* a limit of 0 is no limit */
    struct tool_env *env;
    u32 pause_ms, pause_ms_max; /* the pause doubles while it is below the maximum */
    nanos deadline;             /* by tool_now */
    nanos timeout;              /* sets the deadline at the first wait */
    u32 pauses_max, pauses;
};

/* Sleeps once. False: a limit is reached, and the function has not slept. */
bool backoff_wait(struct backoff *b);
