#include "frontend/admin/backup_topics.h"

#include "base/hex.h"
#include "frontend/admin/admin_internal.h"
#include "frontend/admin/residency.h"
#include "frontend/admin/copies.h"
#include "model/core/hidden.h"
#include "model/core/regions.h"
#include "model/core/topics.h"

enum { CLUSTER_ONLY_SETTINGS = CORE_TOPIC_MAX_REQUESTS - CORE_TOPIC_AUTO_CREATE }; /* at least */
_Static_assert(CORE_TOPIC_SETTINGS - CLUSTER_ONLY_SETTINGS + 7 <= ADMIN_PARAMS_MAX,
               "a restore sends a topic at once");

const struct core_keyspace *admin_backup_keyspace(const struct core *map, str label)
{
    const u8 *colon = label.len ? memchr(label.at, ':', label.len) : NULL;

    if (core_hidden_labelled(map, label)) return core_hidden_labelled(map, label);
    if (!colon) return core_keyspace_named(map, label);
    str name = str_from(colon + 1, (size_t)(label.at + label.len - colon - 1));
    const struct core_keyspace *candidates[] = {core_topic_named(map, name), core_coordinator(map)};
    for (size_t i = 0; i < ARRAY_LEN(candidates); i++) {
        if (!candidates[i]) continue;
        struct core_text its = core_keyspace_label(candidates[i]);
        if (str_equal(core_str(&its), label)) return candidates[i];
    }
    return NULL;
}

bool admin_make_coordinator(struct admin_request *r, const struct core *map,
                            struct core_command *cmd)
{
    struct core_topic_change change = {.action = CORE_TOPIC_CREATE_COORDINATOR};
    struct buf reason = {0};

    bool is_refused = core_topic_check(map, &change, &reason);
    if (is_refused)
        admin_refuse(r->reply, 409, "REFUSED", "%.*s", STR_ARG(buf_str(&reason)));
    else
        core_topic_command(&change, &r->made, cmd);
    buf_done(&reason);
    return !is_refused;
}

/* With what the topic inherits from the cluster: under the shorter retention of another cluster, a
 * restored topic would lose its records. `k` NULL: the cluster's settings. */
static void put_settings(struct buf *out, const struct core *map, const struct core_keyspace *k)
{
    const struct core_topic_config *own = k ? &k->topic_config : &core_cluster(map)->topic_defaults;
    enum core_topic_scope scope = k ? CORE_OF_TOPIC : CORE_OF_CLUSTER;
    struct buf text = {0};
    bool first = true;

    buf_append_u8(out, '{');
    for (u32 s = 0; s < CORE_TOPIC_SETTINGS; s++) {
        const struct core_topic_setting_info *info = core_topic_setting_info(s);
        i64 value = core_topic_setting(map, k, s);
        bool is_set = core_topic_config_has(own, s) || value != info->normal;
        if (!is_set || !info->names[scope]) continue;
        buf_clear(&text);
        core_topic_setting_print(s, value, &text);
        json_put_text(out, &first, info->names[scope], buf_str(&text));
    }
    buf_append_u8(out, '}');
    buf_done(&text);
}

/* The replication factor alone does not tell how many replicas a topic has: a reassignment can add
 * some, and the default factor applies also in a cluster with fewer nodes. */
static void put_replication(struct buf *out, bool *first, const struct core *map,
                            const struct core_keyspace *topic)
{
    u64 assigned = 0;

    for (u32 i = 0; i < topic->part_count; i++)
        assigned = u64_max(assigned, topic->parts[i]->assigned_count);
    bool exceeds_majority = (u64)core_topic_setting(map, topic, CORE_TOPIC_MIN_INSYNC_REPLICAS) >
                            topic->settings[CORE_REPLICAS] / 2 + 1;
    if (assigned || exceeds_majority) json_put_number(out, first, "assigned-replicas", assigned);
    if (topic->settings[CORE_REPLICAS] > core_nodes_up_for_voters(map, topic))
        json_put_bool(out, first, "accepted-risk", true);
}

/* A new field stays in the row, so a rehearsal fails until a restore sets that field. */
void admin_put_portable_row(struct buf *out, bool *first, const struct core_keyspace *k)
{
    struct core_keyspace portable = *k;
    struct buf row = {0};

    portable.id = CORE_KEYSPACE_FIRST;
    portable.name.len = portable.key.len = 0;
    portable.number = 0;
    portable.first_term = portable.restore_state = 0;
    portable.changed = portable.lineage = portable.topic_since = portable.created_us = 0;
    portable.accepted_risk = false;
    core_keyspace_encode(&portable, &row);
    json_put_name(out, first, "row");
    buf_append_u8(out, '"');
    hex_append(out, buf_bytes(&row), row.len);
    buf_append_u8(out, '"');
    buf_done(&row);
}

void admin_put_kafka_keyspace(struct buf *out, const struct core *map,
                              const struct core_keyspace *k)
{
    struct core_text label = core_keyspace_label(k);
    struct buf key = {0};
    bool first = true;

    buf_append_u8(out, '{');
    json_put_text(out, &first, "name", core_str(&label));
    json_put_number(out, &first, "id", k->id);
    if (k->lineage) json_put_number(out, &first, "lineage", k->lineage);
    json_put_text(out, &first, "model", str_of(core_keyspace_model(k)->name));
    json_put_number(out, &first, "groups", k->part_count);
    json_put_number(out, &first, "replicas", k->settings[CORE_REPLICAS]);
    if (core_is_topic(k)) {
        char id[CORE_TOPIC_ID_TEXT_BYTES];
        core_topic_id_print(k->topic_id.bytes, id);
        json_put_text(out, &first, "topic-id", str_of(id));
        if (k->texts[CORE_RETAIN_FOR].len)
            json_put_text(out, &first, "retain-for", k->texts[CORE_RETAIN_FOR]);
        json_put_name(out, &first, "settings");
        put_settings(out, map, k);
        put_replication(out, &first, map, k);
        admin_put_topic_placement(out, &first, k);
        admin_put_portable_row(out, &first, k);
        admin_put_copy_records(out, map, k);
    }
    hex_append(&key, k->key.bytes, k->key.len);
    if (key.len) json_put_text(out, &first, "backup-key", buf_str(&key));
    buf_append_u8(out, '}');
    buf_done(&key);
}

void admin_put_kafka_defaults(struct buf *out, bool *first, const struct core *map)
{
    json_put_name(out, first, "kafka-settings");
    put_settings(out, map, NULL);
}
