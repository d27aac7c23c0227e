/* The meaning of `POST /query`, without any I/O. */
#pragma once

#include "cli/sql/statement.h"
#include "security/auth/basic.h"
#include "wire/http/parser.h"

struct sql_http_request { /* must not move: `request` points into it */
    struct sql_request request;
    struct mem_arena strings;
    char credentials[AUTH_BASIC_BYTES_MAX];
    struct buf token;
};

/* Reads all but the statement. out->request has the defaults beforehand, and no login. With
 * `needs_login`, a request without credentials is refused. False sets *error. */
bool sql_http_read_head(const struct http_head *head, bool needs_login,
                        struct sql_http_request *out, struct problem *error);
void sql_http_request_done(struct sql_http_request *r); /* wipes the credentials */

u32 sql_http_status(const struct problem *error);
const char *sql_http_content_type(enum sql_format format);
void sql_http_put_error(const struct problem *error, struct buf *out); /* as JSON */
