/* The position of a change, as text and as bytes. See changes.h. */
#include "model/kv/redis/changes.h"

#include "base/bytes.h"

#include <inttypes.h>
#include <stdio.h>

str change_place_print(const struct change_place *p, char out[CHANGE_PLACE_TEXT])
{
    int len = snprintf(out, CHANGE_PLACE_TEXT, "%" PRIu64 "-%u-%u", p->hlc, p->origin, p->nth);
    return str_from(out, (size_t)len);
}

static bool take_part(str *text, u64 most, u64 *out)
{
    size_t len = 0;

    *out = 0;
    for (; len < text->len && text->at[len] != '-'; len++) {
        u64 digit = (u64)text->at[len] - '0';
        if (digit > 9 || __builtin_mul_overflow(*out, (u64)10, out) ||
            __builtin_add_overflow(*out, digit, out))
            return false;
    }
    if (!len || *out > most) return false;
    size_t used = len + (len < text->len);
    *text = str_from(text->at + used, text->len - used);
    return true;
}

bool change_place_parse(str text, struct change_place *out)
{
    u64 origin, nth;

    if (!text.len || text.at[text.len - 1] == '-') return false;
    if (!take_part(&text, UINT64_MAX, &out->hlc) || !take_part(&text, UINT32_MAX, &origin))
        return false;
    if (!take_part(&text, UINT32_MAX, &nth) || text.len) return false;
    out->origin = (u32)origin;
    out->nth = (u32)nth;
    return true;
}

int change_place_compare(const struct change_place *a, const struct change_place *b)
{
    if (a->hlc != b->hlc) return a->hlc < b->hlc ? -1 : 1;
    if (a->origin != b->origin) return a->origin < b->origin ? -1 : 1;
    return a->nth < b->nth ? -1 : a->nth > b->nth;
}

void change_place_encode(const struct change_place *p, struct buf *out)
{
    buf_append_u64(out, p->hlc);
    buf_append_u32(out, p->origin);
    buf_append_u32(out, p->nth);
}

struct change_place change_place_decode(struct reader *r)
{
    struct change_place p;

    p.hlc = reader_u64(r);
    p.origin = reader_u32(r);
    p.nth = reader_u32(r);
    return p;
}
