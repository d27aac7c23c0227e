/* See models.h. */
#include "server/node/models.h"

#include "model/bucket/backup.h"
#include "model/bucket/machine.h"
#include "model/coordinator/backup.h"
#include "model/coordinator/machine.h"
#include "model/core/topic_settings.h"
#include "model/kv/redis/backup_format.h"
#include "model/kv/redis/machine.h"
#include "model/kv/redis/prepare.h"
#include "model/mvcc/backup.h"
#include "model/mvcc/machine.h"
#include "model/topic/backup.h"
#include "model/topic/machine.h"
#include "model/topic/participant.h"
#include "replica/machine/long_reads.h"
#include "server/node/indexes.h"
#include "server/node/node_state.h"
#include "server/node/open_windows.h"
#include "server/node/topic_settings.h"

static struct machine *redis_machine(void *context, struct store *store,
                                     const struct parts_place *place)
{
    struct node *n = CONTAINER_OF(context, struct node, self);
    struct kv_options ko = {.span.by_key = place->by_key,
                            .keyspace_first = place->keyspace_first,
                            .keyspace_count = place->keyspace_count,
                            .value_bytes_max = n->self.config.value_bytes_max,
                            .step_budget = n->self.config.entry_steps,
                            .turn_steps = n->self.config.turn_steps,
                            .walk_rows_max = MACHINE_WALK_ROWS};
    struct machine *m = kv_machine_new(kv_new(store, &ko));

    scripts_share(&n->scripts, m, 0);
    if (!n->host.is_offline) node_share_index_budget(n, m);
    return m;
}

static void configure_redis(struct machine *m, const struct core *map,
                            const struct core_keyspace *k)
{
    node_configure_indexes(m, map, k);
    node_pin_open_windows(m, map, k);
}

static struct machine *mvcc_machine(void *context, struct store *store,
                                    const struct parts_place *place)
{
    (void)context;
    return mvcc_machine_new(store, &(struct mvcc_options){.keyspace_first = place->keyspace_first});
}

static struct machine *topic_machine(void *context, struct store *store,
                                     const struct parts_place *place)
{
    const struct node_config *c = &((const struct self *)context)->config;

    (void)place;
    return topic_machine_new(store,
                             &(struct topic_options){.page_rows = c->kafka_page_rows,
                                                     .compaction_keys = c->topic_compaction_keys,
                                                     .upkeep_gap_ms = c->topic_upkeep_gap_ms});
}

static struct machine *coordinator_machine(void *context, struct store *store,
                                           const struct parts_place *place)
{
    const struct node_config *c = &((const struct self *)context)->config;

    return coordinator_machine_new(store, (struct coordinator_options){place->keyspace_first,
                                                                       c->kafka_page_rows,
                                                                       c->coordinator_cache_bytes});
}

static void configure_coordinator(struct machine *m, const struct core *map,
                                  const struct core_keyspace *k)
{
    (void)k;
    coordinator_machine_set_limit(m,
                                  (u64)core_topic_setting(map, NULL, CORE_TOPIC_COORDINATOR_BYTES));
}

static struct machine *bucket_machine(void *context, struct store *store,
                                      const struct parts_place *place)
{
    (void)context;
    return bucket_machine_new(store, place->keyspace_first, place->keyspace_count);
}

static const struct node_model models[REPLICA_MACHINES] = {
    [REPLICA_REDIS] = {redis_machine, &kv_txn_model, .backup = &kv_backup_format,
                       .configure = configure_redis},
    [REPLICA_MVCC] = {mvcc_machine, .backup = &mvcc_backup_format},
    [REPLICA_TOPIC] = {topic_machine, &topic_txn_model, &topic_backup_format,
                       .configure = node_configure_topic},
    [REPLICA_COORDINATOR] = {coordinator_machine, .backup = &coordinator_backup_format,
                             .configure = configure_coordinator},
    [REPLICA_BUCKET] = {bucket_machine, .backup = &bucket_backup_format},
};

const struct node_model *node_model_of(const struct core_keyspace *k)
{
    return &models[k ? core_keyspace_model(k)->machine : REPLICA_REDIS];
}

const struct node_model *node_model_at(u32 machine) { return &models[machine]; }

void node_models_register(struct replica_host *host)
{
    for (u32 i = 0; i < REPLICA_MACHINES; i++) {
        if (models[i].make_machine) host->machines[i] = models[i].make_machine;
        host->configure[i] = models[i].configure;
    }
}
