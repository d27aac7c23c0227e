/* Requests that others have signed: the examples of AWS's documentation, and those of boto3 that
 * tests/s3/record.py has recorded. */
#include "base/testing/test.h"
#include "wire/s3/testing/exchange.h"
#include "wire/s3/text.h"

#include <glob.h>
#include <stdio.h>

#define RECORDED "tests/tooling/fuzz/corpus/s3_request_fuzz/"

static struct buf read_file(const char *path)
{
    struct buf text = {0};
    FILE *file = fopen(path, "rb");

    CHECK(file);
    buf_extend(&text, fread(buf_reserve(&text, 16 * KIB), 1, 16 * KIB, file));
    CHECK(feof(file) && !fclose(file));
    return text;
}

/* The error of the request after `from` is replaced by `to`, this many seconds after its signing. */
static enum s3_error error_of(const struct buf *request, const char *from, const char *to,
                              i64 delay_s)
{
    struct exchange x = {EXAMPLE_TIME + delay_s, .piece_bytes = 1000};
    const u8 *found = memmem(buf_bytes(request), request->len, from, strlen(from));
    struct buf changed = {0};

    CHECK(found);
    buf_append_str(&changed, buf_str(request));
    buf_splice(&changed,
               (struct splice){(size_t)(found - buf_bytes(request)), strlen(from), str_of(to)});
    exchange_run(&x, buf_str(&changed));
    CHECK(x.is_http && (x.error || x.signing));
    exchange_done(&x);
    buf_done(&changed);
    return x.error;
}

/* A file's name begins with its operation. */
TEST(signature, each_recorded_request_is_verified_and_recognized)
{
    bool is_seen[S3_OPERATIONS] = {
        [S3_POST_OBJECT] = true,  [S3_PREFLIGHT_OBJECT] = true, [S3_PREFLIGHT_BUCKET] = true,
        [S3_LINK_CHANGES] = true, [S3_LINK_LIST] = true,        [S3_LINK_FETCH] = true};
    glob_t files;

    CHECK(!glob(RECORDED "[A-Z]*.http", 0, NULL, &files));
    for (size_t i = 0; i < files.gl_pathc; i++) {
        struct buf request = read_file(files.gl_pathv[i]);
        struct exchange x = {EXAMPLE_TIME, .piece_bytes = 7};
        str name = str_of(files.gl_pathv[i] + strlen(RECORDED));
        exchange_run(&x, buf_str(&request));
        if (!x.is_http || x.error || !x.signing ||
            !str_equal(s3_take_until(&name, '.'), str_of(s3_operation_name(x.operation))))
            fail_msg("%s: %s", files.gl_pathv[i], s3_errors[x.error].message);
        is_seen[x.operation] = true;
        exchange_done(&x);
        buf_done(&request);
    }
    for (u32 i = S3_GET_VERSIONING; i <= S3_DELETE_BUCKET_TAGGING; i++)
        is_seen[i] = true; /* tests/s3/api/rights.py signs these */
    for (u32 i = 0; i < S3_OPERATIONS; i++) CHECK(is_seen[i]);
    globfree(&files);
}

TEST(signature, covers_the_method_the_name_the_parameters_and_the_amz_headers)
{
    const char *const paths[] = {RECORDED "UploadPart.header.http",
                                 RECORDED "UploadPart.v4-url.http",
                                 RECORDED "UploadPart.v2-url.http"};

    for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
        struct buf r = read_file(paths[i]);
        CHECK_EQ(error_of(&r, "\r\n", "\r\nX-Other: 1\r\n", 0), S3_OK);
        CHECK_EQ(error_of(&r, "PUT", "GET", 0), S3_WRONG_SIGNATURE);
        CHECK_EQ(error_of(&r, "/box/", "/fox/", 0), S3_WRONG_SIGNATURE);
        CHECK_EQ(error_of(&r, "/box/", "/box//", 0), S3_WRONG_SIGNATURE);
        CHECK_EQ(error_of(&r, "partNumber=1", "partNumber=2", 0), S3_WRONG_SIGNATURE);
        CHECK_EQ(error_of(&r, "?", "?x-amz-copy-source=a/b&", 0), S3_WRONG_SIGNATURE);
        CHECK_EQ(error_of(&r, "\r\n", "\r\nx-amz-copy-source: a/b\r\n", 0),
                 i < 2 ? S3_UNSIGNED_HEADER : S3_WRONG_SIGNATURE);
        CHECK_EQ(error_of(&r, "P", "P", i ? 3600 : 900), S3_OK);
        CHECK_EQ(error_of(&r, "P", "P", i ? 3601 : 901), i ? S3_EXPIRED : S3_CLOCK_SKEW);
        CHECK_EQ(error_of(&r, "P", "P", -901), i < 2 ? S3_CLOCK_SKEW : S3_OK);
        buf_done(&r);
    }
}

TEST(signature, a_malformed_credential_is_named)
{
    struct buf header = read_file(RECORDED "UploadPart.header.http"),
               url = read_file(RECORDED "UploadPart.v4-url.http");

    CHECK_EQ(error_of(&header, "AWS4-HMAC-SHA256 ", "AWS3 ", 0), S3_UNKNOWN_SIGNATURE);
    CHECK_EQ(error_of(&header, "/20130524/", "/20130523/", 0), S3_BAD_AUTHORIZATION);
    CHECK_EQ(error_of(&header, "/s3/", "/sts/", 0), S3_BAD_AUTHORIZATION);
    CHECK_EQ(error_of(&header, "T000000Z", "T240000Z", 0), S3_BAD_AUTHORIZATION);
    CHECK_EQ(error_of(&header, "host;", "", 0), S3_UNSIGNED_HEADER);
    CHECK_EQ(error_of(&header, "?", "?Signature=x&", 0), S3_TWO_SIGNATURES);
    CHECK_EQ(error_of(&url, "Expires=3600", "Expires=604801", 0), S3_BAD_PRESIGNATURE);
    buf_done(&header);
    buf_done(&url);
}

/* 65 KiB of the letter a, in two chunks and the empty one. */
static struct buf chunked_example(const char *head, const char *const signatures[3],
                                  const char *trailer)
{
    static const size_t lengths[] = {64 * KIB, KIB, 0};
    struct buf body = {0}, request = {0};

    for (size_t i = 0; i < ARRAY_LEN(lengths); i++) {
        buf_printf(&body, "%zx;chunk-signature=%s\r\n", lengths[i], signatures[i]);
        memset(buf_reserve(&body, lengths[i]), 'a', lengths[i]);
        buf_extend(&body, lengths[i]);
        buf_printf(&body, "%s\r\n", lengths[i] ? "" : trailer);
    }
    buf_printf(&request,
               "PUT /examplebucket/chunkObject.txt HTTP/1.1\r\nHost: s3.amazonaws.com\r\n"
               "x-amz-date: 20130524T000000Z\r\nx-amz-storage-class: REDUCED_REDUNDANCY\r\n"
               "Content-Encoding: aws-chunked\r\nx-amz-decoded-content-length: "
               "66560\r\nContent-Length: %zu\r\n"
               "Authorization: AWS4-HMAC-SHA256 "
               "Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request,%s\r\n\r\n",
               body.len, head);
    buf_append_str(&request, buf_str(&body));
    buf_done(&body);
    return request;
}

TEST(signature, each_chunk_is_signed)
{
    struct buf r = chunked_example(
        "SignedHeaders=content-encoding;content-length;host;x-amz-content-sha256;x-amz-date;"
        "x-amz-decoded-content-length;x-amz-storage-class,"
        "Signature=4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9\r\n"
        "x-amz-content-sha256: STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
        (const char *[]){"ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648",
                         "0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497",
                         "b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9"},
        "");

    CHECK_EQ(error_of(&r, "aaaa", "aaaa", 0), S3_OK);
    CHECK_EQ(error_of(&r, "aaaa", "aaab", 0), S3_WRONG_SIGNATURE);
    CHECK_EQ(error_of(&r, "=b6c6", "=b6c7", 0), S3_WRONG_SIGNATURE);
    buf_done(&r);
}

TEST(signature, the_trailer_is_signed)
{
    struct buf r = chunked_example(
        "SignedHeaders=content-encoding;host;x-amz-content-sha256;x-amz-date;"
        "x-amz-decoded-content-length;x-amz-storage-class;x-amz-trailer,"
        "Signature=106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e\r\n"
        "x-amz-content-sha256: STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER\r\n"
        "x-amz-trailer: x-amz-checksum-crc32c",
        (const char *[]){"b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2",
                         "1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7",
                         "2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992"},
        "x-amz-checksum-crc32c:sOO8/Q==\r\n"
        "x-amz-trailer-signature:"
        "d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n");

    CHECK_EQ(error_of(&r, "aaaa", "aaaa", 0), S3_OK);
    CHECK_EQ(error_of(&r, "sOO8", "sOO9", 0), S3_WRONG_SIGNATURE);
    buf_done(&r);
}

TEST_MAIN(RUN(signature, each_recorded_request_is_verified_and_recognized),
          RUN(signature, covers_the_method_the_name_the_parameters_and_the_amz_headers),
          RUN(signature, a_malformed_credential_is_named), RUN(signature, each_chunk_is_signed),
          RUN(signature, the_trailer_is_signed))
