/* The worker pool: threads that run the jobs to which job_queue.c has given a slot. The pool starts
 * a thread when more jobs have a slot than there are threads, and keeps it until the env ends.
 * Read jobs have threads of their own, which give way to the event loop. */
#include "runtime/env/real.h"

#include "base/assert.h"

#include <sched.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <unistd.h>

static void pool_init(struct job_pool *pool, struct jobs *j)
{
    pool->jobs = j;
    list_init(&pool->ready);
    if (uv_cond_init(&pool->wanted)) panic("no lock for the job threads");
}

void jobs_init(struct jobs *j, int wake_fd)
{
    *j = (struct jobs){.wake_fd = wake_fd};
    job_queue_init(&j->queue);
    pool_init(&j->reads, j);
    pool_init(&j->others, j);
    list_init(&j->done);
    if (uv_mutex_init(&j->mutex)) panic("no lock for the job threads");
}

/* The caller holds the mutex. It is released while the job runs. */
static void run_job(struct job_pool *pool, struct env_job *job)
{
    struct jobs *j = pool->jobs;

    job_queue_gather(&j->queue, job);
    uv_mutex_unlock(&j->mutex);
    job->run(job);
    uv_mutex_lock(&j->mutex);

    struct env_job *next = job_queue_finish(&j->queue, job);
    if (next)
        list_push(&pool->ready, &next->link); /* this thread is free, so none needs a signal */
    else
        pool->slots_used--;
    bool is_first = list_is_empty(&j->done);
    for (; job; job = job->with) list_push(&j->done, &job->link);
    if (!is_first) return;
    uv_mutex_unlock(&j->mutex); /* the loop may preempt this thread at once */
    eventfd_write(j->wake_fd, 1);
    uv_mutex_lock(&j->mutex);
}

/* Sixteen readers would keep the event loop waiting for a core, so they leave one core alone.
 * With a lower priority instead, a reader on a busy machine would keep the locks of malloc and
 * RocksDB from the loop for longer than an election timeout. */
static void give_way_to_loop(void)
{
    cpu_set_t cores;

    pthread_setschedparam(pthread_self(), SCHED_BATCH, &(struct sched_param){0});
    if (sched_getaffinity(0, sizeof cores, &cores) || CPU_COUNT(&cores) < 2) return;
    int skipped = getpid() % CPU_COUNT(&cores); /* differs between the nodes of a machine */
    for (size_t core = 0; skipped >= 0; core++)
        if (CPU_ISSET(core, &cores) && !skipped--) CPU_CLR(core, &cores);
    sched_setaffinity(0, sizeof cores, &cores);
}

static void thread_main(void *context)
{
    struct job_pool *pool = context;
    struct jobs *j = pool->jobs;
    sigset_t all;

    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, NULL); /* signals are the loop's */
    if (pool == &j->reads) give_way_to_loop();
    uv_mutex_lock(&j->mutex);
    while (!j->stopping) {
        struct list *first = list_first(&pool->ready);
        if (first) {
            list_remove(first);
            run_job(pool, CONTAINER_OF(first, struct env_job, link));
        } else {
            uv_cond_wait(&pool->wanted, &j->mutex);
        }
    }
    uv_mutex_unlock(&j->mutex);
}

/* If the system refuses a further thread, the ready jobs take turns on the existing threads. */
static void start_thread(struct job_pool *pool)
{
    struct jobs *j = pool->jobs;

    assert(j->thread_count < JOB_THREADS_MAX);
    if (uv_thread_create(&j->threads[j->thread_count], thread_main, pool) == 0) {
        j->thread_count++;
        pool->thread_count++;
    }
    if (!pool->thread_count)
        panic("cannot start a job thread; raise the limit of processes (ulimit -u)");
}

err jobs_submit(struct jobs *j, struct env_job *job)
{
    struct job_pool *pool = job->is_read ? &j->reads : &j->others;

    uv_mutex_lock(&j->mutex);
    bool is_full = job_queue_is_full(&j->queue, job);
    if (!is_full && job_queue_add(&j->queue, job)) {
        list_push(&pool->ready, &job->link);
        pool->slots_used++;
        uv_cond_signal(&pool->wanted);
    }
    bool needs_thread = pool->slots_used > pool->thread_count;
    uv_mutex_unlock(&j->mutex);
    if (needs_thread) start_thread(pool);
    return is_full ? ERR_FULL : OK;
}

void jobs_take_done(struct jobs *j, struct list *to)
{
    eventfd_read(j->wake_fd, &(eventfd_t){0});
    if (j->stopping) return; /* the loop still wakes for a job that was done; the lock is gone */
    uv_mutex_lock(&j->mutex);
    list_splice(to, &j->done);
    uv_mutex_unlock(&j->mutex);
}

void jobs_done(struct jobs *j)
{
    if (j->stopping) return;
    uv_mutex_lock(&j->mutex);
    j->stopping = true;
    uv_cond_broadcast(&j->reads.wanted);
    uv_cond_broadcast(&j->others.wanted);
    uv_mutex_unlock(&j->mutex);
    for (u32 i = 0; i < j->thread_count; i++) uv_thread_join(&j->threads[i]);
    uv_cond_destroy(&j->reads.wanted);
    uv_cond_destroy(&j->others.wanted);
    uv_mutex_destroy(&j->mutex);
}
