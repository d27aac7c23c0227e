#include "wire/peer/map.h"

#include "base/testing/test.h"

TEST(map, a_pull_survives_encoding_and_every_other_length_is_refused)
{
    struct map_pull p = {.pages = true, .kind = 3, .since = 1ull << 40, .id = 77}, got;
    struct buf b = {0};

    map_pull_encode(&p, &b);
    CHECK_OK(map_pull_decode(buf_str(&b), &got));
    CHECK(got.pages);
    CHECK_EQ(got.kind, 3);
    CHECK_EQ(got.since, 1ull << 40);
    CHECK_EQ(got.id, 77);
    for (size_t len = 0; len < b.len; len++) CHECK(map_pull_decode(str_from(buf_bytes(&b), len), &got));
    buf_append_u8(&b, 0);
    CHECK(map_pull_decode(buf_str(&b), &got));
    buf_done(&b);
}

TEST(map, reports_are_read_row_by_row_to_the_end_or_a_broken_one)
{
    struct group_report one = {.part = 5, .term = 9, .leader = 2, .bytes = 1000, .load = 30, .caught_up_count = 2, .caught_up = {2, 7}};
    struct group_report other = {.part = 6, .term = 1, .leader = 1}, got;
    struct buf b = {0};

    group_report_encode(&one, &b);
    size_t first = b.len;
    group_report_encode(&other, &b);
    struct reader r = reader_of(buf_str(&b));
    CHECK(group_report_next(&r, &got));
    CHECK_EQ(got.part, 5);
    CHECK_EQ(got.caught_up_count, 2);
    CHECK_EQ(got.caught_up[1], 7);
    CHECK(group_report_next(&r, &got));
    CHECK_EQ(got.part, 6);
    CHECK(!group_report_next(&r, &got));
    CHECK(!r.bad);
    for (size_t len = first + 1; len < b.len; len++) {
        r = reader_of(str_from(buf_bytes(&b), len));
        CHECK(group_report_next(&r, &got));
        CHECK(!group_report_next(&r, &got));
        CHECK(r.bad);
    }
    buf_clear(&b);
    buf_append_u64(&b, 5);
    buf_append_u64(&b, 9);
    buf_append_u32(&b, 2);
    buf_append_u64(&b, 0);
    buf_append_u64(&b, 0);
    buf_append_u8(&b, REPORT_CAUGHT_UP_MAX + 1); /* more than there can be */
    for (u32 i = 0; i <= REPORT_CAUGHT_UP_MAX; i++) buf_append_u32(&b, i);
    r = reader_of(buf_str(&b));
    CHECK(!group_report_next(&r, &got));
    CHECK(r.bad);
    buf_done(&b);
}

TEST(disk_report, is_read_back_and_refused_when_cut)
{
    struct buf b = {0};
    struct disk_report d;
    struct disk_report_row row = {0};

    disk_report_encode(&(struct disk_report){1, 2, 3, 4, .evacuates = true}, &b);
    disk_report_row_encode(&(struct disk_report_row){5, 6, true}, &b);
    for (size_t len = 0; len <= b.len; len++) {
        struct reader r = reader_of(str_from(buf_bytes(&b), len));
        CHECK_EQ(disk_report_decode(&r, &d) && disk_report_row_next(&r, &row), len == b.len);
    }
    CHECK(d.used == 1 && d.bytes == 2 && d.chunk_used == 3 && d.chunk_bytes == 4);
    CHECK(d.evacuates && !d.has_failed && row.part == 5 && row.replica == 6 && row.has_failed);
    buf_done(&b);
}

TEST(map, usage_rows_end_before_a_partial_row)
{
    struct usage_report row = {1, 2, 3}, got;
    struct buf body = {0};

    usage_report_encode(&row, &body);
    usage_report_encode(&row, &body);
    struct reader r = reader_of(str_from(buf_bytes(&body), body.len - 1));
    CHECK(usage_report_next(&r, &got) && got.part == 1 && got.bytes == 2 && got.usage == 3);
    CHECK(!usage_report_next(&r, &got));
    buf_done(&body);
}

TEST_MAIN(RUN(map, usage_rows_end_before_a_partial_row),
          RUN(disk_report, is_read_back_and_refused_when_cut),
          RUN(map, a_pull_survives_encoding_and_every_other_length_is_refused),
          RUN(map, reports_are_read_row_by_row_to_the_end_or_a_broken_one))
