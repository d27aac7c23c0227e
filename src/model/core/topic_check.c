/* Whether the map accepts a change of topics. The sender asks before it proposes the change, and
 * every replica asks again when it applies the entry. */
#include "model/core/retain_for.h"
#include "model/core/sketch.h"
#include "model/core/topics_internal.h"

#include <stdio.h>

struct check {
    const struct core *core;
    const struct core_topic_change *change;
    struct topic_decision *decision;
    enum core_topic_refusal refusal;
    struct buf *reason;
};

/* Returns false. */
PRINTF_LIKE(3, 4)
static bool refuse(struct check *k, enum core_topic_refusal refusal, const char *format, ...)
{
    char text[1024];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    buf_append_text(k->reason, text);
    k->refusal = refusal;
    return false;
}

static i64 cluster_setting(const struct check *k, enum core_topic_setting s)
{
    return core_topic_setting(k->core, NULL, s);
}

static bool is_import(const struct check *k) { return k->change->action == CORE_TOPIC_IMPORT; }

/* ---- names ---- */

static bool check_new_name(struct check *k)
{
    static const struct core_uuid nil;
    str name = k->change->name;

    if (!core_topic_name_is_valid(name))
        return refuse(k, CORE_TOPIC_BAD_NAME,
                      "a topic's name is 1 to %d letters, digits, '.', '_' and '-', and neither "
                      "\".\" nor \"..\"",
                      CORE_NAME_BYTES_MAX);
    if (str_equal(name, STR(CORE_OFFSETS_TOPIC)))
        return refuse(k, CORE_TOPIC_BAD_NAME, "the name %s is reserved for the group coordinator",
                      CORE_OFFSETS_TOPIC);
    if (core_topic_named(k->core, name))
        return refuse(k, CORE_TOPIC_EXISTS, "topic %.*s already exists", STR_ARG(name));
    const struct core_keyspace *other = core_topic_colliding(k->core, name);
    if (other)
        return refuse(k, CORE_TOPIC_BAD_NAME,
                      "topic %.*s collides with topic %.*s, because the metrics of Kafka's clients "
                      "do not tell '.' from '_'",
                      STR_ARG(name), STR_ARG(core_str(&other->name)));
    if (mem_equal(&k->change->id, &nil, sizeof nil)) return true;
    other = core_topic_with_id(k->core, k->change->id.bytes);
    return !other || refuse(k, CORE_TOPIC_EXISTS, "topic %.*s already has that id",
                            STR_ARG(core_str(&other->name)));
}

static bool find_topic(struct check *k)
{
    const struct core_keyspace *topic = core_topic_with_id(k->core, k->change->id.bytes);

    if (k->change->action == CORE_TOPIC_ASSIGN && k->core->cluster.version >= 4 &&
        mem_equal(&k->change->id, &(struct core_uuid){0}, sizeof k->change->id))
        topic = core_coordinator(k->core);
    if (!topic) return refuse(k, CORE_TOPIC_UNKNOWN, "the topic does not exist");
    k->decision->topic = topic;
    k->decision->partitions = topic->part_count;
    k->decision->replicas = (u32)topic->settings[CORE_REPLICAS];
    k->decision->config = topic->topic_config;
    k->decision->datacentres = topic->texts[CORE_DATACENTRES];
    k->decision->retain_for = topic->texts[CORE_RETAIN_FOR];
    k->decision->residency = topic->settings[CORE_RESIDENCY];
    return true;
}

/* ---- partitions and replicas ---- */

static bool take_placement(struct check *k)
{
    str datacentres = k->change->datacentres, residency = k->change->residency;
    struct topic_decision *d = k->decision;

    if ((datacentres.len || residency.len) && k->core->cluster.version < 4)
        return refuse(k, CORE_TOPIC_NEEDS_LEVEL,
                      "datacentres= and residency= of a topic need format level 4: upgrade every "
                      "node, then run quorate version raise");
    if (residency.len && !core_resolve_keyspace_setting(CORE_RESIDENCY, residency, &d->residency))
        return refuse(k, CORE_TOPIC_BAD_SETTING, "residency is none, stored or strict");
    if (datacentres.len > CORE_TEXT_BYTES_MAX || !core_text_is_valid(datacentres))
        return refuse(k, CORE_TOPIC_BAD_SETTING, "datacentres is a list like fra,ams, or none");
    if (datacentres.len)
        d->datacentres = str_equal(datacentres, STR("none")) ? STR("") : datacentres;
    const struct core_keyspace placed = {.texts[CORE_DATACENTRES] = d->datacentres};
    bool adds_partitions = !d->topic || k->change->partitions;
    return !adds_partitions || !d->datacentres.len || core_nodes_up_for_voters(k->core, &placed) ||
           refuse(k, CORE_TOPIC_BAD_REPLICAS, "no node is up in datacentres=%.*s",
                  STR_ARG(d->datacentres));
}

static bool check_room(struct check *k, u32 keyspaces, u32 parts, bool needs_blocks)
{
    const struct core *c = k->core;

    if (c->keyspace_count + keyspaces > CORE_KEYSPACES_MAX)
        return refuse(k, CORE_TOPIC_AT_LIMIT,
                      "a cluster has at most %d topics and keyspaces together "
                      "(limit=cluster.keyspaces): delete some",
                      CORE_KEYSPACES_MAX);
    if (c->part_count + parts > CORE_PARTS_MAX)
        return refuse(
            k, CORE_TOPIC_AT_LIMIT,
            "a cluster has at most %d partitions (limit=cluster.groups), and this one has "
            "%u: delete topics, or ask for fewer",
            CORE_PARTS_MAX, c->part_count);
    if (needs_blocks && c->cluster.next_part + parts > CORE_PART_IDS_END)
        return refuse(k, CORE_TOPIC_AT_LIMIT,
                      "a cluster creates at most %d partitions in its life "
                      "(limit=cluster.group-ids), and this one has created %llu: restore a backup "
                      "into a new cluster",
                      CORE_PART_IDS_END - 1, (unsigned long long)c->cluster.next_part - 1);
    return core_nodes_up(c) > 0 ||
           refuse(k, CORE_TOPIC_BAD_REPLICAS, "no node is up: undrain one, or join one");
}

static bool take_partitions(struct check *k, u32 count)
{
    const struct core_keyspace *topic = k->decision->topic;

    if (count > CORE_TOPIC_PARTITIONS_MAX)
        return refuse(k, CORE_TOPIC_BAD_PARTITIONS, "a topic has at most %d partitions",
                      CORE_TOPIC_PARTITIONS_MAX);
    if (topic && count <= topic->part_count)
        return refuse(k, CORE_TOPIC_BAD_PARTITIONS,
                      "topic %.*s already has %u partition%s, and partitions can only be added",
                      STR_ARG(core_str(&topic->name)), topic->part_count,
                      topic->part_count == 1 ? "" : "s");
    k->decision->partitions = count;
    return check_room(k, !topic, count - (topic ? topic->part_count : 0),
                      k->core->cluster.version < 4);
}

/* Two replicas stop when either fails, so they become three where there are three nodes. */
static u32 tolerant(const struct check *k, u32 replicas)
{
    return replicas == 2 && core_nodes_up(k->core) >= 3 ? 3 : replicas;
}

static bool take_replicas(struct check *k)
{
    u32 replicas = k->change->replicas, up = core_nodes_up(k->core);

    if (replicas > CORE_VOTERS_MAX)
        return refuse(k, CORE_TOPIC_BAD_REPLICAS, "a partition has at most %d replicas",
                      CORE_VOTERS_MAX);
    if (replicas > up && !is_import(k))
        return refuse(k, CORE_TOPIC_BAD_REPLICAS,
                      "a replication factor of %u needs as many nodes, and %u %s up", replicas, up,
                      up == 1 ? "is" : "are");
    if (replicas) k->decision->replicas = is_import(k) ? replicas : tolerant(k, replicas);
    return true;
}

static bool check_nodes(struct check *k, size_t first, u32 count)
{
    const struct core_keyspace placed = {.texts[CORE_DATACENTRES] = k->decision->datacentres};

    for (u32 i = 0; i < count; i++) {
        u32 id = assignment_node(k->change->assignment, first + i);
        const struct core_node *n = core_find_node(k->core, id);
        if (!n || n->state != CORE_UP)
            return refuse(k, CORE_TOPIC_BAD_ASSIGNMENT,
                          "the assignment names node %d, which is not a member that is up",
                          (i32)id);
        if (!core_may_hold(&placed, n))
            return refuse(k, CORE_TOPIC_BAD_ASSIGNMENT, "node %u is outside datacentres=%.*s", id,
                          STR_ARG(k->decision->datacentres));
        for (u32 j = 0; j < i; j++)
            if (assignment_node(k->change->assignment, first + j) == id)
                return refuse(k, CORE_TOPIC_BAD_ASSIGNMENT,
                              "the assignment names node %u twice for one partition", id);
    }
    return true;
}

static bool take_assignment(struct check *k, u32 partitions)
{
    size_t bytes = k->change->assignment.len, unit = (size_t)partitions * sizeof(u32);

    if (!bytes) return true;
    if (!unit || bytes % unit || bytes / unit > CORE_VOTERS_MAX)
        return refuse(k, CORE_TOPIC_BAD_ASSIGNMENT,
                      "an assignment names the same number of nodes, 1 to %d, for each of the %u "
                      "partitions that it places",
                      CORE_VOTERS_MAX, partitions);
    u32 each = k->decision->nodes_each = (u32)(bytes / unit);
    for (u32 i = 0; i < partitions; i++)
        if (!check_nodes(k, (size_t)i * each, each)) return false;
    return true;
}

/* ---- settings ---- */

static bool take_settings(struct check *k, enum core_topic_scope scope)
{
    struct core_topic_config *config = &k->decision->config;

    for (u32 s = 0; s < CORE_TOPIC_SETTINGS; s++) {
        const struct core_topic_setting_info *info = core_topic_setting_info(s);
        if (k->change->unset & CORE_TOPIC_BIT(s)) {
            config->is_set &= ~CORE_TOPIC_BIT(s);
            config->values[s] = 0;
        }
        if (!core_topic_config_has(&k->change->set, s)) continue;
        if (!info->names[scope])
            return refuse(k, CORE_TOPIC_BAD_SETTING, "%s is not a setting of %s",
                          info->names[!scope], scope == CORE_OF_TOPIC ? "a topic" : "the cluster");
        if (k->core->cluster.version < info->level)
            return refuse(
                k, CORE_TOPIC_NEEDS_LEVEL,
                "%s needs format level %u: upgrade every node, then run quorate version raise",
                info->names[scope], info->level);
        if (k->core->cluster.version < 4 &&
            core_topic_value_needs_level_4(s, k->change->set.values[s]))
            return refuse(k, CORE_TOPIC_BAD_SETTING,
                          "this value of %s needs format level 4: upgrade every node, then run "
                          "quorate version raise",
                          info->names[scope]);
        core_topic_config_put(config, s, k->change->set.values[s]);
    }
    return true;
}

static i64 new_value(const struct check *k, enum core_topic_setting s, enum core_topic_scope scope)
{
    const struct core_topic_config *config = &k->decision->config;

    if (core_topic_config_has(config, s)) return config->values[s];
    return scope == CORE_OF_TOPIC ? cluster_setting(k, s) : core_topic_setting_info(s)->normal;
}

/* `low` must be at most `high`, or with a `gap` of 1 below it. */
static bool check_order(struct check *k, enum core_topic_scope scope, enum core_topic_setting low,
                        enum core_topic_setting high, i64 gap)
{
    return new_value(k, low, scope) <= new_value(k, high, scope) - gap ||
           refuse(k, CORE_TOPIC_BAD_SETTING, "%s must %s %s",
                  core_topic_setting_info(low)->names[scope], gap ? "be below" : "not exceed",
                  core_topic_setting_info(high)->names[scope]);
}

static bool check_compaction_lags(struct check *k, enum core_topic_scope scope)
{
    return check_order(k, scope, CORE_TOPIC_MIN_COMPACTION_LAG_MS, CORE_TOPIC_MAX_COMPACTION_LAG_MS,
                       0);
}

static bool check_min_insync(struct check *k, u32 replicas)
{
    i64 wanted = k->decision->config.values[CORE_TOPIC_MIN_INSYNC_REPLICAS];

    return k->core->cluster.version >= 4 || wanted <= replicas / 2 + 1 ||
           refuse(
               k, CORE_TOPIC_BAD_SETTING,
               "min.insync.replicas=%lld is more than a majority of %u replica%s, and a majority "
               "acknowledges a record: use at most %u",
               (long long)wanted, replicas, replicas == 1 ? "" : "s", replicas / 2 + 1);
}

/* The fewest replicas that a partition will have. Assignments end with a new replication factor. */
static u32 fewest_replicas(const struct check *k)
{
    const struct core_keyspace *topic = k->change->replicas ? NULL : k->decision->topic;
    u32 fewest = topic ? CORE_VOTERS_MAX : k->decision->replicas;

    for (u32 i = 0; topic && i < topic->part_count; i++)
        fewest = (u32)u64_min(fewest, core_part_wanted(k->core, topic->parts[i]));
    if (!topic || k->decision->partitions == topic->part_count) return fewest;
    return (u32)u64_min(fewest,
                        k->decision->nodes_each ? k->decision->nodes_each : k->decision->replicas);
}

/* Without a quota, a group that has stopped would fill the disks of all tenants. */
static bool take_retain_for(struct check *k)
{
    str list = k->change->retain_for;
    struct topic_decision *d = k->decision;

    if (list.len && k->core->cluster.version < 4)
        return refuse(k, CORE_TOPIC_NEEDS_LEVEL,
                      "retain-for needs format level 4: upgrade every node, then run quorate "
                      "version raise");
    if (list.len && !core_retain_for_is_valid(list))
        return refuse(k, CORE_TOPIC_BAD_SETTING,
                      "retain-for is a list of groups like billing,audit, of at most %d bytes, or "
                      "none",
                      CORE_TEXT_BYTES_MAX);
    if (list.len) d->retain_for = str_equal(list, STR("none")) ? STR("") : list;
    return !d->retain_for.len || d->config.values[CORE_TOPIC_DISK_QUOTA] ||
           refuse(k, CORE_TOPIC_BAD_SETTING,
                  "a topic with retain-for needs disk-quota (quorate.disk.quota.bytes), the size "
                  "at which producers are refused");
}

static bool take_topic_settings(struct check *k)
{
    if (!take_settings(k, CORE_OF_TOPIC) || !take_retain_for(k)) return false;
    if (new_value(k, CORE_TOPIC_DURABILITY, CORE_OF_TOPIC) &&
        (new_value(k, CORE_TOPIC_FLUSH_MESSAGES, CORE_OF_TOPIC) != INT64_MAX ||
         new_value(k, CORE_TOPIC_FLUSH_MS, CORE_OF_TOPIC) != INT64_MAX))
        return refuse(k, CORE_TOPIC_BAD_SETTING,
                      "flush.messages and flush.ms need quorate.durability=disk");
    return (is_import(k) || check_compaction_lags(k, CORE_OF_TOPIC)) &&
           check_min_insync(k, fewest_replicas(k));
}

/* ---- the actions ---- */

static bool check_create(struct check *k)
{
    struct topic_decision *d = k->decision;
    u32 partitions = k->change->partitions;

    d->replicas = tolerant(k, (u32)cluster_setting(k, CORE_TOPIC_DEFAULT_REPLICATION_FACTOR));
    if (!partitions) partitions = (u32)cluster_setting(k, CORE_TOPIC_NUM_PARTITIONS);
    if (!check_new_name(k) || !take_placement(k) || !take_partitions(k, partitions) ||
        !take_replicas(k) || !take_assignment(k, partitions))
        return false;
    if (d->nodes_each) d->replicas = d->nodes_each;
    return take_topic_settings(k);
}

static bool check_import(struct check *k)
{
    if (k->core->cluster.version >= 4) return check_create(k);
    return refuse(k, CORE_TOPIC_NEEDS_LEVEL, "the import of a topic needs format level 4");
}

static bool check_create_on_use(struct check *k)
{
    if (!cluster_setting(k, CORE_TOPIC_AUTO_CREATE))
        return refuse(k, CORE_TOPIC_DISABLED,
                      "topics are not created on first use (auto.create.topics.enable=false)");
    return check_create(k);
}

/* As in Kafka, added partitions get as many replicas as a reassignment has given partition 0. */
static void inherit_replicas(struct check *k)
{
    struct topic_decision *d = k->decision;

    if (k->core->cluster.version < 4 || k->change->assignment.len) return;
    d->replicas = (u32)u64_max(d->replicas, d->topic->parts[0]->assigned_count);
}

static bool check_alter(struct check *k)
{
    const struct core_topic_change *change = k->change;

    if (!find_topic(k) || !take_placement(k)) return false;
    const struct core_keyspace *topic = k->decision->topic;
    if (change->if_changed && change->if_changed != topic->changed)
        return refuse(k, CORE_TOPIC_STALE, "topic %.*s was changed concurrently: try again",
                      STR_ARG(core_str(&topic->name)));
    if (change->partitions && !take_partitions(k, change->partitions)) return false;
    if (change->partitions) inherit_replicas(k);
    return take_replicas(k) && take_assignment(k, k->decision->partitions - topic->part_count) &&
           take_topic_settings(k);
}

static bool check_delete(struct check *k)
{
    if (!cluster_setting(k, CORE_TOPIC_DELETE_ENABLE))
        return refuse(k, CORE_TOPIC_DISABLED,
                      "deleting topics is turned off (delete.topic.enable=false)");
    return find_topic(k);
}

static bool check_assign(struct check *k)
{
    const struct topic_decision *d = k->decision;

    if (!find_topic(k)) return false;
    if (k->change->partitions >= d->partitions)
        return refuse(k, CORE_TOPIC_UNKNOWN, "topic %.*s has no partition %d",
                      STR_ARG(core_str(&d->topic->name)), (i32)k->change->partitions);
    return take_assignment(k, 1) &&
           check_min_insync(k, d->nodes_each ? d->nodes_each : d->replicas);
}

static bool check_defaults(struct check *k)
{
    enum { USUAL_REPLICAS = 3 };

    k->decision->config = k->core->cluster.topic_defaults;
    return take_settings(k, CORE_OF_CLUSTER) && check_compaction_lags(k, CORE_OF_CLUSTER) &&
           check_min_insync(k, USUAL_REPLICAS) &&
           check_order(k, CORE_OF_CLUSTER, CORE_TOPIC_GROUP_MIN_SESSION_MS,
                       CORE_TOPIC_GROUP_MAX_SESSION_MS, 0) &&
           check_order(k, CORE_OF_CLUSTER, CORE_TOPIC_CONSUMER_HEARTBEAT_MS,
                       CORE_TOPIC_CONSUMER_SESSION_MS, 1);
}

static bool check_coordinator(struct check *k)
{
    if (core_coordinator(k->core))
        return refuse(k, CORE_TOPIC_EXISTS, "the group coordinator already exists");
    return check_room(k, 1, CORE_COORDINATOR_PARTITIONS, true);
}

enum core_topic_refusal core_topic_decide(const struct core *c,
                                          const struct core_topic_change *change,
                                          struct topic_decision *out, struct buf *reason)
{
    static bool (*const checks[CORE_TOPIC_ACTIONS_END])(struct check *) = {
        [CORE_TOPIC_CREATE] = check_create,
        [CORE_TOPIC_CREATE_ON_USE] = check_create_on_use,
        [CORE_TOPIC_ALTER] = check_alter,
        [CORE_TOPIC_DELETE] = check_delete,
        [CORE_TOPIC_ASSIGN] = check_assign,
        [CORE_TOPIC_SET_DEFAULTS] = check_defaults,
        [CORE_TOPIC_CREATE_COORDINATOR] = check_coordinator,
        [CORE_TOPIC_IMPORT] = check_import,
    };
    struct check k = {.core = c, .change = change, .decision = out, .reason = reason};

    assert(change->action > 0 && change->action < CORE_TOPIC_ACTIONS_END);
    *out = (struct topic_decision){0};
    if (!c || !c->founded)
        refuse(&k, CORE_TOPIC_STALE, "this node has no cluster map yet: try again");
    else if (c->cluster.version < CORE_TOPIC_LEVEL)
        refuse(&k, CORE_TOPIC_NEEDS_LEVEL,
               "topics need format level %d, and the cluster is at level %u: upgrade every node, "
               "then run quorate version raise",
               CORE_TOPIC_LEVEL, c->cluster.version);
    else
        checks[change->action](&k);
    return k.refusal;
}

enum core_topic_refusal core_topic_check(const struct core *c,
                                         const struct core_topic_change *change, struct buf *reason)
{
    struct topic_decision decision;

    return core_topic_decide(c, change, &decision, reason);
}
