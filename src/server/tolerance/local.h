/* The inventory of this node. */
#pragma once

#include "base/buf.h"

struct node;

bool tolerance_has_lost_copy(const struct node *n);
/* Appends nothing while the node has no cluster map, or is stopping. */
void tolerance_put_inventory(const struct node *n, struct buf *out);
