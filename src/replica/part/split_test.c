/* Partitions split, merge and move at random while clients write and nodes crash. */
#include "base/testing/rounds.h"
#include "replica/part/testing/split_sim.h"

static void run_random(bool memory)
{
    const char *only = getenv("SPLIT_SEED"), *more = getenv("SPLIT_SEEDS");
    u64 first = only ? strtoull(only, NULL, 10) : 1, last = only   ? first
                                                            : more ? strtoull(more, NULL, 10)
                                                                   : test_rounds(24);
    u32 splits = 0, merges = 0, cancels = 0, crashes = 0, wrong = 0, erased = 0, moves = 0;
    for (u64 seed = first; seed <= last; seed++) {
        struct sim *s = sim_new(seed, memory, 1u << seed % 3);
        if (only || more) fprintf(stderr, "seed %llu\n", (unsigned long long)seed);
        for (u32 i = 0; i < 60000; i++) {
            step(s);
            if (seed % 3) maybe_crash(s, 4000);
        }
        check_end(s);
        splits += s->splits;
        merges += s->merges;
        cancels += s->cancels;
        crashes += s->crashes;
        erased += s->erased;
        moves += s->moves;
        wrong += s->wrong_places;
        sim_free(s);
    }
    if (only || more)
        fprintf(stderr,
                "splits %u merges %u cancelled %u crashes %u wrong places %u erased %u moves %u\n",
                splits, merges, cancels, crashes, wrong, erased, moves);
    CHECK(splits > 0 && (only || merges > 0));
}

TEST(split, nothing_is_lost_or_done_twice_under_splits_and_merges) { run_random(false); }

/* One node at a time crashes, the next when all replicas are whole again. */
TEST(split, nothing_is_lost_or_done_twice_where_entries_count_in_memory) { run_random(true); }

TEST_MAIN(RUN(split, nothing_is_lost_or_done_twice_under_splits_and_merges),
          RUN(split, nothing_is_lost_or_done_twice_where_entries_count_in_memory))
