/* See slab_region.h. */
#include "base/slab_region.h"

#include "base/assert.h"
#include "base/mem.h"

#include <sys/mman.h>
#include <unistd.h>

enum { REGION_SLABS = 64, REGION_BYTES = REGION_SLABS * SLAB_BYTES };
enum { REGION_END = REGION_BYTES - SLAB_BYTES + SLAB_END };

struct slab_region {
    struct list link;
    u8 *bytes;
    u64 unused; /* a bit for each slab */
};

static struct slab_region *region_new(void)
{
    struct slab_region *region = mem_zalloc(sizeof *region);

    list_init(&region->link);
    region->bytes = mem_alloc_aligned(REGION_BYTES, REGION_END);
    region->unused = UINT64_MAX;
    (void)madvise(region->bytes, REGION_BYTES, MADV_HUGEPAGE); /* small pages work, too */
    return region;
}

void *slab_region_take(struct list *regions, struct slab_region **region)
{
    if (list_is_empty(regions)) list_push(regions, &region_new()->link);
    struct slab_region *first = CONTAINER_OF(regions->next, struct slab_region, link);
    size_t index = (size_t)__builtin_ctzll(first->unused);

    first->unused &= first->unused - 1;
    if (!first->unused) list_remove(&first->link);
    *region = first;
    return first->bytes + index * SLAB_BYTES;
}

/* Only whole pages: the last one of a region is partly malloc's, and a page may exceed a slab. */
static void discard_pages(const struct slab_region *region, size_t offset)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    size_t from = round_up(offset, page);
    size_t to = size_min(offset + SLAB_BYTES, REGION_END) / page * page;

    if (from < to) (void)madvise(region->bytes + from, to - from, MADV_DONTNEED);
}

void slab_region_give(struct list *regions, struct slab_region *region, void *slab)
{
    size_t offset = (size_t)((u8 *)slab - region->bytes);
    u64 bit = (u64)1 << offset / SLAB_BYTES;

    assert(offset < REGION_BYTES && !(region->unused & bit));
    if (!region->unused) list_push(regions, &region->link);
    region->unused |= bit;
    if (region->unused != UINT64_MAX) {
        discard_pages(region, offset);
        return;
    }
    list_remove(&region->link);
    mem_free(region->bytes);
    mem_free(region);
}
