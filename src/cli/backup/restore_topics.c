#include "cli/backup/restore_topics.h"

#include "cli/backup/backup_cut.h"
#include "model/core/topics.h"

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
        is_valid = append_parameter(&body, json_name(j, s), json_str(j, s));
    if (!is_valid) call_fail(call, "CORRUPT", "the manifest describes an invalid topic");
    bool ok = is_valid && append_replicas(call, json_get_u64(j, k, "replicas"), &body) &&
              call_post_plain(call, "/v1/topics", buf_str(&body));
    if (ok) buf_append(ids, id, sizeof id);
    buf_done(&body);
    return ok;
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
