/* More than the members can do: processors, disks or the network are slow for all of them, and everybody waits for long. An honest primary keeps its place then,
 * and one that delays on purpose loses it. PBFT_SEEDS=a-b runs others, PBFT_LOUD=1 says how they went. */
#include "algorithms/pbft/testing/cluster_run.h"
#include "base/testing/rounds.h"

#include "base/testing/test.h"

static struct world *overloaded(u64 seed, enum lie primary)
{
    struct world *w = world_new(seed, 0);

    for (u32 i = 0; i < w->hosts; i++) w->all[i].lie = LIE_NOTHING;
    w->all[0].lie = primary;
    w->hosts = w->places;
    w->calm = w->only_writes = true;
    w->writer_count = 1 + pick(w, WORLD_WRITERS);
    w->ask_again = 20 * NANOS_SEC;
    w->window = 256; /* as ledgers have it */
    w->mark_batches = 128;
    w->ahead = 32;
    w->view_batches = 65536;
    w->faults = (struct faults){0};
    w->faults.delay_max = (1 + pick(w, pick(w, 4) ? 5 : 300)) * NANOS_MS;
    w->faults.delay_min = w->faults.delay_max / 2;
    w->faults.disk_max = (1 + pick(w, pick(w, 2) ? 20 : 400)) * NANOS_MS;
    w->faults.disk_min = w->faults.disk_max / 4;
    w->faults.work_max = 1 + prng_below(&w->prng, pick(w, 3) ? 10 * NANOS_MS : 100 * MICROS);
    world_begin(w);
    return w;
}

static void tell(const struct world *w)
{
    if (!getenv("PBFT_LOUD")) return;
    fprintf(stderr,
            "seed %lu: %u writers, work %lu us, disk %lu ms, network %lu ms: %lu answers, view "
            "%lu, reasons",
            w->seed, w->writer_count, w->faults.work_max / MICROS, w->faults.disk_max / NANOS_MS,
            w->faults.delay_max / NANOS_MS, w->answers, w->views);
    for (u32 i = 1; i < PBFT_REASONS; i++) fprintf(stderr, " %lu", w->reasons[i]);
    fprintf(stderr, "\n");
}

static void each_seed(void (*run)(u64 seed))
{
    const char *text = getenv("PBFT_SEEDS");
    u64 from = 1, to = test_rounds(15);

    if (text && sscanf(text, "%lu-%lu", &from, &to) != 2) abort();
    for (; from <= to; from++) run(from);
}

static void run_with_honest_primary(u64 seed)
{
    struct world *w = overloaded(seed, LIE_NOTHING);

    run_until(w, 10 * NANOS_SEC);
    tell(w);
    if (w->views) violate(w, "a view was left, though its primary is honest");
    if (!w->answers) violate(w, "nobody was answered");
    world_free(w);
}

static void run_with_one_that_delays(u64 seed)
{
    struct world *w = overloaded(seed, LIE_SLOW);

    w->late = 20 * NANOS_SEC;
    run_until(w, 20 * NANOS_SEC);
    tell(w);
    if (!w->views) violate(w, "a primary keeps its place that delays on purpose");
    if (!w->answers) violate(w, "nobody was answered");
    world_free(w);
}

TEST(overload, leaves_an_honest_primary_its_place) { each_seed(run_with_honest_primary); }
TEST(overload, takes_it_from_one_that_delays) { each_seed(run_with_one_that_delays); }

TEST_MAIN(RUN(overload, leaves_an_honest_primary_its_place),
          RUN(overload, takes_it_from_one_that_delays))
