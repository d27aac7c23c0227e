/* What a restore keeps of the rows of an eventual keyspace: values with their times, sums, and the
 * order of lists, but no dots. */
#pragma once

#include "base/buf.h"

struct ring_contents {
    void (*put)(void *context, str row, u64 number, str value);
    void *context;

    struct list_rows *list; /* that is being read */
    struct buf list_row;
    u64 position;
};

/* In the order of the backup. False: the row is malformed. */
bool ring_contents_add(struct ring_contents *c, str row, str value);
void ring_contents_end(struct ring_contents *c);
