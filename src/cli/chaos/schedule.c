#include "cli/chaos/schedule.h"

#include "base/prng.h"

/* The amounts lie on both sides of the default election timeout and of the default max-offset. */
enum {
    REST_MS_MIN = 500,
    REST_MS_MAX = 1500,
    LATE_MS_MIN = 20,
    LATE_MS_MAX = 500,
    SKEW_MS_MIN = 200,
    SKEW_MS_MAX = 20000,
};

static void shuffle(struct prng *p, u8 *items, u32 count)
{
    for (u32 i = count; i > 1; i--) {
        u64 other = prng_below(p, i);
        u8 last = items[i - 1];
        items[i - 1] = items[other];
        items[other] = last;
    }
}

u32 chaos_round_length(const struct chaos_options *o) { return (u32)__builtin_popcount(o->kinds); }

static enum chaos_kind kind_at(const struct chaos_options *o, u32 index)
{
    u8 kinds[CHAOS_KINDS];
    u32 count = 0;
    struct prng p;

    for (u32 kind = 0; kind < CHAOS_KINDS; kind++)
        if (o->kinds & BIT(kind)) kinds[count++] = (u8)kind;
    assert(count > 0);
    prng_init(&p, o->seed, 2 * (u64)(index / count));
    shuffle(&p, kinds, count);
    return kinds[index % count];
}

static i64 draw_amount(struct prng *p, enum chaos_kind kind)
{
    if (kind == CHAOS_DELAY || kind == CHAOS_SLOW_DISK)
        return (i64)prng_between(p, LATE_MS_MIN, LATE_MS_MAX);
    if (kind != CHAOS_CLOCK) return 0;
    i64 skew = (i64)prng_between(p, SKEW_MS_MIN, SKEW_MS_MAX);
    return prng_below(p, 2) ? skew : -skew;
}

void chaos_schedule_step(const struct chaos_options *o, u32 node_count, u32 index,
                         struct chaos_step *out)
{
    struct prng p;

    assert(node_count > 0 && node_count <= ARRAY_LEN(out->order));
    prng_init(&p, o->seed, 2 * (u64)index + 1);
    *out = (struct chaos_step){.kind = kind_at(o, index)};
    out->rest_ms = (u32)prng_between(&p, REST_MS_MIN, REST_MS_MAX);
    out->duration_ms = (u32)prng_between(&p, o->fault_seconds * 500, o->fault_seconds * 1000);
    out->amount_ms = draw_amount(&p, out->kind);
    out->target_count = (u32)(o->allows_majority
                                  ? prng_between(&p, node_count / 2 + 1, node_count)
                                  : prng_between(&p, 1, u64_max(1, (node_count - 1) / 2)));
    for (u32 i = 0; i < node_count; i++) out->order[i] = (u8)i;
    shuffle(&p, out->order, node_count);
}
