/* A work meter. Loops report their work, and calls that may wait for a disk go through the meter.
 * Its scheduler may suspend the caller in either place, and guarantees that nothing changes the
 * caller's data meanwhile. So the caller must only hold nothing that it shares with other callers
 * on its thread.
 *
 * A unit is roughly a nanosecond. Units decide when work runs, never its result. Each function
 * accepts a NULL meter. */
#pragma once

#include "base/str.h"

enum {
    METER_PERIOD = 20000, /* the units between two checks */
    METER_ROW = 200,      /* a row of the store */
    METER_STEP = 50,      /* an element of a collection, or a comparison */
};

struct meter_scheduler {
    void (*check)(struct meter_scheduler *s); /* sets meter.left */
    void (*block)(struct meter_scheduler *s, void (*run)(void *context), void *context);
    bool uses_workers; /* for `block`, which then costs tens of microseconds */
};

struct meter {
    i64 left;                          /* until the next check */
    struct meter_scheduler *scheduler; /* NULL: the caller is never suspended */
    bool is_suspended;
};

void meter_check(struct meter *m);

static inline void meter_work(struct meter *m, u64 units)
{
    if (!m) return;
    m->left -= (i64)units;
    if (UNLIKELY(m->left < 0)) meter_check(m);
}

/* qsort and glob_match. */
void meter_sort(struct meter *m, void *base, size_t count, size_t size,
                int (*compare)(const void *, const void *));
bool meter_glob(struct meter *m, str pattern, str text);

/* Calls `run`, perhaps on another thread, and returns after it. */
void meter_block(struct meter *m, void (*run)(void *context), void *context);

static inline bool meter_uses_workers(const struct meter *m)
{
    return m && m->scheduler && m->scheduler->uses_workers;
}
