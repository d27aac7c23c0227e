/* Names, operations and bodies, without signatures. */
#include "base/testing/test.h"
#include "wire/s3/testing/exchange.h"

/* `wanted` has the operation, the name and the data of a request that gets no error. */
static void check(const char *line, const char *headers, const char *body, enum s3_error error,
                  const char *wanted)
{
    struct buf text = {0};

    buf_printf(&text, "%s HTTP/1.1\r\n%sContent-Length: %zu\r\n\r\n%s", line, headers, strlen(body),
               body);
    for (size_t piece = 1; piece <= 100; piece *= 10) {
        struct exchange x = {.piece_bytes = piece};
        struct buf found = {0};
        exchange_run(&x, buf_str(&text));
        CHECK(x.is_http);
        assert_string_equal(s3_errors[x.error].message, s3_errors[error].message);
        buf_printf(&found, "%s %.*s ", s3_operation_name(x.operation), STR_ARG(buf_str(&x.name)));
        buf_append_str(&found, buf_str(&x.data));
        buf_append_u8(&found, 0);
        if (!error) assert_string_equal((char *)buf_bytes(&found), wanted);
        buf_done(&found);
        exchange_done(&x);
    }
    buf_done(&text);
}

static void is_served(const char *line, const char *headers, const char *wanted)
{
    check(line, headers, "", S3_OK, wanted);
}
static void is_refused(const char *line, const char *headers, enum s3_error error)
{
    check(line, headers, "", error, "");
}

TEST(request, a_name_is_bytes_and_not_a_path)
{
    is_served("GET /box/a//b/../c/", "", "GetObject box:a//b/../c/ ");
    is_served("GET /box//a+b%20c%2Fd", "", "GetObject box:/a+b c/d ");
    is_served("GET /box/", "", "ListObjects box: ");
    is_served("GET /", "Host: s3.amazonaws.com\r\n", "ListBuckets : ");
    is_served("GET /a/b", "Host: My.Box.s3.amazonaws.com:9379\r\n", "GetObject my.box:a/b ");
    is_served("GET /box/b", "Host: xs3.amazonaws.com\r\n", "GetObject box:b ");
}

TEST(request, bad_names_and_queries_are_refused)
{
    const char *const buckets[] = {"GET /ab",   "GET /Box",      "GET /a..b", "GET /a-.b",
                                   "GET /box.", "GET /10.0.0.1", "GET //key"};
    char line[1100] = "GET /box/";

    for (size_t i = 0; i < ARRAY_LEN(buckets); i++) is_refused(buckets[i], "", S3_BAD_BUCKET_NAME);
    is_refused("GET /box/%4", "", S3_BAD_URI);
    is_refused("GET /box/%ff", "", S3_BAD_KEY);
    is_refused("GET /box?prefix=a&prefix=b", "", S3_BAD_QUERY);
    is_refused("PUT /box/k?x-amz-meta-a=1%0D%0Ab:2", "", S3_BAD_URI);
    is_refused("PUT /box/k?x-amz-meta-a=1", "X-Amz-Meta-A: 2\r\n", S3_REPEATED_HEADER);
    memset(line + strlen(line), 'k', S3_KEY_BYTES_MAX + 1);
    is_refused(line, "", S3_KEY_TOO_LONG);
}

TEST(request, what_is_not_implemented_never_becomes_another_operation)
{
    const char *const lines[] = {"PUT /box/k?retention",
                                 "PUT /box/k?uploadId=1",
                                 "PUT /box/k?partNumber=1",
                                 "PUT /box?versioning",
                                 "GET /box?list-type=3",
                                 "DELETE /box?metrics",
                                 "POST /box/k",
                                 "DELETE /"};
    const char *const headers[] = {"x-amz-acl: public-read\r\n",
                                   "x-amz-object-lock-mode: GOVERNANCE\r\n",
                                   "x-amz-server-side-encryption: aws:kms\r\n",
                                   "x-amz-server-side-encryption-customer-algorithm: AES256\r\n"};

    for (size_t i = 0; i < ARRAY_LEN(lines); i++) is_refused(lines[i], "", S3_UNKNOWN_OPERATION);
    for (size_t i = 0; i < ARRAY_LEN(headers); i++)
        is_refused("PUT /box/k", headers[i], S3_UNKNOWN_HEADER);
    is_refused("PUT /box/k?x-amz-acl=public-read", "", S3_UNKNOWN_HEADER);
    is_refused("PUT /box/k", "x-amz-copy-source: a/b\r\nx-amz-write-offset-bytes: 1\r\n",
               S3_UNKNOWN_HEADER);
    is_served("PUT /box/k?acl", "", "PutObjectAcl box:k ");
    is_served("DELETE /box/k", "x-amz-bypass-governance-retention: true\r\n",
              "DeleteObject box:k ");
    is_served("PUT /box/k?x-id=PutObject", "x-amz-acl: private\r\n", "PutObject box:k ");
}

#define STREAMING                                                                                  \
    "x-amz-content-sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER\r\nx-amz-trailer: "                  \
    "x-amz-checksum-crc32\r\nx-amz-decoded-content-length: 9\r\n"
#define CHUNKS "4\r\n1234\r\n5\r\n56789\r\n0\r\n"
#define CRC    "x-amz-checksum-crc32:y/Q5Jg=="

static void check_body(const char *headers, const char *body, enum s3_error error)
{
    check("PUT /box/k", headers, body, error, "PutObject box:k 123456789");
}

TEST(body, each_announced_digest_is_verified)
{
    static const struct {
        const char *header;
        enum s3_error error;
    } digests[] = {
        {CRC "\r\n", S3_WRONG_CHECKSUM},
        {"Content-MD5: JfnnlDI7RTiF9RgfG2JNCw==\r\n", S3_WRONG_MD5},
        {"x-amz-content-sha256: "
         "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225\r\n",
         S3_WRONG_PAYLOAD_HASH},
    };

    for (size_t i = 0; i < ARRAY_LEN(digests); i++) {
        check_body(digests[i].header, "123456789", S3_OK);
        check_body(digests[i].header, "123456780", digests[i].error);
    }
    check_body("Content-MD5: y/Q5Jg==\r\n", "", S3_BAD_MD5);
    check_body("x-amz-checksum-crc16: AAA=\r\n", "", S3_BAD_CHECKSUM);
    check_body(CRC "\r\nx-amz-checksum-crc32c: AAAAAA==\r\n", "", S3_BAD_CHECKSUM);
    check_body("x-amz-sdk-checksum-algorithm: CRC32\r\n", "", S3_BAD_CHECKSUM);
    check_body("x-amz-trailer: x-amz-checksum-crc32\r\n", "", S3_BAD_CHECKSUM);
    check_body("x-amz-content-sha256: STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD\r\n", "",
               S3_BAD_PAYLOAD_HASH);
}

TEST(body, chunks_must_be_complete_and_end_with_their_checksum)
{
    char cut[] = CHUNKS CRC "\r\n";

    check_body(STREAMING, CHUNKS CRC "\r\n\r\n", S3_OK);
    check_body(STREAMING, CHUNKS CRC "\n\r\n\r\n", S3_OK);
    check_body(STREAMING, CHUNKS "x-amz-checksum-crc32:AAAAAA==\r\n\r\n", S3_WRONG_CHECKSUM);
    check_body(STREAMING, CHUNKS "x-amz-checksum-crc32c:y/Q5Jg==\r\n\r\n", S3_BAD_CHECKSUM);
    check_body(STREAMING, CHUNKS CRC "\r\n\r\n1\r\nx\r\n", S3_BAD_CHUNK);
    check_body(STREAMING, "4\r\n12345\r\n", S3_BAD_CHUNK);
    check_body(STREAMING, "-4\r\n", S3_BAD_CHUNK);
    check_body(STREAMING, "10000000000000004\r\n", S3_BAD_CHUNK);
    check_body(STREAMING, "a\r\n", S3_WRONG_LENGTH);
    check_body(STREAMING, "1\r\n1\r\n0\r\n" CRC "\r\n\r\n", S3_WRONG_LENGTH);
    for (size_t len = strlen(cut); len--;) {
        cut[len] = 0;
        check_body(STREAMING, cut, S3_WRONG_LENGTH);
    }
}

TEST_MAIN(RUN(request, a_name_is_bytes_and_not_a_path),
          RUN(request, bad_names_and_queries_are_refused),
          RUN(request, what_is_not_implemented_never_becomes_another_operation),
          RUN(body, each_announced_digest_is_verified),
          RUN(body, chunks_must_be_complete_and_end_with_their_checksum))
