#include "cli/backup/restore_topics.h"

#include "cli/backup/backup_cut.h"
#include "cli/backup/flags.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/keyspace_row.h"
#include "model/core/topics.h"
#include "replica/machine/entry.h"
#include "runtime/env/env_real.h"

#include <stdio.h>

static str topic_name(str label)
{
    size_t prefix = size_min(label.len, STR("topic:").len);

    return str_from(label.at + prefix, label.len - prefix);
}

static bool has_keyspace(const struct json *present, const char *member, str value)
{
    u32 all = json_get(present, 0, "keyspaces");

    for (u32 k = json_each(present, all, 0); k; k = json_each(present, all, k))
        if (str_equal(json_get_str(present, k, member), value)) return true;
    return false;
}

bool restore_topic_is_empty(struct restore_target t)
{
    bool has_records = true;

    if (!keyspace_get(t.call, t.name)) return false;
    if (!keyspace_item(&t.call->answer, 0, t.name)) return true;
    if (t.cluster->has_hidden && !restore_target_check(&t, &has_records)) return false;
    if (!has_records) return true;
    return !call_fail(t.call, "EXISTS",
                      "topic %.*s already exists: use --replace or --as NAME, or name what "
                      "to restore",
                      STR_ARG(topic_name(t.name)));
}

static bool append_parameter(struct buf *body, str name, str value)
{
    char plain[256], escaped[3 * sizeof plain];

    (void)snprintf(plain, sizeof plain, "%.*s", STR_ARG(value));
    if (value.len >= sizeof plain || !url_put(escaped, sizeof escaped, plain)) return false;
    buf_printf(body, "%s%.*s=%s", body->len ? "&" : "", STR_ARG(name), escaped);
    return true;
}

static i64 value_of(const struct json *j, u32 settings, enum core_topic_scope scope,
                    enum core_topic_setting s)
{
    const struct core_topic_setting_info *info = core_topic_setting_info(s);
    u32 member = info->names[scope] ? json_get(j, settings, info->names[scope]) : 0;
    struct buf reason = {0};
    i64 value;

    bool is_set = member &&
                  core_topic_setting_parse(scope, s, json_str(j, member), &value, &reason);
    buf_done(&reason);
    return is_set ? value : info->normal;
}

static i64 setting_in_backup(const struct json *manifest, u32 k, enum core_topic_setting s)
{
    return value_of(manifest, json_get(manifest, k, "settings"), CORE_OF_TOPIC, s);
}

/* ---- The plan of a topic. Reassignments and changes of the cluster's defaults lead to states that
 * no new topic may have. An import takes such a state. Below format level 4,
 * the plan is the nearest state that a new topic may have. ---- */

struct topic_plan {
    struct core_topic_config config;
    u64 inherited; /* a bit for each setting that the source topic took from its cluster */
    u64 replicas;  /* 0: the cluster's default */
    bool is_import;
};

/* False: a setting is unknown or invalid. */
static bool read_settings(const struct json *manifest, u32 k, struct core_topic_config *out)
{
    u32 settings = json_get(manifest, k, "settings");
    struct buf reason = {0};
    bool is_valid = settings;

    for (u32 m = 0; is_valid && (m = json_each(manifest, settings, m));) {
        enum core_topic_setting s = core_topic_setting_named(CORE_OF_TOPIC, json_name(manifest, m));
        i64 value;
        is_valid = s < CORE_TOPIC_SETTINGS &&
                   core_topic_setting_parse(CORE_OF_TOPIC, s, json_str(manifest, m), &value,
                                            &reason);
        if (is_valid) core_topic_config_put(out, s, value);
    }
    buf_done(&reason);
    return is_valid;
}

/* A cluster with too few nodes refuses the topic, unless the operator accepts fewer replicas or the
 * source had too few nodes as well. */
static bool plan_replicas(struct verb_call *call, const struct json *manifest, u32 k,
                          struct topic_plan *plan)
{
    u64 min_insync = (u64)plan->config.values[CORE_TOPIC_MIN_INSYNC_REPLICAS]; /* 0: not set */
    u64 assigned = json_get_u64(manifest, k, "assigned-replicas"), up;
    bool accepts_fewer = call->accept_risk || json_get_true(manifest, k, "accepted-risk");

    /* Without assigned-replicas, min.insync.replicas was at most a majority of each partition. */
    u64 implied = min_insync ? 2 * (min_insync - 1) : 0;
    if (json_get(manifest, k, "assigned-replicas")) implied = u64_min(implied, assigned);
    plan->replicas = u64_max(json_get_u64(manifest, k, "replicas"), implied);
    if (!restore_count_nodes_up(call, &up)) return false;
    bool lacks_nodes = up < plan->replicas &&
                       !(plan->is_import && json_get_true(manifest, k, "accepted-risk"));
    plan->is_import &= accepts_fewer || !lacks_nodes;
    if (accepts_fewer && lacks_nodes)
        plan->replicas = 0;
    else
        plan->replicas = u64_max(plan->replicas, u64_min(assigned, up));
    return true;
}

static void adjust(struct topic_plan *plan, str topic, enum core_topic_setting s, i64 value)
{
    (void)fprintf(stderr, "topic %.*s is restored with %s=%lld instead of %lld\n", STR_ARG(topic),
                  core_topic_setting_info(s)->names[CORE_OF_TOPIC], (long long)value,
                  (long long)plan->config.values[s]);
    core_topic_config_put(&plan->config, s, value);
}

/* The manifest omits a setting that had its built-in default. Where this cluster has another default,
 * the topic must not inherit it: retention or compaction would delete records of the backup. */
static bool plan_settings(struct verb_call *call, str topic, struct topic_plan *plan)
{
    static const enum core_topic_setting deleting[] = {
        CORE_TOPIC_CLEANUP_POLICY, CORE_TOPIC_RETENTION_MS, CORE_TOPIC_RETENTION_BYTES,
        CORE_TOPIC_MIN_COMPACTION_LAG_MS, CORE_TOPIC_MAX_COMPACTION_LAG_MS};
    struct core_topic_config *config = &plan->config;

    if (!call_get(call, "/v1/kafka/settings")) return false;
    u32 defaults = json_get(&call->answer, 0, "settings");
    for (size_t i = 0; i < ARRAY_LEN(deleting); i++) {
        const struct core_topic_setting_info *info = core_topic_setting_info(deleting[i]);
        if (!core_topic_config_has(config, deleting[i]) &&
            json_get(&call->answer, defaults, info->names[CORE_OF_CLUSTER]))
            core_topic_config_put(config, deleting[i], info->normal);
    }
    for (u32 s = 0; plan->is_import && s < CORE_TOPIC_SETTINGS; s++) {
        if (!(plan->inherited & config->is_set & CORE_TOPIC_BIT(s))) continue;
        i64 here = value_of(&call->answer, defaults, CORE_OF_CLUSTER, s);
        if (s == CORE_TOPIC_MIN_INSYNC_REPLICAS && plan->replicas)
            here = (i64)u64_min((u64)here, plan->replicas);
        if (here != config->values[s]) continue;
        config->is_set &= ~CORE_TOPIC_BIT(s); /* the topic inherits that value again */
        config->values[s] = 0;
    }
    if (backup_flags(call)->keep_records)
        core_topic_config_put(config, CORE_TOPIC_RETENTION_MS, -1);

    i64 min_lag = config->values[CORE_TOPIC_MIN_COMPACTION_LAG_MS];
    if (!plan->is_import && core_topic_config_has(config, CORE_TOPIC_MAX_COMPACTION_LAG_MS) &&
        config->values[CORE_TOPIC_MAX_COMPACTION_LAG_MS] < min_lag)
        adjust(plan, topic, CORE_TOPIC_MAX_COMPACTION_LAG_MS, min_lag);

    i64 replicas = plan->replicas ? (i64)plan->replicas
                                  : value_of(&call->answer, defaults, CORE_OF_CLUSTER,
                                             CORE_TOPIC_DEFAULT_REPLICATION_FACTOR);
    if ((!plan->is_import || !plan->replicas) &&
        config->values[CORE_TOPIC_MIN_INSYNC_REPLICAS] > replicas / 2 + 1)
        adjust(plan, topic, CORE_TOPIC_MIN_INSYNC_REPLICAS, replicas / 2 + 1);
    return true;
}

/* No value of a setting needs escaping. */
static void append_plan(struct buf *body, const struct topic_plan *plan)
{
    if (plan->is_import) buf_append_text(body, "&import=1");
    if (plan->replicas) buf_printf(body, "&replicas=%lu", plan->replicas);
    for (u32 s = 0; s < CORE_TOPIC_SETTINGS; s++) {
        if (!core_topic_config_has(&plan->config, s)) continue;
        buf_printf(body, "&%s=", core_topic_setting_info(s)->names[CORE_OF_TOPIC]);
        core_topic_setting_print(s, plan->config.values[s], body);
    }
}

static const char *const protections[] = {"datacentres", "residency", "retain-for"};

static bool append_member(struct buf *body, const struct json *j, u32 k, const char *name)
{
    return !json_get(j, k, name) || append_parameter(body, str_of(name), json_get_str(j, k, name));
}

static bool append_placement(struct buf *body, const struct json *j, u32 k)
{
    return append_member(body, j, k, "datacentres") && append_member(body, j, k, "residency");
}

bool restore_topic_create(const struct restore_target *t, const struct json *manifest, u32 k)
{
    struct verb_call *call = t->call;
    const struct json *j = manifest;
    struct topic_plan plan = {.is_import = t->cluster->has_hidden};
    struct core_keyspace row;
    struct buf body = {0};

    bool is_valid = keyspace_row_read(j, k, &row) && read_settings(j, k, &plan.config) &&
                    append_parameter(&body, STR("name"), topic_name(t->name)) &&
                    (backup_flags(call)->as ||
                     append_parameter(&body, STR("topic-id"), json_get_str(j, k, "topic-id"))) &&
                    (backup_flags(call)->one_node || append_placement(&body, j, k)) &&
                    append_member(&body, j, k, "retain-for") &&
                    append_parameter(&body, STR("partitions"), json_get_str(j, k, "groups"));
    if (!is_valid) call_fail(call, "CORRUPT", "the manifest describes an invalid topic");
    if (is_valid && json_get(j, k, "row")) plan.inherited = ~row.topic_config.is_set;
    bool ok = is_valid && plan_replicas(call, j, k, &plan) &&
              plan_settings(call, topic_name(t->name), &plan);
    if (ok) append_plan(&body, &plan);
    ok = ok && call_post_plain(call, "/v1/topics", buf_str(&body));
    buf_done(&body);
    return ok;
}

bool restore_topic_alter(const struct restore_target *t, const struct json *manifest, u32 k)
{
    struct verb_call *call = t->call;
    u32 there = keyspace_item(&call->answer, 0, t->name);
    u64 partitions = json_get_u64(manifest, k, "groups");
    char path[CORE_NAME_BYTES_MAX + 16];
    struct buf body = {0};

    for (u32 i = 0; i < ARRAY_LEN(protections) && !call->accept_risk; i++) {
        str wanted = json_get_str(manifest, k, protections[i]);
        if (wanted.len && !str_equal(wanted, json_get_str(&call->answer, there, protections[i])))
            return !call_fail(
                call, "REFUSED",
                "%.*s exists without the backup's %s=%.*s: set that, or pass --accept-risk",
                STR_ARG(t->name), protections[i], STR_ARG(wanted));
    }
    if (json_get_u64(&call->answer, there, "groups") < partitions)
        buf_printf(&body, "partitions=%lu", partitions);
    if (backup_flags(call)->keep_records)
        (void)append_parameter(&body, STR("retention.ms"), STR("-1"));
    (void)snprintf(path, sizeof path, "/v1/topics/%.*s", STR_ARG(topic_name(t->name)));
    bool ok = !body.len || call_post_plain(call, path, buf_str(&body));
    buf_done(&body);
    return ok;
}

void restore_topic_warn_if_expired(const struct restore_target *t, const struct json *manifest,
                                   u32 root, u32 k)
{
    i64 retention_ms = setting_in_backup(manifest, k, CORE_TOPIC_RETENTION_MS);
    bool deletes = setting_in_backup(manifest, k, CORE_TOPIC_CLEANUP_POLICY) & CORE_CLEANUP_DELETE;
    i64 age_ms = ((i64)env_real_wall_us() - (i64)hlc_us(backup_data_stamp(manifest, root))) / 1000;

    if (backup_flags(t->call)->keep_records || !deletes || retention_ms < 0 ||
        age_ms <= retention_ms)
        return;
    (void)fprintf(stderr,
                  "topic %.*s: the backup is older than retention.ms, so retention deletes the "
                  "restored records; to keep them, restore again with --replace "
                  "--keep-records\n",
                  STR_ARG(topic_name(t->name)));
}

bool restore_coordinator_create(struct verb_call *call)
{
    if (!call_get(call, BACKUP_KEYSPACES_PATH)) return false;
    return has_keyspace(&call->answer, "model", STR("coordinator")) ||
           call_post_plain(call, "/v1/backup/coordinator", STR(""));
}

bool restore_kafka_settings(struct verb_call *call, const struct json *manifest, u32 root,
                            enum restore_settings_mode mode, u32 *changed)
{
    const struct json *j = manifest, *here = &call->answer;
    u32 wanted = json_get(j, root, "kafka-settings"), count = 0;
    struct buf body = {0};
    bool ok = true;

    if (!wanted || !json_count(j, wanted)) return true;
    if (!call_get(call, BACKUP_KEYSPACES_PATH)) return false;
    u32 present = json_get(here, 0, "kafka-settings");
    for (u32 s = json_each(j, wanted, 0); s; s = json_each(j, wanted, s)) {
        char name[128];
        (void)snprintf(name, sizeof name, "%.*s", STR_ARG(json_name(j, s)));
        if (!present || !str_equal(json_get_str(here, present, name), json_str(j, s)))
            count += append_parameter(&body, json_name(j, s), json_str(j, s));
    }
    bool is_untouched = !present || !json_count(here, present);
    if (count && (mode == RESTORE_ALWAYS || (mode == RESTORE_IF_UNTOUCHED && is_untouched))) {
        ok = call_post_plain(call, "/v1/kafka/settings", buf_str(&body));
        *changed += count;
    } else if (count) {
        (void)fprintf(stderr,
                      "the cluster keeps its Kafka settings; to apply those of the backup: "
                      "quorate restore %s --only settings\n",
                      call->words[0]);
    }
    buf_done(&body);
    return ok;
}
