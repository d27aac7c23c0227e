/* The bytes of a keys file, which is a local file or an object s3://BUCKET/KEY. */
#pragma once

#include "base/buf.h"
#include "base/problem.h"

enum { KEYS_FILE_BYTES_MAX = 1 << 30 }; /* the file has 104 bytes for each subject */

/* The problem's code is NOTFOUND only if the file certainly does not exist. */
bool keys_storage_read(const char *file, struct buf *out, struct problem *problem);

/* Atomically and durably. */
bool keys_storage_write(const char *file, str text, struct problem *problem);
