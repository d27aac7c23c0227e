/* Which operation a request asks for. A write with an unknown parameter or x-amz header is
 * refused: otherwise `PUT /bucket/key?acl` would overwrite the object with an ACL. */
#pragma once

#include "wire/s3/request.h"

enum s3_operation {
#define OPERATION(id, ...) S3_##id,
#include "wire/s3/operations.def"
#undef OPERATION
    S3_OPERATIONS
};

/* After an error, `refused` is the name of the parameter or header. */
MUST_USE enum s3_error s3_operation_of(const struct s3_request *request, enum s3_operation *out,
                                       str *refused);
const char *s3_operation_name(enum s3_operation operation); /* as in AWS's reference */
