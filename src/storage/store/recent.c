/* Pages are used again and again, and the way down the runs costs a dozen waits for memory. So those that were found are
 * noted in a set-associative cache, as processors have: the hash names a set of four, in which the latest one takes the
 * place of the oldest. An entry has 16 more bits of the hash above the row's address, so that no other row is looked at. */
#include "storage/store/store_internal.h"

#include "base/hash.h"

enum { WAYS = 4, RECENT_MIN = 64, LINE_BYTES = 64, PREFETCH_LINES = 16 };

#define ADDRESS_MASK (((u64)1 << 48) - 1)

static struct row *entry_row(u64 entry) { return (struct row *)(uintptr_t)(entry & ADDRESS_MASK); }
static u64 *set_of(const struct keyspace *ks, u64 hash)
{
    return &ks->recent[hash * WAYS & (ks->recent_count - 1)];
}

/* With an odd factor, consecutive pages of a value fill the sets evenly. */
static u64 hash_of(const u8 life[LIFE_BYTES], u64 page)
{
    return hash_mix(get_u64be(life), get_u32be(life + 8)) + page * 0x9e3779b97f4a7c15ULL;
}

static u64 hash_of_row(const struct row *r)
{
    str key = row_key(r);

    return hash_of(key.at + key.len - PAGE_NUMBER_BYTES - LIFE_BYTES, page_number(key));
}

/* A page is searched from its start. Its lines then arrive together with the row's key. */
static void prefetch_page(uintptr_t row)
{
#pragma GCC unroll 16
    for (u32 i = 1; i < PREFETCH_LINES; i++)
        __builtin_prefetch((const void *)(row + i * LINE_BYTES));
}

struct row *recent_find(const struct keyspace *ks, str life, u64 page)
{
    if (!ks->recent) return NULL;
    u64 hash = hash_of(life.at + life.len - LIFE_BYTES, page), *set = set_of(ks, hash);
    for (u32 i = 0; i < WAYS; i++) {
        if ((set[i] ^ hash) >> 48 || !set[i]) continue;
        struct row *r = entry_row(set[i]);
        prefetch_page((uintptr_t)r);
        str key = row_key(r);
        if (key.len == life.len + PAGE_NUMBER_BYTES && page_number(key) == page &&
            key_begins(key, life))
            return r;
    }
    return NULL;
}

size_t recent_memory(const struct keyspace *ks)
{
    return ks->recent ? heap_bytes(ks->recent_count * sizeof *ks->recent) : 0;
}

void recent_forget_all(struct keyspace *ks)
{
    *ks->memory -= recent_memory(ks);
    mem_free(ks->recent);
    ks->recent = NULL;
    ks->recent_count = 0;
}

/* What was noted in a smaller one is found again soon enough. */
static void grow(struct keyspace *ks)
{
    u32 count = RECENT_MIN;

    while (count <= ks->rows && count < BIT(31)) count *= 2;
    recent_forget_all(ks);
    ks->recent = mem_zalloc_array(count, sizeof *ks->recent);
    ks->recent_count = count;
    *ks->memory += recent_memory(ks);
}

void recent_note(struct keyspace *ks, struct row *r)
{
    u64 hash = hash_of_row(r), address = (u64)(uintptr_t)r;

    assert((address & ~ADDRESS_MASK) == 0);
    if (ks->recent_count < ks->rows) grow(ks);
    u64 *set = set_of(ks, hash);
    recent_forget(ks, r);
    memmove(&set[1], &set[0], (WAYS - 1) * sizeof *set);
    set[0] = (hash & ~ADDRESS_MASK) | address;
}

void recent_forget(struct keyspace *ks, const struct row *r)
{
    if (!ks->recent) return;
    u64 *set = set_of(ks, hash_of_row(r));
    for (u32 i = 0; i < WAYS; i++)
        if (entry_row(set[i]) == r) set[i] = 0;
}
