/* Replicas that push at one end and hear of each other now and then. What may lie between two elements is told by the record of who had seen what,
 * which knows nothing of runs. */
#include "base/mem.h"
#include "base/prng.h"
#include "base/testing/test.h"
#include "algorithms/crdt/sequence.h"
#include "base/testing/rounds.h"

#include <stdlib.h>

#define REPLICAS 5
#define PUSHES   60

typedef u64 elements; /* a set: bit by number */

struct world {
    struct prng chance;
    struct sequence_place places[PUSHES];
    elements seen[PUSHES]; /* by who pushed it */
    i32 behind[PUSHES];    /* the one that was last then; -1: none */
    elements has[REPLICAS];
    u32 count;
    u64 counters[REPLICAS];
};

struct one {
    struct sequence_place place;
    u32 number;
};

static int compare_ones(const void *a, const void *b)
{
    const struct one *x = a, *y = b;
    return sequence_compare(&x->place, &y->place);
}

/* The numbers of a set in their order. */
static u32 order(const struct world *w, elements set, u32 out[PUSHES])
{
    struct one ones[PUSHES];
    struct sequence_place places[PUSHES];
    u32 count = 0, places_of[PUSHES];

    for (u32 i = 0; i < w->count; i++)
        if (set >> i & 1) ones[count++] = (struct one){w->places[i], i};
    qsort(ones, count, sizeof *ones, compare_ones);
    for (u32 i = 0; i < count; i++) places[i] = ones[i].place;
    sequence_order(places, count, places_of);
    for (u32 i = 0; i < count; i++) out[i] = ones[places_of[i]].number;
    return count;
}

static void push(struct world *w, u32 at)
{
    u32 there[PUSHES], count = order(w, w->has[at], there), n = w->count;
    u64 rank = 0;
    bool is_known = count > 0;

    for (u32 i = 0; i < count; i++) rank = u64_max(rank, w->places[there[i]].rank);
    /* All have it, and this one has all that they have. */
    for (u32 r = 0; r < REPLICAS && count; r++)
        is_known &= w->has[r] >> there[count - 1] & 1 && !(w->has[r] & ~w->has[at]);
    w->counters[at] += prng_between(&w->chance, 1, 3);
    w->places[n] = sequence_push(count ? &w->places[there[count - 1]] : NULL, is_known, rank,
                                 (struct dot){at + 1, w->counters[at]});
    w->seen[n] = w->has[at];
    w->behind[n] = count ? (i32)there[count - 1] : -1;
    w->has[at] |= (elements)1 << w->count++;
    u32 now = order(w, w->has[at], there);
    CHECK_EQ(there[now - 1], n);
}

/* Whoever pushed what lies between an element and the one that was put behind it had seen the first one. */
static void check_between(const struct world *w, u64 seed)
{
    u32 all[PUSHES], at[PUSHES], count = order(w, UINT64_MAX, all);

    CHECK_EQ(count, w->count);
    for (u32 i = 0; i < count; i++) at[all[i]] = i;
    for (u32 n = 0; n < count; n++) {
        if (w->behind[n] < 0) continue;
        u32 before = (u32)w->behind[n];
        CHECK(at[before] < at[n]);
        for (u32 i = at[before] + 1; i < at[n]; i++)
            if (!(w->seen[all[i]] >> before & 1))
                fail_msg("seed %lu: %u came between %u and %u", seed, all[i], before, n);
    }
}

TEST(sequence, has_nothing_between_two_of_one_side)
{
    for (u64 seed = 1; seed <= test_rounds(3000); seed++) {
        struct world w = {0};
        prng_init(&w.chance, seed, 3);
        while (w.count < PUSHES) {
            u32 at = (u32)prng_below(&w.chance, REPLICAS),
                other = (u32)prng_below(&w.chance, REPLICAS);
            if (prng_chance(&w.chance, 500000))
                push(&w, at);
            else if (prng_chance(&w.chance, 50000))
                for (u32 r = 0; r < REPLICAS; r++) w.has[r] = ((elements)1 << w.count) - 1;
            else
                w.has[other] |= w.has[at];
        }
        check_between(&w, seed);
    }
}

TEST(sequence, of_two_sides_is_one_after_the_other)
{
    for (u64 seed = 1; seed <= 500; seed++) {
        struct world w = {0};
        u32 all[PUSHES], changes = 0;
        prng_init(&w.chance, seed, 4);
        for (u32 i = 0; i < 5; i++) { /* before the cut all hear all */
            push(&w, (u32)prng_below(&w.chance, REPLICAS));
            for (u32 r = 0; r < REPLICAS; r++) w.has[r] = ((elements)1 << w.count) - 1;
        }
        while (w.count < PUSHES) {
            u32 at = (u32)prng_below(&w.chance, REPLICAS);
            push(&w, at);
            for (u32 r = 0; r < REPLICAS; r++)
                if ((r < 2) == (at < 2)) w.has[r] |= w.has[at];
        }
        u32 count = order(&w, UINT64_MAX, all);
        for (u32 i = 6; i < count; i++)
            changes += (w.places[all[i]].run.actor <= 2) != (w.places[all[i - 1]].run.actor <= 2);
        CHECK(changes <= 1);
    }
}

/* 100,000 elements of two who take turns: one run each. */
TEST(sequence, is_found_without_recursion)
{
    u32 count = 100000, *out = mem_zalloc_array(count, sizeof *out);
    struct sequence_place *all = mem_zalloc_array(count, sizeof *all), *last = NULL, place = {0};

    for (u32 i = 0; i < count; i++) {
        place = sequence_push(last, false, i, (struct dot){i % 2 + 1, i / 2 + 1});
        last = &all[i % 2 * (count / 2) + i / 2]; /* by actor */
        *last = place;
    }
    sequence_order(all, count, out);
    for (u32 i = 0; i < count; i++) CHECK_EQ(out[i], i % 2 * (count / 2) + i / 2);
    mem_free(out);
    mem_free(all);
}

TEST_MAIN(RUN(sequence, has_nothing_between_two_of_one_side),
          RUN(sequence, of_two_sides_is_one_after_the_other),
          RUN(sequence, is_found_without_recursion))
