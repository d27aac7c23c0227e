/* Two keyspaces share simulated nodes. A frontend of the test's keeps a number of requests under way
 * at each partition that node 1 leads. The test charges simulated time for each reply. */
#include "base/mem.h"
#include "base/testing/test.h"
#include "replica/machine/entry.h"
#include "replica/part/status.h"
#include "runtime/env/byte_window.h"
#include "runtime/env/run_queue.h"
#include "server/cluster/wish.h"
#include "server/gateway/routes.h"
#include "server/node/node_state.h"
#include "server/peers/traffic.h"
#include "verify/sim/cluster.h"
#include "verify/sim/disk.h"
#include "verify/sim/groups.h"
#include "verify/sim/host.h"
#include "verify/sim/net.h"
#include "verify/sim/run.h"

#include <stdio.h>

enum { TENANTS = 2, REQUESTS_MAX = 256, VALUE_BYTES = 8192, WINDOW_BYTES = 32768 };

struct request {
    struct gateway_request sent;
    struct tenant *tenant;
    struct gateway *gateway; /* NULL: it is not under way */
};

struct tenant {
    const char *name, *partitions, *weight;
    u32 depth;
    nanos reply_cost;
    struct host *host;
    struct wish wish;
    u64 done;
    u32 next_key;
    struct request requests[REQUESTS_MAX];
};

struct load {
    struct node *node;
    struct routes *routes;
    struct wishes wishes;
    struct tenant *tenants; /* NULL: another node has them */
};

static void *make(struct node *n, u32 kind)
{
    struct load *l = mem_zalloc(sizeof *l);

    (void)kind;
    l->node = n;
    l->routes = routes_new(node_map(n), node_parts(n));
    wishes_init(&l->wishes, node_self(n));
    return l;
}

static void free_load(void *load)
{
    struct load *l = load;

    for (u32 t = 0; l->tenants && t < TENANTS; t++)
        for (u32 i = 0; i < REQUESTS_MAX; i++) {
            struct request *r = &l->tenants[t].requests[i];
            if (r->gateway) gateway_cancel(r->gateway, &r->sent);
        }
    routes_free(l->routes);
    mem_free(l);
}

static const struct core_keyspace *keyspace_of(const struct tenant *t)
{
    return core_keyspace_named(map_newest(node_map(t->host->node)), str_of(t->name));
}

static void on_reply(struct gateway_request *sent, const struct gateway_reply *reply)
{
    struct request *r = CONTAINER_OF(sent, struct request, sent);

    r->gateway = NULL;
    r->tenant->done += !reply->failed;
    r->tenant->host->ahead += r->tenant->reply_cost;
}

static void submit(struct load *l, struct tenant *t, struct request *r)
{
    static const u8 value[VALUE_BYTES];
    struct keyspace_routes *k = routes_hold(l->routes, keyspace_of(t)->id);
    struct partition *h = NULL;
    struct buf body = {0};
    char key[16];
    u64 part;

    for (u32 tries = 0; !h || partition_leader(h) != 1; tries++) {
        CHECK(tries < 100);
        snprintf(key, sizeof key, "%u", t->next_key++ % 100);
        h = routes_find(l->routes, k, str_of(key), &part);
    }
    str words[] = {STR("set"), str_of(key), str_from(value, t->reply_cost ? 1 : sizeof value)};
    entry_encode_command(0, words, ARRAY_LEN(words), &body);
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = buf_str(&body)};
    *r = (struct request){
        {.kind = GATEWAY_WRITE, .entry = entry_make(&e), .done = on_reply}, t, h->gateway};
    gateway_submit(h->gateway, &r->sent);
    buf_done(&body);
    routes_release(k);
}

static void flush(void *load)
{
    struct load *l = load;

    routes_look(l->routes);
    wishes_look(&l->wishes);
    for (struct tenant *t = l->tenants; t && t < l->tenants + TENANTS; t++)
        for (u32 i = 0; i < t->depth; i++)
            if (!t->requests[i].gateway) submit(l, t, &t->requests[i]);
}

static const struct door_ops load_ops = {
    .name = "load", .make = make, .free = free_load, .flush = flush};

static void on_created(struct wish *w, const struct wish_answer *a)
{
    (void)w;
    CHECK(a->reply && a->reply->status == CORE_OK);
}

static void pass(struct world *w, nanos time) { world_run(w, w->now + time); }

static bool is_led_by_node_1(struct world *w, const struct core_keyspace *k)
{
    for (u32 i = 0; i < k->part_count; i++)
        if (groups_leader(w, k->parts[i]->id) != 1) return false;
    return true;
}

/* A replica's first write would wait for a worker to find the disk empty. */
static void warm_up(struct host *h, const struct core_keyspace *k)
{
    for (u32 i = 0; i < k->part_count; i++)
        CHECK_OK(part_digest(groups_part(h, k->parts[i]->id), &(u64){0}));
}

static struct world *begin(struct sim_options *o, u32 nodes, struct tenant tenants[TENANTS])
{
    static const struct door_ops *const doors[] = {&load_ops, NULL};

    sim_options_defaults(o);
    o->doors = doors;
    o->cluster = o->calm = o->plain = true;
    o->faults = "none";
    o->workloads = "registers";
    o->nodes = o->founders = nodes;
    struct world *w = run_begin(o, 1);
    for (u32 i = 0; i < nodes; i++) {
        snprintf(w->hosts[i]->config.rack, sizeof w->hosts[i]->config.rack, "dc%u/r", i + 1);
        w->hosts[i]->config.wal_segment_bytes = 4 * MIB;
        w->hosts[i]->config.value_bytes_max = 64 * KIB;
        w->hosts[i]->config.window_bytes_min = WINDOW_BYTES / BYTE_WINDOW_GROWTH_MAX;
    }
    cluster_start(w);
    pass(w, 4 * NANOS_SEC);
    struct load *l = node_door(w->hosts[0]->node, &load_ops);
    for (struct tenant *t = tenants; t < tenants + TENANTS; t++) {
        struct core_command create = {.op = CORE_KS_CREATE,
                                      .name = str_of(t->name),
                                      .row_count = 4,
                                      .rows = {{STR("partitions"), str_of(t->partitions)},
                                               {STR("leaders"), STR("dc1")},
                                               {STR("weight"), str_of(t->weight)},
                                               {STR("replicas"), str_of(nodes > 1 ? "3" : "1")}}};
        t->host = w->hosts[0];
        t->wish.done = on_created;
        wish_begin(&l->wishes, &t->wish, node_cluster(l->node), &create);
    }
    l->tenants = tenants;
    pass(w, 4 * NANOS_SEC);
    for (u32 i = 0; i < nodes * TENANTS; i++)
        warm_up(w->hosts[i / TENANTS], keyspace_of(&tenants[i % TENANTS]));
    for (u32 t = 0; t < TENANTS; t++)
        for (; !is_led_by_node_1(w, keyspace_of(&tenants[t])); pass(w, NANOS_SEC))
            CHECK(w->now < 60 * NANOS_SEC);
    return w;
}

static void run_until(struct world *w, struct tenant *t, u64 requests)
{
    t[0].done = t[1].done = 0;
    host_turn_by(t->host, w->now);
    for (nanos end = w->now + 10 * NANOS_SEC; t[0].done + t[1].done < requests;) {
        CHECK(w->now < end);
        pass(w, NANOS_MS);
    }
}

static void end(struct world *w)
{
    CHECK_EQ(w->violation_count, 0);
    run_end(w);
}

static void check_three_to_one(u32 nodes, const char *of_heavy, const char *of_light, nanos cost)
{
    struct tenant t[TENANTS] = {
        {.name = "heavy", .partitions = of_heavy, .weight = "300", .reply_cost = cost},
        {.name = "light", .partitions = of_light, .weight = "100", .reply_cost = cost}};
    struct sim_options o;
    struct world *w = begin(&o, nodes, t);

    t[0].depth = t[1].depth = cost ? REQUESTS_MAX : 64;
    run_until(w, t, 300);
    run_until(w, t, cost ? 8000 : 600 * nodes); /* followers complete the requests in bursts */
    print_message("%s beside %s: %u and %u writes\n", of_heavy, of_light, (u32)t[0].done,
                  (u32)t[1].done);
    CHECK(2 * t[0].done >= 5 * t[1].done && 2 * t[0].done <= 7 * t[1].done);
    end(w);
}

TEST(sharing, weights_divide_the_loop_whatever_the_partition_counts)
{
    check_three_to_one(1, "hash:4", "hash:32", NANOS_MS / 20);
    check_three_to_one(1, "hash:32", "hash:4", NANOS_MS / 20);
}

TEST(sharing, weights_divide_the_log_whatever_the_partition_counts)
{
    check_three_to_one(1, "hash:1", "hash:16", 0);
    check_three_to_one(1, "hash:16", "hash:1", 0);
    check_three_to_one(3, "hash:3", "hash:24", 0);
}

TEST(sharing, a_stalled_follower_gets_one_window_and_holds_up_no_write)
{
    struct tenant t[TENANTS] = {{.name = "a", .partitions = "hash:12", .weight = "100"},
                                {.name = "b", .partitions = "hash:12", .weight = "100"}};
    struct sim_options o;
    struct world *w = begin(&o, 3, t);
    const struct peer_traffic *to_stalled = peers_traffic(t->host->node->peers, 3);

    /* The window opens again after BYTE_WINDOW_HOLD_MAX, so the writes must take less than that. */
    net_character(w->net)->slow_ppm = 0;
    t[0].depth = t[1].depth = 16;
    run_until(w, t, 100);
    disk_stall(w->hosts[2]->disk, w->now + 20 * NANOS_SEC);
    u64 before = to_stalled->bytes_sent;
    run_until(w, t, 300);
    CHECK(to_stalled->bytes_sent - before < 4 * (u64)WINDOW_BYTES);
    end(w);
}

/* On the followers, the light owner is far ahead of another that always has work. */
TEST(sharing, followers_acknowledge_while_their_owner_may_not_run)
{
    struct tenant t[TENANTS] = {{.name = "a", .partitions = "hash:3", .weight = "100"},
                                {.name = "b", .partitions = "hash:3", .weight = "100"}};
    struct fair_item endless[2] = {0};
    struct sim_options o;
    struct world *w = begin(&o, 3, t);

    for (u32 i = 0; i < ARRAY_LEN(endless); i++) {
        struct env *env = &w->hosts[i + 1]->env;
        owner_find(env, keyspace_of(&t[0])->id)->run.time = 2 * env->owners->run.clock;
        run_queue_push(owner_find(env, keyspace_of(&t[1])->id), RUN_JOBS, &endless[i]);
    }
    t[0].depth = 1;
    host_turn_by(t->host, w->now);
    for (u32 ms = 0; ms < 100 && t[0].done < 3; ms++) pass(w, NANOS_MS);
    CHECK(t[0].done >= 3);
    for (u32 i = 0; i < ARRAY_LEN(endless); i++) fair_item_remove(&endless[i]);
    end(w);
}

TEST_MAIN(RUN(sharing, weights_divide_the_loop_whatever_the_partition_counts),
          RUN(sharing, weights_divide_the_log_whatever_the_partition_counts),
          RUN(sharing, a_stalled_follower_gets_one_window_and_holds_up_no_write),
          RUN(sharing, followers_acknowledge_while_their_owner_may_not_run))
