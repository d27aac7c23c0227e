/* See meter.h. */
#include "base/meter.h"

#include "base/assert.h"

/* `left` is negative during a suspension, so any other use of the metered data arrives here. */
void meter_check(struct meter *m)
{
    assert(!m->is_suspended);
    if (m->scheduler)
        m->scheduler->check(m->scheduler);
    else
        m->left = METER_PERIOD;
}

void meter_block(struct meter *m, void (*run)(void *context), void *context)
{
    assert(!m || !m->is_suspended);
    if (m && m->scheduler)
        m->scheduler->block(m->scheduler, run, context);
    else
        run(context);
}
