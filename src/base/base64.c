/* See base64.h. Passwords and keys pass through here, so digits are mapped by masks, or by a table
 * that lies in one cache line. */
#include "base/base64.h"

static _Alignas(64) const
    char standard_digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
static _Alignas(64) const
    char url_digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/* For a range of digits whose first has `value`: the value of `c` plus one, or 0 outside the range. */
static int in_range(u8 c, u8 first, u8 last, int value)
{
    return -((u8)(c - first) <= last - first) & (c - first + value + 1);
}

int base64_digit(u8 c, enum base64_form form)
{
    int found = in_range(c, 'A', 'Z', 0) | in_range(c, 'a', 'z', 26) | in_range(c, '0', '9', 52);

    if (form != BASE64_URL) found |= in_range(c, '+', '+', 62) | in_range(c, '/', '/', 63);
    if (form == BASE64_URL || form == BASE64_LENIENT)
        found |= in_range(c, '-', '-', 62) | in_range(c, '_', '_', 63);
    return found - 1;
}

size_t base64_write(str bytes, enum base64_form form, char *out)
{
    const char *digits = form == BASE64_URL ? url_digits : standard_digits;
    size_t len = 0;

    for (size_t i = 0; i < bytes.len; i += 3) {
        size_t count = size_min(3, bytes.len - i);
        u32 group = 0;
        for (size_t k = 0; k < count; k++) group |= (u32)bytes.at[i + k] << (16 - 8 * k);
        for (size_t k = 0; k <= count; k++) out[len++] = digits[group >> (18 - 6 * k) & 63];
    }
    while (form == BASE64_PADDED && len % 4) out[len++] = '=';
    return len;
}

void base64_append(struct buf *out, str bytes, enum base64_form form)
{
    buf_extend(out, base64_write(bytes, form, (char *)buf_reserve(out, (bytes.len + 2) / 3 * 4)));
}

bool base64_read(str text, enum base64_form form, u8 *out, size_t room, size_t *bytes)
{
    u32 bits = 0, bit_count = 0;
    size_t len = 0;

    if (form == BASE64_PADDED) {
        if (text.len % 4) return false;
        for (u32 i = 0; i < 2 && text.len && text.at[text.len - 1] == '='; i++) text.len--;
    }
    for (size_t i = 0; i < text.len; i++) {
        int digit = base64_digit(text.at[i], form);
        if (digit < 0) {
            if (form == BASE64_LENIENT && (text.at[i] == '\r' || text.at[i] == '\n')) continue;
            return false;
        }
        bits = bits << 6 | (u32)digit;
        bit_count += 6;
        if (bit_count < 8) continue;
        if (len == room) return false;
        bit_count -= 8;
        out[len++] = (u8)(bits >> bit_count);
        bits &= (1U << bit_count) - 1;
    }
    if (bit_count == 6 || (form != BASE64_LENIENT && (bits || !len))) return false;
    *bytes = len;
    return true;
}

bool base64_read_exact(str text, enum base64_form form, u8 *out, size_t bytes)
{
    size_t found;

    return base64_read(text, form, out, bytes, &found) && found == bytes;
}

bool base64_decode(str text, enum base64_form form, struct buf *out)
{
    size_t room = text.len * 3 / 4, found;

    if (!base64_read(text, form, buf_reserve(out, room), room, &found)) return false;
    buf_extend(out, found);
    return true;
}
