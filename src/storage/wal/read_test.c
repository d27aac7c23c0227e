/* Entries read back from a log that is in use, and the files that are retained for that. */
#include "storage/wal/testing/wal_test_rig.h"

#define PART 1

static struct rig *opened(void)
{
    struct rig *r = rig_new(9);

    CHECK_OK(rig_open(r));
    return r;
}

static u64 oldest(const struct rig *r) { return r->w->segments.at[0]->seq; }

/* Entries of all parts, some larger than a piece, until file `seq` is in use. */
static void write_until(struct rig *r, u64 seq)
{
    while (r->w->segments.at[r->w->segments.head]->seq < seq) {
        for (u32 i = 0; i < 3; i++) {
            u32 bytes = prng_below(&r->prng, 12) ? 8 + (u32)prng_below(&r->prng, 900) : 20000;
            rig_entry(r, prng_below(&r->prng, RIG_PARTS), bytes);
            if (bytes == 20000) CHECK_OK(rig_settle(r));
        }
        rig_entry(r, PART, 100);
        CHECK_OK(rig_settle(r));
    }
}

static void release_all(struct rig *r)
{
    for (u64 part = 0; part < RIG_PARTS; part++) rig_release(r, part, r->next_index[part] - 1);
    CHECK_OK(rig_settle(r));
}

static void retain(struct rig *r, u64 from, u64 bytes_max)
{
    wal_retain(r->w, &(struct wal_retention){PART, from, bytes_max});
}

/* Into r->got, until the end of the log or an error. */
static err read_from(struct rig *r, u64 index)
{
    struct wal_reader *reader = wal_reader_new(PART);
    struct env_job *job;
    err e = OK;

    r->got_count = 0;
    while (!e && (job = wal_reader_begin(r->w, reader, index + r->got_count))) {
        job->run(job);
        e = wal_reader_end(r->w, reader, rig_on_frame, r);
    }
    wal_reader_free(reader);
    CHECK(!r->bad_payload);
    return e;
}

static void check_reads_all_from(struct rig *r, u64 index)
{
    CHECK_OK(read_from(r, index));
    CHECK_EQ(r->got_count, r->next_index[PART] - index);
    for (u32 i = 0; i < r->got_count; i++) {
        const struct rig_frame *staged = rig_find(r, r->got[i].id);
        CHECK(rig_same(staged, &r->got[i]) && !staged->voided_by);
        CHECK_EQ(staged->f.part, PART);
        CHECK_EQ(staged->f.index, index + i);
    }
}

TEST(read, gives_the_entries_of_one_part_from_any_index)
{
    struct rig *r = opened();

    write_until(r, 5);
    for (u64 index = 1; index < r->next_index[PART]; index++) check_reads_all_from(r, index);
    rig_free(r);
}

TEST(read, never_gives_a_truncated_entry)
{
    struct rig *r = opened();

    for (u32 i = 0; i < 6; i++) rig_entry(r, PART, 100);
    rig_stage(r, WAL_TRUNC_SUFFIX, PART, 4, 8);
    r->next_index[PART] = 4;
    write_until(r, 3);
    check_reads_all_from(r, 4);
    CHECK_OK(read_from(r, 3));
    CHECK_EQ(r->got_count, 0);
    rig_free(r);
}

TEST(read, a_truncation_during_the_job_voids_the_piece)
{
    struct rig *r = opened();
    struct wal_reader *reader = wal_reader_new(PART);

    write_until(r, 2);
    struct env_job *job = wal_reader_begin(r->w, reader, 1);
    job->run(job);
    rig_stage(r, WAL_TRUNC_SUFFIX, PART, 1, 8);
    CHECK_OK(wal_reader_end(r->w, reader, rig_on_frame, r));
    CHECK_EQ(r->got_count, 0);
    wal_reader_free(reader);
    rig_free(r);
}

TEST(read, a_file_that_is_recycled_during_the_job_is_an_error)
{
    struct rig *r = opened();
    struct wal_reader *reader = wal_reader_new(PART);

    write_until(r, 2);
    struct env_job *job = wal_reader_begin(r->w, reader, 1);
    release_all(r);
    job->run(job);
    CHECK(wal_reader_end(r->w, reader, rig_on_frame, r) != OK);
    CHECK_EQ(r->got_count, 0);
    CHECK(read_from(r, 1) != OK);
    CHECK_EQ(r->got_count, 0);
    wal_reader_free(reader);
    rig_free(r);
}

TEST(read, damage_ends_the_reading_and_not_the_log)
{
    struct rig *r = opened();

    write_until(r, 2);
    u64 in_second = r->next_index[PART] - 1;
    write_until(r, 4);
    u64 in_fourth = r->next_index[PART] - 1;
    rig_file(r, 2)->now[WAL_BLOCK + 100] ^= 1;
    CHECK_EQ(read_from(r, 1), ERR_CORRUPT);
    CHECK(r->got_count > 0 && r->got_count < in_second);
    write_until(r, 5);
    check_reads_all_from(r, in_fourth);
    rig_free(r);
}

TEST(retain, released_files_stay_from_the_named_entry_on)
{
    struct rig *r = opened();

    write_until(r, 3);
    u64 in_third = r->next_index[PART] - 1;
    write_until(r, 7);
    retain(r, in_third, UINT64_MAX);
    release_all(r);
    CHECK_EQ(oldest(r), 3);
    check_reads_all_from(r, in_third);
    CHECK(wal_bytes_live(r->w) < r->config.segment_bytes);
    CHECK_EQ(wal_bytes_retained(r->w), 4 * (r->config.segment_bytes - WAL_BLOCK));

    retain(r, 0, 0);
    CHECK_OK(rig_settle(r));
    CHECK_EQ(oldest(r), 7);
    CHECK_EQ(wal_bytes_retained(r->w), 0);
    CHECK(r->w->segments.spare_count <= WAL_SPARES_RETAINED);
    rig_free(r);
}

TEST(retain, the_oldest_files_go_beyond_the_limit)
{
    struct rig *r = opened();

    retain(r, 1, 2 * r->config.segment_bytes);
    for (u64 seq = 2; seq <= 9; seq++) {
        write_until(r, seq);
        release_all(r);
        CHECK_EQ(oldest(r), seq > 4 ? seq - 3 : 1);
    }
    rig_free(r);
}

TEST(retain, gives_way_to_an_owner_that_needs_the_space)
{
    struct rig *r = opened();

    retain(r, 1, UINT64_MAX);
    write_until(r, 5);
    release_all(r);
    CHECK_EQ(oldest(r), 1);
    wal_hold(r->w, true);
    CHECK_OK(rig_settle(r));
    CHECK_EQ(oldest(r), 5);
    rig_free(r);
}

TEST_MAIN(RUN(read, gives_the_entries_of_one_part_from_any_index),
          RUN(read, never_gives_a_truncated_entry),
          RUN(read, a_truncation_during_the_job_voids_the_piece),
          RUN(read, a_file_that_is_recycled_during_the_job_is_an_error),
          RUN(read, damage_ends_the_reading_and_not_the_log),
          RUN(retain, released_files_stay_from_the_named_entry_on),
          RUN(retain, the_oldest_files_go_beyond_the_limit),
          RUN(retain, gives_way_to_an_owner_that_needs_the_space))
