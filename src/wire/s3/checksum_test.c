#include "wire/s3/checksum.h"

#include "base/testing/test.h"

static bool are_equal(struct s3_digest a, struct s3_digest b)
{
    return str_equal(s3_digest_str(&a), s3_digest_str(&b));
}

/* The values are those of Python's zlib, hashlib, xxhash and awscrt. */
TEST(checksum, each_algorithm_gives_its_known_value_however_the_input_is_split)
{
    static const char text[] = "123456789",
                      *const known[][2] = {
                          {"CRC32", "y/Q5Jg=="},
                          {"CRC32C", "4waSgw=="},
                          {"CRC64NVME", "rosUhgp5mIg="},
                          {"MD5", "JfnnlDI7RTiF9RgfG2JNCw=="},
                          {"SHA1", "98O8HYCOBHMq32eZZczDTKeuNEE="},
                          {"SHA256", "FeKw08M4keuw8e9gnsQZQgwg4yDOlMZfvIwzEkSOsiU="},
                          {"SHA512", "2eZ2LdHI6vbWGzxhkvxAjU1tXxF20MKRabwk5xw/"
                                     "J0rSf81YEbMT1oH35V7ALXPUmclUVba1u1A6z1dPuo/+hQ=="},
                          {"XXHASH64", "jLhB20DmroM="},
                          {"XXHASH3", "ctyxi2ehff8="},
                          {"XXHASH128", "MxGUd+3l3NXpcWQnaB1YYA=="},
                      };

    CHECK_EQ(ARRAY_LEN(known), S3_ALGORITHMS - 1);
    for (size_t i = 0; i < ARRAY_LEN(known); i++) {
        enum s3_algorithm algorithm = s3_algorithm_named(str_of(known[i][0]));
        struct s3_digest wanted;
        struct s3_checksum c;
        CHECK(s3_digest_read(algorithm, str_of(known[i][1]), &wanted));
        s3_checksum_init(&c, algorithm);
        for (size_t cut = 0; cut < sizeof text; cut++) {
            s3_checksum_add(&c, str_from(text, cut));
            s3_checksum_add(&c, str_of(text + cut));
            CHECK(are_equal(s3_checksum_take(&c), wanted));
        }
        s3_checksum_done(&c);
    }
}

TEST(checksum, the_crcs_of_two_parts_give_that_of_the_whole)
{
    u8 bytes[300];

    for (size_t i = 0; i < sizeof bytes; i++) bytes[i] = (u8)(i * i + 1);
    for (enum s3_algorithm a = S3_CRC32; a <= S3_CRC64NVME; a++)
        for (size_t cut = 0; cut <= sizeof bytes; cut++) {
            struct s3_digest first = s3_digest_of(a, str_from(bytes, cut));
            struct s3_digest second = s3_digest_of(a, str_from(bytes + cut, sizeof bytes - cut));
            CHECK(are_equal(s3_digest_combine(&first, &second, sizeof bytes - cut),
                            s3_digest_of(a, str_from(bytes, sizeof bytes))));
        }
}

TEST_MAIN(RUN(checksum, each_algorithm_gives_its_known_value_however_the_input_is_split),
          RUN(checksum, the_crcs_of_two_parts_give_that_of_the_whole))
