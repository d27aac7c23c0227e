/* See salvage.h. */
#include "replica/machine/salvage.h"

#include "base/bytes.h"

#define BOUND_MAX 0xffffffU

/* The upper 24 of a position's 62 bits. */
static u64 bound_of(u64 position) { return u64_min(position >> 38, BOUND_MAX); }
static u64 first_of(u64 lacks) { return lacks >> 40; }
static u64 last_of(u64 lacks) { return lacks >> 16 & BOUND_MAX; }

u64 salvage_widen(u64 lacks, u64 first, u64 last)
{
    first = bound_of(first);
    last = bound_of(last);
    if (salvage_has_range(lacks)) {
        first = u64_min(first, first_of(lacks));
        last = u64_max(last, last_of(lacks));
    }
    u64 losses = u64_max((lacks + 4) & 0xfffc, 4); /* the word must not be 0 */
    return first << 40 | last << 16 | losses |
           (salvage_awaits_replay(lacks) ? 0 : SALVAGE_REPLAYED);
}

bool salvage_may_lack(u64 lacks, str row)
{
    if (!salvage_has_range(lacks) || row.len < 8) return lacks != 0;
    u64 bound = bound_of(get_u64be(row.at));
    return first_of(lacks) <= bound && bound <= last_of(lacks);
}

bool salvage_is_accepted(const struct entry *e)
{
    return e->op == ENTRY_TICK && str_equal(e->body, SALVAGE_ACCEPTED);
}
