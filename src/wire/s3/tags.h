/* The tags of an object. They are stored as in the x-amz-tagging header: KEY=VALUE&..., encoded. */
#pragma once

#include "wire/http/message.h"
#include "wire/s3/xml.h"

#define S3_TAGS_MAX 10

struct s3_tags { /* borrows from the arena */
    u32 count;
    struct http_field at[S3_TAGS_MAX];
};

MUST_USE enum s3_error s3_tags_parse(str encoded, struct mem_arena *arena, struct s3_tags *out);
MUST_USE enum s3_error s3_tags_of_xml(const struct s3_element *tagging, struct s3_tags *out);
MUST_USE enum s3_error s3_tags_add_element(struct s3_tags *tags, const struct s3_element *tag);
MUST_USE enum s3_error s3_bucket_tags_check(const struct s3_element *tagging);
void s3_tags_encode(const struct s3_tags *tags, struct buf *out);
bool s3_tags_include(const struct s3_tags *tags, const struct s3_tags *wanted);
