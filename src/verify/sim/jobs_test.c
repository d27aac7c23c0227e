/* The simulator keeps the contract of jobs (runtime/env/env.h). */
#include "verify/sim/disk_internal.h"
#include "verify/sim/testing/fixture.h"

enum { JOBS = 20 };

struct numbered_job {
    struct env_job job;
    u32 *runs; /* counts the jobs of its stream that ran */
    u32 ran_as;
};

static void run(struct env_job *job)
{
    for (; job; job = job->with) {
        struct numbered_job *j = CONTAINER_OF(job, struct numbered_job, job);
        j->ran_as = ++*j->runs;
    }
}

/* Jobs wait and last for random times. */
static struct host *init_slow_host(struct fixture *f)
{
    fixture_init(f, 1);
    f->hosts[1]->disk->character.job_mean = 10 * NANOS_MS;
    return f->hosts[1];
}

static void check_order(bool is_bulk, bool gathers)
{
    struct fixture f;
    struct host *h = init_slow_host(&f);
    struct numbered_job jobs[JOBS];
    struct env_event ev;
    u32 runs = 0;

    for (u32 i = 0; i < JOBS; i++) {
        jobs[i] = (struct numbered_job){{.run = run, .stream = 1, .gathers = gathers}, &runs, 0};
        if (is_bulk)
            CHECK_OK(env_job_submit_bulk(&h->env, &jobs[i].job));
        else
            env_job_submit(&h->env, &jobs[i].job);
    }
    fixture_run(&f, 60 * NANOS_SEC);
    for (u32 i = 0; i < JOBS; i++) {
        CHECK_EQ(jobs[i].ran_as, i + 1);
        CHECK(fixture_take(h, ENV_JOB_DONE, &ev));
        CHECK(ev.job == &jobs[i].job);
    }
    CHECK_EQ(jobs[0].job.with != NULL, gathers);
    fixture_done(&f);
}

TEST(jobs, of_one_stream_run_and_end_in_order)
{
    check_order(false, false);
    check_order(true, false);
    check_order(true, true);
}

TEST(jobs, a_full_bulk_stream_refuses_and_a_crash_empties_it)
{
    struct fixture f;
    struct host *h = init_slow_host(&f);
    struct numbered_job jobs[1 + JOB_BULK_STREAM_WAITING_MAX + 1];
    struct env_job *last = &jobs[ARRAY_LEN(jobs) - 1].job;
    u32 runs = 0;

    for (u32 i = 0; i < ARRAY_LEN(jobs); i++) {
        jobs[i] = (struct numbered_job){{.run = run}, &runs, 0};
        CHECK_EQ(env_job_submit_bulk(&h->env, &jobs[i].job), &jobs[i].job == last ? ERR_FULL : OK);
    }
    host_crash(h, false, "the test wants it");
    h->up = true;
    CHECK_OK(env_job_submit_bulk(&h->env, last));
    fixture_run(&f, 60 * NANOS_SEC);
    CHECK_EQ(runs, 1);
    fixture_done(&f);
}

/* One request may read that many rows in turn, and has to meet the bound of liveness. */
TEST(jobs, a_healed_disk_reads_200_rows_in_a_second)
{
    struct fixture f;
    struct host *h = init_slow_host(&f);
    struct env_event ev;
    u32 runs = 0;

    fixture_run(&f, NANOS_MS);
    f.w->healed_at = f.w->now;
    while (runs < 200) {
        struct numbered_job read = {{.run = run, .is_read = true}, &runs, 0};
        env_job_submit(&h->env, &read.job);
        while (!fixture_take(h, ENV_JOB_DONE, &ev)) fixture_run(&f, NANOS_MS / 10);
    }
    CHECK(f.w->now < NANOS_SEC);
    fixture_done(&f);
}

TEST_MAIN(RUN(jobs, of_one_stream_run_and_end_in_order),
          RUN(jobs, a_healed_disk_reads_200_rows_in_a_second),
          RUN(jobs, a_full_bulk_stream_refuses_and_a_crash_empties_it))
