/* Tells the checker which fetches one replica has served. A node forwards a read to the leader when
 * its own replica is slow, and the two may have compacted differently. A client cannot see that, so
 * the simulator reads the gateway's count of forwarded requests. */
#include "model/core/topics.h"
#include "server/gateway/gateway.h"
#include "server/host/parts.h"
#include "server/map/map.h"
#include "server/node/node_calls.h"
#include "verify/sim/kafka/broker_client.h"

static u64 forwarded_requests(const struct client *c, u32 log)
{
    const struct host *h = c->host->world->hosts[c->node - 1];
    const struct map *map = h->up && h->node ? node_map(h->node) : NULL;
    const struct core *core = map ? map_newest(map) : NULL;
    const struct core_keyspace *topic = core ? core_topic_named(core, sim_topic_of(c, log)->name)
                                             : NULL;
    const struct core_part *part = topic ? core_topic_partition(topic, sim_partition_of(log))
                                         : NULL;
    const struct partition *p = part ? parts_way(node_parts(h->node), part->id) : NULL;

    return p && p->gateway ? gateway_stats(p->gateway)->forwarded : 0;
}

static void begin_source(struct client *c, u32 log)
{
    broker_of(c)->sources[log].id = ++sim_kafka_of(c)->source_count;
    broker_of(c)->sources[log].forwarded = forwarded_requests(c, log);
}

void sim_begin_sources(struct client *c)
{
    for (u32 log = 0; log < SIM_LOGS; log++) begin_source(c, log);
}

u32 sim_source_of(struct client *c, u32 log)
{
    if (forwarded_requests(c, log) == broker_of(c)->sources[log].forwarded)
        return broker_of(c)->sources[log].id;
    begin_source(c, log);
    return ++sim_kafka_of(c)->source_count; /* any replica may have served this fetch */
}
