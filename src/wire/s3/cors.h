/* The CORS rules of a bucket: a CORSConfiguration document. */
#pragma once

#include "wire/s3/xml.h"

struct s3_cors_request {
    str origin, method;
    str headers; /* of a preflight: names with commas between them */
};

MUST_USE enum s3_error s3_cors_check(const struct s3_element *configuration);
/* The first CORSRule that allows the request; NULL: none does. `is_for_all`: its origin is `*`. */
const struct s3_element *s3_cors_match(const struct s3_element *configuration,
                                       const struct s3_cors_request *request, bool *is_for_all);
/* Appends the texts of a rule's elements with this name, with commas between them. */
void s3_cors_join(const struct s3_element *rule, const char *name, struct buf *out);
