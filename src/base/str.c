#include "base/str.h"

int str_compare(str a, str b)
{
    int order = memcmp(a.len ? (const void *)a.at : "", b.len ? (const void *)b.at : "",
                       size_min(a.len, b.len));
    if (order) return order;
    return (a.len > b.len) - (a.len < b.len);
}

str str_copy(str s) { return s.len ? str_from(mem_copy_of(s.at, s.len), s.len) : (str){0}; }

void str_free(str *s)
{
    mem_free((void *)(uintptr_t)s->at);
    *s = (str){0};
}

bool str_take_prefix(str *text, str prefix)
{
    if (!str_begins(*text, prefix)) return false;
    if (prefix.len) *text = str_from(text->at + prefix.len, text->len - prefix.len);
    return true;
}

str str_cut(str *text, u8 separator)
{
    const u8 *at = text->len ? memchr(text->at, separator, text->len) : NULL;
    str first = at ? str_from(text->at, (size_t)(at - text->at)) : text->at ? *text : STR("");

    *text = at ? str_from(at + 1, text->len - first.len - 1) : (str){0};
    return first;
}

str str_next_word(str *text)
{
    const u8 *blank = text->len ? memchr(text->at, ' ', text->len) : NULL;
    str word = str_from(text->at, blank ? (size_t)(blank - text->at) : text->len);
    size_t used = word.len + (blank != NULL);

    if (used) *text = str_from(text->at + used, text->len - used);
    return word;
}

static u8 lower(u8 c) { return c >= 'A' && c <= 'Z' ? (u8)(c | 0x20) : c; }

bool str_is_word(str s, const char *word)
{
    for (size_t i = 0; i < s.len; i++) {
        u8 ours = (u8)word[i], differs = s.at[i] ^ ours;
        bool is_letter = (u8)((ours | 0x20) - 'a') < 26;
        if (is_letter ? differs & ~0x20 : differs || !ours) return false;
    }
    return word[s.len] == 0;
}

bool str_equal_word(str a, str b)
{
    size_t i = 0;

    if (a.len != b.len) return false;
    while (i < a.len && lower(a.at[i]) == lower(b.at[i])) i++;
    return i == a.len;
}

bool str_to_i64(str s, i64 *out)
{
    size_t i = 0;
    bool negative = false;
    u64 value = 0;

    if (s.len == 0 || s.len > 20) return false;
    if (s.at[0] == '-') {
        negative = true;
        i = 1;
    }
    if (i == s.len) return false;
    if (s.at[i] == '0') {
        if (s.len != 1) return false; /* "-0" and "01" are not numbers to Redis */
        *out = 0;
        return true;
    }
    for (; i < s.len; i++) {
        u8 digit = (u8)(s.at[i] - '0');
        if (digit > 9) return false;
        if (__builtin_mul_overflow(value, (u64)10, &value)) return false;
        if (__builtin_add_overflow(value, (u64)digit, &value)) return false;
    }
    if (negative) {
        if (value > (u64)INT64_MAX + 1) return false;
        *out = (i64)(0 - value);
    } else {
        if (value > (u64)INT64_MAX) return false;
        *out = (i64)value;
    }
    return true;
}

bool str_to_bytes(str s, i64 *out)
{
    static const struct {
        const char *name;
        i64 bytes;
    } units[] = {{"", 1},        {"b", 1},         {"k", 1000},       {"kb", (i64)KIB},
                 {"m", 1000000}, {"mb", (i64)MIB}, {"g", 1000000000}, {"gb", (i64)(KIB * MIB)}};
    size_t digits = 0;
    i64 number;

    while (digits < s.len && s.at[digits] >= '0' && s.at[digits] <= '9') digits++;
    str unit = str_from(s.at + digits, s.len - digits);
    if (!str_to_i64(str_from(s.at, digits), &number)) return false;
    for (size_t i = 0; i < ARRAY_LEN(units); i++)
        if (str_is_word(unit, units[i].name))
            return !__builtin_mul_overflow(number, units[i].bytes, out);
    return false;
}

u32 str_utf8(str s)
{
    u8 first = s.len ? s.at[0] : 0xff;
    u32 len = first < 0x80   ? 1
              : first < 0xc2 ? 0
              : first < 0xe0 ? 2
              : first < 0xf0 ? 3
              : first < 0xf5 ? 4
                             : 0;

    if (len > s.len) return 0;
    for (u32 i = 1; i < len; i++)
        if ((s.at[i] & 0xc0) != 0x80) return 0;
    if (len < 3) return len;
    u32 start = (u32)first << 8 |
                s.at[1]; /* written longer than needed, half of a pair, beyond the last one */
    bool is_none = (start >= 0xe080 && start < 0xe0a0) || (start >= 0xeda0 && start < 0xee00) ||
                   (start >= 0xf080 && start < 0xf090) || start >= 0xf490;
    return is_none ? 0 : len;
}
