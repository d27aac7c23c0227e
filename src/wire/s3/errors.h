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
    X(S3_BAD_KEY, 400, "InvalidURI", "An object name must be UTF-8 without the byte 0.")           \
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
      "At least one of the pre-conditions you specified did not hold")                             \
    X(S3_ACCESS_DENIED, 403, "AccessDenied", "The user's rules do not allow this request.")        \
    X(S3_UNSIGNED_REQUEST, 403, "AccessDenied",                                                    \
      "An unsigned request can only read objects of a bucket with public=yes.")                    \
    X(S3_NOT_LOCAL, 403, "AccessDenied",                                                           \
      "A cluster without users serves only clients on the node's host, which name it by its "      \
      "address or as localhost.")                                                                  \
    X(S3_UNKNOWN_KEY, 403, "InvalidAccessKeyId",                                                   \
      "No user has this access key, or it has expired.")                                           \
    X(S3_BAD_SESSION, 400, "InvalidToken",                                                         \
      "The session token is not valid with this access key, or it was revoked.")                   \
    X(S3_SESSION_EXPIRED, 400, "ExpiredToken", "The session token has expired.")                   \
    X(S3_BAD_WEB_IDENTITY, 400, "InvalidIdentityToken",                                            \
      "The token's user does not exist, is off, or may not log in from here.")                     \
    X(S3_BAD_STS_PARAMETER, 400, "ValidationError",                                                \
      "The parameters are WebIdentityToken, RoleArn, RoleSessionName and DurationSeconds (1 to "   \
      "43200). Session policies are not supported.")                                               \
    X(S3_NOT_READY, 503, "ServiceUnavailable",                                                     \
      "This node has no current cluster map, or is stopping.")                                     \
    X(S3_NEEDS_LEVEL, 501, "NotImplemented",                                                       \
      "Buckets need format level 3: upgrade all nodes, then run quorate version raise.")           \
    X(S3_NEEDS_MASTER_KEY, 501, "NotImplemented",                                                  \
      "Server-side encryption needs nodes that run with a master key.")                            \
    X(S3_UNAVAILABLE, 503, "ServiceUnavailable",                                                   \
      "The bucket's metadata has no leader in reach. Nothing was changed.")                        \
    X(S3_TOO_FEW_NODES, 503, "ServiceUnavailable",                                                 \
      "Too few of the nodes that hold fragments are in reach. Nothing was changed.")               \
    X(S3_SLOW_DOWN, 503, "SlowDown",                                                               \
      "The node is at a limit of memory or of requests. Nothing was changed.")                     \
    X(S3_LEASE_EXPIRED, 503, "ServiceUnavailable",                                                 \
      "The transfer paused for longer than garbage-delay. Nothing was changed.")                   \
    X(S3_OVER_QUOTA, 403, "QuotaExceeded", "The bucket is at its quota. Nothing was changed.")     \
    X(S3_DISK_FULL, 507, "InsufficientStorage", "Too few nodes have space. Nothing was changed.")  \
    X(S3_UNKNOWN_OUTCOME, 500, "InternalError",                                                    \
      "The request may or may not have been carried out.")                                         \
    X(S3_UNREADABLE, 500, "InternalError",                                                         \
      "Too few fragments of the object are intact. See quorate bucket check.")                     \
    X(S3_CLIENT_GONE, 400, "RequestTimeout", "The connection ended before the request did.")       \
    X(S3_NO_BUCKET, 404, "NoSuchBucket", "The specified bucket does not exist")                    \
    X(S3_NO_KEY, 404, "NoSuchKey", "The specified key does not exist.")                            \
    X(S3_NO_VERSION, 404, "NoSuchVersion",                                                         \
      "Buckets have no versions: the only version id is null.")                                    \
    X(S3_NO_UPLOAD, 404, "NoSuchUpload",                                                           \
      "The upload does not exist. It may have been completed or aborted.")                         \
    X(S3_NO_CORS, 404, "NoSuchCORSConfiguration", "The bucket has no CORS rules.")                 \
    X(S3_NO_LIFECYCLE, 404, "NoSuchLifecycleConfiguration", "The bucket has no lifecycle rules.")  \
    X(S3_BUCKET_EXISTS, 409, "BucketAlreadyOwnedByYou", "The bucket exists already.")              \
    X(S3_NAME_TAKEN, 409, "BucketAlreadyExists", "A keyspace of another model has this name.")     \
    X(S3_TOO_MANY_BUCKETS, 400, "TooManyBuckets",                                                  \
      "The cluster has reached its limit of keyspaces or partitions.")                             \
    X(S3_BUCKET_NOT_EMPTY, 409, "BucketNotEmpty", "The bucket has objects.")                       \
    X(S3_BAD_ARGUMENT, 400, "InvalidArgument", "A parameter or a header has an invalid value.")    \
    X(S3_BAD_WRITE_CONDITION, 501, "NotImplemented",                                               \
      "A write takes either If-Match with one ETag, or If-None-Match: *.")                         \
    X(S3_BAD_HEADER, 400, "InvalidArgument",                                                       \
      "A header to be stored has an invalid name or value.")                                       \
    X(S3_METADATA_TOO_LARGE, 400, "MetadataTooLarge",                                              \
      "An object has at most 2 KiB of x-amz-meta headers, and 8 KiB of headers.")                  \
    X(S3_BAD_TAG, 400, "InvalidTag",                                                               \
      "An object has at most 10 tags, with distinct keys of 1 to 128 characters and values of at " \
      "most 256.")                                                                                 \
    X(S3_TOO_LARGE, 400, "EntityTooLarge",                                                         \
      "The body is larger than allowed. One PUT or part has at most 5 GiB.")                       \
    X(S3_TOO_SMALL, 400, "EntityTooSmall",                                                         \
      "The body is smaller than allowed. Each part but the last has at least 5 MiB.")              \
    X(S3_BAD_PART, 400, "InvalidPart", "A part is missing, or has another ETag or checksum.")      \
    X(S3_BAD_PART_ORDER, 400, "InvalidPartOrder", "The parts must be listed in ascending order.")  \
    X(S3_BAD_PART_NUMBER, 416, "InvalidPartNumber", "The object has fewer parts.")                 \
    X(S3_RANGE_AND_PART, 400, "InvalidRequest", "A request has either Range or partNumber.")       \
    X(S3_OTHER_ALGORITHM, 400, "InvalidRequest",                                                   \
      "The checksum's algorithm or type is unknown, or differs from the upload's.")                \
    X(S3_WRONG_OBJECT_SIZE, 400, "InvalidRequest",                                                 \
      "The parts do not add up to x-amz-mp-object-size.")                                          \
    X(S3_WRONG_OFFSET, 400, "InvalidWriteOffset",                                                  \
      "The write offset is not the size of the object.")                                           \
    X(S3_TOO_MANY_PARTS, 400, "TooManyParts",                                                      \
      "An object has at most 10,000 parts. Copy it to join them.")                                 \
    X(S3_CONFLICT, 409, "OperationAborted",                                                        \
      "Another request has changed the object meanwhile. Try again.")                              \
    X(S3_BAD_COPY_SOURCE, 400, "InvalidArgument",                                                  \
      "x-amz-copy-source must be BUCKET/KEY, and a range of it bytes=FIRST-LAST.")                 \
    X(S3_COPY_ONTO_ITSELF, 400, "InvalidRequest",                                                  \
      "A copy of an object onto itself must replace its metadata or its tags.")                    \
    X(S3_BAD_RULE, 400, "InvalidRequest",                                                          \
      "A rule has an invalid value, or lacks an element that it needs.")                           \
    X(S3_UNKNOWN_RULE, 501, "NotImplemented",                                                      \
      "A rule asks for transitions, versions or another feature that is not implemented.")         \
    X(S3_CORS_REFUSED, 403, "AccessForbidden",                                                     \
      "No CORS rule of the bucket allows this origin, method and headers.")                        \
    X(S3_BAD_FORM, 400, "MalformedPOSTRequest",                                                    \
      "The body is not multipart/form-data with distinct fields, a key, and then a file.")         \
    X(S3_LINK_CHANGING, 503, "ServiceUnavailable",                                                 \
      "The bucket's link to another cluster is being created or dropped. Nothing was changed.")    \
    X(S3_SOURCE_UNAVAILABLE, 503, "ServiceUnavailable",                                            \
      "The source of this cache is out of reach; see quorate link status. Nothing was changed.")   \
    X(S3_SOURCE_REFUSES, 403, "AccessDenied",                                                      \
      "The source of this cache refuses the link's user; see quorate link status.")                \
    X(S3_NOT_THE_SOURCE, 503, "ServiceUnavailable",                                                \
      "The link's source does not exist, was created again, or is a cache. Nothing was changed.")  \
    X(S3_NOT_FOR_CACHE, 501, "NotImplemented",                                                     \
      "A cache has no lifecycle rules, and copies objects only within itself.")                    \
    X(S3_BUCKET_HAS_LINK, 409, "InvalidBucketState",                                               \
      "The bucket is a cache of another cluster. Run quorate link drop first.")                    \
    X(S3_BAD_POLICY, 400, "InvalidPolicyDocument",                                                 \
      "The policy is not base64 of JSON with an expiration and valid conditions.")                 \
    X(S3_ELSEWHERE, 403, "AccessDenied",                                                           \
      "ELSEWHERE: the bucket has residency=strict, and this node is outside its datacentres. Use " \
      "another endpoint.")                                                                         \
    X(S3_RESIDENCY, 403, "AccessDenied",                                                           \
      "RESIDENCY: the bucket's objects may not be copied to a bucket with a weaker residency, or " \
      "to another cluster.")                                                                       \
    X(S3_NO_TAGS, 404, "NoSuchTagSet", "The bucket has no tags.")                                  \
    X(S3_TAGS_NEED_LEVEL, 501, "NotImplemented",                                                   \
      "Bucket tags need format level 4: upgrade all nodes, then run quorate version raise.")       \
    X(S3_BAD_BUCKET_TAG, 400, "InvalidTag",                                                        \
      "A bucket has at most 50 tags, with distinct keys of 1 to 128 characters and values of at "  \
      "most 256.")                                                                                 \
    X(S3_NO_POLICY, 404, "NoSuchBucketPolicy", "The bucket has no policy.")                        \
    X(S3_NO_LOCK, 404, "ObjectLockConfigurationNotFoundError", "The bucket has no object lock.")   \
    X(S3_NOT_LOCKABLE, 400, "InvalidRequest", "Bucket is missing Object Lock Configuration")       \
    X(S3_NO_ENCRYPTION, 404, "ServerSideEncryptionConfigurationNotFoundError",                     \
      "The node runs without a master key.")                                                       \
    X(S3_NO_REPLICATION, 404, "ReplicationConfigurationNotFoundError",                             \
      "The bucket has no replication rules.")                                                      \
    X(S3_NO_WEBSITE, 404, "NoSuchWebsiteConfiguration", "The bucket is no website.")               \
    X(S3_NO_ACCESS_BLOCK, 404, "NoSuchPublicAccessBlockConfiguration",                             \
      "The bucket has no public access block.")                                                    \
    X(S3_WRONG_OWNER, 403, "AccessDenied", "The owner of every bucket is quorate.")                \
    X(S3_UNKNOWN_GRANT, 501, "NotImplemented", "The only ACL is full control for the owner.")      \
    X(S3_STAYS_PUBLIC, 501, "NotImplemented",                                                      \
      "No ACL or policy restricts a bucket with public=yes. Run quorate ks set NAME public=no.")   \
    X(S3_BAD_RULE_ID, 400, "InvalidArgument",                                                      \
      "The IDs of rules must differ, and have at most 255 characters.")                            \
    X(S3_BAD_RULE_DAYS, 400, "InvalidArgument", "The days of a rule must be from 1 to 1,000,000.") \
    X(S3_POLICY_REFUSES, 403, "AccessDenied",                                                      \
      "Invalid according to Policy: a condition fails, or a field has no condition.")

enum s3_error {
#define S3_ERROR_ENUM(name, status, code, message) name,
    S3_ERROR_LIST(S3_ERROR_ENUM)
#undef S3_ERROR_ENUM
};

#define S3_ERROR_ONE(name, status, code, message) 1,
#define S3_ERRORS                                 sizeof((char[]){S3_ERROR_LIST(S3_ERROR_ONE)})

struct s3_error_row {
    u32 status;
    const char *code, *message;
};
extern const struct s3_error_row s3_errors[];
