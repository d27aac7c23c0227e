#include "base/crc.h"
#include "base/testing/test.h"

static u32 crc32c_by_bits(const u8 *at, size_t bytes)
{
    u32 state = UINT32_MAX;

    for (size_t i = 0; i < bytes; i++) {
        state ^= at[i];
        for (int bit = 0; bit < 8; bit++) state = state >> 1 ^ (state & 1 ? 0x82f63b78 : 0);
    }
    return ~state;
}

TEST(crc, gives_the_check_values)
{
    CHECK_EQ(crc32c("123456789", 9), 0xe3069283);
    CHECK_EQ(crc64_jones("123456789", 9), 0xe9c6d914c4b8d9ca);
}

/* Short and long inputs take different routines. */
TEST(crc, is_the_same_for_any_length_and_split)
{
    u8 bytes[400];

    for (size_t i = 0; i < sizeof bytes; i++) bytes[i] = (u8)(i * 167 + 13);
    for (size_t len = 0; len <= sizeof bytes; len++) {
        u32 expected = crc32c_by_bits(bytes, len);
        for (size_t cut = 0; cut <= len; cut++)
            CHECK_EQ(crc32c_more(crc32c(bytes, cut), bytes + cut, len - cut), expected);
    }
}

TEST_MAIN(RUN(crc, gives_the_check_values), RUN(crc, is_the_same_for_any_length_and_split))
