/* BITOP: bits of several strings into one. A shorter string has zeros behind it. */
#include "model/kv/redis/call.h"

#define STEP_BYTES 1024 /* combining so many takes about one step */

enum bitop {
    BITOP_AND,
    BITOP_OR,
    BITOP_XOR,
    BITOP_NOT,
    /* From level 3 on. With X the first source and Y the OR of the others: */
    BITOP_DIFF,  /* X and not Y */
    BITOP_DIFF1, /* Y and not X */
    BITOP_ANDOR, /* X and Y */
    BITOP_ONE,   /* set in exactly one source */
};

static const char *const names[] = {"AND", "OR", "XOR", "NOT", "DIFF", "DIFF1", "ANDOR", "ONE"};

static bool get_op(struct kv_call *c, enum bitop *op)
{
    for (u32 i = 0; i < (c->view->old_rules ? BITOP_DIFF : ARRAY_LEN(names)); i++) {
        *op = (enum bitop)i;
        if (str_equal_word(c->argv[1], str_of(names[i]))) return true;
    }
    kv_reply_syntax_error(c);
    return false;
}

static void combine(struct view *v, enum bitop op, u8 *to, const u8 *from, size_t len)
{
    for (size_t at = 0; at < len; at += METER_PERIOD) {
        size_t end = size_min(len, at + METER_PERIOD);
        if (op == BITOP_AND)
            for (size_t i = at; i < end; i++) to[i] &= from[i];
        if (op == BITOP_OR)
            for (size_t i = at; i < end; i++) to[i] |= from[i];
        if (op == BITOP_XOR)
            for (size_t i = at; i < end; i++) to[i] ^= from[i];
        view_work(v, end - at);
    }
}

static void add_string(struct view *v, enum bitop op, struct buf *result, str more)
{
    size_t common = size_min(result->len, more.len);
    u8 *bytes = buf_bytes(result);

    combine(v, op, bytes, more.at, common);
    if (op == BITOP_AND && result->len > common) memset(bytes + common, 0, result->len - common);
    if (more.len <= common) return;
    size_t rest = more.len - common;
    u8 *behind = buf_reserve(result, rest);
    if (op == BITOP_AND)
        memset(behind, 0, rest);
    else
        mem_copy(behind, more.at + common, rest);
    buf_extend(result, rest);
}

static bool collect(struct kv_call *c, enum bitop op, struct buf *result)
{
    struct kv_row row;
    bool found;

    for (u32 i = 3; i < c->argc; i++) {
        if (!kv_find_string(c, i, &row, &found)) return false;
        str value = found ? row.value : STR("");
        if (!kv_charge(c, size_max(value.len, result->len) / STEP_BYTES)) return false;
        if (i == 3)
            buf_append_str(result, value);
        else
            add_string(c->view, op, result, value);
    }
    u8 *bytes = buf_bytes(result);
    if (op == BITOP_NOT)
        for (size_t i = 0; i < result->len; i++) bytes[i] = (u8)~bytes[i];
    return true;
}

static void pad(struct buf *b, size_t len)
{
    if (len <= b->len) return;
    size_t more = len - b->len;
    memset(buf_reserve(b, more), 0, more);
    buf_extend(b, more);
}

/* The operations of level 3 keep two strings. `x` is the first source and `y` the OR of the others;
 * for ONE, `x` has the bits seen at least once and `y` those seen at least twice. */
static bool collect_two(struct kv_call *c, enum bitop op, struct buf *x, struct buf *y)
{
    struct kv_row row;
    bool found;

    for (u32 at = 3; at < c->argc; at++) {
        if (!kv_find_string(c, at, &row, &found)) return false;
        str value = found ? row.value : STR("");
        if (!kv_charge(c, 2 * value.len / STEP_BYTES)) return false;
        pad(x, value.len);
        pad(y, value.len);
        u8 *once = buf_bytes(x), *twice = buf_bytes(y);
        for (size_t i = 0; op == BITOP_ONE && i < value.len; i++) twice[i] |= once[i] & value.at[i];
        combine(c->view, BITOP_OR, op == BITOP_ONE || at == 3 ? once : twice, value.at, value.len);
    }
    return true;
}

static bool collect_newer(struct kv_call *c, enum bitop op, struct buf *result)
{
    struct buf others = {0};
    bool good = collect_two(c, op, result, &others);
    u8 flips_x = op == BITOP_DIFF1 ? 0xff : 0;
    u8 flips_y = op == BITOP_DIFF || op == BITOP_ONE ? 0xff : 0;
    u8 *x = buf_bytes(result);
    const u8 *y = buf_bytes(&others);

    for (size_t i = 0; good && i < result->len; i++) x[i] = (x[i] ^ flips_x) & (y[i] ^ flips_y);
    buf_done(&others);
    return good;
}

void cmd_bitop(struct kv_call *c)
{
    struct buf *result = &c->machine->scratch;
    struct kv_row row;
    enum bitop op;

    if (!get_op(c, &op)) return;
    if (op == BITOP_NOT && c->argc != 4) {
        resp_error(&c->w, "ERR BITOP NOT must be called with a single source key.");
        return;
    }
    if (op >= BITOP_DIFF && op <= BITOP_ANDOR && c->argc < 5) {
        resp_errorf(&c->w, "ERR BITOP %s must be called with at least two source keys.", names[op]);
        return;
    }
    buf_clear(result);
    if (!(op < BITOP_DIFF ? collect(c, op, result) : collect_newer(c, op, result))) return;
    bool found = view_find(c->view, c->db, c->argv[2], &row);
    if (result->len)
        view_put(c->view, c->db, c->argv[2], found ? &row : NULL, buf_str(result), HEAD_RAW, 0);
    else if (found)
        view_remove(c->view, c->db, c->argv[2], &row);
    resp_integer(&c->w, (i64)result->len);
}
