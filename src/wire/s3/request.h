/* The head of an S3 request: its bucket, its object, its query and its headers. An object's name is
 * bytes and not a path, so `a//b` and `a/../b` stay as they are. */
#pragma once

#include "base/arena.h"
#include "wire/http/message.h"
#include "wire/s3/errors.h"

#define S3_KEY_BYTES_MAX  1024
#define S3_PARAMETERS_MAX 128

/* Everything is borrowed from the HTTP head or from the arena. */
struct s3_request {
    str method;
    str sent_path, path; /* with its escapes, and decoded */
    str bucket, key;     /* empty: the request is about the service, or about the bucket */
    bool is_virtual_hosted;
    struct http_field_list query; /* decoded; no name occurs twice */
    struct http_field_list
        headers; /* names in lower case and ascending; repeats are joined by commas */
    /* The x-amz-* headers, with those that a presigned URL carries in its query. In the same form. */
    struct http_field_list amz;
};

struct s3_head {
    str method, target;
    struct http_fields fields;
};

/* A request for the host BUCKET.DOMAIN names its bucket there. `domain` may be empty. */
MUST_USE enum s3_error s3_request_parse(const struct s3_head *head, str domain,
                                        struct mem_arena *arena, struct s3_request *out);

/* A query, or a form in the same encoding. */
MUST_USE enum s3_error s3_query_parse(str text, struct mem_arena *arena,
                                      struct http_field_list *out);

/* The value with exactly this name. `at` is NULL if there is none. */
str s3_field(struct http_field_list fields, const char *name);
void s3_sort_fields(struct http_field *fields, u32 count); /* by name; stable */

bool s3_is_bucket_name(str name);
MUST_USE enum s3_error s3_check_key(str key);
