#include "frontend/admin/buckets.h"

#include "base/hex.h"
#include "frontend/admin/residency.h"
#include "frontend/admin/restore.h"
#include "model/bucket/backup.h"
#include "model/core/buckets.h"
#include "model/core/hidden.h"
#include "server/access/authorize.h"
#include "server/objects/backup.h"
#include "server/objects/check.h"

#define READ_BYTES (4 * MIB)
#define CHECK_TIME (2 * NANOS_SEC)

struct bucket_job {
    struct admin_wait wait;
    struct admin_client *client; /* NULL: it is gone */
    struct list link;
    struct coroutine *co;
    enum bucket_status (*run)(struct bucket_job *job);
    u32 bucket;
    u64 hold;
    struct buf body;
    struct bucket_request request; /* the body, of a read or a restore */
    struct bucket_check check;
    u32 problems;
    struct admin_reply reply;
};

static void drop(struct admin_client *c)
{
    CONTAINER_OF(c->wait, struct bucket_job, wait)->client = NULL;
}

static void refuse(struct admin_reply *reply, enum bucket_status status)
{
    bool may_pass = status > BUCKET_GONE && status != BUCKET_UNREADABLE &&
                    status != BUCKET_DISK_FULL && status != BUCKET_OVER_QUOTA;

    if (status == BUCKET_GONE)
        admin_refuse(reply, 404, "NOSUCH", "%s", bucket_status_text(status));
    else
        admin_refuse(reply, may_pass ? 504 : 409, may_pass ? "UNKNOWN" : "REFUSED", "%s",
                     bucket_status_text(status));
}

static void run_job(struct coroutine *co, void *context)
{
    struct bucket_job *job = context;
    enum bucket_status status = coroutine_is_cancelled(co) ? BUCKET_UNAVAILABLE : job->run(job);

    if (status) refuse(&job->reply, status);
    if (job->client) {
        admin_wait_end(job->client);
        admin_http_answered(job->client, &job->reply);
    }
    list_remove(&job->link);
    buf_done(&job->reply.body);
    buf_done(&job->check.next);
    buf_done(&job->body);
    mem_free(job);
}

/* NULL: the request is refused. */
static const struct core_keyspace *find_bucket(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    const struct core_keyspace *k = map ? core_bucket_named(map, r->name) : NULL;
    const struct core_keyspace *hidden = map ? core_hidden_labelled(map, r->name) : NULL;

    if (hidden && core_is_bucket(hidden) && hidden->hidden == CORE_STAGED) k = hidden;
    if (map && !k)
        admin_refuse(r->reply, 404, "NOSUCH", "there is no bucket %.*s", STR_ARG(r->name));
    return k && !admin_is_outside(r, k) ? k : NULL;
}

static struct bucket_job *start(struct admin_request *r, const struct core_keyspace *k,
                                enum bucket_status (*run)(struct bucket_job *job))
{
    struct bucket_job *job = mem_zalloc(sizeof *job);

    job->wait.drop = drop;
    job->client = r->client;
    job->run = run;
    job->bucket = k->id;
    job->reply = (struct admin_reply){.status = 200, .type = "application/json"};
    job->co = objects_start(node_objects(r->door->node), run_job, job);
    list_push(&r->door->bucket_jobs, &job->link);
    admin_wait_begin(r->client, &job->wait);
    http_conn_set_timeout(&r->client->http, ADMIN_IDLE_TIME);
    return job;
}

void admin_buckets_done(struct admin_door *d)
{
    for (struct list *at; (at = list_first(&d->bucket_jobs));)
        coroutine_cancel(CONTAINER_OF(at, struct bucket_job, link)->co);
}

/* ---- Holds ---- */

static enum bucket_status hold(struct bucket_job *job)
{
    nanos delay = objects_garbage_delay(job->co);
    struct bucket_request request = {
        .op = BUCKET_HOLD_ALL, .number = job->hold, .delay_us = delay / 1000};

    buf_printf(&job->reply.body, "{\"lasts-ms\":%llu}\n", (unsigned long long)(delay / NANOS_MS));
    return bucket_ask_all(job->co, job->bucket, &request);
}

void admin_post_bucket_hold(struct admin_request *r)
{
    const struct core_keyspace *k = find_bucket(r);
    i64 id;

    if (!k) return;
    if (str_to_i64(admin_param(r->params, "id"), &id) && id > 0)
        start(r, k, hold)->hold = (u64)id;
    else
        admin_refuse(r->reply, 400, "INVALID", "id must be a positive number");
}

/* ---- Pieces of blobs ---- */

static struct blob_piece piece_of(const struct bucket_job *job)
{
    return (struct blob_piece){job->bucket, job->request.name, job->request.id, job->request.number,
                               job->request.op == BUCKET_EXTEND_BLOB};
}

static enum bucket_status read_piece(struct bucket_job *job)
{
    struct blob_piece piece = piece_of(job);

    job->reply.type = "application/octet-stream";
    return blob_piece_read(job->co, &piece, READ_BYTES, &job->reply.body);
}

static enum bucket_status restore_piece(struct bucket_job *job)
{
    struct blob_piece piece = piece_of(job);
    struct blob_record original;

    if (!blob_record_decode(job->request.blob, &original) || original.is_inline)
        return BUCKET_MALFORMED;
    buf_append_text(&job->reply.body, "{}\n");
    return blob_piece_restore(job->co, &piece, &original, job->request.list);
}

/* A client that sends a piece again may have lost only its connection. */
static bool is_being_restored(struct admin_door *d, const struct object_id *id)
{
    LIST_EACH(at, &d->bucket_jobs)
    {
        const struct bucket_job *job = CONTAINER_OF(at, struct bucket_job, link);
        if (job->run == restore_piece && object_id_equal(&job->request.id, id)) return true;
    }
    return false;
}

static void start_with_body(struct admin_request *r, enum bucket_status (*run)(struct bucket_job *))
{
    const struct core_keyspace *k = find_bucket(r);
    struct bucket_request request;

    if (!k) return;
    if (!bucket_request_decode(buf_str(&r->client->upload), &request) ||
        !bucket_is_object_name(request.name) || request.number > INT64_MAX) {
        admin_refuse(r->reply, 400, "INVALID", "the body must name a piece of a blob");
    } else if (is_being_restored(r->door, &request.id)) {
        admin_refuse(r->reply, 503, "NOTREADY", "another piece of this blob is being written");
    } else {
        struct bucket_job *job = start(r, k, run);
        job->request = request;
        job->body = r->client->upload;
        r->client->upload = (struct buf){0};
    }
}

void admin_post_bucket_read(struct admin_request *r) { start_with_body(r, read_piece); }

bool admin_may_restore_bucket(struct admin_client *c, str bucket)
{
    struct auth_request request = {.command = STR("s3.put"),
                                   .categories = ACL_WRITE,
                                   .keyspace = bucket,
                                   .keys = &(struct auth_key){STR(""), AUTH_WRITE | AUTH_ANY_KEY},
                                   .key_count = 1};
    struct access *access = node_access(c->door->node);
    bool may_put = access_would_allow(access, &c->principal, &request);

    request.command = STR("s3.list");
    request.categories = ACL_READ;
    request.keys = &(struct auth_key){STR(""), AUTH_READ | AUTH_ANY_KEY};
    return may_put && access_would_allow(access, &c->principal, &request);
}

void admin_post_bucket_restore(struct admin_request *r)
{
    const struct core_keyspace *k = find_bucket(r);

    if (!k || admin_refuses_cache(r, k)) return;
    if (admin_may_restore_bucket(r->client, r->keyspace))
        start_with_body(r, restore_piece);
    else
        admin_refuse(r->reply, 409, "REFUSED", "%s", BUCKET_RESTORE_RIGHTS);
}

/* ---- Checks ---- */

static void put_problem(struct bucket_check *check, str object, u32 intact, u32 unreachable,
                        struct erasure_code code)
{
    struct bucket_job *job = CONTAINER_OF(check, struct bucket_job, check);
    struct buf *out = &job->reply.body;
    bool first = true;

    buf_append_text(out, job->problems++ ? ",{" : "{");
    json_put_text(out, &first, "object", object);
    json_put_number(out, &first, "intact", intact);
    json_put_number(out, &first, "unreachable", unreachable);
    json_put_number(out, &first, "needed", code.data);
    buf_append_u8(out, '}');
}

static bool client_waits(struct bucket_check *check)
{
    struct bucket_job *job = CONTAINER_OF(check, struct bucket_job, check);

    if (job->client) http_conn_set_timeout(&job->client->http, ADMIN_IDLE_TIME);
    return job->client != NULL;
}

static enum bucket_status check_some(struct bucket_job *job)
{
    struct buf *out = &job->reply.body;
    bool first = false;

    buf_append_text(out, "{\"problems\":[");
    enum bucket_status status = bucket_check_some(job->co, job->bucket, &job->check, CHECK_TIME);
    buf_append_u8(out, ']');
    json_put_number(out, &first, "chunks", job->check.chunks);
    json_put_number(out, &first, "bytes", job->check.bytes);
    buf_append_text(out, ",\"next\":\"");
    hex_append(out, buf_bytes(&job->check.next), job->check.next.len);
    buf_append_text(out, "\"}\n");
    return status;
}

void admin_post_bucket_check(struct admin_request *r)
{
    const struct core_keyspace *k = find_bucket(r);
    str hex = admin_param(r->params, "key");
    u8 key[2 * OBJECT_NAME_BYTES_MAX];

    if (!k) return;
    if (hex.len > 2 * sizeof key || !hex_read(hex, key, hex.len / 2)) {
        admin_refuse(r->reply, 400, "INVALID", "key must be the `next` of an earlier answer");
        return;
    }
    struct bucket_job *job = start(r, k, check_some);
    job->check = (struct bucket_check){.on_problem = put_problem, .goes_on = client_waits};
    buf_append(&job->check.next, key, hex.len / 2);
}
