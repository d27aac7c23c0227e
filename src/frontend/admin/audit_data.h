/* The routes that return or store data, for server/node/audit_data.h. */
#pragma once

#include "frontend/admin/admin_internal.h"

/* The request's name is that of a keyspace or topic, or else a group's id. Without a name, the route
 * reaches every keyspace. */
void admin_audit_data(struct admin_request *r, const char *route, bool is_of_keyspace);
