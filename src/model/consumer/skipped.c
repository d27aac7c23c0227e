/* See skipped.h. */
#include "model/consumer/skipped.h"

#include "base/hash.h"
#include "base/search.h"

#define IN_SPARE (UINT64_C(1) << 63)

static u64 id_of(bool is_in_spare, u64 hash)
{
    return is_in_spare ? hash | IN_SPARE : hash & ~IN_SPARE;
}

u64 skipped_row_id(bool is_in_spare, str key, str member)
{
    u8 hashes[2 * sizeof(u64)];

    put_u64(hashes, hash64(key.at, key.len));
    put_u64(hashes + sizeof(u64), hash64(member.at, member.len));
    return id_of(is_in_spare, hash64(hashes, sizeof hashes));
}

u64 skipped_key_id(bool is_in_spare, str key)
{
    return id_of(is_in_spare, hash64(key.at, key.len));
}

static u32 count_below(const struct skipped *s, u64 id)
{
    u32 at;

    LOWER_BOUND(at, s->count, s->ids[at] < id);
    return at;
}

bool skipped_has(const struct skipped *s, u64 id)
{
    u32 at = count_below(s, id);

    return at < s->count && s->ids[at] == id;
}

void skipped_add(struct skipped *s, u64 id)
{
    if (skipped_has(s, id)) return;
    u32 at = count_below(s, id);
    s->ids = mem_grow(s->ids, s->count, &s->cap, sizeof *s->ids);
    memmove(s->ids + at + 1, s->ids + at, (s->count++ - at) * sizeof *s->ids);
    s->ids[at] = id;
}

bool skipped_remove(struct skipped *s, u64 id)
{
    if (!skipped_has(s, id)) return false;
    u32 at = count_below(s, id);
    memmove(s->ids + at, s->ids + at + 1, (--s->count - at) * sizeof *s->ids);
    return true;
}

void skipped_clear_spare(struct skipped *s) { s->count = count_below(s, IN_SPARE); }

void skipped_swap_in_spare(struct skipped *s)
{
    u32 first = count_below(s, IN_SPARE);

    s->count -= first;
    for (u32 i = 0; i < s->count; i++) s->ids[i] = s->ids[first + i] & ~IN_SPARE;
}
