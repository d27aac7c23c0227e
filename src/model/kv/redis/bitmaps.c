/* SETBIT, GETBIT, BITCOUNT, BITPOS. */
#include "model/kv/redis/bitmaps.h"

#define STEP_BYTES 1024 /* looking at so many takes about one step */

bool kv_get_bit_offset(struct kv_call *c, str arg, u32 width, u64 *out)
{
    bool is_field = width && arg.len && arg.at[0] == '#';
    str digits = is_field ? str_from(arg.at + 1, arg.len - 1) : arg;
    u64 max = (u64)kv_options(c->machine->kv)->value_bytes_max * 8;
    i64 offset;

    if (!str_to_i64(digits, &offset) || offset < 0 ||
        __builtin_mul_overflow((u64)offset, (u64)(is_field ? width : 1), out))
        *out = UINT64_MAX;
    if (*out < max) return true;
    kv_reply_over_value_max(c, "ERR bit offset is not an integer or out of range", *out / 8 + 1);
    return false;
}

u8 *kv_copy_string(struct kv_call *c, const struct kv_row *row, bool found, size_t len)
{
    struct buf *copy = &c->machine->scratch;
    size_t old_len = found ? row->value.len : 0;

    buf_clear(copy);
    u8 *bytes = buf_reserve(copy, size_max(old_len, len) + 1);
    if (found) mem_copy(bytes, row->value.at, old_len);
    if (len > old_len) memset(bytes + old_len, 0, len - old_len);
    buf_extend(copy, size_max(old_len, len));
    return bytes;
}

static u32 bit_at(str s, u64 at) { return at / 8 < s.len ? s.at[at / 8] >> (7 - at % 8) & 1 : 0; }

void cmd_setbit(struct kv_call *c)
{
    struct kv_row row;
    bool found;
    u64 at;
    i64 bit;

    if (!kv_get_bit_offset(c, c->argv[2], 0, &at)) return;
    if (!str_to_i64(c->argv[3], &bit) || bit < 0 || bit > 1) {
        resp_error(&c->w, "ERR bit is not an integer or out of range");
        return;
    }
    if (!kv_find_string(c, 1, &row, &found)) return;
    bool fits = found && at / 8 < row.value.len;
    u32 before = fits ? bit_at(row.value, at) : 0;
    if (!fits || before != (u32)bit) {
        u8 *bytes = kv_copy_string(c, &row, found, at / 8 + 1);
        u8 mask = (u8)(0x80 >> at % 8);
        bytes[at / 8] = (u8)(bit ? bytes[at / 8] | mask : bytes[at / 8] & ~mask);
        view_put(c->view, c->db, c->argv[1], found ? &row : NULL, buf_str(&c->machine->scratch),
                 HEAD_RAW, found ? row.head.expire_us : 0);
    }
    resp_integer(&c->w, before);
}

void cmd_getbit(struct kv_call *c)
{
    struct kv_row row;
    bool found;
    u64 at;

    if (!kv_get_bit_offset(c, c->argv[2], 0, &at)) return;
    if (!kv_find_string(c, 1, &row, &found)) return;
    resp_integer(&c->w, found ? bit_at(row.value, at) : 0);
}

/* ---- a range of bits ---- */

struct bit_range {
    u64 from, to; /* to is behind the last */
    bool has_end; /* the request said where it ends */
};

static bool get_unit(struct kv_call *c, str word, i64 *bits)
{
    *bits = str_is_word(word, "bit") ? 1 : 8;
    if (*bits == 1 || str_is_word(word, "byte")) return true;
    kv_reply_syntax_error(c);
    return false;
}

/* What `start` and `end` stand for: negative ones count from the behind. */
static struct bit_range range_of(i64 start, i64 end, i64 unit, size_t bytes)
{
    i64 len = (i64)bytes * 8 / unit;

    if (start < 0) start = start + len < 0 ? 0 : start + len;
    if (end < 0) end = end + len < 0 ? 0 : end + len;
    if (end >= len) end = len - 1;
    if (start > end) return (struct bit_range){0};
    return (struct bit_range){(u64)(start * unit), (u64)((end + 1) * unit), true};
}

static u32 count_ones(u64 word) { return (u32)__builtin_popcountll(word); }

static u64 count_bytes(const u8 *at, size_t len)
{
    u64 count = 0;

    for (; len >= 8; at += 8, len -= 8) count += count_ones(get_u64(at));
    for (; len; at++, len--) count += count_ones(*at);
    return count;
}

static u64 count_range(struct view *v, str s, struct bit_range r)
{
    if (r.from == r.to) return 0;
    u64 first = r.from / 8, behind = (r.to + 7) / 8;
    u64 count = 0;
    for (u64 at = first, len; (len = u64_min(behind - at, METER_PERIOD)); at += len) {
        count += count_bytes(s.at + at, len);
        view_work(v, len);
    }
    count -= count_ones(s.at[first] & ~(0xffu >> r.from % 8));
    if (r.to % 8) count -= count_ones(s.at[behind - 1] & (0xffu >> r.to % 8));
    return count;
}

void cmd_bitcount(struct kv_call *c)
{
    struct kv_row row;
    bool found;
    i64 start = 0, end = -1, unit = 8;

    if (!kv_find_string(c, 1, &row, &found)) return;
    if (!found) { /* whatever the other arguments are */
        resp_integer(&c->w, 0);
        return;
    }
    if (c->argc == 3 || c->argc > 5) {
        kv_reply_syntax_error(c);
        return;
    }
    if (c->argc > 3) {
        if (!kv_get_i64(c, c->argv[2], &start) || !kv_get_i64(c, c->argv[3], &end)) return;
        if (start < 0 && end < 0 && start > end) {
            resp_integer(&c->w, 0);
            return;
        }
        if (c->argc > 4 && !get_unit(c, c->argv[4], &unit)) return;
    }
    struct bit_range r = range_of(start, end, unit, row.value.len);
    if (kv_charge(c, (r.to - r.from) / 8 / STEP_BYTES))
        resp_integer(&c->w, (i64)count_range(c->view, row.value, r));
}

/* The first such bit in it, or its end. */
static u64 find_bit(str s, struct bit_range r, u32 bit)
{
    const u8 other = bit ? 0 : 0xff;
    u64 at = r.from;

    for (; at < r.to && at % 8; at++)
        if (bit_at(s, at) == bit) return at;
    while (at + 64 <= r.to && get_u64(s.at + at / 8) == (bit ? 0 : UINT64_MAX)) at += 64;
    while (at + 8 <= r.to && s.at[at / 8] == other) at += 8;
    for (; at < r.to; at++)
        if (bit_at(s, at) == bit) return at;
    return r.to;
}

static bool get_range(struct kv_call *c, str value, struct bit_range *out)
{
    i64 start = 0, end = -1, unit = 8;

    if (c->argc > 6) {
        kv_reply_syntax_error(c);
        return false;
    }
    if (c->argc > 3 && !kv_get_i64(c, c->argv[3], &start)) return false;
    if (c->argc > 5 && !get_unit(c, c->argv[5], &unit)) return false;
    if (c->argc > 4 && !kv_get_i64(c, c->argv[4], &end)) return false;
    *out = range_of(start, end, unit, value.len);
    out->has_end = c->argc > 4;
    return true;
}

void cmd_bitpos(struct kv_call *c)
{
    struct kv_row row;
    struct bit_range r;
    bool found;
    i64 bit;

    if (!kv_get_i64(c, c->argv[2], &bit)) return;
    if (bit < 0 || bit > 1) {
        resp_error(&c->w, "ERR The bit argument must be 1 or 0.");
        return;
    }
    if (!kv_find_string(c, 1, &row, &found)) return;
    if (!found) { /* as zeros without an end */
        resp_integer(&c->w, bit ? -1 : 0);
        return;
    }
    if (!get_range(c, row.value, &r)) return;
    if (!kv_charge(c, (r.to - r.from) / 8 / STEP_BYTES)) return;
    u64 at = find_bit(row.value, r, (u32)bit);
    /* Zeros follow a string, unless the request said that it ends there. */
    bool is_there = at < r.to || (!bit && !r.has_end && r.from < r.to);
    resp_integer(&c->w, is_there ? (i64)at : -1);
}
