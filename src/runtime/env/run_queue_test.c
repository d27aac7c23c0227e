/* Owners whose work never ends share a loop and its workers, under a clock that the work moves. */
#include "runtime/env/run_queue.h"

#include "base/testing/test.h"
#include "runtime/env/job_queue.h"

enum { A = 16, B, TASKS_MAX = 64 };

struct task {
    struct fair_item item;
    struct owner *owner;
    enum run_stage stage;
    nanos cost;
    bool is_endless, has_run;
};

struct loop {
    struct env env;
    nanos now, longest;
    struct task tasks[TASKS_MAX];
    u32 count;
};

static nanos read_clock(struct env *env) { return CONTAINER_OF(env, struct loop, env)->now; }

static const struct env_ops ops = {.mono = read_clock};

static struct owner *add(struct loop *l, u32 owner, u32 count, enum run_stage stage, nanos cost)
{
    while (count--) {
        struct task *t = &l->tasks[l->count++];
        *t = (struct task){
            .owner = owner_hold(&l->env, owner), .stage = stage, .cost = cost, .is_endless = true};
        run_queue_push(t->owner, stage, &t->item);
        owner_note_active(t->owner, l->now);
    }
    return owner_find(&l->env, owner);
}

static void run_stage(struct loop *l, enum run_stage stage)
{
    struct run_round round = {.env = &l->env, .stage = stage};

    for (struct fair_item *item; (item = run_queue_next(&round));) {
        struct task *t = CONTAINER_OF(item, struct task, item);
        l->now += t->cost;
        t->has_run = true;
        owner_note_active(t->owner, l->now);
        if (t->is_endless) run_queue_defer(&round, t->owner);
    }
    for (struct task *t = l->tasks; t < l->tasks + l->count; t++)
        if (t->is_endless) run_queue_push(t->owner, t->stage, &t->item);
}

static void iterate(struct loop *l, u32 iterations)
{
    while (iterations--) {
        nanos began = l->now;
        run_queue_begin_iteration(&l->env, l->now);
        for (u32 stage = 0; stage < RUN_STAGES; stage++) run_stage(l, stage);
        l->longest = u64_max(l->longest, l->now - began);
    }
}

static void end(struct loop *l)
{
    for (u32 i = 0; i < l->count; i++) {
        fair_item_remove(&l->tasks[i].item);
        owner_release(l->tasks[i].owner);
    }
    CHECK(!l->env.owners);
}

static bool is_three_to_one(u64 a, u64 b) { return 10 * a >= 28 * b && 10 * a <= 32 * b; }

TEST(run_queue, weights_hold_for_any_number_cost_and_stage_of_work)
{
    for (u32 i = 0; i < 32; i++) {
        struct loop l = {.env.ops = &ops};
        struct owner *a = add(&l, A, i & 1 ? 32 : 1, i & 2 ? RUN_CONNECTIONS : RUN_REPLICAS,
                              i & 4 ? RUN_QUOTA : RUN_QUOTA / 25);
        struct owner *b = add(&l, B, i & 8 ? 32 : 1, RUN_REPLICAS,
                              i & 16 ? RUN_QUOTA : RUN_QUOTA / 25);
        a->weight = 300;
        iterate(&l, 4000);
        CHECK(is_three_to_one(a->cpu_ns, b->cpu_ns));
        CHECK(b->queued_ns > a->queued_ns);
        CHECK(l.longest <= 2 * RUN_QUOTA);
        end(&l);
    }
}

TEST(run_queue, slices_in_all_stages_do_not_add_up_in_an_iteration)
{
    struct loop l = {.env.ops = &ops};

    for (u32 stage = 0; stage < RUN_STAGES; stage++) add(&l, A + stage, 4, stage, RUN_QUOTA);
    iterate(&l, 1000);
    CHECK(l.longest <= 2 * RUN_QUOTA);
    for (u32 i = 0; i < l.count; i++) CHECK(l.tasks[i].owner->cpu_ns > l.now / (RUN_STAGES + 1));
    end(&l);
}

TEST(run_queue, idleness_earns_one_quota)
{
    struct loop l = {.env.ops = &ops};
    struct owner *a = add(&l, A, 1, RUN_REPLICAS, RUN_QUOTA);

    iterate(&l, 1000);
    struct owner *b = add(&l, B, 1, RUN_REPLICAS, RUN_QUOTA);
    a->cpu_ns = 0;
    iterate(&l, 10);
    CHECK(b->cpu_ns <= a->cpu_ns + 2 * RUN_QUOTA);
    end(&l);
}

TEST(run_queue, a_lone_owner_keeps_its_items_when_another_comes_or_its_holders_go)
{
    struct loop l = {.env.ops = &ops};
    struct owner *system = owner_hold(&l.env, OWNER_SYSTEM);
    struct owner *a = add(&l, A, 1, RUN_REPLICAS, RUN_QUOTA);
    struct fair_item other = {0};

    l.tasks[0].is_endless = false;
    for (u32 i = 0; i < 2; i++) {
        iterate(&l, 1);
        CHECK(l.env.owners->run.solo == a);
        run_queue_push(a, RUN_REPLICAS, &l.tasks[0].item);
        if (!i) run_queue_push(system, RUN_JOBS, &other);
        fair_item_remove(&other);
    }
    CHECK_EQ(a->cpu_ns, 2 * RUN_QUOTA);
    owner_release(a);
    CHECK(owner_find(&l.env, A) && run_queue_has(&l.env, RUN_REPLICAS));
    fair_item_remove(&l.tasks[0].item);
    owner_release(system);
    CHECK(!l.env.owners);
}

TEST(run_queue, a_high_owner_goes_first_only_within_its_share)
{
    struct loop l = {.env.ops = &ops};
    struct owner *high = add(&l, A, 1, RUN_REPLICAS, RUN_QUOTA), *normal = NULL;
    struct task *t = &l.tasks[0];

    high->is_high = true;
    t->is_endless = false;
    for (u32 i = 0; i < 8; i++) normal = add(&l, B + i, 1, RUN_REPLICAS, RUN_QUOTA);
    iterate(&l, 200);
    for (u32 burst = 0; burst < 5; burst++) {
        t->has_run = false;
        run_queue_push(high, t->stage, &t->item);
        iterate(&l, 1);
        CHECK(t->has_run);
    }
    t->is_endless = true;
    iterate(&l, 2000);
    CHECK(high->cpu_ns <= normal->cpu_ns);
    end(&l);
}

TEST(run_queue, background_work_gets_a_twentieth_beside_heavy_owners)
{
    struct loop l = {.env.ops = &ops};
    struct owner *background = add(&l, OWNER_BACKGROUND, 1, RUN_TRANSFERS, RUN_QUOTA);

    for (u32 i = 0; i < 8; i++) add(&l, A + i, 1, RUN_REPLICAS, RUN_QUOTA)->weight = 1000;
    iterate(&l, 4000);
    CHECK(background->cpu_ns > l.now / 21 && background->cpu_ns < l.now / 10);
    end(&l);
}

TEST(run_queue, worker_slots_go_by_weight_and_a_stream_keeps_its_order)
{
    struct env_job jobs[64] = {0};
    struct job_class c;
    u32 of_a = 0;

    job_class_init(&c, JOB_READ_SLOTS);
    for (u32 i = 0; i < ARRAY_LEN(jobs); i++) {
        jobs[i] = (struct env_job){
            .is_read = true, .charged_to = i < 32 ? B : A, .weight = i < 32 ? 100 : 300};
        list_push(&c.waiting, &jobs[i].link);
    }
    for (struct env_job *job; (job = job_class_next(&c));) of_a += job->charged_to == A;
    CHECK_EQ(of_a, 12);

    job_class_init(&c, JOB_CLASS_SLOTS);
    for (u32 i = 0; i < 3; i++) {
        jobs[i] = (struct env_job){.stream = i > 0, .charged_to = i < 2 ? B : A};
        list_push(&c.waiting, &jobs[i].link);
    }
    CHECK(job_class_next(&c) == &jobs[0]);
    CHECK(job_class_next(&c) == &jobs[1]);
    CHECK(!job_class_next(&c));
}

TEST_MAIN(RUN(run_queue, weights_hold_for_any_number_cost_and_stage_of_work),
          RUN(run_queue, slices_in_all_stages_do_not_add_up_in_an_iteration),
          RUN(run_queue, idleness_earns_one_quota),
          RUN(run_queue, a_lone_owner_keeps_its_items_when_another_comes_or_its_holders_go),
          RUN(run_queue, a_high_owner_goes_first_only_within_its_share),
          RUN(run_queue, background_work_gets_a_twentieth_beside_heavy_owners),
          RUN(run_queue, worker_slots_go_by_weight_and_a_stream_keeps_its_order))
