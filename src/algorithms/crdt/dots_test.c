#include "base/mem.h"
#include "base/prng.h"
#include "base/testing/test.h"
#include "algorithms/crdt/dots.h"

#define ACTORS   3
#define COUNTERS 24

/* A naive set of the same dots. */
struct naive {
    bool has[ACTORS][COUNTERS + 1];
};

static struct dots build(struct prng *p, struct naive *n, u32 most)
{
    struct dots d = {0};
    *n = (struct naive){0};
    for (u64 i = prng_below(p, most + 1); i > 0; i--) {
        u64 actor = prng_below(p, ACTORS), first = prng_between(p, 1, COUNTERS);
        u64 last = u64_min(COUNTERS, first + prng_below(p, 4));
        dots_add_run(&d, (struct dot_run){actor, first, last});
        for (u64 c = first; c <= last; c++) n->has[actor][c] = true;
    }
    return d;
}

static void check_same(const struct dots *d, const struct naive *n)
{
    u64 count = 0;
    for (u64 a = 0; a < ACTORS; a++) {
        u64 last = 0;
        for (u64 c = 1; c <= COUNTERS; c++) {
            CHECK_EQ(dots_has(d, (struct dot){a, c}), n->has[a][c]);
            count += n->has[a][c];
            if (n->has[a][c]) last = c;
        }
        CHECK_EQ(dots_last(d, a), last);
    }
    CHECK_EQ(dots_count(d), count);
    struct buf bytes = {0};
    struct dots again = {0};
    dots_encode(d, &bytes); /* and only what is in order can be read */
    struct reader r = reader_of(buf_str(&bytes));
    CHECK_OK(dots_decode(&r, &again));
    CHECK_OK(reader_end(&r));
    CHECK(dots_equal(d, &again));
    dots_done(&again);
    buf_done(&bytes);
}

TEST(dots, are_sets)
{
    struct prng p;
    prng_init(&p, 1, 1);
    for (u32 round = 0; round < 20000; round++) {
        struct naive x, y;
        struct dots a = build(&p, &x, 8), b = build(&p, &y, 8), c = {0};
        bool covers = true;
        for (u32 i = 0; i < sizeof x.has; i++)
            covers = covers && (((bool *)x.has)[i] || !((bool *)y.has)[i]);
        check_same(&a, &x);
        CHECK_EQ(dots_covers(&a, &b), covers);
        u64 way = prng_below(&p, 3);
        dots_copy(&c, &a);
        if (way == 0) dots_join(&c, &b);
        if (way == 1) dots_remove(&c, &b);
        if (way == 2) dots_meet(&c, &b);
        for (u32 i = 0; i < sizeof x.has; i++) {
            bool *have = (bool *)x.has, other = ((bool *)y.has)[i];
            have[i] = way == 0 ? have[i] || other : way == 1 ? have[i] && !other : have[i] && other;
        }
        check_same(&c, &x);
        dots_done(&a);
        dots_done(&b);
        dots_done(&c);
    }
}

TEST(dots, of_many_runs_join_like_few)
{
    struct dots odd = {0}, even = {0};

    for (u64 i = 1; i <= 2000; i++) {
        dots_add(&odd, (struct dot){1 + i % 2, 2 * i - 1});
        dots_add(&even, (struct dot){1 + i % 2, 2 * i});
    }
    struct dots one_by_one = {0};
    dots_copy(&one_by_one, &odd);
    for (u32 i = 0; i < even.count; i++) dots_add_run(&one_by_one, even.runs[i]);
    dots_join(&odd, &even);
    CHECK(dots_equal(&odd, &one_by_one));
    CHECK_EQ(dots_count(&odd), 4000);
    dots_done(&one_by_one);
    dots_done(&odd);
    dots_done(&even);
}

TEST(dots, are_cut_after_so_many)
{
    struct dots d = {0};
    dots_add_run(&d, (struct dot_run){1, 1, 3});
    dots_add_run(&d, (struct dot_run){1, 7, 9});
    dots_add_run(&d, (struct dot_run){2, 1, 100});
    dots_cut(&d, 5);
    CHECK_EQ(dots_count(&d), 5);
    CHECK(dots_has(&d, (struct dot){1, 8}));
    CHECK(!dots_has(&d, (struct dot){1, 9}));
    CHECK(!dots_has(&d, (struct dot){2, 1}));
    dots_done(&d);
}

static err decode(const struct dot_run *runs, u32 count)
{
    struct dots d = {.runs = (struct dot_run *)runs, .count = count}, out = {0};
    struct buf bytes = {0};
    dots_encode(&d, &bytes);
    struct reader r = reader_of(buf_str(&bytes));
    err e = dots_decode(&r, &out);
    CHECK(e == OK || out.count == 0);
    dots_done(&out);
    buf_done(&bytes);
    return e;
}

TEST(dots, have_one_way_to_be_written)
{
    CHECK_OK(decode((struct dot_run[]){{1, 1, 2}, {1, 4, 4}, {2, 1, 1}}, 3));
    CHECK_EQ(decode((struct dot_run[]){{1, 1, 2}, {1, 3, 4}}, 2),
             ERR_MALFORMED); /* it is one run */
    CHECK_EQ(decode((struct dot_run[]){{1, 5, 6}, {1, 1, 2}}, 2), ERR_MALFORMED);
    CHECK_EQ(decode((struct dot_run[]){{2, 1, 1}, {1, 1, 1}}, 2), ERR_MALFORMED);
    CHECK_EQ(decode((struct dot_run[]){{1, 0, 1}}, 1), ERR_MALFORMED);
    CHECK_EQ(decode((struct dot_run[]){{1, 3, 2}}, 1), ERR_MALFORMED);
    CHECK_EQ(decode((struct dot_run[]){{1, 3, UINT64_MAX}, {1, 1, 1}}, 2), ERR_MALFORMED);
}

TEST_MAIN(RUN(dots, are_sets), RUN(dots, of_many_runs_join_like_few),
          RUN(dots, are_cut_after_so_many), RUN(dots, have_one_way_to_be_written))
