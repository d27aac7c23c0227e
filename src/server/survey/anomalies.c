#include "server/survey/anomalies.h"

#include "server/series/table.h"

static u32 next_anomaly(const struct survey_node *n, u32 previous)
{
    u32 all = n->answers ? json_get(&n->local, 0, "anomalies") : 0;

    return all ? json_each(&n->local, all, previous) : 0;
}

static u32 nodes_with(const struct survey *s, str series)
{
    u32 count = 0;

    for (const struct survey_node *n = s->each; n < s->each + s->count; n++)
        for (u32 a = next_anomaly(n, 0); a; a = next_anomaly(n, a))
            count += str_equal(json_get_str(&n->local, a, "series"), series);
    return count;
}

static void say(const struct survey *s, const struct survey_node *n, u32 item, struct buf *out)
{
    const struct json *j = &n->local;
    enum series_unit unit = series_find_unit(json_get_str(j, item, "unit"));
    str series = json_get_str(j, item, "series");
    u32 others = nodes_with(s, series) - 1;

    buf_printf(out, "%sanomaly: %.*s on node %lu is %s, usually %s", out->len ? "\n" : "",
               STR_ARG(series), n->id,
               series_format(unit, (double)json_get_u64(j, item, "value")).at,
               series_format(unit, (double)json_get_u64(j, item, "usual")).at);
    if (others)
        buf_printf(out, "; %u other node%s it too", others, others == 1 ? " reports" : "s report");
    else if (s->count > 1)
        buf_append_text(out, "; no other node reports it");
}

bool survey_say_anomalies(const struct survey *s, struct buf *out)
{
    for (const struct survey_node *n = s->each; n < s->each + s->count; n++)
        for (u32 a = next_anomaly(n, 0); a; a = next_anomaly(n, a)) say(s, n, a, out);
    return out->len > 0;
}
