/* The worker pool with real threads. Jobs block at gates that the test opens, so no test depends on
 * timing. A broken promise ends in a failed check, or in a deadlock and the fixture's alarm. */
#include "base/mem.h"
#include "runtime/env/real.h"
#include "runtime/env/testing/real_fixture.h"

#include <unistd.h>

enum { JOBS_MAX = JOB_CLASS_SLOTS + JOB_BULK_WAITING_MAX + 2 };

struct test_job {
    struct env_job job;
    uv_sem_t *gate;    /* run() waits for it; NULL: it does not wait */
    _Atomic u32 start; /* 1 for the job that started first, and so on; 0: it has not started */
    int policy, cores; /* of its thread */
};

static struct rig {
    struct fixture f;
    struct test_job jobs[JOBS_MAX];
    u32 count, ended_wanted;
    _Atomic u32 starts;
    uv_sem_t gates[2], at_gate;
} * rig;

static int setup(void **state)
{
    (void)state;
    rig = mem_zalloc(sizeof *rig);
    fixture_init(&rig->f, NULL);
    return uv_sem_init(&rig->gates[0], 0) || uv_sem_init(&rig->gates[1], 0) ||
           uv_sem_init(&rig->at_gate, 0);
}

static int teardown(void **state)
{
    (void)state;
    for (u32 i = 0; i < 2 * JOBS_MAX; i++) uv_sem_post(&rig->gates[i % 2]);
    fixture_done(&rig->f);
    uv_sem_destroy(&rig->gates[0]);
    uv_sem_destroy(&rig->gates[1]);
    uv_sem_destroy(&rig->at_gate);
    mem_free(rig);
    return 0;
}

static void run(struct env_job *job)
{
    struct test_job *t = CONTAINER_OF(job, struct test_job, job);

    cpu_set_t cores;
    t->cores = sched_getaffinity(0, sizeof cores, &cores) ? 0 : CPU_COUNT(&cores);
    t->policy = sched_getscheduler(0);
    t->start = ++rig->starts;
    if (!t->gate) return;
    uv_sem_post(&rig->at_gate);
    uv_sem_wait(t->gate);
}

static struct test_job *make_job(u64 stream, uv_sem_t *gate)
{
    struct test_job *t = &rig->jobs[rig->count++];

    t->job = (struct env_job){.run = run, .stream = stream};
    t->gate = gate;
    return t;
}

static struct test_job *submit(u64 stream, uv_sem_t *gate)
{
    struct test_job *t = make_job(stream, gate);

    env_job_submit(rig->f.env, &t->job);
    return t;
}

static struct test_job *submit_bulk(u64 stream, uv_sem_t *gate)
{
    struct test_job *t = make_job(stream, gate);

    CHECK_OK(env_job_submit_bulk(rig->f.env, &t->job));
    return t;
}

static void submit_read(uv_sem_t *gate)
{
    struct test_job *t = make_job(0, gate);

    t->job.is_read = true;
    env_job_submit(rig->f.env, &t->job);
}

static void wait_at_gates(u32 jobs)
{
    for (u32 i = 0; i < jobs; i++) uv_sem_wait(&rig->at_gate);
}

static void open_gate(uv_sem_t *gate, u32 jobs)
{
    for (u32 i = 0; i < jobs; i++) uv_sem_post(gate);
}

static bool enough_ended(struct fixture *f) { return f->seen[ENV_JOB_DONE] >= rig->ended_wanted; }

/* `jobs` counts from the beginning of the test. */
static void wait_for_ends(u32 jobs)
{
    rig->ended_wanted = jobs;
    fixture_run(&rig->f, enough_ended);
    CHECK_EQ(rig->f.seen[ENV_JOB_DONE], jobs);
}

static u32 thread_count(void)
{
    return CONTAINER_OF(rig->f.env, struct real_env, env)->jobs.thread_count;
}

static void occupy_bulk_slots(uv_sem_t *gate)
{
    for (u32 stream = 0; stream < JOB_CLASS_SLOTS; stream++) submit_bulk(stream, gate);
    wait_at_gates(JOB_CLASS_SLOTS);
}

TEST(pool, starts_a_thread_only_when_all_are_busy)
{
    CHECK_EQ(thread_count(), 0);
    for (u32 stream = 0; stream < 10; stream++) {
        submit_bulk(stream, NULL);
        wait_for_ends(stream + 1);
    }
    CHECK_EQ(thread_count(), 1);
    submit(0, &rig->gates[0]);
    submit(0, NULL);
    CHECK_EQ(thread_count(), 1);
    submit(1, NULL);
    CHECK_EQ(thread_count(), 2);
}

TEST(pool, only_readers_give_way_to_the_loop)
{
    int own = sched_getscheduler(0);

    submit_read(NULL);
    wait_for_ends(1);
    submit(0, NULL);
    wait_for_ends(2);
    CHECK_EQ(rig->jobs[0].policy, SCHED_BATCH);
    CHECK_EQ(rig->jobs[1].policy, own);
    CHECK_EQ(rig->jobs[0].cores, rig->jobs[1].cores > 1 ? rig->jobs[1].cores - 1 : 1);
    CHECK_EQ(sched_getscheduler(0), own);
}

TEST(pool, streams_run_in_parallel_up_to_the_limit_of_threads)
{
    enum { THREADS = 2 * JOB_CLASS_SLOTS + JOB_READ_SLOTS };

    for (u32 stream = 0; stream < 3 * JOB_CLASS_SLOTS; stream++) {
        submit(stream, &rig->gates[0]);
        submit_bulk(stream, &rig->gates[0]);
    }
    for (u32 i = 0; i < 2 * JOB_READ_SLOTS; i++) submit_read(&rig->gates[0]);
    wait_at_gates(THREADS);
    CHECK_EQ(rig->starts, THREADS);
    CHECK_EQ(thread_count(), THREADS);
    open_gate(&rig->gates[0], rig->count);
    wait_for_ends(rig->count);
}

TEST(pool, a_blocked_disk_holds_up_no_other_disk)
{
    for (u32 i = 0; i < 2 * JOB_CLASS_SLOTS; i++)
        submit_bulk(job_stream_on_disk(1, i), &rig->gates[0]);
    const struct test_job *of_data = submit_bulk(1, NULL);
    const struct test_job *of_other = submit_bulk(job_stream_on_disk(2, 0), NULL);

    wait_for_ends(2);
    CHECK(of_data->start && of_other->start);
    open_gate(&rig->gates[0], 2 * JOB_CLASS_SLOTS);
    wait_for_ends(rig->count);
}

TEST(pool, a_blocked_job_holds_up_only_its_own_stream)
{
    submit_bulk(1, &rig->gates[0]);
    const struct test_job *second = submit_bulk(1, NULL), *third = submit_bulk(1, NULL);
    const struct test_job *other = submit_bulk(2, NULL);

    wait_for_ends(1);
    CHECK(other->start != 0);
    CHECK_EQ(second->start, 0);
    open_gate(&rig->gates[0], 1);
    wait_for_ends(4);
    CHECK_EQ(second->start, 3);
    CHECK_EQ(third->start, 4);
}

static void check_end_is_in_order(struct fixture *f, const struct env_event *ev)
{
    const struct test_job **latest = (const struct test_job **)f->context + ev->job->stream;
    const struct test_job *t = CONTAINER_OF(ev->job, struct test_job, job);

    CHECK(!*latest || (*latest < t && (*latest)->start < t->start));
    *latest = t;
}

TEST(pool, more_streams_than_threads_each_keep_their_order)
{
    const struct test_job *latest[4 * JOB_CLASS_SLOTS] = {0};

    for (u32 i = 0; i < ARRAY_LEN(latest) * 50; i++) submit_bulk(i % ARRAY_LEN(latest), NULL);
    rig->f.context = latest;
    rig->f.on_event = check_end_is_in_order;
    wait_for_ends(rig->count);
}

TEST(pool, a_free_slot_goes_to_the_oldest_waiting_job)
{
    for (u32 stream = 1; stream < JOB_CLASS_SLOTS; stream++) submit_bulk(stream, &rig->gates[0]);
    submit_bulk(0, &rig->gates[1]);
    const struct test_job *older = submit_bulk(100, NULL), *same_stream = submit_bulk(0, NULL);

    open_gate(&rig->gates[1], 1);
    wait_for_ends(3);
    CHECK(older->start != 0);
    CHECK(older->start < same_stream->start);
}

TEST(pool, a_checkpoint_runs_while_bulk_jobs_block_and_fill_the_queue)
{
    occupy_bulk_slots(&rig->gates[0]);
    for (u32 i = 0; i < JOB_BULK_WAITING_MAX; i++) submit_bulk(100 + i, NULL);
    CHECK_EQ(env_job_submit_bulk(rig->f.env, &make_job(99, NULL)->job), ERR_FULL);

    const struct test_job *checkpoint = submit(0, NULL);
    wait_for_ends(1);
    CHECK_EQ(checkpoint->start, JOB_CLASS_SLOTS + 1);
}

TEST(pool, a_full_stream_refuses_only_its_own_jobs_until_one_has_ended)
{
    for (u32 i = 0; i <= JOB_BULK_STREAM_WAITING_MAX; i++) submit_bulk(1, &rig->gates[0]);
    struct test_job *refused = make_job(1, NULL);

    CHECK_EQ(env_job_submit_bulk(rig->f.env, &refused->job), ERR_FULL);
    submit_bulk(2, NULL);
    open_gate(&rig->gates[0], 1);
    wait_for_ends(2);
    CHECK_OK(env_job_submit_bulk(rig->f.env, &refused->job));
    open_gate(&rig->gates[0], JOB_BULK_STREAM_WAITING_MAX);
    wait_for_ends(rig->count);
    CHECK_EQ(refused->start, rig->count);
}

TEST(pool, ordinary_jobs_are_never_refused)
{
    submit(0, &rig->gates[0]);
    while (rig->count < JOBS_MAX) submit(0, NULL);
    open_gate(&rig->gates[0], 1);
    wait_for_ends(JOBS_MAX);
    for (u32 i = 0; i < JOBS_MAX; i++) CHECK_EQ(rig->jobs[i].start, i + 1);
}

#define WITH_POOL(name) cmocka_unit_test_setup_teardown(pool__##name, setup, teardown)

TEST_MAIN(WITH_POOL(starts_a_thread_only_when_all_are_busy),
          WITH_POOL(only_readers_give_way_to_the_loop),
          WITH_POOL(streams_run_in_parallel_up_to_the_limit_of_threads),
          WITH_POOL(a_blocked_disk_holds_up_no_other_disk),
          WITH_POOL(a_blocked_job_holds_up_only_its_own_stream),
          WITH_POOL(more_streams_than_threads_each_keep_their_order),
          WITH_POOL(a_free_slot_goes_to_the_oldest_waiting_job),
          WITH_POOL(a_checkpoint_runs_while_bulk_jobs_block_and_fill_the_queue),
          WITH_POOL(a_full_stream_refuses_only_its_own_jobs_until_one_has_ended),
          WITH_POOL(ordinary_jobs_are_never_refused))
