/* The quotas that this node's clients meet. */
#pragma once

#include "frontend/admin/admin_internal.h"

/* A member of /v1/local; nothing if no quota was reached in the last minute. */
void admin_put_reached_quotas(struct buf *out, bool *first, struct node *n);
void admin_put_limit_warnings(struct buf *out, bool *first, struct node *n);
