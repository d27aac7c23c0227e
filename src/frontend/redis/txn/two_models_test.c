/* Transactions over a Redis keyspace and one of another model, through the real coordinator and the
 * real participants. "orders" is Redis, with `foo` and `bar` in different partitions. "alone" has
 * one partition, which runs the counter machine. */
#include "frontend/redis/door_state.h"
#include "frontend/redis/testing/door_orders.h"
#include "frontend/redis/txn/redis_txn.h"
#include "model/txn/testing/counter_machine.h"
#include "server/node/backup_restore.h"

#define COUNTERS 17u

struct world {
    struct cluster_fixture cf;
    struct fixture *f;
    struct far_end *client; /* of "orders" */
    struct machine *counters;
};

struct result {
    bool has_ended;
    enum txn_end end;
    u32 refused_by;
    struct buf replies;
};

static struct world world_open(void)
{
    struct world w = {.cf = cluster_open_serving()};

    w.f = w.cf.f;
    w.f->other_keyspace = COUNTERS;
    w.f->other_model = &counter_txn_model;
    for (u32 i = 0; i < w.f->part_count; i++) {
        struct fake_gateway *g = w.f->parts[i];
        if (g->partition.id != cluster_part(&w.cf, COUNTERS, 0)) continue;
        u32 keyspace = kv_options(kv_machine_kv(g->machine))->keyspace_first;
        g->machine->ops->free(g->machine);
        w.counters = g->machine = counter_machine_new(g->store, keyspace);
    }
    CHECK(w.counters != NULL);
    w.client = fixture_connect(w.f);
    fixture_send(w.f, w.client, "SELECT 16\r\n");
    CHECK_GOT(w.client, "+OK\r\n");
    return w;
}

/* ---- transactions ---- */

static void on_done(void *context, const struct txn_result *r)
{
    struct result *out = context;

    *out = (struct result){.has_ended = true, .end = r->end, .refused_by = r->refused_by};
    buf_append_str(&out->replies, r->replies);
}

static struct txn_spec spec_for(struct result *r)
{
    return (struct txn_spec){.context = r, .done = on_done};
}

#define ADD_REDIS(t, ...) add_redis(t, (const char *const[]){__VA_ARGS__, NULL})

static void add_redis(struct txn *t, const char *const *words)
{
    struct buf command = {0};
    str argv[8];
    u32 argc = 0;

    for (; words[argc]; argc++) argv[argc] = str_of(words[argc]);
    entry_encode_command(0, argv, argc, &command);
    txn_add_command(t, ORDERS, buf_str(&command));
    buf_done(&command);
}

static void add_counter(struct txn *t, const char *name, i64 amount)
{
    struct buf command = {0};

    counter_put_command(str_of(name), amount, &command);
    txn_add_command(t, COUNTERS, buf_str(&command));
    buf_done(&command);
}

/* Adds `amount` to the counter "stock", and 1 to a Redis key. */
static void begin_order(struct world *w, const char *key, i64 amount, struct result *r)
{
    struct txn_spec spec = spec_for(r);
    struct txn *t = txn_new(w->f->txns, &spec);

    add_counter(t, "stock", amount);
    ADD_REDIS(t, "incr", key);
    txn_begin(t);
    fixture_turn(w->f);
}

/* ---- partitions ---- */

/* Serves the requests under way, and those that follow from them, except those of this kind. */
static void serve_but(struct world *w, enum entry_op op)
{
    for (u32 i = 0; i < w->f->request_count; i++)
        if (w->f->requests[i] && fixture_entry(w->f, i).op != op) fixture_serve_one(w->f, i);
}

static void settle(struct world *w) { cluster_run(&w->cf, w->client, ""); }

static u32 count_open_partitions(const struct world *w)
{
    u32 count = 0;

    for (u32 i = 0; i < w->f->part_count; i++)
        count += machine_oldest_txn(w->f->parts[i]->machine) != 0;
    return count;
}

/* The node restarts without its coordinator's state, and leads every partition. */
static void lose_coordinator_and_recover(struct world *w)
{
    txns_free(w->f->txns);
    w->f->txns = NULL;
    w->f->self.identity.boot++;
    w->f->door->txns = node_txns((const struct node *)(void *)w->f);
    w->f->wall_us += 2000000; /* recovery leaves younger transactions to their coordinator */
    for (u32 i = 0; i < w->f->part_count; i++) txns_watch(w->f->txns, w->f->parts[i]->partition.id);
    for (u32 looks = 0; looks < 10 && count_open_partitions(w); looks++) settle(w);
}

/* ---- checks ---- */

static void check_state(struct world *w, i64 stock, const char *foo)
{
    CHECK_EQ(count_open_partitions(w), 0);
    CHECK_EQ(counter_get(w->counters, STR("stock")).value, stock);
    cluster_run(&w->cf, w->client, "GET foo\r\n");
    CHECK_GOT(w->client, foo);
}

/* Frees the result. */
static void check_result(struct result *r, enum txn_end end, str replies)
{
    CHECK(r->has_ended);
    CHECK_EQ(r->end, end);
    CHECK(str_equal(buf_str(&r->replies), replies));
    buf_done(&r->replies);
}

#define VALUE(byte) byte "\0\0\0\0\0\0\0" /* a counter's reply */

TEST(two_models, a_counter_and_a_redis_key_commit_together)
{
    struct world w = world_open();
    struct result r = {0};
    struct txn_spec spec = spec_for(&r);
    struct txn *t = txn_new(w.f->txns, &spec);

    add_counter(t, "stock", 7);
    ADD_REDIS(t, "set", "foo", "x");
    add_counter(t, "stock", -2);
    ADD_REDIS(t, "incr", "bar");
    txn_begin(t);
    settle(&w);
    check_result(&r, TXN_DONE, STR(VALUE("\7") "+OK\r\n" VALUE("\5") ":1\r\n"));
    check_state(&w, 5, "$1\r\nx\r\n");
    cluster_close(&w.cf);
}

TEST(two_models, a_refusal_of_the_counter_aborts_the_redis_write)
{
    struct world w = world_open();
    struct result r = {0};

    begin_order(&w, "foo", -1, &r);
    settle(&w);
    CHECK_EQ(r.refused_by, COUNTERS);
    check_result(&r, TXN_DENIED, str_from(&(u8){COUNTER_OUT_OF_RANGE}, 1));
    check_state(&w, 0, "$-1\r\n");
    cluster_close(&w.cf);
}

TEST(two_models, a_refusal_of_redis_aborts_the_counter_write)
{
    struct world w = world_open();
    struct result r = {0};
    struct txn_spec spec = spec_for(&r);

    spec.all_right = true;
    struct txn *t = txn_new(w.f->txns, &spec);
    add_counter(t, "stock", 7);
    ADD_REDIS(t, "incrby", "foo", "x");
    txn_begin(t);
    settle(&w);
    CHECK_EQ(r.refused_by, ORDERS);
    check_result(&r, TXN_DENIED, STR("-ERR value is not an integer or out of range\r\n"));
    check_state(&w, 0, "$-1\r\n");
    cluster_close(&w.cf);
}

TEST(two_models, a_transaction_that_meets_a_lock_commits_after_its_holder)
{
    struct world w = world_open();
    struct result first = {0}, second = {0};

    begin_order(&w, "foo", 5, &first);
    serve_but(&w, ENTRY_DECIDE);
    begin_order(&w, "bar", -3, &second); /* without the first one it would be refused */
    u32 to_counters = w.f->request_count - 2;
    struct entry prepare = fixture_entry(w.f, to_counters);
    CHECK(fixture_machine_of(w.f, to_counters) == w.counters);
    CHECK(!machine_waits(w.counters, &prepare, MACHINE_ADMITS, &(u64){0})); /* it is younger */
    u32 asked = w.f->request_count;
    for (u32 i = asked - 3; i < asked; i++) fixture_serve_one(w.f, i);
    CHECK(!second.has_ended);

    prepare = fixture_entry(w.f, asked); /* it holds no locks now, so it may wait */
    CHECK(fixture_machine_of(w.f, asked) == w.counters);
    CHECK(machine_waits(w.counters, &prepare, MACHINE_ADMITS, &(u64){0}));
    serve_but(&w, ENTRY_PREPARE);
    CHECK(!machine_waits(w.counters, &prepare, MACHINE_ADMITS, &(u64){0}));
    settle(&w);
    check_result(&first, TXN_DONE, STR(VALUE("\5") ":1\r\n"));
    check_result(&second, TXN_DONE, STR(VALUE("\2") ":1\r\n"));
    check_state(&w, 2, "$1\r\n1\r\n");
    cluster_close(&w.cf);
}

TEST(two_models, recovery_commits_what_a_lost_coordinator_had_decided)
{
    struct world w = world_open();
    struct result r = {0};

    begin_order(&w, "foo", 5, &r);
    serve_but(&w, ENTRY_RESOLVE);
    check_result(&r, TXN_DONE, STR(VALUE("\5") ":1\r\n"));
    CHECK_EQ(count_open_partitions(&w), 3); /* with the primary, in "default" */
    CHECK_EQ(counter_get(w.counters, STR("stock")).value, 0);
    lose_coordinator_and_recover(&w);
    check_state(&w, 5, "$1\r\n1\r\n");
    cluster_close(&w.cf);
}

TEST(two_models, recovery_aborts_what_a_lost_coordinator_had_only_prepared)
{
    struct world w = world_open();
    struct result r = {0};

    begin_order(&w, "foo", 5, &r);
    serve_but(&w, ENTRY_DECIDE);
    CHECK_EQ(count_open_partitions(&w), 3);
    lose_coordinator_and_recover(&w);
    CHECK(!r.has_ended);
    check_state(&w, 0, "$-1\r\n");
    cluster_close(&w.cf);
}

TEST(two_models, a_read_of_both_logs_nothing)
{
    struct world w = world_open();
    struct result written = {0}, read = {0};
    struct txn_spec spec = spec_for(&read);

    begin_order(&w, "foo", 5, &written);
    settle(&w);
    check_result(&written, TXN_DONE, STR(VALUE("\5") ":1\r\n"));
    u64 index = w.f->index;
    spec.only_reads = true;
    struct txn *t = txn_new(w.f->txns, &spec);
    ADD_REDIS(t, "get", "foo");
    add_counter(t, "stock", 0);
    txn_begin(t);
    settle(&w);
    check_result(&read, TXN_DONE, STR("$1\r\n1\r\n" VALUE("\5")));
    CHECK_EQ(w.f->index, index);
    cluster_close(&w.cf);
}

TEST(two_models, the_redis_strategy_runs_a_script_beside_a_counter)
{
    struct world w = world_open();
    struct result r = {0};
    struct txn_spec spec = spec_for(&r);
    struct txn *t = redis_txn_new(w.f->txns, w.f->door->workplaces, &spec, false);

    cluster_run(&w.cf, w.client, "SCRIPT LOAD \"return redis.call('incr', KEYS[1])\"\r\n");
    char sha[41];
    snprintf(sha, sizeof sha, "%.40s", (const char *)buf_bytes(&w.client->got) + 5);
    CHECK(got_begins(w.client, "$40\r\n"));
    add_counter(t, "stock", 5);
    ADD_REDIS(t, "evalsha", sha, "1", "foo");
    txn_begin(t);
    settle(&w);
    check_result(&r, TXN_DONE, STR(VALUE("\5") ":1\r\n"));
    check_state(&w, 5, "$1\r\n1\r\n");
    cluster_close(&w.cf);
}

TEST(two_models, a_command_over_two_partitions_does_not_run_beside_a_counter)
{
    struct world w = world_open();
    struct result r = {0};
    struct txn_spec spec = spec_for(&r);
    struct txn *t = redis_txn_new(w.f->txns, w.f->door->workplaces, &spec, false);

    cluster_run(&w.cf, w.client, "SET foo 1\r\n");
    CHECK_GOT(w.client, "+OK\r\n");
    add_counter(t, "stock", 5);
    ADD_REDIS(t, "rename", "foo", "bar");
    txn_begin(t);
    settle(&w);
    check_result(&r, TXN_SPREAD, STR(""));
    check_state(&w, 0, "$1\r\n1\r\n");
    cluster_close(&w.cf);
}

/* ---- backup and restore; cli/backup/restore_client_test.c covers files and retries ---- */

struct backup {
    const struct machine *machine;
    struct buf records;
};

static bool back_up_row(void *context, str key, str value)
{
    struct backup *b = context;
    bool told;

    CHECK_OK(b->machine->ops->backup->row(&(struct machine_backup){0}, 0, key, value, &(u64){0},
                                          &b->records, &told));
    return true;
}

/* The batch that restores the counters of a world. */
static struct buf back_up_counters(const struct world *w)
{
    const struct counter_machine *m = counter_machine_of(w->counters);
    struct backup b = {.machine = w->counters};
    struct buf batch = {0};
    u64 next;

    CHECK_OK(store_scan(m->store, m->keyspace, 0, UINT64_MAX, back_up_row, &b, &next));
    for (struct reader r = reader_of(buf_str(&b.records)); reader_left(&r) && !r.bad;) {
        CHECK_EQ(reader_u8(&r), COUNTER_RECORD);
        buf_append_u8(&batch, reader_u8(&r));
        CHECK_EQ(reader_u64(&r), 0); /* no TTL */
        u32 name_bytes = reader_u32(&r), value_bytes = reader_u32(&r);
        buf_append_u32(&batch, 1 + name_bytes + value_bytes);
        str name = reader_str(&r, name_bytes);
        counter_put_command(name, (i64)reader_u64(&r), &batch);
    }
    buf_done(&b.records);
    return batch;
}

static void on_restored(struct restore_batch *b) { CHECK_EQ(b->verdict, RESTORE_DONE); }

static void restore_counters(struct world *w, str batch, u32 count)
{
    const struct node *n = (const struct node *)(void *)w->f;
    struct restore_batch b = {.self = &w->f->self,
                              .map = node_map(n),
                              .parts = node_parts(n),
                              .keyspace = COUNTERS,
                              .model = &counter_restore_model,
                              .requests = batch,
                              .finished = on_restored};

    CHECK(!restore_batch_start(&b));
    settle(w);
    CHECK_EQ(b.acknowledged, count);
    restore_batch_done(&b);
}

TEST(two_models, a_counter_that_committed_with_a_redis_key_is_backed_up_and_restored)
{
    struct world w = world_open();
    struct result r = {0};

    begin_order(&w, "foo", 5, &r);
    settle(&w);
    check_result(&r, TXN_DONE, STR(VALUE("\5") ":1\r\n"));
    struct buf batch = back_up_counters(&w);
    cluster_close(&w.cf);

    w = world_open();
    check_state(&w, 0, "$-1\r\n");
    restore_counters(&w, buf_str(&batch), 1);
    restore_counters(&w, buf_str(&batch), 1); /* a client may send a batch again */
    check_state(&w, 5, "$-1\r\n");
    begin_order(&w, "foo", -3, &r);
    settle(&w);
    check_result(&r, TXN_DONE, STR(VALUE("\2") ":1\r\n"));
    buf_done(&batch);
    cluster_close(&w.cf);
}

TEST_MAIN(RUN(two_models, a_counter_and_a_redis_key_commit_together),
          RUN(two_models, a_counter_that_committed_with_a_redis_key_is_backed_up_and_restored),
          RUN(two_models, a_refusal_of_the_counter_aborts_the_redis_write),
          RUN(two_models, a_refusal_of_redis_aborts_the_counter_write),
          RUN(two_models, a_transaction_that_meets_a_lock_commits_after_its_holder),
          RUN(two_models, recovery_commits_what_a_lost_coordinator_had_decided),
          RUN(two_models, recovery_aborts_what_a_lost_coordinator_had_only_prepared),
          RUN(two_models, a_read_of_both_logs_nothing),
          RUN(two_models, the_redis_strategy_runs_a_script_beside_a_counter),
          RUN(two_models, a_command_over_two_partitions_does_not_run_beside_a_counter))
