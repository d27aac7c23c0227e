/* The fields of INFO that need a --redis-version above 7.0. */
#pragma once

#include "base/buf.h"

struct redis_door;

void redis_put_newer_clients(const struct redis_door *d, struct buf *out);
void redis_put_newer_stats(const struct redis_door *d, struct buf *out);
