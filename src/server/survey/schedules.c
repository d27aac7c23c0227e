#include "server/survey/schedules.h"

#include "base/units.h"
#include "server/survey/warnings_internal.h"
#include "wire/remedy/remedy.h"

static u32 next_schedule(const struct json *cluster, u32 item)
{
    u32 all = cluster->count ? json_get(cluster, 0, "schedules") : 0;

    return all ? json_each(cluster, all, item) : 0;
}

static void say_age(const struct json *j, u32 age, const char *what, struct buf *out)
{
    if (age)
        buf_printf(out, "last %s %s ago", what, units_ms(json_u64(j, age)).at);
    else
        buf_printf(out, "no %s", what);
}

void survey_say_schedule(const struct json *cluster, u32 item, struct buf *out)
{
    buf_printf(out, "backup schedule %.*s: ", STR_ARG(json_get_str(cluster, item, "name")));
    say_age(cluster, json_get(cluster, item, "backup-age-ms"), "complete backup", out);
    buf_append_text(out, ", ");
    say_age(cluster, json_get(cluster, item, "rehearsal-age-ms"), "rehearsal", out);
    u32 archive = json_get(cluster, item, "archive");
    if (!archive) return;
    buf_append_text(out, ", ");
    say_age(cluster, json_get(cluster, archive, "lag-ms"), "recovery point", out);
    u64 gaps = json_get_u64(cluster, archive, "gaps");
    if (gaps) buf_printf(out, ", %lu %s in the archive", gaps, gaps == 1 ? "gap" : "gaps");
}

bool survey_say_schedules(const struct survey *s, struct buf *out)
{
    u32 count = 0;

    for (u32 i = 0; (i = next_schedule(&s->cluster, i));) {
        if (count++) buf_append_u8(out, '\n');
        survey_say_schedule(&s->cluster, i, out);
    }
    return count > 0;
}

void warnings_of_schedules(const struct survey *s, struct warnings *w)
{
    const struct json *j = &s->cluster;

    for (u32 i = 0; (i = next_schedule(j, i));) {
        str name = json_get_str(j, i, "name"), agent = json_get_str(j, i, "agent");
        if (!agent.len)
            warnings_add(w, WARNING_TROUBLE, REMEDY_SCHEDULE_WITHOUT_AGENT, STR_ARG(name),
                         STR_ARG(name));
        else if (json_get(j, i, "problem"))
            warnings_add(w, WARNING_TROUBLE, "backup schedule %.*s: %.*s (agent %.*s)",
                         STR_ARG(name), STR_ARG(json_get_str(j, i, "problem")), STR_ARG(agent));
        u32 archive = json_get(j, i, "archive");
        if (agent.len && archive && json_get(j, archive, "problem"))
            warnings_add(w, WARNING_TROUBLE, "the archive of schedule %.*s is behind: %.*s",
                         STR_ARG(name), STR_ARG(json_get_str(j, archive, "problem")));
    }
}
