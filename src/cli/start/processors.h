/* How many processors this process may keep busy: those it is allowed to run on, and what its control group (cgroup v2) gives it of them. */
#pragma once

#include "base/types.h"

u32 processors_allowed(void);
double processors_share(void); /* the same, with the fraction of a quota */

/* Whole processors by the text of a group's cpu.max, like "150000 100000"; UINT32_MAX: no limit. Never 0. */
u32 processors_of_quota(const char *cpu_max);
