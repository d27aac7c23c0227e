#include "wire/grpc/http2_memory.h"

#include "base/mem.h"
#include "base/slab.h"

#define CLASS_BYTES 64u
#ifdef SLABS_OF_MALLOC
#define SPARE_BYTES_MAX 0 /* so that the sanitizer sees each block */
#else
#define SPARE_BYTES_MAX (16 * KIB)
#endif

struct http2_block {
    size_t bytes; /* which follow; a multiple of CLASS_BYTES */
    struct http2_block *next;
};

/* NULL: blocks of this size are not kept. */
static struct http2_block **spares_of(struct http2_memory *m, size_t bytes)
{
    return bytes / CLASS_BYTES < HTTP2_BLOCK_CLASSES ? &m->spare[bytes / CLASS_BYTES] : NULL;
}

static void *allocate(size_t wanted, void *memory)
{
    struct http2_memory *m = memory;
    size_t bytes = round_up(wanted, CLASS_BYTES);
    struct http2_block **spares = spares_of(m, bytes), *b = spares ? *spares : NULL;

    if (b) {
        *spares = b->next;
        m->spare_bytes -= bytes;
        return b + 1;
    }
    b = mem_alloc(sizeof *b + bytes);
    b->bytes = bytes;
    return b + 1;
}

static void deallocate(void *at, void *memory)
{
    if (!at) return;
    struct http2_memory *m = memory;
    struct http2_block *b = (struct http2_block *)at - 1, **spares = spares_of(m, b->bytes);

    if (!spares || m->spare_bytes + b->bytes > SPARE_BYTES_MAX) {
        mem_free(b);
        return;
    }
    b->next = *spares;
    *spares = b;
    m->spare_bytes += b->bytes;
}

static void *allocate_zeroed(size_t count, size_t bytes, void *memory)
{
    size_t total;

    if (__builtin_mul_overflow(count, bytes, &total)) return NULL;
    return memset(allocate(total, memory), 0, total);
}

static void *reallocate(void *old, size_t bytes, void *memory)
{
    void *at = allocate(bytes, memory);

    if (old) mem_copy(at, old, size_min(((struct http2_block *)old)[-1].bytes, bytes));
    deallocate(old, memory);
    return at;
}

nghttp2_mem http2_memory_functions(struct http2_memory *m)
{
    return (nghttp2_mem){m, allocate, deallocate, allocate_zeroed, reallocate};
}

void http2_memory_done(struct http2_memory *m)
{
    for (u32 i = 0; i < HTTP2_BLOCK_CLASSES; i++)
        for (struct http2_block *b; (b = m->spare[i]); mem_free(b)) m->spare[i] = b->next;
}
