/* See setting_units.h. */
#include "model/core/setting_units.h"

#include "model/core/core.h"

#include <inttypes.h>
#include <stdio.h>

/* Each is false for a text that needs no conversion, or has none. */

static bool to_bytes(str text, u64 *out) { return units_parse_bytes(text, UNITS_K_IS_1024, out); }
static bool to_seconds(str text, u64 *out) { return units_parse_duration_in(text, NANOS_SEC, out); }
static bool to_ms(str text, u64 *out) { return units_parse_duration_in(text, NANOS_MS, out); }

static bool to_redis_size(str text, u64 *out)
{
    i64 bytes;

    return !str_to_bytes(text, &bytes) && units_parse_bytes(text, UNITS_K_IS_1000, out);
}

static bool to_time(str text, u64 *out)
{
    return !core_time_parse(text, INT64_MAX, out) && to_seconds(text, out);
}

static const struct {
    const char *name;
    bool (*convert)(str text, u64 *out);
} settings[] = {
    {"split-bytes", to_bytes},
    {"merge-bytes", to_bytes},
    {"value-bytes-max", to_bytes},
    {"maxmemory", to_redis_size},
    {"disk-quota", to_redis_size},
    {"history-bytes", to_redis_size},
    {"stream-node-max-bytes", to_redis_size},
    {"replace-after", to_seconds},
    {"garbage-delay", to_seconds},
    {"drop-grace", to_seconds},
    {"forecast-lead", to_seconds},
    {"scrub-interval", to_seconds},
    {"clock-bound", to_ms},
    {"history", to_time},
};

str core_setting_respell(str name, str value, struct units_text *room)
{
    u64 number;

    for (u32 i = 0; i < ARRAY_LEN(settings); i++) {
        if (!str_equal(name, str_of(settings[i].name)) || !settings[i].convert(value, &number))
            continue;
        (void)snprintf(room->at, sizeof room->at, "%" PRIu64, number);
        return str_of(room->at);
    }
    return value;
}
