/* Requests to the metadata of a bucket, for coroutines. */
#pragma once

#include "model/bucket/request.h"
#include "model/core/core.h"
#include "server/objects/objects.h"

struct bucket_answer { /* zero to begin; it can be used again */
    struct bucket_reply reply;
    struct buf bytes; /* from which `reply` borrows */
};
void bucket_answer_done(struct bucket_answer *answer);

/* Follows splits and new leaders, and fills in the request's epoch. The request may borrow from
 * `answer`. `answer` may be NULL.
 *
 * Only a request with BUCKET_FOR_CACHE reaches the objects of a bucket that has a link. It keeps its
 * own epoch, that of the link, and gets BUCKET_CLOSED once the link has ended. */
enum bucket_status bucket_ask(struct coroutine *co, u32 bucket,
                              const struct bucket_request *request, struct bucket_answer *answer);
/* Also reads a closed partition, and so never reopens the bucket under a slow DeleteBucket. */
enum bucket_status bucket_peek_config(struct coroutine *co, u32 bucket, enum bucket_config which,
                                      struct bucket_answer *out);
/* Sends the request to each partition in turn, until one refuses. */
enum bucket_status bucket_ask_all(struct coroutine *co, u32 bucket,
                                  const struct bucket_request *request);

/* Waits until this node's map is as new as the cluster's was at the call. */
enum bucket_status bucket_refresh_map(struct coroutine *co);

/* Commands of the metadata service. With BUCKET_OK, `out` is its answer, which may be a refusal. */
enum bucket_status bucket_create(struct coroutine *co, str name, enum core_status *out);
enum bucket_status bucket_create_pool(struct coroutine *co, u32 bucket);
/* BUCKET_NOT_EMPTY: it has an object. No write is acknowledged and then dropped with the bucket. */
enum bucket_status bucket_delete_if_empty(struct coroutine *co, u32 bucket);

const char *bucket_status_text(enum bucket_status status);

/* Records in the map that another cluster caches the bucket (model/core/flows.h). */
enum bucket_status bucket_record_cache(struct coroutine *co, u32 bucket);
