/* Replaces the S3 server in the simulator. Each request is as in s3_client.h. */
#pragma once

#include "base/buf.h"

struct target_store {
    bool (*read)(struct target_store *s, const char *path, u64 offset, u64 length, struct buf *out,
                 u64 *size);
    bool (*get)(struct target_store *s, const char *path, size_t bytes_max, struct buf *out,
                struct buf *etag);
    bool (*exists)(struct target_store *s, const char *path, bool *out);
    bool (*has_size)(struct target_store *s, const char *path, u64 bytes);
    bool (*put)(struct target_store *s, const char *path, str body);
    bool (*replace)(struct target_store *s, const char *path, str etag, str body,
                    bool *has_changed);
    bool (*copy)(struct target_store *s, const char *from, const char *to);
    bool (*delete)(struct target_store *s, const char *path);
    bool (*list)(struct target_store *s, const char *dir, struct buf *names);
    bool (*list_level)(struct target_store *s, const char *dir, bool of_prefixes,
                       struct buf *names);
};

/* All later requests of target.h for s3:// go to `store`, or with NULL to the server again. */
void target_simulate(struct target_store *store);
