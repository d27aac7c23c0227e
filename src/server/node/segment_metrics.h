/* The metrics of the node's segment files (storage/segments/pool.h). */
#pragma once

#include "storage/segments/pool.h"

void segment_metrics(const struct segment_pool *pool, struct buf *out);
