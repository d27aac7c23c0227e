/* GET /v1/logs: the latest lines of this node's log. */
#pragma once

#include "frontend/admin/admin_internal.h"

void admin_get_logs(struct admin_request *r);
