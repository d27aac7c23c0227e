/* PFADD, PFCOUNT, PFMERGE. Redis writes the cardinality it counted into the string; PFCOUNT here
 * changes nothing, so any replica may answer it. What Redis wrote is taken where it still holds. */
#include "model/kv/redis/hll.h"
#include "model/kv/redis/call.h"

#include "base/assert.h"

#define STEP_RUNS_BYTES 64  /* of a sparse sketch, looked through in about one step */
#define COUNT_STEPS     150 /* of looking at all registers */

/* The row of argv[at], absent or a sketch; else false with an error reply. */
static bool find_sketch(struct kv_call *c, u32 at, struct kv_row *row, bool *found)
{
    if (!kv_find_string(c, at, row, found)) return false;
    if (!*found || hll_is_one(row->value)) return true;
    resp_error(&c->w, "WRONGTYPE Key is not a valid HyperLogLog string value.");
    return false;
}

static void reply_corrupt(struct kv_call *c)
{
    resp_error(&c->w, "INVALIDOBJ Corrupted HLL object detected");
}

/* A sketch to be changed, in the call's scratch. */
static struct buf *copy_sketch(struct kv_call *c, const struct kv_row *row, bool found)
{
    struct buf *s = &c->machine->scratch;

    buf_clear(s);
    if (found)
        buf_append_str(s, row->value);
    else
        hll_create(s);
    return s;
}

static void put_sketch(struct kv_call *c, u32 at, const struct kv_row *row, bool found)
{
    view_put(c->view, c->db, c->argv[at], found ? row : NULL, buf_str(&c->machine->scratch),
             HEAD_RAW, found ? row->head.expire_us : 0);
}

static bool charge_change(struct kv_call *c, const struct buf *s)
{
    return kv_charge(c, hll_is_dense(buf_str(s)) ? 0 : s->len / STEP_RUNS_BYTES);
}

void cmd_pfadd(struct kv_call *c)
{
    struct kv_row row;
    bool found;

    if (!find_sketch(c, 1, &row, &found)) return;
    struct buf *s = copy_sketch(c, &row, found);
    bool changed = !found;
    for (u32 i = 2; i < c->argc; i++) {
        if (!charge_change(c, s)) return;
        enum hll_change change = hll_add(s, c->argv[i]);
        if (change == HLL_CORRUPT) {
            reply_corrupt(c);
            return;
        }
        changed |= change == HLL_CHANGED;
    }
    if (changed) {
        hll_forget_count(s);
        put_sketch(c, 1, &row, found);
    }
    resp_integer(&c->w, changed);
}

/* The union of all keys. *dense: one of them is. False with an error reply, or one to come. */
static bool merge_keys(struct kv_call *c, u8 registers[HLL_REGISTERS], bool *dense)
{
    struct kv_row row;
    bool found;

    memset(registers, 0, HLL_REGISTERS);
    *dense = false;
    for (u32 i = 1; i < c->argc; i++) {
        if (!find_sketch(c, i, &row, &found)) return false;
        if (!found) continue;
        if (!kv_charge(c, COUNT_STEPS)) return false;
        view_work(c->view, HLL_REGISTERS);
        if (!hll_merge(row.value, registers)) {
            reply_corrupt(c);
            return false;
        }
        *dense |= hll_is_dense(row.value);
    }
    return true;
}

void cmd_pfcount(struct kv_call *c)
{
    u8 registers[HLL_REGISTERS];
    struct kv_row row;
    bool found, dense;
    u64 count;

    if (c->argc == 2) {
        if (!find_sketch(c, 1, &row, &found)) return;
        if (found && hll_knows_count(row.value, &count)) {
            resp_integer(&c->w, (i64)count);
            return;
        }
    }
    if (merge_keys(c, registers, &dense)) resp_integer(&c->w, (i64)hll_estimate(registers));
}

void cmd_pfmerge(struct kv_call *c)
{
    u8 registers[HLL_REGISTERS];
    struct kv_row row;
    bool found, dense;

    if (!merge_keys(c, registers, &dense) || !find_sketch(c, 1, &row, &found)) return;
    struct buf *s = copy_sketch(c, &row, found);
    enum hll_change change = dense ? hll_make_dense(s) : HLL_SAME;
    for (u32 i = 0; i < HLL_REGISTERS; i++) {
        if (!registers[i]) continue;
        if (!charge_change(c, s)) return;
        change = hll_raise(s, i, registers[i]);
        assert(change != HLL_CORRUPT); /* merge_keys has read all of it */
    }
    hll_forget_count(s);
    put_sketch(c, 1, &row, found);
    kv_reply_ok(c);
}

/* ---- for tests of clients, where debug commands are enabled ---- */

static void reply_registers(struct kv_call *c, str sketch)
{
    u8 registers[HLL_REGISTERS] = {0};

    if (!hll_merge(sketch, registers)) {
        reply_corrupt(c);
        return;
    }
    resp_array(&c->w, HLL_REGISTERS);
    for (u32 i = 0; i < HLL_REGISTERS; i++) resp_integer(&c->w, registers[i]);
}

static void make_dense(struct kv_call *c, const struct kv_row *row)
{
    enum hll_change change = hll_make_dense(copy_sketch(c, row, true));

    if (change == HLL_CHANGED) put_sketch(c, 2, row, true);
    if (change == HLL_CORRUPT)
        reply_corrupt(c);
    else
        resp_integer(&c->w, change == HLL_CHANGED);
}

static void reply_runs(struct kv_call *c, str sketch)
{
    struct buf *text = &c->machine->scratch;

    if (hll_is_dense(sketch)) {
        resp_error(&c->w, "ERR HLL encoding is not sparse");
        return;
    }
    buf_clear(text);
    hll_print_runs(sketch, text);
    resp_bulk(&c->w, buf_str(text));
}

void cmd_pfdebug(struct kv_call *c)
{
    struct kv_row row;
    bool found;

    if (!find_sketch(c, 2, &row, &found)) return;
    if (!found)
        resp_error(&c->w, "ERR The specified key does not exist");
    else if (str_is_word(c->argv[1], "getreg"))
        reply_registers(c, row.value);
    else if (str_is_word(c->argv[1], "encoding"))
        resp_simple(&c->w, hll_is_dense(row.value) ? "dense" : "sparse");
    else if (str_is_word(c->argv[1], "decode"))
        reply_runs(c, row.value);
    else if (str_is_word(c->argv[1], "todense"))
        make_dense(c, &row);
    else
        resp_errorf(&c->w, "ERR Unknown PFDEBUG subcommand '%.*s'", STR_ARG(c->argv[1]));
}

/* A sketch of many numbers must be right within a few percent. */
void cmd_pfselftest(struct kv_call *c)
{
    enum { NUMBERS = 100000 };
    struct buf *s = &c->machine->scratch;
    u8 registers[HLL_REGISTERS] = {0};

    buf_clear(s);
    hll_create(s);
    for (u64 i = 0; i < NUMBERS; i++) hll_add(s, str_from(&i, sizeof i));
    bool good = hll_merge(buf_str(s), registers);
    u64 count = hll_estimate(registers);
    if (good && count > NUMBERS / 20 * 19 && count < NUMBERS / 20 * 21)
        kv_reply_ok(c);
    else
        resp_errorf(&c->w, "TESTFAILED %u elements counted as %llu", NUMBERS,
                    (unsigned long long)count);
}
