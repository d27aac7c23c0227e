/* For tests only: a pool and one replica's segments on a disk that loses what is not synced
 * (wal_test_env.h). Jobs wait until the test runs them. A sorted table stands for the store.
 *
 *     struct segments_rig *r = segments_rig_new(seed, NULL);
 *     segments_append(r->segments, ...);
 *     CHECK_OK(segments_rig_checkpoint(r));
 *     segments_rig_restart(r, FAKE_TEAR); */
#pragma once

#include "base/search.h"
#include "storage/segments/segments.h"
#include "storage/wal/testing/wal_test_faults.h"

#define SEGMENTS_RIG_PART 7

struct segments_rig_row {
    struct buf key; /* kind, then sub */
    struct buf value;
    bool is_delete;
};

struct segments_rig_rows {
    struct segments_rig_row *at;
    u32 count, cap;
};

struct segments_rig {
    struct env_ops ops; /* first: the env finds the rig by it */
    struct fake_env *disk;
    struct segment_pool_options options; /* a restart uses them again */
    struct segment_pool *pool;
    struct segments *segments;
    struct segments_rig_rows stored, frozen;
    struct list jobs;
};

/* ---- rows ---- */

FAKE u32 segments_rig_find_row(const struct segments_rig_rows *rows, str key, bool *found)
{
    u32 at;

    LOWER_BOUND(at, rows->count, str_compare(buf_str(&rows->at[at].key), key) < 0);
    *found = at < rows->count && str_equal(buf_str(&rows->at[at].key), key);
    return at;
}

/* A segment_row_fn. No key may come twice, as in a checkpoint. */
FAKE void segments_rig_add_row(void *context, u8 kind, str sub, str value)
{
    struct segments_rig_rows *rows = context;
    struct segments_rig_row row = {.is_delete = value.at == NULL};
    bool found;

    buf_append_u8(&row.key, kind);
    buf_append_str(&row.key, sub);
    buf_append_str(&row.value, value);
    u32 at = segments_rig_find_row(rows, buf_str(&row.key), &found);
    assert(!found);
    rows->at = mem_insert(rows->at, at, &rows->count, &rows->cap, sizeof row);
    rows->at[at] = row;
}

FAKE void segments_rig_remove_row(struct segments_rig_rows *rows, u32 at)
{
    buf_done(&rows->at[at].key);
    buf_done(&rows->at[at].value);
    mem_remove(rows->at, at, &rows->count, sizeof *rows->at);
}

FAKE void segments_rig_clear_rows(struct segments_rig_rows *rows)
{
    while (rows->count) segments_rig_remove_row(rows, rows->count - 1);
    mem_free(rows->at);
    *rows = (struct segments_rig_rows){0};
}

FAKE str segments_rig_sub(const struct segments_rig_row *row)
{
    return str_from(buf_bytes(&row->key) + 1, row->key.len - 1);
}

FAKE err segments_rig_read_rows(const struct segments_rig_rows *rows, struct segment_list *out)
{
    err e = OK;

    *out = (struct segment_list){0};
    for (u32 i = 0; i < rows->count && !e; i++)
        e = segment_list_read_row(out, buf_bytes(&rows->at[i].key)[0],
                                  segments_rig_sub(&rows->at[i]), buf_str(&rows->at[i].value));
    return e ? e : segment_list_read_end(out);
}

/* ---- jobs and turns ---- */

FAKE void segments_rig_submit(struct env *env, struct env_job *job)
{
    list_push(&((struct segments_rig *)env->ops)->jobs, &job->link);
}

FAKE err segments_rig_submit_bulk(struct env *env, struct env_job *job)
{
    segments_rig_submit(env, job);
    return OK;
}

FAKE err segments_rig_turn(struct segments_rig *r)
{
    err e = segments_turn(r->segments);
    segment_pool_turn(r->pool, r->disk->clock);
    return e;
}

/* Runs the oldest job and reports its end. False: there is none. */
FAKE bool segments_rig_run_job(struct segments_rig *r)
{
    struct list *l = list_first(&r->jobs);

    if (!l) return false;
    struct env_job *job = CONTAINER_OF(l, struct env_job, link);
    list_remove(l);
    job->run(job);
    segment_pool_on_job(r->pool, job);
    return true;
}

/* Turns and jobs, until no job is left. */
FAKE err segments_rig_settle(struct segments_rig *r)
{
    err e = segments_rig_turn(r);

    while (!e && segments_rig_run_job(r)) e = segments_rig_turn(r);
    return e;
}

/* As a partition would: a read that has to wait is repeated after the next job. */
FAKE err segments_rig_read(struct segments_rig *r, u64 offset, u64 bytes, struct segment_run *out)
{
    err e = segments_read(r->segments, offset, bytes, out);

    for (u32 idle = 0; e == ERR_WOULD_BLOCK && idle < 2 && !segments_rig_turn(r);) {
        idle = segments_rig_run_job(r) ? 0 : idle + 1;
        e = segments_read(r->segments, offset, bytes, out);
    }
    return e;
}

/* ---- checkpoints and restarts ---- */

FAKE void segments_rig_freeze(struct segments_rig *r)
{
    segments_freeze(r->segments, segments_rig_add_row, &r->frozen);
}

/* Runs only the jobs that the sync needs. The store's write is one step of the disk. */
FAKE err segments_rig_commit(struct segments_rig *r)
{
    err e;

    while ((e = segments_synced(r->segments)) == ERR_WOULD_BLOCK) {
        segment_pool_turn(r->pool, r->disk->clock);
        bool has_run = segments_rig_run_job(r);
        assert(has_run);
    }
    if (!e) e = fake_step(r->disk);
    for (u32 i = 0; i < r->frozen.count && !e; i++) {
        const struct segments_rig_row *row = &r->frozen.at[i];
        bool found;
        u32 at = segments_rig_find_row(&r->stored, buf_str(&row->key), &found);
        if (found) segments_rig_remove_row(&r->stored, at);
        if (!row->is_delete)
            segments_rig_add_row(&r->stored, buf_bytes(&row->key)[0], segments_rig_sub(row),
                                 buf_str(&row->value));
    }
    segments_rig_clear_rows(&r->frozen);
    segments_thaw(r->segments, e == OK);
    return e;
}

FAKE err segments_rig_checkpoint(struct segments_rig *r)
{
    segments_rig_freeze(r);
    return segments_rig_commit(r);
}

FAKE void segments_rig_load(struct segments_rig *r)
{
    struct segment_list list;

    err e = segments_rig_read_rows(&r->stored, &list);
    assert(!e);
    segments_load(r->segments, &list);
}

FAKE void segments_rig_start(struct segments_rig *r)
{
    list_init(&r->jobs);
    err e = segment_pool_open(&r->disk->env, &r->options, &r->pool);
    assert(!e);
    r->segments = segments_new(r->pool, SEGMENTS_RIG_PART, 1);
    segments_rig_load(r);
    segment_pool_start(r->pool);
}

FAKE void segments_rig_stop(struct segments_rig *r)
{
    segment_pool_stop(r->pool);
    segments_free(r->segments);
    segment_pool_free(r->pool);
    segments_rig_clear_rows(&r->frozen);
    assert(list_is_empty(&r->disk->handles));
}

/* A power cut. r->segments is a new one afterwards. */
FAKE void segments_rig_restart(struct segments_rig *r, enum fake_crash_mode mode)
{
    segments_rig_stop(r);
    fake_crash(r->disk, mode);
    segments_rig_start(r);
}

FAKE struct segments_rig *segments_rig_new(u64 seed, const struct keys *keys)
{
    struct segments_rig *r = mem_zalloc(sizeof *r);

    r->disk = fake_new(seed);
    r->ops = *r->disk->env.ops;
    r->ops.job_submit = segments_rig_submit;
    r->ops.job_submit_bulk = segments_rig_submit_bulk;
    r->disk->env.ops = &r->ops;
    r->options = (struct segment_pool_options){.keys = keys,
                                               .extent_bytes = 512,
                                               .write_bytes = 2048,
                                               .dirty_bytes_max = 64 * KIB,
                                               .cache_bytes_max = 16 * KIB,
                                               .open_files_max = 4};
    segments_rig_start(r);
    return r;
}

FAKE void segments_rig_free(struct segments_rig *r)
{
    segments_rig_stop(r);
    segments_rig_clear_rows(&r->stored);
    fake_free(r->disk);
    mem_free(r);
}
