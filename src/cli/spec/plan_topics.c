/* Topics, and Kafka's cluster-wide settings. */
#include "cli/spec/plan_internal.h"

#include "frontend/admin/topics.h"

static enum core_topic_scope scope_of(const struct spec_object *o)
{
    return o->id.kind == SPEC_TOPIC ? CORE_OF_TOPIC : CORE_OF_CLUSTER;
}

static bool take_count(struct planner *p, const struct spec_object *o, const struct spec_field *f,
                       u32 *out)
{
    i64 count;

    if (!str_to_i64(f->value, &count) || count < 1 || count > INT32_MAX)
        return plan_fail(p, o, f->line, "%.*s must be a whole number of at least 1",
                         STR_ARG(f->name));
    *out = (u32)count;
    return true;
}

static bool take_field(struct planner *p, const struct spec_object *o, const struct spec_field *f,
                       struct core_topic_change *out)
{
    const struct admin_param setting = {.name = f->name, .value = f->value};

    if (o->id.kind == SPEC_TOPIC && spec_field_is(f, "partitions"))
        return take_count(p, o, f, &out->partitions);
    if (o->id.kind == SPEC_TOPIC && spec_field_is(f, "replicas"))
        return take_count(p, o, f, &out->replicas);
    if (o->id.kind == SPEC_TOPIC &&
        (spec_field_is(f, "datacentres") || spec_field_is(f, "residency"))) {
        *(spec_field_is(f, "residency") ? &out->residency : &out->datacentres) = f->value;
        return true;
    }
    if (o->id.kind == SPEC_TOPIC && spec_field_is(f, "retain-for")) {
        out->retain_for = f->value;
        return true;
    }
    if (admin_take_topic_setting(scope_of(o), &setting, out, &p->reason)) return true;
    (void)plan_fail(p, o, f->line, "%.*s", STR_ARG(buf_str(&p->reason)));
    buf_clear(&p->reason);
    return false;
}

bool topic_change_of(struct planner *p, const struct spec_object *o, struct core_topic_change *out)
{
    *out = (struct core_topic_change){.action = CORE_TOPIC_CREATE, .name = o->id.name};
    for (u32 i = 0; i < o->field_count; i++)
        if (!take_field(p, o, &o->fields[i], out)) return false;
    out->unset = 0;
    return true;
}

static bool try_change(struct planner *p, const struct spec_object *o,
                       const struct core_topic_change *change)
{
    struct core_command cmd;
    struct buf body = {0};

    if (core_topic_check(p->map, change, &p->reason)) return plan_fail_reason(p, o);
    core_topic_command(change, &body, &cmd);
    bool is_accepted = plan_rehearse(p, o, &cmd);
    buf_done(&body);
    return is_accepted;
}

static str print_setting(struct planner *p, const struct core_topic_config *config,
                         enum core_topic_setting s)
{
    struct buf text = {0};

    if (!core_topic_config_has(config, s)) return STR("default");
    core_topic_setting_print(s, config->values[s], &text);
    return plan_take(p, &text);
}

static void put_count(struct planner *p, struct buf *body, str name, u64 from, u32 to)
{
    if (!to) return;
    form_put(body, name, plan_printf(p, "%u", to));
    step_note(p, name, from ? plan_printf(p, "%lu", from) : STR(""), plan_printf(p, "%u", to));
}

static void put_text(struct planner *p, struct buf *body, str name, str from, str to)
{
    if (!to.len) return;
    form_put(body, name, to);
    step_note(p, name, from, to);
}

static str print_residency(struct planner *p, const struct core_keyspace *topic)
{
    struct buf text = {0};

    core_keyspace_setting_print(CORE_RESIDENCY, topic->settings[CORE_RESIDENCY], &text);
    return plan_take(p, &text);
}

/* Reduces the change to what differs from `now`, and adds its step. */
static void add_step(struct planner *p, const struct spec_object *o,
                     struct core_topic_change *change, const struct core_keyspace *now)
{
    const struct core_topic_config *old = &now->topic_config;
    bool creates = change->action == CORE_TOPIC_CREATE;
    const struct core_topic_config wanted = change->set;
    struct core_topic_config set = {0};
    struct buf body = {0};

    change->unset = old->is_set & ~change->set.is_set;
    for (enum core_topic_setting s = 0; s < CORE_TOPIC_SETTINGS; s++)
        if (core_topic_config_has(&change->set, s) &&
            (!core_topic_config_has(old, s) || old->values[s] != change->set.values[s]))
            core_topic_config_put(&set, s, change->set.values[s]);
    change->set = set;
    str datacentres = now->texts[CORE_DATACENTRES], residency = print_residency(p, now);
    datacentres = datacentres.len ? plan_printf(p, "%.*s", STR_ARG(datacentres)) : STR("none");
    if (str_equal(change->datacentres, datacentres)) change->datacentres = STR("");
    if (str_equal(change->residency, residency)) change->residency = STR("");
    str groups = now->texts[CORE_RETAIN_FOR];
    groups = groups.len ? plan_printf(p, "%.*s", STR_ARG(groups)) : STR("none");
    if (now->texts[CORE_RETAIN_FOR].len &&
        !plan_is_stated(p, o, (struct spec_change){STR("retain-for"), groups, STR("none")}))
        return;
    if (str_equal(change->retain_for, groups)) change->retain_for = STR("");
    if (!creates && !change->retain_for.len && !change->partitions && !change->datacentres.len &&
        !change->residency.len && !change->replicas && !(set.is_set | change->unset))
        return;
    (void)step_begin(p, o, creates ? SPEC_CREATE : SPEC_CHANGE);
    if (creates) form_put(&body, STR("name"), o->id.name);
    if (!creates) guard_topics(p, o, &wanted);
    put_count(p, &body, STR("partitions"), now->part_count, change->partitions);
    put_count(p, &body, STR("replicas"), now->settings[CORE_REPLICAS], change->replicas);
    put_text(p, &body, STR("datacentres"), datacentres, change->datacentres);
    put_text(p, &body, STR("residency"), residency, change->residency);
    put_text(p, &body, STR("retain-for"), groups, change->retain_for);
    u32 params = 3;
    for (enum core_topic_setting s = 0; s < CORE_TOPIC_SETTINGS; s++) {
        if (!((set.is_set | change->unset) & CORE_TOPIC_BIT(s))) continue;
        str name = str_of(core_topic_setting_info(s)->names[scope_of(o)]);
        form_put(&body, name, print_setting(p, &set, s));
        step_note(p, name, print_setting(p, old, s), print_setting(p, &set, s));
        if (change->unset & CORE_TOPIC_BIT(s) && topic_default_is_weaker(s, old->values[s]))
            (void)plan_is_stated(
                p, o, (struct spec_change){name, print_setting(p, old, s), STR("default")});
        params++;
    }
    if (o->id.kind == SPEC_KAFKA)
        step_post(p, "/v1/kafka/settings", STR(""), "", &body);
    else
        step_post(p, creates ? "/v1/topics" : "/v1/topics/", creates ? STR("") : o->id.name, "",
                  &body);
    if (params < ADMIN_RELEASED_PARAMS_MAX)
        (void)try_change(p, o, change);
    else
        (void)plan_fail(p, o, 0, "at most %d settings can change at once",
                        ADMIN_RELEASED_PARAMS_MAX - 4);
}

void plan_kafka(struct planner *p, const struct spec_object *o)
{
    const struct core_keyspace now = {.topic_config = core_cluster(p->map)->topic_defaults};
    struct core_topic_change change;

    if (!topic_change_of(p, o, &change)) return;
    change.action = CORE_TOPIC_SET_DEFAULTS;
    add_step(p, o, &change, &now);
}

void plan_topic(struct planner *p, const struct spec_object *o)
{
    const struct core_keyspace *now = core_topic_named(p->map, o->id.name);
    struct core_topic_change change;

    if (!topic_change_of(p, o, &change)) return;
    if (now) {
        u64 replicas = now->settings[CORE_REPLICAS];
        change.action = CORE_TOPIC_ALTER;
        change.id = now->topic_id;
        change.name = STR("");
        if (change.partitions == now->part_count) change.partitions = 0;
        /* The cluster turns two replicas into three. */
        if (change.replicas == replicas || (change.replicas == 2 && replicas == 3))
            change.replicas = 0;
    }
    add_step(p, o, &change, now ? now : &(struct core_keyspace){0});
}

void drop_topic(struct planner *p, const struct spec_object *topic)
{
    const struct core_topic_change change = {
        .action = CORE_TOPIC_DELETE, .id = core_topic_named(p->map, topic->id.name)->topic_id};

    (void)step_begin(p, topic, SPEC_DROP);
    if (step_may_delete_data(p, topic, topic->id, NULL) && try_change(p, topic, &change))
        step_post(p, "/v1/topics/", topic->id.name, "/drop", NULL);
}
