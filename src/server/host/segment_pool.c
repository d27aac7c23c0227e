/* The node's pool of segment files: its limits, and how it wakes replicas. */
#include "server/host/parts_internal.h"
#include "storage/segments/pool.h"

#define OPEN_FILES_MAX    1024
#define SCRUB_BYTES_PER_S (8 * MIB)
#define SCRUB_EVERY       (24 * 3600 * NANOS_SEC)

static void wake(void *context, u64 part)
{
    struct parts *ps = context;
    struct partition *h = parts_way(ps, part);

    if (h) parts_touch(ps, h);
}

static u32 open_files_max(struct env *env)
{
    struct env_files files = {.max = 32};

    if (env->ops->files) env->ops->files(env, &files);
    return (u32)u64_min(files.max / 16, OPEN_FILES_MAX);
}

/* Extents and writes shrink with the files of the log, so that a small simulated node has many. */
err parts_open_segments(struct parts *ps, const struct node_config *c, const struct keys *keys)
{
    struct segment_pool_options o = {
        .keys = keys,
        .extent_bytes = (u32)u64_min(64 * KIB, c->wal_segment_bytes / 128),
        .write_bytes = (u32)u64_min(512 * KIB, c->wal_segment_bytes / 16),
        .dirty_bytes_max = u64_min(c->memory_bytes / 16, 128 * MIB),
        .cache_bytes_max = u64_min(c->memory_bytes / 16, 64 * MIB),
        .open_files_max = open_files_max(ps->env),
        .scrub_bytes_per_s = SCRUB_BYTES_PER_S,
        .scrub_every = SCRUB_EVERY,
        .wake = wake,
        .context = ps,
    };
    return segment_pool_open(ps->env, &o, &ps->host.segment_pool);
}

struct segment_pool *parts_segment_pool(const struct parts *ps) { return ps->host.segment_pool; }
