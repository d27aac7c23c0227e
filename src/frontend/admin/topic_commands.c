/* POSTs that change topics. Settings have Kafka's names, and their values may have Quorate's units:
 * retention.ms=7d, retention.bytes=10gb. The value `default` resets a setting. */
#include "frontend/admin/topics.h"

#include "frontend/admin/restore.h"

#include <stdio.h>

const struct core_keyspace *admin_find_topic(struct admin_request *r, const struct core *map)
{
    const struct core_keyspace *topic = core_topic_named(map, r->name);

    if (!topic)
        admin_refuse(r->reply, 404, "NOSUCH",
                     "there is no topic %.*s; quorate topic list shows them", STR_ARG(r->name));
    return topic;
}

/* ---- settings ---- */

static bool ends_with(const char *name, const char *end)
{
    size_t len = strlen(name), end_len = strlen(end);

    return len >= end_len && strcmp(name + len - end_len, end) == 0;
}

/* False: the value has no unit that the setting could use. */
static bool apply_unit(const char *name, str value, i64 *out)
{
    bool is_time = ends_with(name, ".ms"), is_size = ends_with(name, ".bytes");
    u64 number;

    if (str_to_i64(value, out)) return false;
    *out = -1;
    if ((is_time || is_size) && str_equal(value, STR("unlimited"))) return true;
    if (is_time &&
        core_time_parse(value, INT64_MAX / 1000, &number)) /* beyond the range of nanos too */
        number *= 1000;
    else if (!(is_size ? units_parse_bytes(value, UNITS_K_IS_1000, &number)
                       : is_time && units_parse_duration_in(value, NANOS_MS, &number)))
        return false;
    *out = (i64)number;
    return number <= INT64_MAX;
}

static enum core_topic_setting setting_named(enum core_topic_scope scope, str name)
{
    if (scope == CORE_OF_TOPIC && str_equal(name, STR("retention"))) return CORE_TOPIC_RETENTION_MS;
    if (scope == CORE_OF_TOPIC && str_equal(name, STR("durability"))) return CORE_TOPIC_DURABILITY;
    if (scope == CORE_OF_TOPIC && str_equal(name, STR("max-requests")))
        return CORE_TOPIC_MAX_REQUESTS;
    if (scope == CORE_OF_TOPIC && str_equal(name, STR("disk-quota"))) return CORE_TOPIC_DISK_QUOTA;
    if (scope == CORE_OF_TOPIC && str_equal(name, STR("weight"))) return CORE_TOPIC_WEIGHT;
    if (scope == CORE_OF_TOPIC && str_equal(name, STR("priority"))) return CORE_TOPIC_PRIORITY;
    return core_topic_setting_named(scope, name);
}

bool admin_take_topic_setting(enum core_topic_scope scope, const struct admin_param *p,
                              struct core_topic_change *change, struct buf *reason)
{
    enum core_topic_setting s = setting_named(scope, p->name);
    str text = p->value;
    char digits[24];
    i64 value;

    if (s == CORE_TOPIC_SETTINGS) {
        buf_printf(reason, "there is no setting %.*s; quorate topic %s lists them",
                   STR_ARG(p->name), scope == CORE_OF_TOPIC ? "describe NAME --json" : "defaults");
        return false;
    }
    if ((change->set.is_set | change->unset) & CORE_TOPIC_BIT(s)) {
        buf_printf(reason, "%.*s is given twice", STR_ARG(p->name));
        return false;
    }
    if (str_equal(text, STR("default"))) {
        change->unset |= CORE_TOPIC_BIT(s);
        return true;
    }
    /* A bare number would be milliseconds to Kafka's users, and seconds to Quorate's. */
    if (str_equal(p->name, STR("retention")) && str_to_i64(text, &value)) {
        buf_append_text(reason,
                        "retention needs a unit, as in 90s, 30m, 12h or 7d, or is unlimited");
        return false;
    }
    if (apply_unit(core_topic_setting_info(s)->names[scope], text, &value)) {
        snprintf(digits, sizeof digits, "%lld", (long long)value);
        text = str_of(digits);
    }
    if (!core_topic_setting_parse(scope, s, text, &value, reason)) return false;
    core_topic_config_put(&change->set, s, value);
    return true;
}

/* Every parameter that has no other meaning. */
static bool take_settings(struct admin_request *r, enum core_topic_scope scope,
                          struct core_topic_change *change)
{
    struct buf reason = {0};
    bool is_good = true;

    for (u32 i = 0; is_good && i < r->params->count; i++) {
        struct admin_param *p = &r->params->rows[i];
        if (!p->used) is_good = admin_take_topic_setting(scope, p, change, &reason);
        p->used = true;
    }
    if (!is_good) admin_refuse(r->reply, 400, "INVALID", "%.*s", STR_ARG(buf_str(&reason)));
    buf_done(&reason);
    return is_good;
}

/* ---- commands ---- */

static bool take_count(struct admin_request *r, const char *name, u32 *out)
{
    i64 count;

    if (!admin_param_is_given(r->params, name)) return true;
    if (!str_to_i64(admin_param(r->params, name), &count) || count < 1 || count > INT32_MAX) {
        admin_refuse(r->reply, 400, "INVALID", "%s must be a whole number of at least 1", name);
        return false;
    }
    *out = (u32)count;
    return true;
}

static bool make(struct admin_request *r, const struct core *map,
                 const struct core_topic_change *change, struct core_command *cmd)
{
    struct buf reason = {0};
    enum core_topic_refusal refusal = core_topic_check(map, change, &reason);

    if (refusal)
        admin_refuse(r->reply, 409, core_status_name(core_topic_refusal_status(refusal)), "%.*s",
                     STR_ARG(buf_str(&reason)));
    else
        core_topic_command(change, &r->made, cmd);
    buf_done(&reason);
    return !refusal;
}

static bool make_with_parameters(struct admin_request *r, const struct core *map,
                                 struct core_topic_change *change, struct core_command *cmd)
{
    change->datacentres = admin_param(r->params, "datacentres");
    change->residency = admin_param(r->params, "residency");
    change->retain_for = admin_param(r->params, "retain-for");
    change->accepts_risk = admin_is_yes(r, "accept-risk");
    return take_count(r, "partitions", &change->partitions) &&
           take_count(r, "replicas", &change->replicas) &&
           take_settings(r, CORE_OF_TOPIC, change) && make(r, map, change, cmd);
}

bool admin_make_topic_create(struct admin_request *r, const struct core *map,
                             struct core_command *cmd)
{
    struct core_topic_change change = {.action = CORE_TOPIC_CREATE,
                                       .name = admin_param(r->params, "name")};
    str id = admin_param(r->params, "topic-id");

    if (admin_is_yes(r, "import")) change.action = CORE_TOPIC_IMPORT;
    if (id.len && !core_topic_id_parse(id, change.id.bytes)) {
        admin_refuse(r->reply, 400, "INVALID", "topic-id must be 22 characters of URL-safe Base64");
        return false;
    }
    /* Only a restore gives an id. If its records were refused, an empty topic would remain. */
    if (id.len && !admin_may_restore_topics(r->client)) {
        admin_refuse(r->reply, 403, "NOPERM",
                     "the restore of topics needs ~* +kafka.read +kafka.write, as role=writer has");
        return false;
    }
    return make_with_parameters(r, map, &change, cmd);
}

bool admin_make_topic_alter(struct admin_request *r, const struct core *map,
                            struct core_command *cmd)
{
    const struct core_keyspace *topic = admin_find_topic(r, map);

    if (!topic) return false;
    if (!admin_param_unknown(r->params).len) {
        admin_refuse(r->reply, 400, "INVALID",
                     "nothing to change: give partitions=TOTAL, replicas=N or a setting");
        return false;
    }
    struct core_topic_change change = {.action = CORE_TOPIC_ALTER, .id = topic->topic_id};
    return make_with_parameters(r, map, &change, cmd);
}

bool admin_make_topic_delete(struct admin_request *r, const struct core *map,
                             struct core_command *cmd)
{
    const struct core_keyspace *topic = admin_find_topic(r, map);

    return topic &&
           make(r, map,
                &(struct core_topic_change){.action = CORE_TOPIC_DELETE, .id = topic->topic_id},
                cmd);
}

bool admin_make_kafka_settings(struct admin_request *r, const struct core *map,
                               struct core_command *cmd)
{
    struct core_topic_change change = {.action = CORE_TOPIC_SET_DEFAULTS};

    return take_settings(r, CORE_OF_CLUSTER, &change) && make(r, map, &change, cmd);
}
