/* Structs to bytes. */
#include "wire/kafka/numbers.h"
#include "wire/kafka/table.h"

struct encoder {
    struct buf *out;
    struct kafka_version version;
};

static void write_struct(const struct encoder *e, const struct kafka_type *type, const u8 *value);

/* -1 is null. */
static void write_length(const struct encoder *e, bool is_string, i64 length)
{
    assert(length <= INT32_MAX);
    if (e->version.flexible)
        kafka_write_uvarint(e->out, (u64)(length + 1));
    else if (is_string)
        kafka_write_i16(e->out, (i16)length);
    else
        kafka_write_i32(e->out, (i32)length);
}

static void write_str(const struct encoder *e, bool is_string, bool nullable, str s)
{
    if (is_string) s.len = size_min(s.len, KAFKA_STRING_BYTES_MAX);
    write_length(e, is_string, !s.at && nullable ? -1 : (i64)s.len);
    buf_append_str(e->out, s);
}

static void write_pointer(const struct encoder *e, const struct kafka_type *type, const u8 *value)
{
    buf_append_u8(e->out, value ? 1 : (u8)-1);
    if (value) write_struct(e, type, value);
}

static void write_value(const struct encoder *e, const struct kafka_field *f, bool nullable,
                        const void *from)
{
    switch ((enum kafka_kind)f->kind) {
    case KAFKA_KIND_BOOL:
    case KAFKA_KIND_INT8: buf_append(e->out, from, 1); break;
    case KAFKA_KIND_INT16: kafka_write_i16(e->out, *(const i16 *)from); break;
    case KAFKA_KIND_INT32: kafka_write_i32(e->out, *(const i32 *)from); break;
    case KAFKA_KIND_INT64:
    case KAFKA_KIND_FLOAT64: kafka_write_i64(e->out, (i64)get_u64(from)); break;
    case KAFKA_KIND_UUID: buf_append(e->out, from, sizeof(struct kafka_uuid)); break;
    case KAFKA_KIND_STRING: write_str(e, true, nullable, *(const str *)from); break;
    case KAFKA_KIND_BYTES: write_str(e, false, nullable, *(const str *)from); break;
    /* The schema allows null records, but some clients reject them. */
    case KAFKA_KIND_RECORDS: write_str(e, false, false, *(const str *)from); break;
    case KAFKA_KIND_STRUCT: write_struct(e, f->type(), from); break;
    case KAFKA_KIND_POINTER: write_pointer(e, f->type(), *(const u8 *const *)from); break;
    }
}

static void write_field(const struct encoder *e, const struct kafka_field *f, const u8 *value)
{
    bool nullable = kafka_field_is_nullable(f, e->version);

    if (!f->array) {
        write_value(e, f, nullable, value + f->offset);
        return;
    }

    const struct kafka_array *array = (const void *)(value + f->offset);
    size_t bytes = kafka_field_bytes(f);
    assert(array->at || !array->count);
    write_length(e, false, !array->at && nullable ? -1 : (i64)array->count);
    for (u32 i = 0; i < array->count; i++) write_value(e, f, false, array->at + i * bytes);
}

/* Whether a field that is not a struct has its default or, if `zero` is set, is zero. */
static bool is_unset(const struct kafka_field *f, const u8 *value, bool zero)
{
    const void *at = value + f->offset;
    const i64 unset[2] = {zero ? 0 : f->initial}; /* as long as a uuid or a str */

    if (f->array) return !((const struct kafka_array *)at)->count;
    assert(f->kind != KAFKA_KIND_STRUCT);
    return mem_equal(at, unset, kafka_field_bytes(f));
}

static bool are_unset(const struct kafka_type *type, const u8 *value, bool zero)
{
    for (u32 i = 0; i < type->field_count; i++)
        if (!is_unset(&type->fields[i], value, zero)) return false;
    return true;
}

static bool tag_is_sent(const struct encoder *e, const struct kafka_field *f, const u8 *value)
{
    if (!f->tagged || !kafka_field_exists(f, e->version)) return false;
    if (f->kind != KAFKA_KIND_STRUCT || f->array) return !is_unset(f, value, false);
    return !are_unset(f->type(), value + f->offset, false) &&
           !are_unset(f->type(), value + f->offset, true);
}

static void write_tagged_fields(const struct encoder *e, const struct kafka_type *type,
                                const u8 *value)
{
    u32 count = 0;

    for (u32 i = 0; i < type->field_count; i++) count += tag_is_sent(e, &type->fields[i], value);
    kafka_write_uvarint(e->out, count);
    for (u32 i = 0; count && i < type->field_count; i++) {
        const struct kafka_field *f = &type->fields[i];
        struct buf field = {0};

        if (!tag_is_sent(e, f, value)) continue;
        write_field(&(struct encoder){&field, e->version}, f, value);
        kafka_write_uvarint(e->out, f->tag);
        kafka_write_uvarint(e->out, field.len);
        buf_append_str(e->out, buf_str(&field));
        buf_done(&field);
    }
}

static void write_struct(const struct encoder *e, const struct kafka_type *type, const u8 *value)
{
    for (u32 i = 0; i < type->field_count; i++) {
        const struct kafka_field *f = &type->fields[i];

        if (!f->tagged && kafka_field_exists(f, e->version)) write_field(e, f, value);
    }
    if (e->version.flexible) write_tagged_fields(e, type, value);
}

/* Returns where the frame starts, for end_frame. */
static size_t begin_frame(struct buf *out)
{
    size_t start = out->len;

    kafka_write_i32(out, 0);
    return start;
}

static void end_frame(struct buf *out, size_t start)
{
    size_t bytes = out->len - start - KAFKA_FRAME_PREFIX_BYTES;

    assert(bytes <= INT32_MAX);
    put_u32be(buf_bytes(out) + start, (u32)bytes);
}

void kafka_encode_request(const struct kafka_request_header *header, const void *body,
                          struct buf *out)
{
    const struct kafka_schema *schema = kafka_schema_for(header);
    struct encoder e = {.out = out};
    size_t start = begin_frame(out);

    assert(schema);
    kafka_write_i16(out, header->api_key);
    kafka_write_i16(out, header->api_version);
    kafka_write_i32(out, header->correlation_id);
    write_str(&e, true, true, header->client_id); /* never a compact string */
    e.version = kafka_version_of(schema, header->api_version);
    if (e.version.flexible) kafka_write_uvarint(out, 0);
    write_struct(&e, schema->request(), body);
    end_frame(out, start);
}

void kafka_encode_response(const struct kafka_request_header *request, const void *body,
                           struct buf *out)
{
    const struct kafka_schema *schema = kafka_schema_for(request);
    size_t start = begin_frame(out);

    assert(schema);
    kafka_write_i32(out, request->correlation_id);
    if (kafka_response_header_has_tags(schema, request->api_version)) kafka_write_uvarint(out, 0);
    write_struct(&(struct encoder){out, kafka_version_of(schema, request->api_version)},
                 schema->response(), body);
    end_frame(out, start);
}

void kafka_encode_embedded(const struct kafka_type *type, i16 version, const void *value,
                           struct buf *out)
{
    assert(version >= 0 && version <= KAFKA_CONSUMER_PROTOCOL_VERSION);
    kafka_write_i16(out, version);
    write_struct(&(struct encoder){out, {version, false}}, type, value);
}
