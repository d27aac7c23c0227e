/* See job_queue.h. Invariant: no waiting job could have a slot. A new job therefore cannot overtake
 * a job of its stream, and the end of a job lets at most one other job start. */
#include "runtime/env/job_queue.h"

#include "base/assert.h"

enum { DISK_SHIFT = 56, DISK_FIRST = 0x40 }; /* a stream's top byte, above the ids of partitions */

u64 job_stream_on_disk(u32 disk, u64 number)
{
    assert(disk < JOB_DISKS_MAX);
    return (u64)(DISK_FIRST + disk) << DISK_SHIFT | number;
}

void job_queue_init(struct job_queue *q)
{
    *q = (struct job_queue){0};
    for (u32 i = 0; i < ARRAY_LEN(q->classes); i++) {
        q->classes[i].slot_count = i % JOB_KINDS == JOB_READ ? JOB_READ_SLOTS : JOB_CLASS_SLOTS;
        list_init(&q->classes[i].waiting);
    }
}

static u64 class_of(const struct env_job *job)
{
    u64 disk = (job->stream >> DISK_SHIFT) - DISK_FIRST;

    if (!job->is_read && !job->is_bulk) return JOB_ORDINARY;
    return (disk < JOB_DISKS_MAX ? disk : 0) * JOB_KINDS + (job->is_read ? JOB_READ : JOB_BULK);
}

/* Returns the slot that holds `job`, or slot_count. NULL finds a free slot. */
static u32 find_slot(const struct job_class *c, const struct env_job *job)
{
    u32 slot = 0;

    while (slot < c->slot_count && c->slots[slot] != job) slot++;
    return slot;
}

static bool may_start(const struct job_class *c, const struct env_job *job)
{
    for (u32 i = 0; i < c->slot_count && !job->is_read; i++)
        if (c->slots[i] && c->slots[i]->stream == job->stream) return false;
    return find_slot(c, NULL) < c->slot_count;
}

bool job_queue_is_full(const struct job_queue *q, const struct env_job *job)
{
    const struct job_class *c = &q->classes[class_of(job)];
    u32 waiting = 0, of_stream = 0;

    if (!job->is_bulk || may_start(c, job)) return false;
    LIST_EACH(at, &c->waiting)
    {
        waiting++;
        of_stream += CONTAINER_OF(at, struct env_job, link)->stream == job->stream;
    }
    return waiting >= JOB_BULK_WAITING_MAX || of_stream >= JOB_BULK_STREAM_WAITING_MAX;
}

bool job_queue_add(struct job_queue *q, struct env_job *job)
{
    struct job_class *c = &q->classes[class_of(job)];

    assert(job->run);
    job->with = NULL;
    if (!may_start(c, job)) {
        list_push(&c->waiting, &job->link);
        return false;
    }
    c->slots[find_slot(c, NULL)] = job;
    return true;
}

void job_queue_gather(struct job_queue *q, struct env_job *job)
{
    struct env_job *last = job;
    u32 count = 1;

    if (!job->gathers) return;
    LIST_EACH_SAFE(at, &q->classes[class_of(job)].waiting)
    {
        struct env_job *next = CONTAINER_OF(at, struct env_job, link);
        if (next->stream != job->stream) continue;
        if (!next->gathers || next->run != job->run || count++ == JOB_GATHERED_MAX) return;
        list_remove(at);
        last = last->with = next;
    }
}

struct env_job *job_queue_finish(struct job_queue *q, const struct env_job *job)
{
    struct job_class *c = &q->classes[class_of(job)];
    u32 slot = find_slot(c, job);

    assert(slot < c->slot_count);
    c->slots[slot] = NULL;
    LIST_EACH(at, &c->waiting)
    {
        struct env_job *next = CONTAINER_OF(at, struct env_job, link);
        if (!may_start(c, next)) continue;
        list_remove(at);
        c->slots[slot] = next;
        return next;
    }
    return NULL;
}
