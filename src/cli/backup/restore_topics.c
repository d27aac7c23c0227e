#include "cli/backup/restore_topics.h"

#include "cli/backup/backup_cut.h"
#include "model/core/topics.h"
#include "replica/machine/entry.h"
#include "runtime/env/env_real.h"

#include <stdio.h>

static str topic_name(const struct json *manifest, u32 k)
{
    str label = json_get_str(manifest, k, "name");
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

bool restore_topic_is_absent(struct verb_call *call, const struct json *present,
                             const struct json *manifest, u32 k)
{
    if (!has_keyspace(present, "name", json_get_str(manifest, k, "name"))) return true;
    return !call_fail(call, "EXISTS",
                      "topic %.*s already exists: delete it (quorate topic delete), or name what "
                      "to restore",
                      STR_ARG(topic_name(manifest, k)));
}

static bool append_parameter(struct buf *body, str name, str value)
{
    char plain[256], escaped[3 * sizeof plain];

    (void)snprintf(plain, sizeof plain, "%.*s", STR_ARG(value));
    if (value.len >= sizeof plain || !url_put(escaped, sizeof escaped, plain)) return false;
    buf_printf(body, "%s%.*s=%s", body->len ? "&" : "", STR_ARG(name), escaped);
    return true;
}

/* A cluster with too few nodes refuses the topic, unless the operator accepts fewer replicas. */
static bool append_replicas(struct verb_call *call, u64 replicas, struct buf *body)
{
    if (call->accept_risk && !call_get(call, "/v1/nodes")) return false;
    bool takes_default = call->accept_risk &&
                         json_count(&call->answer, json_get(&call->answer, 0, "nodes")) < replicas;
    if (!takes_default) buf_printf(body, "&replicas=%lu", replicas);
    return true;
}

static bool is_suspended(const struct verb_call *call, str setting)
{
    return call->keep_records && str_equal(setting, STR("retention.ms"));
}

/* The manifest omits a setting that had its built-in default. Where this cluster has another default,
 * the topic must not inherit it: retention or compaction would delete records of the backup. */
static bool append_built_in_defaults(struct verb_call *call, const struct json *manifest,
                                     u32 settings, struct buf *body)
{
    static const enum core_topic_setting deleting[] = {
        CORE_TOPIC_CLEANUP_POLICY, CORE_TOPIC_RETENTION_MS, CORE_TOPIC_RETENTION_BYTES};

    if (!call_get(call, "/v1/kafka/settings")) return false;
    u32 defaults = json_get(&call->answer, 0, "settings");
    for (size_t i = 0; i < ARRAY_LEN(deleting); i++) {
        const struct core_topic_setting_info *info = core_topic_setting_info(deleting[i]);
        if (json_get(manifest, settings, info->names[CORE_OF_TOPIC]) ||
            !json_get(&call->answer, defaults, info->names[CORE_OF_CLUSTER]) ||
            is_suspended(call, str_of(info->names[CORE_OF_TOPIC])))
            continue;
        buf_printf(body, "&%s=", info->names[CORE_OF_TOPIC]);
        core_topic_setting_print(deleting[i], info->normal, body);
    }
    return true;
}

bool restore_topic_create(struct verb_call *call, const struct json *manifest, u32 k,
                          struct buf *ids)
{
    const struct json *j = manifest;
    u32 settings = json_get(j, k, "settings");
    struct buf body = {0};
    u8 id[16];

    bool is_valid = settings && core_topic_id_parse(json_get_str(j, k, "topic-id"), id) &&
                    append_parameter(&body, STR("name"), topic_name(j, k)) &&
                    append_parameter(&body, STR("topic-id"), json_get_str(j, k, "topic-id")) &&
                    append_parameter(&body, STR("partitions"), json_get_str(j, k, "groups"));
    for (u32 s = is_valid ? json_each(j, settings, 0) : 0; s && is_valid;
         s = json_each(j, settings, s))
        is_valid = is_suspended(call, json_name(j, s)) ||
                   append_parameter(&body, json_name(j, s), json_str(j, s));
    if (call->keep_records) buf_append_text(&body, "&retention.ms=-1");
    if (!is_valid) call_fail(call, "CORRUPT", "the manifest describes an invalid topic");
    bool ok = is_valid && append_replicas(call, json_get_u64(j, k, "replicas"), &body) &&
              append_built_in_defaults(call, j, settings, &body) &&
              call_post_plain(call, "/v1/topics", buf_str(&body));
    if (ok) buf_append(ids, id, sizeof id);
    buf_done(&body);
    return ok;
}

static i64 setting_in_backup(const struct json *manifest, u32 k, enum core_topic_setting s)
{
    const struct core_topic_setting_info *info = core_topic_setting_info(s);
    str text = json_get_str(manifest, json_get(manifest, k, "settings"),
                            info->names[CORE_OF_TOPIC]);
    struct buf reason = {0};
    i64 value;

    bool is_set = text.len && core_topic_setting_parse(CORE_OF_TOPIC, s, text, &value, &reason);
    buf_done(&reason);
    return is_set ? value : info->normal;
}

void restore_topic_warn_if_expired(const struct verb_call *call, const struct json *manifest,
                                   u32 root, u32 k)
{
    i64 retention_ms = setting_in_backup(manifest, k, CORE_TOPIC_RETENTION_MS);
    bool deletes = setting_in_backup(manifest, k, CORE_TOPIC_CLEANUP_POLICY) & CORE_CLEANUP_DELETE;
    i64 age_ms = ((i64)env_real_wall_us() - (i64)hlc_us(json_get_u64(manifest, root, "stamp"))) /
                 1000;

    if (call->keep_records || !deletes || retention_ms < 0 || age_ms <= retention_ms) return;
    (void)fprintf(stderr,
                  "topic %.*s: the backup is older than retention.ms, so retention deletes the "
                  "restored records; to keep them, delete the topic and restore it with "
                  "--keep-records\n",
                  STR_ARG(topic_name(manifest, k)));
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
