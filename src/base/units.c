#include "base/units.h"

#include <stdio.h>
#include <time.h>

struct units_text units_bytes(u64 bytes)
{
    static const char *const names[] = {"B", "KB", "MB", "GB", "TB", "PB"};
    struct units_text out;
    double value = (double)bytes;
    u32 unit = 0;

    while (value >= 1024 && unit + 1 < ARRAY_LEN(names)) {
        value /= 1024;
        unit++;
    }
    snprintf(out.at, sizeof out.at, "%.*f %s", unit ? 1 : 0, value, names[unit]);
    return out;
}

struct units_text units_ms(u64 ms)
{
    struct units_text out;

    if (ms < 1000)
        snprintf(out.at, sizeof out.at, "%lu ms", ms);
    else if (ms < 120 * 1000)
        snprintf(out.at, sizeof out.at, "%.1f s", (double)ms / 1e3);
    else if (ms < 120 * 60 * 1000)
        snprintf(out.at, sizeof out.at, "%lu min", ms / 60000);
    else
        snprintf(out.at, sizeof out.at, "%.1f h", (double)ms / 3.6e6);
    return out;
}

struct units_text units_count(u64 n)
{
    struct units_text out;

    if (n < 10000)
        snprintf(out.at, sizeof out.at, "%lu", n);
    else if (n < 1000000)
        snprintf(out.at, sizeof out.at, "%.1fk", (double)n / 1e3);
    else
        snprintf(out.at, sizeof out.at, "%.1fM", (double)n / 1e6);
    return out;
}

struct units_text units_utc(u64 unix_ms)
{
    time_t seconds = (time_t)(unix_ms / 1000);
    struct units_text out;
    struct tm utc;
    size_t len = gmtime_r(&seconds, &utc) ? strftime(out.at, 24, "%Y-%m-%dT%H:%M:%S", &utc) : 0;

    snprintf(out.at + len, sizeof out.at - len, ".%03uZ", (u32)(unix_ms % 1000));
    return out;
}
