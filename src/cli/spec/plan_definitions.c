/* Consumers, origins, links and data sets, whose fields are the NAME=VALUE options of their
 * commands. The server's own parsers check them. */
#include "cli/spec/plan_internal.h"

#include "base/options.h"
#include "feature/consumers/cycles.h"
#include "feature/links/links.h"
#include "feature/origins/definition.h"
#include "feature/privacy/definition.h"
#include "security/privacy/laplace.h"

/* ---- Options ---- */

/* YAML's users write true and false for yes and no. */
static str yes_or_no(const struct spec_field *f)
{
    if (name_is_among(f->name, "count copy conditional replace keep")) {
        if (str_is_word(f->value, "true") || str_is_word(f->value, "yes")) return STR("yes");
        if (str_is_word(f->value, "false") || str_is_word(f->value, "no")) return STR("no");
    }
    return f->value;
}

static const struct option_table *options_of(enum spec_kind kind)
{
    return kind == SPEC_ORIGIN    ? &origin_options
           : kind == SPEC_LINK    ? &link_options
           : kind == SPEC_DATASET ? &dataset_options
                                  : &consumer_options;
}

/* As the cluster stores them, so that 1.5h in a file equals 90m in the cluster. */
static void put_options(const struct spec_object *o, struct buf *out)
{
    struct buf option = {0};

    for (u32 i = 0; i < o->field_count; i++) {
        buf_clear(&option);
        buf_append_str(&option, o->fields[i].name);
        buf_append_u8(&option, '=');
        buf_append_str(&option, yes_or_no(&o->fields[i]));
        options_put(options_of(o->id.kind), (str[]){buf_str(&option)}, 1, out);
    }
    buf_done(&option);
}

/* The text of the catalogue's entry. The sketch needs none for a data set. */
static void encode(const struct spec_object *o, struct buf *out)
{
    enum spec_kind kind = o->id.kind;

    if (kind == SPEC_INDEX) index_encode(o, out);
    if (kind == SPEC_ALIAS) buf_append_str(out, spec_value(o, "index"));
    if (kind == SPEC_INDEX || kind == SPEC_ALIAS || kind == SPEC_DATASET) return;
    if (kind == SPEC_ORIGIN)
        origin_encode(NULL, 0, out);
    else if (kind == SPEC_LINK)
        link_encode(&(struct link_definition){0}, out);
    else
        consumer_encode(consumer_type_named(str_of(spec_kinds[kind].noun)), 0, NULL, 0, out);
    put_options(o, out);
}

static str text_of(struct planner *p, const struct spec_object *o)
{
    struct buf text = {0};

    encode(o, &text);
    return plan_take(p, &text);
}

/* All values of the option, with blanks between them. */
static str values_of(struct planner *p, const struct spec_object *o, str name)
{
    struct buf options = {0}, text = {0};
    str value;

    put_options(o, &options);
    for (struct reader r = reader_of(buf_str(&options)); options_next(&r, &value);) {
        if (!str_equal_word(str_cut(&value, '='), name)) continue;
        if (text.len) buf_append_u8(&text, ' ');
        buf_append_str(&text, value);
    }
    buf_done(&options);
    return plan_take(p, &text);
}

/* The next option of either object, from position *at on, that differs. False: there is none. */
static bool next_difference(struct planner *p, const struct spec_object *now,
                            const struct spec_object *o, u32 *at, struct spec_change *out)
{
    while (*at < o->field_count + now->field_count) {
        bool is_listed = *at < o->field_count;
        str name = (is_listed ? &o->fields[*at] : &now->fields[*at - o->field_count])->name;
        ++*at;
        *out = (struct spec_change){name, values_of(p, now, name), values_of(p, o, name)};
        if (!str_equal(out->from, out->to) && (is_listed || !out->to.len)) return true;
    }
    return false;
}

static bool has_same_options(struct planner *p, const struct spec_object *now,
                             const struct spec_object *o)
{
    struct spec_change change;
    u32 at = 0;

    return !next_difference(p, now, o, &at, &change) ||
           plan_fail_fixed(p, o, (const char *)change.name.at, change.from, change.to);
}

/* `head` and the options. */
static void add_command(struct planner *p, const struct spec_object *o, const str *head, u32 count)
{
    str *words = mem_zalloc_array(count + o->field_count, sizeof *words);
    struct buf options = {0};

    mem_copy(words, head, count * sizeof *words);
    put_options(o, &options);
    for (struct reader r = reader_of(buf_str(&options)); reader_left(&r);)
        (void)options_next(&r, &words[count++]);
    step_command(p, words, count);
    buf_done(&options);
    mem_free(words);
}

static bool fail_with(struct planner *p, const struct spec_object *o, const char *reason)
{
    buf_append_text(&p->reason, reason);
    return plan_fail_reason(p, o);
}

/* ---- The sketch ---- */

static struct core_command define(struct planner *p, const struct spec_object *o)
{
    static const u8 kinds[SPEC_KINDS] = {
        [SPEC_INDEX] = CORE_INDEX,        [SPEC_ALIAS] = CORE_INDEX_ALIAS,
        [SPEC_TRIGGER] = CORE_CONSUMER,   [SPEC_VIEW] = CORE_VIEW,
        [SPEC_PROCESSOR] = CORE_CONSUMER, [SPEC_ORIGIN] = CORE_ORIGIN,
        [SPEC_DATASET] = CORE_DATASET};
    const struct core_keyspace *k = core_keyspace_named(p->map, o->id.keyspace);
    struct core_command cmd = {.op = CORE_DEFINE,
                               .keyspace = k ? k->id : 0,
                               .kind = kinds[o->id.kind],
                               .name = o->id.name.len ? o->id.name : STR(CORE_ORIGIN_NAME),
                               .owner = STR("default"),
                               .key = text_of(p, o)};
    struct link_definition link;
    struct problem problem;

    if (o->id.kind == SPEC_LINK && link_parse(cmd.key, &link, &problem))
        cmd.kind = (u8)link.mode->kind;
    const struct core_definition *old = core_definition_named(p->map, cmd.keyspace, cmd.kind,
                                                              cmd.name);
    cmd.epoch = old ? old->changed : 0;
    return cmd;
}

bool sketch_definition(struct planner *p, const struct spec_object *o)
{
    struct core_command cmd = define(p, o);
    struct problem problem = {0};
    bool is_search = o->id.kind == SPEC_INDEX || o->id.kind == SPEC_ALIAS;
    u8 rival = o->id.kind == SPEC_INDEX ? CORE_INDEX_ALIAS : CORE_INDEX;

    /* The cluster may have an excluded pair from level 3. */
    if (o == spec_find(p->cluster, o->id)) cmd.flags = CORE_SAME_IS_FINE;
    if (!core_kinds_allow(p->map, &cmd, &problem)) {
        buf_append_text(&p->reason, problem.text);
        return false;
    }
    if (!is_search || !core_definition_named(p->map, cmd.keyspace, rival, cmd.name))
        return core_sketch_try(p->map, &cmd, &p->reason);
    buf_append_text(&p->reason, "an index and an alias cannot have the same name");
    return false;
}

/* The drop of these links needs consent. NULL: any other definition. */
static const char *risk_of_drop(u8 kind)
{
    if (kind == CORE_MIRROR)
        return "dropping it would let the mirror take writes beside its source";
    return kind == CORE_HUB ? "dropping it would keep unsent writes from the hub for good" : NULL;
}

void drop_definition(struct planner *p, const struct spec_object *d)
{
    static const char *const commands[SPEC_KINDS] = {
        [SPEC_FUNCTION] = "FUNCTION DELETE", [SPEC_INDEX] = "FT.DROPINDEX",
        [SPEC_ALIAS] = "FT.ALIASDEL",        [SPEC_TRIGGER] = "Q.CONSUMER DROP",
        [SPEC_VIEW] = "Q.CONSUMER DROP",     [SPEC_PROCESSOR] = "Q.CONSUMER DROP",
        [SPEC_ORIGIN] = "Q.ORIGIN DROP",     [SPEC_LINK] = "Q.LINK DROP"};
    u8 link_kind = d->id.kind == SPEC_LINK ? define(p, d).kind : 0;
    const char *risk = risk_of_drop(link_kind);
    str words[4];
    u32 count = 0;

    for (str rest = str_of(commands[d->id.kind]); rest.len;) words[count++] = str_next_word(&rest);
    if (d->id.name.len) words[count++] = d->id.name;
    if (link_kind == CORE_HUB) words[count++] = STR("FORCE");
    (void)step_begin(p, d, SPEC_DROP);
    if (risk && !plan_has_consent(p, d, 0, d->id.keyspace, str_of(risk))) return;
    step_command(p, words, count);
    if (d->id.kind == SPEC_FUNCTION) return;
    struct core_command cmd = define(p, d);
    cmd.flags = CORE_UNDEFINE;
    if (cmd.epoch) (void)plan_rehearse(p, d, &cmd);
}

static bool has_data(const struct planner *p, str keyspace)
{
    const struct spec_object *k = spec_find_keyspace(p->cluster, keyspace);

    return k && k->facts.has_keys;
}

/* ---- Consumers ---- */

enum { REFERENCES = 4 };

/* The keyspaces and topics that a consumer names. An unused place has an empty name. */
static void list_references(const struct consumer_definition *d, struct spec_id out[REFERENCES])
{
    out[0] = (struct spec_id){d->is_from_topic ? SPEC_TOPIC : SPEC_KEYSPACE, .name = d->source};
    out[1] = (struct spec_id){SPEC_TOPIC, .name = d->topic};
    out[2] = (struct spec_id){SPEC_TOPIC, .name = d->emit_topic};
    out[3] = (struct spec_id){SPEC_KEYSPACE, .name = d->join_keyspace};
}

bool consumer_refers_to(const struct spec_object *consumer, struct spec_id id)
{
    struct spec_id named[REFERENCES] = {0};
    struct consumer_definition d;
    struct problem problem;
    struct buf text = {0};
    bool refers = false;

    encode(consumer, &text);
    if (consumer_parse(buf_str(&text), &d, &problem)) list_references(&d, named);
    for (u32 i = 0; i < REFERENCES; i++)
        refers |= named[i].kind == id.kind && str_equal(named[i].name, id.name);
    buf_done(&text);
    return refers;
}

static bool check_references(struct planner *p, const struct spec_object *o,
                             const struct consumer_definition *d)
{
    static const char *const options[REFERENCES] = {"from", "publish", "emit", "join"};
    struct spec_id named[REFERENCES];

    list_references(d, named);
    for (u32 i = 0; i < REFERENCES; i++) {
        str name = named[i].name;
        if (name.len && !(named[i].kind == SPEC_TOPIC ? core_topic_named(p->map, name)
                                                      : core_keyspace_named(p->map, name)))
            return plan_fail(p, o, spec_field(o, options[i])->line, "there is no %s %.*s",
                             spec_kinds[named[i].kind].noun, STR_ARG(name));
    }
    return true;
}

static bool check_new_consumer(struct planner *p, const struct spec_object *o,
                               const struct consumer_definition *d)
{
    const struct core_keyspace *k = core_keyspace_named(p->map, o->id.keyspace);
    const char *conflict = consumer_conflict(p->map, k->id, o->id.name, d);

    if (!consumer_name_is_valid(o->id.name))
        return plan_fail(p, o, 0, "a name has 1 to %d letters, digits, '_', '-' and '.'",
                         CONSUMER_NAME_BYTES_MAX);
    if (conflict) return fail_with(p, o, conflict);
    if (o->id.kind == SPEC_VIEW && has_data(p, o->id.keyspace))
        return plan_fail(p, o, 0, "a new view needs an empty keyspace");
    return check_references(p, o, d) && (sketch_definition(p, o) || plan_fail_reason(p, o));
}

void plan_consumer(struct planner *p, const struct spec_object *o)
{
    const struct spec_object *now = spec_find(p->cluster, o->id);
    str type = str_of(spec_kinds[o->id.kind].noun);
    struct consumer_definition d;
    struct problem problem;

    if (!consumer_parse(text_of(p, o), &d, &problem)) {
        (void)fail_with(p, o, problem.text);
    } else if (now) {
        (void)has_same_options(p, now, o);
    } else if (check_new_consumer(p, o, &d)) {
        (void)step_begin(p, o, SPEC_CREATE);
        step_note_fields(p, o);
        add_command(p, o, (str[]){STR("Q.CONSUMER"), STR("CREATE"), o->id.name, type}, 4);
    }
}

/* ---- Origins ---- */

static bool check_origin(struct planner *p, const struct spec_object *o,
                         const struct spec_object *now)
{
    const struct core_keyspace *k = core_keyspace_named(p->map, o->id.keyspace);
    struct origin_definition d, old;
    struct problem problem;

    if (!origin_parse(text_of(p, o), &d, &problem)) return fail_with(p, o, problem.text);
    if (d.settings.write_mode && !d.names_conditional)
        return fail_with(p, o, "write needs `conditional: yes`, or `conditional: no`");
    if (k->settings[CORE_FENCE])
        return fail_with(p, o, "a keyspace with require-fence cannot have an origin");
    if (now && origin_parse(text_of(p, now), &old, &problem)) {
        const char *fixed = old.settings.type != d.settings.type ? "type" : "prefix";
        if (old.settings.type != d.settings.type ||
            !str_equal(old.settings.prefix, d.settings.prefix))
            return plan_fail_fixed(p, o, fixed, spec_value(now, fixed), spec_value(o, fixed));
        if (old.settings.write_mode &&
            !plan_is_stated(p, o,
                            (struct spec_change){STR("write"), spec_value(now, "write"), STR("")}))
            return false;
    }
    return sketch_definition(p, o) || plan_fail_reason(p, o);
}

void plan_origin(struct planner *p, const struct spec_object *o)
{
    const struct spec_object *now = spec_find(p->cluster, o->id);
    struct spec_change change;
    u32 at = 0;

    if (now && !now->facts.is_incomplete && !next_difference(p, now, o, &at, &change)) return;
    if (!check_origin(p, o, now)) return;
    (void)step_begin(p, o, now ? SPEC_CHANGE : SPEC_CREATE);
    if (!now) step_note_fields(p, o);
    for (at = 0; now && next_difference(p, now, o, &at, &change);)
        step_note(p, change.name, change.from, change.to);
    add_command(p, o, (str[]){STR("Q.ORIGIN"), STR("SET")}, 2);
}

/* ---- Links ---- */

static bool check_new_link(struct planner *p, const struct spec_object *o,
                           const struct link_definition *d)
{
    const struct core_keyspace *k = core_keyspace_named(p->map, o->id.keyspace);
    const struct core_definition *other = link_named(p->map, o->id.name);

    if (!link_name_is_valid(o->id.name) || (other && core_definition_keyspace(other->id) != k->id))
        return plan_fail(p, o, 0,
                         "a link needs a name of its own in the cluster, of 1 to %d letters, "
                         "digits, '_', '-' and '.'",
                         LINK_NAME_BYTES_MAX);
    if (d->mode->is_dialed) return fail_with(p, o, "mode is mirror, cache or merge");
    if (d->from.is_bucket != (k->settings[CORE_MODEL] == CORE_MODEL_BUCKET))
        return fail_with(p, o, "from is an http or https URL for a bucket, and only for a bucket");
    if (d->mode->kind == CORE_HUB && k->settings[CORE_CONSISTENCY] != CORE_EVENTUAL)
        return fail_with(p, o, "mode merge needs a keyspace with consistency eventual");
    if (d->mode->kind == CORE_MIRROR && !d->replaces && has_data(p, o->id.keyspace))
        return plan_fail(p, o, 0,
                         "a new mirror needs an empty keyspace; after a switch or a promotion, "
                         "remove the link from the file");
    return sketch_definition(p, o) || plan_fail_reason(p, o);
}

void plan_link(struct planner *p, const struct spec_object *o)
{
    const struct spec_object *now = spec_find(p->cluster, o->id);
    struct link_definition d;
    struct problem problem;

    if (!link_parse(text_of(p, o), &d, &problem)) {
        (void)fail_with(p, o, problem.text);
        return;
    }
    if (now && !now->facts.is_incomplete) {
        (void)has_same_options(p, now, o);
        return;
    }
    if (!check_new_link(p, o, &d)) return;
    (void)step_begin(p, o, SPEC_CREATE);
    const struct spec_id into = {SPEC_KEYSPACE, .name = o->id.keyspace};
    if (d.replaces && !step_may_delete_data(p, o, into, "replace")) return;
    step_note_fields(p, o);
    add_command(p, o,
                (str[]){STR("Q.LINK"), STR("CREATE"), o->id.name,
                        plan_printf(p, "into=%.*s", STR_ARG(o->id.keyspace))},
                4);
}

/* ---- Data sets ---- */

static struct spec_object without_budget(struct planner *p, const struct spec_object *o)
{
    struct spec_object rest = {.id = o->id, .line = o->line};

    rest.fields = mem_arena_alloc(&p->plan->arena, (o->field_count + 1) * sizeof *o->fields);
    for (u32 i = 0; i < o->field_count; i++)
        if (!name_is_among(o->fields[i].name, "epsilon per-user"))
            rest.fields[rest.field_count++] = o->fields[i];
    return rest;
}

static bool parse_dataset(struct planner *p, const struct spec_object *o, struct dataset *out)
{
    str *options = mem_arena_alloc(&p->plan->arena, (o->field_count + 1) * sizeof *options);
    struct buf text = {0};
    struct problem problem;
    u32 count = 0;

    put_options(o, &text);
    for (struct reader r = reader_of(plan_take(p, &text)); reader_left(&r);)
        (void)options_next(&r, &options[count++]);
    if (!dataset_parse(options, count, out, &problem)) return fail_with(p, o, problem.text);
    return !out->unit_source.len || fail_with(p, o, "unit-source is set by the index");
}

static bool check_budget(struct planner *p, const struct spec_object *o, const char *name,
                         str granted)
{
    const struct spec_field *f = spec_field(o, name);
    u64 wanted;

    if (!f) return true;
    if (!epsilon_parse(f->value, &wanted))
        return plan_fail(p, o, f->line, "%s is 0 or " EPSILON_FORM, name);
    return !granted.len || str_equal(granted, str_of(epsilon_print(wanted).at)) ||
           plan_fail(p, o, f->line,
                     "%s is %.*s in the cluster, and apply changes no budget. Correct the file, or "
                     "run `quorate dp set`",
                     name, STR_ARG(granted));
}

static bool check_new_dataset(struct planner *p, const struct spec_object *o,
                              const struct dataset *d)
{
    struct problem problem = {0};

    if (p->options->corrects_drift)
        return plan_fail(p, o, 0, "the data set was dropped, and --watch grants no new budget");
    if (!sketch_definition(p, o)) return plan_fail_reason(p, o);
    struct search_schema *schema = dataset_schema_new(
        d, p->map, core_keyspace_named(p->map, o->id.keyspace)->id, &problem);
    if (!schema) return fail_with(p, o, problem.text);
    search_schema_unref(schema);
    return true;
}

/* The only step is Q.DATASET CREATE, which the cluster refuses for an existing data set. */
void plan_dataset(struct planner *p, const struct spec_object *o)
{
    const struct spec_object *now = spec_find(p->cluster, o->id);
    const struct spec_object definition = without_budget(p, o);
    struct dataset d;

    if (!parse_dataset(p, &definition, &d) ||
        !check_budget(p, o, "epsilon", now ? now->facts.epsilon : STR("")) ||
        !check_budget(p, o, "per-user", now ? now->facts.per_user : STR("")))
        return;
    if (now) {
        (void)has_same_options(p, now, &definition);
    } else if (check_new_dataset(p, o, &d)) {
        (void)step_begin(p, o, SPEC_CREATE);
        step_note_fields(p, o);
        add_command(p, o, (str[]){STR("Q.DATASET"), STR("CREATE"), o->id.name, STR("epsilon=0")},
                    spec_field(o, "epsilon") ? 3 : 4);
    }
}
