/* Which of the leader's reads believe its lease, and how many of them run when their answers are long. Raft is a real one, settled as
 * leader; the machine answers as long as the test says. */
#include "replica/part/queries.h"
#include "algorithms/raft/testing/raft_fixture.h"
#include "storage/store/derived.h"

static struct world {
    struct fixture f;
    struct part p;
    struct env env;
    struct kvs_image *image;
    struct kvs *kvs;
    u32 answers, runs, connection;
    u32 overloaded; /* reads that expired, and named the limit of long reads */
    bool is_long; /* each read rests once */
    bool is_endless, has_snapshots, is_aside, aside_ends;
    size_t answer_bytes;
    bool rests; /* the read has not come to its end */
    struct buf frame; /* the latest one sent to a peer */
} w;

static nanos mono(struct env *env) { return (void)env, w.f.now; }
static u64 wall(struct env *env) { return (void)env, 1000000; }
static u64 clock_of(const struct machine *m) { return (void)m, 1; }
static bool goes_on(const struct machine *m) { return (void)m, w.rests; }
static void forget(struct machine *m) { (void)m, w.rests = false; }

static err read_ok(struct machine *m, const struct entry *e, u64 now_us, u64 seed, struct buf *out, bool *need_tick)
{
    (void)m, (void)e, (void)now_us, (void)seed;
    *need_tick = false;
    w.runs++;
    if (w.is_long) w.rests = !w.rests;
    w.rests |= w.is_endless;
    memset(buf_reserve(out, w.answer_bytes), 'x', w.answer_bytes);
    buf_extend(out, w.answer_bytes);
    return OK;
}

static void take_answer(void *context, const struct part_answer *a)
{
    (void)context;
    w.answers += a->status == PART_DONE;
    w.overloaded += a->status == PART_EXPIRED && str_equal(a->reply, STR("partition.queries"));
}

static struct buf *begin_frame(void *context, node_id to, const struct frame *f)
{
    (void)context, (void)to, (void)f;
    buf_clear(&w.frame);
    return &w.frame;
}

static void end_frame(void *context) { (void)context; }

static u64 set_aside(struct machine *m)
{
    if (w.has_snapshots) forget(m);
    return w.is_aside = w.has_snapshots;
}

static err resume(struct machine *m, u64 aside, struct buf *out, bool *need_tick, bool *ended)
{
    (void)m, (void)aside, (void)out;
    CHECK(w.is_aside);
    *need_tick = false;
    *ended = w.aside_ends;
    return OK;
}

static void drop(struct machine *m, u64 aside) { (void)m, (void)aside, w.is_aside = false; }

static const struct machine_long_reads_ops long_reads_ops = {
    .goes_on = goes_on,
    .forget = forget,
    .set_aside = set_aside,
    .resume = resume,
    .drop = drop,
};

static const struct machine_ops machine_ops = {
    .clock_hlc = clock_of,
    .read = read_ok,
    .long_reads = &long_reads_ops,
};
static struct machine machine = {.ops = &machine_ops};
static const struct env_ops env_ops = {.mono = mono, .wall_us = wall};

static void world_open(void)
{
    struct part *p = &w.p;

    w = (struct world){.answer_bytes = 5};
    w.f = with_log("1/1");
    become_settled_leader(&w.f);
    w.env.ops = &env_ops;
    p->env = &w.env;
    w.image = kvs_image_new();
    w.kvs = kvs_memory_open(w.image);
    p->store = store_new(w.kvs, &(struct store_options){.part = 7, .memory_bytes_max = MIB});
    p->machine = &machine;
    p->raft = w.f.r;
    p->options = (struct part_options){.id = 7, .self = 1, .boot = 1, .replica = 1, .queue_bytes_max = MIB};
    p->host = (struct part_host){.answer = take_answer, .peer_begin = begin_frame, .peer_end = end_frame};
    fifo_init(&p->read.ready, sizeof(struct queued));
    fifo_init(&p->submit.queue, sizeof(struct queued));
    fifo_init(&p->read.waits, sizeof(struct queued));
    p->apply.applied = p->apply.target = raft_last(p->raft).index;
    p->now = w.f.now;
}

static void world_close(void)
{
    struct part *p = &w.p;

    reads_refuse_all(p, PART_NOT_LEADER);
    fifo_done(&p->read.ready);
    fifo_done(&p->read.waits);
    buf_done(&p->read.reply);
    buf_done(&p->told);
    buf_done(&w.frame);
    store_free(p->store);
    w.kvs->ops->close(w.kvs);
    kvs_image_free(w.image);
    fixture_done(&w.f);
}

static void ask(const char *level)
{
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = STR("x")};
    struct queued q = {.req = {.kind = PART_READ, .from = {1, 1, 1}, .connection = w.connection, .deadline = w.f.now + NANOS_SEC},
                       .target = w.p.apply.applied,
                       .ceiling = w.p.apply.applied};

    CHECK(level_parse(str_of(level), &q.req.level));
    q.req.entry = entry_make(&e);
    read_admit(&w.p, &q);
}

/* A round begins for the first read, and a quorum confirms it. */
static void confirm_round(void)
{
    struct raft_read_done done = {.context = 1, .index = 2};

    w.p.read.next_round = 1;
    ((struct queued *)fifo_first(&w.p.read.ready))->read_round = 1;
    read_on_confirmed(&w.p, &done);
}

TEST(read, a_leader_read_does_not_restart_the_walk_of_a_local_read)
{
    world_open();
    fifo_init(&w.p.follow.reads, sizeof(struct queued));
    (void)fifo_push(&w.p.follow.reads);
    w.rests = w.p.read.walking = w.p.read.walk_follows = true;
    ask("lease");
    CHECK_OK(read_turn(&w.p));
    CHECK(w.rests);
    CHECK_EQ(w.runs, 0);

    fifo_pop(&w.p.follow.reads);
    w.rests = w.p.read.walking = false;
    CHECK_OK(read_turn(&w.p));
    CHECK_EQ(w.answers, 1);
    fifo_done(&w.p.follow.reads);
    world_close();
}

TEST(read, a_query_begins_again_when_writes_wait_for_a_checkpoint)
{
    struct derived_owner indexes = {.has_query = true};

    world_open();
    store_set_derived(w.p.store, &indexes);
    fifo_init(&w.p.read.aside, sizeof(struct queued));
    w.is_long = w.has_snapshots = true;
    ask("lease");
    CHECK_OK(read_turn(&w.p));
    CHECK(w.is_aside);

    w.p.apply.target++;
    w.p.apply.stalled = true;
    CHECK_OK(read_turn(&w.p));
    CHECK(!w.is_aside);

    w.p.apply.stalled = false;
    w.p.split.waits = true;
    CHECK_OK(read_turn(&w.p));
    CHECK(!w.is_aside);

    w.p.split.waits = false;
    w.p.merge.right = 7;
    for (u32 i = 0; i < 2; i++) CHECK_OK(read_turn(&w.p));
    CHECK(!w.is_aside);

    w.p.checkpoint.running = &(struct store_checkpoint){0};
    w.aside_ends = true;
    for (u32 i = 0; i < 2; i++) CHECK_OK(read_turn(&w.p));
    CHECK_EQ(w.answers, 1);
    fifo_done(&w.p.read.aside);
    world_close();
}

TEST(read, a_frozen_partition_refuses_its_running_query)
{
    struct derived_owner indexes = {.has_query = true};

    world_open();
    store_set_derived(w.p.store, &indexes);
    fifo_init(&w.p.read.aside, sizeof(struct queued));
    w.is_long = w.has_snapshots = true;
    ask("lease");
    CHECK_OK(read_turn(&w.p));
    CHECK(w.is_aside);

    w.p.merge.frozen_at.index = w.p.apply.applied;
    for (u32 i = 0; i < 2; i++) CHECK_OK(read_turn(&w.p));
    CHECK(!w.is_aside);
    CHECK_EQ(w.p.read.aside.count + w.p.read.ready.count, 0);
    fifo_done(&w.p.read.aside);
    world_close();
}

TEST(read, entries_are_applied_between_two_long_queries)
{
    struct derived_owner indexes = {.has_query = true};

    world_open();
    store_set_derived(w.p.store, &indexes);
    fifo_init(&w.p.read.aside, sizeof(struct queued));
    w.is_long = true;
    for (u32 i = 0; i < 30; i++) ask("lease");
    w.p.apply.target++;
    for (u32 i = 0; i <= 30; i++) {
        do CHECK_OK(read_turn(&w.p));
        while (read_holds_apply(&w.p));
        CHECK_EQ(w.answers, i);
    }
    CHECK_EQ(w.runs, 3 * 30); /* each query began only twice */
    fifo_done(&w.p.read.aside);
    world_close();
}

enum { PIPELINE = 3 };

/* The endless reads of connection 5 find no snapshot, while a write of `writer` is committed. */
static void run_without_snapshot(u32 writer)
{
    world_open();
    fifo_init(&w.p.read.aside, sizeof(struct queued));
    fifo_init(&w.p.read.behind, sizeof(struct queued));
    fifo_init(&w.p.submit.pending, sizeof(struct pending));
    while (store_moment(w.p.store)) store_moment_end(w.p.store);
    w.is_endless = true;
    w.connection = 5;
    for (u32 i = 0; i < PIPELINE; i++) ask("lease");
    *(struct pending *)fifo_push(&w.p.submit.pending) = (struct pending){.waiter = {1, 1, 2}, .connection = writer};
    w.p.apply.target++;
    for (u32 i = 0; i < 10; i++) CHECK_OK(read_turn(&w.p));
    fifo_done(&w.p.submit.pending);
}

static void close_with_queues(void)
{
    submit_refuse_all(&w.p, PART_NOT_LEADER);
    CHECK_EQ(w.p.submit.queue_bytes + w.p.read.behind.count, 0);
    fifo_done(&w.p.read.behind);
    fifo_done(&w.p.read.aside);
    fifo_done(&w.p.submit.queue);
    world_close();
}

TEST(read, a_long_read_without_a_snapshot_lets_writes_pass_until_one_is_free)
{
    run_without_snapshot(6);
    CHECK(!read_holds_apply(&w.p));
    CHECK_EQ(w.p.submit.queue.count, 0);
    store_tidy(w.p.store, 1);
    CHECK_OK(read_turn(&w.p));
    CHECK_EQ(w.p.submit.queue.count, PIPELINE);
    close_with_queues();
}

TEST(read, the_end_of_a_waiting_read_releases_its_pipeline)
{
    run_without_snapshot(6);
    w.p.now += NANOS_SEC;
    CHECK_OK(read_turn(&w.p));
    CHECK_EQ(w.p.submit.queue.count, PIPELINE - 1);
    CHECK(queries_limit_of(fifo_first(&w.p.submit.queue)).len);
    close_with_queues();

    run_without_snapshot(6);
    CHECK_EQ(w.p.read.behind.count, PIPELINE - 1);
    close_with_queues();
}

TEST(read, a_long_read_lets_no_write_of_its_own_connection_pass)
{
    run_without_snapshot(5);
    CHECK(read_holds_apply(&w.p));
    close_with_queues();

    run_without_snapshot(6);
    struct rcbuf *entry = entry_make(&(struct entry){.op = ENTRY_COMMAND});
    part_submit(&w.p, &(struct part_request){.kind = PART_WRITE, .from = {1, 1, 3}, .connection = 5, .entry = entry});
    CHECK_EQ(((struct queued *)fifo_at(&w.p.submit.queue, PIPELINE))->req.kind, PART_WRITE);
    CHECK_EQ(w.p.read.aside.count, 0);
    close_with_queues();
}

TEST(read, reads_that_expire_behind_a_long_read_name_its_limit)
{
    world_open();
    w.is_endless = true;
    for (u32 i = 0; i < PIPELINE; i++) ask("lease");
    CHECK_OK(read_turn(&w.p));
    w.p.now += NANOS_SEC;
    CHECK_OK(read_turn(&w.p));
    CHECK_EQ(w.overloaded, PIPELINE - 1);
    world_close();
}

TEST(read, a_lease_read_asks_nobody)
{
    world_open();
    CHECK(raft_lease_holds(w.p.raft, w.f.now));
    ask("lease");
    CHECK_OK(read_turn(&w.p));
    CHECK_EQ(w.answers, 1);
    world_close();
}

TEST(read, a_quorum_read_is_confirmed_though_the_lease_holds)
{
    world_open();
    ask("quorum");
    ask("lease"); /* behind it */
    CHECK_OK(read_run_at(&w.p, w.p.apply.applied));
    CHECK_EQ(w.answers, 0);
    confirm_round();
    CHECK_OK(read_run_at(&w.p, w.p.apply.applied));
    CHECK_EQ(w.answers, 2);
    world_close();
}

TEST(read, long_answers_are_made_in_several_turns)
{
    world_open();
    w.answer_bytes = 3 * MIB;
    for (u32 i = 0; i < 4; i++) ask("lease");
    CHECK_OK(read_turn(&w.p));
    CHECK_EQ(w.answers, 2);
    CHECK(read_has_read_much(&w.p));
    w.p.read.bytes = 0; /* the next turn */
    CHECK_OK(read_turn(&w.p));
    CHECK_EQ(w.answers, 4);
    world_close();
}

static bool wants_none(void *context, u64 part, const struct part_waiter *to)
{
    (void)context, (void)part, (void)to;
    return false;
}

TEST(read, behind_a_long_answer_what_nobody_waits_for_does_not_run)
{
    world_open();
    w.p.host.wants = wants_none;
    for (u32 i = 0; i < 3; i++) {
        w.answer_bytes = i == 1 ? MIB : 5;
        ask("lease");
        CHECK_OK(read_turn(&w.p));
    }
    CHECK_EQ(w.runs, 2);
    CHECK_EQ(w.answers, 2);
    world_close();
}

/* Else it keeps the store's memory until somebody else reads. */
TEST(read, one_that_takes_too_long_is_forgotten)
{
    world_open();
    ask("lease");
    w.rests = true;
    w.p.read.walking = true;
    w.p.now = w.f.now += 2 * NANOS_SEC;
    CHECK_OK(read_turn(&w.p));
    CHECK(!w.p.read.ready.count && !w.rests);
    world_close();
}

/* Otherwise it would see writes that its own connection sent after it. */
TEST(read, nothing_is_applied_while_a_read_waits_for_its_round)
{
    world_open();
    ask("quorum");
    CHECK(read_holds_apply(&w.p));
    confirm_round();
    CHECK(read_holds_apply(&w.p));
    CHECK_OK(read_run_at(&w.p, w.p.apply.applied));
    CHECK_EQ(w.answers, 1);
    CHECK(!read_holds_apply(&w.p));
    world_close();
}

static void ask_read_index(void)
{
    follow_on_asked(&w.p, 3, &(struct frame){.type = FRAME_READ_INDEX, .req = 1});
}

static struct read_index_reply sent_read_index(void)
{
    struct read_index_reply reply;

    CHECK_OK(read_index_reply_decode(buf_str(&w.frame), &reply));
    return reply;
}

/* Another replica may lead by now, and may have committed more. */
TEST(read, a_leader_without_a_lease_gives_a_read_index_only_after_a_round)
{
    world_open();
    w.p.now = w.f.now += default_options().lease;
    CHECK(!raft_lease_holds(w.p.raft, w.f.now));
    ask_read_index();
    CHECK_OK(read_run_at(&w.p, w.p.apply.applied));
    CHECK_EQ(w.frame.len, 0);
    confirm_round();
    CHECK_OK(read_run_at(&w.p, w.p.apply.applied));
    CHECK(!sent_read_index().refused);
    CHECK_EQ(sent_read_index().index, 2);
    world_close();
}

TEST(read, a_follower_refuses_to_give_a_read_index)
{
    world_open();
    receive(&w.f, heartbeat(2, 3, "2/2", 2));
    CHECK(!raft_is_leader(w.p.raft));
    ask_read_index();
    CHECK(sent_read_index().refused);
    world_close();
}

TEST_MAIN(RUN(read, a_query_begins_again_when_writes_wait_for_a_checkpoint),
          RUN(read, a_frozen_partition_refuses_its_running_query),
          RUN(read, entries_are_applied_between_two_long_queries),
          RUN(read, a_long_read_without_a_snapshot_lets_writes_pass_until_one_is_free),
          RUN(read, the_end_of_a_waiting_read_releases_its_pipeline),
          RUN(read, a_long_read_lets_no_write_of_its_own_connection_pass),
          RUN(read, reads_that_expire_behind_a_long_read_name_its_limit),
          RUN(read, a_lease_read_asks_nobody),
          RUN(read, a_leader_read_does_not_restart_the_walk_of_a_local_read), RUN(read, a_quorum_read_is_confirmed_though_the_lease_holds),
          RUN(read, long_answers_are_made_in_several_turns), RUN(read, behind_a_long_answer_what_nobody_waits_for_does_not_run),
          RUN(read, one_that_takes_too_long_is_forgotten),
          RUN(read, nothing_is_applied_while_a_read_waits_for_its_round),
          RUN(read, a_leader_without_a_lease_gives_a_read_index_only_after_a_round),
          RUN(read, a_follower_refuses_to_give_a_read_index))
