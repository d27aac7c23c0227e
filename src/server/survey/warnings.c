/* See warnings.h. This file has the list and the order of its subjects. */
#include "server/survey/warnings_internal.h"

#include "wire/remedy/remedy.h"

#include <stdarg.h>
#include <stdio.h>

void warnings_add(struct warnings *w, enum warning_kind kind, const char *format, ...)
{
    va_list args;

    if (!w) return;
    if (w->count == WARNINGS_MAX) {
        w->left_out++;
        return;
    }
    struct warning *row = &w->rows[w->count++];
    *row = (struct warning){.kind = kind};
    va_start(args, format);
    vsnprintf(row->text, sizeof row->text, format, args);
    va_end(args);
}

void warnings_take(struct survey *s, struct warnings *w)
{
    u32 blocked = json_get(&s->plan, 0, "blocked");

    warnings_of_nodes(s, w);
    warnings_of_objects(s, w);
    warnings_of_security(s, w);
    warnings_of_groups(s, w);
    warnings_of_definitions(s, w);
    for (u32 i = json_each(&s->plan, blocked, 0); i; i = json_each(&s->plan, blocked, i))
        warnings_add(w, WARNING_NOTE, "%.*s", STR_ARG(json_str(&s->plan, i)));
    if (json_get_true(&s->plan, 0, "paused"))
        warnings_add(w, WARNING_NOTE, REMEDY_REBALANCE_PAUSED);
}
