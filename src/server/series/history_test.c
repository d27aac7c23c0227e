#include "base/testing/test.h"
#include "server/series/history.h"

#include <math.h>

static void add(struct series_history *h, u64 count)
{
    for (u64 i = 0; i < count; i++) {
        u64 number = h->newest[SERIES_FINE] + 1;
        float values[SERIES_COUNT];
        for (u32 id = 0; id < SERIES_COUNT; id++) values[id] = (float)number;
        series_history_add(h, number * 10000, values);
    }
}

static u8 *file_of(const struct series_history *h)
{
    u8 *file = mem_zalloc(SERIES_FILE_BYTES), record[SERIES_RECORD_BYTES];

    for (enum series_resolution r = 0; r < SERIES_RESOLUTIONS; r++)
        for (u64 n = series_history_first(h, r, SERIES_RING_SAMPLES); n <= h->newest[r]; n++) {
            u64 offset = series_record_encode(series_history_at(h, r, n), r, 0, record);
            mem_copy(file + offset, record, sizeof record);
        }
    return file;
}

static void reload(struct series_history *h, u8 *file)
{
    series_history_done(h);
    series_history_init(h);
    series_history_load(h, 0, 0, str_from(file, SERIES_FILE_BYTES));
    mem_free(file);
}

TEST(history, a_full_ring_drops_its_oldest_samples_and_is_read_back)
{
    struct series_history h;

    series_history_init(&h);
    add(&h, SERIES_RING_SAMPLES + 100);
    reload(&h, file_of(&h));
    CHECK_EQ(h.newest[SERIES_FINE], SERIES_RING_SAMPLES + 100);
    CHECK_EQ(h.newest[SERIES_COARSE], (SERIES_RING_SAMPLES + 100) / SERIES_FINE_PER_COARSE);
    CHECK(!series_history_at(&h, SERIES_FINE, 100));
    for (u64 n = 101; n <= h.newest[SERIES_FINE]; n++)
        CHECK(series_history_at(&h, SERIES_FINE, n)->values[SERIES_LEADERS] == (float)n);
    CHECK(!series_history_at(&h, SERIES_FINE, h.newest[SERIES_FINE] + 1));
    series_history_done(&h);
}

TEST(history, any_flipped_byte_costs_one_sample)
{
    struct series_history h;

    series_history_init(&h);
    for (u32 at = 0; at < SERIES_RECORD_BYTES; at++) {
        u8 record[SERIES_RECORD_BYTES];
        struct series_sample s = {.number = 7, .at_ms = 1};
        u64 offset = series_record_encode(&s, SERIES_FINE, 0, record);
        record[at] ^= 0x10;
        series_history_load(&h, 0, offset, str_from(record, sizeof record));
        CHECK_EQ(h.newest[SERIES_FINE], 0);
    }
    add(&h, 3);
    u8 *file = file_of(&h);
    file[2 * SERIES_RECORD_BYTES + 30] ^= 1;
    reload(&h, file);
    CHECK(series_history_at(&h, SERIES_FINE, 1) && series_history_at(&h, SERIES_FINE, 3));
    CHECK(!series_history_at(&h, SERIES_FINE, 2));
    series_history_done(&h);
}

TEST(history, a_record_in_the_wrong_place_is_skipped)
{
    struct series_history h;
    u8 record[SERIES_RECORD_BYTES];

    series_history_init(&h);
    series_record_encode(&(struct series_sample){.number = 7}, SERIES_FINE, 0, record);
    series_history_load(&h, 0, 0, str_from(record, sizeof record));
    series_history_load(&h, 0, SERIES_FILE_BYTES + 12 * sizeof record,
                        str_from(record, sizeof record));
    CHECK_EQ(h.newest[SERIES_FINE], 0);
    series_history_done(&h);
}

TEST(history, the_second_file_adds_values_only_to_the_same_sample)
{
    struct series_sample s = {.number = 1, .at_ms = 5, .values = {3, [SERIES_CLUSTER_LOAD] = 70}};
    u8 records[SERIES_FILES][SERIES_RECORD_BYTES], stale[SERIES_RECORD_BYTES];
    struct series_history h;

    series_history_init(&h);
    for (u32 i = 0; i < SERIES_FILES; i++) series_record_encode(&s, SERIES_FINE, i, records[i]);
    s.at_ms = 4; /* an earlier release has since written another sample of this number */
    series_record_encode(&s, SERIES_FINE, 1, stale);
    series_history_load(&h, 1, 0, str_from(records[1], SERIES_RECORD_BYTES));
    CHECK_EQ(h.newest[SERIES_FINE], 0);
    series_history_load(&h, 0, 0, str_from(records[0], SERIES_RECORD_BYTES));
    series_history_load(&h, 1, 0, str_from(stale, SERIES_RECORD_BYTES));
    const float *values = series_history_at(&h, SERIES_FINE, 1)->values;
    CHECK(isnan(values[SERIES_CLUSTER_LOAD]));
    series_history_load(&h, 1, 0, str_from(records[1], SERIES_RECORD_BYTES));
    CHECK(values[SERIES_REQUESTS] == 3 && values[SERIES_CLUSTER_LOAD] == 70);
    series_history_done(&h);
}

TEST(history, the_load_is_that_of_the_main_loop_or_of_all_processors)
{
    struct series_reading before = {0}, now = {.at = NANOS_SEC, .processors = 8};
    float values[SERIES_COUNT];

    now.values[SERIES_LOAD] = 40;
    now.values[SERIES_CPU] = 45;
    series_derive(&before, &now, values);
    CHECK(values[SERIES_LOAD] == 40);
    now.processors = 0.5;
    series_derive(&before, &now, values);
    CHECK(values[SERIES_LOAD] == 90);
}

TEST(history, a_coarse_sample_combines_each_series_by_its_kind_across_a_restart)
{
    struct series_history h;

    series_history_init(&h);
    add(&h, 25);
    reload(&h, file_of(&h));
    add(&h, 35);
    const float *values = series_history_at(&h, SERIES_COARSE, 1)->values;
    CHECK(values[SERIES_DISK] == 1 && values[SERIES_READ_P99] == 60);
    CHECK(values[SERIES_READS] == 30.5F);
    CHECK(fabsf(values[SERIES_READ_LATENCY] - 121.0F / 3) < 0.001F); /* sum of n^2 / sum of n */
    series_history_done(&h);
}

TEST(history, a_long_answer_comes_in_pages)
{
    struct series_query query = {.since_ms = 20000, .ids = 1 << SERIES_READS, .values_max = 2};
    struct series_history h;
    struct buf out = {0};

    series_history_init(&h);
    add(&h, 4);
    series_history_put_json(&h, &query, &out);
    CHECK_STR(buf_str(&out), ",\"series\":[{\"name\":\"reads\",\"unit\":\"per-second\"}],"
                             "\"samples\":[[20000,2],[30000,3]],\"next\":3");
    buf_clear(&out);
    query.after = 3;
    series_history_put_json(&h, &query, &out);
    CHECK_STR(buf_str(&out), ",\"series\":[{\"name\":\"reads\",\"unit\":\"per-second\"}],"
                             "\"samples\":[[40000,4]]");
    buf_done(&out);
    series_history_done(&h);
}

TEST(history, samples_of_a_clock_that_ran_ahead_are_not_recent)
{
    static const u64 times[] = {10000, 9000000, 21000, 20000};
    struct series_query query = {.since_ms = 1, .ids = 1 << SERIES_READS, .values_max = 9};
    const float values[SERIES_COUNT] = {0};
    struct series_history h;
    struct buf out = {0};

    series_history_init(&h);
    for (size_t i = 0; i < ARRAY_LEN(times); i++) series_history_add(&h, times[i], values);
    series_history_put_json(&h, &query, &out);
    CHECK_STR(buf_str(&out), ",\"series\":[{\"name\":\"reads\",\"unit\":\"per-second\"}],"
                             "\"samples\":[[10000,0],[21000,0],[20000,0]]");
    buf_clear(&out);
    query.since_ms = 0;
    series_history_put_json(&h, &query, &out);
    CHECK_STR(buf_str(&out), ",\"series\":[{\"name\":\"reads\",\"unit\":\"per-second\"}],"
                             "\"samples\":[[10000,0],[9000000,0],[21000,0],[20000,0]]");
    buf_done(&out);
    series_history_done(&h);
}

TEST(history, a_sample_has_the_rates_and_latencies_of_its_interval)
{
    struct series_reading before = {.at = NANOS_SEC}, now;
    float values[SERIES_COUNT];

    before.values[SERIES_REQUESTS] = 100;
    before.values[SERIES_ELECTIONS] = 5;
    timings_add(&before.writes, 900000);
    now = before;
    now.at += 10 * NANOS_SEC;
    now.values[SERIES_REQUESTS] = 350;
    now.values[SERIES_ELECTIONS] = 2;
    for (u32 i = 0; i < 100; i++) timings_add(&now.writes, i < 98 ? 200 : 20200);
    series_derive(&before, &now, values);
    CHECK(values[SERIES_REQUESTS] == 25 && isnan(values[SERIES_ELECTIONS]));
    CHECK(values[SERIES_WRITES] == 10 && values[SERIES_WRITE_LATENCY] == 600);
    CHECK(values[SERIES_WRITE_P99] == 25000);
    series_derive(NULL, &now, values);
    CHECK(isnan(values[SERIES_REQUESTS]));
}

TEST_MAIN(RUN(history, a_full_ring_drops_its_oldest_samples_and_is_read_back),
          RUN(history, any_flipped_byte_costs_one_sample),
          RUN(history, a_record_in_the_wrong_place_is_skipped),
          RUN(history, the_second_file_adds_values_only_to_the_same_sample),
          RUN(history, the_load_is_that_of_the_main_loop_or_of_all_processors),
          RUN(history, a_coarse_sample_combines_each_series_by_its_kind_across_a_restart),
          RUN(history, a_long_answer_comes_in_pages),
          RUN(history, samples_of_a_clock_that_ran_ahead_are_not_recent),
          RUN(history, a_sample_has_the_rates_and_latencies_of_its_interval))
