/* One chunk in a repair: whether its object needs it, and this member's fragment of it. */
#include "base/mutant.h"
#include "server/objects/fetch.h"
#include "server/objects/objects_internal.h"

#define SEARCH_PAGE_ENTRIES 1024

static enum chunk_use use_by_blob(const struct bucket_reply *reply, u64 group,
                                  const struct chunk_id *id)
{
    struct blob_record blob;

    if (!blob_record_decode(reply->blob, &blob)) return CHUNK_USE_UNKNOWN;
    if (reply->number == BLOB_PENDING) return CHUNK_BEING_WRITTEN;
    if (reply->number == BLOB_DEAD) return CHUNK_DYING;
    u32 index = id->number - blob.first_number;
    if (index >= blob_chunk_count(&blob) || MUTANT(live_chunk_taken_for_orphan))
        return CHUNK_UNUSED;
    struct blob_chunk chunk = blob_chunk_at(&blob, index);
    return chunk.length && chunk.group == group ? CHUNK_IN_USE : CHUNK_UNUSED;
}

static enum chunk_use use_by_refusal(enum bucket_status status)
{
    if (status == BUCKET_NO_BLOB || status == BUCKET_GONE) return CHUNK_UNUSED;
    return status == BUCKET_BLOB_UNSURE ? CHUNK_UNRECORDED : CHUNK_USE_UNKNOWN;
}

enum chunk_use chunk_ask_object(struct coroutine *co, u64 group, const struct chunk_id *id,
                                str name)
{
    struct bucket_request request = {.op = BUCKET_GET_BLOB, .name = name};
    struct bucket_answer answer = {0};

    mem_copy(&request.id, id->blob, sizeof request.id);
    enum bucket_status status = bucket_ask(co, id->bucket, &request, &answer);
    enum chunk_use use = status ? use_by_refusal(status) : use_by_blob(&answer.reply, group, id);
    bucket_answer_done(&answer);
    return use;
}

enum chunk_use chunk_ask_use(struct coroutine *co, u64 group, str footer, struct buf *name)
{
    struct fragment_footer f;
    struct chunk_group g;
    struct buf plain = {0};

    if (!fragment_footer_decode(footer, &f) || !chunk_group_get(co, group, &g))
        return CHUNK_USE_UNKNOWN;
    buf_append_str(&plain, f.name);
    chunk_group_crypt_name(&g, &f.id, &plain);
    enum chunk_use use = chunk_ask_object(co, group, &f.id, buf_str(&plain));
    if (name) buf_append_str(name, buf_str(&plain));
    buf_done(&plain);
    return use;
}

/* A blob's row precedes its fragments and keeps its key, so no split or write hides the row. */
enum chunk_use chunk_search_use(struct coroutine *co, u64 group, const struct chunk_id *id)
{
    struct bucket_request request = {.op = BUCKET_LIST,
                                     .flags = BUCKET_IF_COMPLETE,
                                     .number = BUCKET_BLOBS,
                                     .limit = SEARCH_PAGE_ENTRIES};
    struct bucket_answer answer = {0};
    struct bucket_entry entry;
    enum bucket_status status;
    bool is_found = false;

    do {
        status = bucket_ask(co, id->bucket, &request, &answer);
        for (struct reader r = reader_of(answer.reply.list);
             !status && !is_found && bucket_entry_next(&r, &entry);)
            is_found = mem_equal(&entry.id, id->blob, sizeof entry.id);
        request.name = answer.reply.next;
    } while (!status && !is_found && answer.reply.has_more);
    enum chunk_use use = is_found ? chunk_ask_object(co, group, id, entry.name)
                                  : use_by_refusal(status ? status : BUCKET_NO_BLOB);
    bucket_answer_done(&answer);
    return use;
}

struct rebuild {
    struct chunk_fetch fetch;
    u32 position, sum;
};

static void code_fragment(struct chunk_fetch *fetch)
{
    struct rebuild *r = CONTAINER_OF(fetch, struct rebuild, fetch);

    stripes_rebuild(&fetch->stripes, fetch->intact, BIT(r->position));
    r->sum = stripes_sum(&fetch->stripes, r->position, r->sum);
}

/* The member that has this position now is asked first: it has the very bytes. In a move that is
 * the member that leaves. Otherwise it is this one, whose damage may be in other stripes. */
static enum bucket_status fetch_batch(struct coroutine *co, struct rebuild *r)
{
    struct chunk_fetch *f = &r->fetch;

    if (!chunk_fetch(co, f, BIT(r->position), 1)) return BUCKET_OK;
    return chunk_fetch(co, f, f->group.voters, f->group.code.data);
}

static enum bucket_status write_batch(struct coroutine *co, struct rebuild *r,
                                      struct member_write *write, struct fragment_footer *footer)
{
    struct stripes *s = &r->fetch.stripes;
    struct buf *bytes = &s->fragments[r->position];
    bool is_last = s->offset + s->length == footer->length;

    if (is_last && r->sum != footer->sums[r->position]) return BUCKET_UNREADABLE;
    if (is_last) fragment_footer_append(footer, bytes);
    objects_of(co)->counters.rebuilt_bytes += bytes->len;
    return member_write(co, write, buf_str(bytes), is_last) ? BUCKET_DISK_FULL : BUCKET_OK;
}

/* Damage is judged for each batch, so different members may be damaged in different batches. */
enum bucket_status rebuild_fragment(struct coroutine *co, struct member *m, u32 position,
                                    str footer)
{
    struct rebuild r = {.fetch.use = code_fragment, .position = position};
    struct stripes *s = &r.fetch.stripes;
    struct fragment_footer f;

    if (!fragment_footer_decode(footer, &f) || position >= chunk_positions(f.format))
        return BUCKET_UNREADABLE;
    if (!chunk_group_get(co, m->dir.group, &r.fetch.group)) return BUCKET_UNAVAILABLE;
    struct member_write write = {.member = m, .id = f.id};
    enum bucket_status status = BUCKET_OK;
    f.position = (u8)position;
    s->id = f.id;
    s->format = f.format;
    for (; !status && s->offset < f.length; s->offset += s->length) {
        s->length = (u32)u64_min(chunk_batch_bytes(f.format), f.length - s->offset);
        status = fetch_batch(co, &r);
        if (status == BUCKET_UNREADABLE && s->offset) {
            r.fetch.lacking = 0;
            status = fetch_batch(co, &r);
        }
        if (!status) status = write_batch(co, &r, &write, &f);
    }
    member_write_done(co, &write);
    chunk_fetch_done(&r.fetch);
    objects_of(co)->counters.rebuilt += !status;
    return status;
}

enum chunk_status copy_fragment(struct coroutine *co, struct member *m, const struct chunk_group *g,
                                u32 position, const struct chunk_id *id)
{
    struct chunk_request request = {.op = CHUNK_READ, .id = *id, .length = CHUNK_COPY_BYTES};
    struct member_write write = {.member = m, .id = *id};
    struct chunk_calls calls = {0};
    const struct chunk_call *call = &calls.at[position];
    enum chunk_status status = CHUNK_OK;

    for (bool is_last = false; !status && !is_last; request.offset += CHUNK_COPY_BYTES) {
        chunk_call_each(co, &calls, g, BIT(position), &request);
        is_last = call->data.len < CHUNK_COPY_BYTES;
        status = call->status ? call->status
                              : member_write(co, &write, buf_str(&call->data), is_last);
        objects_of(co)->counters.rebuilt_bytes += call->data.len;
    }
    chunk_calls_done(&calls);
    member_write_done(co, &write);
    objects_of(co)->counters.rebuilt += !status;
    return status;
}
