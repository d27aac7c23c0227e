/* See kvs_walk.h. */
#include "storage/store/kvs_walk.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/mem.h"
#include "base/mutant.h"

enum { AHEAD_ROWS_MIN = 16, AHEAD_ROWS_MAX = 1024, AHEAD_BYTES = 256 * KIB };

struct kvs_read_ahead {
    struct kvs_snapshot *snapshot; /* these three are for the first batch */
    str from, end;
    u32 batch_rows;
    struct buf batch; /* [is_dead:u8 key_len:u32 value_len:u32 key value]* */
    struct reader rows;
    bool is_valid, is_dead;
    str key, value;
};

/* Below, at or above the row of `all`. */
static int where_live_is(const struct kvs_walk *w)
{
    const struct kvs_ops *ops = w->kvs->ops;

    if (!ops->iter_valid(w->live)) return 1;
    return str_compare(ops->iter_key(w->live), ops->iter_key(w->all));
}

/* Is the row of `all` deleted? `live` has gone past it either way if it could not read something,
 * so where deleted rows begin it is asked anew: a search for a row does not pass by what it cannot
 * read. */
static void settle(struct kvs_walk *w)
{
    const struct kvs_ops *ops = w->kvs->ops;
    bool was_dead = w->is_dead;

    w->is_dead = false;
    if (!ops->iter_valid(w->all)) {
        w->failed = ops->iter_error(w->all);
        return;
    }
    int order = where_live_is(w);
    if (order < 0 || (order > 0 && !was_dead)) {
        ops->iter_seek(w->live, ops->iter_key(w->all));
        order = where_live_is(w);
    }
    w->is_dead = order != 0;
    if (w->is_dead && !ops->iter_valid(w->live)) w->failed = ops->iter_error(w->live);
}

static void close_both(struct kvs_walk *w)
{
    w->kvs->ops->iter_free(w->live);
    w->kvs->ops->iter_free(w->all);
    w->live = w->all = NULL;
}

/* `all` looks first: RocksDB 7.8 frees memory twice when it makes the other one while a file of its first level does not
 * open. */
static void open_both(struct kvs_walk *w, struct kvs_snapshot *s, str from, str end)
{
    const struct kvs_ops *ops = w->kvs->ops;

    w->all = ops->iter_new(w->kvs, s, MUTANT(rows_passed_by) ? KVS_LIVE : KVS_ALL, end);
    ops->iter_seek(w->all, from);
    w->failed = ops->iter_valid(w->all) ? OK : ops->iter_error(w->all);
    if (w->failed) return;
    w->live = ops->iter_new(w->kvs, s, KVS_LIVE, end);
    ops->iter_seek(w->live, from);
}

static void seek(struct kvs_walk *w, struct kvs_snapshot *s, str from, str end)
{
    struct kvs *k = w->kvs;

    for (u64 version = k->ops->version(k);;) { /* a job may write between the two */
        open_both(w, s, from, end);
        u64 now = k->ops->version(k);
        if (s || now == version || w->failed) break;
        close_both(w);
        version = now;
    }
    if (!w->failed) settle(w);
}

static bool has_row(const struct kvs_walk *w)
{
    return !w->failed && w->kvs->ops->iter_valid(w->all);
}

static void advance(struct kvs_walk *w)
{
    if (!w->is_dead) w->kvs->ops->iter_next(w->live);
    w->kvs->ops->iter_next(w->all);
    settle(w);
}

/* ---- Reading ahead ---- */

static void read_batch(void *context)
{
    struct kvs_walk *w = context;
    struct kvs_read_ahead *a = w->ahead;

    if (!w->all) seek(w, a->snapshot, a->from, a->end);
    buf_clear(&a->batch);
    for (u32 n = a->batch_rows; n && a->batch.len < AHEAD_BYTES && has_row(w); n--, advance(w)) {
        str key = w->kvs->ops->iter_key(w->all), value = w->kvs->ops->iter_value(w->all);
        buf_append_u8(&a->batch, w->is_dead);
        buf_append_u32(&a->batch, (u32)key.len);
        buf_append_u32(&a->batch, (u32)value.len);
        buf_append_str(&a->batch, key);
        buf_append_str(&a->batch, value);
    }
    a->rows = reader_of(buf_str(&a->batch));
    a->batch_rows = (u32)u64_min(a->batch_rows * 4ULL, AHEAD_ROWS_MAX);
}

static void take_row(struct kvs_walk *w)
{
    struct kvs_read_ahead *a = w->ahead;

    if (!w->all || (!reader_left(&a->rows) && has_row(w))) meter_block(w->meter, read_batch, w);
    a->is_valid = reader_left(&a->rows);
    if (!a->is_valid) return;
    a->is_dead = reader_u8(&a->rows);
    u32 key_len = reader_u32(&a->rows), value_len = reader_u32(&a->rows);
    a->key = reader_str(&a->rows, key_len);
    a->value = reader_str(&a->rows, value_len);
}

/* ---- The walk ---- */

void kvs_walk_begin_metered(struct kvs_walk *w, struct kvs *k, struct meter *meter,
                            struct kvs_snapshot *s, str from, str end)
{
    *w = (struct kvs_walk){.kvs = k, .meter = meter};
    if (!meter_uses_workers(meter)) {
        seek(w, s, from, end);
        meter_work(meter, METER_PERIOD);
        return;
    }
    w->ahead = mem_alloc(sizeof *w->ahead);
    *w->ahead = (struct kvs_read_ahead){s, from, end, .batch_rows = AHEAD_ROWS_MIN};
    /* Most walks are short, and a worker would cost more than the walk. */
    if (!s && k->ops->is_cached(k, (struct kvs_range){from, end}, AHEAD_ROWS_MIN)) {
        read_batch(w);
        meter_work(meter, METER_PERIOD);
    }
    take_row(w);
}

void kvs_walk_begin(struct kvs_walk *w, struct kvs *k, struct kvs_snapshot *s, str from, str end)
{
    kvs_walk_begin_metered(w, k, NULL, s, from, end);
}

bool kvs_walk_valid(const struct kvs_walk *w) { return w->ahead ? w->ahead->is_valid : has_row(w); }

bool kvs_walk_is_dead(const struct kvs_walk *w)
{
    return w->ahead ? w->ahead->is_dead : w->is_dead;
}

void kvs_walk_next(struct kvs_walk *w)
{
    assert(kvs_walk_valid(w));
    meter_work(w->meter, METER_ROW);
    if (w->ahead)
        take_row(w);
    else
        advance(w);
}

str kvs_walk_key(const struct kvs_walk *w)
{
    return w->ahead ? w->ahead->key : w->kvs->ops->iter_key(w->all);
}

str kvs_walk_value(const struct kvs_walk *w)
{
    return w->ahead ? w->ahead->value : w->kvs->ops->iter_value(w->all);
}

/* Damage that only the read-ahead has reached is no error of this walk. */
err kvs_walk_end(struct kvs_walk *w)
{
    err e = w->ahead && w->ahead->is_valid ? OK : w->failed;

    close_both(w);
    if (w->ahead) buf_done(&w->ahead->batch);
    mem_free(w->ahead);
    return e;
}

/* ---- Point reads ---- */

struct point_read {
    struct kvs *kvs;
    struct kvs_snapshot *snapshot;
    str key;
    struct buf *out;
    bool found;
    err result;
};

static void read_point(void *context)
{
    struct point_read *r = context;
    const struct kvs_ops *ops = r->kvs->ops;

    r->result = r->snapshot ? ops->snapshot_get(r->kvs, r->snapshot, r->key, r->out, &r->found)
                            : ops->get(r->kvs, r->key, r->out, &r->found);
}

err kvs_get(struct kvs *k, struct meter *meter, struct kvs_snapshot *s, str key, struct buf *out,
            bool *found)
{
    struct point_read r = {k, s, key, out, false, OK};

    if (meter_uses_workers(meter) && !s && k->ops->get_cached(k, key, out, found) == OK) {
        meter_work(meter, METER_PERIOD / 4);
        return OK;
    }
    meter_block(meter, read_point, &r);
    *found = r.found;
    return r.result;
}
