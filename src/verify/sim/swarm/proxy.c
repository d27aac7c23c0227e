#include "verify/sim/swarm/proxy.h"

#include "frontend/proxy/proxy.h"
#include "frontend/proxy/registration.h"
#include "verify/sim/churn_internal.h"
#include "verify/sim/disk.h"
#include "verify/sim/faults.h"
#include "verify/sim/net.h"
#include "verify/sim/resp_client.h"
#include "verify/sim/swarm/swarm.h"
#include "verify/sim/workload/table.h"

#include <stdio.h>

#define SERVICE     "api"
#define FAULT_MEAN  (300 * NANOS_MS)
#define RESTART_MAX (600 * NANOS_MS)
#define LIST_WITHIN (20 * NANOS_SEC)
#define STEP        (100 * NANOS_MS)

/* Streams of chance. enum chance and the clients, from 1000 on, have the lower numbers. */
enum { STREAM_OF_DRAW = 2000, STREAM_OF_RUN };
enum { RESP_PORT = 6000, DNS_PORT = 6001, REGISTRARS = 2 };
enum { INFO_ONE_IN = 10, CRASH_ONE_IN = 12 };

struct registrar {
    struct host *host;
    struct registration_config config;
    struct registration registration;
};

struct swarm_proxy {
    struct prng chance;
    struct proxy_config config;
    struct host *host;
    struct proxy *proxy; /* NULL while the host is down */
    struct registrar registrars[REGISTRARS];
};

feature_set swarm_proxy_draw(u64 seed)
{
    struct prng p;

    prng_init(&p, seed, STREAM_OF_DRAW);
    return prng_below(&p, 100) < feature_percent(FEATURE_PROXY) ? FEATURE_BIT(FEATURE_PROXY) : 0;
}

static struct swarm_proxy *proxy_of(const struct world *w)
{
    return w->swarm ? w->swarm->proxy : NULL;
}

/* ---- Hosts ---- */

static struct host *add_host(struct world *w, bool (*turn)(struct host *h), void *program)
{
    assert(w->host_count < WORLD_HOSTS_MAX);
    struct host *h = host_new(w, w->host_count + 1, false);

    w->hosts[w->host_count++] = h;
    h->turn = turn;
    h->program = program;
    return h;
}

static void switch_on(struct host *h)
{
    world_say(h->world, h, "starts");
    h->up = true;
    host_turn_by(h, h->world->now);
}

static void switch_off(struct host *h, bool loses_power)
{
    world_say(h->world, h, "crash%s", loses_power ? " (power)" : "");
    if (h->disk) disk_crash(h->disk, loses_power);
    net_host_down(h, loses_power);
    host_rest(h);
}

static bool proxy_program(struct host *h)
{
    return proxy_turn(((struct swarm_proxy *)h->program)->proxy);
}

static bool registrar_program(struct host *h) { return registration_turn(h->program); }

static void start_proxy(struct world *w, void *context, u64 unused)
{
    struct swarm_proxy *s = context;
    char problem[256];

    (void)unused;
    disk_restarted(s->host->disk);
    switch_on(s->host);
    if (proxy_new(&s->host->env, &s->config, problem, sizeof problem, &s->proxy))
        world_violation(w, "the proxy does not start: %s", problem);
}

static void stop_proxy(struct swarm_proxy *s, bool loses_power)
{
    switch_off(s->host, loses_power);
    proxy_free(s->proxy);
    s->proxy = NULL;
}

static void start_registrar(struct registrar *r)
{
    switch_on(r->host);
    registration_init(&r->registration, &r->host->env, &r->config);
}

static void stop_registrar(struct registrar *r, bool loses_power)
{
    switch_off(r->host, loses_power);
    registration_done(&r->registration);
}

/* ---- Faults. A registrar that is down at their end stays down ---- */

static bool has_fault(const struct world *w, const char *name)
{
    return !w->options->calm && (!w->options->faults || sim_list_has(w->options->faults, name));
}

static void crash_or_restart_one(struct world *w, struct swarm_proxy *s)
{
    u64 victim = prng_below(&s->chance, REGISTRARS + 1);
    bool loses_power = chance_one_in(&s->chance, 4);

    if (victim < REGISTRARS && s->registrars[victim].host->up) {
        stop_registrar(&s->registrars[victim], loses_power);
    } else if (victim < REGISTRARS) {
        start_registrar(&s->registrars[victim]);
    } else if (s->proxy) {
        stop_proxy(s, loses_power);
        world_at(w, w->now + prng_below(&s->chance, RESTART_MAX), EVENT_START, s->host->id,
                 start_proxy, s, 0);
    }
}

/* The faults of nodes alone would seldom take a backend away in the middle of a command. */
static void fire_fault(struct world *w, void *context, u64 unused)
{
    struct swarm_proxy *s = context;

    (void)unused;
    if (faults_are_over(w)) return;
    if (chance_one_in(&s->chance, CRASH_ONE_IN) && has_fault(w, "crash"))
        crash_or_restart_one(w, s);
    else if (has_fault(w, "reset"))
        net_reset_dialled_by(s->host, &s->chance);
    world_at(w, w->now + chance_exponential(&s->chance, FAULT_MEAN), EVENT_FAULT, 0, fire_fault, s,
             0);
}

/* ---- The run ---- */

static void add_registrar(struct world *w, struct swarm_proxy *s, struct registrar *r)
{
    r->host = add_host(w, registrar_program, &r->registration);
    r->config = (struct registration_config){.access = s->config.access,
                                             .service = SERVICE,
                                             .instance = {.weight = 1, .lease = LEASE_MIN},
                                             .check.port = DNS_PORT};
    (void)snprintf(r->config.instance.address, DOOR_TEXT_MAX, "10.0.0.%u:80", r->host->id);
    start_registrar(r);
}

void swarm_proxy_start(struct world *w)
{
    static const struct disk_character disk = {
        .write_base = 100000, .call_base = 1000, .job_mean = 100000, .power_keep_ppm = 500000};

    if (!swarm_has(w, FEATURE_PROXY)) return;
    struct swarm_proxy *s = w->swarm->proxy = mem_zalloc(sizeof *s);
    struct proxy_config *c = &s->config;

    prng_init(&s->chance, w->seed, STREAM_OF_RUN);
    for (u32 i = 0; i < w->nodes && i < CLUSTER_SEEDS_MAX; i++)
        address_print(c->access.seeds[c->access.seed_count++], DOOR_TEXT_MAX,
                      w->hosts[i]->config.host, w->hosts[i]->config.admin_port);
    c->clients_max = 1000;
    c->routes[c->route_count++] = (struct route){
        .protocol = ROUTE_RESP,
        .port = RESP_PORT,
        .service = NODE_SERVICE "redis",
        .rule = (enum balance_rule)prng_below(&s->chance, BALANCE_HASH + 1),
        .fails_over = true};
    c->routes[c->route_count++] = (struct route){.protocol = ROUTE_DNS, .port = DNS_PORT};
    s->host = add_host(w, proxy_program, s);
    s->host->disk = disk_new(s->host, &disk);
    start_proxy(w, s, 0);
    for (u32 i = 0; i < REGISTRARS; i++) add_registrar(w, s, &s->registrars[i]);
    world_at(w, w->now + FAULT_MEAN, EVENT_FAULT, 0, fire_fault, s, 0);
}

bool swarm_proxy_create_registry(struct churn *c, const struct core *map)
{
    static const char *const layouts[] = {"hash:1", "hash:2", "range"};
    struct world *w = c->world;
    struct swarm_proxy *s = proxy_of(w);

    if (!s || core_keyspace_named(map, STR(SERVICES_KEYSPACE)) || !churn_works_at(w, 3) ||
        (faults_are_over(w) && !w->options->calm) || c->lost_count > 1 ||
        !chance_one_in(&s->chance, 2)) /* a refused command must not take every step */
        return false;
    u64 layout = prng_below(&s->chance, ARRAY_LEN(layouts));
    const struct core_command cmd = {.op = CORE_KS_CREATE,
                                     .name = STR(SERVICES_KEYSPACE),
                                     .row_count = 1,
                                     .rows = {{STR("partitions"), str_of(layouts[layout])}}};
    churn_ask(c, &cmd, SERVICES_KEYSPACE, layout);
    return true;
}

/* NULL: the proxy's list is right. */
static const struct registrar *find_misjudged(const struct swarm_proxy *s)
{
    const struct service *listed = services_find(proxy_services(s->proxy), STR(SERVICE));

    for (const struct registrar *r = s->registrars; r < s->registrars + REGISTRARS; r++)
        if (r->host->up != (listed && service_find(listed, r->config.instance.address))) return r;
    return NULL;
}

static void check_list(struct world *w, const struct swarm_proxy *s)
{
    for (nanos end = w->now + LIST_WITHIN; !w->stopped && find_misjudged(s) && w->now < end;)
        world_run(w, w->now + STEP);
    const struct registrar *r = w->stopped ? NULL : find_misjudged(s);
    if (r)
        world_violation(w, "after healing, the proxy %s instance %s",
                        r->host->up ? "does not list the living" : "still lists the dead",
                        r->config.instance.address);
}

/* Without renewals the registry's replicas can come to rest. */
void swarm_proxy_finish(struct world *w)
{
    struct swarm_proxy *s = proxy_of(w);
    const struct core *map = s ? churn_map(w) : NULL;

    if (map && core_keyspace_named(map, STR(SERVICES_KEYSPACE))) check_list(w, s);
    for (u32 i = 0; s && i < REGISTRARS; i++)
        if (s->registrars[i].host->up) stop_registrar(&s->registrars[i], false);
}

void swarm_proxy_free(struct world *w)
{
    struct swarm_proxy *s = proxy_of(w);

    if (!s) return;
    if (s->proxy) stop_proxy(s, false);
    for (u32 i = 0; i < REGISTRARS; i++)
        if (s->registrars[i].host->up) stop_registrar(&s->registrars[i], false);
    mem_free(s);
}

/* ---- Clients ---- */

/* The workload `past` must know which node's clock it reads. */
u16 swarm_proxy_port(struct client *c)
{
    struct world *w = c->host->world;
    struct swarm_proxy *s = proxy_of(w);

    if (!s || c->protocol != &resp_protocol || c->auditing || c->workload == &workload_past)
        return 0;
    return churn_works_at(w, 3) && chance_one_in(&s->chance, 2) ? RESP_PORT : 0;
}

/* A workload without `lost` has no transaction or subscription open between its turns. */
bool swarm_proxy_wants_info(struct client *c)
{
    return c->is_proxied && !c->workload->lost &&
           chance_one_in(&proxy_of(c->host->world)->chance, INFO_ONE_IN);
}

static void expect_field(struct client *c, str info, str field)
{
    if (!memmem(info.at, info.len, field.at, field.len))
        world_violation(c->host->world, "behind the proxy, client %u lacks '%.*s' in %.*s",
                        c->number, STR_ARG(field), STR_ARG(info));
}

void swarm_proxy_check_info(struct client *c, const struct reply *r)
{
    if (client_outcome(c, r) != HISTORY_OK) return;
    expect_field(c, r->text, PRINT(" addr=10.0.0.%u:", c->host->id));
    if (c->has_user) expect_field(c, r->text, STR(" user=" CLIENT_USER " "));
}
