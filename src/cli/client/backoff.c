#include "cli/client/backoff.h"

bool backoff_wait(struct backoff *b)
{
    nanos now = tool_now(b->env);

    if (b->timeout && !b->deadline) b->deadline = now + b->timeout;
    if (b->deadline && now >= b->deadline) return false;
    if (b->pauses_max && b->pauses == b->pauses_max) return false;
    b->pauses++;
    tool_sleep_ms(b->env, b->pause_ms);
    if (b->pause_ms < b->pause_ms_max)
        b->pause_ms = (u32)u64_min(2 * (u64)b->pause_ms, b->pause_ms_max);
    return true;
}
