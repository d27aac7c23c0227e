/* For this folder: the frontend, one request, and what the files ask of each other.
 *
 * A request is a coroutine. A handler returns S3_OK after it has responded, or else an error, to
 * which dispatch.c responds. */
#pragma once

#include "server/access/keys.h"
#include "server/http/server.h"
#include "server/objects/bucket.h"
#include "server/objects/transfer.h"
#include "wire/s3/body.h"
#include "wire/s3/conditions.h"
#include "wire/s3/operation.h"
#include "wire/s3/tags.h"
#include "wire/s3/text.h"

#define S3_BODY_BYTES_MAX ((u64)5 << 30)
#define S3_IDLE_TIME      (60 * NANOS_SEC)
#define S3_INPUT_BYTES    (72 * KIB) /* that any request may buffer; a transfer reserves more */

struct s3_frontend {
    struct node *node;
    const struct self *self;
    struct listener listener;
    bool is_listening, is_stopping;
    struct http_server http;
    struct access_keys keys;
    struct list calls;
    u32 call_count, worker_count; /* each has a coroutine, and so a stack */
    struct coroutine *expiry;     /* expiry.c; NULL: the cluster has had no bucket */

    struct { /* expiry.c: buckets whose rules were set through this node, the oldest first */
        u32 bucket;
        nanos due;
    } new_rules[32];
    u32 new_rule_count;

    struct {                       /* expiry_headers.c */
        struct s3_rules_copy **at; /* sorted by bucket */
        u32 count, cap;
        size_t bytes;
    } rules;

    struct {
        u64 calls, requests[S3_OPERATIONS], client_errors, server_errors, broken_responses;
        u64 bytes_in, bytes_out, expired_objects, aborted_uploads;
    } stats;
};

struct s3_buffers { /* of a transfer */
    /* Frees what a parked transfer does not need, and returns the bytes that stay. It may wait. */
    size_t (*shrink)(struct s3_buffers *buffers);
    size_t slow_bytes;      /* a grant that suffices for S3_INPUT_BYTES of input; 0: the whole */
    const nanos *resume_by; /* optional: when a wait for input ends */
};

struct s3_call {
    struct s3_frontend *frontend;
    struct list link;
    struct coroutine *co;
    struct http_conn *http; /* NULL: the response has ended, or the client is gone */
    struct mem_arena arena;

    /* The request */
    struct s3_head head;
    u64 length; /* of its body, or HTTP_LENGTH_UNKNOWN */
    struct s3_request request;
    enum s3_operation operation;
    struct buf input; /* of the body, not decoded yet */
    size_t input_max, input_wanted;
    bool awaits_continue, input_ended;
    nanos input_ended_at;

    /* auth.c */
    char peer[64];
    struct principal principal;
    bool is_signed, has_signer;
    struct s3_signer signer;

    u32 bucket;
    struct object_cache *cache;  /* NULL: the bucket is no cache */
    struct bucket_answer answer; /* of the latest s3_ask */

    /* pacing.c */
    struct transfer transfer;
    size_t reserved_bytes;
    struct s3_buffers *buffers; /* NULL: a parked transfer holds all that it has reserved */
    bool is_slow;               /* the body arrives too slowly to fill large buffers */

    /* The response */
    struct http_field *fields;
    u32 field_count, field_cap;
    u32 common_fields; /* the first ones, which an error has too */
    struct buf body;
    str error_detail; /* in place of the general message */
    nanos silent_since;
    u32 retry_seconds;
    bool has_early_status; /* s3_show_progress has sent 200 */
};

typedef enum s3_error s3_handler(struct s3_call *call);

static inline str s3_header(const struct s3_call *call, const char *name)
{
    return s3_field(call->request.headers, name);
}

static inline str s3_amz(const struct s3_call *call, const char *name)
{
    return s3_field(call->request.amz, name);
}

static inline str s3_parameter(const struct s3_call *call, const char *name)
{
    return s3_field(call->request.query, name);
}

static inline i64 s3_seconds(u64 us) { return (i64)(us / 1000000); }

/* ---- exchange.c: the connection, the request's body and the response ---- */

extern const struct http_handler s3_http_handler;
void s3_call_free(struct s3_call *call);
str s3_keep(struct s3_call *call, str text); /* a copy that lasts as long as the call */
/* A copy of the buffer's bytes. The buffer is freed. */
str s3_keep_buf(struct s3_call *call, struct buf *text);
i64 s3_now(const struct s3_call *call);

/* Once the user and call->bucket, if any, are known: checks and charges their quotas. */
MUST_USE enum s3_error s3_count_request(struct s3_call *call);
/* For long work without input or output. An error: the client is gone. */
MUST_USE enum s3_error s3_keep_alive(struct s3_call *call);

void s3_add_field(struct s3_call *call, str name, str value); /* both are copied */
void s3_add_fieldf(struct s3_call *call, const char *name, const char *format, ...)
    PRINTF_LIKE(3, 4);
MUST_USE enum s3_error s3_respond(struct s3_call *call, u32 status); /* with call->body, if any */
MUST_USE enum s3_error s3_respond_xml(struct s3_call *call, const char *root); /* closes `root` */
void s3_respond_error(struct s3_call *call, enum s3_error error);
/* For long work that ends with an XML document. After a while this sends status 200, and from then
 * on spaces, so that the client does not time out. A later error is in the body, as at AWS. */
MUST_USE enum s3_error s3_show_progress(struct s3_call *call);
/* For a body that s3_write sends. The response ends with its last byte. */
MUST_USE enum s3_error s3_begin_response(struct s3_call *call, u32 status, u64 length);
MUST_USE enum s3_error s3_write(struct s3_call *call, str piece, bool is_last);

/* ---- pacing.c: waiting for the client, and the memory of a transfer ---- */

/* After each item of a response: now and then, waits for the next iteration of the event loop. */
void s3_pace_list(struct s3_call *call, u32 items);
/* Begins a transfer, which lasts until the call ends. Only the first reservation of a call counts. */
MUST_USE enum s3_error s3_reserve(struct s3_call *call, size_t bytes);
/* Each of the next three may park the transfer. This one lets others run between two batches. */
void s3_yield(struct s3_call *call);
/* Waits until call->input has so many bytes, the body has ended, or `until`. A transfer may get fewer. */
MUST_USE enum s3_error s3_await_input(struct s3_call *call, size_t bytes, nanos until);
/* Writes to a streamed response until `rest` is empty. `shrink` may empty `rest` too. */
MUST_USE enum s3_error s3_write_rest(struct s3_call *call, str *rest);

/* ---- dispatch.c ---- */

void s3_serve(struct coroutine *co, void *call);
/* s3_operation_of, with a message that names what is refused. */
MUST_USE enum s3_error s3_recognize(struct s3_call *call, enum s3_operation *out);
bool s3_has_level(const struct s3_call *call, u32 format_level);
enum s3_error s3_error_of(enum bucket_status status);
MUST_USE enum s3_error s3_find_bucket(struct s3_call *call, str name, u32 *out);
/* Asks the call's bucket about the call's object, unless the request has a name. */
MUST_USE enum s3_error s3_ask(struct s3_call *call, struct bucket_request request);
/* A parameter or header that may be missing. False: it is no number. */
bool s3_optional_number(str text, u64 fallback, u64 *out);

/* ---- auth.c ---- */

enum s3_right { S3_MAY_GET, S3_MAY_PUT, S3_MAY_DELETE, S3_MAY_LIST, S3_MAY_MANAGE };

MUST_USE enum s3_error s3_admit(struct s3_call *call);
MUST_USE enum s3_error s3_authenticate(struct s3_call *call, const struct s3_credential *credential,
                                       str session_token);
/* `key` is empty for a right to the whole bucket. A refusal is counted and audited. */
MUST_USE enum s3_error s3_authorize(struct s3_call *call, enum s3_right right, str bucket, str key);
bool s3_may_enter(struct s3_call *call, str bucket); /* has any right there; no record */
bool s3_is_public(const struct s3_call *call, str bucket);
bool s3_may_see_all(struct s3_call *call);
bool s3_may_see(struct s3_call *call, str key); /* in a listing */
void s3_audit(struct s3_call *call, enum s3_error result);

/* ---- sts.c: AssumeRoleWithWebIdentity ---- */

#define S3_SESSION_HEADER "x-amz-security-token"
bool s3_is_for_sts(const struct s3_request *request);
s3_handler s3_serve_sts;

/* ---- source.c: bodies ---- */

/* Where the bytes of a new blob come from. They pass through `body`, which verifies them. */
struct s3_source {
    /* Moves what has come into the empty `raw`. It may wait. */
    enum s3_error (*read)(struct s3_source *source, size_t wanted, struct buf *raw);
    struct s3_call *call;
    u64 expected_bytes; /* an upper bound, or HTTP_LENGTH_UNKNOWN */
    u64 bytes_min, bytes_max;
    size_t memory_bytes; /* that `read` needs beyond the writer's */
    bool has_ended;
    struct s3_body body;
    struct s3_body_summary summary; /* once it has ended */
    u64 bytes;
    struct buf raw;
    bool has_job;
    struct coroutine_job job; /* that decodes `raw` */
    enum s3_error error;      /* of decoding */
};

/* The request's own body. s3_source_done must follow, also after an error. */
MUST_USE enum s3_error s3_source_init(struct s3_source *source, struct s3_call *call,
                                      enum s3_algorithm algorithm);
/* Bytes from elsewhere, with the checksums that `request` announces. The caller sets `read`. */
MUST_USE enum s3_error s3_source_init_other(struct s3_source *source, struct s3_call *call,
                                            const struct s3_request *request,
                                            enum s3_algorithm algorithm);
void s3_source_done(struct s3_source *source);
/* Appends the next verified-so-far bytes. Only after the last has all been verified. */
MUST_USE enum s3_error s3_source_next(struct s3_source *source, size_t wanted, struct buf *out);
/* The same in two steps, between which a worker thread hashes the bytes. Each read that succeeds
 * must be followed by a take. */
MUST_USE enum s3_error s3_source_read(struct s3_source *source, size_t wanted);
MUST_USE enum s3_error s3_source_take(struct s3_source *source, struct buf *out);
/* The request's whole body, which is small. `root` may be NULL if the body is to be ignored. */
MUST_USE enum s3_error s3_read_document(struct s3_call *call, size_t bytes_max, str *text,
                                        const struct s3_element **root);

/* ---- store.c: from a source to a committed blob ---- */

/* `commit` has all but the blob. With a `record` the commit stores an object, and the record gains the
 * ETag and the checksum. Without, it stores the part with this number. */
struct s3_destination {
    struct bucket_request commit;
    struct object_record *record;
    u16 part_number;
};
MUST_USE enum s3_error s3_store(struct s3_source *source, struct s3_destination *to);

/* ---- metadata.c: the headers, tags, conditions and checksums of objects ---- */

/* Sets `headers` and `tags` from the request. */
MUST_USE enum s3_error s3_read_metadata(struct s3_call *call, struct object_record *out);
MUST_USE enum s3_error s3_read_write_condition(struct s3_call *call, struct bucket_request *out);
str s3_unquote(str etag);
void s3_require_etag(str etag, struct bucket_request *out); /* or `*` */
MUST_USE enum s3_error s3_check_version_id(str id);         /* `at` may be NULL */
MUST_USE enum s3_error s3_read_algorithm(struct s3_call *call, enum s3_algorithm *out);
str s3_encode_record(struct s3_call *call, const struct object_record *record);
/* Of the reply to the latest s3_ask. */
MUST_USE enum s3_error s3_answered_record(struct s3_call *call, struct object_record *out);

str s3_hex(struct s3_call *call, str bytes);
void s3_add_etag(struct s3_call *call, str etag);
void s3_xml_put_etag(struct buf *out, str etag);
void s3_xml_put_owner(struct buf *out, const char *name);
/* `part_count` is 0 for a part, and for an object that is one blob. */
void s3_add_checksum(struct s3_call *call, struct object_checksum checksum, u32 part_count);
void s3_xml_put_checksum(struct buf *out, struct object_checksum checksum, u32 part_count);
void s3_xml_put_algorithm(struct buf *out, struct object_checksum checksum); /* and the type */
str s3_checksum_type(struct object_checksum checksum);
void s3_checksum_append(struct object_checksum checksum, u32 part_count, struct buf *out);
#define S3_REDIRECT_HEADER   "x-amz-website-redirect-location"
#define S3_ENCRYPTION_HEADER "x-amz-server-side-encryption"
void s3_add_encryption(struct s3_call *call, const struct object_record *record);
bool s3_lacks_master_key(const struct s3_call *call); /* and the request asks for encryption */

struct s3_algorithm_names {
    char header[32], element[24], upper[16]; /* x-amz-checksum-crc32, ChecksumCRC32, CRC32 */
};
struct s3_algorithm_names s3_names_of(u8 algorithm);
struct object_checksum s3_checksum_of(const struct s3_digest *digest); /* borrows */
struct s3_digest s3_digest_of_checksum(struct object_checksum checksum);

/* ---- The operations ---- */

s3_handler s3_list_buckets, s3_create_bucket, s3_delete_bucket, s3_head_bucket, s3_get_location;
s3_handler s3_get_config, s3_put_config, s3_delete_config, s3_preflight;
s3_handler s3_get_default, s3_restore_default, s3_get_acl, s3_put_acl;
s3_handler s3_list_objects, s3_list_objects_v2, s3_list_versions, s3_list_uploads;
s3_handler s3_get_object, s3_get_attributes, s3_get_tagging;
s3_handler s3_put_object, s3_put_tagging, s3_delete_object, s3_delete_objects;
s3_handler s3_copy_object, s3_copy_part, s3_post_object;
s3_handler s3_create_upload, s3_upload_part, s3_list_parts, s3_abort_upload, s3_complete_upload;

/* buckets.c: sets call->bucket, if the user has any right there. */
MUST_USE enum s3_error s3_find_own_bucket(struct s3_call *call);
/* config.c: adds the CORS fields that the request's Origin gets. False: no rule allows it. */
bool s3_add_cors_fields(struct s3_call *call);
/* The Tags element of CreateBucket, as a document to store. Without tags, `out` is not set. */
MUST_USE enum s3_error s3_read_initial_tags(struct s3_call *call, const struct s3_element *tags,
                                            str *out);
MUST_USE enum s3_error s3_store_initial_tags(struct s3_call *call, str document);
/* get.c: adds the fields of the response to a read, and selects its range. S3_NOT_MODIFIED needs a
 * response with those fields. */
MUST_USE enum s3_error s3_describe_object(struct s3_call *call, const struct object_record *object,
                                          struct s3_range *out);
/* Responds to a read. call->answer has the blob or the parts. */
MUST_USE enum s3_error s3_send_object(struct s3_call *call, const struct object_record *object);
/* put.c: the fields of the response to a write that has stored this record. */
MUST_USE enum s3_error s3_add_written_fields(struct s3_call *call,
                                             const struct object_record *given);
/* uploads.c */
MUST_USE enum s3_error s3_read_upload_id(str text, struct object_id *out);
/* The request's upload. The answer lists so many of its parts, after this number. */
MUST_USE enum s3_error s3_get_upload(struct s3_call *call, u64 after, u32 parts,
                                     struct object_record *out);
/* Checks that the request's upload is open. `algorithm` is that of its parts' checksums. */
MUST_USE enum s3_error s3_prepare_part(struct s3_call *call, struct s3_destination *to,
                                       enum s3_algorithm *algorithm);

void s3_expiry_run(struct coroutine *co, void *frontend);
void s3_expiry_schedule(struct s3_call *call); /* an early round for the call's bucket */

/* ---- expiry_headers.c ---- */

/* Both may wait briefly, and leave call->answer alone. */
void s3_add_expiration(struct s3_call *call, const struct object_record *object);
void s3_add_abort_date(struct s3_call *call, const struct object_record *upload);
void s3_rules_changed(struct s3_call *call); /* the lifecycle rules of the call's bucket */
void s3_rules_done(struct s3_frontend *f);
