#include "wire/resp/scanner.h"

enum { LENGTH_LINE_BYTES_MAX = 24 };

static bool is_one_of(u8 type, const char *types) { return type && strchr(types, type); }

/* RESP_SCAN_END: the element has begun. */
static enum resp_scan_status begin_element(struct resp_scanner *s, str rest, size_t *used)
{
    u8 type = rest.at[0];
    i64 number;

    if (is_one_of(type, "+-:,#(_")) {
        s->is_in_line = true;
        s->wanted -= s->wanted > 0;
        return RESP_SCAN_END;
    }
    if (!is_one_of(type, "$*=!~>%|")) return RESP_SCAN_BAD;
    const u8 *end = memchr(rest.at, '\n', size_min(rest.len, LENGTH_LINE_BYTES_MAX));
    if (!end) return rest.len < LENGTH_LINE_BYTES_MAX ? RESP_SCAN_MORE : RESP_SCAN_BAD;
    size_t line = (size_t)(end - rest.at) + 1;
    if (end[-1] != '\r' || !str_to_i64(str_from(rest.at + 1, line - 3), &number) ||
        number > UINT32_MAX || s->wanted > INT64_MAX)
        return RESP_SCAN_BAD;

    *used += line;
    s->wanted -= s->wanted > 0;
    if (number < 0) return RESP_SCAN_END; /* a null of RESP2 */
    if (is_one_of(type, "$=!"))
        s->bulk_bytes = (u64)number + 2;
    else if (is_one_of(type, "%|")) /* an attribute precedes the value that it describes */
        s->wanted += 2 * (u64)number + (type == '|');
    else
        s->wanted += (u64)number;
    return RESP_SCAN_END;
}

enum resp_scan_status resp_scan(struct resp_scanner *s, str input, size_t *used)
{
    for (*used = 0; *used < input.len;) {
        str rest = str_from(input.at + *used, input.len - *used);
        if (s->bulk_bytes) {
            size_t bytes = (size_t)u64_min(s->bulk_bytes, rest.len);
            s->bulk_bytes -= bytes;
            *used += bytes;
        } else if (s->is_in_line) {
            const u8 *end = memchr(rest.at, '\n', rest.len);
            s->is_in_line = !end;
            *used += end ? (size_t)(end - rest.at) + 1 : rest.len;
        } else {
            enum resp_scan_status status = begin_element(s, rest, used);
            if (status != RESP_SCAN_END) return status;
        }
        if (!s->wanted && !s->bulk_bytes && !s->is_in_line) return RESP_SCAN_END;
    }
    return RESP_SCAN_MORE;
}
