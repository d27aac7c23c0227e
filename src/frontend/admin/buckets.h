/* /v1/buckets/NAME/...: what `quorate backup`, `restore` and `bucket check` ask about blobs
 * (docs/formats/backup.md). Each request is a coroutine of the object store. */
#pragma once

#include "frontend/admin/admin_internal.h"

void admin_post_bucket_hold(struct admin_request *r);
void admin_post_bucket_read(struct admin_request *r);
void admin_post_bucket_restore(struct admin_request *r);
void admin_post_bucket_check(struct admin_request *r);
void admin_buckets_done(struct admin_door *d);

bool admin_may_restore_bucket(struct admin_client *c, str bucket);
