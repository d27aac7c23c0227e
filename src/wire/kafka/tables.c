/* Expands the declarations of messages/ into tables. messages/declare.def explains the notation. */
#include "wire/kafka/messages/admin.h"
#include "wire/kafka/messages/data.h"
#include "wire/kafka/messages/groups.h"
#include "wire/kafka/messages/security.h"
#include "wire/kafka/messages/share.h"
#include "wire/kafka/messages/transactions.h"
#include "wire/kafka/table.h"

/* clang-format off */
/* Each table is inside a function, so that its fields can call their struct `self`. */
#define STRUCT(name)                                                                               \
    const struct kafka_type *kafka_##name##_type(void)                                             \
    {                                                                                              \
        typedef struct kafka_##name self;                                                          \
        static const struct kafka_field fields[] = {
#define END                                                                                        \
        };                                                                                         \
        static const struct kafka_type type = {fields, ARRAY_LEN(fields), sizeof(self)};           \
        return &type;                                                                              \
    }
/* clang-format on */

#define FIELD(what, member, ...)                                                                   \
    {.name = #member, .offset = offsetof(self, member), .kind = KAFKA_KIND_##what, __VA_ARGS__},

#define BOOL(...)               FIELD(BOOL, __VA_ARGS__)
#define INT8(...)               FIELD(INT8, __VA_ARGS__)
#define INT16(...)              FIELD(INT16, __VA_ARGS__)
#define INT32(...)              FIELD(INT32, __VA_ARGS__)
#define INT64(...)              FIELD(INT64, __VA_ARGS__)
#define FLOAT64(...)            FIELD(FLOAT64, __VA_ARGS__)
#define UUID(...)               FIELD(UUID, __VA_ARGS__)
#define STRING(...)             FIELD(STRING, __VA_ARGS__)
#define BYTES(...)              FIELD(BYTES, __VA_ARGS__)
#define RECORDS(...)            FIELD(RECORDS, __VA_ARGS__)
#define INT8_ARRAY(name, ...)   FIELD(INT8, name, .array = true, __VA_ARGS__)
#define INT32_ARRAY(name, ...)  FIELD(INT32, name, .array = true, __VA_ARGS__)
#define INT64_ARRAY(name, ...)  FIELD(INT64, name, .array = true, __VA_ARGS__)
#define STRING_ARRAY(name, ...) FIELD(STRING, name, .array = true, __VA_ARGS__)
#define NESTED(of, name, ...)   FIELD(STRUCT, name, .type = kafka_##of##_type, __VA_ARGS__)
#define ARRAY(of, name, ...)    NESTED(of, name, .array = true, __VA_ARGS__)
#define POINTER(of, name, ...)  FIELD(POINTER, name, .type = kafka_##of##_type, __VA_ARGS__)

#define SINCE(version)          .since = (version)
#define UNTIL(version)          .end = ((version) + 1)
#define NULLABLE                .nullable = true
#define NULLABLE_SINCE(version) .nullable = true, .nullable_since = (version)
#define TAG(number)             .tagged = true, .tag = (number)
#define DEFAULT(value)          .initial = (value)

#include "wire/kafka/messages/admin.def"
#include "wire/kafka/messages/data.def"
#include "wire/kafka/messages/groups.def"
#include "wire/kafka/messages/security.def"
#include "wire/kafka/messages/share.def"
#include "wire/kafka/messages/transactions.def"

static const struct kafka_schema schemas[KAFKA_API_KEYS] = {
#define API(key, upper, lower, name, min, max, flexible)                                           \
    [key] = {name,                                                                                 \
             key,                                                                                  \
             min,                                                                                  \
             max,                                                                                  \
             flexible,                                                                             \
             kafka_##lower##_request_type,                                                         \
             kafka_##lower##_response_type},
#include "wire/kafka/messages/apis.def"
};

const struct kafka_schema *kafka_schema_of(i32 key)
{
    return key >= 0 && key < KAFKA_API_KEYS && schemas[key].name ? &schemas[key] : NULL;
}

const struct kafka_schema *kafka_schema_for(const struct kafka_request_header *header)
{
    const struct kafka_schema *schema = kafka_schema_of(header->api_key);

    if (!schema || header->api_version < schema->version_min) return NULL;
    return header->api_version <= schema->version_max ? schema : NULL;
}
