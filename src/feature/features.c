/* The table of frontends and features. README.md has the steps for a new row. */
#include "feature/features.h"

#include "feature/consumers/feature.h"
#include "feature/links/bucket.h"
#include "feature/links/feature.h"
#include "feature/origins/feature.h"
#include "feature/privacy/feature.h"
#include "feature/sagas/sagas_door.h"
#include "frontend/admin/admin.h"
#include "frontend/etcd/door.h"
#include "frontend/kafka/door.h"
#include "frontend/logs/log_topic.h"
#include "frontend/oidc/oidc.h"
#include "frontend/redis/door.h"
#include "frontend/s3/door.h"
#include "frontend/traces/traces_door.h"

typedef void (*report_fn)(const void *service, struct buf *out);

struct row {
    const char *name;               /* NULL: a frontend, whose `service` is complete */
    const struct door_ops *service; /* the state on a node, and its tasks */
    const struct redis_commands *commands;
    const struct keyspace_policy *policy;
    const struct redis_hooks *hooks;
    report_fn metrics, status;
};

/* A column is a value of its type, or NONE with a reason. A missing column or NULL does not compile. */
/* clang-format off */
struct none;
#define NONE(reason)        ((struct none *)(reason))
#define COLUMN(name, value) _Generic((value), __typeof__((struct row){0}.name): (value), struct none *: NULL)
#define FRONTEND(ops)       {.service = (ops)}
#define FEATURE(name, service, commands_, policy_, hooks_, metrics_, status_)                      \
    {name, service, COLUMN(commands, commands_), COLUMN(policy, policy_), COLUMN(hooks, hooks_),   \
     COLUMN(metrics, metrics_), COLUMN(status, status_)}

/* The node makes, flushes and frees the rows in this order. A feature may build on earlier ones, so
 * the policy of a later row is asked first. */
static const struct row rows[] = {
    FRONTEND(&redis_door_ops),
    FRONTEND(&admin_door_ops),
    FRONTEND(&traces_door_ops),
    FEATURE("sagas", &sagas_service, &saga_commands,
            NONE("a saga is ordinary keys"), NONE("no request waits for a step"),
            sagas_put_metrics, NONE("each partition's group reports its parked sagas")),
    FRONTEND(&etcd_door_ops),
    FRONTEND(&kafka_door_ops),
    FRONTEND(&s3_door_ops),
    FEATURE("consumers", &consumers_service, &consumer_commands,
            &view_policy, &consumer_hooks,
            consumers_put_metrics, consumers_put_status),
    FEATURE("privacy", &privacy_service, &privacy_commands,
            NONE("a data set restricts no other command"), NONE("no request waits for a query"),
            privacy_put_metrics, privacy_put_status),
    FEATURE("origins", &origins_service, &origin_commands,
            &origin_policy, &origin_hooks,
            origins_put_metrics, origins_put_status),
    FEATURE("links", &links_service, &link_commands,
            &link_policy, NONE("the misses of a cache are those of an origin"),
            links_put_metrics, links_put_status),
    FEATURE("link-buckets", &link_buckets_service, NONE("Q.LINK defines them"),
            NONE("a bucket has no Redis clients"), NONE("a bucket has no Redis clients"),
            link_buckets_put_metrics, NONE("they are listed among the links")),
    FRONTEND(&oidc_door_ops),
    FRONTEND(&log_topic_door_ops),
};
/* clang-format on */

const struct door_ops *const *features_register(void)
{
    static struct door_ops feature_services[ARRAY_LEN(rows)];
    static const struct door_ops *feature_table[ARRAY_LEN(rows) + 1];

    if (feature_table[0]) return feature_table;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct row *row = &rows[i];
        feature_services[i] = *row->service;
        feature_table[i] = &feature_services[i];
        if (!row->name) continue;
        feature_services[i].name = row->name;
        feature_services[i].metrics = row->metrics;
        feature_services[i].status = row->status;
        if (row->commands) redis_commands_register(row->commands);
        if (row->policy) redis_policy_register(row->policy);
        if (row->hooks) redis_hooks_register(row->hooks);
    }
    origin_linked_source = &link_origin_source;
    return feature_table;
}
