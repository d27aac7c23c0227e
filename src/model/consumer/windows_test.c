#include "model/consumer/testing/batch_fixture.h"

static struct batch_fixture f;

#define HITS "from=topic:t keys=k count=yes window=100ms "

static bool add_event(u32 lane, i64 time_ms)
{
    struct record r = {.event = STR("record"),
                       .after = {.type = HEAD_TYPE_STRING, .data = STR("{}")},
                       .is_of_topic = true,
                       .partition = lane,
                       .time_ms = time_ms};

    return batch_add_record(&f.batch, &r);
}

TEST(windows, that_tumble_include_their_start_and_not_their_end)
{
    fixture_define(&f, CONSUMER_PROCESSOR, HITS);
    CHECK(add_event(0, 100) && add_event(0, 199) && add_event(0, 200));
    CHECK_EFFECTS(&f, "Q.CONSUMER ADD k:100 count 2; ZADD c:windows 200 k:100; "
                      "Q.CONSUMER ADD k:200 count 1; ZADD c:windows 300 k:200");
    CHECK_EQ(f.batch.cursor.watermark_ms, 200);
    fixture_drop(&f);
}

TEST(windows, that_hop_take_a_record_while_they_are_open)
{
    fixture_define(&f, CONSUMER_PROCESSOR, HITS "hop=50ms");
    CHECK(add_event(0, 250) && add_event(0, 210));
    CHECK_EFFECTS(&f, "Q.CONSUMER ADD k:250 count 1; ZADD c:windows 350 k:250; "
                      "Q.CONSUMER ADD k:200 count 2; ZADD c:windows 300 k:200");
    CHECK_EQ(f.batch.cursor.late_records, 0);
    fixture_drop(&f);
}

TEST(windows, take_no_record_after_the_grace_period)
{
    fixture_define(&f, CONSUMER_PROCESSOR, HITS "grace=30ms");
    CHECK(add_event(0, 229) && add_event(0, 150));
    CHECK(strstr(effects_of(&f), "ADD k:100 count 1"));
    CHECK(add_event(0, 230) && add_event(0, 199));
    CHECK(str_begins(str_of(effects_of(&f)), STR("XADD c:late * record {")));
    CHECK(!strstr(text_of(&f.printed), "k:100"));
    CHECK_EQ(f.batch.cursor.late_records, 1);
    fixture_drop(&f);
}

TEST(watermark, follows_the_slowest_lane_that_is_not_idle_and_never_falls)
{
    bool is_idle[2] = {false, false};

    fixture_define(&f, CONSUMER_PROCESSOR, HITS);
    cursor_add_lanes(&f.batch.cursor, 2);
    f.batch.is_idle = is_idle;
    CHECK(add_event(0, 900));
    CHECK(f.batch.cursor.watermark_ms == TIME_NONE);
    CHECK(add_event(1, 300));
    CHECK_EQ(f.batch.cursor.watermark_ms, 300);
    is_idle[1] = true;
    batch_advance_watermark(&f.batch);
    CHECK_EQ(f.batch.cursor.watermark_ms, 900);
    is_idle[1] = false;
    CHECK(add_event(1, 400));
    CHECK_EQ(f.batch.cursor.watermark_ms, 900);
    fixture_drop(&f);
}

TEST(watermark, follows_records_that_the_template_filters_out)
{
    fixture_define(&f, CONSUMER_PROCESSOR, "from=topic:t keys=$page count=yes window=100ms");
    CHECK(add_event(0, 900));
    CHECK_EQ(f.batch.cursor.watermark_ms, 900);
    CHECK_EFFECTS(&f, "");
    fixture_drop(&f);
}

TEST(watermark, ignores_a_time_far_in_the_future)
{
    fixture_define(&f, CONSUMER_PROCESSOR, HITS);
    CHECK(add_event(0, 3600001));
    CHECK(str_begins(str_of(effects_of(&f)), STR("XADD c:dead ")));
    CHECK(f.batch.cursor.watermark_ms == TIME_NONE);
    CHECK(!add_event(0, -1));
    fixture_drop(&f);
}

TEST(watermark, ignores_a_future_time_of_a_record_that_is_filtered_out)
{
    fixture_define(&f, CONSUMER_PROCESSOR, "from=topic:t keys=$page count=yes window=100ms");
    CHECK(add_event(0, 900) && add_event(0, 3600001));
    CHECK_EQ(f.batch.cursor.watermark_ms, 900);
    fixture_drop(&f);
}

TEST(windows, that_close_are_emitted_and_deleted_or_else_kept)
{
    str totals = STR("*4\r\n$5\r\ncount\r\n$1\r\n2\r\n$1\r\nn\r\n$1\r\nx\r\n");

    fixture_define(&f, CONSUMER_PROCESSOR, HITS "emit=stream:out");
    batch_close_window(&f.batch, STR("k:a:100"), 200, totals);
    CHECK_EFFECTS(&f, "ZREM c:windows k:a:100; XADD out * result "
                      "{\"key\":\"k:a\",\"start\":100,\"end\":200,\"count\":2,\"n\":\"x\"}; "
                      "DEL k:a:100");
    fixture_drop(&f);
    fixture_define(&f, CONSUMER_PROCESSOR, HITS);
    batch_close_window(&f.batch, STR("k:100"), 200, totals);
    CHECK_EFFECTS(&f, "ZREM c:windows k:100");
    fixture_drop(&f);
}

TEST(event_time, is_unix_milliseconds_or_rfc_3339)
{
    static const struct {
        const char *text;
        i64 ms;
    } cases[] = {{"1700000000123.9", 1700000000123},
                 {"1970-01-01T00:00:00Z", 0},
                 {"2000-02-29t00:00:00z", 951782400000},
                 {"2100-03-01 00:00:00Z", 4107542400000},
                 {"2023-11-14T22:13:20.123456Z", 1700000000123},
                 {"2023-11-15T03:43:20.5+05:30", 1700000000500},
                 {"2023-11-14T21:13:20-01:00", 1700000000000}};
    i64 ms;

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) {
        CHECK(event_time_parse(str_of(cases[i].text), &ms));
        CHECK_EQ(ms, cases[i].ms);
    }
}

TEST(event_time, refuses_other_texts)
{
    static const char *const cases[] = {"",
                                        "-1",
                                        "1e17",
                                        "2023-11-14",
                                        "2023-11-14T22:13:20",
                                        "2023-11-14T22:13:20Zx",
                                        "2023-13-01T00:00:00Z",
                                        "2023-11-14T24:00:00Z",
                                        "1969-12-31T23:59:59Z"};
    i64 ms;

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) CHECK(!event_time_parse(str_of(cases[i]), &ms));
}

/* A time that is accepted raises the watermark, which then makes other records late. */
TEST(event_time, refuses_days_and_offsets_that_do_not_exist)
{
    static const char *const cases[] = {"2023-02-29T00:00:00Z", "2100-02-29T00:00:00Z",
                                        "2023-04-31T00:00:00Z", "2023-11-14T00:00:00-24:00",
                                        "2023-11-14T00:00:00+00:60"};
    i64 ms;

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) CHECK(!event_time_parse(str_of(cases[i]), &ms));
    CHECK(event_time_parse(STR("2023-12-31T00:00:00+23:59"), &ms));
}

TEST_MAIN(RUN(windows, that_tumble_include_their_start_and_not_their_end),
          RUN(windows, that_hop_take_a_record_while_they_are_open),
          RUN(windows, take_no_record_after_the_grace_period),
          RUN(watermark, follows_the_slowest_lane_that_is_not_idle_and_never_falls),
          RUN(watermark, ignores_a_time_far_in_the_future),
          RUN(windows, that_close_are_emitted_and_deleted_or_else_kept),
          RUN(event_time, is_unix_milliseconds_or_rfc_3339), RUN(event_time, refuses_other_texts),
          RUN(event_time, refuses_days_and_offsets_that_do_not_exist),
          RUN(watermark, follows_records_that_the_template_filters_out),
          RUN(watermark, ignores_a_future_time_of_a_record_that_is_filtered_out))
