/* Function libraries. They are loaded into an interpreter here first, as the keyspace would load them. */
#include "cli/spec/plan_internal.h"

#include "model/kv/redis/libraries.h"

struct libraries { /* of one keyspace, after the steps so far */
    struct script_engine *engine;
    struct kept kept;
};

/* False: p->reason. */
static bool load(struct planner *p, struct libraries *l, str code, str *name)
{
    struct buf reply = {0};

    if (!l->engine) {
        l->engine = script_engine_new();
        script_engine_use(l->engine, p->cluster->level < 3 ? SCRIPT_API_1 : SCRIPT_API_3);
    }
    bool ok = library_load(l->engine, &l->kept, code, LIBRARY_REPLACES,
                           &(struct resp_writer){&reply, 2}, name);
    if (!ok) buf_append(&p->reason, buf_bytes(&reply) + 1, reply.len - 3);
    buf_done(&reply);
    return ok;
}

static void plan_library(struct planner *p, struct libraries *l, const struct spec_object *o)
{
    const struct core_keyspace *k = core_keyspace_named(p->map, o->id.keyspace);
    const struct spec_object *now = spec_find(p->cluster, o->id);
    str name;

    if (!plan_has_only(p, o, "code file")) return;
    if (o->field_count != 1) {
        (void)plan_fail(p, o, 0, "give either code or file");
        return;
    }
    str code = spec_field(o, "file") ? o->fields->content : o->fields->value;
    if (now && str_equal(spec_value(now, "code"), code)) return;
    if (k->id == CORE_KEYSPACE || k->settings[CORE_MODEL] != CORE_MODEL_REDIS ||
        core_engine_traits(k)->agrees_per_key) {
        (void)plan_fail(p, o, 0, "this kind of keyspace has no functions");
    } else if (!load(p, l, code, &name)) {
        (void)plan_fail_reason(p, o);
    } else if (!str_equal(name, o->id.name)) {
        (void)plan_fail(p, o, 0, "the code has name=%.*s in its first line", STR_ARG(name));
    } else {
        (void)step_begin(p, o, now ? SPEC_CHANGE : SPEC_CREATE);
        if (now)
            step_command(p, (str[]){STR("FUNCTION"), STR("LOAD"), STR("REPLACE"), code}, 4);
        else
            step_command(p, (str[]){STR("FUNCTION"), STR("LOAD"), code}, 3);
    }
}

static void check_consumers(struct planner *p, const struct libraries *l, str keyspace)
{
    struct script_function function;
    struct library library;

    for (enum spec_kind kind = SPEC_TRIGGER; spec_is_consumer(kind); kind++) {
        for (const struct spec_object *o = NULL; (o = spec_next_in(p->file, kind, keyspace, o));) {
            const struct spec_field *f = spec_field(o, "function");
            if (f && !library_find_function(&l->kept, f->value, &library, &function))
                (void)plan_fail(p, o, f->line, "no library of the keyspace has the function %.*s",
                                STR_ARG(f->value));
        }
    }
}

void plan_functions(struct planner *p, const struct spec_object *keyspace)
{
    const struct spec_object *now = spec_find(p->cluster, keyspace->id), *o = NULL;
    str name = keyspace->id.name, loaded;
    struct libraries l = {0};
    u32 problems = p->problems->count;

    if (!core_keyspace_named(p->map, name) || (now && now->facts.unread & BIT(SPEC_FUNCTION)))
        return;
    while ((o = spec_next_in(p->cluster, SPEC_FUNCTION, name, o))) {
        bool stays = !p->options->prune || o->facts.is_implicit || spec_find(p->file, o->id);
        if (stays && !load(p, &l, spec_value(o, "code"), &loaded)) buf_clear(&p->reason);
    }
    while ((o = spec_next_in(p->file, SPEC_FUNCTION, name, o))) plan_library(p, &l, o);
    if (p->problems->count == problems) check_consumers(p, &l, name);
    kept_done(&l.kept);
    script_engine_free(l.engine);
}
