/* The event that `quorate apply --watch` records when it has corrected drift. */
#pragma once

#include "frontend/admin/admin_internal.h"

void admin_post_events(struct admin_request *r);
