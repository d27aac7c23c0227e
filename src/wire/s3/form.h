/* Uploads from an HTML form: a multipart/form-data body (RFC 7578) with fields and then one file,
 * and the signed policy that the fields must satisfy. */
#pragma once

#include "base/buf.h"
#include "wire/s3/request.h"

#define S3_FORM_BYTES_MAX  (64 * KIB) /* before the file's contents */
#define S3_FORM_FIELDS_MAX 64

struct s3_form {                   /* borrows from the arena */
    str delimiter;                 /* \r\n--BOUNDARY */
    struct http_field_list fields; /* names in lower case and ascending */
    str filename;
    size_t bytes; /* of the body, before the file's contents */
};

/* `start` is the first S3_FORM_BYTES_MAX bytes of the body, or all of it. */
MUST_USE enum s3_error s3_form_parse(str content_type, str start, struct mem_arena *arena,
                                     struct s3_form *out);
/* How many bytes at the start of `input` are certainly the file's. `has_ended`: the delimiter
 * follows them. */
size_t s3_form_file_bytes(const struct s3_form *form, str input, bool *has_ended);

struct s3_policy_limits {
    u64 bytes_min, bytes_max;
    char refusal[256]; /* after S3_POLICY_REFUSES: which condition, or empty */
};
/* Every field but the policy and its signature needs a condition. */
MUST_USE enum s3_error s3_policy_check(const struct s3_form *form, str bucket, i64 now_s,
                                       struct s3_policy_limits *out);
