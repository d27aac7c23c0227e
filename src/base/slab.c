#include "base/slab.h"

#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/slab_region.h"

#include <pthread.h>

enum { STEP = 8, SIZES = SLAB_OBJECT_MAX / STEP + 1 };
enum { SLABS_BEFORE_REGIONS = 128 }; /* a small store gets no huge page */
enum {
    SPARE_MIN = 32,
    SPARE_PART = 8
}; /* empty slabs that are kept: so many, or an eighth of the others */

struct slab {
    struct list link;           /* of its size while it has room, or spare */
    struct slab_region *region; /* NULL: the slab is a block of malloc */
    void *freed;                /* objects that came back, each with a pointer to the next one */
    u32 fresh;                  /* where those begin that nobody has had yet */
    u16 used;                   /* objects */
    u16 bytes;                  /* of an object */
};

struct slabs {
    u32 refs;
    bool is_shared;        /* by threads: */
    pthread_mutex_t mutex; /* held for some nanoseconds */
    size_t used;           /* bytes */
    size_t count, spare_count;
    struct list spare;
    struct list regions;          /* with unused slabs */
    struct list with_room[SIZES]; /* sparse ones last, so that they run empty */
};

struct slabs *slabs_new(void)
{
    struct slabs *s = mem_zalloc(sizeof *s);

    s->refs = 1;
    list_init(&s->spare);
    list_init(&s->regions);
    for (u32 i = 0; i < SIZES; i++) list_init(&s->with_room[i]);
    return s;
}

struct slabs *slabs_ref(struct slabs *s)
{
    s->refs++;
    return s;
}

static void slab_release(struct slabs *s, struct slab *slab)
{
    if (slab->region)
        slab_region_give(&s->regions, slab->region, slab);
    else
        mem_free(slab);
}

void slabs_unref(struct slabs *s)
{
    if (!s || --s->refs) return;
    if (s->is_shared) pthread_mutex_destroy(&s->mutex);
    LIST_EACH_SAFE(l, &s->spare) slab_release(s, CONTAINER_OF(l, struct slab, link));
    assert(list_is_empty(&s->regions));
    for (u32 i = 0; i < SIZES; i++) assert(list_is_empty(&s->with_room[i]));
    mem_free(s);
}

void slabs_share(struct slabs *s)
{
    if (s->is_shared) return;
    if (pthread_mutex_init(&s->mutex, NULL)) panic("no lock for the allocator");
    s->is_shared = true;
}

static void enter(struct slabs *s)
{
    if (UNLIKELY(s->is_shared)) pthread_mutex_lock(&s->mutex);
}
static void leave(struct slabs *s)
{
    if (UNLIKELY(s->is_shared)) pthread_mutex_unlock(&s->mutex);
}

size_t slabs_used(struct slabs *s)
{
    enter(s);
    size_t used = s->used;
    leave(s);
    return used;
}

size_t slabs_unused(struct slabs *s)
{
    enter(s);
    size_t unused = s->count * SLAB_BYTES - s->used;
    leave(s);
    return unused;
}

static size_t by_malloc(size_t bytes)
{
    size_t heap = slab_bytes(bytes);

    if (bytes <= SLAB_OBJECT_MAX) return heap;
    return heap - (bytes < 128 * KIB ? 8 : 16);
}

static struct slab *slab_open(struct slabs *s, size_t bytes)
{
    struct list *first = list_first(&s->spare);
    struct slab_region *region = NULL;
    struct slab *slab;

    if (first) {
        list_remove(first);
        s->spare_count--;
        slab = CONTAINER_OF(first, struct slab, link);
        region = slab->region;
    } else if (s->count >= SLABS_BEFORE_REGIONS) {
        slab = slab_region_take(&s->regions, &region);
    } else {
        slab = mem_alloc_aligned(SLAB_BYTES, SLAB_END);
    }
    s->count++;
    *slab = (struct slab){.region = region, .fresh = sizeof *slab, .bytes = (u16)bytes};
    list_init(&slab->link);
    list_push(&s->with_room[bytes / STEP], &slab->link);
    return slab;
}

static void slab_close(struct slabs *s, struct slab *slab)
{
    list_remove(&slab->link);
    s->count--;
    if (s->spare_count < SPARE_MIN + s->count / SPARE_PART) {
        s->spare_count++;
        list_push(&s->spare, &slab->link);
    } else {
        slab_release(s, slab);
    }
}

static struct slab *slab_of(const void *object)
{
    return (struct slab *)((uintptr_t)object & ~(uintptr_t)(SLAB_BYTES - 1));
}
static bool is_sparse(const struct slab *slab, u32 used)
{
    return used * slab->bytes < SLAB_BYTES * 3 / 4;
}
static bool slab_is_full(const struct slab *slab)
{
    return !slab->freed && slab->fresh + slab->bytes > SLAB_END;
}

void *slab_alloc(struct slabs *s, size_t bytes)
{
#ifdef SLABS_OF_MALLOC
    (void)slab_open, (void)slab_close, (void)slab_of, (void)is_sparse, (void)slab_is_full, (void)s;
    return mem_alloc(by_malloc(bytes));
#else
    if (UNLIKELY(bytes > SLAB_OBJECT_MAX)) return mem_alloc(by_malloc(bytes));
    bytes = slab_bytes(bytes);
    enter(s);
    struct list *first = list_first(&s->with_room[bytes / STEP]);
    struct slab *slab = LIKELY(first) ? CONTAINER_OF(first, struct slab, link)
                                      : slab_open(s, bytes);
    void *object = slab->freed;
    if (object) {
        memcpy(&slab->freed, object, sizeof slab->freed);
    } else {
        object = (u8 *)slab + slab->fresh;
        slab->fresh += slab->bytes;
    }
    slab->used++;
    s->used += slab->bytes;
    if (UNLIKELY(slab_is_full(slab))) list_remove(&slab->link);
    leave(s);
    return object;
#endif
}

void slab_free(struct slabs *s, void *object, size_t bytes)
{
#ifdef SLABS_OF_MALLOC
    (void)s, (void)bytes;
    mem_free(object);
#else
    if (UNLIKELY(bytes > SLAB_OBJECT_MAX)) {
        mem_free(object);
        return;
    }
    struct slab *slab = slab_of(object);
    struct list *with_room = &s->with_room[slab->bytes / STEP];
    enter(s);
    assert(slab->bytes == slab_bytes(bytes));
    if (UNLIKELY(slab_is_full(slab))) list_insert_before(with_room->next, &slab->link);
    memcpy(object, &slab->freed, sizeof slab->freed);
    slab->freed = object;
    s->used -= slab->bytes;
    if (UNLIKELY(!--slab->used)) {
        slab_close(s, slab);
    } else if (UNLIKELY(is_sparse(slab, slab->used) && !is_sparse(slab, slab->used + 1u))) {
        list_remove(&slab->link);
        list_push(with_room, &slab->link);
    }
    leave(s);
#endif
}

bool slab_is_sparse(struct slabs *s, const void *object, size_t bytes)
{
#ifdef SLABS_OF_MALLOC
    (void)s, (void)object, (void)bytes;
    return false;
#else
    if (bytes > SLAB_OBJECT_MAX) return false;
    struct slab *slab = slab_of(object);
    enter(s);
    bool sparse = is_sparse(slab, slab->used) && !slab_is_full(slab) &&
                  list_first(&s->with_room[slab->bytes / STEP]) != &slab->link;
    leave(s);
    return sparse;
#endif
}
