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
    bool wants_huge_page;
};

/* Only advice: small pages work, too. */
static void want_huge_page(struct slab_region *region, bool wants)
{
    if (wants != region->wants_huge_page)
        (void)madvise(region->bytes, REGION_BYTES, wants ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
    region->wants_huge_page = wants;
}

static struct slab_region *region_new(void)
{
    struct slab_region *region = mem_zalloc(sizeof *region);

    list_init(&region->link);
    region->bytes = mem_alloc_aligned(REGION_BYTES, REGION_END);
    region->unused = UINT64_MAX;
    want_huge_page(region, true);
    return region;
}

void *slab_region_take(struct list *regions, struct slab_region **region)
{
    if (list_is_empty(regions)) list_push(regions, &region_new()->link);
    struct slab_region *first = CONTAINER_OF(regions->next, struct slab_region, link);
    size_t index = (size_t)__builtin_ctzll(first->unused);

    first->unused &= first->unused - 1;
    if (!first->unused) {
        list_remove(&first->link);
        want_huge_page(first, true);
    }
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
        want_huge_page(region, false); /* or khugepaged would fill the gap again */
        discard_pages(region, offset);
        return;
    }
    want_huge_page(region, true); /* like the rest of the heap */
    list_remove(&region->link);
    mem_free(region->bytes);
    mem_free(region);
}
