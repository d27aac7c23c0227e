/* Requests about the entries of a cache. A lease is an entry too, and a fill commits on condition that
 * its lease is still there. So any removal of a name cancels its fill, through any node. */
#include "server/object_cache/cache_internal.h"

#define PAGE_ENTRIES 256

void cache_address(const struct cache_link *link, struct bucket_request *request)
{
    request->flags |= BUCKET_FOR_CACHE;
    request->epoch = link->epoch;
}

enum bucket_status cache_ask(struct coroutine *co, const struct cache_link *link,
                             struct bucket_request request, struct bucket_answer *answer)
{
    cache_address(link, &request);
    return bucket_ask(co, link->bucket, &request, answer);
}

static struct bucket_request if_version(enum bucket_op op, str name, const struct object_id *id)
{
    return (struct bucket_request){
        .op = (u8)op, .condition = BUCKET_IF_VERSION, .name = name, .expected = object_id_str(id)};
}

enum bucket_status cache_put_entry(struct coroutine *co, const struct cache_link *link, str name,
                                   enum cache_kind kind, u64 generation, struct object_id *id)
{
    struct bucket_request request = if_version(BUCKET_PUT, name, id);
    struct buf record = {0}, blob = {0};
    u8 tags[CACHE_TAGS_BYTES];

    if (object_id_equal(id, &(struct object_id){0})) request.condition = BUCKET_IF_ABSENT;
    objects_random(co, &request.id, sizeof request.id);
    cache_tags_encode(kind, generation, tags);
    object_record_append(&(struct object_record){.tags = str_from(tags, sizeof tags)}, &record);
    blob_record_append(&(struct blob_record){.is_inline = true}, &blob);
    request.record = buf_str(&record);
    request.blob = buf_str(&blob);
    enum bucket_status status = cache_ask(co, link, request, NULL);
    if (!status) *id = request.id;
    buf_done(&record);
    buf_done(&blob);
    return status;
}

/* Setting the headers also sets the time. */
enum bucket_status cache_touch_entry(struct coroutine *co, const struct cache_link *link, str name,
                                     const struct object_id *id, str headers)
{
    struct bucket_request request = if_version(BUCKET_UPDATE, name, id);
    struct buf record = {0};

    object_record_append(&(struct object_record){.headers = headers}, &record);
    request.flags = BUCKET_SETS_HEADERS;
    request.record = buf_str(&record);
    enum bucket_status status = cache_ask(co, link, request, NULL);
    buf_done(&record);
    return status;
}

enum bucket_status cache_remove_entry(struct coroutine *co, const struct cache_link *link, str name,
                                      const struct object_id *id)
{
    enum bucket_status status = cache_ask(co, link, if_version(BUCKET_DELETE, name, id), NULL);

    return status == BUCKET_NO_OBJECT || status == BUCKET_CONDITION_FAILED ? BUCKET_OK : status;
}

/* Most changed names have no entry, and a read costs no write to a disk. */
enum bucket_status cache_invalidate(struct coroutine *co, const struct cache_link *link, str name)
{
    struct bucket_request request = {.op = BUCKET_GET, .name = name};
    enum bucket_status status = cache_ask(co, link, request, NULL);

    if (status == BUCKET_NO_OBJECT) return BUCKET_OK;
    if (status) return status;
    request.op = BUCKET_DELETE;
    return cache_ask(co, link, request, NULL);
}

enum bucket_status cache_scan(struct coroutine *co, const struct cache_link *link,
                              enum bucket_table table, cache_visitor *visit, void *context)
{
    struct bucket_request request = {
        .op = BUCKET_LIST, .flags = BUCKET_WITH_TAGS, .number = table, .limit = PAGE_ENTRIES};
    struct bucket_answer answer = {0};
    struct bucket_entry listed;
    enum bucket_status status;

    do {
        request.name = answer.reply.next;
        status = cache_ask(co, link, request, &answer);
        for (struct reader r = reader_of(answer.reply.list);
             !status && bucket_entry_next(&r, &listed);)
            status = visit(context, &listed, answer.reply.number);
    } while (!status && answer.reply.has_more);
    bucket_answer_done(&answer);
    return status;
}
