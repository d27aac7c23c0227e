#include "wire/s3/errors.h"

const struct s3_error_row s3_errors[] = {
#define S3_ERROR_ROW(name, status, code, message) [name] = {status, code, message},
    S3_ERROR_LIST(S3_ERROR_ROW)
#undef S3_ERROR_ROW
};
