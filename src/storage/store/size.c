/* See size.h. */
#include "storage/store/size.h"

#include "storage/store/store_internal.h"

struct store_sizing {
    struct kvs *kvs;
    struct store_extents ranges;
    struct store_size result;
};

u64 store_disk_bytes(const struct store *s)
{
    return s->size.bytes + (s->stats.checkpoint_bytes - s->size.checkpoint_bytes) +
           store_dirty_bytes(s);
}

struct store_sizing *store_sizing_begin(struct store *s, u64 version)
{
    if (s->size.is_final && s->size.version == version) return NULL;
    struct store_sizing *z = mem_zalloc(sizeof *z);
    z->kvs = s->kvs;
    z->result = (struct store_size){.version = version,
                                    .checkpoint_bytes = s->stats.checkpoint_bytes,
                                    .is_final = !s->running && !s->installing};
    store_ranges_init(&z->ranges, s);
    s->size.is_awaited = true;
    return z;
}

void store_sizing_run(struct store_sizing *z)
{
    for (u32 i = 0; i < z->ranges.count; i++)
        z->result.bytes += z->kvs->ops->range_bytes(z->kvs, z->ranges.at[i].range);
}

void store_sizing_end(struct store_sizing *z, struct store *s)
{
    if (s && s->size.is_awaited) s->size = z->result;
    extents_done(&z->ranges);
    mem_free(z);
}
