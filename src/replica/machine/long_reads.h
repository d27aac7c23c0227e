/* A result of machine_long_reads_ops.set_aside. */
#pragma once

#include "base/types.h"

/* No snapshot is free, and the read must not delay writes. The machine has forgotten the read, and
 * its sender asks again. */
#define MACHINE_READ_LATER UINT64_MAX
