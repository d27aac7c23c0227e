/* The programs that `quorate sim` adds to the simulator's workloads. */
#pragma once

#include "verify/sim/workload_programs.h"

extern const struct workload_programs statement_programs, recovery_programs, replacement_programs,
    archive_programs;
