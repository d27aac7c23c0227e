/* The table that describes a struct to the codec. Internal to this folder. */
#pragma once

#include "wire/kafka/codec.h"

enum kafka_kind {
    KAFKA_KIND_BOOL,
    KAFKA_KIND_INT8,
    KAFKA_KIND_INT16,
    KAFKA_KIND_INT32,
    KAFKA_KIND_INT64,
    KAFKA_KIND_FLOAT64,
    KAFKA_KIND_UUID,
    KAFKA_KIND_STRING,
    KAFKA_KIND_BYTES,
    KAFKA_KIND_RECORDS,
    KAFKA_KIND_STRUCT,
    KAFKA_KIND_POINTER,
};

struct kafka_field {
    const char *name;
    const struct kafka_type *(*type)(void); /* of a struct or a pointer */
    i64 initial;
    u16 offset;
    u8 kind;       /* of an array: that of its elements */
    u8 since, end; /* `end` is the first version without the field; 0: there is none */
    u8 nullable_since, tag;
    bool array, nullable, tagged;
};

/* A struct can name only structs declared before it. So the depth to which the codec recurses is
 * that of the tables, whatever the input. */
struct kafka_type {
    const struct kafka_field *fields;
    u32 field_count, bytes;
};

/* Any struct kafka_*_array. */
struct kafka_array {
    u8 *at;
    u32 count;
};

struct kafka_version {
    i16 number;
    bool flexible; /* lengths are varints, and each struct ends with tagged fields */
};

static inline struct kafka_version kafka_version_of(const struct kafka_schema *schema, i16 number)
{
    return (struct kafka_version){number, number >= schema->flexible_since};
}

/* A client must be able to read an ApiVersions response of a version that it does not know. */
static inline bool kafka_response_header_has_tags(const struct kafka_schema *schema, i16 version)
{
    return version >= schema->flexible_since && schema->key != KAFKA_API_API_VERSIONS;
}

static inline bool kafka_field_exists(const struct kafka_field *f, struct kafka_version v)
{
    return v.number >= f->since && (!f->end || v.number < f->end);
}

static inline bool kafka_field_is_nullable(const struct kafka_field *f, struct kafka_version v)
{
    return f->nullable && v.number >= f->nullable_since;
}

/* The size in memory of the field or, if it is an array, of one element. */
size_t kafka_field_bytes(const struct kafka_field *f);

/* The schema of the header's API if it has the header's version, else NULL. */
const struct kafka_schema *kafka_schema_for(const struct kafka_request_header *header);
