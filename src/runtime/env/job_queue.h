/* Decides when a job may run (env.h has the contract). The queue has no threads and no lock, so the
 * real backend and the simulator share it.
 *
 * A job runs in a slot. Ordinary, bulk and read jobs each have their own slots, and a stream holds
 * at most one. A free slot goes to the owner that holds the fewest slots for its weight, so that
 * owners get the workers' time by weight; within an owner, to the oldest job. Each further disk
 * has bulk and read slots of its own, so a disk that hangs holds up only its own jobs.
 *
 *     if (job_queue_add(q, job)) start(job);
 *     ... job_queue_gather(q, job), job->run(job) ...
 *     if ((next = job_queue_finish(q, job))) start(next);
 */
#pragma once

#include "runtime/env/env.h"

enum {
    JOB_CLASS_SLOTS = 4, /* a node has four ordinary streams, so none waits for another */
    JOB_READ_SLOTS = 16, /* a flash disk needs many reads at once to reach its rate */
    JOB_DISKS_MAX = 33,  /* disk 0 is the node's directory */
    JOB_GATHERED_MAX = 64,
    JOB_BULK_WAITING_MAX = 1024,
    JOB_BULK_STREAM_WAITING_MAX = 64, /* so that one stream cannot fill the queue */
};

enum job_kind { JOB_ORDINARY, JOB_BULK, JOB_READ, JOB_KINDS };

struct job_class {
    u32 slot_count;
    const struct env_job *slots[JOB_READ_SLOTS]; /* NULL: free */
    struct list waiting;                         /* env_job.link, the oldest first */
};

struct job_queue {
    struct job_class classes[JOB_DISKS_MAX * JOB_KINDS];
};

/* A user that submits only a few of its jobs at a time keeps the others in a class of its own. */
void job_class_init(struct job_class *c, u32 slot_count);
struct env_job *job_class_next(struct job_class *c); /* moves a waiting job into a slot, or NULL */
bool job_class_release(struct job_class *c, const struct env_job *job); /* false: it had no slot */

/* The stream for a bulk or read job on that disk. `number` is below 2^56. */
u64 job_stream_on_disk(u32 disk, u64 number);

/* Also empties a queue that is in use, without reading its jobs. */
void job_queue_init(struct job_queue *q);

/* True: the job would have to wait, and a limit forbids that. Never true of an ordinary job. */
bool job_queue_is_full(const struct job_queue *q, const struct env_job *job);

/* True: the job has a slot, and the backend must run it. False: the job waits. */
bool job_queue_add(struct job_queue *q, struct env_job *job);

/* Call just before run(). Takes the waiting jobs that share the call, and links them by `with`. */
void job_queue_gather(struct job_queue *q, struct env_job *job);

/* Frees the job's slot. Returns the job that has the slot now, or NULL. */
struct env_job *job_queue_finish(struct job_queue *q, const struct env_job *job);
