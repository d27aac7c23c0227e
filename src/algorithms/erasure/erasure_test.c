#include "algorithms/erasure/erasure.h"

#include "base/testing/test.h"

#define CELL_BYTES_MAX 131

struct stripe {
    u8 cells[ERASURE_CELLS_MAX][CELL_BYTES_MAX];
};

static bool compute(struct stripe *s, struct erasure_code code, erasure_set present, u32 bytes)
{
    struct erasure_plan plan;
    u8 *cells[ERASURE_CELLS_MAX];

    for (u32 i = 0; i < ERASURE_CELLS_MAX; i++) cells[i] = s->cells[i];
    if (!erasure_plan_init(&plan, code, present, UINT32_MAX)) return false;
    erasure_run(&plan, cells, bytes);
    return true;
}

TEST(erasure, the_parity_is_that_of_the_stored_format)
{
    struct stripe s = {{{1}, {2}, {3}, {4}}}, copies = {{{7}}};

    CHECK(compute(&s, (struct erasure_code){4, 2}, 15, 1));
    CHECK_EQ(s.cells[4][0], 0x48);
    CHECK_EQ(s.cells[5][0], 0x0f);
    CHECK(compute(&copies, (struct erasure_code){1, 2}, 1, 1));
    CHECK(copies.cells[1][0] == 7 && copies.cells[2][0] == 7);
}

static void check_each_loss(struct erasure_code code, u32 bytes)
{
    struct stripe whole = {0};

    for (u32 i = 0; i < code.data; i++)
        for (u32 at = 0; at < bytes; at++) whole.cells[i][at] = (u8)((i + 3) * (at + 7) * 37 + i);
    CHECK(compute(&whole, code, erasure_data_cells(code), bytes));
    for (erasure_set lost = 0; lost < 1U << (code.data + code.parity); lost++) {
        struct stripe s = whole;
        for (u32 i = 0; i < ERASURE_CELLS_MAX; i++)
            if (lost >> i & 1) memset(s.cells[i], 0xee, bytes);
        bool is_tolerable = __builtin_popcount(lost) <= code.parity;
        CHECK_EQ(compute(&s, code, ~lost, bytes), is_tolerable);
        CHECK(!is_tolerable || mem_equal(&s, &whole, sizeof s));
    }
}

TEST(erasure, every_code_survives_every_loss_within_its_parity_and_refuses_more)
{
    for (u8 parity = 0; parity <= ERASURE_PARITY_MAX; parity++)
        for (u8 data = 1; data + parity <= ERASURE_CELLS_MAX; data++) {
            check_each_loss((struct erasure_code){data, parity}, 5); /* ISA-L's scalar code */
            check_each_loss((struct erasure_code){data, parity}, CELL_BYTES_MAX);
        }
}

TEST_MAIN(RUN(erasure, the_parity_is_that_of_the_stored_format),
          RUN(erasure, every_code_survives_every_loss_within_its_parity_and_refuses_more))
