/* The requests that a backup makes to an S3 server. Paths are s3://BUCKET/KEY.
 * A request is repeated for a minute while it fails with a transient error. A write has
 * succeeded only if the answer has the operation's result: the status 200 alone proves nothing.
 *
 * The endpoint and the credentials are those of the process. There is no default endpoint.
 * After s3_client_configure, any thread may make requests, and each thread has its own problem. */
#pragma once

#include "base/buf.h"

#define S3_CLIENT_SCHEME    "s3://"
#define S3_UPLOAD_PARTS_MAX 10000

/* `endpoint` may be NULL: AWS_ENDPOINT_URL has it. After any false result, see s3_client_problem. */
bool s3_client_configure(const char *endpoint);
const char *s3_client_problem(void);
/* After a fork: the child leaves the parent's connection alone. */
void s3_client_forget_connection(void);

/* Appends up to `length` bytes, and none at the end. `size` gets the object's. */
bool s3_client_read(const char *path, u64 offset, u64 length, struct buf *out, u64 *size);
bool s3_client_exists(const char *path, bool *out);
bool s3_client_has_size(const char *path, u64 bytes);
bool s3_client_put(const char *path, str body);
/* `is_taken`: another client has put the object. A server without conditional writes never says so. */
bool s3_client_claim(const char *path, bool *is_taken);
/* One version of a whole object replaces `out`. `etag` stays empty if the object does not exist. */
bool s3_client_get(const char *path, size_t bytes_max, struct buf *out, struct buf *etag);
/* Puts the object only if it still has `etag`, or with an empty `etag` is still absent. After a
 * failure, `has_changed` says that this was not so, perhaps because of an attempt whose answer was
 * lost. A server without conditional writes always puts the object. */
bool s3_client_replace(const char *path, str etag, str body, bool *has_changed);
bool s3_client_copy(const char *from, const char *to);
bool s3_client_delete(const char *path);
/* Appends the first names below DIR/, at least two if there are two, each followed by a NUL. */
bool s3_client_list(const char *dir, struct buf *names);
/* The same with all names directly below DIR/: those of objects, or else the common prefixes. */
bool s3_client_list_level(const char *dir, bool of_prefixes, struct buf *names);
/* True: the server is a node of the Quorate cluster with this id. */
bool s3_client_is_cluster(const char *path, str cluster);

struct s3_upload { /* zero to begin */
    struct buf id, parts;
    u64 bytes;
    u32 count;
};
bool s3_upload_add(struct s3_upload *u, const char *path, str part);
bool s3_upload_complete(struct s3_upload *u, const char *path);
void s3_upload_done(struct s3_upload *u, const char *path); /* aborts it unless it is complete */
