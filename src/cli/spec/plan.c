/* The order of a plan, and what --prune drops. See plan.h. */
#include "cli/spec/plan_internal.h"

#include "security/auth/auth.h"
#include "server/access/required.h"

typedef void (*plan_fn)(struct planner *p, const struct spec_object *o);

/* ---- The sketch ---- */

static bool sketch_object(struct planner *p, const struct spec_object *o)
{
    struct core_topic_change topic;

    if (spec_is_keyspace(o->id.kind)) return sketch_keyspace(p, o);
    if (o->id.kind == SPEC_USER || o->id.kind == SPEC_ROLE) return sketch_user(p, o);
    if (o->id.kind == SPEC_TOPIC)
        return topic_change_of(p, o, &topic) &&
               (core_sketch_topic(p->map, &topic, &p->reason) || plan_fail_reason(p, o));
    (void)sketch_definition(p, o); /* a damaged definition can still be dropped */
    buf_clear(&p->reason);
    return true;
}

/* Users come before keyspaces, because the first user brings one for each keyspace. */
static bool sketch_cluster(struct planner *p)
{
    static const enum spec_kind order[] = {
        SPEC_ROLE,    SPEC_USER, SPEC_KEYSPACE,  SPEC_BUCKET, SPEC_TOPIC, SPEC_INDEX,  SPEC_ALIAS,
        SPEC_TRIGGER, SPEC_VIEW, SPEC_PROCESSOR, SPEC_ORIGIN, SPEC_LINK,  SPEC_DATASET};

    if (!sketch_map(p)) return false;
    for (u32 i = 0; i < ARRAY_LEN(order); i++)
        SPEC_EACH (o, p->cluster, order[i])
            if (!(o->id.kind == SPEC_KEYSPACE && spec_is_builtin(o->id)) && !sketch_object(p, o))
                return false;
    return true;
}

/* ---- What the file lists ---- */

/* An object whose name differs from an unlisted one only in case is a typing mistake, and --prune
 * would replace the one by the other. */
static bool has_exact_name(struct planner *p, const struct spec_object *o)
{
    if (spec_find(p->cluster, o->id)) return true;
    SPEC_EACH (other, p->cluster, o->id.kind)
        if (str_equal_word(other->id.name, o->id.name) &&
            str_equal(other->id.keyspace, o->id.keyspace) && !spec_find(p->file, other->id))
            return plan_fail(p, o, 0,
                             "the cluster has %.*s, which differs only in letter case; correct the "
                             "name, or list both",
                             STR_ARG(other->id.name));
    return true;
}

static bool is_readable(struct planner *p, const struct spec_object *o)
{
    const struct spec_object *k = spec_find_keyspace(p->cluster, o->id.keyspace);

    if (!k) return true;
    str refusal = k->facts.unread & BIT(o->id.kind) ? k->facts.refusal : STR("");
    if (o->id.kind == SPEC_DATASET) refusal = k->facts.dataset_refusal;
    return !refusal.len || plan_fail(p, o, 0, "the %s of the keyspace cannot be listed: %.*s",
                                     spec_kinds[o->id.kind].section, STR_ARG(refusal));
}

static void check_names(struct planner *p)
{
    for (u32 i = 0; i < p->file->count; i++)
        (void)(is_readable(p, p->file->objects[i]) && has_exact_name(p, p->file->objects[i]));
}

/* The problem of a keyspace is not repeated for each of its definitions. */
static void plan_each(struct planner *p, enum spec_kind kind, plan_fn plan)
{
    SPEC_EACH (o, p->file, kind)
        if (!spec_is_nested(kind) || core_keyspace_named(p->map, o->id.keyspace)) plan(p, o);
}

static void plan_undrain(struct planner *p, const struct spec_object *o) { plan_node(p, o, false); }
static void plan_drain(struct planner *p, const struct spec_object *o) { plan_node(p, o, true); }

/* ---- What the file lacks ---- */

static bool is_unlisted(const struct planner *p, const struct spec_object *o)
{
    const struct spec_object *keyspace = spec_find_keyspace(p->cluster, o->id.keyspace);
    struct spec_id top = keyspace ? keyspace->id : o->id;

    if (o->facts.is_implicit || spec_find(p->file, o->id) || !(p->file->sections & BIT(top.kind)))
        return false;
    return !spec_is_builtin(top) || spec_find(p->file, top);
}

static const struct spec_object *find_referrer(const struct planner *p, struct spec_id id)
{
    for (u32 i = 0; i < p->file->count; i++) {
        const struct spec_object *o = p->file->objects[i];
        bool has_rules = o->id.kind == SPEC_USER || o->id.kind == SPEC_ROLE;
        if (has_rules ? user_refers_to(o, id)
                      : spec_is_consumer(o->id.kind) && consumer_refers_to(o, id))
            return o;
    }
    return NULL;
}

static void prune(struct planner *p, const struct spec_object *o, plan_fn drop)
{
    struct spec_plan *plan = p->plan;
    bool may_be_named = !spec_is_nested(o->id.kind) && o->id.kind != SPEC_USER;

    if (!is_unlisted(p, o)) return;
    if (p->options->prune) {
        const struct spec_object *referrer = may_be_named ? find_referrer(p, o->id) : NULL;
        const struct spec_object *keyspace = spec_find_keyspace(p->file, o->id.keyspace);
        if (keyspace && o->facts.dataset.len)
            (void)plan_fail(p, keyspace, 0, "the data set %.*s needs %s, which --prune would drop",
                            STR_ARG(o->facts.dataset), spec_label(o->id).text);
        else if (referrer)
            (void)plan_fail(p, referrer, 0, "it refers to %s, which --prune would drop",
                            spec_label(o->id).text);
        else
            drop(p, o);
        return;
    }
    plan->unlisted = mem_grow(plan->unlisted, plan->unlisted_count, &plan->unlisted_cap,
                              sizeof *plan->unlisted);
    plan->unlisted[plan->unlisted_count++] = o->id;
}

static void prune_each(struct planner *p, enum spec_kind kind, plan_fn drop)
{
    SPEC_EACH (o, p->cluster, kind) prune(p, o, drop);
}

/* ---- Users ---- */

static const struct spec_object *listed_user(const struct planner *p, str name)
{
    return spec_find(p->file, (struct spec_id){SPEC_USER, .name = name});
}

/* The first user brings a user without a password for each keyspace, so that old clients go on
 * working. A keyspace that this plan creates has no such clients. */
static void prune_keyspace_users(struct planner *p)
{
    u32 count;
    const struct core_keyspace *const *all = core_keyspaces(p->map, &count);

    for (u32 i = 0; i < count; i++) {
        const struct spec_object u = {
            .id = {SPEC_USER, .name = spec_keep(&p->plan->arena, core_str(&all[i]->name))}};
        if (all[i] != core_keyspace_named(p->map, u.id.name) ||
            !core_user_named(p->map, false, u.id.name) || !is_unlisted(p, &u))
            continue;
        if (spec_find_keyspace(p->cluster, u.id.name))
            prune(p, &u, drop_user);
        else
            drop_user(p, &u);
    }
}

/* From the first user on, the cluster checks the caller's login. So the caller is created first. */
static void plan_first_user(struct planner *p, const struct spec_object *caller)
{
    str name = p->options->caller;
    bool is_default = str_equal(name, STR("default"));

    if (is_default && !(caller && spec_field(caller, "password-file") && p->options->has_password))
        return;
    if (caller && spec_field(caller, "password-file")) {
        plan_user(p, caller);
        if (p->problems->count ||
            access_is_administrator(p->map, name, access_rules(p->map, false, name)))
            return;
    }
    (void)spec_fail(p->problems, (caller ? caller : spec_next(p->file, SPEC_USER, NULL))->line,
                    "the first user would end the login of %.*s; list that user with "
                    "`rules: on role=admin` and a password-file",
                    STR_ARG(name));
}

/* Then the caller can precede the new keyspaces, which so get no users of their own. */
static bool names_no_object(const struct spec_object *user)
{
    str rules = spec_value(user, "rules");

    for (str word; (word = auth_rules_next_word(&rules)).len;)
        if (memchr(word.at, '=', word.len) && !str_equal(word, STR("role=admin"))) return false;
    return true;
}

/* Returns the caller if its step has to be the last one. */
static const struct spec_object *plan_users(struct planner *p, bool was_open)
{
    const struct spec_object *caller = listed_user(p, p->options->caller);
    const struct spec_object *anonymous = listed_user(p, STR("default"));

    if (was_open && !(caller && names_no_object(caller))) plan_first_user(p, caller);
    bool is_caller_done = was_open && core_has_users(p->map);
    /* A change of `default` may turn off the users of keyspaces, so those follow it. */
    if (anonymous && anonymous != caller) plan_user(p, anonymous);
    SPEC_EACH (u, p->file, SPEC_USER)
        if (u != caller && u != anonymous) plan_user(p, u);
    if (was_open) prune_keyspace_users(p);
    return is_caller_done ? NULL : caller;
}

static bool has_administrator_with_login(const struct planner *p)
{
    u32 count;
    const struct core_user *const *all = core_users(p->map, &count);

    for (u32 i = 0; i < count; i++) {
        struct spec_id id = {SPEC_USER, .name = core_str(&all[i]->name)};
        const struct spec_object *listed = spec_find(p->file, id);
        if (all[i]->is_role || !access_is_administrator(p->map, id.name, all[i]->rules)) continue;
        if (spec_find(p->cluster, id) || (listed && spec_field(listed, "password-file")) ||
            memmem(all[i]->rules.at, all[i]->rules.len, " cert=", 6) ||
            memmem(all[i]->rules.at, all[i]->rules.len, " ou=", 4))
            return true;
    }
    return false;
}

static void plan_caller(struct planner *p, const struct spec_object *caller)
{
    u32 steps = p->plan->count;

    plan_user(p, caller);
    if (p->plan->count == steps || p->problems->count) return;
    p->plan->steps[steps].may_end_login = true;
    struct auth_rules *rules = auth_rules_parse(access_rules(p->map, false, caller->id.name));
    bool is_on = rules->on, is_anonymous = auth_is_anonymous(rules);
    auth_rules_free(rules);
    if (!is_anonymous && spec_is_builtin(caller->id) && !has_administrator_with_login(p))
        (void)plan_fail(p, caller, 0,
                        "no administrator could log in after this; give one a password-file");
    for (u32 i = 0; !is_on && i < steps; i++) {
        const struct spec_step *s = &p->plan->steps[i];
        if (s->action != SPEC_CREATE || !spec_is_consumer(s->id.kind)) continue;
        (void)plan_fail(p, caller, 0,
                        "%s would run as this user, who is turned off; log in as another user of "
                        "the file",
                        spec_label(s->id).text);
        return;
    }
}

/* ---- The order ---- */

/* A definition may replace another one, so drops come first. An alias moves to its new index before
 * the old one is dropped. No data set is pruned, because a new one would have a new budget. */
static void plan_catalogue(struct planner *p)
{
    static const enum spec_kind dropped_first[] = {SPEC_TRIGGER, SPEC_VIEW, SPEC_PROCESSOR,
                                                   SPEC_ORIGIN,  SPEC_LINK, SPEC_FUNCTION};

    for (u32 i = 0; i < ARRAY_LEN(dropped_first); i++)
        prune_each(p, dropped_first[i], drop_definition);
    plan_each(p, SPEC_KEYSPACE, plan_functions);
    plan_each(p, SPEC_BUCKET, plan_functions);
    prune_each(p, SPEC_ALIAS, drop_definition);
    plan_each(p, SPEC_INDEX, plan_index);
    plan_each(p, SPEC_ALIAS, plan_alias);
    prune_each(p, SPEC_INDEX, drop_definition);
    plan_each(p, SPEC_ORIGIN, plan_origin);
    plan_each(p, SPEC_LINK, plan_link);
    plan_each(p, SPEC_VIEW, plan_consumer);
    plan_each(p, SPEC_TRIGGER, plan_consumer);
    plan_each(p, SPEC_PROCESSOR, plan_consumer);
    plan_each(p, SPEC_DATASET, plan_dataset);
}

static void plan_all(struct planner *p)
{
    const struct spec_object *caller = listed_user(p, p->options->caller);
    bool is_open = !core_has_users(p->map) && spec_next(p->file, SPEC_USER, NULL);

    plan_each(p, SPEC_SETTINGS, plan_settings);
    if (is_open && caller && names_no_object(caller)) plan_first_user(p, caller);
    plan_each(p, SPEC_KAFKA, plan_kafka);
    plan_each(p, SPEC_NODE, plan_undrain);
    prune_each(p, SPEC_NODE, drop_drain);
    plan_each(p, SPEC_KEYSPACE, plan_keyspace);
    plan_each(p, SPEC_BUCKET, plan_keyspace);
    plan_each(p, SPEC_TOPIC, plan_topic);
    plan_each(p, SPEC_ROLE, plan_user);
    caller = plan_users(p, is_open);
    plan_catalogue(p);
    prune_each(p, SPEC_USER, drop_user);
    prune_each(p, SPEC_ROLE, drop_user);
    prune_each(p, SPEC_TOPIC, drop_topic);
    prune_each(p, SPEC_BUCKET, drop_keyspace);
    prune_each(p, SPEC_KEYSPACE, drop_keyspace);
    plan_each(p, SPEC_NODE, plan_drain);
    if (caller) plan_caller(p, caller);
}

bool spec_plan_make(const struct spec *file, const struct spec *cluster,
                    const struct spec_options *options, struct spec_plan *out,
                    struct spec_problems *problems)
{
    struct planner p = {file, cluster, options, out, problems, NULL, {0}};

    *out = (struct spec_plan){0};
    check_names(&p);
    if (!problems->count && sketch_cluster(&p)) plan_all(&p);
    if (p.map) core_free(p.map);
    buf_done(&p.reason);
    return !problems->count;
}

void spec_plan_done(struct spec_plan *plan)
{
    for (u32 i = 0; i < plan->count; i++) {
        mem_free(plan->steps[i].changes);
        mem_free(plan->steps[i].requests);
    }
    mem_free(plan->steps);
    mem_free(plan->unlisted);
    mem_arena_done(&plan->arena);
    *plan = (struct spec_plan){0};
}
