/* One S3 operation with all its attempts: the address, the signature, redirects, renewed credentials
 * and retries. */
#pragma once

#include "cli/backup/s3_http.h"
#include "wire/http/message.h"

struct s3_operation {
    const char *method;
    str path, query, body; /* the path is BUCKET/KEY; the query is encoded */
    struct http_field extra;
    /* What confirms success: the root element of the answer, or a field of its head. */
    const char *result, *result_field;
    u32 retries_max;         /* 0: only time limits the retries */
    size_t object_bytes_max; /* set for a GET of a whole object */

    struct s3_http_response answer; /* the caller frees it */
};

bool s3_operations_configure(const char *endpoint); /* before any thread runs an operation */
bool s3_operation_run(struct s3_operation *op);     /* false: see s3_http_problem */
