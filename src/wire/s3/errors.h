/* The errors of the S3 API. Clients act on the code and the status. Several errors share a code, so
 * that the message can name the cause. */
#pragma once

#include "base/types.h"

#define S3_ERROR_LIST(X)                                                                           \
    X(S3_OK, 200, "", "")                                                                          \
    X(S3_BAD_URI, 400, "InvalidURI", "The request target is not a path with valid escapes.")       \
    X(S3_BAD_QUERY, 400, "InvalidArgument", "The query repeats a parameter, or has too many.")     \
    X(S3_BAD_BUCKET_NAME, 400, "InvalidBucketName",                                                \
      "A bucket name has 3 to 63 lower-case letters, digits, dots and hyphens.")                   \
    X(S3_BAD_KEY, 400, "InvalidURI", "An object name must be UTF-8.")                              \
    X(S3_KEY_TOO_LONG, 400, "KeyTooLongError", "An object name has at most 1024 bytes.")           \
    X(S3_REPEATED_HEADER, 400, "InvalidArgument", "The request has two values for one header.")    \
    X(S3_UNKNOWN_OPERATION, 501, "NotImplemented",                                                 \
      "This server does not implement the operation, or one of its parameters.")                   \
    X(S3_UNKNOWN_HEADER, 501, "NotImplemented",                                                    \
      "An x-amz header asks for a feature that this operation does not implement.")                \
    X(S3_UNKNOWN_SIGNATURE, 400, "InvalidRequest", "Sign the request with AWS4-HMAC-SHA256.")      \
    X(S3_TWO_SIGNATURES, 400, "InvalidArgument", "The request has more than one signature.")       \
    X(S3_BAD_AUTHORIZATION, 400, "AuthorizationHeaderMalformed",                                   \
      "The Authorization header or its date is malformed.")                                        \
    X(S3_BAD_PRESIGNATURE, 400, "AuthorizationQueryParametersError",                               \
      "The signature's parameters are malformed, or last longer than 7 days.")                     \
    X(S3_CLOCK_SKEW, 403, "RequestTimeTooSkewed",                                                  \
      "The request's time differs from the server's by more than 15 minutes.")                     \
    X(S3_EXPIRED, 403, "AccessDenied", "Request has expired")                                      \
    X(S3_UNSIGNED_HEADER, 403, "AccessDenied",                                                     \
      "The signature must cover Host and every x-amz header.")                                     \
    X(S3_WRONG_SIGNATURE, 403, "SignatureDoesNotMatch",                                            \
      "The signature is wrong. Check the secret key.")                                             \
    X(S3_BAD_PAYLOAD_HASH, 400, "InvalidArgument",                                                 \
      "x-amz-content-sha256 is missing, or has an unknown form.")                                  \
    X(S3_WRONG_PAYLOAD_HASH, 400, "XAmzContentSHA256Mismatch",                                     \
      "The body does not match x-amz-content-sha256.")                                             \
    X(S3_BAD_MD5, 400, "InvalidDigest", "Content-MD5 is not the base64 of 16 bytes.")              \
    X(S3_WRONG_MD5, 400, "BadDigest", "The body does not match Content-MD5.")                      \
    X(S3_BAD_CHECKSUM, 400, "InvalidRequest",                                                      \
      "The request must have at most one checksum, in base64, and send the one that it "           \
      "announces.")                                                                                \
    X(S3_WRONG_CHECKSUM, 400, "BadDigest", "The body does not match its checksum.")                \
    X(S3_NO_DECODED_LENGTH, 411, "MissingContentLength",                                           \
      "x-amz-decoded-content-length is not a number.")                                             \
    X(S3_BAD_CHUNK, 400, "InvalidRequest", "The body is not valid aws-chunked.")                   \
    X(S3_WRONG_LENGTH, 400, "IncompleteBody", "The body does not have the announced length.")      \
    X(S3_BAD_XML, 400, "MalformedXML", "The XML is malformed, has a DTD, or exceeds a limit.")     \
    X(S3_BAD_RANGE, 416, "InvalidRange", "The range begins behind the end of the object.")         \
    X(S3_NOT_MODIFIED, 304, "NotModified", "Not Modified")                                         \
    X(S3_PRECONDITION_FAILED, 412, "PreconditionFailed",                                           \
      "A condition of the request does not hold.")

enum s3_error {
#define S3_ERROR_ENUM(name, status, code, message) name,
    S3_ERROR_LIST(S3_ERROR_ENUM)
#undef S3_ERROR_ENUM
};

struct s3_error_row {
    u32 status;
    const char *code, *message;
};
extern const struct s3_error_row s3_errors[];
