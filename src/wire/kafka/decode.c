/* Bytes to structs. After the first fault the reader is bad, and every loop ends. */
#include "wire/kafka/numbers.h"
#include "wire/kafka/table.h"

struct decoder {
    struct reader in;
    struct kafka_version version;
    struct mem_arena *arena;
    size_t allocated, allocated_max;
};

static void read_struct(struct decoder *d, const struct kafka_type *type, u8 *value);

/* The length of a string, of bytes or of an array; false if it is null or bad. Each element takes
 * at least one byte, so no length exceeds the rest of the input. */
static bool read_length(struct decoder *d, bool is_string, bool nullable, u32 *out)
{
    i64 length = d->version.flexible ? (i64)kafka_read_uvarint(&d->in, 32) - 1
                 : is_string         ? kafka_read_i16(&d->in)
                                     : kafka_read_i32(&d->in);

    if (length == -1 && nullable) return false;
    if (length < 0 || (u64)length > reader_left(&d->in)) d->in.bad = true;
    if (is_string && length > KAFKA_STRING_BYTES_MAX) d->in.bad = true;
    *out = (u32)length;
    return !d->in.bad;
}

static str read_str(struct decoder *d, bool is_string, bool nullable)
{
    u32 length;

    return read_length(d, is_string, nullable, &length) ? reader_str(&d->in, length) : (str){0};
}

/* NULL if the message would take too much memory. */
static u8 *allocate(struct decoder *d, const struct kafka_field *f, u32 count)
{
    size_t bytes = count * (f->type ? f->type()->bytes : kafka_field_bytes(f));

    d->allocated += size_max(bytes, sizeof(u64));
    if (d->allocated > d->allocated_max) {
        d->in.bad = true;
        return NULL;
    }
    return f->type ? kafka_new(d->arena, f->type(), count) : mem_arena_alloc(d->arena, bytes);
}

static u8 *read_pointer(struct decoder *d, const struct kafka_field *f)
{
    u8 *value = (i8)reader_u8(&d->in) < 0 ? NULL : allocate(d, f, 1);

    if (value) read_struct(d, f->type(), value);
    return value;
}

static void read_value(struct decoder *d, const struct kafka_field *f, bool nullable, void *to)
{
    const u8 *uuid;

    switch ((enum kafka_kind)f->kind) {
    case KAFKA_KIND_BOOL: *(bool *)to = reader_u8(&d->in); break;
    case KAFKA_KIND_INT8: *(i8 *)to = (i8)reader_u8(&d->in); break;
    case KAFKA_KIND_INT16: *(i16 *)to = kafka_read_i16(&d->in); break;
    case KAFKA_KIND_INT32: *(i32 *)to = kafka_read_i32(&d->in); break;
    case KAFKA_KIND_INT64:
    case KAFKA_KIND_FLOAT64: put_u64(to, (u64)kafka_read_i64(&d->in)); break;
    case KAFKA_KIND_UUID:
        uuid = reader_take(&d->in, sizeof(struct kafka_uuid));
        if (uuid) memcpy(to, uuid, sizeof(struct kafka_uuid));
        break;
    case KAFKA_KIND_STRING: *(str *)to = read_str(d, true, nullable); break;
    case KAFKA_KIND_BYTES:
    case KAFKA_KIND_RECORDS: *(str *)to = read_str(d, false, nullable); break;
    case KAFKA_KIND_STRUCT: read_struct(d, f->type(), to); break;
    case KAFKA_KIND_POINTER: *(u8 **)to = read_pointer(d, f); break;
    }
}

static void read_field(struct decoder *d, const struct kafka_field *f, u8 *value)
{
    bool nullable = kafka_field_is_nullable(f, d->version);
    struct kafka_array array = {0};

    if (!f->array) {
        read_value(d, f, nullable, value + f->offset);
        return;
    }
    if (!read_length(d, false, nullable, &array.count)) return;
    array.at = allocate(d, f, array.count);

    size_t bytes = kafka_field_bytes(f);
    for (u32 i = 0; i < array.count && !d->in.bad; i++)
        read_value(d, f, false, array.at + i * bytes);
    memcpy(value + f->offset, &array, sizeof array);
}

static const struct kafka_field *find_tag(const struct decoder *d, const struct kafka_type *type,
                                          u64 tag)
{
    for (u32 i = 0; type && i < type->field_count; i++) {
        const struct kafka_field *f = &type->fields[i];

        if (f->tagged && f->tag == tag && kafka_field_exists(f, d->version)) return f;
    }
    return NULL;
}

/* Without a type, skips them all. */
static void read_tagged_fields(struct decoder *d, const struct kafka_type *type, u8 *value)
{
    for (u64 left = kafka_read_uvarint(&d->in, 32); left && !d->in.bad; left--) {
        const struct kafka_field *f = find_tag(d, type, kafka_read_uvarint(&d->in, 32));
        str bytes = reader_str(&d->in, kafka_read_uvarint(&d->in, 32));
        struct reader rest = d->in;

        if (!f || rest.bad) continue;
        d->in = reader_of(bytes);
        read_field(d, f, value);
        rest.bad = d->in.bad;
        d->in = rest;
    }
}

/* `value` has its defaults already. */
static void read_struct(struct decoder *d, const struct kafka_type *type, u8 *value)
{
    for (u32 i = 0; i < type->field_count && !d->in.bad; i++) {
        const struct kafka_field *f = &type->fields[i];

        if (!f->tagged && kafka_field_exists(f, d->version)) read_field(d, f, value);
    }
    if (d->version.flexible) read_tagged_fields(d, type, value);
}

static err result_of(const struct decoder *d)
{
    if (d->allocated > d->allocated_max) return ERR_TOO_BIG;
    return d->in.bad ? ERR_MALFORMED : OK;
}

static err read_body(struct decoder *d, const struct kafka_type *type, void **body)
{
    void *value = kafka_new(d->arena, type, 1);

    read_struct(d, type, value);
    if (!d->in.bad) *body = value;
    return result_of(d);
}

/* The client id is never a compact string, so this needs no version. */
static struct kafka_request_header read_request_header(struct decoder *d)
{
    struct kafka_request_header header;

    header.api_key = kafka_read_i16(&d->in);
    header.api_version = kafka_read_i16(&d->in);
    header.correlation_id = kafka_read_i32(&d->in);
    header.client_id = read_str(d, true, true);
    return header;
}

err kafka_decode_request_header(str frame, struct kafka_request_header *out)
{
    struct decoder d = {.in = reader_of(frame)};
    struct kafka_request_header header = read_request_header(&d);

    if (!d.in.bad) *out = header;
    return result_of(&d);
}

err kafka_decode_request(str frame, struct mem_arena *arena, size_t bytes_max, void **body)
{
    struct decoder d = {.in = reader_of(frame), .arena = arena, .allocated_max = bytes_max};
    struct kafka_request_header header = read_request_header(&d);
    const struct kafka_schema *schema = kafka_schema_for(&header);

    if (d.in.bad) return ERR_MALFORMED;
    if (!schema) return ERR_UNSUPPORTED;
    d.version = kafka_version_of(schema, header.api_version);
    if (d.version.flexible) read_tagged_fields(&d, NULL, NULL);
    return read_body(&d, schema->request(), body);
}

err kafka_decode_response(const struct kafka_request_header *request, str frame,
                          struct mem_arena *arena, void **body)
{
    const struct kafka_schema *schema = kafka_schema_for(request);

    assert(schema);
    struct decoder d = {reader_of(frame), kafka_version_of(schema, request->api_version), arena, 0,
                        KAFKA_DECODED_BYTES_MAX};
    if (kafka_read_i32(&d.in) != request->correlation_id && !d.in.bad) return ERR_STALE;
    if (kafka_response_header_has_tags(schema, request->api_version))
        read_tagged_fields(&d, NULL, NULL);
    return read_body(&d, schema->response(), body);
}

/* Some clients state their assignor's version, and send only the fields of an earlier version. */
err kafka_decode_embedded(const struct kafka_type *type, str bytes, struct mem_arena *arena,
                          void *value)
{
    struct decoder d = {
        .in = reader_of(bytes), .arena = arena, .allocated_max = KAFKA_DECODED_BYTES_MAX};
    i16 version = kafka_read_i16(&d.in);
    const struct reader fields = d.in;
    err e = ERR_MALFORMED;

    if (version > KAFKA_CONSUMER_PROTOCOL_VERSION) version = KAFKA_CONSUMER_PROTOCOL_VERSION;
    for (; version >= 0 && e == ERR_MALFORMED; version--) {
        kafka_init(type, value);
        d.in = fields;
        d.version.number = version;
        read_struct(&d, type, value);
        e = result_of(&d);
    }
    return e;
}
