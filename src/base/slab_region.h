/* Memory for slab.c, in regions of one huge page. Slabs that lay between other blocks of the heap
 * would lose their huge pages whenever the free blocks around them were returned to the system.
 *
 * `regions` lists the regions that have unused slabs. */
#pragma once

#include "base/list.h"

enum {
    SLAB_BYTES = 32 * 1024,
    SLAB_END = SLAB_BYTES - 8, /* glibc's header of the next block: so blocks lie side by side */
};

struct slab_region;

/* SLAB_END bytes, aligned to SLAB_BYTES. */
void *slab_region_take(struct list *regions, struct slab_region **region);
/* The slab's pages go back to the system, or its region to malloc if no other slab is in use. */
void slab_region_give(struct list *regions, struct slab_region *region, void *slab);
