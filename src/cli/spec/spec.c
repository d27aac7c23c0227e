/* See spec.h. */
#include "cli/spec/spec.h"

#include "base/escape.h"
#include "base/search.h"
#include "security/auth/rules.h"

#include <stdarg.h>
#include <stdio.h>

const struct spec_kind_info spec_kinds[SPEC_KINDS] = {
    [SPEC_SETTINGS] = {"settings", "settings", NULL, true},
    [SPEC_KAFKA] = {"kafka", "kafka", NULL, true},
    [SPEC_NODE] = {"nodes", "node", "state", false},
    [SPEC_KEYSPACE] = {"keyspaces", "keyspace", NULL, false},
    [SPEC_BUCKET] = {"buckets", "bucket", NULL, false},
    [SPEC_TOPIC] = {"topics", "topic", NULL, false},
    [SPEC_ROLE] = {"roles", "role", "rules", false},
    [SPEC_USER] = {"users", "user", "rules", false},
    [SPEC_FUNCTION] = {"functions", "library", "code", false},
    [SPEC_INDEX] = {"indexes", "index", "definition", false},
    [SPEC_ALIAS] = {"aliases", "alias", "index", false},
    [SPEC_TRIGGER] = {"triggers", "trigger", NULL, false},
    [SPEC_VIEW] = {"views", "view", NULL, false},
    [SPEC_PROCESSOR] = {"processors", "processor", NULL, false},
    [SPEC_ORIGIN] = {"origin", "origin", NULL, true},
    [SPEC_LINK] = {"links", "link", NULL, false},
    [SPEC_DATASET] = {"datasets", "dataset", NULL, false},
};

bool spec_fail(struct spec_problems *p, u32 line, const char *format, ...)
{
    va_list args;

    if (p->count == ARRAY_LEN(p->all)) return false;
    struct spec_problem *problem = &p->all[p->count++];
    problem->line = line;
    va_start(args, format);
    (void)vsnprintf(problem->text, sizeof problem->text, format, args);
    va_end(args);
    return false;
}

/* ---- Objects ---- */

void spec_done(struct spec *s)
{
    for (u32 i = 0; i < s->count; i++) mem_free(s->objects[i]->fields);
    mem_free((void *)s->objects);
    mem_arena_done(&s->arena);
    *s = (struct spec){0};
}

str spec_keep(struct mem_arena *arena, str text)
{
    u8 *copy = mem_arena_alloc(arena, text.len + 1);

    mem_copy(copy, text.at, text.len);
    copy[text.len] = 0;
    return str_from(copy, text.len);
}

static int compare_ids(struct spec_id a, struct spec_id b)
{
    if (a.kind != b.kind) return a.kind < b.kind ? -1 : 1;
    if (a.kind == SPEC_NODE && a.name.len != b.name.len) return a.name.len < b.name.len ? -1 : 1;
    int order = str_compare(a.keyspace, b.keyspace);
    return order ? order : str_compare(a.name, b.name);
}

static u32 place_of(const struct spec *s, struct spec_id id)
{
    u32 at;

    LOWER_BOUND(at, s->count, compare_ids(s->objects[at]->id, id) < 0);
    return at;
}

struct spec_object *spec_find(const struct spec *s, struct spec_id id)
{
    u32 at = place_of(s, id);

    return at < s->count && !compare_ids(s->objects[at]->id, id) ? s->objects[at] : NULL;
}

struct spec_object *spec_find_keyspace(const struct spec *s, str name)
{
    struct spec_object *o = spec_find(s, (struct spec_id){SPEC_KEYSPACE, .name = name});

    return o ? o : spec_find(s, (struct spec_id){SPEC_BUCKET, .name = name});
}

struct spec_object *spec_next(const struct spec *s, enum spec_kind kind,
                              const struct spec_object *after)
{
    u32 at = place_of(s, after ? after->id : (struct spec_id){.kind = kind});

    at += at < s->count && s->objects[at] == after;
    return at < s->count && s->objects[at]->id.kind == kind ? s->objects[at] : NULL;
}

struct spec_object *spec_next_in(const struct spec *s, enum spec_kind kind, str keyspace,
                                 const struct spec_object *after)
{
    const struct spec_object start = {.id = {kind, keyspace, STR("")}};
    struct spec_object *o = spec_next(s, kind, after ? after : &start);

    return o && str_equal(o->id.keyspace, keyspace) ? o : NULL;
}

struct spec_object *spec_add(struct spec *s, struct spec_id id, u32 line)
{
    if (spec_find(s, id)) return NULL;
    struct spec_object *o = mem_arena_alloc(&s->arena, sizeof *o);
    u32 at = place_of(s, id);
    *o = (struct spec_object){
        .id = {id.kind, spec_keep(&s->arena, id.keyspace), spec_keep(&s->arena, id.name)},
        .line = line};
    s->objects = (struct spec_object **)mem_insert((void *)s->objects, at, &s->count, &s->cap,
                                                   sizeof *s->objects);
    return s->objects[at] = o;
}

bool spec_is_builtin(struct spec_id id)
{
    return ((id.kind == SPEC_KEYSPACE || id.kind == SPEC_USER) &&
            str_equal(id.name, STR("default"))) ||
           (id.kind == SPEC_KEYSPACE && str_equal(id.name, STR("core")));
}

struct spec_label spec_label(struct spec_id id)
{
    struct spec_label label;
    struct buf text = {0};

    buf_printf(&text, "%s%s", spec_kinds[id.kind].noun, id.name.len ? " " : "");
    escape_append(&text, id.name);
    if (id.keyspace.len) buf_append_text(&text, " of ");
    escape_append(&text, id.keyspace);
    (void)snprintf(label.text, sizeof label.text, "%.*s", STR_ARG(buf_str(&text)));
    buf_done(&text);
    return label;
}

/* ---- Fields ---- */

struct spec_field *spec_add_field(struct spec *s, struct spec_object *o, str name, str value)
{
    o->fields = mem_grow(o->fields, o->field_count, &o->field_cap, sizeof *o->fields);
    o->fields[o->field_count] = (struct spec_field){.name = spec_keep(&s->arena, name),
                                                    .value = spec_keep(&s->arena, value)};
    return &o->fields[o->field_count++];
}

bool spec_field_is(const struct spec_field *f, const char *name)
{
    return str_equal(f->name, str_of(name));
}

const struct spec_field *spec_field(const struct spec_object *o, const char *name)
{
    for (u32 i = 0; i < o->field_count; i++)
        if (spec_field_is(&o->fields[i], name)) return &o->fields[i];
    return NULL;
}

str spec_value(const struct spec_object *o, const char *name)
{
    const struct spec_field *f = spec_field(o, name);

    return f ? f->value : STR("");
}

void spec_fingerprint(const struct spec_object *o, struct buf *out)
{
    if (!o) return;
    buf_append_u64(out, o->facts.serial);
    for (u32 i = 0; i < o->field_count; i++) {
        const struct spec_field *f = &o->fields[i];
        buf_printf(out, "%zu %zu ", f->name.len, f->value.len);
        buf_append_str(out, f->name);
        buf_append_str(out, f->value);
    }
}

/* ---- Rules ---- */

bool spec_shorten_rules(enum spec_kind kind, str rules, struct buf *out)
{
    struct auth_rules *parsed = auth_rules_parse(rules);
    struct buf whole = {0};
    size_t start = out->len;

    if (!parsed) return false;
    auth_rules_print_public(parsed, &whole);
    auth_rules_free(parsed);
    str rest = buf_str(&whole);
    if (kind == SPEC_ROLE) (void)auth_rules_next_word(&rest); /* a role is always on */
    for (str word; (word = auth_rules_next_word(&rest)).len;) {
        if (str_equal(word, STR("resetchannels")) || str_equal(word, STR("-@all"))) continue;
        if (out->len > start) buf_append_u8(out, ' ');
        buf_append_str(out, word);
    }
    buf_done(&whole);
    return true;
}
