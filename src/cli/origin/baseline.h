/* The three-way merge of a conditional write (docs/formats/origins.md). For each column, a baseline has
 * the value that the cache last saw or sent, and the value that the table had for it. The two differ
 * after a default, a trigger or a conversion. A column was changed by the cache if a write differs from
 * the first, and by another program if the row differs from the second. Only digests are kept. */
#pragma once

#include "base/buf.h"

struct digests {
    struct buf columns; /* name:u64 | value:u64, for those that are not NULL */
};

/* `object` is canonical JSON. Empty: there is no row. */
struct digests digests_of(str object);
bool digests_differ(const struct digests *a, const struct digests *b, str column);
void digests_done(struct digests *d);

struct baseline {
    struct digests seen, actual;
};

void baseline_done(struct baseline *b);
void baseline_encode(const struct baseline *b, struct buf *out);
struct baseline baseline_decode(str bytes); /* empty if they are damaged */

/* Begins a series. The cache may not have loaded the row since the series before, whose baseline is
 * in `b`. */
void baseline_begin(struct baseline *b, const struct digests *base, const struct digests *row);

bool baseline_has_row(const struct baseline *b);
bool baseline_write_changes(const struct baseline *b, str column, const struct digests *write);
bool baseline_row_has_changed(const struct baseline *b, str column, const struct digests *row);

/* `write` has changed the row from `before` to `after`. */
void baseline_advance(struct baseline *b, const struct digests *write, const struct digests *before,
                      const struct digests *after);
