/* 128-bit XXH3 (seed 0); stable across machines and versions. It is not cryptographic. */
#pragma once

#include "base/types.h"

struct hash128 {
    u64 low, high;
};

struct hash128 hash128(const void *data, size_t bytes);
