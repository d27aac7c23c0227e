/* GetObject and HeadObject in a cache. A miss stores a lease under the name, fetches the whole object,
 * and sends its client's range while the bytes pass into the bucket. Other readers wait for that lease.
 * Whatever the cache cannot answer goes to the source. */
#include "base/base64.h"
#include "frontend/s3/cache.h"

#include "base/hex.h"
#include "base/mutant.h"
#include "server/objects/writer.h"

#include <inttypes.h>
#include <stdio.h>

#define RESULT_HEADER   "x-quorate-cache"
#define WAIT_MAX        (20 * NANOS_SEC) /* for another reader's fill */
#define POLL_MAX        (50 * NANOS_MS)
#define NEAR_BYTES      (8 * MIB) /* a range that begins later does not wait for the fill */
#define LEASE_TRIES_MAX 3

struct cached_read {
    struct s3_call *call;
    struct object_cache *cache;
    str name;
    u64 generation;
    u32 common_fields;           /* before the result */
    struct object_id version;    /* of the entry, or of this reader's lease; zero: there is none */
    struct object_record object; /* the source's */

    /* A fill */
    struct remote_call remote;
    str record;
    struct s3_source source;
    struct s3_range unsent; /* to the client */
    bool is_sending;
    u64 received;
    nanos renew_at;
    enum s3_error remote_error;
};

static void set_result(struct cached_read *r, const char *result)
{
    struct s3_call *call = r->call;

    call->field_count = r->common_fields;
    s3_add_field(call, STR(RESULT_HEADER), str_of(result));
    call->common_fields = call->field_count;
}

static enum s3_error pass(struct cached_read *r)
{
    set_result(r, "pass");
    return s3_forward(r->call);
}

static enum s3_error confirm_and_pass(struct cached_read *r)
{
    enum s3_error error = s3_confirm_link(r->call);

    return error ? error : pass(r);
}

/* ---- A fill ---- */

static void end_lease_as(struct cached_read *r, enum cache_kind kind)
{
    if (!cache_put_entry(r->call->co, &r->cache->link, r->name, kind, r->generation, &r->version))
        object_cache_note_entry(r->cache, 0);
}

/* If this fails, the lease runs out. */
static void remove_entry(struct cached_read *r)
{
    (void)cache_remove_entry(r->call->co, &r->cache->link, r->name, &r->version);
}

/* A client that has gone does not end the fill, for which others may wait. */
static void send_piece(struct cached_read *r, str piece)
{
    u64 end = r->received + piece.len;

    if (r->is_sending && (end > r->unsent.first || !r->unsent.bytes)) {
        u64 skipped = r->unsent.bytes ? r->unsent.first - r->received : 0;
        u64 bytes = u64_min(piece.len - skipped, r->unsent.bytes);
        r->unsent.first += bytes;
        r->unsent.bytes -= bytes;
        str sent = bytes ? str_from(piece.at + skipped, bytes) : STR("");
        r->is_sending = !s3_write(r->call, sent, !r->unsent.bytes) && r->unsent.bytes;
    } else if (r->is_sending) {
        r->is_sending = !s3_keep_alive(r->call);
    }
    r->received = end;
}

static void receive(struct cached_read *r, struct buf *piece)
{
    r->remote_error = remote_read(&r->remote, piece);
    if (!r->remote_error) send_piece(r, buf_str(piece));
}

static enum s3_error read_source(struct s3_source *source, size_t wanted, struct buf *raw)
{
    struct cached_read *r = CONTAINER_OF(source, struct cached_read, source);
    struct coroutine *co = r->call->co;

    (void)wanted;
    if (coroutine_now(co) >= r->renew_at && !MUTANT(object_fill_ignores_lease)) {
        enum bucket_status status = cache_touch_entry(co, &r->cache->link, r->name, &r->version,
                                                      STR(""));
        if (status) return s3_error_of(status);
        r->renew_at = coroutine_now(co) + (nanos)CACHE_RENEW_US * 1000;
    }
    receive(r, raw);
    source->has_ended = r->remote.has_ended;
    return r->remote_error;
}

/* The ETag of an object without parts is the MD5 of its bytes. */
static enum s3_error init_source(struct cached_read *r)
{
    struct buf text = {0};
    u8 md5[16];
    bool has_md5 = !r->object.part_count && hex_read(r->object.etag, md5, sizeof md5);

    if (has_md5) base64_append(&text, str_from(md5, sizeof md5), BASE64_PADDED);
    struct http_field digest = {STR("content-md5"), s3_keep_buf(r->call, &text)};
    enum s3_error error = s3_source_init_other(
        &r->source, r->call, &(struct s3_request){.headers = {&digest, has_md5}}, S3_NO_ALGORITHM);
    r->source.read = read_source;
    r->source.expected_bytes = r->object.size;
    r->source.memory_bytes = r->call->reserved_bytes ? REMOTE_MEMORY_BYTES : 0;
    return error;
}

static void store(struct cached_read *r)
{
    u8 tags[CACHE_TAGS_BYTES] = {0};
    struct object_record local = {.headers = r->record, .tags = str_from(tags, sizeof tags)};
    struct s3_destination to = {.commit = {.op = BUCKET_PUT,
                                           .condition = BUCKET_IF_VERSION,
                                           .expected = object_id_str(&r->version)},
                                .record = &local};

    if (MUTANT(object_fill_ignores_lease)) to.commit.condition = BUCKET_ALWAYS;
    cache_tags_encode(CACHE_COPY, r->generation, tags);
    cache_address(&r->cache->link, &to.commit);
    enum s3_error error = init_source(r);
    if (!error) error = s3_store(&r->source, &to);
    s3_source_done(&r->source);
    object_cache_end_fill(r->cache, r->object.size);
    r->cache->set->stats.fills += !error;
    if (!error)
        object_cache_note_entry(r->cache, r->object.size);
    else if (error == S3_NO_KEY || error == S3_PRECONDITION_FAILED)
        r->cache->set->stats.cancelled_fills++;
    else
        remove_entry(r);
}

/* Responds whole, or begins a response for which send_piece has the bytes. */
static void respond(struct cached_read *r)
{
    struct s3_call *call = r->call;
    enum s3_error error = s3_describe_object(call, &r->object, &r->unsent);

    if (error == S3_NOT_MODIFIED) {
        error = s3_respond(call, 304);
    } else if (!error && r->unsent.first > NEAR_BYTES) {
        error = pass(r);
    } else if (!error) {
        error = s3_begin_response(call, r->unsent.is_partial ? 206 : 200, r->unsent.bytes);
        r->is_sending = !error;
    }
    if (error) s3_respond_error(call, error);
}

static enum s3_error fetch(struct cached_read *r)
{
    struct remote_call *remote = &r->remote;
    struct buf record = {0};
    char after[17];

    (void)snprintf(after, sizeof after, "%016" PRIx64,
                   object_cache_position(r->cache, r->call->co, r->name));
    struct http_field field = {STR(CACHE_AFTER_HEADER), str_of(after)};
    enum s3_error error = remote_ask(remote,
                                     &(struct remote_request){.method = STR("GET"),
                                                              .key = r->name,
                                                              .query = STR("quorate-link=fetch"),
                                                              .fields = {&field, 1}});

    if (error) return error;
    bool is_valid = base64_decode(http_fields_get(remote->fields, CACHE_RECORD_HEADER),
                                  BASE64_PADDED, &record);
    r->record = s3_keep_buf(r->call, &record);
    return is_valid && object_record_decode(r->record, &r->object) &&
                   r->object.size == remote->length
               ? S3_OK
               : remote_fail_malformed(remote);
}

static enum s3_error reserve(struct cached_read *r)
{
    struct s3_call *call = r->call;

    if (r->object.size <= call->frontend->self->config.objects.inline_bytes) return S3_OK;
    return s3_reserve(call, REMOTE_MEMORY_BYTES +
                                blob_writer_memory(call->co, call->bucket, r->object.size));
}

/* An object that its writer had encrypted is stored only under a master key. */
static bool may_store(const struct cached_read *r)
{
    struct http_fields headers = {r->object.headers};

    return r->object.size <= r->cache->link.object_bytes_max &&
           (r->call->frontend->self->config.read_master || MUTANT(object_is_cached_in_plain_text) ||
            !http_fields_get(headers, S3_ENCRYPTION_HEADER).at);
}

/* The fetch begins after the lease is stored, so each later change removes the lease or the copy.
 * A change that the cursor lacks is not stored: a rollback of the source could hide that change. */
static enum s3_error fill(struct cached_read *r)
{
    struct buf piece = {0};

    r->cache->set->stats.misses++;
    r->renew_at = coroutine_now(r->call->co) + (nanos)CACHE_RENEW_US * 1000;
    set_result(r, "miss");
    enum s3_error error = fetch(r);
    bool is_pending = http_fields_get(r->remote.fields, CACHE_PENDING_HEADER).at;
    if (!error && !may_store(r)) {
        remote_done(&r->remote);
        end_lease_as(r, CACHE_PASS);
        return pass(r);
    }
    if (!error) error = reserve(r);
    if (error == S3_NO_KEY && !is_pending)
        end_lease_as(r, CACHE_ABSENT);
    else if (error || is_pending)
        remove_entry(r);
    if (error) return error;
    if (!is_pending && !object_cache_begin_fill(r->cache, r->object.size)) {
        remote_done(&r->remote);
        remove_entry(r);
        return pass(r);
    }
    respond(r);
    if (!is_pending) store(r);
    for (; r->is_sending && !r->remote_error; buf_clear(&piece)) receive(r, &piece);
    buf_done(&piece);
    return r->remote_error;
}

/* ---- A hit ---- */

static bool is_younger(const struct cached_read *r, const struct cache_entry *entry, u64 age_us)
{
    return r->call->answer.reply.number < entry->local.modified_us + age_us;
}

/* A copy whose fragments are lost is only a miss. */
static enum s3_error hit(struct cached_read *r, const struct cache_entry *entry, bool is_fresh)
{
    struct s3_call *call = r->call;
    enum s3_error error = S3_NO_KEY;

    set_result(r, "hit");
    if (entry->kind == CACHE_PASS)
        error = pass(r);
    else if (entry->kind == CACHE_COPY)
        error = object_record_decode(entry->local.headers, &r->object)
                    ? s3_send_object(call, &r->object)
                    : S3_UNREADABLE;
    if (entry->kind == CACHE_COPY && (error == S3_UNREADABLE || error == S3_TOO_FEW_NODES)) {
        remove_entry(r);
        return call->http && !http_conn_is_streaming(call->http) ? pass(r) : error;
    }
    r->cache->set->stats.hits += entry->kind != CACHE_PASS;
    r->cache->set->stats.offline_hits += entry->kind != CACHE_PASS && !is_fresh;
    if (error) s3_respond_error(call, error);
    if (!is_younger(r, entry, CACHE_RENEW_US))
        (void)cache_touch_entry(call->co, &r->cache->link, r->name, &r->version,
                                entry->local.headers);
    return S3_OK;
}

/* ---- The choice ---- */

enum finding { FOUND_NOTHING, FOUND_ENTRY, FOUND_LEASE, FOUND_FAILURE };

/* `entry` borrows from call->answer. */
static enum finding find(struct cached_read *r, struct cache_entry *entry)
{
    struct s3_call *call = r->call;
    struct bucket_request get = {.op = BUCKET_GET, .name = r->name};

    if (call->operation == S3_GET_OBJECT) get.flags = BUCKET_WITH_BLOB;
    enum bucket_status status = cache_ask(call->co, &r->cache->link, get, &call->answer);
    r->version = (struct object_id){0};
    if (status == BUCKET_NO_OBJECT) return FOUND_NOTHING;
    if (status || !cache_entry_decode(call->answer.reply.record, entry)) return FOUND_FAILURE;
    r->version = entry->local.version;
    if (entry->generation != r->generation) return FOUND_NOTHING;
    if (entry->kind != CACHE_LEASE) return FOUND_ENTRY;
    return is_younger(r, entry, CACHE_LEASE_US) ? FOUND_LEASE : FOUND_NOTHING;
}

static enum s3_error serve(struct cached_read *r, bool is_fresh)
{
    struct s3_call *call = r->call;
    nanos until = coroutine_now(call->co) + WAIT_MAX, pause = NANOS_MS;
    struct cache_entry entry;

    for (u32 tries = 0; tries < LEASE_TRIES_MAX && coroutine_now(call->co) < until;) {
        enum finding found = find(r, &entry);
        if (found == FOUND_ENTRY) return hit(r, &entry, is_fresh);
        if (found == FOUND_FAILURE) return confirm_and_pass(r);
        if (call->operation == S3_HEAD_OBJECT) break;
        if (found == FOUND_LEASE) {
            if (!coroutine_sleep(call->co, pause) || s3_keep_alive(call)) return S3_CLIENT_GONE;
            pause = u64_min(2 * pause, POLL_MAX);
            continue;
        }
        if (!object_cache_has_room(r->cache)) break;
        enum bucket_status status = cache_put_entry(call->co, &r->cache->link, r->name, CACHE_LEASE,
                                                    r->generation, &r->version);
        if (!status) return fill(r);
        if (status != BUCKET_CONDITION_FAILED && status != BUCKET_NO_OBJECT) break;
        tries++;
    }
    return pass(r);
}

/* A copy is one blob, so only the source knows the parts. */
enum s3_error s3_get_cached(struct s3_call *call)
{
    struct object_cache *cache = call->cache;
    struct cached_read r = {.call = call,
                            .cache = cache,
                            .name = call->request.key,
                            .common_fields = call->common_fields};

    if (s3_parameter(call, "partNumber").at) return confirm_and_pass(&r);
    bool is_fresh = object_cache_await_fresh(cache, call->co);
    r.generation = cache->generation;
    if (!is_fresh && !(cache->link.serves_offline && r.generation)) return confirm_and_pass(&r);
    remote_init(&r.remote, call->co, cache->set, &cache->link);
    enum s3_error error = serve(&r, is_fresh);
    remote_done(&r.remote);
    return error;
}
