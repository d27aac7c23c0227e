/* The table of stored data (server/stored), and what this node has of each row. */
#pragma once

#include "frontend/admin/admin_internal.h"

void admin_get_stored(struct admin_request *r);
void admin_get_owners(struct admin_request *r);
