/* The creation and the end of a link. Both close the bucket's partitions to all older maps, which
 * succeeds only while they have no object. So no user's write lands in a cache, and no entry in an
 * ordinary bucket. */
#include "server/object_cache/cache_internal.h"

#include <stdio.h>

static void probe(struct cache_task *task)
{
    struct cache_changes changes;
    struct remote_call remote;

    remote_init(&remote, task->co, task->set, &task->link);
    task->error_name = "LINK";
    if (cache_fetch_changes(&remote, STR(""), &changes))
        task->link.source = changes.source;
    else
        memcpy(task->error, remote.error, sizeof task->error);
    remote_done(&remote);
}

static enum bucket_status refuse_any(void *context, const struct bucket_entry *listed, u64 now_us)
{
    (void)context, (void)listed, (void)now_us;
    return BUCKET_NOT_EMPTY;
}

static enum bucket_status check_empty(struct cache_task *task)
{
    struct cache_link any_epoch = {.bucket = task->link.bucket, .epoch = UINT64_MAX};
    enum bucket_status status = cache_scan(task->co, &any_epoch, BUCKET_OBJECTS, refuse_any, NULL);

    return status ? status : cache_scan(task->co, &any_epoch, BUCKET_UPLOADS, refuse_any, NULL);
}

/* The task of a deposed runner may still run when users write the bucket again. */
static enum bucket_status remove_entry(void *context, const struct bucket_entry *listed, u64 now_us)
{
    struct cache_task *task = context;
    struct cache_entry entry;

    (void)now_us;
    if (task->is_released) return BUCKET_UNAVAILABLE;
    return cache_entry_decode(listed->record, &entry)
               ? cache_remove_entry(task->co, &task->link, listed->name, &entry.local.version)
               : BUCKET_OK;
}

static void fence(struct cache_task *task)
{
    const struct cache_link *link = &task->link;
    bool clears = task->kind == CACHE_TASK_CLEAR;
    enum bucket_status status = BUCKET_OK;

    if (clears) status = cache_scan(task->co, link, BUCKET_OBJECTS, remove_entry, task);
    if (!status && link->epoch && !(clears && MUTANT(object_drop_leaves_bucket_open)))
        status = bucket_ask_all(
            task->co, link->bucket,
            &(struct bucket_request){.op = BUCKET_CLOSE, .epoch = link->epoch - 1});
    /* A partition closes in spite of open uploads, so they are sought when no more can begin. */
    if (!status && !clears) status = check_empty(task);
    task->error_name = status == BUCKET_NOT_EMPTY && !clears ? "ERR" : "TRYAGAIN";
    if (status)
        (void)snprintf(task->error, sizeof task->error, "%s",
                       status != BUCKET_NOT_EMPTY ? bucket_status_text(status)
                       : clears                   ? "some node still fills the cache"
                                : "a cache needs a bucket without objects and uploads");
}

static void run(struct coroutine *co, void *context)
{
    struct cache_task *task = context;

    (void)co;
    if (task->kind == CACHE_TASK_PROBE)
        probe(task);
    else
        fence(task);
    list_remove(&task->in_set);
    task->has_ended = true;
    if (task->is_released) mem_free(task);
}

struct cache_task *cache_task_start(struct object_caches *set, enum cache_task_kind kind,
                                    const struct cache_link *link)
{
    struct cache_task *task = mem_zalloc(sizeof *task);

    task->link = *link;
    task->set = set;
    task->kind = kind;
    task->co = objects_start(set->config.objects, run, task);
    list_push(&set->tasks, &task->in_set);
    return task;
}

void cache_task_release(struct cache_task *task)
{
    task->is_released = true;
    if (task->has_ended) mem_free(task);
}
