/* `quorate metrics`: the metric history of one node. */
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/observe/fetch.h"
#include "cli/observe/json_copy.h"
#include "server/series/table.h"

#include <math.h>

enum { USUAL_SECONDS = 3600, FINE_SECONDS = 24 * 3600, NAMED_MAX = TABLE_COLUMNS_MAX - 1 };

static struct series_text format(const struct json *j, u32 series, double value)
{
    return series_format(series_find_unit(json_get_str(j, series, "unit")), value);
}

/* A sample is an array of its time and one value for each series. */
static double value_of(const struct json *j, u32 sample, u32 column)
{
    u32 item = sample + 2 + column;

    return item < j->items[sample].after ? fetch_number(j, item) : NAN;
}

static void add_summary(struct table *t, const struct json *j, u32 series, u32 column)
{
    u32 samples = json_get(j, 0, "samples"), count = 0;
    double latest = NAN, least = NAN, most = NAN, sum = 0;

    for (u32 s = json_each(j, samples, 0); s; s = json_each(j, samples, s)) {
        latest = value_of(j, s, column);
        if (isnan(latest)) continue;
        least = fmin(least, latest);
        most = fmax(most, latest);
        sum += latest;
        count++;
    }
    const double cells[] = {latest, least, count ? sum / count : NAN, most};
    table_str(t, json_get_str(j, series, "name"));
    for (size_t i = 0; i < ARRAY_LEN(cells); i++)
        table_cell(t, "%s", format(j, series, cells[i]).at);
}

static void print_summary(const struct json *j)
{
    static const char *const headers[] = {"SERIES", ">LATEST", ">MIN", ">MEAN", ">MAX"};
    u32 all = json_get(j, 0, "series"), column = 0;
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 s = json_each(j, all, 0); s; s = json_each(j, all, s)) add_summary(&t, j, s, column++);
    table_print(&t, "", stdout);
}

static void print_samples(const struct json *j)
{
    u32 all = json_get(j, 0, "series"), samples = json_get(j, 0, "samples");
    u32 series[NAMED_MAX], count = 0;
    const char *headers[TABLE_COLUMNS_MAX] = {"TIME"};
    char names[NAMED_MAX][40];
    struct table t;

    for (u32 s = json_each(j, all, 0); s && count < NAMED_MAX; s = json_each(j, all, s)) {
        snprintf(names[count], sizeof names[count], ">%.*s", STR_ARG(json_get_str(j, s, "name")));
        headers[count + 1] = names[count];
        series[count++] = s;
    }
    table_init(&t, headers, count + 1);
    for (u32 s = json_each(j, samples, 0); s; s = json_each(j, samples, s)) {
        table_cell(&t, "%s", units_utc(json_u64(j, s + 1)).at);
        for (u32 i = 0; i < count; i++)
            table_cell(&t, "%s", format(j, series[i], value_of(j, s, i)).at);
    }
    table_print(&t, "", stdout);
}

static int metrics_run(struct verb_call *call)
{
    const struct json *j = &call->answer;
    struct http_answer a;
    char query[800];
    u64 seconds;

    if (!fetch_since(call, USUAL_SECONDS, &seconds)) return 2;
    int used = snprintf(query, sizeof query, "seconds=%lu&resolution=%s&series=", seconds,
                        seconds > FINE_SECONDS ? "coarse" : "fine");
    for (u32 i = 0; i < call->word_count; i++) {
        if (series_find(str_of(call->words[i])) == SERIES_COUNT) {
            call_fail(call, "USAGE", "there is no series %.80s; quorate metrics lists them",
                      call->words[i]);
            return 2;
        }
        used += snprintf(query + used, sizeof query - (size_t)used, "%s%s", i ? "," : "",
                         call->words[i]);
    }
    if (!fetch_history(&(struct fetch_source){.named = &call->place}, query, &call->answer, &a))
        return call_fail(call, http_error(&a), "%s%s", a.problem, dial_remedy(a.problem));
    if (call->json) {
        json_copy_print(j);
        printf("\n");
        return 0;
    }
    printf("metric history of node %lu: %u samples, one every %s\n\n", json_get_u64(j, 0, "node"),
           json_count(j, json_get(j, 0, "samples")),
           units_ms(json_get_u64(j, 0, "interval-ms")).at);
    if (call->word_count)
        print_samples(j);
    else
        print_summary(j);
    return 0;
}

static const struct flag_table flag_table = FLAG_TABLE(struct since_flags, FLAG_SINCE);
static const struct verb verbs[] = {
    {NULL, "[SERIES...]", "", 0, NAMED_MAX, 0, metrics_run, &flag_table}};

const struct noun metrics_noun = {
    "metrics",
    "Show the metric history of one node, by default for the last hour. Without SERIES, summarise "
    "every series.\n"
    "A node keeps a sample every 10 seconds for a day, and every 10 minutes for 60 days.",
    verbs, ARRAY_LEN(verbs),
    "  quorate metrics\n"
    "  quorate metrics writes write-latency --since 10m\n"
    "  quorate metrics disk --since 30d --node 10.0.0.2:8379\n"};
