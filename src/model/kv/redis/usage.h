/* The memory that a Redis partition uses for data other than its keys. */
#pragma once

#include "base/types.h"

struct machine;

struct kv_usage { /* bytes */
    u64 history, feed, backlogs, indexes, scripts, private_rows;
};

struct kv_usage kv_machine_usage(const struct machine *base); /* zero for another kind of machine */
u64 kv_pinned_bytes(const struct machine *base);
