#include "cli/sql/spool.h"

#include "base/testing/test.h"

TEST(spool, returns_in_order_what_did_not_fit_into_memory)
{
    const u64 count = SQL_SPOOL_MEMORY_BYTES / sizeof(u64) + 100;
    struct sql_spool s = {0};
    struct problem error = {0};
    struct buf piece = {0};

    for (u64 i = 0; i < count; i++) CHECK(sql_spool_write(&s, str_from(&i, sizeof i), &error));
    CHECK(sql_spool_seal(&s, &error));
    CHECK_EQ(s.memory.cap, 0);
    for (u64 i = 0; i < count; i++) {
        CHECK(sql_spool_read(&s, sizeof i, &piece, &error));
        CHECK_EQ(get_u64(buf_bytes(&piece)), i);
    }
    CHECK_EQ(sql_spool_unread(&s), 0);
    buf_done(&piece);
    sql_spool_done(&s);
}

TEST(spool, refuses_bytes_beyond_its_limit)
{
    struct sql_spool s = {.bytes_max = 4};
    struct problem error = {0};

    CHECK(sql_spool_write(&s, STR("1234"), &error));
    CHECK(!sql_spool_write(&s, STR("5"), &error));
    assert_string_equal(error.code, "TOOBIG");
    sql_spool_done(&s);
}

TEST_MAIN(RUN(spool, returns_in_order_what_did_not_fit_into_memory),
          RUN(spool, refuses_bytes_beyond_its_limit))
