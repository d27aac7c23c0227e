/* Keeps the size on disk of each replica current (storage/store/size.h). Each step visits the next
 * few partitions, and one job measures those whose files may have changed. */
#pragma once

#include "runtime/env/env.h"

#define SIZES_PER_STEP 64

struct parts;
struct store_sizing;

struct sizes { /* zero at first */
    struct env_job job;
    u32 next;  /* index of a partition */
    u32 count; /* 0: no job is running */
    struct {
        u64 part;
        struct store_sizing *sizing;
    } batch[SIZES_PER_STEP];
};

void sizes_step(struct sizes *s, struct parts *ps);
void sizes_done(struct sizes *s); /* when no job runs any more */
