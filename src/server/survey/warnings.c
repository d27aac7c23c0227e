/* See warnings.h. This file has the list and the order of its subjects. */
#include "server/survey/warnings_internal.h"

#include "model/core/hidden.h"
#include "server/survey/schedules.h"
#include "server/survey/tolerance.h"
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

/* The other warnings name causes. This one makes sure that none of the verdict's goes unreported. */
static void warn_of_tolerance(const struct survey *s, struct warnings *w)
{
    struct survey_tolerance t;

    if (!survey_tolerance(s, STR(""), &t) || !t.missing) return;
    enum warning_kind kind = t.stop_nodes < 0 ? WARNING_OUTAGE : WARNING_TROUBLE;
    for (u32 i = 0; i < w->count; i++)
        if (w->rows[i].kind >= kind) return;
    warnings_add(w, kind, "%.*s %s: %.*s", STR_ARG(t.name),
                 t.stop_nodes < 0 ? "refuses some requests" : "has reduced redundancy",
                 STR_ARG(t.reason));
}

static void warn_of_unset_drop(const struct json *cluster, struct warnings *w)
{
    if (cluster->count && json_get_true(cluster, 0, "has-backup-keys") &&
        json_get_u64(cluster, 0, "version") >= CORE_HIDDEN_LEVEL &&
        str_equal(json_get_str(cluster, json_get(cluster, 0, "settings"), "drop"), STR("unset")))
        warnings_add(w, WARNING_NOTE, REMEDY_DROP_UNSET);
}

static void warn_of_restores(const struct json *cluster, struct warnings *w)
{
    u32 all = cluster->count ? json_get(cluster, 0, "restores") : 0;

    for (u32 k = 0; all && (k = json_each(cluster, all, k));) {
        str name = json_get_str(cluster, k, "name");
        if (str_equal(json_get_str(cluster, k, "state"), STR("guarded")))
            warnings_add(w, WARNING_OUTAGE, REMEDY_RESTORE_INCOMPLETE, STR_ARG(name));
        else
            warnings_add(w, WARNING_NOTE, REMEDY_RESTORE_PAUSED, STR_ARG(name), STR_ARG(name));
    }
}

void warnings_take(struct survey *s, struct warnings *w)
{
    u32 blocked = json_get(&s->plan, 0, "blocked");

    warnings_of_nodes(s, w);
    warnings_of_objects(s, w);
    warnings_of_security(s, w);
    warnings_of_groups(s, w);
    warn_of_tolerance(s, w);
    warnings_of_definitions(s, w);
    warnings_of_limits(s, w);
    warnings_of_schedules(s, w);
    warn_of_unset_drop(&s->cluster, w);
    warn_of_restores(&s->cluster, w);
    for (u32 i = json_each(&s->plan, blocked, 0); i; i = json_each(&s->plan, blocked, i))
        warnings_add(w, WARNING_NOTE, "%.*s", STR_ARG(json_str(&s->plan, i)));
    if (json_get_true(&s->plan, 0, "paused"))
        warnings_add(w, WARNING_NOTE, REMEDY_REBALANCE_PAUSED);
}
