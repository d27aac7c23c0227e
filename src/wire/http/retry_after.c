#include "wire/http/retry_after.h"

#include "wire/http/date.h"

static bool parse_seconds(str text, u64 *out)
{
    *out = 0;
    for (size_t i = 0; text.at && i < text.len; i++) {
        if (text.at[i] < '0' || text.at[i] > '9') return false;
        *out = u64_min(*out * 10 + (u64)(text.at[i] - '0'), UINT32_MAX);
    }
    return true;
}

nanos http_retry_after(struct http_fields fields, u64 wall_us, nanos max)
{
    str value = http_fields_get(fields, "retry-after");
    i64 until, now;
    u64 seconds;

    if (!parse_seconds(value, &seconds)) {
        if (!http_parse_date(value, &until)) return 0;
        if (!http_parse_date(http_fields_get(fields, "date"), &now)) now = (i64)(wall_us / 1000000);
        seconds = until > now ? u64_min((u64)(until - now), UINT32_MAX) : 0;
    }
    return u64_min(seconds * NANOS_SEC, max);
}
