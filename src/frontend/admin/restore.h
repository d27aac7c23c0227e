/* /v1/keyspaces/NAME/restore: docs/formats/backup.md. */
#pragma once

#include "frontend/admin/admin_internal.h"

bool admin_may_restore_topics(struct admin_client *c);
/* Does the client have +admin.write for the whole cluster? */
bool admin_may_inherit(struct admin_client *c);

void admin_get_restore(struct admin_request *r);
/* Takes the body of the request over. */
void admin_post_restore(struct admin_request *r);
void admin_post_subject_keys(struct admin_request *r); /* a batch of kv_subject_keys_model */

/* True: `k` is a bucket with a link, and the restore is refused. */
bool admin_refuses_cache(struct admin_request *r, const struct core_keyspace *k);
