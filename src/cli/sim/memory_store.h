/* An S3 server in memory, for cli/backup/target.h. Its owner decides the fate of each request. */
#pragma once

#include "cli/backup/target_store.h"

enum request_fate {
    REQUEST_SUCCEEDS,
    REQUEST_FAILS,
    REQUEST_LOSES_REPLY, /* a write has its effect, and fails */
    REQUEST_IS_VOID,     /* of a dead process, whose retries must end: a write seems to succeed */
};

struct memory_object {
    str path, bytes; /* owned */
    u64 version;     /* the ETag */
};

struct memory_store {
    struct target_store store;
    /* Before each request takes effect; may block. */
    enum request_fate (*decide)(struct memory_store *s, bool writes);
    struct memory_object *objects; /* by path */
    u32 count, cap;
    u64 versions;
};

/* The store serves all of the process's requests until memory_store_done. */
void memory_store_init(struct memory_store *s,
                       enum request_fate (*decide)(struct memory_store *s, bool writes));
void memory_store_done(struct memory_store *s);
