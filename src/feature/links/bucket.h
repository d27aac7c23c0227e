/* mode=cache with from=https://: a bucket is a cache of a bucket in another cluster. server/object_cache
 * does the work, for the S3 frontend and for the link's runner alike. */
#pragma once

#include "server/node/door.h"

struct link_mode;

extern const struct link_mode link_mode_bucket;
/* Owns the node's caches and their connections. In the table it comes after their users. */
extern const struct door_ops link_buckets_service;
void link_buckets_put_metrics(const void *service, struct buf *out);
