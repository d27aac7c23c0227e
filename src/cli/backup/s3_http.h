/* One HTTP exchange with an object store or its token service, through libcurl. Each thread keeps
 * its own connections open, and has its own error text. */
#pragma once

#include "cli/client/backoff.h"
#include "wire/s3/xml.h"

#define S3_RETRY ((struct backoff){.pause_ms = 50, .pause_ms_max = 2000, .timeout = 60 * NANOS_SEC})

struct s3_url {
    str scheme, authority, target; /* "https://", "host:port", "/path?query" */
};
bool s3_url_parse(str text, struct s3_url *out); /* only http and https, without a user */

struct s3_http_request {
    const char *method;
    str url, fields, body; /* the fields are lines of `name: value\n` */
    bool wants_data;       /* the body of a successful response is no XML */
    size_t body_bytes_max; /* of the response; 0: 256 MiB */
};

struct s3_http_response {
    u32 status;        /* 0: no complete response */
    bool is_transient; /* the same request may succeed later */
    struct buf fields, body;
    struct buf location; /* of a redirect, as an absolute URL */
    struct mem_arena arena;
    const struct s3_element *root; /* NULL: the body is no XML */
    str code;                      /* of an error document */
};

/* True: the status is 2xx, and the body is no error. `out` is zero or has an earlier response.
 * The caller follows redirects, because each address needs a new signature. */
bool s3_http_send(const struct s3_http_request *request, struct s3_http_response *out);
void s3_http_response_done(struct s3_http_response *response);
str s3_http_field(const struct s3_http_response *response, const char *name);
bool s3_http_has_code(const struct s3_http_response *response, const char *codes); /* "A B C" */

bool s3_http_fail(const char *format, ...) PRINTF_LIKE(1, 2); /* sets the problem; returns false */
const char *s3_http_problem(void);
