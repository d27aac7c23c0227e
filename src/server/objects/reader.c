#include "server/objects/reader.h"

#include "security/crypt/cipher.h"
#include "server/objects/objects_internal.h"

/* A node with an old map, or one that has just started, finds the fragments a little later. */
#define READ_TRIES 6
#define READ_AGAIN (100 * NANOS_MS)

/* Two batches of fragments, the data, and the connection's output. A small range may need a whole
 * stripe. */
size_t object_reader_memory(u64 bytes) { return 4 * u64_min(bytes + 256 * KIB, MIB); }

static void begin(struct object_reader *r, struct coroutine *co, u32 bucket, str name, u64 first,
                  u64 bytes)
{
    *r = (struct object_reader){.left = bytes,
                                .co = co,
                                .bucket = bucket,
                                .name = name,
                                .hold_at = coroutine_now(co) + objects_garbage_delay(co) / 3,
                                .held_at = coroutine_now(co),
                                .offset = first};
}

/* A record that cannot be decoded is a blob without bytes, and so unreadable. */
void object_reader_init(struct object_reader *r, struct coroutine *co, u32 bucket, str name,
                        const struct bucket_reply *reply, u64 first, u64 bytes)
{
    struct object_record object;

    begin(r, co, bucket, name, first, bytes);
    r->parts = reader_of(reply->list);
    if (object_record_decode(reply->record, &object)) r->blob_id = object.version;
    if (!blob_record_decode(reply->blob, &r->blob)) r->blob = (struct blob_record){0};
}

void object_reader_init_raw(struct object_reader *r, struct coroutine *co, u32 bucket, str name,
                            const struct object_id *id, const struct blob_record *blob, u64 first,
                            u64 bytes)
{
    begin(r, co, bucket, name, first, bytes);
    r->blob_id = *id;
    r->blob = *blob;
    r->keeps_ciphertext = true;
}

void object_reader_done(struct object_reader *r)
{
    bucket_answer_done(&r->answer);
    chunk_fetch_done(&r->fetch);
    buf_done(&r->data);
    if (r->cipher) cipher_free(r->cipher);
}

void object_reader_shrink(struct object_reader *r, size_t unused_bytes)
{
    if (!MUTANT(parked_download_skips_bytes)) r->offset -= unused_bytes;
    r->left += unused_bytes;
    r->left_at_shrink = r->left;
    chunk_fetch_done(&r->fetch);
    buf_done(&r->data);
}

static bool hold_is_due(const struct object_reader *r)
{
    nanos now = coroutine_now(r->co);
    bool is_full = objects_of(r->co)->self->full_nodes.since;

    return now >= r->hold_at || (is_full && now >= r->held_at + OBJECTS_FULL_GARBAGE_DELAY / 3);
}

/* If the hold fails, the read goes on for as long as the fragments are there. */
static void hold_blobs(struct object_reader *r)
{
    struct reader parts = r->parts;
    struct part_record part;
    struct buf ids = {0};

    buf_append_str(&ids, object_id_str(&r->blob_id));
    for (u32 count = 1; count < OBJECT_PARTS_MAX && part_record_next(&parts, &part); count++)
        buf_append_str(&ids, object_id_str(&part.blob));
    struct bucket_request hold = {.op = BUCKET_HOLD_BLOBS, .name = r->name, .list = buf_str(&ids)};
    nanos asked_at = coroutine_now(r->co);
    u32 share = bucket_ask(r->co, r->bucket, &hold, NULL) ? 10 : 3;
    r->held_at = asked_at;
    r->hold_at = asked_at + objects_garbage_delay(r->co) / share;
    buf_done(&ids);
}

static enum bucket_status open_next_blob(struct object_reader *r)
{
    struct part_record part = {.size = r->blob.size};

    do {
        r->offset -= part.size;
        if (!part_record_next(&r->parts, &part)) return BUCKET_UNREADABLE;
    } while (r->offset >= part.size);
    r->blob_id = part.blob;
    struct bucket_request request = {.op = BUCKET_GET_BLOB, .name = r->name, .id = part.blob};
    enum bucket_status status = bucket_ask(r->co, r->bucket, &request, &r->answer);
    if (status) return status;
    return blob_record_decode(r->answer.reply.blob, &r->blob) && r->blob.size == part.size
               ? BUCKET_OK
               : BUCKET_UNREADABLE;
}

static void decode(struct chunk_fetch *fetch)
{
    struct object_reader *r = CONTAINER_OF(fetch, struct object_reader, fetch);
    u32 length = fetch->stripes.length;

    buf_clear(&r->data);
    u8 *data = buf_reserve(&r->data, length);
    stripes_decode(&fetch->stripes, fetch->intact, data);
    if (r->cipher) cipher_stream(r->cipher, r->blob.key, r->stripes_at, data, data, length);
    buf_extend(&r->data, length);
}

/* Selects the stripes that begin with the next byte. Returns the group of their chunk. */
static u64 select_stripes(struct object_reader *r)
{
    struct stripes *s = &r->fetch.stripes;
    struct chunk_id id = {r->bucket, .number = r->blob.first_number};
    struct blob_chunk chunk = blob_chunk_at(&r->blob, 0);
    u64 offset = r->offset;

    for (; offset >= chunk.length;
         chunk = blob_chunk_at(&r->blob, id.number - r->blob.first_number)) {
        offset -= chunk.length;
        id.number++;
    }
    mem_copy(id.blob, &r->blob_id, sizeof id.blob);
    if (chunk_id_compare(&id, &s->id)) r->fetch.lacking = r->fetch.failed = r->fetch.slow = 0;
    s->id = id;
    s->format = (struct chunk_format){r->blob.code, r->blob.cell_bytes};
    u32 stripe = chunk_stripe_bytes(s->format);
    s->offset = (u32)offset / stripe * stripe;
    u64 wanted = (offset - s->offset + r->left + stripe - 1) / stripe * stripe;
    wanted = u64_min(wanted, chunk.length - s->offset);
    /* The next shrink discards at most a quarter of what was read since the last one. */
    u64 ramp = ((r->left_at_shrink - r->left) / 4 / stripe + 1) * stripe;
    if (r->left_at_shrink && ramp < 2 * (u64)chunk_batch_bytes(s->format))
        wanted = u64_min(wanted, u64_min(ramp, chunk_batch_bytes(s->format)));
    s->length = (u32)u64_min(wanted, chunk_batch_bytes(s->format));
    r->fetch.next_length = (u32)u64_min(wanted - s->length, chunk_batch_bytes(s->format));
    r->stripes_at = r->offset - (offset - s->offset);
    return chunk.group;
}

static enum bucket_status fetch_stripes(struct object_reader *r)
{
    struct objects_counters *counters = &objects_of(r->co)->counters;
    struct chunk_fetch *f = &r->fetch;
    enum bucket_status status = BUCKET_TOO_FEW_MEMBERS;
    u64 group = select_stripes(r);

    f->use = decode;
    if (!r->cipher && !r->keeps_ciphertext) r->cipher = cipher_new();
    for (u32 tries = 0; status && tries < READ_TRIES; tries++) {
        if (tries && !coroutine_sleep(r->co, tries * READ_AGAIN)) break;
        if (tries) f->lacking = f->failed = 0;
        if (chunk_group_get(r->co, group, &f->group))
            status = chunk_fetch(r->co, f, f->group.voters, r->blob.code.data);
    }
    counters->failed_reads += status != BUCKET_OK;
    counters->degraded_reads += !status && (f->lacking | f->failed);
    counters->read_bytes += status ? 0 : f->stripes.length;
    return status;
}

enum bucket_status object_reader_next(struct object_reader *r, str *out)
{
    enum bucket_status status = BUCKET_OK;

    assert(r->left);
    if (hold_is_due(r)) hold_blobs(r);
    if (r->offset >= r->blob.size) status = open_next_blob(r);
    if (!status && !r->blob.is_inline) status = fetch_stripes(r);
    if (status) return status;
    str bytes = r->blob.is_inline ? r->blob.data : buf_str(&r->data);
    size_t skipped = r->offset - (r->blob.is_inline ? 0 : r->stripes_at);
    *out = str_from(bytes.at + skipped, u64_min(bytes.len - skipped, r->left));
    r->offset += out->len;
    r->left -= out->len;
    return BUCKET_OK;
}
