/* See report.h. */
#include "cli/spec/report.h"

#include "base/escape.h"
#include "cli/spec/flags.h"

#include <stdio.h>

static void put_id(struct buf *out, bool *first, struct spec_id id)
{
    json_put_text(out, first, "kind", str_of(spec_kinds[id.kind].noun));
    if (id.keyspace.len) json_put_text(out, first, "keyspace", id.keyspace);
    if (id.name.len) json_put_text(out, first, "name", id.name);
}

static void begin_element(struct buf *array, bool *first)
{
    buf_append_text(array, array->len ? ",{" : "{");
    *first = true;
}

/* ---- Steps ---- */

static void put_step(struct buf *out, const struct spec_step *step)
{
    static const char *const actions[] = {"create", "change", "drop"};
    bool first;

    begin_element(out, &first);
    json_put_text(out, &first, "action", str_of(actions[step->action]));
    put_id(out, &first, step->id);
    if (step->line) json_put_number(out, &first, "line", step->line);
    if (step->deletes_data) json_put_bool(out, &first, "deletes-data", true);
    buf_append_text(out, ",\"settings\":[");
    for (u32 i = 0; i < step->change_count; i++) {
        first = true;
        json_begin_element(out);
        json_put_text(out, &first, "name", step->changes[i].name);
        if (step->action == SPEC_CHANGE) json_put_text(out, &first, "from", step->changes[i].from);
        json_put_text(out, &first, "to", step->changes[i].to);
        buf_append_u8(out, '}');
    }
    buf_append_text(out, "]}");
}

void spec_report_step(struct spec_report *r, const struct spec_step *step)
{
    r->count++;
    if (r->call->json) {
        put_step(&r->changes, step);
        return;
    }
    printf("%c %s%s\n", "+~-"[step->action], spec_label(step->id).text,
           step->deletes_data ? " (deletes data)" : "");
    for (u32 i = 0; i < step->change_count; i++) {
        const struct spec_change *c = &step->changes[i];
        struct buf values = {0};
        if (step->action == SPEC_CHANGE) escape_append(&values, c->from);
        if (values.len) buf_append_text(&values, " -> ");
        escape_append(&values, c->to.len ? c->to : STR("\"\""));
        printf("    %.*s: %.*s\n", STR_ARG(c->name), STR_ARG(buf_str(&values)));
        buf_done(&values);
    }
    (void)fflush(stdout);
}

void spec_report_unlisted(struct spec_report *r, const struct spec_plan *plan)
{
    for (u32 i = 0; i < plan->unlisted_count; i++) {
        struct spec_id id = plan->unlisted[i];
        bool first;
        if (!r->call->json) {
            printf("? %s is not in the file; --prune would %s it\n", spec_label(id).text,
                   id.kind == SPEC_NODE ? "undrain" : "drop");
            continue;
        }
        begin_element(&r->unlisted, &first);
        put_id(&r->unlisted, &first, id);
        buf_append_u8(&r->unlisted, '}');
    }
}

/* ---- The end ---- */

void spec_report_done(struct spec_report *r)
{
    (void)fflush(stdout);
    buf_done(&r->changes);
    buf_done(&r->unlisted);
}

/* `members` is empty, or ends with a comma. */
static void print_json(const struct spec_report *r, str members)
{
    printf("{%.*s\"changes\":[%.*s],\"unlisted\":[%.*s]}\n", STR_ARG(members),
           STR_ARG(buf_str(&r->changes)), STR_ARG(buf_str(&r->unlisted)));
}

void spec_report_success(struct spec_report *r, const char *verb)
{
    if (r->call->json)
        print_json(r, STR(""));
    else if (r->count)
        printf("%u change%s %s\n", r->count, r->count == 1 ? "" : "s", verb);
    else
        printf("no changes\n");
    spec_report_done(r);
}

static void print_failure(struct spec_report *r, const char *error, str reason, str more)
{
    struct buf members = {0};
    bool first = true;

    json_put_text(&members, &first, "error", str_of(error));
    json_put_text(&members, &first, "reason", reason);
    buf_printf(&members, ",%.*s", STR_ARG(more));
    print_json(r, buf_str(&members));
    buf_done(&members);
}

void spec_report_failure(struct spec_report *r, const char *error, const char *reason)
{
    if (r->call->json)
        print_failure(r, error, str_of(reason), STR(""));
    else
        (void)fprintf(stderr, "quorate %s: %s\n", r->call->noun->name, reason);
    spec_report_done(r);
}

void spec_report_problems(struct spec_report *r, const struct spec_problems *problems)
{
    const struct spec_flags *flags = r->call->flags;
    struct buf array = {0}, text = {0};

    buf_append_text(&array, "\"problems\":[");
    for (const struct spec_problem *p = problems->all; p < problems->all + problems->count; p++) {
        bool first = true;
        buf_clear(&text);
        if (p->line) buf_printf(&text, "%s, line %u: ", flags->file, p->line);
        buf_append_text(&text, p->text);
        if (!r->call->json)
            (void)fprintf(stderr, "quorate %s: %.*s\n", r->call->noun->name,
                          STR_ARG(buf_str(&text)));
        json_begin_element(&array);
        if (p->line) json_put_number(&array, &first, "line", p->line);
        json_put_text(&array, &first, "reason", str_of(p->text));
        buf_append_u8(&array, '}');
    }
    buf_append_text(&array, "],");
    if (r->call->json) print_failure(r, "INVALID", str_of(problems->all[0].text), buf_str(&array));
    buf_done(&array);
    buf_done(&text);
    spec_report_done(r);
}

/* ---- A cluster's spec ---- */

void spec_put_json(const struct spec *s, struct buf *out)
{
    buf_printf(out, "{\"version\":%d,\"objects\":[", SPEC_VERSION);
    for (u32 i = 0; i < s->count; i++) {
        const struct spec_object *o = s->objects[i];
        bool first = true;
        if (o->facts.is_implicit) continue;
        json_begin_element(out);
        put_id(out, &first, o->id);
        buf_append_text(out, ",\"settings\":[");
        for (u32 f = 0; f < o->field_count; f++) {
            if (o->fields[f].is_hidden) continue;
            first = true;
            json_begin_element(out);
            json_put_text(out, &first, "name", o->fields[f].name);
            json_put_text(out, &first, "value", o->fields[f].value);
            buf_append_u8(out, '}');
        }
        buf_append_text(out, "]}");
    }
    buf_append_text(out, "]}\n");
}

void spec_warn_of_unread(const struct verb_call *call, const struct spec *cluster)
{
    const struct spec_object *last = NULL;
    struct buf kinds = {0};
    u32 unread = 0, keyspaces = 0;

    for (u32 i = 0; i < cluster->count; i++) {
        if (!cluster->objects[i]->facts.unread) continue;
        last = cluster->objects[i];
        unread |= last->facts.unread;
        keyspaces++;
    }
    for (enum spec_kind kind = SPEC_FUNCTION; kind < SPEC_KINDS; kind++)
        if (unread & BIT(kind))
            buf_printf(&kinds, "%s%s", kinds.len ? ", " : "", spec_kinds[kind].section);
    if (last)
        (void)fprintf(
            stderr, "quorate %s: warning: left out in %u keyspace%s: %.*s; %s says: %.*s\n",
            call->noun->name, keyspaces, keyspaces == 1 ? "" : "s", STR_ARG(buf_str(&kinds)),
            spec_label(last->id).text, STR_ARG(last->facts.refusal));
    buf_done(&kinds);
}
