/* Cluster settings, nodes, keyspaces and buckets. */
#include "cli/spec/plan_internal.h"

#include "cli/common/values.h"
#include "cli/common/verbs.h"
#include "model/core/reads.h"
#include "model/core/setting_units.h"

#include <ctype.h>

#define ACCEPT_RISK "accept-risk"

/* ---- From fields to the rows of a command ---- */

/* Takes units as the command line does, any letter case of a keyword, and YAML's booleans. */
static str spell_for_cluster(struct planner *p, const struct spec_field *f)
{
    char text[CORE_TEXT_BYTES_MAX + 1];
    struct units_text room;
    bool is_on;

    if (spec_field_is(f, "notify") && str_is_word(f->value, "none")) return STR("");
    if (name_is_among(f->name, "description datacentres leaders observers notify require-fence") ||
        memchr(f->value.at, 0, f->value.len) || str_begins(f->value, STR("function:")))
        return f->value;
    verb_plain_value((const char *)f->name.at, f->name.len, (const char *)f->value.at, text,
                     sizeof text);
    for (char *at = text; *at; at++) *at = (char)tolower((u8)*at);
    if (!name_is_among(f->name, "paused public sloppy leader") || !value_switch(text, &is_on))
        return spec_keep(&p->plan->arena, core_setting_respell(f->name, str_of(text), &room));
    if (spec_field_is(f, "sloppy")) return is_on ? STR("on") : STR("off");
    if (is_on) return STR("yes");
    return spec_field_is(f, "leader") ? STR("none") : STR("no");
}

static bool add_row(struct core_command *cmd, str name, str value)
{
    if (cmd->row_count == CORE_ROWS_MAX) return false;
    cmd->rows[cmd->row_count++] = (struct core_setting_row){name, value};
    return true;
}

static bool take_rows(struct planner *p, const struct spec_object *o, struct core_command *cmd)
{
    if (o->id.kind == SPEC_BUCKET) (void)add_row(cmd, STR("model"), STR("bucket"));
    for (u32 i = 0; i < o->field_count; i++) {
        const struct spec_field *f = &o->fields[i];
        if (spec_is_keyspace(o->id.kind) && spec_field_is(f, ACCEPT_RISK)) continue;
        if (f->value.len > CORE_TEXT_BYTES_MAX || !add_row(cmd, f->name, spell_for_cluster(p, f)))
            return plan_fail(p, o, f->line, "there can be at most %d settings, of %d bytes each",
                             CORE_ROWS_MAX, CORE_TEXT_BYTES_MAX);
    }
    return true;
}

static void post_rows(struct planner *p, const struct core_command *cmd, const char *path, str name)
{
    struct buf body = {0};

    if (cmd->op == CORE_KS_CREATE) form_put(&body, STR("name"), cmd->name);
    for (u32 i = 0; i < cmd->row_count; i++) form_put(&body, cmd->rows[i].name, cmd->rows[i].value);
    if (cmd->flags & CORE_ACCEPT_RISK) form_put(&body, STR(ACCEPT_RISK), STR("1"));
    step_post(p, path, name, "", &body);
}

/* ---- Cluster settings ---- */

static bool resolve_settings(struct planner *p, const struct spec_object *o,
                             u64 out[CORE_CLUSTER_SETTINGS])
{
    struct core_command cmd = {.op = CORE_SETTINGS};

    return take_rows(p, o, &cmd) &&
           (core_resolve_settings(&cmd, out, &p->reason) || plan_fail_reason(p, o));
}

static str print_setting(struct planner *p, enum core_cluster_setting s, u64 value)
{
    struct buf text = {0};

    core_setting_print(s, value, &text);
    return plan_take(p, &text);
}

void plan_settings(struct planner *p, const struct spec_object *o)
{
    const u64 *now = core_cluster(p->map)->settings;
    struct core_command cmd = {.op = CORE_SETTINGS};
    u64 wanted[CORE_CLUSTER_SETTINGS];

    if (!resolve_settings(p, o, wanted)) return;
    for (enum core_cluster_setting s = 0; s < CORE_CLUSTER_SETTINGS; s++) {
        const char *name = core_setting_name(s);
        /* A pause is an operator's brake, and anonymous=local cannot be undone. */
        bool stays = (s == CORE_PAUSED || s == CORE_ANONYMOUS_LOCAL) && !spec_field(o, name);
        if (stays || wanted[s] == now[s]) continue;
        if (!cmd.row_count) (void)step_begin(p, o, SPEC_CHANGE);
        (void)add_row(&cmd, str_of(name), print_setting(p, s, wanted[s]));
        step_note(p, str_of(name), print_setting(p, s, now[s]), print_setting(p, s, wanted[s]));
    }
    if (cmd.row_count && plan_rehearse(p, o, &cmd)) post_rows(p, &cmd, "/v1/settings", STR(""));
}

/* ---- Nodes ---- */

static u32 node_number(const struct spec_object *o)
{
    i64 id;

    return str_to_i64(o->id.name, &id) && id > 0 && id <= UINT32_MAX ? (u32)id : 0;
}

static void change_node(struct planner *p, const struct spec_object *o, bool drains)
{
    const struct core_command cmd = {.op = drains ? CORE_NODE_DRAIN : CORE_NODE_UNDRAIN,
                                     .node = node_number(o)};

    if (!plan_rehearse(p, o, &cmd)) return;
    (void)step_begin(p, o, SPEC_CHANGE);
    step_note(p, STR("state"), str_of(drains ? "up" : "drained"),
              str_of(drains ? "drained" : "up"));
    step_post(p, "/v1/nodes/", o->id.name, drains ? "/drain" : "/undrain", NULL);
}

/* It is called once for each value of `drains`. */
void plan_node(struct planner *p, const struct spec_object *o, bool drains)
{
    const struct spec_object *now = spec_find(p->cluster, o->id);
    str state = spec_value(o, "state");

    if (str_is_word(state, "drained") != drains || !plan_has_only(p, o, "state")) return;
    if (!drains && !str_is_word(state, "up"))
        (void)plan_fail(p, o, 0, "the state is up or drained");
    else if (!now)
        (void)plan_fail(p, o, 0, "the cluster has no such node; quorate node list shows the ids");
    else if (str_equal(spec_value(now, "state"), STR("drained")) != drains)
        change_node(p, o, drains);
}

void drop_drain(struct planner *p, const struct spec_object *node) { change_node(p, node, false); }

/* ---- Keyspaces ---- */

static bool resolve_keyspace(struct planner *p, const struct spec_object *o,
                             struct core_keyspace *out)
{
    struct core_command cmd = {.op = CORE_KS_CREATE, .name = o->id.name};

    if (!take_rows(p, o, &cmd)) return false;
    if (!core_resolve_keyspace(&cmd, out, &p->reason)) return plan_fail_reason(p, o);
    return (out->settings[CORE_MODEL] == CORE_MODEL_BUCKET) == (o->id.kind == SPEC_BUCKET) ||
           plan_fail(p, o, spec_field(o, "model")->line,
                     "the section `buckets` is for buckets, and only for them");
}

static str print_keyspace_setting(struct planner *p, enum core_keyspace_setting s, u64 value)
{
    struct buf text = {0};

    core_keyspace_setting_print(s, value, &text);
    return plan_take(p, &text);
}

static void create_keyspace(struct planner *p, const struct spec_object *o,
                            const struct core_keyspace *wanted, struct core_command *cmd)
{
    u64 defaults[CORE_KEYSPACE_SETTINGS];

    /* A stated default is left out, because a cluster at a lower level may not know the setting. */
    core_keyspace_settings_default(defaults);
    for (enum core_keyspace_setting s = 0; s < CORE_KEYSPACE_SETTINGS; s++)
        if (wanted->settings[s] != defaults[s] || s == CORE_REPLICAS)
            (void)add_row(cmd, str_of(core_keyspace_setting_name(s)),
                          print_keyspace_setting(p, s, wanted->settings[s]));
    for (enum core_text_setting s = 0; s < CORE_TEXT_SETTINGS; s++)
        if (wanted->texts[s].len)
            (void)add_row(cmd, str_of(core_text_setting_name(s)), wanted->texts[s]);
    if (!plan_rehearse(p, o, cmd)) return;
    (void)step_begin(p, o, SPEC_CREATE);
    step_note_fields(p, o);
    post_rows(p, cmd, "/v1/keyspaces", STR(""));
}

/* The admin API leaves out what has no effect, so such a setting is sent when it gains one. */
static bool must_send(enum core_keyspace_setting s, const struct core_keyspace *now,
                      const struct core_keyspace *wanted)
{
    const u64 *old = now->settings, *new = wanted->settings;
    const struct engine_traits *engine = core_engine_traits(now);

    if ((s == CORE_HISTORY || s == CORE_HISTORY_BYTES) && engine->self_governed) return false;
    if (s == CORE_HISTORY_BYTES && core_model_has_setting(core_keyspace_model(now), s))
        return new[CORE_HISTORY] && (!old[CORE_HISTORY] || old[s] != new[s]);
    if (s == CORE_LEVEL && engine->merges_writes)
        return core_reads(now) != core_reads(wanted) || old[CORE_READ] != new[CORE_READ] ||
               old[CORE_REPLICAS] != new[CORE_REPLICAS];
    return old[s] != new[s];
}

static bool has_same_fixed_settings(struct planner *p, const struct spec_object *o,
                                    const struct core_keyspace *now,
                                    const struct core_keyspace *wanted)
{
    static const enum core_keyspace_setting fixed[] = {
        CORE_MODEL, CORE_CONSISTENCY, CORE_LEADER,   CORE_PARTITIONS,
        CORE_F,     CORE_CODE,        CORE_CONTRACTS};

    for (u32 i = 0; i < ARRAY_LEN(fixed); i++) {
        enum core_keyspace_setting s = fixed[i];
        if (now->settings[s] != wanted->settings[s])
            return plan_fail_fixed(p, o, core_keyspace_setting_name(s),
                                   print_keyspace_setting(p, s, now->settings[s]),
                                   print_keyspace_setting(p, s, wanted->settings[s]));
    }
    return true;
}

static void change_setting(struct planner *p, const struct spec_object *o, struct core_command *cmd,
                           struct spec_change change, bool weakens)
{
    if (!cmd->row_count) (void)step_begin(p, o, SPEC_CHANGE);
    (void)add_row(cmd, change.name, change.to);
    if (str_equal(change.from, change.to)) return;
    step_note(p, change.name, change.from, change.to);
    if (weakens) (void)plan_is_stated(p, o, change);
}

static void change_keyspace(struct planner *p, const struct spec_object *o,
                            const struct core_keyspace *now, const struct core_keyspace *wanted,
                            struct core_command *cmd)
{
    const u64 *old = now->settings, *new = wanted->settings;

    if (!has_same_fixed_settings(p, o, now, wanted)) return;
    for (enum core_keyspace_setting s = 0; s < CORE_KEYSPACE_SETTINGS; s++) {
        if (!must_send(s, now, wanted)) continue;
        const struct spec_change change = {str_of(core_keyspace_setting_name(s)),
                                           print_keyspace_setting(p, s, old[s]),
                                           print_keyspace_setting(p, s, new[s])};
        change_setting(p, o, cmd, change,
                       keyspace_setting_weakens(s, old, new) ||
                           (s == CORE_LEVEL && str_equal(change.from, STR("quorum"))));
        guard_keyspace_setting(p, o, s, old, new);
    }
    for (enum core_text_setting s = 0; s < CORE_TEXT_SETTINGS; s++)
        if (!str_equal(now->texts[s], wanted->texts[s]))
            change_setting(p, o, cmd,
                           (struct spec_change){str_of(core_text_setting_name(s)), now->texts[s],
                                                wanted->texts[s]},
                           s == CORE_DATACENTRES || s == CORE_OBSERVERS);
    if (cmd->row_count && plan_rehearse(p, o, cmd)) post_rows(p, cmd, "/v1/keyspaces/", o->id.name);
}

void plan_keyspace(struct planner *p, const struct spec_object *o)
{
    const struct core_keyspace *now = core_keyspace_named(p->map, o->id.name);
    struct core_keyspace wanted;
    bool accepts_risk;

    if (!resolve_keyspace(p, o, &wanted) || !plan_read_switch(p, o, ACCEPT_RISK, &accepts_risk))
        return;
    struct core_command cmd = {.op = now ? CORE_KS_SET : CORE_KS_CREATE,
                               .flags = accepts_risk || p->options->accept_risk ? CORE_ACCEPT_RISK
                                                                                : 0,
                               .keyspace = now ? now->id : 0,
                               .name = o->id.name};
    if (now)
        change_keyspace(p, o, now, &wanted, &cmd);
    else
        create_keyspace(p, o, &wanted, &cmd);
}

void drop_keyspace(struct planner *p, const struct spec_object *k)
{
    const struct core_command cmd = {.op = CORE_KS_DROP,
                                     .keyspace = core_keyspace_named(p->map, k->id.name)->id,
                                     .name = k->id.name};

    if (spec_find_keyspace(p->file, k->id.name)) return; /* in the wrong section */
    (void)step_begin(p, k, SPEC_DROP);
    if (step_may_delete_data(p, k, k->id, NULL) && plan_rehearse(p, k, &cmd))
        step_post(p, "/v1/keyspaces/", k->id.name, "/drop", NULL);
}

/* ---- The sketch ---- */

bool sketch_keyspace(struct planner *p, const struct spec_object *k)
{
    struct core_keyspace resolved;

    if (!resolve_keyspace(p, k, &resolved)) return false;
    core_sketch_keyspace(p->map, k->id.name, &resolved);
    return true;
}

bool sketch_map(struct planner *p)
{
    const struct spec_object *kafka = spec_next(p->cluster, SPEC_KAFKA, NULL);
    const struct spec_object *core = spec_find_keyspace(p->cluster, STR("core"));
    const struct spec_object *first = spec_find_keyspace(p->cluster, STR("default"));
    struct core_topic_change defaults = {0};
    u64 settings[CORE_CLUSTER_SETTINGS];
    bool has_node_up = false;

    if (!resolve_settings(p, spec_next(p->cluster, SPEC_SETTINGS, NULL), settings) ||
        (kafka && !topic_change_of(p, kafka, &defaults)))
        return false;
    p->map = core_sketch_new(p->cluster->level, settings, &defaults.set);
    SPEC_EACH (n, p->cluster, SPEC_NODE) {
        str state = spec_value(n, "state");
        bool is_up = str_equal(state, STR("up"));
        enum core_node_state other = str_equal(state, STR("drained")) ? CORE_DRAINED : CORE_JOINING;
        core_sketch_node(p->map, node_number(n), n->facts.rack, is_up ? CORE_UP : other);
        has_node_up |= is_up;
    }
    if (!has_node_up || !core || !first)
        return spec_fail(p->problems, 0, "the cluster has no node that is up, or is not founded");
    return sketch_keyspace(p, core) && sketch_keyspace(p, first);
}
