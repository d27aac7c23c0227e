/* The plan of a forced recovery on standard output, for people or as JSON. */
#pragma once

#include "server/recovery/plan.h"

void recovery_print(const struct recovery_plan *plan);
void recovery_print_json(const struct recovery_plan *plan, bool is_applied);
