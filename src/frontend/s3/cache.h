/* For this folder: requests to a bucket that is a cache of another cluster (server/object_cache), and
 * the requests of such a cache to its source. */
#pragma once

#include "frontend/s3/s3_internal.h"
#include "server/object_cache/remote.h"

/* ---- cache.c ---- */

/* Sets call->cache if the call's bucket has a link. */
MUST_USE enum s3_error s3_open_cache(struct s3_call *call);
/* Fails unless the link still exists. A node with an old map must send no request to the source. */
MUST_USE enum s3_error s3_confirm_link(struct s3_call *call);
s3_handler *s3_cache_handler(enum s3_operation operation); /* NULL: as in any bucket */

/* In place of a request to the local bucket. The first is a BUCKET_LIST, whose reply becomes
 * call->answer. The second is a BUCKET_DELETE, and may run on another coroutine than the call's. */
MUST_USE enum s3_error s3_list_at_source(struct s3_call *call,
                                         const struct bucket_request *request);
MUST_USE enum s3_error s3_delete_at_source(struct s3_call *call, struct coroutine *co,
                                           const struct bucket_request *request);
/* Follows a write that ended with `result`, and returns the result for the client. */
MUST_USE enum s3_error s3_drop_copy(struct s3_call *call, struct coroutine *co, str name,
                                    enum s3_error result);

/* ---- cache_read.c ---- */

s3_handler s3_get_cached;

/* ---- forward.c: the source answers, and sees the link's user ---- */

s3_handler s3_forward;
MUST_USE enum s3_error s3_forward_copy(struct s3_call *call, str source_name);
/* A form's PutObject. It adds the fields of the response, and does not respond. */
MUST_USE enum s3_error s3_forward_form(struct s3_source *file, str tags, str *etag);

/* ---- link_source.c ---- */

/* `found` is the result of finding the bucket. A request of a link must have reached its source. */
MUST_USE enum s3_error s3_check_link_source(struct s3_call *call, enum s3_error found);
s3_handler s3_link_changes, s3_link_list;
void s3_add_record(struct s3_call *call);            /* of the latest s3_ask */
void s3_report_pending_change(struct s3_call *call); /* after a fetch has read the record */

/* ---- copy.c ---- */

s3_handler s3_copy_in_cache;
