#include "model/consumer/cursor.h"

#include "base/testing/test.h"

static void encode_example(struct buf *out)
{
    struct cursor c = {.source = 17,
                       .place = {1, 2, 3},
                       .watermark_ms = -4,
                       .processed = 5,
                       .dead_letters = 6,
                       .late_records = 7,
                       .served = {8, 9, 10, 16},
                       .build = BUILD_VERIFY,
                       .backfill = 11,
                       .differences = 12,
                       .stopped_epoch = 13,
                       .error = "ERR why",
                       .failed_at = "1-2-4",
                       .different_key = "k"};

    cursor_add_lanes(&c, 2);
    c.lanes[1] = (struct lane){14, 15};
    cursor_encode(&c, out);
    cursor_done(&c);
}

TEST(cursor, decodes_to_what_was_encoded)
{
    struct buf bytes = {0}, again = {0};
    struct cursor c, copy;

    cursor_init(&c);
    cursor_init(&copy);
    encode_example(&bytes);
    CHECK(cursor_decode(buf_str(&bytes), &c));
    cursor_copy(&copy, &c);
    cursor_done(&c);
    CHECK(copy.source == 17 && copy.place.nth == 3 && copy.watermark_ms == -4);
    CHECK(copy.lane_count == 2 && copy.lanes[0].offset == OFFSET_AT_START);
    CHECK(copy.lanes[0].time_max_ms == TIME_NONE && copy.lanes[1].offset == 14);
    assert_string_equal(copy.error, "ERR why");
    cursor_encode(&copy, &again);
    CHECK(str_equal(buf_str(&again), buf_str(&bytes)));
    cursor_done(&copy);
    buf_done(&bytes);
    buf_done(&again);
}

TEST(cursor, is_refused_if_cut_inside_a_field_or_of_another_format)
{
    struct buf bytes = {0};
    struct cursor c;

    cursor_init(&c);
    encode_example(&bytes);
    for (size_t cut = 1; cut <= bytes.len; cut++) /* a lane has 16 bytes */
        CHECK_EQ(cursor_decode(str_from(buf_bytes(&bytes), bytes.len - cut), &c),
                 cut == 16 || cut == 32);
    buf_bytes(&bytes)[0]++;
    CHECK(!cursor_decode(buf_str(&bytes), &c));
    cursor_done(&c);
    buf_done(&bytes);
}

TEST_MAIN(RUN(cursor, decodes_to_what_was_encoded),
          RUN(cursor, is_refused_if_cut_inside_a_field_or_of_another_format))
