#include "server/objects/writer.h"

#include "security/crypt/cipher.h"
#include "server/objects/objects_internal.h"

#define CHUNK_TIME_MAX (30 * NANOS_SEC) /* a move waits for open chunks */
#define GROUP_WAIT     (3 * NANOS_SEC)  /* for a group that can be written */
#define GROUP_AGAIN    (50 * NANOS_MS)
#define GROUP_TRIES    4

_Static_assert(BLOB_KEY_BYTES == CIPHER_KEY_BYTES, "a blob's key is the cipher's");
_Static_assert(BLOB_CELL_BYTES_MAX <= FRAGMENT_CELL_BYTES_MAX, "a footer can describe any blob");

/* The default, if the bucket is gone: the first request will say so. */
static struct chunk_format format_of(const struct coroutine *co, u32 bucket)
{
    const struct core *map = objects_map(co);
    const struct core_keyspace *k = map ? core_keyspace(map, bucket) : NULL;

    return (struct chunk_format){k ? core_code_of(k) : (struct erasure_code){1, 2},
                                 objects_of(co)->self->config.objects.cell_bytes};
}

/* Input before and after decoding, the fragments, and their copies on the way. */
size_t blob_writer_memory(const struct coroutine *co, u32 bucket, u64 bytes)
{
    struct chunk_format f = format_of(co, bucket);
    u32 batch = (u32)u64_min(bytes, chunk_batch_bytes(f));

    return 4 * u64_min(bytes, MIB) + 2 * (size_t)chunk_positions(f) * fragment_bytes(f, batch);
}

void blob_writer_init(struct blob_writer *w, struct coroutine *co, u32 bucket, str name)
{
    struct chunk_format format = format_of(co, bucket);

    *w = (struct blob_writer){.push_by = NANOS_NEVER,
                              .co = co,
                              .bucket = bucket,
                              .name = name,
                              .record = {.code = format.code, .cell_bytes = format.cell_bytes},
                              .cipher = cipher_new(),
                              .stripes.format = format};
    objects_random(co, &w->id, sizeof w->id);
    objects_random(co, w->record.key, sizeof w->record.key);
}

void blob_writer_resume(struct blob_writer *w, const struct object_id *id,
                        const struct blob_record *record, bool has_begun)
{
    w->id = *id;
    w->has_begun = has_begun;
    mem_copy(w->record.key, record->key, sizeof record->key);
    cipher_free(w->cipher);
    w->cipher = NULL;
    if (!has_begun) {
        objects_random(w->co, &w->record.first_number, sizeof w->record.first_number);
        return;
    }
    w->record = *record;
    w->stripes.format = (struct chunk_format){record->code, record->cell_bytes};
    buf_append_str(&w->chunks, record->chunks);
}

str blob_writer_record(struct blob_writer *w)
{
    w->record.chunks = buf_str(&w->chunks);
    buf_clear(&w->encoded);
    blob_record_append(&w->record, &w->encoded);
    return buf_str(&w->encoded);
}

/* ---- Choosing a group ---- */

/* The first group from a random place on that has all its members, or else the one with the most. */
static enum bucket_status choose_group(struct blob_writer *w, const struct core_keyspace *pool)
{
    enum bucket_status status = BUCKET_TOO_FEW_MEMBERS;
    u32 start, best = 0;
    struct chunk_group g;

    objects_random(w->co, &start, sizeof start);
    for (u32 i = 0; i < pool->part_count && best < chunk_positions(w->stripes.format); i++) {
        const struct core_part *p = pool->parts[(start % pool->part_count + i) % pool->part_count];
        if (p->op.kind != CORE_OP_NONE || !chunk_group_get(w->co, p->id, &g)) continue;
        erasure_set reachable = chunk_group_reachable(w->co, &g);
        erasure_set usable = reachable & chunk_group_with_space(w->co, &g);
        u32 quorum = core_chunk_write_quorum(g.code, count_of(g.voters));
        if (status && count_of(reachable) >= quorum) status = BUCKET_DISK_FULL;
        if (count_of(usable) < quorum || count_of(usable) <= best) continue;
        best = count_of(usable);
        w->group = g;
        w->members = usable;
        status = BUCKET_OK;
    }
    return status;
}

static enum bucket_status find_group(struct blob_writer *w)
{
    nanos until = NANOS_NEVER;
    enum bucket_status status;

    for (;;) {
        const struct core *map = objects_map(w->co);
        const struct core_keyspace *bucket = map ? core_keyspace(map, w->bucket) : NULL;
        if (!bucket) return map ? BUCKET_GONE : BUCKET_UNAVAILABLE;
        const struct core_keyspace *pool = core_pool_of(map, bucket);
        status = pool ? choose_group(w, pool) : bucket_create_pool(w->co, w->bucket);
        if (pool ? status != BUCKET_TOO_FEW_MEMBERS : status != BUCKET_OK) return status;
        until = u64_min(until, coroutine_now(w->co) + GROUP_WAIT);
        if (coroutine_now(w->co) >= until || (pool && !coroutine_sleep(w->co, GROUP_AGAIN)))
            return BUCKET_TOO_FEW_MEMBERS;
    }
}

/* ---- One chunk ---- */

static enum bucket_status announce(struct blob_writer *w)
{
    struct bucket_request request = {.op = w->has_begun ? BUCKET_EXTEND_BLOB : BUCKET_BEGIN_BLOB,
                                     .name = w->name,
                                     .id = w->id,
                                     .blob = blob_writer_record(w)};
    nanos lease = objects_garbage_delay(w->co);

    w->has_begun = true;
    w->push_by = coroutine_now(w->co) + u64_min(CHUNK_TIME_MAX, lease / 3);
    enum bucket_status status = bucket_ask(w->co, w->bucket, &request, NULL);
    return status == BUCKET_UNKNOWN ? BUCKET_UNAVAILABLE : status; /* no object has changed */
}

static enum bucket_status open_chunk(struct blob_writer *w)
{
    u32 index = (u32)(w->chunks.len / BLOB_CHUNK_BYTES);
    enum bucket_status status = index < BLOB_CHUNKS_MAX ? find_group(w) : BUCKET_NOT_PENDING;

    if (status) return status;
    blob_chunk_append((struct blob_chunk){.group = w->group.id}, &w->chunks);
    w->stripes.id = (struct chunk_id){w->bucket, .number = w->record.first_number + index};
    mem_copy(w->stripes.id.blob, &w->id, sizeof w->id);
    w->stripes.offset = 0;
    memset(w->sums, 0, sizeof w->sums);
    status = MUTANT(fragment_written_before_begin) ? BUCKET_OK : announce(w);
    w->has_open_chunk = !status;
    if (status) w->members = 0;
    return status;
}

static void drop_members(struct blob_writer *w, erasure_set dropped)
{
    chunk_tell(w->co, &w->group, dropped & w->members,
               &(struct chunk_request){.op = CHUNK_ABORT, .id = w->stripes.id});
    w->members &= ~dropped;
}

static void close_chunk(struct blob_writer *w)
{
    drop_members(w, w->members);
    chunk_calls_done(&w->calls);
    w->has_open_chunk = false;
}

/* Waits for the replies to the latest pieces, if there are any. */
static enum bucket_status await_members(struct blob_writer *w)
{
    u32 quorum = MUTANT(chunk_acknowledged_at_k)
                     ? w->group.code.data
                     : core_chunk_write_quorum(w->group.code, count_of(w->group.voters));

    if (!w->calls.started) return BUCKET_OK;
    drop_members(w, ~chunk_calls_await(w->co, &w->calls, quorum));
    bool is_full = chunk_calls_with(&w->calls, CHUNK_FULL);
    chunk_calls_done(&w->calls);
    if (count_of(w->members) >= quorum) return BUCKET_OK;
    return is_full ? BUCKET_DISK_FULL : BUCKET_TOO_FEW_MEMBERS;
}

static err encode_job(void *context)
{
    struct blob_writer *w = context;
    struct stripes *s = &w->stripes;

    if (w->cipher && s->length > w->encrypted_bytes) {
        u8 *plain = buf_bytes(&w->data) + w->encrypted_bytes;
        cipher_stream(w->cipher, w->record.key, w->record.size + w->encrypted_bytes, plain, plain,
                      s->length - w->encrypted_bytes);
        w->encrypted_bytes = s->length;
    }
    stripes_encode(s, buf_bytes(&w->data));
    for (u32 p = 0; p < chunk_positions(s->format); p++) w->sums[p] = stripes_sum(s, p, w->sums[p]);
    return OK;
}

static void append_footers(struct blob_writer *w)
{
    struct stripes *s = &w->stripes;
    struct fragment_footer footer = {s->id, s->format, .length = s->offset + s->length};
    struct buf name = {0};

    buf_append_str(&name, w->name);
    chunk_group_crypt_name(&w->group, &s->id, &name);
    footer.name = buf_str(&name);
    mem_copy(footer.sums, w->sums, sizeof w->sums);
    EACH_POSITION(p, w->members)
    {
        footer.position = (u8)p;
        fragment_footer_append(&footer, &s->fragments[p]);
    }
    buf_done(&name);
}

/* One batch is on its way while the next is coded. The first is awaited at once, because only then
 * can the chunk still go to another group. */
static enum bucket_status send_batch(struct blob_writer *w, bool ends_chunk)
{
    struct stripes *s = &w->stripes;
    struct chunk_request request = {.op = CHUNK_WRITE,
                                    .is_last = ends_chunk,
                                    .epoch = w->group.epoch,
                                    .id = s->id,
                                    .offset = fragment_bytes(s->format, s->offset)};

    if (coroutine_run_job(w->co, LANE_SHORT, encode_job, w)) return BUCKET_UNAVAILABLE;
    enum bucket_status status = await_members(w);
    if (status) return status;
    if (ends_chunk) append_footers(w);
    EACH_POSITION(p, w->members)
    {
        request.data = buf_str(&s->fragments[p]);
        chunk_call(w->co, &w->calls, &w->group, p, &request);
    }
    status = ends_chunk || !s->offset ? await_members(w) : BUCKET_OK;
    /* The members that have the chunk keep the group due until the others have it too. */
    if (ends_chunk && w->members != w->group.voters) {
        objects_of(w->co)->counters.short_writes++;
        chunk_tell(w->co, &w->group, w->group.voters, &(struct chunk_request){.op = CHUNK_REPAIR});
    }
    if (MUTANT(fragment_written_before_begin) && ends_chunk && !status) status = announce(w);
    return status;
}

static enum bucket_status begin_chunk(struct blob_writer *w, bool ends_chunk)
{
    enum bucket_status status = BUCKET_OK;

    for (u32 tries = 0; tries < GROUP_TRIES; tries++) {
        if (tries && !coroutine_sleep(w->co, tries * GROUP_AGAIN)) break;
        status = open_chunk(w);
        if (status) break;
        status = send_batch(w, ends_chunk);
        if (!status) break;
        close_chunk(w);
    }
    return status;
}

static enum bucket_status write_batch(struct blob_writer *w, u32 bytes, bool ends_chunk)
{
    struct stripes *s = &w->stripes;
    bool is_open = w->has_open_chunk;

    s->length = bytes;
    ends_chunk |= (is_open ? s->offset : 0) + bytes >=
                  objects_of(w->co)->self->config.objects.chunk_bytes;
    enum bucket_status status = is_open ? send_batch(w, ends_chunk) : begin_chunk(w, ends_chunk);
    if (status) return status;
    buf_consume(&w->data, bytes);
    w->encrypted_bytes = 0;
    w->record.size += bytes;
    s->offset += bytes;
    objects_of(w->co)->counters.written_bytes += bytes;
    if (!ends_chunk) return BUCKET_OK;
    put_u32(buf_bytes(&w->chunks) + w->chunks.len - sizeof(u32), s->offset);
    w->members = 0;
    close_chunk(w);
    return BUCKET_OK;
}

enum bucket_status blob_writer_push(struct blob_writer *w, bool is_last)
{
    u32 batch = chunk_batch_bytes(w->stripes.format);
    enum bucket_status status = w->failure;

    while (!status && w->data.len > batch)
        status = write_batch(w, batch, w->has_open_chunk && coroutine_now(w->co) >= w->push_by);
    if (status || (!is_last && coroutine_now(w->co) < w->push_by)) return status;
    if (w->has_open_chunk || (is_last && w->data.len))
        return write_batch(w, (u32)w->data.len, true);
    return is_last ? BUCKET_OK : announce(w);
}

size_t blob_writer_shrink(struct blob_writer *w)
{
    u32 stripe = chunk_stripe_bytes(w->stripes.format);

    w->failure = blob_writer_push(w, false);
    /* A byte stays, because the piece that ends a chunk cannot be empty. */
    if (!w->failure && w->data.len > stripe)
        w->failure = write_batch(w, (u32)(w->data.len - 1) / stripe * stripe, false);
    if (!w->failure) w->failure = await_members(w);
    if (w->failure) w->push_by = 0;
    stripes_done(&w->stripes);
    buf_shrink(&w->data);
    return w->data.cap + w->chunks.cap + w->encoded.cap;
}

void blob_writer_abandon(struct blob_writer *w)
{
    struct bucket_request request = {.op = BUCKET_ABANDON_BLOB, .name = w->name, .id = w->id};

    close_chunk(w);
    if (w->has_begun) bucket_ask(w->co, w->bucket, &request, NULL);
    w->has_begun = false;
}

void blob_writer_done(struct blob_writer *w)
{
    close_chunk(w);
    stripes_done(&w->stripes);
    buf_done(&w->data);
    buf_done(&w->chunks);
    buf_done(&w->encoded);
    if (w->cipher) cipher_free(w->cipher);
}
