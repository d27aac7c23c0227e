/* Sizes, times and counts as people read them. */
#pragma once

#include "base/types.h"

struct units_text {
    char at[32];
};
struct units_text units_bytes(u64 bytes); /* 0 B, 4.0 KB, 1.5 GB: units of 1024 */
struct units_text units_ms(u64 ms);       /* 250 ms, 3.2 s, 5 min, 2.5 h */
struct units_text units_count(u64 n);     /* 950, 12.3k, 4.1M */
struct units_text units_utc(u64 unix_ms); /* 2025-11-21T02:30:00.123Z, as the logs have it */
