/* Decodes and verifies the body of a request, in constant memory and without copying its data.
 *
 *     s3_body_init(&b, &request, &options);
 *     for each piece of the HTTP body:
 *         while (piece.len) s3_body_next(&b, &piece, &data);
 *     s3_body_finish(&b, &summary);
 *
 * Data is unverified until s3_body_finish has succeeded, so the caller must not publish it before.
 * After any error only s3_body_done may follow. The decoder borrows nothing, so it can run on a
 * worker thread.
 *
 * The aws-chunked coding, in which the signatures and the trailer are optional:
 *
 *     HEX-LENGTH;chunk-signature=HEX \r\n DATA \r\n     for each chunk
 *     0;chunk-signature=HEX \r\n
 *     x-amz-checksum-NAME:BASE64 \r\n
 *     x-amz-trailer-signature:HEX \r\n
 *     \r\n */
#pragma once

#include "wire/s3/signature.h"

#define S3_BODY_LINE_BYTES_MAX 160

struct s3_body_options {
    const struct s3_signer
        *signer;      /* NULL: no secret is known, and signatures of chunks are ignored */
    bool is_manifest; /* CompleteMultipartUpload: a checksum header describes the object */
    enum s3_algorithm algorithm; /* to compute if the request names none */
};

struct s3_body_summary {
    u64 bytes;
    struct s3_digest md5, checksum;
};

struct s3_body {
    u64 announced_bytes; /* of an aws-chunked body, decoded; else HTTP_LENGTH_UNKNOWN */

    /* The rest is private. */
    u8 state;
    bool has_signatures, has_signer, has_trailer, awaits_checksum, awaits_signature;
    struct s3_signer signer;
    u64 bytes, chunk_left;
    struct s3_checksum sha256, md5, checksum; /* sha256: of the chunk, or of a plain body */
    struct s3_digest given_sha256, given_md5, given_checksum;
    u8 chunk_signature[2 * S3_SIGNATURE_BYTES];
    u8 line[S3_BODY_LINE_BYTES_MAX];
    u32 line_bytes, trailer_lines;
};

MUST_USE enum s3_error s3_body_init(struct s3_body *b, const struct s3_request *request,
                                    const struct s3_body_options *options);
void s3_body_done(struct s3_body *b); /* also after s3_body_init has failed */

/* Takes at least one byte from `input`. `data` is a part of those bytes, and may be empty. */
MUST_USE enum s3_error s3_body_next(struct s3_body *b, str *input, str *data);
MUST_USE enum s3_error s3_body_finish(struct s3_body *b, struct s3_body_summary *out);
