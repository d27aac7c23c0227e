/* A simulated cluster of three nodes, with the real proxy on a host of its own. */
#pragma once

#include "base/testing/test.h"
#include "frontend/proxy/proxy.h"
#include "verify/sim/churn_internal.h"
#include "verify/sim/client.h"
#include "verify/sim/cluster.h"
#include "verify/sim/disk.h"
#include "verify/sim/net.h"
#include "verify/sim/run.h"

#include <stdio.h>
#include <stdlib.h>

enum { NODES = 3, RESP_PORT = 6000, HTTP_PORT = 6001, TCP_PORT = 6002 };

static struct {
    struct sim_options options;
    struct world *w;
    struct prng chance;
    struct proxy_config config;
    struct host *host;
    struct proxy *proxy;
} rig;

/* PROXY_SEEDS=FIRST-LAST replaces the few seeds that fit into `make test`. */
static inline u64 first_seed(void)
{
    const char *text = getenv("PROXY_SEEDS");

    return text ? strtoull(text, NULL, 10) : 1;
}

static inline u64 last_seed(u64 usual)
{
    const char *text = getenv("PROXY_SEEDS"), *dash = text ? strchr(text, '-') : NULL;

    return dash ? strtoull(dash + 1, NULL, 10) : text ? first_seed() : usual;
}

static inline void run_for(nanos time)
{
    world_run(rig.w, rig.w->now + time);
    if (rig.w->violation_count)
        fail_msg("seed %llu: %s", (unsigned long long)rig.w->seed, rig.w->violations[0]);
}

static inline struct host *add_host(bool (*turn)(struct host *h), void *program)
{
    struct host *h = host_new(rig.w, rig.w->host_count + 1, false);

    rig.w->hosts[rig.w->host_count++] = h;
    h->turn = turn;
    h->program = program;
    return h;
}

static inline void switch_on(struct host *h)
{
    h->up = true;
    host_turn_by(h, rig.w->now);
}

static inline void switch_off(struct host *h, bool is_silent)
{
    net_host_down(h, is_silent);
    host_rest(h);
}

static inline bool proxy_program(struct host *h) { return h->up && proxy_turn(rig.proxy); }

static inline void start_proxy(void)
{
    char problem[256];

    disk_restarted(rig.host->disk);
    switch_on(rig.host);
    CHECK_OK(proxy_new(&rig.host->env, &rig.config, problem, sizeof problem, &rig.proxy));
}

static inline void crash_proxy(void)
{
    disk_crash(rig.host->disk, true);
    switch_off(rig.host, false);
    proxy_free(rig.proxy);
}

static inline void add_route(enum route_protocol protocol, u16 port, const char *service)
{
    struct route *r = &rig.config.routes[rig.config.route_count++];

    *r = (struct route){.protocol = protocol,
                        .port = port,
                        .rule = (enum balance_rule)(rig.w->seed % (BALANCE_HASH + 1)),
                        .key = protocol == ROUTE_HTTP ? ROUTE_KEY_PATH : ROUTE_KEY_CLIENT,
                        .timeout = protocol == ROUTE_HTTP ? 3 * NANOS_SEC : 0,
                        .fails_over = true};
    snprintf(r->service, sizeof r->service, "%s", service);
}

static inline void begin_world(u64 seed)
{
    static const struct disk_character disk = {
        .write_base = 100000, .call_base = 1000, .job_mean = 100000, .power_keep_ppm = 500000};
    const struct core_command create = {.op = CORE_KS_CREATE, .name = STR(SERVICES_KEYSPACE)};

    memset(&rig, 0, sizeof rig);
    sim_options_defaults(&rig.options);
    rig.options.cluster = rig.options.calm = true;
    rig.options.verbose = getenv("PROXY_VERBOSE") != NULL;
    rig.options.faults = "none";
    rig.options.workloads = "registers";
    rig.options.nodes = rig.options.founders = NODES;
    rig.w = run_begin(&rig.options, seed);
    world_say(rig.w, NULL, "seed %llu", (unsigned long long)seed);
    prng_init(&rig.chance, seed, 1000);
    for (u32 i = 0; i < rig.w->client_count; i++) rig.w->clients[i]->stopping = true;
    for (u32 i = 0; i < NODES; i++) rig.w->hosts[i]->config.value_bytes_max = 128 * KIB;
    cluster_start(rig.w);
    run_for(5 * NANOS_SEC);
    churn_ask(rig.w->churn, &create, SERVICES_KEYSPACE, 0);
    run_for(2 * NANOS_SEC);
    net_character(rig.w->net)->split_ppm = 300000;

    rig.config = (struct proxy_config){.access = {.seeds = {"10.0.0.1:8379"}, .seed_count = 1},
                                       .clients_max = 100};
    rig.host = add_host(proxy_program, NULL);
    rig.host->disk = disk_new(rig.host, &disk);
}

static inline void end_world(void)
{
    crash_proxy();
    for (u32 i = 0; i < NODES; i++) host_keep_down(rig.w->hosts[i]);
    run_for(NANOS_SEC); /* packets and jobs under way free their memory */
    run_end(rig.w);
}
