/* Kafka's requests and responses as C structs, decoded and encoded by tables, for servers and for
 * clients. The structs are declared in the .def files of messages/.
 *
 *     struct kafka_metadata_response response;
 *     kafka_init(KAFKA_TYPE(metadata_response), &response);
 *     response.brokers = KAFKA_NEW_ARRAY(&arena, metadata_response_broker, 3);
 *     ...
 *     kafka_encode_response(&header, &response, &out);
 *
 * A decoded str borrows the input; arrays are in the arena. A str or an array is null if its `at`
 * is NULL, so an empty one that may be null needs STR("") or KAFKA_NEW_ARRAY with count 0.
 *
 * Decoding: a field that the version lacks has its default, which is null for a str or an array.
 * Unknown tagged fields and bytes after the message are skipped, as Kafka does.
 *
 * Encoding: a field that the version lacks is left out, so one struct serves all versions. Null is
 * sent as empty where the version does not allow it, and always for records. A tagged field is
 * left out if it has its default, or is a struct of zeros. A string is cut at 32,767 bytes. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "wire/kafka/errors.h"
#include "wire/kafka/types.h"

#define KAFKA_FRAME_PREFIX_BYTES 4u /* the big-endian size before each request and response */
#define KAFKA_STRING_BYTES_MAX   32767u

/* The arrays of one decoded message. One byte of input can take 100 bytes when decoded. */
#define KAFKA_DECODED_BYTES_MAX (32 * MIB)

/* ---- structs ---- */

struct kafka_type; /* the table of a struct: table.h */

#define KAFKA_TYPE(name) kafka_##name##_type()

/* Gives each field its default, which for many numbers is -1. */
void kafka_init(const struct kafka_type *type, void *value);

/* `count` structs with their defaults. Never NULL. */
void *kafka_new(struct mem_arena *arena, const struct kafka_type *type, u32 count);

#define KAFKA_NEW(arena, name) ((struct kafka_##name *)kafka_new(arena, KAFKA_TYPE(name), 1))

/* Evaluates `count` twice. The caller may lower the count of the result. */
#define KAFKA_NEW_ARRAY(arena, name, count)                                                        \
    ((struct kafka_##name##_array){kafka_new(arena, KAFKA_TYPE(name), count), count})

/* Zeroed, and not null. */
struct kafka_i32_array kafka_new_i32_array(struct mem_arena *arena, u32 count);
struct kafka_str_array kafka_new_str_array(struct mem_arena *arena, u32 count);

/* A copy in the arena. Null stays null. */
str kafka_copy_str(struct mem_arena *arena, str s);
str kafka_printf(struct mem_arena *arena, const char *format, ...) PRINTF_LIKE(2, 3);

/* ---- APIs ---- */

/* Packed, so that a key converts to a signed number without a cast. */
enum __attribute__((packed)) kafka_api_key {
#define API(key, upper, ...) KAFKA_API_##upper = (key),
#include "wire/kafka/messages/apis.def"
#undef API
    KAFKA_API_KEYS /* above every key that the codec knows */
};

struct kafka_schema {
    const char *name; /* Kafka's, as "ListOffsets" */
    i16 key, version_min, version_max, flexible_since;
    const struct kafka_type *(*request)(void);
    const struct kafka_type *(*response)(void);
};

const struct kafka_schema *kafka_schema_of(i32 key); /* NULL: unknown */

/* Sets throttle_time_ms in a response of this API, if it has that field. */
void kafka_set_throttle(const struct kafka_schema *schema, void *response, u32 ms);

/* ---- requests and responses ----
 *
 * `frame` is what follows the size prefix; the encoders append the prefix too. `out` must have no
 * limit. A body is the struct kafka_*_request or kafka_*_response of the header's API.
 *
 * ERR_MALFORMED: truncated, a negative length, or null where the version does not allow it.
 * ERR_TOO_BIG: the arrays exceed `bytes_max`, or else KAFKA_DECODED_BYTES_MAX. */

struct kafka_request_header {
    i16 api_key, api_version;
    i32 correlation_id;
    str client_id; /* may be null */
};

/* Reads the header of any API and version, known or not. */
MUST_USE err kafka_decode_request_header(str frame, struct kafka_request_header *out);

/* Reads the body of the same frame. ERR_UNSUPPORTED: the codec lacks the API or the version. */
MUST_USE err kafka_decode_request(str frame, struct mem_arena *arena, size_t bytes_max,
                                  void **body);

/* The codec must know the header's API and version. */
void kafka_encode_request(const struct kafka_request_header *header, const void *body,
                          struct buf *out);
void kafka_encode_response(const struct kafka_request_header *request, const void *body,
                           struct buf *out);

/* ERR_STALE: the frame has another correlation id than the request. */
MUST_USE err kafka_decode_response(const struct kafka_request_header *request, str frame,
                                   struct mem_arena *arena, void **body);

/* ---- the consumer protocol ----
 *
 * A subscription or an assignment travels as bytes that begin with their version. A later version
 * than KAFKA_CONSUMER_PROTOCOL_VERSION only appends fields, so it decodes too. `value` is
 * overwritten even on failure. */

#define KAFKA_CONSUMER_PROTOCOL_VERSION 3

MUST_USE err kafka_decode_embedded(const struct kafka_type *type, str bytes,
                                   struct mem_arena *arena, void *value);
void kafka_encode_embedded(const struct kafka_type *type, i16 version, const void *value,
                           struct buf *out);
