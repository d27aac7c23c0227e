#include "wire/s3/text.h"

#include <time.h>

str s3_take_until(str *text, u8 separator)
{
    const u8 *found = text->len ? memchr(text->at, separator, text->len) : NULL;
    str taken = str_from(text->at, found ? (size_t)(found - text->at) : text->len);

    *text = found ? str_from(found + 1, text->len - taken.len - 1) : STR("");
    return taken;
}

bool s3_take_prefix(str *text, const char *prefix)
{
    size_t len = strlen(prefix);

    if (!str_begins(*text, str_from(prefix, len))) return false;
    *text = str_from(text->at + len, text->len - len);
    return true;
}

static bool is_blank(u8 c) { return c == ' ' || c == '\t'; }

str s3_trim(str text)
{
    while (text.len && is_blank(text.at[0])) text = str_from(text.at + 1, text.len - 1);
    while (text.len && is_blank(text.at[text.len - 1])) text.len--;
    return text;
}

bool s3_read_decimal(str text, u64 *out)
{
    u64 value = 0;

    for (size_t i = 0; i < text.len; i++) {
        u64 digit = (u64)text.at[i] - '0';
        if (digit > 9 || value > (INT64_MAX - digit) / 10) return false;
        value = value * 10 + digit;
    }
    if (text.len) *out = value;
    return text.len;
}

static void append_time(i64 seconds, bool is_iso, struct buf *out)
{
    char text[64];
    struct tm parts = {0};

    gmtime_r(&(time_t){seconds}, &parts);
    buf_append(out, text,
               is_iso ? strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S.000Z", &parts)
                      : strftime(text, sizeof text, "%a, %d %b %Y %H:%M:%S GMT", &parts));
}

void s3_iso_time_append(i64 seconds, struct buf *out) { append_time(seconds, true, out); }

void s3_http_time_append(i64 seconds, struct buf *out) { append_time(seconds, false, out); }

bool s3_read_iso_time(str text, i64 *out)
{
    static const char form[] = "dddd-dd-ddTdd:dd:dd";
    u8 compact[sizeof form];
    size_t len = 0;
    u64 fraction;

    if (text.len < sizeof form || text.at[text.len - 1] != 'Z') return false;
    str rest = str_from(text.at + sizeof form - 1, text.len - sizeof form);
    if (rest.len && !(s3_take_prefix(&rest, ".") && s3_read_decimal(rest, &fraction))) return false;
    for (size_t i = 0; form[i]; i++) {
        if (form[i] != 'd' && (u8)form[i] != text.at[i]) return false;
        if (form[i] == 'd' || form[i] == 'T') compact[len++] = text.at[i];
    }
    compact[len++] = 'Z';
    return s3_read_amz_date(str_from(compact, len), out);
}

/* strptime accepts other spellings and impossible days, so the time must print as the same text. */
bool s3_read_amz_date(str text, i64 *out)
{
    static const char format[] = "%Y%m%dT%H%M%SZ";
    char given[32] = "", printed[sizeof given];
    struct tm parts = {0};

    if (text.len >= sizeof given) return false;
    mem_copy(given, text.at, text.len);
    if (!strptime(given, format, &parts)) return false;
    time_t seconds = timegm(&parts);
    if (!str_equal(text, str_from(printed, strftime(printed, sizeof printed, format, &parts))))
        return false;
    *out = seconds;
    return true;
}
