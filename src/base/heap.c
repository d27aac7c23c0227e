#include "base/heap.h"

#include "base/bytes.h"

#include <fcntl.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#define HUGE_PAGE  (2 * MIB)
#define SMALL_HEAP (32 * MIB) /* a node at rest keeps small pages, of which it touches few */
#define GROWTH                                                                                     \
    (16 * MIB) /* at a time, so that nearly all of it is asked for before it is touched */
#define BYTES_PER_ARENA (256 * MIB)
#define ARENAS_MAX      128

#ifdef __GLIBC__
void heap_begin(struct heap *h)
{
    *h = (struct heap){.begin = sbrk(0), .end = sbrk(0)};
    mallopt(M_MMAP_THRESHOLD, (int)HEAP_OWN_MAPPING);
    mallopt(M_TRIM_THRESHOLD, (int)(2 * HEAP_OWN_MAPPING));
    mallopt(M_TOP_PAD, (int)GROWTH);
}

void heap_limit_arenas(u64 memory_bytes)
{
    mallopt(M_ARENA_MAX, (int)u64_min(u64_max(memory_bytes / BYTES_PER_ARENA, 1), ARENAS_MAX));
}

void heap_keep_tight(struct heap *h)
{
    h->is_tight = true;
    mallopt(M_MMAP_THRESHOLD, (int)(3 * HUGE_PAGE)); /* above an aligned region of slabs */
    mallopt(M_TRIM_THRESHOLD, (int)(4 * HUGE_PAGE));
    mallopt(M_TOP_PAD, (int)HUGE_PAGE);
}

/* All of it, whenever its end has moved: the kernel knows what it was told before, but for what went back and came again. */
void heap_turn(struct heap *h)
{
    u8 *now = sbrk(0);

    if (LIKELY(now == h->end)) return;
    h->end = now;
    if (now < h->begin + SMALL_HEAP || h->is_tight) return;
    u8 *from = h->begin + (round_up((uintptr_t)h->begin, HUGE_PAGE) - (uintptr_t)h->begin);
    madvise(from, (size_t)(now - from),
            MADV_HUGEPAGE); /* a kernel that has none goes on with small ones */
}

void heap_rest(struct heap *h, bool has_worked)
{
    u64 resident = heap_resident();

    if (resident < SMALL_HEAP || (!has_worked && resident < h->kept + GROWTH)) return;
    malloc_trim(0);
    h->kept = heap_resident();
}

static void count_allocated(struct heap_use *out)
{
    struct mallinfo2 m = mallinfo2();

    out->allocated = m.uordblks + m.hblkhd;
    out->free = m.fordblks;
}
#else
void heap_begin(struct heap *h) { *h = (struct heap){0}; }
void heap_limit_arenas(u64 memory_bytes) { (void)memory_bytes; }
void heap_keep_tight(struct heap *h) { (void)h; }
void heap_turn(struct heap *h) { (void)h; }
void heap_rest(struct heap *h, bool has_worked) { (void)h, (void)has_worked; }
static void count_allocated(struct heap_use *out) { (void)out; }
#endif

/* The second number of statm: resident pages. */
static u64 resident_pages(void)
{
    char text[128] = "";
    int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);

    if (fd < 0) return 0;
    ssize_t got = read(fd, text, sizeof text - 1);
    close(fd);
    const char *second = got > 0 ? strchr(text, ' ') : NULL;
    return second ? strtoull(second, NULL, 10) : 0;
}

u64 heap_resident(void) { return resident_pages() * (u64)sysconf(_SC_PAGESIZE); }

void heap_look(struct heap_use *out)
{
    u64 page = (u64)sysconf(_SC_PAGESIZE);
    struct rusage used = {0};

    *out = (struct heap_use){.machine = (u64)sysconf(_SC_PHYS_PAGES) * page};
    out->resident = heap_resident();
    getrusage(RUSAGE_SELF, &used);
    out->resident_max = u64_max((u64)used.ru_maxrss * KIB, out->resident);
    count_allocated(out);
    /* What the heap has grown by and nobody has touched is no memory. */
    out->free = u64_min(out->free, out->resident - u64_min(out->allocated, out->resident));
}
