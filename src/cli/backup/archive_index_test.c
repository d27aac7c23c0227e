#include "cli/backup/archive_index.h"

#include "base/testing/test.h"
#include "cli/backup/archive_chains.h"

#define ORDERS 9
#define S      ((u64)1000000)

/* One keyspace with points from 100 to 400 s, and an image every 100 s. The cluster is slow now. */
static struct archive_index three_generations(void)
{
    struct archive_index x = {.first_us = 100 * S, .last_us = 400 * S, .tolerance_us = 100 * S};

    x.keyspaces = mem_zalloc(sizeof *x.keyspaces);
    x.keyspaces[x.keyspace_count++].range = (struct archive_range){.keyspace = ORDERS,
                                                                   .chain = 100 * S,
                                                                   .since_us = 100 * S,
                                                                   .from_us = 100 * S,
                                                                   .to_us = 400 * S};
    x.generations = mem_zalloc_array(3, sizeof *x.generations);
    for (u64 log = 1; log <= 3; log++) {
        x.generations[x.generation_count++] = (struct archive_generation){log, 100 * S * log};
        archive_index_add_base(
            &x, (struct archive_base){ORDERS, 100 * S, 100 * S * log, .first_log = log});
    }
    return x;
}

TEST(archive_index, expiry_keeps_the_image_that_precedes_the_oldest_point)
{
    struct archive_index x = three_generations();

    archive_index_expire(&x, 250 * S, 3);
    CHECK(archive_index_range_at(&x, ORDERS, 250 * S));
    CHECK_EQ(archive_index_base(&x, ORDERS, 100 * S, 250 * S)->first_log, 2);
    CHECK_EQ(x.generations[0].first_log, 2);
    CHECK(!archive_index_range_at(&x, ORDERS, 199 * S));
    archive_index_done(&x);
}

TEST(archive_index, a_keyspace_that_has_fallen_behind_ends_the_interval)
{
    struct archive_index x = three_generations();
    struct buf intervals = {0};

    x.keyspaces[0].range.to_us = 399 * S;
    archive_index_intervals(&x, NULL, 0, &intervals);
    const struct archive_interval expected = {100 * S, 399 * S};
    CHECK(str_equal(buf_str(&intervals), str_from(&expected, sizeof expected)));
    CHECK(!archive_index_range_at(&x, ORDERS, 400 * S));
    buf_done(&intervals);
    archive_index_done(&x);
}

TEST(archive_index, a_single_point_between_two_gaps_is_listed)
{
    struct archive_index x = three_generations();
    struct archive_range *latest = &x.keyspaces[0].range;
    struct buf intervals = {0};

    x.ranges = mem_zalloc_array(3, sizeof *x.ranges);
    for (; x.range_count < 3; x.range_count++) x.ranges[x.range_count] = *latest;
    x.ranges[0].to_us = x.ranges[0].until_us = x.ranges[1].since_us = 150 * S;
    x.ranges[1].from_us = x.ranges[1].to_us = x.ranges[1].until_us = x.ranges[2].since_us = 200 * S;
    x.ranges[2].from_us = x.ranges[2].to_us = 0; /* no point until 250 s */
    x.ranges[2].until_us = latest->since_us = 250 * S;
    latest->from_us = 300 * S;
    archive_index_intervals(&x, NULL, 0, &intervals);
    const struct archive_interval expected[] = {
        {100 * S, 150 * S}, {200 * S, 200 * S}, {300 * S, 400 * S}};
    CHECK(str_equal(buf_str(&intervals), str_from(expected, sizeof expected)));
    buf_done(&intervals);
    archive_index_done(&x);
}

TEST(archive_index, no_interval_begins_in_a_short_gap)
{
    struct archive_index x = three_generations();
    struct buf intervals = {0};

    x.keyspaces[0].range.from_us = 101 * S;
    const struct archive_interval expected = {101 * S, 400 * S};
    x.first_us = 100 * S + 1;
    archive_index_intervals(&x, NULL, 0, &intervals);
    CHECK(str_equal(buf_str(&intervals), str_from(&expected, sizeof expected)));
    buf_done(&intervals);
    archive_index_done(&x);
}

static void advance(struct archive_agent *a, u64 time_us)
{
    struct point_keyspace at = {ORDERS, .is_complete = true};

    chain_advance(
        a, a->index.keyspaces,
        &(struct archive_point){.time_us = time_us, .keyspaces = &at, .keyspace_count = 1});
}

TEST(archive_index, no_interval_begins_at_a_point_that_a_keyspace_has_missed)
{
    struct archive_agent *a = mem_zalloc(sizeof *a);
    struct archive_index *x = &a->index;

    *x = three_generations();
    x->base_count = 0;
    x->keyspaces[0].range.from_us = x->keyspaces[0].range.to_us = 0;
    advance(a, 100 * S);
    archive_index_add_base(x, (struct archive_base){ORDERS, 100 * S, .from_us = 101 * S});
    advance(a, 102 * S);
    CHECK(!archive_index_range_at(x, ORDERS, 101 * S));
    a->beginning_us = 103 * S; /* of another keyspace */
    advance(a, 104 * S);
    CHECK(!archive_index_range_at(x, ORDERS, 103 * S));
    x->bases[0].from_us = 104 * S + 1; /* the earlier base has expired */
    advance(a, 105 * S);
    advance(a, 106 * S);
    CHECK(archive_index_range_at(x, ORDERS, 105 * S));
    archive_index_done(x);
    mem_free(a);
}

TEST_MAIN(RUN(archive_index, no_interval_begins_at_a_point_that_a_keyspace_has_missed),
          RUN(archive_index, no_interval_begins_in_a_short_gap),
          RUN(archive_index, a_single_point_between_two_gaps_is_listed),
          RUN(archive_index, expiry_keeps_the_image_that_precedes_the_oldest_point),
          RUN(archive_index, a_keyspace_that_has_fallen_behind_ends_the_interval))
