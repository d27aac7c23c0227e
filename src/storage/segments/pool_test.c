/* What replicas share: limits, the directory, damage and scrubbing, and keys. */
#include "storage/segments/testing/batches.h"

static const struct segment_pool_stats *stats(struct segments_rig *r)
{
    return segment_pool_stats(r->pool);
}

static u32 open_handles(struct segments_rig *r)
{
    u32 count = 0;

    LIST_EACH(l, &r->disk->handles) { count++; }
    return count;
}

static void add_file(struct segments_rig *r, const char *path)
{
    struct env *env = &r->disk->env;
    struct file *f;

    CHECK_OK(env->ops->file_open(env, path, FILE_CREATE, &f));
    env->ops->file_close(env, f);
    CHECK_OK(env->ops->dir_sync(env, SEGMENTS_DIR));
}

TEST(pool, many_busy_replicas_stay_within_the_limits_of_memory_and_descriptors)
{
    enum { REPLICAS = 100 };
    struct segments_rig *r = segments_rig_new(1, NULL);
    struct segments *all[REPLICAS];
    u64 next[REPLICAS] = {0};

    for (u32 i = 0; i < REPLICAS; i++) all[i] = segments_new(r->pool, 100 + i, 1);
    for (u32 round = 0; round < 6000; round++) {
        u32 i = round % REPLICAS;
        if (!segments_is_full(all[i])) {
            append_batches(all[i], next[i], next[i] + 1);
            next[i]++;
        }
        CHECK_OK(segments_turn(all[i]));
        CHECK_OK(segments_rig_turn(r));
        if (round % 20 == 0) segments_rig_run_job(r); /* a disk that is too slow */
        CHECK(stats(r)->dirty_bytes <= r->options.dirty_bytes_max + 4 * BATCH_BYTES_MAX);
        CHECK(open_handles(r) <= r->options.open_files_max);
    }
    CHECK(stats(r)->written_bytes > r->options.dirty_bytes_max);
    CHECK_OK(segments_rig_settle(r));
    for (u32 i = 0; i < REPLICAS; i++) segments_free(all[i]);
    CHECK_EQ(stats(r)->dirty_bytes + stats(r)->open_files + stats(r)->index_bytes, 0);
    segments_rig_free(r);
}

TEST(pool, a_start_deletes_orphans_but_not_staged_or_foreign_files)
{
    struct segments_rig *r = segments_rig_new(1, NULL);

    fill_files(r, 1, 5);
    const char *const paths[] = {"segments/7-50.seg", "segments/7-51.in", "segments/8-52.seg",
                                 "segments/8-53.in", "segments/notes.txt"};
    for (u32 i = 0; i < ARRAY_LEN(paths); i++) add_file(r, paths[i]);
    segments_rig_restart(r, FAKE_LOSE);
    CHECK_OK(segments_rig_settle(r));
    CHECK(fake_file_at(r->disk, paths[0])); /* the store may yet turn out to be another */
    CHECK(!fake_file_at(r->disk, paths[2]) && !fake_file_at(r->disk, paths[3]));
    CHECK(segment_pool_has_staged(r->pool, 7) && !segment_pool_has_staged(r->pool, 8));
    CHECK_EQ(segment_pool_new_number(r->pool), 54);

    CHECK_OK(segments_rig_checkpoint(r));
    CHECK_OK(segments_rig_settle(r));
    CHECK(!fake_file_at(r->disk, paths[0]));
    CHECK_EQ(files_on_disk(r), 3);
    segments_rig_free(r);
}

TEST(pool, an_erasure_spares_other_partitions_and_a_later_replica)
{
    struct segments_rig *r = segments_rig_new(1, NULL);

    fill_files(r, 2, 5);
    add_file(r, "segments/7-2.in");
    add_file(r, "segments/77-1.seg");
    segment_pool_erase(r->pool, SEGMENTS_RIG_PART);
    add_file(r, "segments/7-3.seg");
    r->disk->space = 0;
    CHECK_OK(segments_rig_settle(r));
    CHECK_EQ(files_on_disk(r), 2);
    CHECK(fake_file_at(r->disk, "segments/77-1.seg") && fake_file_at(r->disk, "segments/7-3.seg"));
    segments_rig_free(r);
}

/* ---- damage ---- */

static void flip_bit(struct segments_rig *r, u32 place, u32 extent)
{
    u32 position = segments_list(r->segments)->files[place].extents[extent].position;
    disk_file(r, place)->now[position + 3] ^= 1;
}

TEST(pool, a_bad_extent_marks_its_file_and_its_neighbours_stay_readable)
{
    struct segments_rig *r = segments_rig_new(1, NULL);
    struct segment_run run;

    fill_files(r, 1, 50);
    flip_bit(r, 0, 2);
    const struct segment_extent *x = segments_list(r->segments)->files[0].extents;
    CHECK_OK(segments_rig_read(r, 0, MIB, &run));
    CHECK_EQ(run.end, segment_extent_end(&x[1]));
    CHECK_EQ(segments_rig_read(r, run.end, MIB, &run), ERR_CORRUPT);
    CHECK(segments_first_damaged(r->segments));
    expect_batches(r, x[3].first / 4, 50, 1);
    segments_rig_free(r);
}

TEST(pool, a_read_that_failed_is_tried_again_later)
{
    struct segments_rig *r = segments_rig_new(1, NULL);
    struct segment_run run;

    fill_files(r, 1, 10);
    disk_file(r, 0)->bad_to = UINT64_MAX;
    CHECK_EQ(segments_rig_read(r, 0, MIB, &run), ERR_CORRUPT);
    disk_file(r, 0)->bad_to = 0;
    r->disk->clock += NANOS_SEC;
    CHECK_OK(segments_rig_turn(r));
    expect_batches(r, 0, 10, 1);
    segments_rig_free(r);
}

TEST(pool, a_file_that_is_missing_at_a_start_is_marked)
{
    struct segments_rig *r = segments_rig_new(1, NULL);
    char path[SEGMENT_PATH_BYTES];

    fill_files(r, 3, 10);
    path_of(r, 1, path);
    CHECK_OK(fake_unlink(&r->disk->env, path));
    segments_rig_restart(r, FAKE_KEEP);
    CHECK_EQ(segments_first_damaged(r->segments)->first, first_of(10));
    CHECK_EQ(stats(r)->damaged_files, 1);
    segments_drop_before(r->segments, first_of(20));
    CHECK(!segments_first_damaged(r->segments));
    segments_rig_free(r);
}

static void pass_time(struct segments_rig *r, u32 seconds)
{
    for (u32 i = 0; i < seconds; i++) {
        r->disk->clock += NANOS_SEC;
        CHECK_OK(segments_rig_settle(r));
    }
}

TEST(pool, the_scrubber_finds_each_kind_of_damage_at_its_pace)
{
    struct segments_rig *r = segments_rig_new(1, NULL);
    char from[SEGMENT_PATH_BYTES], to[SEGMENT_PATH_BYTES];

    fill_files(r, 6, 20);
    r->options.scrub_bytes_per_s = 1000;
    r->options.scrub_every = 100 * NANOS_SEC;
    segments_rig_restart(r, FAKE_LOSE);
    pass_time(r, 65);
    CHECK(stats(r)->scrubbed_bytes > 0 && stats(r)->scrubbed_bytes < segments_bytes(r->segments));
    pass_time(r, 60);
    CHECK_EQ(stats(r)->scrubbed_bytes, segments_bytes(r->segments));
    CHECK_EQ(stats(r)->scrub_rounds, 1);
    CHECK_EQ(stats(r)->damaged_files, 0);

    flip_bit(r, 0, 3);
    disk_file(r, 1)->now_bytes--;
    disk_file(r, 2)->bad_to = 1;
    path_of(r, 3, from);
    path_of(r, 4, to);
    CHECK_OK(fake_rename(&r->disk->env, from, to));
    pass_time(r, 100);
    CHECK_EQ(stats(r)->damaged_files, 5);
    CHECK(!segments_list(r->segments)->files[5].is_damaged);
    segments_rig_free(r);
}

TEST(pool, the_scrubber_continues_its_round_after_a_restart)
{
    struct segments_rig *r = segments_rig_new(1, NULL);

    fill_files(r, 6, 20);
    r->options.scrub_bytes_per_s = 1000;
    r->options.scrub_every = 1000 * NANOS_SEC;
    segments_rig_restart(r, FAKE_LOSE);
    pass_time(r, 65);
    u64 left = segments_bytes(r->segments) - stats(r)->scrubbed_bytes;
    CHECK(left && stats(r)->scrubbed_bytes);
    for (u32 starts = 0; starts < 2; starts++, left = 0) {
        struct segment_scrub at = segment_pool_scrubbed(r->pool);
        segments_rig_restart(r, FAKE_LOSE);
        segment_pool_resume_scrub(r->pool, at);
        pass_time(r, 130);
        CHECK_EQ(stats(r)->scrubbed_bytes, left);
    }
    segments_rig_free(r);
}

/* ---- keys ---- */

static bool is_plain_anywhere(struct segments_rig *r, u64 n)
{
    u8 bytes[BATCH_BYTES_MAX];

    make_batch(n, bytes);
    for (u32 i = 0; i < r->disk->now_count; i++) {
        const struct fake_file *f = r->disk->now[i].file;
        if (f && memmem(f->now, f->now_bytes, bytes, 32)) return true;
    }
    return false;
}

static void reseal_all(struct segments_rig *r)
{
    for (u32 i = 0; i < 10 && segment_pool_files_to_reseal(r->pool); i++) {
        pass_time(r, 1);
        CHECK_OK(segments_rig_checkpoint(r));
    }
    CHECK_OK(segments_rig_settle(r));
    CHECK_EQ(segment_pool_files_to_reseal(r->pool), 0);
}

TEST(pool, plain_files_and_those_of_an_old_key_are_copied_under_the_newest)
{
    struct segments_rig *r = segments_rig_new(1, NULL);
    struct keys *keys = keys_new();

    fill_files(r, 2, 20);
    CHECK(is_plain_anywhere(r, 3));
    CHECK_OK(keys_add(keys, (const u8 *)"the first key has thirty-two b..", 0));
    r->options.keys = keys;
    segments_rig_restart(r, FAKE_LOSE);
    CHECK_EQ(segment_pool_files_to_reseal(r->pool), 2);
    append_batches(r->segments, 40, 50);
    reseal_all(r);
    for (u64 n = 0; n < 50; n++) CHECK(!is_plain_anywhere(r, n));

    CHECK_OK(keys_add(keys, (const u8 *)"the second key has thirty-two b.", 1));
    CHECK_EQ(segment_pool_files_to_reseal(r->pool), 3);
    reseal_all(r);
    keys_remove(keys, 1);
    segments_rig_restart(r, FAKE_LOSE);
    expect_batches(r, 0, 50, 1);
    segments_rig_free(r);
    keys_free(keys);
}

TEST(pool, a_plain_file_counts_until_the_checkpoint_that_replaces_it)
{
    struct segments_rig *r = segments_rig_new(1, NULL);
    struct keys *keys = keys_new();

    fill_files(r, 1, 20);
    CHECK_OK(keys_add(keys, (const u8 *)"the first key has thirty-two b..", 0));
    r->options.keys = keys;
    segments_rig_restart(r, FAKE_LOSE);
    for (u32 i = 0; i < 5; i++) pass_time(r, 1);
    CHECK_EQ(segments_list(r->segments)->files->key_id, 1);
    CHECK(is_plain_anywhere(r, 3));
    CHECK_EQ(segment_pool_files_to_reseal(r->pool), 1);
    reseal_all(r);
    segments_rig_free(r);
    keys_free(keys);
}

TEST(pool, a_start_keeps_the_keys_of_listed_files_from_being_pruned)
{
    struct keys *keys = keys_new();

    CHECK_OK(keys_add(keys, (const u8 *)"the first key has thirty-two b..", 0));
    struct segments_rig *r = segments_rig_new(1, keys);
    fill_files(r, 1, 5);
    CHECK_OK(keys_add(keys, (const u8 *)"the second key has thirty-two b.", 1));

    u8 master[CIPHER_KEY_BYTES] = {1}, nonce[CIPHER_NONCE_BYTES] = {2}, name[MASTER_NAME_BYTES];
    struct keys *again = keys_new();
    struct buf file = {0};
    keys_encode(keys, master, nonce, &file);
    CHECK_OK(keys_decode(again, buf_str(&file), master, name));
    CHECK(keys_at(again, 0)->id == 1 && keys_is_idle(again, 0));
    r->options.keys = again;
    segments_rig_restart(r, FAKE_LOSE);
    CHECK(!keys_is_idle(again, 0));
    segments_rig_free(r);
    buf_done(&file);
    keys_free(keys);
    keys_free(again);
}

TEST_MAIN(RUN(pool, the_scrubber_continues_its_round_after_a_restart),
          RUN(pool, many_busy_replicas_stay_within_the_limits_of_memory_and_descriptors),
          RUN(pool, a_start_deletes_orphans_but_not_staged_or_foreign_files),
          RUN(pool, an_erasure_spares_other_partitions_and_a_later_replica),
          RUN(pool, a_bad_extent_marks_its_file_and_its_neighbours_stay_readable),
          RUN(pool, a_read_that_failed_is_tried_again_later),
          RUN(pool, a_file_that_is_missing_at_a_start_is_marked),
          RUN(pool, the_scrubber_finds_each_kind_of_damage_at_its_pace),
          RUN(pool, plain_files_and_those_of_an_old_key_are_copied_under_the_newest),
          RUN(pool, a_plain_file_counts_until_the_checkpoint_that_replaces_it),
          RUN(pool, a_start_keeps_the_keys_of_listed_files_from_being_pruned))
