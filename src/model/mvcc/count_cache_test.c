#include "model/mvcc/testing/fixture.h"

#include "base/prng.h"

#include <stdio.h>

enum { KEYS = 400 };

struct key {
    char text[16];
};

static struct key key_of(u64 number)
{
    struct key key;

    (void)snprintf(key.text, sizeof key.text, "k%04u", (u32)number);
    return key;
}

struct page {
    u64 count, rows, pieces;
};

/* Reads a page in pieces, as the frontend does. */
static struct page read_page(struct fixture *f, u64 first, u64 end, u64 revision, u64 limit)
{
    struct key from = key_of(first), to = key_of(end);
    struct mvcc_range range = {
        .span = {str_of(from.text), str_of(to.text)}, .revision = revision, .limit = limit};
    struct page page = {0};
    struct mvcc_result piece;

    for (; range.span.key.len; page.pieces++) {
        if (!range.limit) range.flags = MVCC_COUNT_ONLY;
        mvcc_encode_range_piece(&range, (struct mvcc_budget){.rows_max = 30}, &f->body);
        CHECK_EQ(fixture_send(f), MVCC_OK);
        CHECK(mvcc_result_next(&f->reply.body, &piece));
        CHECK_EQ(piece.matched, piece.count);
        page.count += piece.count;
        page.rows += piece.row_count;
        range.limit -= piece.row_count;
        range.span.key = piece.resume;
    }
    return page;
}

static u64 fill(struct fixture *f)
{
    for (u32 i = 0; i < KEYS; i++) put(f, key_of(i).text, "v");
    return f->reply.revision;
}

TEST(count_cache, only_the_first_page_counts_all_keys)
{
    struct fixture f;

    fixture_init(&f);
    u64 revision = fill(&f);
    CHECK(read_page(&f, 0, KEYS, 0, 10).pieces > 10);
    for (u32 first = 30; first < KEYS; first += 30) { /* other replicas serve two pages of three */
        del(&f, key_of(KEYS - first).text, "");
        struct page page = read_page(&f, first, KEYS, revision, 10);
        CHECK_EQ(page.count, KEYS - first);
        CHECK_EQ(page.pieces, 1);
    }
    fixture_done(&f);
}

TEST(count_cache, pages_in_any_order_have_exact_counts)
{
    struct fixture f;
    struct prng random;

    prng_init(&random, 1, 0);
    fixture_init(&f);
    u64 full = fill(&f);
    for (u64 i = 0; i < 20; i++) del(&f, key_of(i * 20).text, "");
    for (u32 i = 0; i < 2000; i++) {
        u64 first = prng_below(&random, KEYS), end = KEYS - 100 * prng_below(&random, 2);
        u64 deletes = prng_below(&random, 21), limit = prng_below(&random, 70), count = 0;
        for (u64 k = first; k < end; k++) count += k % 20 || k / 20 >= deletes;
        struct page page = read_page(&f, first, end, full + deletes, limit);
        CHECK_EQ(page.count, count);
        CHECK_EQ(page.rows, u64_min(count, limit));
    }
    fixture_done(&f);
}

TEST(count_cache, a_load_changes_the_count_of_its_revision)
{
    struct fixture f;

    fixture_init(&f);
    for (u32 i = 0; i < 100; i++) {
        struct key key = key_of(i);
        struct mvcc_row row = {
            .key = str_of(key.text), .create_revision = 5, .mod_revision = 5, .version = 1};
        mvcc_encode_load(&f.body);
        mvcc_encode_load_record(MVCC_LOAD_KEY, &row, &f.body);
        CHECK_EQ(fixture_send(&f), MVCC_OK);
        CHECK_EQ(read_page(&f, 0, KEYS, 5, 1).count, i + 1);
    }
    fixture_done(&f);
}

TEST_MAIN(RUN(count_cache, only_the_first_page_counts_all_keys),
          RUN(count_cache, pages_in_any_order_have_exact_counts),
          RUN(count_cache, a_load_changes_the_count_of_its_revision))
