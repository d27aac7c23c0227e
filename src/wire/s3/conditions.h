/* Ranges and conditions of reads (RFC 9110, sections 13 and 14). */
#pragma once

#include "wire/s3/request.h"

struct s3_range {
    u64 first, bytes;
    bool is_partial; /* the response is 206 */
};

/* A header that is missing or malformed, or that has several ranges, selects the whole object. */
MUST_USE enum s3_error s3_range_of(str header, u64 object_bytes, struct s3_range *out);

struct s3_conditions { /* `at` is NULL for a missing header */
    str match, none_match, modified_since, unmodified_since;
};

/* `etag` has no quotes. Returns S3_OK, S3_NOT_MODIFIED or S3_PRECONDITION_FAILED. */
MUST_USE enum s3_error s3_conditions_check(const struct s3_conditions *c, str etag, i64 modified_s);
