/* From JSON to the protobuf encoding. The length of a nested message is not known at its start, so
 * it is written as a varint that is padded to LENGTH_BYTES. */
#include "base/base64.h"
#include "wire/grpc/json.h"
#include "wire/json/unicode.h"

#include <stdio.h>

#define LENGTH_BYTES   4u
#define TEXT_BYTES_MAX (32 * MIB) /* so that every length fits */
#define EXPONENT_MAX   40

/* An object that is being converted. */
struct level {
    const ProtobufCMessageDescriptor *type;
    u32 object, member; /* items of the JSON text; member: the current one's value */
    u32 element;        /* the current one, if the member is an array */
    const ProtobufCFieldDescriptor *field;
    u64 seen;     /* a bit for each of the first 64 fields */
    size_t start; /* of its bytes in the output */
};

struct converter {
    struct json json;
    struct buf *out;
    char *problem;
    u32 depth, depth_max;
    struct level levels[PROTOBUF_DEPTH_MAX];
};

static bool is_digit(u8 c) { return c >= '0' && c <= '9'; }

static bool is_blank(u8 c) { return c == ' ' || c == '\n' || c == '\r' || c == '\t'; }

static void append_varint(struct buf *out, u64 value)
{
    u8 *at = buf_reserve(out, PROTOBUF_VARINT_BYTES_MAX);

    buf_extend(out, (size_t)(protobuf_put_varint(at, value) - at));
}

/* ---- names ---- */

/* "range_end" is also spelled "rangeEnd". */
static bool is_camel_case_of(str name, const char *proto_name)
{
    size_t i = 0;

    for (const char *at = proto_name; *at; at++) {
        char c = *at;
        if (c == '_') continue;
        if (at > proto_name && at[-1] == '_' && c >= 'a' && c <= 'z') c = (char)(c - 'a' + 'A');
        if (i == name.len || name.at[i++] != (u8)c) return false;
    }
    return i == name.len;
}

static const ProtobufCFieldDescriptor *find_field(const ProtobufCMessageDescriptor *type, str name)
{
    for (u32 i = 0; i < type->n_fields; i++) {
        const char *own = type->fields[i].name;
        if (str_equal(name, str_of(own)) || is_camel_case_of(name, own)) return &type->fields[i];
    }
    return NULL;
}

/* False: the field, or another member of its oneof, has a value already. */
static bool mark_seen(struct level *l)
{
    bool is_oneof = l->field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF;
    u64 before = l->seen;

    for (u32 i = 0; i < l->type->n_fields && i < 64; i++) {
        const ProtobufCFieldDescriptor *f = &l->type->fields[i];
        if (f == l->field || (is_oneof && f->quantifier_offset == l->field->quantifier_offset))
            l->seen |= (u64)1 << i;
    }
    return l->seen != before || l->field - l->type->fields >= 64;
}

/* ---- scalars ---- */

/* Any JSON number whose value is an integer, such as 1.5e3. */
static bool parse_magnitude(str text, u64 *out)
{
    u64 value = 0;
    i64 exponent = 0, zeros = 0, written = 0; /* zeros: read, and not yet part of `value` */
    size_t i = 0;
    bool has_point = false;

    if (!text.len || !is_digit(text.at[0])) return false;
    for (; i < text.len && (text.at[i] | 0x20) != 'e'; i++) {
        if (text.at[i] == '.' && !has_point) {
            has_point = true;
            continue;
        }
        if (!is_digit(text.at[i])) return false;
        exponent -= has_point;
        zeros++;
        if (text.at[i] == '0') continue;
        for (; zeros; zeros--)
            if (__builtin_mul_overflow(value, 10, &value)) return false;
        if (__builtin_add_overflow(value, text.at[i] - '0', &value)) return false;
    }
    if (i < text.len) {
        i += i + 1 < text.len && text.at[i + 1] == '+' ? 2 : 1;
        if (!str_to_i64(str_from(text.at + i, text.len - i), &written)) return false;
        if (written < -EXPONENT_MAX || written > EXPONENT_MAX) return false;
    }
    for (exponent += zeros + written; value && exponent > 0; exponent--)
        if (__builtin_mul_overflow(value, 10, &value)) return false;
    *out = value;
    return !value || exponent == 0;
}

static bool parse_integer(str text, ProtobufCType type, u64 *out)
{
    bool is_signed = type != PROTOBUF_C_TYPE_UINT32 && type != PROTOBUF_C_TYPE_UINT64;
    bool is_wide = type == PROTOBUF_C_TYPE_INT64 || type == PROTOBUF_C_TYPE_UINT64;
    bool is_negative = str_begins(text, STR("-"));
    u64 max = (is_wide ? UINT64_MAX : UINT32_MAX) >> is_signed, value;

    if (!parse_magnitude(str_from(text.at + is_negative, text.len - is_negative), &value))
        return false;
    if (is_negative) max = is_signed ? max + 1 : 0;
    *out = is_negative ? 0 - value : value;
    return value <= max;
}

/* Line breaks are skipped, since the `base64` program writes them. */
static bool append_base64(struct buf *out, str text)
{
    size_t digits = 0;

    while (text.len && (text.at[text.len - 1] == '=' || text.at[text.len - 1] == '\n')) text.len--;
    for (size_t i = 0; i < text.len; i++) digits += text.at[i] != '\n' && text.at[i] != '\r';
    append_varint(out, digits * 3 / 4);
    return base64_decode(text, BASE64_LENIENT, out);
}

/* An unknown name is an error: ignoring it would run the request with another meaning. */
static bool find_enum_value(const ProtobufCEnumDescriptor *type, str name, u64 *out)
{
    for (u32 i = 0; i < type->n_values; i++) {
        if (!str_equal(name, str_of(type->values[i].name))) continue;
        *out = (u64)(i64)type->values[i].value;
        return true;
    }
    return false;
}

static bool append_scalar(struct converter *c, const ProtobufCFieldDescriptor *field, u32 item)
{
    enum json_type kind = c->json.items[item].type;
    str text = json_str(&c->json, item);
    u64 number = kind == JSON_TRUE;

    switch (field->type) {
    case PROTOBUF_C_TYPE_BYTES:
        append_varint(c->out, field->id << 3 | PROTOBUF_LENGTH);
        return kind == JSON_STRING && append_base64(c->out, text);
    case PROTOBUF_C_TYPE_STRING:
        append_varint(c->out, field->id << 3 | PROTOBUF_LENGTH);
        append_varint(c->out, text.len);
        buf_append_str(c->out, text);
        return kind == JSON_STRING;
    case PROTOBUF_C_TYPE_BOOL:
        if (kind != JSON_TRUE && kind != JSON_FALSE) return false;
        break;
    case PROTOBUF_C_TYPE_ENUM:
        if (kind == JSON_STRING ? !find_enum_value(field->descriptor, text, &number)
                                : !parse_integer(text, field->type, &number))
            return false;
        break;
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_UINT32:
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_UINT64:
        if (!parse_integer(text, field->type, &number)) return false;
        break;
    default: return false;
    }
    append_varint(c->out, field->id << 3 | PROTOBUF_VARINT);
    append_varint(c->out, number);
    return true;
}

/* ---- messages ---- */

static err refuse(struct converter *c, const char *what, const ProtobufCFieldDescriptor *field)
{
    snprintf(c->problem, PROTOBUF_JSON_PROBLEM_BYTES, "%s \"%s\"", what, field->name);
    return ERR_MALFORMED;
}

static err append_value(struct converter *c, const ProtobufCFieldDescriptor *field, u32 item)
{
    if (field->type != PROTOBUF_C_TYPE_MESSAGE)
        return append_scalar(c, field, item) ? OK : refuse(c, "invalid value for field", field);
    if (c->json.items[item].type != JSON_OBJECT)
        return refuse(c, "expected an object for field", field);
    if (c->depth == c->depth_max) return ERR_TOO_BIG;
    append_varint(c->out, field->id << 3 | PROTOBUF_LENGTH);
    buf_append_u32(c->out, 0);
    c->levels[c->depth++] = (struct level){
        .type = field->descriptor, .object = item, .start = c->out->len};
    return OK;
}

static void end_message(struct converter *c)
{
    const struct level *l = &c->levels[--c->depth];

    if (!c->depth) return;
    size_t length = c->out->len - l->start;
    u8 *at = buf_bytes(c->out) + l->start - LENGTH_BYTES;
    for (u32 i = 0; i < LENGTH_BYTES; i++, length >>= 7)
        at[i] = (u8)((length & 0x7f) | (i + 1 < LENGTH_BYTES ? 0x80 : 0));
    assert(length == 0);
}

/* Converts the next element or member of the innermost object, or ends that object. */
static err step(struct converter *c)
{
    struct level *l = &c->levels[c->depth - 1];

    if (l->element) l->element = json_each(&c->json, l->member, l->element);
    if (l->element) return append_value(c, l->field, l->element);
    l->member = json_each(&c->json, l->object, l->member);
    if (!l->member) {
        end_message(c);
        return OK;
    }
    enum json_type kind = c->json.items[l->member].type;
    l->field = find_field(l->type, json_name(&c->json, l->member));
    if (!l->field || kind == JSON_NULL) return OK;
    if (!mark_seen(l)) return refuse(c, "a second value for field", l->field);
    if (l->field->label != PROTOBUF_C_LABEL_REPEATED) return append_value(c, l->field, l->member);
    if (kind != JSON_ARRAY) return refuse(c, "expected an array for field", l->field);
    l->element = json_each(&c->json, l->member, 0);
    return l->element ? append_value(c, l->field, l->element) : OK;
}

err protobuf_from_json(const ProtobufCMessageDescriptor *type, str text, u32 depth_max,
                       struct buf *out, char problem[PROTOBUF_JSON_PROBLEM_BYTES])
{
    struct converter c = {.out = out, .problem = problem, .depth = 1, .depth_max = depth_max};

    assert(depth_max >= 1 && depth_max <= PROTOBUF_DEPTH_MAX);
    if (text.len > TEXT_BYTES_MAX) return ERR_TOO_BIG;
    err e = json_parse_unicode(&c.json, text, 2 * PROTOBUF_DEPTH_MAX);
    if (e || c.json.items[0].type != JSON_OBJECT) {
        snprintf(problem, PROTOBUF_JSON_PROBLEM_BYTES, "invalid JSON: %s",
                 e ? c.json.problem : "expected an object");
        e = ERR_MALFORMED;
    }
    c.levels[0].type = type;
    while (!e && c.depth) e = step(&c);
    json_done(&c.json);
    return e;
}

/* ---- sequences of objects ---- */

size_t json_split(struct json_splitter *s, str input)
{
    for (; s->scanned < input.len; s->scanned++) {
        u8 c = input.at[s->scanned];
        if (s->in_string) {
            s->in_string = s->is_escaped || c != '"';
            s->is_escaped = !s->is_escaped && c == '\\';
        } else if (c == '{') {
            s->depth++;
        } else if (!s->depth ? !is_blank(c) : c == '}' && s->depth == 1) {
            return s->scanned + 1;
        } else {
            s->depth -= c == '}';
            s->in_string = c == '"';
        }
    }
    return 0;
}

bool json_is_blank(str text)
{
    for (size_t i = 0; i < text.len; i++)
        if (!is_blank(text.at[i])) return false;
    return true;
}
