/* The checksum algorithms of the S3 API, over bytes that come in pieces. A digest is big-endian. */
#pragma once

#include "base/str.h"

#define S3_DIGEST_BYTES_MAX 64

/* Stored numbers. */
enum s3_algorithm {
    S3_NO_ALGORITHM,
    S3_CRC32,
    S3_CRC32C,
    S3_CRC64NVME,
    S3_MD5,
    S3_SHA1,
    S3_SHA256,
    S3_SHA512,
    S3_XXHASH64,
    S3_XXHASH3,
    S3_XXHASH128,
    S3_ALGORITHMS
};

enum s3_algorithm s3_algorithm_named(str name);             /* in any case */
const char *s3_algorithm_name(enum s3_algorithm algorithm); /* in lower case */

struct s3_digest {
    enum s3_algorithm algorithm;
    u8 bytes[S3_DIGEST_BYTES_MAX];
};
str s3_digest_str(const struct s3_digest *digest);
bool s3_digest_read(enum s3_algorithm algorithm, str base64, struct s3_digest *out);

struct s3_checksum { /* zero: it computes nothing */
    enum s3_algorithm algorithm;
    u64 crc;
    void *state; /* of OpenSSL or xxHash */
};

void s3_checksum_init(struct s3_checksum *c, enum s3_algorithm algorithm);
void s3_checksum_done(struct s3_checksum *c);
void s3_checksum_add(struct s3_checksum *c, str bytes);
struct s3_digest s3_checksum_take(struct s3_checksum *c); /* the next bytes begin a new digest */

struct s3_digest s3_digest_of(enum s3_algorithm algorithm, str bytes);

/* The CRC of a concatenation, for multipart uploads with a FULL_OBJECT checksum. */
bool s3_algorithm_combines(enum s3_algorithm algorithm);
struct s3_digest s3_digest_combine(const struct s3_digest *first, const struct s3_digest *second,
                                   u64 second_bytes);
