/* The JSON mapping of proto3, for any message type. Field names are those of the .proto file,
 * `bytes` are base64, 64-bit integers are strings, and default values are omitted. The input may
 * also have lowerCamelCase names, unknown names, null, numbers for enums, and base64url.
 *
 * Maps, floating point, fixed-width and zigzag integers and the well-known types are not supported. */
#pragma once

#include "wire/grpc/protobuf.h"

#define PROTOBUF_JSON_PROBLEM_BYTES 160

/* Appends the protobuf encoding of a JSON object. ERR_TOO_BIG: more than `depth_max` nested
 * messages. ERR_MALFORMED: `problem` says why. After an error `out` has a part of the message. */
MUST_USE err protobuf_from_json(const ProtobufCMessageDescriptor *type, str text, u32 depth_max,
                                struct buf *out, char problem[PROTOBUF_JSON_PROBLEM_BYTES]);

void protobuf_to_json(const ProtobufCMessage *message, struct buf *out); /* appends */

/* Finds the end of the first object in a sequence of objects that arrives in pieces. */
struct json_splitter {
    size_t scanned;
    u32 depth;
    bool in_string, is_escaped;
};

/* `input` begins with the input of the previous call. Returns the length of the first value, or 0 if
 * it is incomplete. Zero the splitter after removing a value. Only parsing tells if it is valid. */
size_t json_split(struct json_splitter *s, str input);
bool json_is_blank(str text);
