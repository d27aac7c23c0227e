/* How full the fixed tables of a Redis partition are. */
#pragma once

#include "base/types.h"

struct machine;

struct kv_fixed_tables {
    u64 script_bytes; /* without the scripts that EVAL has cached, because those make room */
    u32 subscriptions, subscriptions_max;
    u32 databases, databases_max; /* ids of the store; each flush takes one */
};

bool kv_machine_fixed_tables(const struct machine *m,
                             struct kv_fixed_tables *out); /* false: another kind */
