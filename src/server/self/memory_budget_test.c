#include "server/self/memory_budget.h"

#include "base/testing/test.h"

static const struct node_config lax = {.memory_bytes = 1200 * MIB, .value_bytes_max = MIB};
static const struct node_config strict = {
    .memory_bytes = 1200 * MIB, .value_bytes_max = MIB, .is_memory_strict = true};

/* In MiB, beside 200 MiB of indexes. */
static u64 limit_of(const struct node_config *c, enum memory_kind kind, u64 rows, u64 resident)
{
    struct memory_budget b = {.resident = resident * MIB,
                              .used = {[MEMORY_ROWS] = rows * MIB, [MEMORY_INDEXES] = 200 * MIB}};

    memory_budget_divide(&b, c);
    return b.limit[kind] / MIB;
}

TEST(budget, rows_borrow_only_memory_that_the_process_leaves_unused)
{
    CHECK_EQ(limit_of(&lax, MEMORY_ROWS, 100, 350), 480);
    CHECK_EQ(limit_of(&lax, MEMORY_ROWS, 480, 730), 678);
    CHECK_EQ(limit_of(&lax, MEMORY_ROWS, 678, 1150), 480);
    CHECK_EQ(limit_of(&lax, MEMORY_ROWS, 480, 0), 480);
}

TEST(budget, unexplained_memory_displaces_rows_and_then_indexes)
{
    CHECK_EQ(limit_of(&lax, MEMORY_ROWS, 480, 1300), 380);
    CHECK_EQ(limit_of(&lax, MEMORY_INDEXES, 480, 1300), 300);
    CHECK_EQ(limit_of(&lax, MEMORY_ROWS, 480, 1600), 120);
    CHECK_EQ(limit_of(&lax, MEMORY_INDEXES, 480, 1600), 160);
}

TEST(budget, only_a_strict_node_takes_memory_from_requests)
{
    CHECK_EQ(limit_of(&lax, MEMORY_CONNECTIONS, 480, 2000), 240);
    CHECK_EQ(limit_of(&strict, MEMORY_CONNECTIONS, 100, 400), 240);
    CHECK_EQ(limit_of(&strict, MEMORY_CONNECTIONS, 480, 925), 100);
    CHECK_EQ(limit_of(&strict, MEMORY_CONNECTIONS, 480, 2000), 60);
}

TEST(budget, small_claims_are_met_and_the_rest_goes_by_weight)
{
    struct memory_claim claims[] = {{9000, 3}, {100, 1}, {9000, 1}};

    CHECK_EQ(memory_fair_level(claims, 3, 4100), 1000);
    CHECK_EQ(memory_fair_level(claims, 3, 14100), 5000);
    CHECK_EQ(memory_fair_level(claims, 3, 18100), UINT64_MAX);
}

TEST_MAIN(RUN(budget, rows_borrow_only_memory_that_the_process_leaves_unused),
          RUN(budget, unexplained_memory_displaces_rows_and_then_indexes),
          RUN(budget, only_a_strict_node_takes_memory_from_requests),
          RUN(budget, small_claims_are_met_and_the_rest_goes_by_weight))
