#include "runtime/env/injector.h"

#include "runtime/env/testing/real_fixture.h"

enum { PEER = 1, CLIENT = 2 };

#define SHORT (30 * NANOS_MS)
#define LONG  (1000 * NANOS_SEC) /* beyond the fixture's watchdog */

/* One connection with both ends in the env. */
struct pair {
    struct fixture fx;
    struct injector *injector;
    struct listener listener;
    struct stream near, far;
};

static void on_event(struct fixture *fx, const struct env_event *ev)
{
    struct pair *p = fx->context;

    if (ev->kind == ENV_ACCEPTED) fx->env->ops->accept(fx->env, ev->pending, &p->far);
}

static bool is_connected(struct fixture *fx)
{
    return fx->seen[ENV_ACCEPTED] && fx->seen[ENV_CONNECTED];
}
static bool has_received(struct fixture *fx) { return fx->seen[ENV_RECEIVED] > 0; }
static bool has_written(struct fixture *fx) { return fx->seen[ENV_DISK_DONE] > 0; }
static bool has_closed(struct fixture *fx) { return fx->seen[ENV_CLOSED] > 0; }
static bool is_first_turn(struct fixture *fx) { return fx->turns > 0; }
static bool has_effect(struct fixture *fx)
{
    return injector_effects(((struct pair *)fx->context)->injector) > 0;
}

static void pair_open(struct pair *p, u32 near_kind, u32 far_kind)
{
    *p = (struct pair){.near.kind = near_kind, .far.kind = far_kind};
    fixture_init(&p->fx, NULL);
    p->fx.context = p;
    p->fx.on_event = on_event;
    p->injector = injector_new(p->fx.env, BIT(PEER));
    CHECK_OK(p->fx.env->ops->listen(p->fx.env, "127.0.0.1", 0, &p->listener));
    p->fx.env->ops->dial(p->fx.env, "127.0.0.1", p->listener.port, &p->near);
    fixture_run(&p->fx, is_connected);
}

static void pair_done(struct pair *p)
{
    injector_free(p->injector);
    fixture_done(&p->fx);
    buf_done(&p->near.in);
    buf_done(&p->near.out);
    buf_done(&p->far.in);
    buf_done(&p->far.out);
}

static nanos inject(struct pair *p, enum chaos_kind kind, i64 amount_ms, nanos duration)
{
    struct chaos_fault fault = {kind, amount_ms, env_mono(p->fx.env) + duration};

    injector_begin(p->injector, &fault);
    CHECK_EQ(injector_after_turn(p->injector), kind == CHAOS_CRASH ? fault.until : 0);
    return fault.until;
}

/* As a node does, each turn ends with env_wake_at. */
static bool turn(void *context)
{
    struct fixture *fx = context;

    fixture_turn(fx);
    env_wake_at(fx->env, NANOS_NEVER);
    return false;
}

static void run_until(struct pair *p, bool (*enough)(struct fixture *fx))
{
    p->fx.enough = enough;
    env_wake_at(p->fx.env, 0);
    env_real_run(p->fx.env, turn, &p->fx);
}

static void send_text(struct pair *p, const char *text)
{
    buf_append_text(&p->near.out, text);
    env_flush(p->fx.env, &p->near);
}

TEST(injector, a_partition_stalls_each_direction_until_its_deadline)
{
    for (u32 is_inbound = 0; is_inbound < 2; is_inbound++) {
        struct pair p;
        pair_open(&p, is_inbound ? CLIENT : PEER, is_inbound ? PEER : CLIENT);
        nanos until = inject(&p, CHAOS_PARTITION, 0, SHORT);
        send_text(&p, "one");
        run_until(&p, has_received);
        CHECK(env_mono(p.fx.env) >= until);
        CHECK_STR(buf_str(&p.far.in), "one");
        pair_done(&p);
    }
}

TEST(injector, a_partition_leaves_clients_alone)
{
    struct pair p;

    pair_open(&p, CLIENT, CLIENT);
    inject(&p, CHAOS_PARTITION, 0, LONG);
    send_text(&p, "one");
    run_until(&p, has_received);
    CHECK_EQ(injector_effects(p.injector), 0);
    pair_done(&p);
}

TEST(injector, delayed_bytes_arrive_while_the_fault_lasts)
{
    struct pair p;

    pair_open(&p, PEER, PEER);
    nanos began = inject(&p, CHAOS_DELAY, SHORT / NANOS_MS, LONG) - LONG;
    send_text(&p, "one");
    send_text(&p, "two");
    run_until(&p, has_received);
    CHECK(env_mono(p.fx.env) >= began + 2 * SHORT);
    CHECK_STR(buf_str(&p.far.in), "onetwo");
    pair_done(&p);
}

TEST(injector, a_closed_stream_gets_no_postponed_event)
{
    struct pair p;

    pair_open(&p, CLIENT, PEER);
    inject(&p, CHAOS_PARTITION, 0, LONG);
    send_text(&p, "one");
    run_until(&p, has_effect);
    env_close(p.fx.env, &p.far, false);
    injector_end(p.injector);
    run_until(&p, has_closed);
    CHECK_EQ(p.fx.seen[ENV_RECEIVED], 0);
    pair_done(&p);
}

TEST(injector, a_slow_write_completes_late)
{
    struct pair p;
    u8 *block = mem_alloc_aligned(4096, 4096);
    struct disk_op op = {.data = memset(block, 7, 4096), .bytes = 4096};

    pair_open(&p, CLIENT, CLIENT);
    CHECK_OK(p.fx.env->ops->file_open(p.fx.env, "log", FILE_CREATE | FILE_DIRECT, &op.file));
    nanos began = inject(&p, CHAOS_SLOW_DISK, SHORT / NANOS_MS, LONG) - LONG;
    env_disk_submit(p.fx.env, &op);
    run_until(&p, has_written);
    CHECK(env_mono(p.fx.env) >= began + SHORT);
    CHECK_OK(op.result);
    p.fx.env->ops->file_close(p.fx.env, op.file);
    mem_free(block);
    pair_done(&p);
}

TEST(injector, the_clock_is_right_again_after_the_deadline)
{
    struct pair p;

    pair_open(&p, CLIENT, CLIENT);
    u64 before = env_real_wall_us();
    inject(&p, CHAOS_CLOCK, CHAOS_SKEW_MS_MAX, 0);
    CHECK(env_wall_us(p.fx.env) >= before + (u64)CHAOS_SKEW_MS_MAX * 1000);
    run_until(&p, is_first_turn);
    u64 seen = env_wall_us(p.fx.env);
    CHECK(seen <= env_real_wall_us());
    pair_done(&p);
}

TEST(injector, a_pause_blocks_and_a_crash_is_left_to_the_caller)
{
    struct pair p;

    pair_open(&p, CLIENT, CLIENT);
    nanos until = inject(&p, CHAOS_PAUSE, 0, SHORT);
    CHECK(env_mono(p.fx.env) >= until);
    inject(&p, CHAOS_CRASH, 0, LONG);
    CHECK_EQ(injector_after_turn(p.injector), 0);
    pair_done(&p);
}

TEST_MAIN(RUN(injector, a_partition_stalls_each_direction_until_its_deadline),
          RUN(injector, a_partition_leaves_clients_alone),
          RUN(injector, delayed_bytes_arrive_while_the_fault_lasts),
          RUN(injector, a_closed_stream_gets_no_postponed_event),
          RUN(injector, a_slow_write_completes_late),
          RUN(injector, the_clock_is_right_again_after_the_deadline),
          RUN(injector, a_pause_blocks_and_a_crash_is_left_to_the_caller))
