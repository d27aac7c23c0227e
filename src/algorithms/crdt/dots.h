/* Sets of dots. A dot is one change: who made it, and its number among the changes of that one, from 1. What somebody has of
 * a partition is such a set, and it stays small however long it grows, as numbers come without gaps in the end.
 *
 * Source: Preguiça et al., *Dotted Version Vectors* (2012); Gonçalves et al., *DottedDB* (2017), whose bitmaps are runs here.
 *
 *     dots := count:u32 | count * (actor:u64 | first:u64 | last:u64)       runs as below */
#pragma once

#include "base/buf.h"

struct meter;

struct dot {
    u64 actor, counter;
};

struct dot_run { /* from first to last, both included */
    u64 actor, first, last;
};

struct dots {             /* zero is empty */
    struct dot_run *runs; /* ascending, with at least one dot missing between two of an actor */
    u32 count, cap;
};

void dots_done(struct dots *d); /* empty again */
static inline void dots_clear(struct dots *d) { d->count = 0; }
void dots_copy(struct dots *to, const struct dots *from);

bool dots_has(const struct dots *d, struct dot dot);
const struct dot_run *dots_run_of(const struct dots *d, struct dot dot); /* NULL: d lacks the dot */
bool dots_covers(const struct dots *d, const struct dots *others);       /* all of them */
bool dots_equal(const struct dots *a, const struct dots *b);
u64 dots_count(const struct dots *d);
u64 dots_last(const struct dots *d, u64 actor); /* the greatest number of this one; 0: none */

void dots_add(struct dots *d, struct dot dot);
void dots_add_run(struct dots *d, struct dot_run run);
void dots_join(struct dots *d, const struct dots *others);
/* Adds `count` runs in any order, and sorts them: one by one, each could move all the others. */
void dots_add_runs(struct dots *d, struct dot_run *runs, u32 count, struct meter *meter);
void dots_remove(struct dots *d, const struct dots *others);
void dots_meet(struct dots *d, const struct dots *others); /* what both have */
/* The first `most` of them stay. */
void dots_cut(struct dots *d, u64 most);

void dots_encode(const struct dots *d, struct buf *out);
/* Reads on behind them. ERR_MALFORMED: runs that are not as above; out is empty. */
MUST_USE err dots_decode(struct reader *r, struct dots *out);
