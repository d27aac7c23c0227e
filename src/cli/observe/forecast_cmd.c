/* `quorate forecast`: when the resources of each node will reach their limits, and how many
 * nodes the cluster needs. */
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/observe/fetch.h"
#include "cli/observe/json_copy.h"
#include "server/series/forecast.h"

#include <math.h>

enum { HOUR = 3600, DAY = 24 * HOUR, YEAR = 365 * DAY };

static bool has_member(const struct json *groups, u32 group, u64 node)
{
    u32 members = json_get(groups, group, "members");

    for (u32 m = json_each(groups, members, 0); m; m = json_each(groups, members, m))
        if (json_get_u64(groups, m, "node") == node) return true;
    return false;
}

struct takeover {
    double held, added; /* bytes of replicas */
};

/* What `node` gets if the other node is lost that costs it most. Each replica of the lost node is
 * shared evenly by the nodes that have none of its group. The map's sizes may lag, so they
 * are scaled to the node's own figure. */
static struct takeover worst_takeover(const struct survey *s, const struct json *forecast)
{
    u64 node = json_get_u64(forecast, 0, "node");
    const struct json *j = &s->groups;
    u32 groups = json_get(j, 0, "groups");
    double added[SURVEY_NODES_MAX + 1] = {0}; /* by the lost node's place */
    struct takeover worst = {0};

    for (u32 g = json_each(j, groups, 0); g; g = json_each(j, groups, g)) {
        u32 members = json_get(j, g, "members"), count = json_count(j, members);
        double bytes = (double)json_get_u64(j, g, "bytes");
        if (has_member(j, g, node)) {
            worst.held += bytes;
            continue;
        }
        for (u32 m = json_each(j, members, 0); m && count < s->count; m = json_each(j, members, m))
            added[survey_place_of(s, json_get_u64(j, m, "node"))] += bytes / (s->count - count);
    }
    for (u32 i = 0; i < s->count; i++) worst.added = fmax(worst.added, added[i]);
    double scale = worst.held > 0 ? (double)json_get_u64(forecast, 0, "data-bytes") / worst.held
                                  : 1;
    return (struct takeover){worst.held * fmax(scale, 1), worst.added * fmax(scale, 1)};
}

struct outlook {
    bool is_known;
    u64 seconds_min, seconds_max;
};

static double member(const struct json *j, u32 object, const char *name)
{
    return fetch_number(j, json_get(j, object, name));
}

static struct outlook outlook_of(const struct json *j, u32 resource, struct takeover t)
{
    double used = member(j, resource, "used") + t.added, limit = member(j, resource, "limit");
    double faster = t.held > 0 ? (t.held + t.added) / t.held : 1;
    double low = member(j, resource, "growth-min"), high = member(j, resource, "growth-max");

    if (used >= limit) return (struct outlook){.is_known = true};
    if (!(low > 0 && high > 0)) return (struct outlook){0};
    return (struct outlook){true, forecast_seconds(used, limit, high * faster),
                            forecast_seconds(used, limit, low * faster)};
}

static struct units_text span(u64 seconds)
{
    struct units_text out = {"over a year"};

    if (seconds < 2 * DAY) return units_ms(seconds * 1000);
    if (seconds <= YEAR) snprintf(out.at, sizeof out.at, "%lu days", (seconds + DAY / 2) / DAY);
    return out;
}

static void add_outlook(struct table *t, struct outlook o, str state)
{
    struct units_text soonest = span(o.seconds_min), latest = span(o.seconds_max);

    if (!o.is_known)
        table_str(t, state);
    else if (!o.seconds_max)
        table_cell(t, "reached");
    else if (strcmp(soonest.at, latest.at) == 0)
        table_cell(t, "%s", soonest.at);
    else
        table_cell(t, "%s to %s", soonest.at, latest.at);
}

static bool is_disk(const struct json *j, u32 resource)
{
    return str_equal(json_get_str(j, resource, "resource"), STR("disk"));
}

static void add_rows(struct table *t, const struct survey *s, const struct json *j)
{
    u64 node = json_get_u64(j, 0, "node");
    u32 all = json_get(j, 0, "resources");

    for (u32 r = json_each(j, all, 0); r; r = json_each(j, all, r)) {
        enum series_unit unit = series_find_unit(json_get_str(j, r, "unit"));
        str state = json_get_str(j, r, "state");
        table_cell(t, "%lu", node);
        table_str(t, json_get_str(j, r, "resource"));
        table_cell(t, "%s", series_format(unit, member(j, r, "used")).at);
        table_cell(t, "%s", series_format(unit, member(j, r, "limit")).at);
        table_cell(t, "%s", series_format(unit, 24 * member(j, r, "growth-per-hour")).at);
        add_outlook(t, outlook_of(j, r, (struct takeover){0}), state);
        if (is_disk(j, r) && s->count > 1)
            add_outlook(t, outlook_of(j, r, worst_takeover(s, j)), state);
        else
            table_cell(t, "-");
    }
}

/* The node's document, with the disk's outlook after the loss of a node. */
static void put_node(struct buf *out, const struct survey *s, const struct json *j)
{
    struct takeover t = worst_takeover(s, j);
    u32 all = json_get(j, 0, "resources");
    bool first = true;

    json_begin_element(out);
    json_put_number(out, &first, "node", json_get_u64(j, 0, "node"));
    json_put_name(out, &first, "resources");
    json_copy(j, all, out, NULL, NULL);
    for (u32 r = json_each(j, all, 0); r && s->count > 1; r = json_each(j, all, r)) {
        struct outlook o = outlook_of(j, r, t);
        if (!is_disk(j, r)) continue;
        buf_printf(out, ",\"disk-with-node-lost\":{\"bytes-added\":%.0f", t.added);
        if (o.is_known)
            buf_printf(out, ",\"seconds-min\":%lu,\"seconds-max\":%lu", o.seconds_min,
                       o.seconds_max);
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, '}');
}

static struct series_text load_text(const struct json *j, u32 cluster, const char *name)
{
    double load = member(j, cluster, name);

    return isnan(load) ? (struct series_text){"unknown"} : series_format(SERIES_PERCENT, load);
}

static void print_recommendation(const struct json *j, u32 cluster)
{
    str state = json_get_str(j, cluster, "state");
    double target = member(j, cluster, "target");

    printf("\nRecommended nodes: %lu (now %lu; reason: %.*s)\n",
           json_get_u64(j, cluster, "recommended-nodes"), json_get_u64(j, cluster, "nodes"),
           STR_ARG(json_get_str(j, cluster, "reason")));
    printf("CPU load of the cluster, in percent of one node: now %s; peak of the last %s: %s; "
           "predicted peak: %s; target for each node: %.0f%%\n",
           load_text(j, cluster, "load").at, span(json_get_u64(j, cluster, "lead-seconds")).at,
           load_text(j, cluster, "recent-peak").at, load_text(j, cluster, "predicted-peak").at,
           target);
    if (!str_equal(state, STR("ok"))) printf("No node should be removed: %.*s\n", STR_ARG(state));
    if (member(j, cluster, "busiest-node-peak") > target)
        printf("The busiest node reached %.0f%%. Further nodes relieve it only if its load is in "
               "several partitions.\n",
               member(j, cluster, "busiest-node-peak"));
}

/* The recommendation is that of the node named by --node. An earlier release has none. */
static void finish_output(struct verb_call *call, struct buf *json)
{
    struct fetch_source named = {.named = &call->place};
    struct http_answer a;
    bool has_answer = fetch_document(&named, "/v1/forecast", &call->answer, &a);
    u32 cluster = has_answer ? json_get(&call->answer, 0, "cluster") : 0;

    if (!call->json) {
        if (cluster) print_recommendation(&call->answer, cluster);
        return;
    }
    buf_append_text(json, cluster ? "],\"cluster\":" : "]");
    if (cluster) json_copy(&call->answer, cluster, json, NULL, NULL);
    printf("%.*s}\n", STR_ARG(buf_str(json)));
}

static void print_forecasts(struct verb_call *call, const struct survey *s)
{
    static const char *const headers[] = {
        "NODE", "RESOURCE", ">USED", ">LIMIT", ">GROWTH/DAY", "TIME TO LIMIT", "WITH A NODE LOST"};
    struct fetch_source from = {.named = &call->place, .nodes = &s->nodes};
    u32 nodes = json_get(&s->nodes, 0, "nodes");
    struct buf out = {0};
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    buf_append_text(&out, "{\"nodes\":[");
    while ((from.item = json_each(&s->nodes, nodes, from.item))) {
        u64 node = json_get_u64(&s->nodes, from.item, "id");
        struct http_answer a;
        bool first = true;
        if (fetch_document(&from, "/v1/forecast", &call->answer, &a)) {
            if (call->json)
                put_node(&out, s, &call->answer);
            else
                add_rows(&t, s, &call->answer);
        } else if (call->json) {
            json_begin_element(&out);
            json_put_number(&out, &first, "node", node);
            json_put_text(&out, &first, "error", str_of(a.problem));
            buf_append_u8(&out, '}');
        } else {
            fprintf(stderr, "quorate forecast: node %lu is left out: %s\n", node, a.problem);
        }
    }
    if (!call->json) table_print(&t, "", stdout);
    finish_output(call, &out);
    buf_done(&out);
}

static int forecast_run(struct verb_call *call)
{
    struct survey *s = mem_zalloc(sizeof *s);
    int status = 0;

    if (survey_take(s, &call->place))
        print_forecasts(call, s);
    else
        status = call_fail(call, s->error, "%s%s", s->problem, dial_remedy(s->problem));
    survey_done(s);
    mem_free(s);
    return status;
}

static const struct verb verbs[] = {{NULL, "", "", 0, 0, 0, forecast_run, NULL}};

const struct noun forecast_noun = {
    "forecast",
    "Estimate when each node's disk, memory and connections will reach their limits, from the "
    "trend of the last week.\n"
    "A node needs six hours of metric history.\n"
    "Also recommend a number of nodes, from the data and the daily cycle of the CPU load.",
    verbs, ARRAY_LEN(verbs),
    "  quorate forecast\n"
    "  quorate forecast --json\n"};
