#include "server/objects/check.h"

#include "server/objects/objects_internal.h"

#define PAGE_ENTRIES 64

struct checked_blob {
    struct coroutine *co;
    u32 bucket;
    struct bucket_entry entry;
    struct blob_record record;
};

/* A pending or dead blob may lack fragments. */
static bool may_be_live(const struct checked_blob *b)
{
    struct bucket_request request = {
        .op = BUCKET_GET_BLOB, .name = b->entry.name, .id = b->entry.id};
    struct bucket_answer answer = {0};
    enum bucket_status status = bucket_ask(b->co, b->bucket, &request, &answer);
    bool may = status ? status != BUCKET_NO_BLOB : answer.reply.number == BLOB_LIVE;

    bucket_answer_done(&answer);
    return may;
}

static void check_chunk(const struct checked_blob *b, u32 index, struct bucket_check *check)
{
    struct chunk_request request = {.op = CHUNK_VERIFY,
                                    .id = {b->bucket, .number = b->record.first_number + index}};
    struct chunk_calls calls = {0};
    struct chunk_group g = {0};
    erasure_set intact = 0;

    mem_copy(request.id.blob, &b->entry.id, sizeof request.id.blob);
    if (check->visit) {
        check->visit(check, blob_chunk_at(&b->record, index).group, &request.id, b->entry.name);
        return;
    }
    if (chunk_group_get(b->co, blob_chunk_at(&b->record, index).group, &g))
        intact = chunk_call_each(b->co, &calls, &g, chunk_group_reachable(b->co, &g), &request);
    erasure_set lacking = chunk_calls_with(&calls, CHUNK_MISSING) |
                          chunk_calls_with(&calls, CHUNK_DAMAGED) | g.given_up;
    chunk_calls_done(&calls);
    check->chunks++;
    check->bytes += blob_chunk_at(&b->record, index).length;
    if ((!intact || intact != g.voters) && may_be_live(b))
        check->on_problem(check, b->entry.name, count_of(intact),
                          count_of(g.voters & ~(intact | lacking)), b->record.code);
}

static bool check_blob(const struct checked_blob *b, struct bucket_check *check)
{
    for (u32 i = 0; i < blob_chunk_count(&b->record); i++) {
        if (!check->goes_on(check)) return false;
        if (blob_chunk_at(&b->record, i).length) check_chunk(b, i, check);
    }
    return true;
}

enum bucket_status bucket_check_some(struct coroutine *co, u32 bucket, struct bucket_check *check,
                                     nanos duration)
{
    struct bucket_request request = {.op = BUCKET_LIST,
                                     .name = buf_str(&check->next),
                                     .number = BUCKET_BLOBS,
                                     .limit = PAGE_ENTRIES};
    struct checked_blob b = {.co = co, .bucket = bucket};
    struct bucket_answer answer = {0};
    nanos until = coroutine_now(co) + duration;
    enum bucket_status status = bucket_ask(co, bucket, &request, &answer);
    bool has_time = true;

    buf_clear(&check->next);
    for (struct reader r = reader_of(answer.reply.list);
         !status && has_time && bucket_entry_next(&r, &b.entry);) {
        if (!blob_record_decode(b.entry.record, &b.record)) continue;
        if (!check_blob(&b, check)) status = BUCKET_UNAVAILABLE;
        has_time = coroutine_now(co) < until;
    }
    if (!has_time) {
        bucket_key_append(b.entry.name, &b.entry.id, &check->next);
        buf_append_u8(&check->next, 0);
    } else if (answer.reply.has_more) {
        buf_append_str(&check->next, answer.reply.next);
    }
    bucket_answer_done(&answer);
    return status;
}
