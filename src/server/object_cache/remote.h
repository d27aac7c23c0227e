/* One signed S3 request to the source of a cache, for coroutines.
 *
 *     remote_init(&call, co, set, link);
 *     error = remote_ask(&call, &request);        or remote_begin, remote_write and remote_finish
 *     while (!error && !call.has_ended) error = remote_read(&call, &bytes);
 *     remote_done(&call);
 *
 * An error is the one for the cache's own client, and `error` has the cause for an operator. A write
 * is sent once at most. If the source may have carried it out, the error is S3_UNKNOWN_OUTCOME. */
#pragma once

#include "server/object_cache/cache.h"
#include "wire/http/message.h"
#include "wire/s3/errors.h"

#define REMOTE_MEMORY_BYTES MIB /* that the buffers of a transfer take */

struct remote_request {
    str method;
    str key;   /* empty: the request is about the bucket */
    str query; /* encoded */
    struct http_field_list fields;
    str body;
    bool is_write;
    bool is_upkeep; /* it is tried also while the circuit breakers are open */
};

struct remote_call {
    /* Of the response; status 0: there is none. */
    u32 status;
    struct http_fields fields;
    u64 length; /* of the body, or HTTP_LENGTH_UNKNOWN */
    bool has_ended;
    struct buf body; /* of remote_read_all */
    char error[CACHE_ERROR_BYTES];

    /* Private to remote.c. */
    struct coroutine *co;
    struct object_caches *set;
    const struct cache_link *link;
    struct remote_connection *connection;
    struct buf credentials; /* the file's text, until the request is signed */
    bool is_write, was_sent;
};

void remote_init(struct remote_call *call, struct coroutine *co, struct object_caches *set,
                 const struct cache_link *link);
void remote_done(struct remote_call *call); /* may be repeated */

/* Returns with the head of the response. S3_OK: its status is 2xx or 304. */
MUST_USE enum s3_error remote_ask(struct remote_call *call, const struct remote_request *request);

/* The same with a body in the aws-chunked coding, which the caller writes. The source stores nothing
 * before remote_finish. A write fails if the source has refused the request meanwhile. */
MUST_USE enum s3_error remote_begin(struct remote_call *call, const struct remote_request *request);
MUST_USE enum s3_error remote_write(struct remote_call *call, str piece);
MUST_USE enum s3_error remote_finish(struct remote_call *call, str last_piece);

/* Appends the next bytes of the response's body; none only at its end. */
MUST_USE enum s3_error remote_read(struct remote_call *call, struct buf *out);
MUST_USE enum s3_error remote_read_all(struct remote_call *call, size_t bytes_max);

MUST_USE enum s3_error remote_fail_malformed(struct remote_call *call);
