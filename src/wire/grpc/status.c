#include "wire/grpc/status.h"

#include "base/percent.h"

#include <stdio.h>

#define TIMEOUT_DIGITS_MAX 8u
#define TIMEOUT_VALUE_MAX  99999999u

static const struct {
    const char *name;
    u32 http_status;
} codes[GRPC_CODE_COUNT] = {
#define GRPC_CODE_ROW(name, number, text, http) [name] = {text, http},
    GRPC_CODE_LIST(GRPC_CODE_ROW)
#undef GRPC_CODE_ROW
};

static const struct {
    char letter;
    nanos length;
} units[] = {{'n', 1},         {'u', 1000},           {'m', NANOS_MS},
             {'S', NANOS_SEC}, {'M', 60 * NANOS_SEC}, {'H', 3600 * NANOS_SEC}};

const char *grpc_code_name(enum grpc_code code) { return codes[code].name; }

u32 grpc_code_http_status(enum grpc_code code) { return codes[code].http_status; }

void grpc_message_escape(str text, struct buf *out)
{
    for (size_t i = 0; i < text.len; i++) {
        u8 c = text.at[i];
        bool is_outer_blank = c == ' ' && (i == 0 || i + 1 == text.len); /* HTTP/2 forbids it */
        if (c < ' ' || c > '~' || c == '%' || is_outer_blank)
            percent_append_escape(out, c);
        else
            buf_append_u8(out, c);
    }
}

err grpc_timeout_parse(str value, nanos *out)
{
    u64 count = 0;

    if (value.len < 2 || value.len > TIMEOUT_DIGITS_MAX + 1) return ERR_MALFORMED;
    for (size_t i = 0; i + 1 < value.len; i++) {
        if (value.at[i] < '0' || value.at[i] > '9') return ERR_MALFORMED;
        count = 10 * count + (u64)(value.at[i] - '0');
    }
    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        if (value.at[value.len - 1] != (u8)units[i].letter) continue;
        if (__builtin_mul_overflow(count, units[i].length, out)) *out = NANOS_NEVER;
        return OK;
    }
    return ERR_MALFORMED;
}

str grpc_timeout_format(nanos timeout, char out[GRPC_TIMEOUT_TEXT_BYTES])
{
    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        u64 count = timeout / units[i].length + (timeout % units[i].length != 0);
        if (count > TIMEOUT_VALUE_MAX) continue;
        snprintf(out, GRPC_TIMEOUT_TEXT_BYTES, "%u%c", (u32)count, units[i].letter);
        break; /* every u64 fits in hours */
    }
    return str_of(out);
}
