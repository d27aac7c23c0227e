/* One replica's segments: appends, reads, checkpoints, drops, rewrites and a full disk. */
#include "storage/segments/testing/batches.h"

static struct segments_rig *rig(void) { return segments_rig_new(1, test_keys()); }
static const struct segment_pool_stats *stats(struct segments_rig *r)
{
    return segment_pool_stats(r->pool);
}

TEST(segments, a_batch_is_readable_before_it_is_written)
{
    struct segments_rig *r = rig();
    struct segment_run run;

    append_batches(r->segments, 0, 3);
    CHECK_OK(segments_read(r->segments, first_of(1), 100, &run));
    CHECK_EQ(run.end, first_of(2) + BATCH_SPAN);
    expect_batches(r, 0, 3, 1);
    CHECK_EQ(files_on_disk(r), 0);
    segments_rig_free(r);
}

TEST(segments, a_restart_has_exactly_the_batches_of_the_last_checkpoint)
{
    struct segments_rig *r = rig();

    append_batches(r->segments, 0, 300); /* more extents than one row holds */
    segments_set_note(r->segments, STR("note"));
    segments_raise_removed_to(r->segments, 9);
    segments_rig_freeze(r);
    append_batches(r->segments, 300, 350);
    CHECK_OK(segments_rig_commit(r));
    segments_set_note(r->segments, STR("later"));
    CHECK_OK(segments_rig_settle(r));
    segments_rig_restart(r, FAKE_KEEP);

    expect_batches(r, 0, 300, 1);
    const struct segment_list *l = segments_list(r->segments);
    CHECK(l->files[0].count > 64);
    CHECK_STR(buf_str(&l->note), "note");
    CHECK_EQ(l->removed_to, 9);
    CHECK_EQ(l->files[0].created_ms, 1000);
    CHECK_EQ(l->files[0].appended_ms, 1299);
    CHECK_EQ(l->files[0].timestamp_max, 48);
    segments_rig_free(r);
}

TEST(segments, no_file_is_appended_to_after_a_restart)
{
    struct segments_rig *r = rig();

    append_batches(r->segments, 0, 5);
    CHECK_OK(segments_rig_checkpoint(r));
    segments_rig_restart(r, FAKE_KEEP);
    CHECK(!segments_active(r->segments));
    append_batches(r->segments, 5, 10);
    CHECK_EQ(segments_list(r->segments)->count, 2);
    expect_batches(r, 0, 10, 1);
    segments_rig_free(r);
}

TEST(segments, an_extent_grows_across_checkpoints)
{
    struct segments_rig *r = rig();

    for (u64 n = 0; n < 4; n++) {
        append_batches(r->segments, n, n + 1);
        CHECK_OK(segments_rig_checkpoint(r));
    }
    append_batches(r->segments, 4, 5);
    CHECK_EQ(segments_list(r->segments)->files[0].count, 1);
    expect_batches(r, 0, 5, 1); /* four from the disk, under the checksum of what is written */
    CHECK_EQ(stats(r)->cache_misses, 1);
    segments_rig_restart(r, FAKE_LOSE);
    expect_batches(r, 0, 4, 1);
    segments_rig_free(r);
}

TEST(segments, a_reader_at_the_tail_needs_no_disk_and_the_cache_stays_bounded)
{
    struct segments_rig *r = rig();

    for (u64 n = 0; n < 600; n += 20) {
        append_batches(r->segments, n, n + 20);
        if (n) CHECK_OK(segments_rig_settle(r));
        expect_batches(r, n, n + 20, 1);
        CHECK(stats(r)->cache_bytes <= r->options.cache_bytes_max);
    }
    CHECK_EQ(stats(r)->cache_misses, 0);
    expect_batches(r, 0, 600, 1);
    CHECK_OK(segments_rig_settle(r));
    CHECK(stats(r)->cache_misses > 0);
    CHECK(stats(r)->cache_bytes <= r->options.cache_bytes_max);
    segments_rig_free(r);
}

TEST(segments, a_replica_without_readers_caches_nothing)
{
    struct segments_rig *r = rig();

    append_batches(r->segments, 0, 50);
    CHECK_OK(segments_rig_settle(r));
    CHECK_EQ(stats(r)->cache_bytes + stats(r)->dirty_bytes, 0);
    segments_rig_free(r);
}

TEST(segments, reads_advance_without_any_cache)
{
    struct segments_rig *r = rig();

    fill_files(r, 2, 50);
    r->options.cache_bytes_max = 0;
    segments_rig_restart(r, FAKE_LOSE);
    expect_batches(r, 0, 100, 1);
    segments_rig_free(r);
}

TEST(segments, a_reader_that_finds_its_slice_starts_the_next)
{
    struct segments_rig *r = rig();
    struct segment_run run;

    fill_files(r, 1, 100);
    CHECK_OK(segments_rig_read(r, 0, 1024, &run));
    CHECK_OK(segments_rig_settle(r));
    CHECK_OK(segments_read(r->segments, run.end, 1024, &run));
    segments_rig_free(r);
}

TEST(segments, a_dropped_file_is_deleted_only_after_a_checkpoint_without_it)
{
    struct segments_rig *r = rig();

    fill_files(r, 3, 10);
    segments_rig_freeze(r);
    segments_drop_before(r->segments, first_of(25));
    CHECK_OK(segments_rig_commit(r));
    CHECK_OK(segments_rig_settle(r));
    CHECK_EQ(files_on_disk(r), 3);

    CHECK(segments_wants_checkpoint(r->segments));
    CHECK_OK(segments_rig_checkpoint(r));
    CHECK_OK(segments_rig_settle(r));
    CHECK_EQ(files_on_disk(r), 1);
    CHECK_EQ(r->stored.count, 3); /* state, file and index */
    CHECK_EQ(stats(r)->disk_bytes, SEGMENT_HEADER_BYTES + segments_bytes(r->segments));
    expect_batches(r, 20, 30, 1);
    segments_rig_free(r);
}

TEST(segments, a_file_that_is_dropped_while_a_checkpoint_lists_it_is_still_written)
{
    struct segments_rig *r = rig();

    append_batches(r->segments, 0, 30);
    CHECK_OK(segments_rig_turn(r)); /* a write is under way, so the sync has to wait */
    append_batches(r->segments, 30, 35);
    segments_rig_freeze(r);
    segments_drop_before(r->segments, UINT64_MAX);
    CHECK_OK(segments_rig_commit(r));
    segments_rig_restart(r, FAKE_LOSE);
    expect_batches(r, 0, 35, 1);
    segments_rig_free(r);
}

TEST(segments, a_pin_delays_deletion_and_erasure)
{
    struct segments_rig *r = rig();

    fill_files(r, 2, 10);
    segment_pool_pin(r->pool, SEGMENTS_RIG_PART);
    segments_drop_before(r->segments, first_of(10));
    CHECK_OK(segments_rig_checkpoint(r));
    segment_pool_erase(r->pool, SEGMENTS_RIG_PART);
    CHECK_OK(segments_rig_settle(r));
    CHECK_EQ(files_on_disk(r), 2);
    segment_pool_unpin(r->pool, SEGMENTS_RIG_PART);
    CHECK_OK(segments_rig_settle(r));
    CHECK_EQ(files_on_disk(r), 0);
    segments_rig_free(r);
}

TEST(segments, a_load_forgets_queued_batches_and_keeps_the_files_it_lists)
{
    struct segments_rig *r = rig();

    fill_files(r, 2, 10);
    segments_drop_before(r->segments, first_of(10));
    append_batches(r->segments, 20, 60);
    CHECK_OK(segments_rig_turn(r));
    CHECK(segments_is_busy(r->segments));
    segments_rig_load(r);
    CHECK_OK(segments_rig_settle(r));

    CHECK_EQ(files_on_disk(r), 2);
    CHECK_EQ(stats(r)->dirty_bytes + stats(r)->open_files, 0);
    append_batches(r->segments, 20, 25);
    expect_batches(r, 0, 25, 1);
    segments_rig_free(r);
}

TEST(segments, a_rewrite_replaces_files_in_readers_eyes_at_once_and_on_disk_by_a_checkpoint)
{
    struct segments_rig *r = rig();
    struct thinning t, other;

    expect_batches(r, 0, 0, 1); /* so that the tail is cached */
    fill_files(r, 3, 20);
    CHECK(begin_thinning(r, &t, 0, 60, 2));
    CHECK(!begin_thinning(r, &other, 0, 60, 2));
    CHECK_OK(segments_rig_settle(r));
    CHECK(t.is_done && t.result == OK);
    expect_batches(r, 0, 60, 2);
    CHECK_EQ(files_on_disk(r), 4);

    CHECK_OK(segments_rig_checkpoint(r));
    CHECK_OK(segments_rig_settle(r));
    CHECK_EQ(files_on_disk(r), 1);
    segments_rig_restart(r, FAKE_LOSE);
    expect_batches(r, 0, 60, 2);
    CHECK_EQ(segments_list(r->segments)->files[0].created_ms, 1000);
    CHECK_EQ(segments_list(r->segments)->files[0].appended_ms, 1059);
    segments_rig_free(r);
}

TEST(segments, a_rewrite_that_keeps_nothing_leaves_no_file)
{
    struct segments_rig *r = rig();
    struct thinning t;

    fill_files(r, 2, 20);
    CHECK(begin_thinning(r, &t, 0, 20, 0));
    CHECK_OK(segments_rig_settle(r));
    CHECK_EQ(segments_list(r->segments)->count, 1);
    expect_batches(r, 20, 40, 1);
    segments_rig_free(r);
}

TEST(segments, a_rewrite_needs_settled_files_and_ends_when_they_are_dropped)
{
    struct segments_rig *r = rig();
    struct thinning t;

    fill_files(r, 2, 20);
    append_batches(r->segments, 40, 45);
    CHECK(!begin_thinning(r, &t, 0, 45, 2));
    CHECK(begin_thinning(r, &t, 0, 40, 2));
    CHECK(segments_rig_run_job(r));
    segments_drop_before(r->segments, first_of(20));
    CHECK_OK(segments_rig_checkpoint(r));
    CHECK_OK(segments_rig_settle(r));
    CHECK(t.is_done && t.result == ERR_STALE);
    CHECK_EQ(files_on_disk(r), 2);
    expect_batches(r, 20, 45, 1);
    segments_rig_free(r);
}

TEST(segments, on_a_full_disk_batches_stay_readable_and_a_drop_frees_space_without_a_checkpoint)
{
    struct segments_rig *r = rig();

    fill_files(r, 3, 40);
    r->disk->space = fake_bytes_used(r->disk) + 100;
    append_batches(r->segments, 120, 150);
    CHECK_EQ(segments_rig_checkpoint(r), ERR_NO_SPACE);
    CHECK(segments_lacks_space(r->segments));
    expect_batches(r, 0, 150, 1);

    segments_drop_before(r->segments, first_of(80));
    segments_free_space(r->segments);
    CHECK_OK(segments_rig_settle(r));
    r->disk->clock += NANOS_SEC;
    CHECK_OK(segments_rig_settle(r));
    CHECK(!segments_lacks_space(r->segments));
    CHECK_OK(segments_rig_checkpoint(r));
    segments_rig_restart(r, FAKE_LOSE);
    expect_batches(r, 80, 150, 1);
    segments_rig_free(r);
}

TEST(segments, a_full_disk_keeps_rewritten_files_until_a_checkpoint)
{
    struct segments_rig *r = rig();
    struct thinning t;

    fill_files(r, 2, 20);
    CHECK(begin_thinning(r, &t, 0, 40, 2));
    CHECK_OK(segments_rig_settle(r));
    segments_free_space(r->segments);
    CHECK_OK(segments_rig_settle(r));
    segments_rig_restart(r, FAKE_KEEP);
    expect_batches(r, 0, 40, 1);
    segments_rig_free(r);
}

TEST(segments, the_checkpoint_after_a_failed_one_has_its_local_state)
{
    struct segments_rig *r = rig();

    segments_raise_removed_to(r->segments, 9);
    r->disk->space = 0;
    append_batches(r->segments, 0, 10);
    CHECK_EQ(segments_rig_checkpoint(r), ERR_NO_SPACE);
    r->disk->space = UINT64_MAX;
    r->disk->clock += NANOS_SEC;
    CHECK_OK(segments_rig_settle(r));
    CHECK_OK(segments_rig_checkpoint(r));
    segments_rig_restart(r, FAKE_LOSE);
    CHECK_EQ(segments_list(r->segments)->removed_to, 9);
    segments_rig_free(r);
}

TEST(segments, a_full_disk_does_not_hold_back_the_entry_that_frees_space)
{
    struct segments_rig *r = rig();

    r->disk->space = 0;
    append_batches(r->segments, 0, 400);
    CHECK(segments_is_full(r->segments));
    CHECK_OK(segments_rig_settle(r));
    CHECK(!segments_is_full(r->segments));

    segments_drop_before(r->segments, UINT64_MAX);
    CHECK_OK(segments_rig_checkpoint(r));
    CHECK(!segments_lacks_space(r->segments));
    CHECK_EQ(stats(r)->dirty_bytes, 0);
    segments_rig_free(r);
}

TEST(segments, a_failed_sync_is_final_even_for_lack_of_space)
{
    struct segments_rig *r = rig();

    append_batches(r->segments, 0, 30);
    CHECK_OK(segments_rig_settle(r));
    r->disk->fail_at = r->disk->steps + 1;
    r->disk->fail_with = ERR_NO_SPACE;
    CHECK_EQ(segments_rig_checkpoint(r), ERR_IO);
    CHECK_EQ(segments_rig_checkpoint(r), ERR_IO);
    CHECK_EQ(segments_turn(r->segments), ERR_IO);
    segments_rig_free(r);
}

TEST_MAIN(RUN(segments, a_batch_is_readable_before_it_is_written),
          RUN(segments, a_restart_has_exactly_the_batches_of_the_last_checkpoint),
          RUN(segments, no_file_is_appended_to_after_a_restart),
          RUN(segments, an_extent_grows_across_checkpoints),
          RUN(segments, a_reader_at_the_tail_needs_no_disk_and_the_cache_stays_bounded),
          RUN(segments, a_replica_without_readers_caches_nothing),
          RUN(segments, reads_advance_without_any_cache),
          RUN(segments, a_reader_that_finds_its_slice_starts_the_next),
          RUN(segments, a_dropped_file_is_deleted_only_after_a_checkpoint_without_it),
          RUN(segments, a_file_that_is_dropped_while_a_checkpoint_lists_it_is_still_written),
          RUN(segments, a_pin_delays_deletion_and_erasure),
          RUN(segments, a_load_forgets_queued_batches_and_keeps_the_files_it_lists),
          RUN(segments,
              a_rewrite_replaces_files_in_readers_eyes_at_once_and_on_disk_by_a_checkpoint),
          RUN(segments, a_rewrite_that_keeps_nothing_leaves_no_file),
          RUN(segments, a_rewrite_needs_settled_files_and_ends_when_they_are_dropped),
          RUN(segments,
              on_a_full_disk_batches_stay_readable_and_a_drop_frees_space_without_a_checkpoint),
          RUN(segments, a_full_disk_keeps_rewritten_files_until_a_checkpoint),
          RUN(segments, the_checkpoint_after_a_failed_one_has_its_local_state),
          RUN(segments, a_full_disk_does_not_hold_back_the_entry_that_frees_space),
          RUN(segments, a_failed_sync_is_final_even_for_lack_of_space))
