/* The verdict as a JSON document and as metrics. docs/reference/admin-api.md has the members. */
#pragma once

#include "server/tolerance/tolerance.h"

struct tolerance_question { /* zero: only the figures are wanted */
    node_set nodes;         /* may these stop? */
    bool wipes;             /* and lose their disks? */
};

void tolerance_put_json(const struct tolerance *t, struct tolerance_question q, struct buf *out);
void tolerance_put_metrics(const struct tolerance *t, struct buf *out);
