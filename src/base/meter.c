/* See meter.h. */
#include "base/meter.h"

#include "base/assert.h"
#include "base/glob.h"
#include "base/mutant.h"

#include <stdlib.h>

/* `left` is negative during a suspension, so any other use of the metered data arrives here. */
void meter_check(struct meter *m)
{
    assert(!m->is_suspended);
    if (m->scheduler) m->scheduler->check(m->scheduler);
    if (m->left < 0) m->left = METER_PERIOD;
}

void meter_block(struct meter *m, void (*run)(void *context), void *context)
{
    assert(!m || !m->is_suspended);
    if (m && m->scheduler && m->scheduler->block)
        m->scheduler->block(m->scheduler, run, context);
    else
        run(context);
}

struct sorting {
    struct meter *meter;
    int (*compare)(const void *, const void *);
};

static int compare_metered(const void *a, const void *b, void *context)
{
    const struct sorting *s = context;

    meter_work(s->meter, METER_STEP);
    return s->compare(a, b);
}

void meter_sort(struct meter *m, void *base, size_t count, size_t size,
                int (*compare)(const void *, const void *))
{
    if (count > 1) qsort_r(base, count, size, compare_metered, &(struct sorting){m, compare});
}

static bool spend(void *meter, size_t bytes)
{
    if (!MUTANT(pattern_not_metered)) meter_work(meter, 4 * bytes);
    return true;
}

bool meter_glob(struct meter *m, str pattern, str text)
{
    if (pattern.len * text.len > METER_PERIOD) return glob_match_metered(pattern, text, spend, m);
    meter_work(m, pattern.len * text.len);
    return glob_match(pattern, text);
}
