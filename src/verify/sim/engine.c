#include "verify/sim/engine.h"

#include "base/assert.h"
#include "base/mem.h"
#include "storage/store/store_internal.h"
#include "verify/sim/disk.h"

struct engine {
    struct disk *disk;
    struct kvs_image *image;
    struct kvs_image *copies[ENGINE_COPIES]; /* as it was once; NULL: none */
    struct kvs_ops ops; /* the inner engine's, with the durable steps replaced */
};

struct sim_kvs {
    struct kvs base;
    struct engine *engine;
    struct kvs *inner;
};

struct sim_stage { /* handed out as a struct kvs_stage */
    struct engine *engine;
    struct kvs *kvs;
    struct kvs_stage *inner;
};

static struct sim_kvs *sim(struct kvs *k) { return (struct sim_kvs *)(void *)k; }
static struct kvs *inner(struct kvs *k) { return sim(k)->inner; }

static err sim_get(struct kvs *k, str key, struct buf *out, bool *found)
{
    return inner(k)->ops->get(inner(k), key, out, found);
}

static err sim_snapshot_get(struct kvs *k, struct kvs_snapshot *s, str key, struct buf *out, bool *found)
{
    return inner(k)->ops->snapshot_get(inner(k), s, key, out, found);
}

static struct kvs_snapshot *sim_snapshot_new(struct kvs *k) { return inner(k)->ops->snapshot_new(inner(k)); }
static void sim_snapshot_free(struct kvs *k, struct kvs_snapshot *s) { inner(k)->ops->snapshot_free(inner(k), s); }

static struct kvs_iter *sim_iter_new(struct kvs *k, struct kvs_snapshot *s, enum kvs_view view, str end)
{
    return inner(k)->ops->iter_new(inner(k), s, view, end);
}

static u64 sim_version(struct kvs *k) { return inner(k)->ops->version(inner(k)); }

static err sim_ingest(struct kvs *k, const struct kvs_range *ranges, u32 range_count,
                      const struct kvs_row *rows, size_t row_count)
{
    err failed = disk_engine_call(sim(k)->engine->disk, true);
    if (failed) return failed;
    failed = inner(k)->ops->ingest(inner(k), ranges, range_count, rows, row_count);
    if (failed) return failed;
    return disk_engine_call(sim(k)->engine->disk, false); /* it may die with the rows on disk, unreported */
}

static err sim_stage_new(struct kvs *k, const struct kvs_range *ranges, u32 count,
                         struct kvs_stage **out)
{
    struct kvs_stage *stage;
    err failed = inner(k)->ops->stage_new(inner(k), ranges, count, &stage);
    if (failed) return failed;
    struct sim_stage *s = mem_zalloc(sizeof *s);
    *s = (struct sim_stage){.engine = sim(k)->engine, .kvs = inner(k), .inner = stage};
    *out = (struct kvs_stage *)(void *)s;
    return OK;
}

static err sim_stage_add(struct kvs_stage *stage, str key, str value)
{
    struct sim_stage *s = (struct sim_stage *)(void *)stage;
    return s->kvs->ops->stage_add(s->inner, key, value);
}

static void sim_stage_abort(struct kvs_stage *stage)
{
    struct sim_stage *s = (struct sim_stage *)(void *)stage;
    s->kvs->ops->stage_abort(s->inner);
    mem_free(s);
}

static err sim_stage_commit(struct kvs_stage *stage)
{
    struct sim_stage *s = (struct sim_stage *)(void *)stage;
    struct disk *d = s->engine->disk;
    err failed = disk_engine_call(d, true);

    if (failed) {
        sim_stage_abort(stage);
        return failed;
    }
    failed = s->kvs->ops->stage_commit(s->inner);
    mem_free(s);
    if (failed) return failed;
    return disk_engine_call(d, false);
}

static const struct kvs_loss *sim_loss(struct kvs *k) { return inner(k)->ops->loss(inner(k)); }
static err sim_mend(struct kvs *k) { return inner(k)->ops->mend(inner(k)); }
static err sim_forget_loss(struct kvs *k) { return inner(k)->ops->forget_loss(inner(k)); }
static const char *sim_problem(struct kvs *k) { return inner(k)->ops->problem(inner(k)); }

static u64 sim_bytes_on_disk(struct kvs *k) { return inner(k)->ops->bytes_on_disk(inner(k)); }

static u64 sim_range_bytes(struct kvs *k, struct kvs_range range)
{
    return inner(k)->ops->range_bytes(inner(k), range);
}

static void sim_close(struct kvs *k)
{
    inner(k)->ops->close(inner(k));
    mem_free(k);
}

struct engine *engine_new(struct disk *d)
{
    struct engine *e = mem_zalloc(sizeof *e);
    e->disk = d;
    e->image = kvs_image_new();
    return e;
}

void engine_free(struct engine *e)
{
    if (!e) return;
    kvs_image_free(e->image);
    for (u32 i = 0; i < ENGINE_COPIES; i++)
        if (e->copies[i]) kvs_image_free(e->copies[i]);
    mem_free(e);
}

void engine_drop_copy(struct engine *e, enum engine_copy which)
{
    if (e->copies[which]) kvs_image_free(e->copies[which]);
    e->copies[which] = NULL;
}

void engine_copy(struct engine *e, enum engine_copy which)
{
    engine_drop_copy(e, which);
    e->copies[which] = kvs_image_copy(e->image);
}

bool engine_has_copy(const struct engine *e, enum engine_copy which) { return e->copies[which]; }

void engine_go_back(struct engine *e, enum engine_copy which)
{
    assert(e->copies[which]);
    kvs_image_free(e->image);
    e->image = e->copies[which];
    e->copies[which] = NULL;
}

bool engine_damage(struct engine *e, u64 chance)
{
    return kvs_image_damage(e->image, chance);
}

bool engine_would_damage(const struct engine *e, u64 chance, const struct store *store)
{
    struct kvs_image *copy = kvs_image_copy(e->image);
    struct kvs *k = kvs_image_damage(copy, chance) ? kvs_memory_open(copy) : NULL;

    bool meets = k && store_meets_loss(store, k->ops->loss(k));
    /* Most blocks of local rows hold the checkpoint record, without which nothing is salvaged. */
    meets = meets && k->ops->loss(k)->ranges[0].lower.at[0] != ZONE_LOCAL;
    kvs_image_free(copy);
    return meets;
}

void engine_wipe(struct engine *e)
{
    kvs_image_free(e->image);
    e->image = kvs_image_new();
}

err engine_open(void *engine, const struct keys *keys, struct kvs **out, char *problem, size_t problem_size)
{
    struct engine *e = engine;
    (void)problem;
    (void)problem_size, (void)keys;
    err failed = disk_engine_call(e->disk, false);
    if (failed) return failed;

    struct sim_kvs *k = mem_zalloc(sizeof *k);
    k->engine = e;
    k->inner = kvs_memory_open(e->image);
    e->ops = *k->inner->ops; /* iterators are the inner engine's own */
    e->ops.get = sim_get;
    e->ops.snapshot_new = sim_snapshot_new;
    e->ops.snapshot_free = sim_snapshot_free;
    e->ops.snapshot_get = sim_snapshot_get;
    e->ops.iter_new = sim_iter_new;
    e->ops.version = sim_version;
    e->ops.ingest = sim_ingest;
    e->ops.stage_new = sim_stage_new;
    e->ops.stage_add = sim_stage_add;
    e->ops.stage_commit = sim_stage_commit;
    e->ops.stage_abort = sim_stage_abort;
    e->ops.loss = sim_loss;
    e->ops.mend = sim_mend;
    e->ops.forget_loss = sim_forget_loss;
    e->ops.problem = sim_problem;
    e->ops.bytes_on_disk = sim_bytes_on_disk;
    e->ops.range_bytes = sim_range_bytes;
    e->ops.close = sim_close;
    k->base.ops = &e->ops;
    *out = &k->base;
    return OK;
}
