/* The bytes of a keys file, which is a local file or an object s3://BUCKET/KEY. */
#pragma once

#include "base/buf.h"
#include "base/problem.h"

enum { KEYS_FILE_BYTES_MAX = 1 << 30 }; /* the file has 104 bytes for each subject */

/* Both buffers are empty before the call. `etag` gets the version of an object.
 * The problem's code is NOTFOUND only if the file certainly does not exist. */
bool keys_storage_read(const char *file, struct buf *out, struct buf *etag,
                       struct problem *problem);

/* Atomically and durably. The problem's code is CHANGED if an object is no longer the version that
 * was read. For a local file, the caller's lock excludes other writers. */
bool keys_storage_write(const char *file, str etag, str text, struct problem *problem);
