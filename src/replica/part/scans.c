/* See scans.h. */
#include "replica/part/scans.h"

#include "replica/part/part_internal.h"

struct part_scan {
    struct part_scan *next;
    part_scan_fn *run;
    u64 time_us;
    err result;
    struct buf found;
};

static void remove_scan(struct part_scan **at)
{
    struct part_scan *s = *at;

    *at = s->next;
    buf_done(&s->found);
    mem_free(s);
}

err part_scan(struct part *p, part_scan_fn *run, u64 time_us, struct buf *found)
{
    struct part_scan **at = &p->scans;

    while (*at && (*at)->run != run) at = &(*at)->next;
    if (!*at) {
        *at = mem_alloc(sizeof **at);
        **at = (struct part_scan){.run = run, .time_us = time_us, .result = ERR_WOULD_BLOCK};
        if (p->host.wake) p->host.wake(p->host.context, p->options.id);
    }
    err e = (*at)->result;
    if (e == ERR_WOULD_BLOCK) return e;
    buf_clear(found);
    buf_append_str(found, buf_str(&(*at)->found));
    remove_scan(at);
    return e;
}

err scans_turn(struct part *p)
{
    store_sweep_begin(p->store);
    preempt_begin(p);
    for (struct part_scan *s = p->scans; s; s = s->next)
        if (s->result == ERR_WOULD_BLOCK) s->result = s->run(p->machine, s->time_us, &s->found);
    store_sweep_end(p->store);
    return preempt_end(p, OK);
}

void scans_free(struct part *p)
{
    while (p->scans) remove_scan(&p->scans);
}
