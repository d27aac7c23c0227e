#include "security/privacy/contributions.h"

#include "base/prng.h"
#include "base/testing/test.h"
#include "security/privacy/dataset.h"

enum { ROWS = 300, PARTITIONS = 3, GROUPS = 2 };

static void add_next_page(const struct contribution *rows, u32 capacity,
                          struct contribution_totals *totals)
{
    struct buf all = {0};

    for (u32 part = 0; part < PARTITIONS; part++) {
        struct contribution_page page = {.capacity = capacity, .from = totals->from};
        struct buf one = {0}, merged = {0};
        for (u32 i = part; i < ROWS; i += PARTITIONS) contribution_page_add(&page, rows[i]);
        contribution_page_encode(&page, &one);
        CHECK(contribution_pages_merge(buf_str(&all), buf_str(&one), &merged));
        contribution_page_done(&page);
        buf_done(&one);
        buf_done(&all);
        all = merged;
    }
    CHECK(contribution_totals_add(totals, buf_str(&all)));
    buf_done(&all);
}

TEST(contributions, keep_the_first_rows_of_each_unit_whatever_the_pages_are)
{
    for (u64 seed = 0; seed < 200; seed++) {
        struct contribution rows[ROWS];
        dp_total got[GROUPS] = {0}, expected[GROUPS] = {0};
        struct prng p;
        prng_init(&p, seed, 0);
        u64 units = prng_between(&p, 1, 120);
        struct contribution_totals totals = {(u32)prng_between(&p, 1, 5), GROUPS, .groups = got};
        u32 capacity = totals.rows_max + (u32)prng_below(&p, 40);
        for (u32 i = 0; i < ROWS; i++)
            rows[i] = (struct contribution){UINT64_MAX - prng_below(&p, units),
                                            prng_below(&p, UINT64_MAX),
                                            (i64)prng_below(&p, 100) - 30, i % GROUPS};
        for (u32 i = 0; i < ROWS; i++) {
            u32 before = 0;
            for (u32 k = 0; k < ROWS; k++)
                before += rows[k].unit == rows[i].unit && rows[k].rank < rows[i].rank;
            if (before < totals.rows_max) expected[rows[i].group] += rows[i].value;
        }
        while (!totals.is_complete) add_next_page(rows, capacity, &totals);
        CHECK(got[0] == expected[0] && got[1] == expected[1]);
    }
}

static const char *problem_of(const char *line, struct dataset *out, struct problem *problem)
{
    str options[8], rest = str_of(line);
    u32 count = 0;

    while (rest.len) options[count++] = str_next_word(&rest);
    return dataset_parse(options, count, out, problem) ? "" : problem->text;
}

TEST(dataset, bounds_what_a_unit_contributes)
{
    static const char *const wrong[][2] = {
        {"index=i", "unit="},
        {"index=i index=j", "twice"},
        {"index=i unit=u max-rows=0", "max-rows="},
        {"bounds=f:5:5", "LOW below HIGH"},
        {"bounds=f:0:1000000000001", "10^12"},
        {"bounds=f:0:1 bounds=f:0:2", "twice"},
        {"groups=f:a,,b", "empty name"},
        {"groups=f:a,b,a", "'a' is listed twice"},
        {"colour=red", "no option 'colour'"},
    };
    struct problem problem;
    struct dataset d;

    CHECK(!*problem_of("index=i unit=u max-rows=3 bounds=f:-9:4 groups=g:a,b", &d, &problem));
    CHECK_EQ(dataset_sensitivity(&d, NULL), 3);
    CHECK_EQ(dataset_sensitivity(&d, dataset_bounds_of(&d, STR("f"))), 27);
    CHECK_EQ(dataset_groups_of(&d, STR("g"))->count, 2);
    for (u32 i = 0; i < ARRAY_LEN(wrong); i++)
        CHECK(strstr(problem_of(wrong[i][0], &d, &problem), wrong[i][1]));
}

TEST_MAIN(RUN(contributions, keep_the_first_rows_of_each_unit_whatever_the_pages_are),
          RUN(dataset, bounds_what_a_unit_contributes))
