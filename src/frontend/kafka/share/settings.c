/* The settings of a share group. The coordinator stores them as text, and each broker reads them. */
#include "frontend/kafka/share/share_internal.h"

/* A crash can use up a delivery that no member has seen. Kafka has the same bound. */
#define DELIVERIES_MIN 2

enum setting {
    OFFSET_RESET,
    ISOLATION,
    LOCK_MS,
    DELIVERIES,
    WINDOW,
    DEAD_TOPIC,
    COPIES_DEAD,
    SETTINGS
};
enum config_type { TYPE_BOOLEAN = 1, TYPE_STRING, TYPE_INT };
enum config_source { FROM_DEFAULT = 5, FROM_GROUP = 8 };

static const struct {
    const char *name, *normal, *values;
    i8 type;
} settings[SETTINGS] = {
    [OFFSET_RESET] = {"share.auto.offset.reset", "latest",
                      "latest, earliest, or by_duration: and a duration such as P1DT12H",
                      TYPE_STRING},
    [ISOLATION] = {"share.isolation.level", "read_uncommitted",
                   "read_uncommitted or read_committed", TYPE_STRING},
    [LOCK_MS] = {"share.record.lock.duration.ms", "30000", "100 to 43200000", TYPE_INT},
    [DELIVERIES] = {"share.delivery.count.limit", "5", "2 to 1000", TYPE_INT},
    [WINDOW] = {"share.partition.max.record.locks", "2000", "1 to 10000", TYPE_INT},
    [DEAD_TOPIC] = {"errors.deadletterqueue.topic.name", "", "the name of a topic", TYPE_STRING},
    [COPIES_DEAD] = {"errors.deadletterqueue.copy.record.enable", "false", "true or false",
                     TYPE_BOOLEAN},
};

/* ---- Values ---- */

static bool parse_number(str text, i64 least, i64 most, u32 *out)
{
    i64 number;

    if (!str_to_i64(text, &number) || number < least || number > most) return false;
    *out = (u32)number;
    return true;
}

/* ISO 8601 in whole days, hours, minutes and seconds: P1DT2H3M4S. */
static bool parse_duration(str text, u64 *ms)
{
    static const char units[] = "DTHMS";
    static const u64 unit_ms[] = {86400000, 0, 3600000, 60000, 1000};
    size_t next = 0, digits = 0;
    u64 number = 0;

    *ms = 1; /* 0 would mean no duration */
    for (size_t i = 1; i < text.len; i++) {
        if (text.at[i] >= '0' && text.at[i] <= '9' && ++digits < 10) {
            number = 10 * number + (text.at[i] - '0');
            continue;
        }
        const char *unit = text.at[i] ? strchr(units + next, text.at[i]) : NULL;
        if (!unit || (*unit == 'T') != !digits || (unit - units > 1 && next < 2)) return false;
        next = (size_t)(unit - units) + 1;
        *ms += number * unit_ms[next - 1];
        number = digits = 0;
    }
    return str_begins(text, STR("P")) && !digits && next && next != 2;
}

static bool parse_offset_reset(str text, struct share_settings *out)
{
    str prefix = STR("by_duration:");

    out->initial_age_ms = 0;
    out->policy.initial = str_is_word(text, "earliest") ? 0 : SHARE_FROM_END;
    if (!str_begins(text, prefix)) return !out->policy.initial || str_is_word(text, "latest");
    return parse_duration(str_from(text.at + prefix.len, text.len - prefix.len),
                          &out->initial_age_ms);
}

static bool parse(enum setting s, str text, struct share_settings *out)
{
    u32 deliveries;

    switch (s) {
    case OFFSET_RESET: return parse_offset_reset(text, out);
    case ISOLATION:
        out->policy.flags = str_is_word(text, "read_committed") ? SHARE_READ_COMMITTED : 0;
        return out->policy.flags || str_is_word(text, "read_uncommitted");
    case LOCK_MS: return parse_number(text, 100, 43200000, &out->policy.lock_ms);
    case DELIVERIES:
        if (!parse_number(text, DELIVERIES_MIN, 1000, &deliveries)) return false;
        out->policy.deliveries_max = (u16)deliveries;
        return true;
    case WINDOW: return parse_number(text, 1, SHARE_WINDOW_MAX, &out->policy.window);
    case DEAD_TOPIC:
        if (text.len && !core_topic_name_is_valid(text)) return false;
        mem_copy(out->dead_topic, text.at, text.len);
        out->dead_topic[text.len] = 0;
        return true;
    default:
        out->copies_dead = str_is_word(text, "true");
        return out->copies_dead || str_is_word(text, "false");
    }
}

struct share_settings share_settings_of(str pairs)
{
    struct share_settings out = {0};

    for (u32 s = 0; s < SETTINGS; s++) {
        str text;
        if (!coordinator_pair_find(pairs, str_of(settings[s].name), &text) || !parse(s, text, &out))
            parse(s, str_of(settings[s].normal), &out);
    }
    return out;
}

/* ---- AlterConfigs and IncrementalAlterConfigs ---- */

/* Brokers write dead letters without a user, so the topic must agree, and so must the client's rights. */
static bool may_take_dead_letters(struct kafka_admin_item item, str name)
{
    const struct core_keyspace *topic = kafka_admin_topic(item, KAFKA_OP_WRITE, name);

    return topic && (core_topic_setting(kafka_map(item.call->frontend), topic,
                                        CORE_TOPIC_DEAD_LETTER_ENABLE) ||
                     kafka_admin_fail(item, KAFKA_INVALID_CONFIG,
                                      "topic %.*s needs errors.deadletterqueue.group.enable=true",
                                      STR_ARG(name)));
}

bool kafka_share_change_setting(struct kafka_admin_item item, str name, str value,
                                struct buf *changes)
{
    struct share_settings scratch;
    str earlier;
    u32 s = 0;

    while (s < SETTINGS && !str_equal(name, str_of(settings[s].name))) s++;
    if (s == SETTINGS)
        return !value.at || kafka_admin_fail(item, KAFKA_INVALID_CONFIG,
                                             "Quorate has no group setting %.*s", STR_ARG(name));
    if (coordinator_pair_find(buf_str(changes), name, &earlier))
        return kafka_admin_fail(item, KAFKA_INVALID_REQUEST, "%s is given twice", settings[s].name);
    if (value.at && (value.len > CORE_NAME_BYTES_MAX || !parse(s, value, &scratch)))
        return kafka_admin_fail(item, KAFKA_INVALID_CONFIG, "%s must be %s", settings[s].name,
                                settings[s].values);
    if (s == DEAD_TOPIC && value.len && !may_take_dead_letters(item, value)) return false;
    coordinator_list_append(name, changes);
    coordinator_list_append(value, changes);
    return true;
}

void kafka_share_reset_other_settings(struct buf *changes)
{
    for (u32 s = 0; s < SETTINGS; s++) {
        str value;
        if (coordinator_pair_find(buf_str(changes), str_of(settings[s].name), &value)) continue;
        coordinator_list_append(str_of(settings[s].name), changes);
        coordinator_list_append(STR(""), changes);
    }
}

struct saving {
    struct kafka_admin_item item;
    struct coordinator_request request;
};

static void save(struct kafka_call *call, void *context);

/* Clients do not repeat these requests after an error of the coordinator, which may be new. */
static bool tries_again(struct kafka_call *call, enum kafka_error error, kafka_step_fn step,
                        void *context)
{
    nanos next = call->frontend->self->now + 50 * NANOS_MS;
    bool may_pass = error == KAFKA_COORDINATOR_NOT_AVAILABLE || error == KAFKA_NOT_COORDINATOR;

    if (may_pass && next < call->deadline) kafka_sleep_until(call, next, step, context);
    return may_pass && next < call->deadline;
}

static void end_saving(struct kafka_call *call, struct saving *s, enum kafka_error error, str why)
{
    if (tries_again(call, error, save, s)) return;
    *s->item.error_code = (i16)error;
    *s->item.error_message = why;
    kafka_audit(call, kafka_group_quoted(call, s->request.group), error);
}

static void on_saved(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct saving *s = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, s->request.group, reply);

    end_saving(call, s, a.error, a.message);
}

static void save(struct kafka_call *call, void *context)
{
    struct saving *s = context;
    enum kafka_error error = kafka_group_submit(call, KAFKA_GROUP_WRITE, &s->request, on_saved, s);

    if (error) end_saving(call, s, error, (str){0});
}

void kafka_share_save_settings(struct kafka_admin_item item, str group, str changes)
{
    struct saving *s = kafka_alloc(item.call, 1, sizeof *s);

    *s = (struct saving){item,
                         {COORDINATOR_SHARE_CHANGE, group,
                          .share.settings = kafka_copy_str(&item.call->arena, changes)}};
    save(item.call, s);
}

/* ---- DescribeConfigs ---- */

struct description {
    const struct kafka_describe_configs_resource *resource;
    struct kafka_describe_configs_result *result;
};

static void put_settings(struct kafka_call *call, const struct description *d, str pairs)
{
    struct kafka_describe_configs_resource_result_array *all = &d->result->configs;

    *all = KAFKA_NEW_ARRAY(&call->arena, describe_configs_resource_result, SETTINGS);
    all->count = 0;
    for (u32 s = 0; s < SETTINGS; s++) {
        if (!kafka_admin_wants_setting(d->resource, settings[s].name)) continue;
        struct kafka_describe_configs_resource_result *out = &all->at[all->count++];
        str value = str_of(settings[s].normal);
        out->name = str_of(settings[s].name);
        out->config_source = coordinator_pair_find(pairs, out->name, &value) ? FROM_GROUP
                                                                             : FROM_DEFAULT;
        out->value = value.len ? kafka_copy_str(&call->arena, value) : STR("");
        out->config_type = settings[s].type;
    }
}

static void describe(struct kafka_call *call, void *context);

static void on_described(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct description *d = context;
    struct kafka_group_answer a = kafka_group_answer_of(call, d->resource->resource_name, reply);
    struct coordinator_share share;

    if (tries_again(call, a.error, describe, d)) return;
    d->result->error_code = (i16)a.error;
    d->result->error_message = a.message;
    if (coordinator_share_next(&a.reply.body, &share)) put_settings(call, d, share.settings);
}

static void describe(struct kafka_call *call, void *context)
{
    struct description *d = context;
    const struct core *map = kafka_map(call->frontend);
    struct coordinator_request read = {COORDINATOR_SHARE_CONFIG,
                                       .group = d->resource->resource_name};

    if (map && !core_coordinator(map))
        put_settings(call, d, STR(""));
    else
        d->result->error_code = (i16)kafka_group_submit(call, KAFKA_GROUP_READ, &read, on_described,
                                                        d);
}

void kafka_share_describe_settings(struct kafka_call *call,
                                   const struct kafka_describe_configs_resource *resource,
                                   struct kafka_describe_configs_result *result)
{
    struct description *d = kafka_alloc(call, 1, sizeof *d);

    *d = (struct description){resource, result};
    describe(call, d);
}
