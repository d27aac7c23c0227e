#include "verify/sim/cluster.h"

#include "base/assert.h"
#include "verify/sim/churn.h"
#include "verify/sim/client.h"
#include "verify/sim/disk.h"
#include "verify/sim/engine.h"
#include "verify/sim/drill/drill.h"
#include "verify/sim/etcd/etcd.h"
#include "verify/sim/faults.h"
#include "verify/sim/host.h"
#include "verify/sim/kafka/kafka.h"
#include "verify/sim/s3/s3.h"
#include "verify/sim/levels.h"
#include "verify/sim/links/links.h"
#include "verify/sim/lock_ages.h"
#include "verify/sim/members.h"
#include "verify/sim/net.h"
#include "verify/sim/origin_service.h"
#include "verify/sim/settings.h"
#include "verify/sim/swarm/http_client.h"
#include "verify/sim/swarm/invariants.h"
#include "verify/sim/swarm/proxy.h"
#include "verify/sim/swarm/regions.h"
#include "verify/sim/swarm/swarm.h"
#include "verify/sim/workload/table.h"

#include <stdio.h>

#define REDIS_PORT 6379
#define PEER_PORT 7379
#define ADMIN_PORT 8379

void cluster_make_nodes(struct world *w)
{
    struct prng *p = world_chance(w, CHANCE_SWARM);
    struct node_config common;

    assert(w->nodes <= WORLD_NODES_MAX);
    settings_draw(w, &common);
    swarm_configure(w, &common);
    const struct sim_config *mine = w->options->config;
    bool racks = w->options->drill || (w->cluster && chance_one_in(p, 3) && !mine);
    common.member_count = w->founders;
    for (u32 i = 0; i < w->founders; i++) {
        common.members[i] = (struct node_member){.id = i + 1, .peer_port = (u16)(PEER_PORT + i)};
        snprintf(common.members[i].host, NODE_HOST_MAX, "10.0.0.%u", i + 1);
    }
    common.is_insecure = true; /* its clients come from elsewhere */
    if (!w->options->upgrade) { /* there the operator gives them one when all know what it is */
        bool read = secrets_parse(STR("all machines of this world know it"), &common.secret);
        assert(read);
    }
    for (u32 i = 0; i < w->nodes; i++) {
        struct host *h = host_new(w, i + 1, true);
        h->config = common;
        h->config.self = i < w->founders ? i + 1 : 0;
        h->config.level_max = w->options->upgrade ? levels_old(w) : 0;
        if (mine && mine->rack_count)
            snprintf(h->config.rack, sizeof h->config.rack, "%.63s", mine->racks[i % mine->rack_count]);
        if (racks) snprintf(h->config.rack, sizeof h->config.rack, "r%u", i % DRILL_RACKS);
        regions_label(h);
        snprintf(h->config.host, NODE_HOST_MAX, "10.0.0.%u", i + 1);
        h->config.redis_port = (u16)(REDIS_PORT + i);
        h->config.peer_port = (u16)(PEER_PORT + i);
        h->config.admin_port = (u16)(ADMIN_PORT + i);
        h->config.open_kvs = engine_open;
        h->config.founders = w->cluster ? 0 : w->options->founders;
        h->config.fixed_members = !w->cluster && (w->options->founders || w->nodes > 3); /* more would give up replicas */
        w->hosts[w->host_count++] = h;
    }
    net_set_peer_ports(w->net, PEER_PORT, w->nodes);
}

static void choose_clients(struct world *w)
{
    struct prng *p = world_chance(w, CHANCE_SWARM);
    const struct workload *chosen[32];
    u32 count = 0, clients = (u32)prng_between(p, 4, 8);

    if (w->cluster && !w->options->eventual && (!w->options->workloads || sim_list_has(w->options->workloads, "spread")))
        chosen[count++] = &workload_spread;
    if (w->cluster && w->options->workloads && sim_list_has(w->options->workloads, "bank"))
        chosen[count++] = &workload_bank;
    if (w->options->transactions) clients += 4; /* they must meet */
    if (w->cluster && w->options->workloads && sim_list_has(w->options->workloads, "appends"))
        chosen[count] = chosen[count + 1] = &workload_appends, count += 2;
    if (w->cluster && w->options->workloads && sim_list_has(w->options->workloads, "tokens")) chosen[count++] = &workload_tokens;
    for (u32 row = 0; workload_at(row); row++) {
        if (workload_is_on_request(row) && !w->options->workloads) continue;
        if (workload_at(row) == &workload_spread) continue; /* without a cluster there is one keyspace */
        if (workload_at(row) == &workload_carts || workload_at(row) == &workload_bank || workload_at(row) == &workload_appends) continue;
        if (workload_at(row) == &workload_tokens) continue;
        /* Rows after indexes are on request and take no random number, so that known seeds stay as they are. */
        bool drawn = row <= workload_row(&workload_indexes) && chance_one_in(p, 2);
        const char *list = w->options->workloads;
        if (list ? !sim_list_has(list, workload_at(row)->name) : !drawn) continue;
        if (workload_at(row)->turn)
            chosen[count++] = workload_at(row);
        else
            w->clientless_rows |= (u64)1 << row;
    }
    if (w->options->transactions && count > 1 && chance_one_in(p, 2)) { /* on the same few keys they meet more often */
        chosen[0] = chosen[prng_between(p, 1, count - 1)];
        count = 1;
    }
    if (count == 0) chosen[count++] = &workload_registers;
    if (w->options->eventual) { /* beside them the other choice, in the same cluster */
        for (u32 i = 0; i < 3; i++) chosen[i] = &workload_carts;
        chosen[3] = &workload_registers;
        count = 4;
    }
    nanos think = chance_between(p, 2 * NANOS_MS, 40 * NANOS_MS);
    for (u32 i = 0; i < clients; i++) {
        bool in_memory = w->options->memory && i % 2; /* what a power cut takes must have been written just then */
        const struct workload *k = in_memory ? &workload_spread : chosen[i % count];
        w->clients[w->client_count++] = client_new(w, i + 1, k, think);
    }
}

void cluster_make_clients(struct world *w)
{
    if (w->swarm)
        swarm_make_clients(w);
    else if ((w->options->etcd || w->options->kafka || w->options->s3) && !w->options->workloads) /* the first client reads the Redis keys at the end */
        w->clients[w->client_count++] = client_new(w, 1, &workload_registers, 100 * NANOS_MS);
    else
        choose_clients(w);
    if (w->options->etcd) sim_etcd_make_clients(w);
    if (w->options->kafka) sim_kafka_make_clients(w);
    if (w->options->s3) sim_s3_make_clients(w);
    sim_origin_make(w);
    for (u32 i = 0; i < w->nodes; i++) w->hosts[i]->config.open_kvs_context = w->hosts[i]->engine;
}

void cluster_start(struct world *w)
{
    struct prng *p = world_chance(w, CHANCE_SWARM);

    for (u32 i = 0; i < w->nodes; i++) host_start_at(w->hosts[i], prng_below(p, 300 * NANOS_MS));
    if (w->cluster) churn_start(w);
    for (u32 i = 0; i < w->client_count; i++) client_start(w->clients[i]);
    if (w->swarm) w->http_client = http_client_start(w);
    if (w->swarm) invariants_start(w);
    workload_programs_start(w);
    if (swarm_has(w, FEATURE_LINKS)) swarm_links_start(w);
    swarm_proxy_start(w);
    faults_start(w);
    if (w->lock_ages) lock_ages_start(w);
    members_start(w);
}
