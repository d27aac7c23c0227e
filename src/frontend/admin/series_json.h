/* The routes of a node's metric history. */
#pragma once

#include "frontend/admin/admin_internal.h"

void admin_get_history(struct admin_request *r);
void admin_get_forecast(struct admin_request *r);
