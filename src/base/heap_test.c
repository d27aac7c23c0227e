#include "base/heap.h"

#include "base/mem.h"
#include "base/testing/test.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { BLOCK = 64 * 1024, BLOCKS = 1024 };

/* What the kernel was told of the heap; false: this build has none that grows by brk. */
static bool heap_flags(char *flags, size_t size)
{
    FILE *f = fopen("/proc/self/smaps", "r");
    char line[512];
    bool in_heap = false, found = false;

    while (f && !found && fgets(line, sizeof line, f)) {
        if (strstr(line, "[heap]")) in_heap = true;
        if (!in_heap || strncmp(line, "VmFlags:", 8) != 0) continue;
        snprintf(flags, size, "%s", line);
        found = strstr(line, " hg") != NULL; /* a first part may be without */
        in_heap = false;
    }
    if (f) fclose(f);
    return found;
}

TEST(heap, asks_for_huge_pages_when_it_has_grown)
{
    static void *blocks[BLOCKS];
    char flags[512] = "";
    struct heap h;

    heap_begin(&h);
    u8 *before = sbrk(0);
    for (u32 i = 0; i < BLOCKS; i++) blocks[i] = mem_alloc(BLOCK);
    bool grew = (u8 *)sbrk(0) - before >=
                (ptrdiff_t)BLOCK * (BLOCKS - 1); /* not with a sanitizer */
    heap_turn(&h);
    if (grew && access("/sys/kernel/mm/transparent_hugepage/enabled", F_OK) == 0)
        CHECK(heap_flags(flags, sizeof flags));
    for (u32 i = 0; i < BLOCKS; i++) mem_free(blocks[i]);
    heap_turn(&h); /* smaller now */
}

TEST(heap, returns_free_pages_between_live_blocks)
{
    static void *blocks[BLOCKS];
    struct heap h = {0};

    heap_begin(&h);
    for (u32 i = 0; i < BLOCKS; i++) blocks[i] = memset(mem_alloc(BLOCK), 1, BLOCK);
    bool is_glibc = (u8 *)blocks[BLOCKS - 1] < (u8 *)sbrk(0) &&
                    (u8 *)blocks[BLOCKS - 1] > (u8 *)blocks;
    for (u32 i = 0; i < BLOCKS - 1; i++) mem_free(blocks[i]);
    u64 before = heap_resident();
    heap_rest(&h, true);
    if (is_glibc)
        CHECK(heap_resident() + (u64)BLOCK * BLOCKS / 2 < before); /* not with a sanitizer */
    mem_free(blocks[BLOCKS - 1]);
}

TEST_MAIN(RUN(heap, asks_for_huge_pages_when_it_has_grown),
          RUN(heap, returns_free_pages_between_live_blocks))
