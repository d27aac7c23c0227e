/* Makes the structs, arrays and strings of a message. */
#include "wire/kafka/table.h"

#include <stdarg.h>
#include <stdio.h>

size_t kafka_field_bytes(const struct kafka_field *f)
{
    static const u8 bytes[] = {
        [KAFKA_KIND_BOOL] = sizeof(bool),
        [KAFKA_KIND_INT8] = sizeof(i8),
        [KAFKA_KIND_INT16] = sizeof(i16),
        [KAFKA_KIND_INT32] = sizeof(i32),
        [KAFKA_KIND_INT64] = sizeof(i64),
        [KAFKA_KIND_FLOAT64] = sizeof(double),
        [KAFKA_KIND_UUID] = sizeof(struct kafka_uuid),
        [KAFKA_KIND_STRING] = sizeof(str),
        [KAFKA_KIND_BYTES] = sizeof(str),
        [KAFKA_KIND_RECORDS] = sizeof(str),
        [KAFKA_KIND_POINTER] = sizeof(void *),
    };

    return f->kind == KAFKA_KIND_STRUCT ? f->type()->bytes : bytes[f->kind];
}

static void set_defaults(const struct kafka_type *type, u8 *value)
{
    for (u32 i = 0; i < type->field_count; i++) {
        const struct kafka_field *f = &type->fields[i];

        if (f->initial) /* the low bytes come first: base/bytes.h */
            memcpy(value + f->offset, &f->initial, kafka_field_bytes(f));
        else if (f->kind == KAFKA_KIND_STRUCT && !f->array)
            set_defaults(f->type(), value + f->offset);
    }
}

void kafka_init(const struct kafka_type *type, void *value)
{
    memset(value, 0, type->bytes);
    set_defaults(type, value);
}

void *kafka_new(struct mem_arena *arena, const struct kafka_type *type, u32 count)
{
    u8 *values = mem_arena_alloc(arena, (size_t)count * type->bytes);

    if (count) kafka_init(type, values);
    for (size_t i = 1; i < count; i++) memcpy(values + i * type->bytes, values, type->bytes);
    return values;
}

static void *zeroed(struct mem_arena *arena, size_t bytes)
{
    return memset(mem_arena_alloc(arena, bytes), 0, bytes);
}

struct kafka_i32_array kafka_new_i32_array(struct mem_arena *arena, u32 count)
{
    return (struct kafka_i32_array){zeroed(arena, count * sizeof(i32)), count};
}

struct kafka_str_array kafka_new_str_array(struct mem_arena *arena, u32 count)
{
    return (struct kafka_str_array){zeroed(arena, count * sizeof(str)), count};
}

str kafka_copy_str(struct mem_arena *arena, str s)
{
    if (!s.at) return s;
    return str_from(memcpy(mem_arena_alloc(arena, s.len), s.at, s.len), s.len);
}

str kafka_printf(struct mem_arena *arena, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    int length = vsnprintf(NULL, 0, format, args);
    va_end(args);
    assert(length >= 0);

    char *text = mem_arena_alloc(arena, (size_t)length + 1);
    va_start(args, format);
    vsnprintf(text, (size_t)length + 1, format, args);
    va_end(args);
    return str_from(text, (size_t)length);
}

void kafka_set_throttle(const struct kafka_schema *schema, void *response, u32 ms)
{
    const struct kafka_type *type = schema->response();
    i32 value = (i32)u64_min(ms, INT32_MAX);

    for (u32 i = 0; i < type->field_count; i++)
        if (strcmp(type->fields[i].name, "throttle_time_ms") == 0)
            mem_copy((u8 *)response + type->fields[i].offset, &value, sizeof value);
}
