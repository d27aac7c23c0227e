/* See job_queue.h. Invariant: no waiting job could have a slot. A new job therefore cannot overtake
 * a job of its stream, and the end of a job lets at most one other job start. */
#include "runtime/env/job_queue.h"

#include "base/assert.h"
#include "base/mutant.h"
#include "runtime/env/owners.h"

enum { DISK_SHIFT = 56, DISK_FIRST = 0x40 }; /* a stream's top byte, above the ids of partitions */

u64 job_stream_on_disk(u32 disk, u64 number)
{
    assert(disk < JOB_DISKS_MAX);
    return (u64)(DISK_FIRST + disk) << DISK_SHIFT | number;
}

void job_class_init(struct job_class *c, u32 slot_count)
{
    assert(slot_count <= ARRAY_LEN(c->slots));
    *c = (struct job_class){.slot_count = slot_count};
    list_init(&c->waiting);
}

void job_queue_init(struct job_queue *q)
{
    for (u32 i = 0; i < ARRAY_LEN(q->classes); i++)
        job_class_init(&q->classes[i],
                       i % JOB_KINDS == JOB_READ ? JOB_READ_SLOTS : JOB_CLASS_SLOTS);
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

/* 0 for an owner without a slot, whatever its weight: no owner starves. */
static u32 load_of(const struct job_class *c, const struct env_job *job)
{
    u32 held = 0;

    for (u32 i = 0; i < c->slot_count && !MUTANT(jobs_first_come_first_served); i++)
        held += c->slots[i] && c->slots[i]->charged_to == job->charged_to;
    return held * OWNER_WEIGHT_MAX * OWNER_WEIGHT_MAX /
           (job->weight ? job->weight : (u32)OWNER_WEIGHT_DEFAULT);
}

static struct env_job *oldest_of_stream(struct job_class *c, u64 stream)
{
    struct list *at = c->waiting.next;

    while (CONTAINER_OF(at, struct env_job, link)->stream != stream) at = at->next;
    return CONTAINER_OF(at, struct env_job, link);
}

struct env_job *job_class_next(struct job_class *c)
{
    struct env_job *best = NULL;
    u32 least = UINT32_MAX, slot = find_slot(c, NULL);

    if (slot == c->slot_count) return NULL;
    for (struct list *at = c->waiting.next; least && at != &c->waiting; at = at->next) {
        struct env_job *job = CONTAINER_OF(at, struct env_job, link);
        if ((best && job->charged_to == best->charged_to) || !may_start(c, job)) continue;
        u32 load = load_of(c, job);
        if (load >= least) continue;
        best = job;
        least = load;
    }
    if (!best) return NULL;
    if (!best->is_read) best = oldest_of_stream(c, best->stream);
    list_remove(&best->link);
    c->slots[slot] = best;
    return best;
}

bool job_class_release(struct job_class *c, const struct env_job *job)
{
    u32 slot = find_slot(c, job);

    if (slot < c->slot_count) c->slots[slot] = NULL;
    return slot < c->slot_count;
}

struct env_job *job_queue_finish(struct job_queue *q, const struct env_job *job)
{
    struct job_class *c = &q->classes[class_of(job)];
    bool had_slot = job_class_release(c, job);

    assert(had_slot);
    return job_class_next(c);
}
