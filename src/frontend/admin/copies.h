/* GET /v1/keyspaces/LABEL/copies: each copy of the data (model/core/flows.h), with what a purge has
 * to do about the copy, and whether the copy is within the residency. */
#pragma once

#include "frontend/admin/admin_internal.h"

void admin_get_copies(struct admin_request *r);
