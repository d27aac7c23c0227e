/* What the first word of an error reply tells a client. errors.def has a row for each word. */
#pragma once

#include "base/str.h"

enum resp_error_code {
    RESP_ERROR_NONE,  /* the reply is no error */
    RESP_ERROR_OTHER, /* a word without a row, such as a script's own */
#define X(name, applied, retry) RESP_ERROR_##name,
#include "wire/resp/errors.def"
#undef X
};

/* Every client repeats a request after an error of class ALWAYS, and may add further classes. */
enum resp_retry {
    RESP_RETRY_NEVER = 0,
    RESP_RETRY_ALWAYS = BIT(0),
    RESP_RETRY_FOREIGN = BIT(1), /* a Redis server starts, or fails over */
    RESP_RETRY_MOVED = BIT(2),   /* another node has the slot for now */
    RESP_RETRY_CLOCK = BIT(3),   /* the clocks must agree again */
    RESP_RETRY_SLOW = BIT(4), /* a conflict, a lag or an origin's outage: background work waits */
};

enum resp_error_code resp_error_of(str reply);
enum resp_error_code resp_error_of_text(str text); /* an error without its '-' */
const char *resp_error_name(enum resp_error_code code);

/* False: the error guarantees that the request had no effect. */
bool resp_error_may_be_applied(enum resp_error_code code);

/* Whether the same request may succeed later. `also` is a set of enum resp_retry. UNKNOWN is
 * transient, so the request must be idempotent. */
bool resp_error_is_transient(enum resp_error_code code, u32 also);
bool resp_is_transient(str reply, u32 also);
