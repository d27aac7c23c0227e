/* Sizes, times and counts as people read and write them. */
#pragma once

#include "base/str.h"

struct units_text {
    char at[32];
};
struct units_text units_bytes(u64 bytes); /* 0 B, 4.0 KB, 1.5 GB: units of 1024 */
struct units_text units_ms(u64 ms);       /* 250 ms, 3.2 s, 5 min, 2.5 h */
struct units_text units_count(u64 n);     /* 950, 12.3k, 4.1M */
struct units_text units_utc(u64 unix_ms); /* 2025-11-21T02:30:00.123Z, as the logs have it */

/* Flags, files and commands share one grammar: a decimal number, optional blanks, and a unit. A
 * parser takes the whole text or refuses, and writes `out` only on success.
 *
 *     size       65536, 64kb, "1.5 GB", 1GiB, 2Ti: powers of 1024
 *     duration   50ms, "1.5 s", 10sec, 2m, 5min, 1h, 7d
 *
 * A letter alone, as in 1k, is a power of 1024 in flags, and of 1000 in commands, as in Redis. */
enum units_kilo { UNITS_K_IS_1000 = 1000, UNITS_K_IS_1024 = 1024 };
bool units_parse_bytes(str text, enum units_kilo kilo, u64 *out);
bool units_parse_duration(str text, nanos *out);
bool units_parse_duration_in(str text, nanos unit, u64 *out); /* a whole number of that unit */
bool units_parse_percent(str text, u64 of, u64 *out);         /* 12.5% */

/* A whole number of the largest unit that fits: 1536kb, 90m. A duration is cut to milliseconds. */
struct units_text units_exact_bytes(u64 bytes);
struct units_text units_exact_duration(nanos duration);
