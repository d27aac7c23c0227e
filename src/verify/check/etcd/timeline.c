#include "verify/check/etcd/timeline.h"

#include "base/mem.h"
#include "base/search.h"

#include <stdlib.h>

struct timeline_point {
    u32 group;
    nanos at;
    i64 value; /* once sealed, the highest of the group so far */
};

void timeline_add(struct timeline *t, u32 group, nanos at, i64 value)
{
    t->points = mem_grow(t->points, t->count, &t->cap, sizeof *t->points);
    t->points[t->count++] = (struct timeline_point){group, at, value};
}

static int by_group_and_time(const void *left, const void *right)
{
    const struct timeline_point *a = left, *b = right;

    if (a->group != b->group) return a->group < b->group ? -1 : 1;
    return (a->at > b->at) - (a->at < b->at);
}

void timeline_seal(struct timeline *t)
{
    struct timeline_point *p = t->points;

    if (t->count) qsort(p, t->count, sizeof *p, by_group_and_time);
    for (u32 i = 1; i < t->count; i++)
        if (p[i].group == p[i - 1].group && p[i].value < p[i - 1].value)
            p[i].value = p[i - 1].value;
}

void timeline_done(struct timeline *t) { mem_free(t->points); }

i64 timeline_highest(const struct timeline *t, u32 group, nanos until)
{
    const struct timeline_point *p = t->points;
    u32 i;

    LOWER_BOUND(i, t->count, p[i].group < group || (p[i].group == group && p[i].at <= until));
    return i && p[i - 1].group == group ? p[i - 1].value : 0;
}

nanos timeline_reached(const struct timeline *t, u32 group, i64 value)
{
    const struct timeline_point *p = t->points;
    u32 i;

    LOWER_BOUND(i, t->count, p[i].group < group || (p[i].group == group && p[i].value < value));
    return i < t->count && p[i].group == group ? p[i].at : NANOS_NEVER;
}
