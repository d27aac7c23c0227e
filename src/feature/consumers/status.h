/* What /v1/local reports of consumers and subscriptions. A user who may see no data can read it, so
 * it has only the name of an error: the error's text may contain keys and values. */
#pragma once

#include "feature/consumers/runner.h"

struct node;

/* Appends an element to the JSON array that `out` ends in. */
void runner_put_status(const struct runner *r, const struct core *map, struct buf *out);
/* The member `full-subscriptions`, after a comma. It covers the partitions that the node leads. */
void subscriptions_put_status(struct node *n, const struct core *map, struct buf *out);
