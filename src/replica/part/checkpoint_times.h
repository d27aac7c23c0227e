#pragma once

#include "base/timings.h"

struct part;

/* Of this replica's checkpoints, from the freeze until the rows are durable. */
const struct timings *part_checkpoint_times(const struct part *p);
