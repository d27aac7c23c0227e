/* The status codes of gRPC, and the text forms of a status message and a timeout. */
#pragma once

#include "base/buf.h"

/* Name, number, the name that clients print, and the HTTP status in the JSON gateway. */
#define GRPC_CODE_LIST(X)                                                                          \
    X(GRPC_OK, 0, "OK", 200)                                                                       \
    X(GRPC_CANCELLED, 1, "Canceled", 499)                                                          \
    X(GRPC_UNKNOWN, 2, "Unknown", 500)                                                             \
    X(GRPC_INVALID_ARGUMENT, 3, "InvalidArgument", 400)                                            \
    X(GRPC_DEADLINE_EXCEEDED, 4, "DeadlineExceeded", 504)                                          \
    X(GRPC_NOT_FOUND, 5, "NotFound", 404)                                                          \
    X(GRPC_ALREADY_EXISTS, 6, "AlreadyExists", 409)                                                \
    X(GRPC_PERMISSION_DENIED, 7, "PermissionDenied", 403)                                          \
    X(GRPC_RESOURCE_EXHAUSTED, 8, "ResourceExhausted", 429)                                        \
    X(GRPC_FAILED_PRECONDITION, 9, "FailedPrecondition", 400)                                      \
    X(GRPC_ABORTED, 10, "Aborted", 409)                                                            \
    X(GRPC_OUT_OF_RANGE, 11, "OutOfRange", 400)                                                    \
    X(GRPC_UNIMPLEMENTED, 12, "Unimplemented", 501)                                                \
    X(GRPC_INTERNAL, 13, "Internal", 500)                                                          \
    X(GRPC_UNAVAILABLE, 14, "Unavailable", 503)                                                    \
    X(GRPC_DATA_LOSS, 15, "DataLoss", 500)                                                         \
    X(GRPC_UNAUTHENTICATED, 16, "Unauthenticated", 401)

enum grpc_code {
#define GRPC_CODE_ENUM(name, number, text, http) name = (number),
    GRPC_CODE_LIST(GRPC_CODE_ENUM)
#undef GRPC_CODE_ENUM
        GRPC_CODE_COUNT
};

struct grpc_status {
    enum grpc_code code;
    const char *message;
};

const char *grpc_code_name(enum grpc_code code);
u32 grpc_code_http_status(enum grpc_code code);

/* Appends the percent-encoding of grpc-message, which a reader decodes with PERCENT_LENIENT. */
void grpc_message_escape(str text, struct buf *out);

/* The value of grpc-timeout: up to 8 digits and a unit. A longer time than fits is NANOS_NEVER. */
MUST_USE err grpc_timeout_parse(str value, nanos *out);
#define GRPC_TIMEOUT_TEXT_BYTES 10
str grpc_timeout_format(nanos timeout, char out[GRPC_TIMEOUT_TEXT_BYTES]); /* rounds up */
