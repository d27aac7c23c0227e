/* The heap in huge pages. A busy node touches rows, entries and buffers all over it, and with pages of 4 KiB much of its
 * time goes into finding where they lie.
 *
 *   heap_begin(&h);   before the first thread
 *   heap_turn(&h);    now and then: what the heap has grown by since is asked for in huge pages
 *   heap_rest(&h);    when idle: free pages go back to the system */
#pragma once

#include "base/types.h"

#define HEAP_OWN_MAPPING (32 * MIB) /* a block of this size is mapped on its own */

struct heap {
    u8 *begin, *end;
    u64 kept; /* resident bytes after the latest heap_rest */
    bool is_tight;
};

void heap_begin(struct heap *h);
/* Before the first thread. Memory that is free in one of malloc's arenas is of no use to the others,
 * so a process with a small budget gets few of them. */
void heap_limit_arenas(u64 memory_bytes);
/* Trades speed for less waste: small pages, and large blocks return to the system when freed. */
void heap_keep_tight(struct heap *h);
void heap_turn(struct heap *h);
/* Takes about 10 ms for each 100 MB that it returns. `has_worked`: memory may have been freed since the last call. */
void heap_rest(struct heap *h, bool has_worked);
u64 heap_resident(void); /* bytes; 0: unknown */

struct heap_use { /* bytes of the whole process; 0: nobody knows */
    u64 allocated;
    u64 free; /* in the allocator's hands, without a use */
    u64 resident, resident_max;
    u64 machine;
};
void heap_look(struct heap_use *out);
