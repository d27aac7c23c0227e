/* The garbage collector, on the leader of each partition of a bucket. A pending blob whose lease has
 * run out becomes dead. A blob that has been dead for garbage-delay loses its fragments, and then
 * its record. */
#include "server/objects/objects_internal.h"

#include "model/bucket/machine.h"
#include "server/tasks/tasks.h"

#define RUNNING_MAX 4
#define PAUSE_MIN   NANOS_SEC
#define PAUSE_MAX   (60 * NANOS_SEC) /* so that a shorter garbage-delay takes effect */

struct collection {
    struct coroutine *co;
    u64 partition;
    u32 bucket;
};

/* A member that cannot be reached finds the orphan by its own repair, which the others bring about. */
static void delete_fragments(struct collection *c, const struct object_id *id,
                             const struct blob_record *blob)
{
    struct chunk_request request = {.op = CHUNK_DELETE, .id.bucket = c->bucket};
    struct chunk_calls calls = {0};
    struct chunk_group g;

    mem_copy(request.id.blob, id, sizeof *id);
    for (u32 i = 0; i < blob_chunk_count(blob); i++) {
        if (!chunk_group_get(c->co, blob_chunk_at(blob, i).group, &g)) continue;
        request.id.number = blob->first_number + i;
        erasure_set deleted = chunk_call_each(c->co, &calls, &g, chunk_group_reachable(c->co, &g),
                                              &request);
        if (deleted != g.voters)
            chunk_tell(c->co, &g, g.voters, &(struct chunk_request){.op = CHUNK_REPAIR});
    }
    chunk_calls_done(&calls);
}

static enum bucket_status collect(struct collection *c, const struct bucket_entry *entry,
                                  u64 delay_us)
{
    struct bucket_request request = {.name = entry->name, .id = entry->id, .delay_us = delay_us};
    struct bucket_answer answer = {0};
    struct blob_record blob;

    request.op = entry->state == BLOB_PENDING ? BUCKET_EXPIRE_BLOB : BUCKET_GET_BLOB;
    enum bucket_status status = bucket_ask(c->co, c->bucket, &request, &answer);
    bool is_revived = !status && answer.reply.number != BLOB_DEAD; /* by a restore */
    if (entry->state == BLOB_DEAD && status < BUCKET_GONE && !is_revived) {
        if (!status && blob_record_decode(answer.reply.blob, &blob))
            delete_fragments(c, &entry->id, &blob);
        request.op = BUCKET_FORGET_BLOB;
        status = bucket_ask(c->co, c->bucket, &request, NULL);
        objects_of(c->co)->counters.collected += !status;
    }
    bucket_answer_done(&answer);
    return status < BUCKET_GONE ? BUCKET_OK : status;
}

/* Readers first get the time to notice the full disk, and to hold their blobs. */
static bool hurries(const struct self *self)
{
    return self->full_nodes.since &&
           self->now >= self->full_nodes.since + OBJECTS_FULL_GARBAGE_DELAY;
}

/* Returns the wait until the next blob is due. */
static nanos collect_partition(struct collection *c, str from)
{
    struct bucket_request request = {.op = BUCKET_LIST_GARBAGE, .name = from};
    struct bucket_answer answer = {0};
    struct bucket_entry entry;
    enum bucket_status status;
    nanos wait = PAUSE_MAX;

    if (hurries(objects_of(c->co)->self)) request.number = OBJECTS_FULL_GARBAGE_DELAY / 1000;
    do {
        request.delay_us = objects_garbage_delay(c->co) / 1000;
        status = bucket_ask(c->co, c->bucket, &request, &answer);
        struct reader entries = reader_of(answer.reply.list);
        while (!status && bucket_entry_next(&entries, &entry))
            status = collect(c, &entry, request.delay_us);
        wait = u64_min(wait, status ? 0 : answer.reply.number * 1000);
        request.name = answer.reply.next;
    } while (!status && answer.reply.has_more);
    bucket_answer_done(&answer);
    return wait;
}

static void run_collection(struct coroutine *co, void *context)
{
    struct objects *o = objects_of(co);
    struct collection *c = context;
    const struct core *map = objects_map(co);
    const struct core_part *p = map ? core_part(map, c->partition) : NULL;
    nanos wait = 0;

    if (p) {
        str from = str_copy(p->from);
        c->co = co;
        c->bucket = p->keyspace;
        wait = collect_partition(c, from);
        str_free(&from);
    }
    if (o->self->full_nodes.since) wait = u64_min(wait, OBJECTS_FULL_GARBAGE_DELAY / 3);
    struct task *task = tasks_find(o->collector.tasks, c->partition);
    if (task) task_wake_at(task, coroutine_now(co) + u64_max(wait, PAUSE_MIN));
    o->collector.running--;
    mem_free(c);
}

static bool is_needed(void *context, u64 partition, const struct machine *machine)
{
    struct bucket_counts counts;

    (void)context, (void)partition;
    return bucket_machine_counts(machine, &counts) && counts.garbage;
}

static void run_task(struct task *task)
{
    struct objects *o = task->context;
    struct collection collection = {.partition = task->partition};

    if (o->collector.running == RUNNING_MAX) {
        task_wake_at(task, o->self->now + PAUSE_MIN);
        return;
    }
    o->collector.running++;
    objects_start(o, run_collection, mem_copy_of(&collection, sizeof collection));
}

struct tasks *collector_new(struct objects *o)
{
    static const struct task_type type = {sizeof(struct task), is_needed, run_task, NULL};

    return tasks_new(o->self, o->node.parts, &type, o);
}
