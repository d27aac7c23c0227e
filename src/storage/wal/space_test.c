/* A file system that may find no space for anything: for writes to where a file has its blocks, syncs, renames and unlinks too,
 * as those that write everything to new places do, and quotas. The log waits, and nothing it promised is lost. */
#include "base/testing/rounds.h"
#include "storage/wal/testing/wal_test_script.h"

#define TURNS 40
#define SEEDS 12

static struct rig *opened(u64 seed)
{
    struct rig *r = rig_new(seed);

    CHECK_OK(rig_open(r));
    return r;
}

/* Every step from now on, or none. */
static void no_space(struct rig *r, bool on)
{
    r->f->fail_at = on ? r->f->steps + 1 : 0;
    r->f->fail_more = UINT32_MAX;
    r->f->fail_with = ERR_NO_SPACE;
}

static void wait_for_retry(struct rig *r)
{
    r->f->clock += WAL_RETRY_FULL;
    CHECK_OK(rig_settle(r));
}

TEST(space, a_unit_that_found_none_is_written_again_and_is_not_durable_before)
{
    struct rig *r = opened(1);

    no_space(r, true);
    u64 lsn = rig_entry(r, 0, 3000);
    CHECK_OK(rig_settle(r));
    CHECK(wal_durable(r->w) < lsn);
    CHECK(wal_stats(r->w)->full);
    CHECK_EQ(wal_room(r->w), 0);
    CHECK_EQ(wal_space(r->w), 0); /* nothing finds its place, however much there is in the file */
    CHECK_EQ(wal_deadline(r->w), r->f->clock + WAL_RETRY_FULL);
    u64 vote = rig_stage(r, WAL_HARD_STATE, 0, 0, 24);
    wait_for_retry(r);
    CHECK(wal_durable(r->w) < lsn);
    no_space(r, false);
    CHECK_OK(rig_settle(r)); /* not before its time */
    CHECK(wal_durable(r->w) < lsn);
    wait_for_retry(r);
    CHECK(wal_durable(r->w) >= vote);
    CHECK(!wal_stats(r->w)->full);
    CHECK(wal_room(r->w) > 0);
    rig_crash(r, FAKE_LOSE);
    CHECK_OK(rig_open(r));
    CHECK(!rig_verdict(r));
    CHECK_EQ(r->got_count, 2);
    rig_free(r);
}

TEST(space, what_was_written_beside_a_unit_that_found_none_waits_for_it)
{
    struct rig *r = opened(2);

    u64 first = rig_entry(r, 0, 3000);
    rig_flush(r);
    u64 second = rig_entry(r, 0, 3000);
    rig_flush(r);
    CHECK_EQ(r->f->op_count, 2);
    no_space(r, true);
    CHECK_OK(rig_complete(r, 0));
    no_space(r, false);
    CHECK_OK(rig_complete(r, 0));
    CHECK(wal_durable(r->w) < first);
    rig_entry(r, 0, 3000);
    CHECK_OK(rig_settle(r));
    CHECK_EQ(r->f->op_count, 0); /* nor does anything leave meanwhile */
    wait_for_retry(r);
    CHECK(wal_durable(r->w) >= second);
    rig_crash(r, FAKE_LOSE);
    CHECK_OK(rig_open(r));
    CHECK(!rig_verdict(r));
    CHECK_EQ(r->got_count, 3);
    rig_free(r);
}

TEST(space, a_file_that_waits_to_be_used_again_is_given_up_for_it)
{
    struct rig *r = opened(3);

    while (!r->w->segments.spare_count) {
        rig_entry(r, 0, 3000);
        CHECK_OK(rig_settle(r));
        rig_release(r, 0, r->next_index[0] - 1);
    }
    u32 spares = r->w->segments.spare_count;
    u64 bytes = fake_bytes_used(r->f);
    no_space(r, true);
    rig_entry(r, 0, 3000);
    rig_flush(r);
    CHECK_OK(rig_complete(r, 0));
    no_space(r, false);
    CHECK_OK(rig_settle(r));
    CHECK_EQ(r->w->segments.spare_count, spares - 1);
    CHECK_EQ(fake_bytes_used(r->f), bytes - r->config.segment_bytes);
    CHECK(!wal_stats(r->w)->full); /* and the unit has not waited longer */
    rig_free(r);
}

/* It may fail to open, and is opened again; once open it goes on whatever fails, and ends with everything on disk. */
static void run_without_space(u64 seed, u64 k, u64 more)
{
    struct rig *r = rig_new(seed);

    r->f->fail_at = k;
    r->f->fail_more = more;
    r->f->fail_with = ERR_NO_SPACE;
    while (rig_open(r)) CHECK(r->f->steps <= k + more + 1);
    CHECK_OK(script_run(r, TURNS));
    r->f->fail_at = 0;
    for (u32 i = 0; i < 4; i++) wait_for_retry(r);
    CHECK(!wal_stats(r->w)->full);
    CHECK(wal_durable(r->w) >= wal_staged(r->w));
    rig_crash(r, (enum fake_crash_mode)(k % FAKE_CRASH_MODES));
    CHECK_OK(rig_open(r));
    const char *wrong = rig_verdict(r);
    if (wrong) fail_msg("%s (seed %llu, no space at %llu and %llu more)", wrong, (unsigned long long)seed, (unsigned long long)k,
                        (unsigned long long)more);
    rig_free(r);
}

TEST(space, none_at_the_kth_step_and_some_after_it_ends_nothing_and_loses_nothing)
{
    static const u64 more[] = {0, 1, 7, 60};

    for (u64 seed = 1; seed <= test_rounds(SEEDS); seed++)
        for (u64 k = 1; k <= 220; k++)
            for (u32 i = 0; i < ARRAY_LEN(more); i++) run_without_space(seed, k, more[i]);
}

/* The kernel takes for clean what a failed sync was to write, and the process that starts next reads it. */
TEST(space, a_start_after_a_sync_that_failed_does_not_rely_on_the_next_one)
{
    for (u64 seed = 1; seed <= 20; seed++)
        for (u64 k = 1; k <= 12; k++) {
            struct rig *r = opened(seed);
            CHECK_OK(script_run(r, 10));
            rig_kill(r);
            r->f->fail_at = k;
            r->f->fail_with = ERR_IO;
            err e = rig_open(r);
            if (e) CHECK_OK(rig_open(r));
            CHECK(!rig_verdict(r)); /* replayed: the owner acts on it */
            rig_crash(r, FAKE_LOSE);
            CHECK_OK(rig_open(r));
            CHECK(!rig_verdict(r));
            rig_free(r);
        }
}

TEST_MAIN(RUN(space, a_start_after_a_sync_that_failed_does_not_rely_on_the_next_one),
          RUN(space, a_unit_that_found_none_is_written_again_and_is_not_durable_before),
          RUN(space, what_was_written_beside_a_unit_that_found_none_waits_for_it),
          RUN(space, a_file_that_waits_to_be_used_again_is_given_up_for_it),
          RUN(space, none_at_the_kth_step_and_some_after_it_ends_nothing_and_loses_nothing))
