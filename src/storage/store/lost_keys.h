/* Where a store by key has lost rows at this start (loss.c). */
#pragma once

#include "base/types.h"

#include <stdbool.h>

struct store;

/* Bounds of the first eight bytes, as a big-endian number, of all lost keys. False: none is lost. */
bool store_lost_keys(const struct store *s, u32 keyspace, u64 *first, u64 *last);
