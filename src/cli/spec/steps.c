/* The steps and the problems of a plan. */
#include "base/percent.h"
#include "cli/spec/plan_internal.h"

#include "cli/common/values.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

/* ---- Problems ---- */

bool plan_fail(struct planner *p, const struct spec_object *o, u32 line, const char *format, ...)
{
    char text[1024];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    return spec_fail(p->problems, line ? line : o->line, "%s: %s", spec_label(o->id).text, text);
}

static bool is_name_byte(u8 byte)
{
    return isalnum(byte) || byte == '-' || byte == '.' || byte == '_';
}

/* The cluster's refusals name the setting that they are about before any other. */
static u32 line_of_first_named(const struct spec_object *o, str reason)
{
    for (size_t at = 0, end; reason.at && at < reason.len; at = end + 1) {
        for (end = at; end < reason.len && is_name_byte(reason.at[end]);) end++;
        for (u32 i = 0; i < o->field_count; i++)
            if (str_equal(o->fields[i].name, str_from(reason.at + at, end - at)))
                return o->fields[i].line;
    }
    return o->line;
}

bool plan_fail_reason(struct planner *p, const struct spec_object *o)
{
    str reason = buf_str(&p->reason);

    if (str_begins(reason, STR("ERR "))) (void)str_next_word(&reason);
    (void)plan_fail(p, o, line_of_first_named(o, reason), "%.*s", STR_ARG(reason));
    buf_clear(&p->reason);
    return false;
}

bool plan_fail_fixed(struct planner *p, const struct spec_object *o, const char *name, str from,
                     str to)
{
    const struct spec_field *f = spec_field(o, name);

    return plan_fail(p, o, f ? f->line : 0,
                     "%s is fixed at creation; the cluster has '%.*s', and the file %s '%.*s'. "
                     "Correct the file, or choose a new name",
                     name, STR_ARG(from), f ? "has" : "implies", STR_ARG(to));
}

bool name_is_among(str name, const char *names)
{
    for (str rest = str_of(names); rest.len;)
        if (str_equal(name, str_next_word(&rest))) return true;
    return false;
}

bool plan_has_only(struct planner *p, const struct spec_object *o, const char *names)
{
    for (u32 i = 0; i < o->field_count; i++) {
        const struct spec_field *f = &o->fields[i];
        if (!name_is_among(f->name, names))
            return plan_fail(p, o, f->line, "there is no setting %.*s here; there are: %s",
                             STR_ARG(f->name), names);
    }
    return true;
}

bool plan_read_switch(struct planner *p, const struct spec_object *o, const char *name, bool *out)
{
    const struct spec_field *f = spec_field(o, name);

    *out = false;
    return !f || value_switch((const char *)f->value.at, out) ||
           plan_fail(p, o, f->line, "%s is yes or no", name);
}

bool plan_rehearse(struct planner *p, const struct spec_object *o, const struct core_command *cmd)
{
    return core_sketch_try(p->map, cmd, &p->reason) || plan_fail_reason(p, o);
}

/* ---- Texts ---- */

str plan_take(struct planner *p, struct buf *text)
{
    str kept = spec_keep(&p->plan->arena, buf_str(text));

    buf_done(text);
    return kept;
}

str plan_printf(struct planner *p, const char *format, ...)
{
    char text[1024];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    return spec_keep(&p->plan->arena, str_of(text));
}

void form_put(struct buf *body, str name, str value)
{
    if (body->len) buf_append_u8(body, '&');
    percent_append(body, name, PERCENT_UNRESERVED);
    buf_append_u8(body, '=');
    percent_append(body, value, PERCENT_UNRESERVED);
}

/* ---- Steps ---- */

static struct spec_step *latest(struct planner *p) { return &p->plan->steps[p->plan->count - 1]; }

struct spec_step *step_begin(struct planner *p, const struct spec_object *o,
                             enum spec_action action)
{
    struct spec_plan *plan = p->plan;
    struct buf before = {0};

    spec_fingerprint(spec_find(p->cluster, o->id), &before);
    plan->steps = mem_grow(plan->steps, plan->count, &plan->cap, sizeof *plan->steps);
    plan->steps[plan->count++] = (struct spec_step){
        .id = {o->id.kind, o->id.keyspace, spec_keep(&plan->arena, o->id.name)},
        .action = action,
        .line = o->line,
        .before = plan_take(p, &before)};
    return latest(p);
}

void step_note(struct planner *p, str name, str from, str to)
{
    struct spec_step *s = latest(p);
    struct mem_arena *arena = &p->plan->arena;

    s->changes = mem_grow(s->changes, s->change_count, &s->change_cap, sizeof *s->changes);
    s->changes[s->change_count++] = (struct spec_change){name, spec_keep(arena, from),
                                                         spec_keep(arena, to)};
}

void step_note_fields(struct planner *p, const struct spec_object *o)
{
    for (u32 i = 0; i < o->field_count; i++)
        step_note(p, o->fields[i].name, STR(""), o->fields[i].value);
}

static void add_request(struct planner *p, struct spec_request request)
{
    struct spec_step *s = latest(p);

    s->requests = mem_grow(s->requests, s->request_count, &s->request_cap, sizeof *s->requests);
    s->requests[s->request_count++] = request;
}

void step_post(struct planner *p, const char *prefix, str name, const char *suffix,
               struct buf *body)
{
    struct buf path = {0};

    buf_append_text(&path, prefix);
    percent_append(&path, name, PERCENT_UNRESERVED);
    buf_append_text(&path, suffix);
    add_request(p, (struct spec_request){.path = (const char *)plan_take(p, &path).at,
                                         .body = body ? plan_take(p, body) : STR("")});
}

void step_command(struct planner *p, const str *words, u32 count)
{
    str *kept = mem_arena_alloc(&p->plan->arena, count * sizeof *kept);

    for (u32 i = 0; i < count; i++) kept[i] = spec_keep(&p->plan->arena, words[i]);
    add_request(p, (struct spec_request){.words = kept, .word_count = count});
}

bool plan_has_consent(struct planner *p, const struct spec_object *o, u32 line, str name, str risk)
{
    for (u32 i = 0; i < p->options->loss_count; i++)
        if (str_equal(name, str_of(p->options->losses[i]))) return true;
    return p->options->accepts_any_loss ||
           plan_fail(p, o, line, "%.*s; confirm with --accept-loss %.*s", STR_ARG(risk),
                     STR_ARG(name));
}

/* An empty keyspace or topic is no exception: a client could write to it just before the step. */
bool step_may_delete_data(struct planner *p, const struct spec_object *o, struct spec_id holder,
                          const char *setting)
{
    const struct spec_field *f = setting ? spec_field(o, setting) : NULL;
    str name = plan_printf(p, "%s%.*s", holder.kind == SPEC_TOPIC ? "topic:" : "",
                           STR_ARG(holder.name));

    latest(p)->deletes_data = true;
    return plan_has_consent(p, o, f ? f->line : 0, name,
                            plan_printf(p, "%s%s would delete data",
                                        setting ? "the new value of " : "dropping it",
                                        setting ? setting : ""));
}
