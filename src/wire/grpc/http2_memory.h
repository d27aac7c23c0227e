/* The allocator of one nghttp2 session, which makes seven small allocations for each call. Freed
 * blocks stay with the session, up to a limit, so the session can move between threads. */
#pragma once

#include "base/types.h"

#include <nghttp2/nghttp2.h>

#define HTTP2_BLOCK_CLASSES 8

/* Zero is an empty allocator. */
struct http2_memory {
    struct http2_block *spare[HTTP2_BLOCK_CLASSES];
    size_t spare_bytes;
};

nghttp2_mem http2_memory_functions(struct http2_memory *m);
void http2_memory_done(struct http2_memory *m); /* after the session */
