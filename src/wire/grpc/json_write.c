/* From a message to JSON, by a walk over its descriptor. */
#include "base/base64.h"
#include "base/digits.h"
#include "wire/grpc/json.h"
#include "wire/json/unicode.h"

#include <inttypes.h>

/* A message that is being written. */
struct level {
    const ProtobufCMessage *message;
    size_t element; /* the next value of the field */
    u32 field;      /* an index into the descriptor */
    bool has_members;
};

static void append_base64(struct buf *out, str bytes)
{
    buf_append_u8(out, '"');
    base64_append(out, bytes, BASE64_PADDED);
    buf_append_u8(out, '"');
}

static void append_quoted(struct buf *out, str text)
{
    buf_append_u8(out, '"');
    buf_append_str(out, text);
    buf_append_u8(out, '"');
}

static void append_i64(struct buf *out, i64 number)
{
    u8 text[DIGITS_I64_MAX];

    append_quoted(out, str_from(text, digits_write_i64(number, text)));
}

static size_t value_size(ProtobufCType type)
{
    switch (type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64: return sizeof(u64);
    case PROTOBUF_C_TYPE_BYTES: return sizeof(ProtobufCBinaryData);
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_MESSAGE: return sizeof(void *);
    default: return sizeof(u32);
    }
}

static bool is_default(ProtobufCType type, const void *value)
{
    switch (type) {
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64: return !*(const u64 *)value;
    case PROTOBUF_C_TYPE_BYTES: return !((const ProtobufCBinaryData *)value)->len;
    case PROTOBUF_C_TYPE_STRING: return !*(char *const *)value || !**(char *const *)value;
    case PROTOBUF_C_TYPE_MESSAGE: return !*(void *const *)value;
    default: return !*(const u32 *)value;
    }
}

/* Returns the values of a field. The member of a oneof that is set counts even if it is zero. */
static const u8 *values_of(const ProtobufCMessage *message, const ProtobufCFieldDescriptor *field,
                           size_t *count)
{
    const void *value = (const u8 *)message + field->offset;
    const void *quantifier = (const u8 *)message + field->quantifier_offset;

    if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        *count = *(const size_t *)quantifier;
        return *(const u8 *const *)value;
    }
    if (!(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF))
        *count = !is_default(field->type, value);
    else
        *count = *(const u32 *)quantifier == field->id &&
                 !(field->type == PROTOBUF_C_TYPE_MESSAGE && is_default(field->type, value));
    return value;
}

static void append_enum(struct buf *out, const ProtobufCEnumDescriptor *type, i32 number)
{
    const ProtobufCEnumValue *value = protobuf_c_enum_descriptor_get_value(type, number);

    if (value)
        append_quoted(out, str_of(value->name));
    else
        buf_printf(out, "%" PRIi32, number);
}

static void append_scalar(struct buf *out, const ProtobufCFieldDescriptor *field, const void *value)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_INT32: buf_printf(out, "%" PRIi32, *(const i32 *)value); break;
    case PROTOBUF_C_TYPE_UINT32: buf_printf(out, "%" PRIu32, *(const u32 *)value); break;
    case PROTOBUF_C_TYPE_INT64: append_i64(out, *(const i64 *)value); break;
    case PROTOBUF_C_TYPE_UINT64: buf_printf(out, "\"%" PRIu64 "\"", *(const u64 *)value); break;
    case PROTOBUF_C_TYPE_BOOL: buf_append_text(out, *(const u32 *)value ? "true" : "false"); break;
    case PROTOBUF_C_TYPE_ENUM: append_enum(out, field->descriptor, *(const i32 *)value); break;
    case PROTOBUF_C_TYPE_BYTES:
        append_base64(out, protobuf_str(*(const ProtobufCBinaryData *)value));
        break;
    case PROTOBUF_C_TYPE_STRING:
        json_put_unicode(out, *(char *const *)value ? str_of(*(char *const *)value) : STR(""));
        break;
    default: panic("field %s has a type without a JSON mapping", field->name);
    }
}

/* Writes the message up to its next nested message, which it returns; NULL: to its end. */
static const ProtobufCMessage *append_members(struct level *l, struct buf *out)
{
    const ProtobufCMessageDescriptor *type = l->message->descriptor;

    for (; l->field < type->n_fields; l->field++, l->element = 0) {
        const ProtobufCFieldDescriptor *field = &type->fields[l->field];
        bool is_array = field->label == PROTOBUF_C_LABEL_REPEATED;
        size_t count;
        const u8 *values = values_of(l->message, field, &count);
        while (l->element < count) {
            const void *value = values + l->element * value_size(field->type);
            if (l->has_members) buf_append_u8(out, ',');
            if (l->element++ == 0) {
                append_quoted(out, str_of(field->name));
                buf_append_text(out, is_array ? ":[" : ":");
            }
            l->has_members = true;
            if (field->type == PROTOBUF_C_TYPE_MESSAGE) return *(ProtobufCMessage *const *)value;
            append_scalar(out, field, value);
        }
        if (count && is_array) buf_append_u8(out, ']');
    }
    return NULL;
}

void protobuf_to_json(const ProtobufCMessage *message, struct buf *out)
{
    struct level levels[PROTOBUF_DEPTH_MAX];
    u32 depth = 0;

    for (;;) {
        buf_append_u8(out, message ? '{' : '}');
        if (message) {
            assert(depth < PROTOBUF_DEPTH_MAX);
            levels[depth++] = (struct level){.message = message};
        } else if (depth-- <= 1) {
            return;
        }
        message = append_members(&levels[depth - 1], out);
    }
}
