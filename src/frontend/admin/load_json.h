/* What this node's clients ask for most, and which quotas they meet. */
#pragma once

#include "frontend/admin/admin_internal.h"

void admin_get_hot_keys(struct admin_request *r);
/* A member of /v1/local; nothing if no quota was reached in the last minute. */
void admin_put_reached_quotas(struct buf *out, bool *first, struct node *n);
