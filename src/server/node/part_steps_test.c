/* The steps of a SET between its leader and a follower that can be counted by the instruction (tests/tooling/instructions): entries are
 * proposed and sent, become a unit of the log, reach the follower's log, and are applied by the Redis machine. The third replica is
 * not there. */
#include "model/kv/redis/machine.h"
#include "replica/machine/entry.h"
#include "replica/part/part.h"
#include "replica/part/status.h"
#include "server/self/config.h"
#include "storage/wal/testing/wal_test_rig.h"

enum { BATCH = 16, BATCHES = 100, VALUE = 256, PART = 2, REPLICAS = 3 };

#define COUNTED __attribute__((noinline)) /* a function of its own in the profile */

struct replica {
    node_id id;
    struct rig *rig;
    struct kvs_image *image;
    struct kvs *kvs;
    struct store *store;
    struct part *part;
    struct buf out; /* frames for the other one */
    size_t frame_at;
    u32 answered;
};

COUNTED void step_propose(struct replica *leader, struct part_request *requests);
COUNTED void step_log_unit(struct replica *r);
COUNTED void step_follow(struct replica *follower, struct replica *leader);
COUNTED void step_apply(struct replica *leader, struct replica *follower);

static void turn(struct replica *r)
{
    bool more = false;

    CHECK_OK(part_turn(r->part, &more));
}

static void take_frames(struct replica *r, struct replica *from)
{
    struct frame f;
    str body;
    size_t bytes;

    while (from->out.len) {
        CHECK_EQ(frame_parse(buf_str(&from->out), MIB, &f, &body, &bytes), FRAME_READY);
        CHECK_OK(part_on_frame(r->part, from->id, &f, body));
        buf_consume(&from->out, bytes);
    }
}

COUNTED void step_propose(struct replica *leader, struct part_request *requests)
{
    for (u32 i = 0; i < BATCH; i++) part_submit(leader->part, &requests[i]);
    turn(leader);
}

COUNTED void step_log_unit(struct replica *r) { wal_flush(r->rig->w, r->rig->f->clock); }

/* Without frames: what was written is acknowledged. */
COUNTED void step_follow(struct replica *follower, struct replica *leader)
{
    take_frames(follower, leader);
    turn(follower);
    wal_flush(follower->rig->w, follower->rig->f->clock);
}

COUNTED void step_apply(struct replica *leader, struct replica *follower)
{
    take_frames(leader, follower);
    turn(leader);
}

/* ---- two replicas and nothing else ---- */

static void note_answer(void *context, const struct part_answer *a)
{
    struct replica *r = context;

    CHECK_EQ(a->status, PART_DONE);
    CHECK_STR(a->reply, "+OK\r\n");
    r->answered++;
}

static u64 cluster_time(void *context, u64 past_us, bool *exact)
{
    struct replica *r = context;

    *exact = true;
    return u64_max(past_us, 1800000000000000 + r->rig->f->clock / 1000);
}

static void ignore_log(void *context, enum log_level level, const char *line)
{
    (void)context, (void)level, (void)line;
}

static struct buf *begin_frame(void *context, node_id to, const struct frame *f)
{
    struct replica *r = context;

    if (to == REPLICAS) return NULL;
    r->frame_at = frame_begin(&r->out, f);
    return &r->out;
}

static void end_frame(void *context)
{
    struct replica *r = context;

    frame_end(&r->out, r->frame_at);
}

static void on_damage(void *context, const struct wal_damage *d)
{
    (void)context, (void)d;
    CHECK(false);
}

static void start(struct replica *r, node_id id)
{
    struct raft_config founders = {0};
    struct store_options so = {
        .part = PART, .keyspace_first = 1, .keyspace_count = 1000, .memory_bytes_max = 256 * MIB};
    struct node_config usual;
    node_config_defaults(&usual);
    struct kv_options ko = {.keyspace_first = 1,
                            .keyspace_count = 1000,
                            .value_bytes_max = usual.value_bytes_max,
                            .step_budget = usual.entry_steps,
                            .turn_steps = usual.turn_steps};
    struct part_options po = {
        .id = PART,
        .self = id,
        .boot = 1,
        .fresh = true,
        .replica = id,
        .members = &founders,
        .raft = {.self = id,
                 .seed = id,
                 .election_timeout_min = id * id * id * 300 * NANOS_MS, /* the first one leads */
                 .election_timeout_max = id * id * id * 600 * NANOS_MS,
                 .heartbeat_every = 60 * NANOS_MS,
                 .lease = 300 * NANOS_MS,
                 .inflight_messages_max = 16,
                 .inflight_bytes_max = MIB,
                 .append_bytes_max = MIB,
                 .tail_bytes_max = 16 * MIB,
                 .uncommitted_bytes_max = 8 * MIB},
        .log_bytes_keep = 64 * MIB,
        .snapshot_chunk_bytes = 4096,
        .checkpoint_dirty_bytes = 64 * MIB,
        .checkpoint_every = 3600 * NANOS_SEC,
        .dirty_bytes_max = 64 * MIB,
        .wal_bytes_max = 256 * MIB,
        .queue_bytes_max = 16 * MIB};
    struct part_host ph = {.context = r,
                           .answer = note_answer,
                           .log = ignore_log,
                           .peer_begin = begin_frame,
                           .peer_end = end_frame,
                           .time_us = cluster_time};

    *r = (struct replica){.id = id, .rig = rig_new(id), .image = kvs_image_new()};
    r->rig->config.segment_bytes = MIB;
    r->rig->config.unit_bytes_max = 64 * KIB;
    r->rig->config.frame_bytes_max = 32 * KIB;
    r->rig->config.backlog_bytes_max = 4 * MIB;
    r->rig->config.boot_epoch = 1;
    r->kvs = kvs_memory_open(r->image);
    r->store = store_new(r->kvs, &so);
    for (node_id i = 1; i <= REPLICAS; i++) raft_config_found(&founders, i);
    CHECK_OK(part_new(&r->rig->f->env, r->store, kv_machine_new(kv_new(r->store, &ko)), &po, &ph,
                      &r->part));
    CHECK_OK(
        wal_open(&r->rig->f->env, &r->rig->config, part_on_replay, on_damage, r->part, &r->rig->w));
    CHECK_OK(part_boot(r->part, r->rig->w));
    part_on_founding(r->part);
}

static void end(struct replica *r)
{
    part_free(r->part);
    store_free(r->store);
    r->kvs->ops->close(r->kvs);
    kvs_image_free(r->image);
    rig_free(r->rig);
    buf_done(&r->out);
}

/* Until the first one leads. */
static void elect(struct replica *leader, struct replica *follower)
{
    while (!raft_lease_holds(part_raft(leader->part), leader->rig->f->clock) ||
           part_applied(leader->part) == 0) {
        leader->rig->f->clock += NANOS_MS;
        follower->rig->f->clock = leader->rig->f->clock;
        take_frames(leader, follower);
        turn(leader);
        take_frames(follower, leader);
        turn(follower);
        CHECK_OK(rig_settle(leader->rig));
        CHECK_OK(rig_settle(follower->rig));
    }
}

static struct part_request request_of(u32 number, u64 now)
{
    char key[24], value[VALUE + 1];
    struct buf body = {0};

    snprintf(key, sizeof key, "key:%012u", number * 7919);
    snprintf(value, sizeof value, "%0*u", VALUE, number);
    str words[] = {STR("SET"), str_of(key), str_of(value)};
    entry_encode_command(0, words, ARRAY_LEN(words), &body);
    struct entry e = {.apply_ver = ENTRY_APPLY_VER,
                      .op = ENTRY_COMMAND,
                      .seq = number,
                      .acked = number,
                      .body = buf_str(&body)};
    put_u32(e.session.bytes, 1);
    struct part_request r = {.kind = PART_WRITE,
                             .from = {1, 1, number},
                             .entry = entry_make(&e),
                             .deadline = now + NANOS_SEC};
    buf_done(&body);
    return r;
}

TEST(steps, a_batch_of_sets_is_logged_twice_and_applied)
{
    struct replica leader, follower;
    struct part_request requests[BATCH];

    start(&leader, 1);
    start(&follower, 2);
    elect(&leader, &follower);
    for (u32 first = 1; first < BATCH * BATCHES; first += BATCH) {
        for (u32 i = 0; i < BATCH; i++) requests[i] = request_of(first + i, leader.rig->f->clock);
        step_propose(&leader, requests);
        step_log_unit(&leader);
        step_follow(&follower, &leader);
        CHECK_OK(rig_settle(leader.rig));
        CHECK_OK(rig_settle(follower.rig));
        step_follow(&follower, &leader);
        CHECK_EQ(leader.answered, first - 1);
        step_apply(&leader, &follower);
        CHECK_EQ(leader.answered, first - 1 + BATCH);
    }
    CHECK(part_applied(follower.part) >=
          BATCH * (BATCHES - 2)); /* it hears of a commit with the next batch */
    end(&leader);
    end(&follower);
}

/* The leader's process was paused, so its latest iteration is older than the request. */
TEST(steps, a_direct_read_needs_its_key_and_the_lease_at_its_own_time)
{
    const str get[] = {STR("GET"), STR("k")};
    struct replica leader, follower;
    struct buf body = {0}, reply = {0};

    start(&leader, 1);
    start(&follower, 2);
    elect(&leader, &follower);
    entry_encode_command(0, get, ARRAY_LEN(get), &body);
    struct entry e = {.op = ENTRY_COMMAND, .body = buf_str(&body)};
    nanos now = leader.rig->f->clock;
    CHECK(!part_read_direct(follower.part, &e, now, &reply));
    CHECK(part_read_direct(leader.part, &e, now, &reply));
    CHECK(!part_read_direct(leader.part, &e, now + 3600 * NANOS_SEC, &reply));
    struct machine *m = part_machine(leader.part);
    m->ops->sharding->set_slots(m, 0,
                                store_slot(get[1]) - 1); /* as after a split that the map lacks */
    CHECK(!part_read_direct(leader.part, &e, now, &reply));
    CHECK_STR(buf_str(&reply), "$-1\r\n");
    buf_done(&body);
    buf_done(&reply);
    end(&leader);
    end(&follower);
}

TEST_MAIN(RUN(steps, a_batch_of_sets_is_logged_twice_and_applied),
          RUN(steps, a_direct_read_needs_its_key_and_the_lease_at_its_own_time))
