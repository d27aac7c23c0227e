/* See tolerance.h. */
#include "server/survey/tolerance.h"

static i64 figure_of(const struct json *j, u32 item, const char *name)
{
    i64 figure;

    return str_to_i64(json_get_str(j, item, name), &figure) ? figure : -1;
}

struct survey_tolerance survey_tolerance_at(const struct json *document, u32 item)
{
    return (struct survey_tolerance){.name = json_get_str(document, item, "name"),
                                     .reason = json_get_str(document, item, "reason"),
                                     .stop_nodes = figure_of(document, item, "stop-nodes"),
                                     .loss_nodes = figure_of(document, item, "loss-nodes"),
                                     .stop_racks = figure_of(document, item, "stop-racks"),
                                     .loss_racks = figure_of(document, item, "loss-racks"),
                                     .missing = json_get_u64(document, item, "missing"),
                                     .has_racks = json_get(document, item, "stop-racks")};
}

static bool is_worse(const struct survey_tolerance *a, const struct survey_tolerance *b)
{
    if (!a->missing != !b->missing) return a->missing;
    if (a->stop_nodes != b->stop_nodes) return a->stop_nodes < b->stop_nodes;
    return a->loss_nodes < b->loss_nodes;
}

bool survey_tolerance(const struct survey *s, str keyspace, struct survey_tolerance *out)
{
    const struct json *j = &s->tolerance;
    u32 all = json_get(j, 0, "keyspaces");
    bool is_found = false;

    for (u32 at = 0; all && (at = json_each(j, all, at));) {
        struct survey_tolerance t = survey_tolerance_at(j, at);
        if (keyspace.len ? !str_equal(t.name, keyspace) : is_found && !is_worse(&t, out)) continue;
        *out = t;
        is_found = true;
    }
    return is_found;
}

static void put_margin(i64 nodes, i64 racks, bool has_racks, const char *event, struct buf *out)
{
    buf_printf(out, "%ld more node%s", nodes, nodes == 1 ? "" : "s");
    if (has_racks) buf_printf(out, " or %ld rack%s", racks, racks == 1 ? "" : "s");
    buf_printf(out, " may fail without %s", event);
}

void survey_say_tolerance(const struct survey *s, str keyspace, struct buf *out)
{
    str doubt = json_get_str(&s->tolerance, 0, "unknown");
    struct survey_tolerance t;

    buf_append_text(out, "fault tolerance: ");
    if (doubt.len || !survey_tolerance(s, keyspace, &t)) {
        buf_append_text(out, "unknown, because ");
        buf_append_str(out, doubt.len ? doubt : STR("the node gave no verdict"));
        return;
    }
    if (!keyspace.len) t = survey_tolerance_at(&s->tolerance, 0);
    if (t.stop_nodes < 0)
        buf_append_text(out, "some requests fail now");
    else
        put_margin(t.stop_nodes, t.stop_racks, t.has_racks, "an outage", out);
    buf_append_text(out, "; ");
    if (t.loss_nodes < 0)
        buf_append_text(out, "some data may be only in the missing copies");
    else
        put_margin(t.loss_nodes, t.loss_racks, t.has_racks, "a loss of data", out);
}
