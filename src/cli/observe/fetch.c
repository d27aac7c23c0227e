#include "cli/observe/fetch.h"

#include "cli/common/values.h"
#include "cli/observe/json_copy.h"

#include <math.h>
#include <stdlib.h>

enum { TIMEOUT_MS = 5000 };

bool fetch_document(const struct fetch_source *from, const char *path, struct json *out,
                    struct http_answer *a)
{
    struct http_request q = cli_admin_request(from->named, path, NULL, TIMEOUT_MS);

    json_done(out);
    *out = (struct json){0};
    bool ok = from->nodes ? survey_get_of_node(from->named, from->nodes, from->item, path, out, a)
                          : cli_admin_ask(&q, out, a);
    /* Only the answer to an unknown path lists the routes. */
    if (!ok && a->status == 404 && strstr(a->problem, "not found; the"))
        snprintf(a->problem, sizeof a->problem, "its release is too old for %.*s",
                 (int)strcspn(path, "?"), path);
    return ok;
}

static void begin_history(const struct json *page, struct buf *out)
{
    buf_printf(out, "{\"node\":%lu,\"interval-ms\":%lu,\"series\":", json_get_u64(page, 0, "node"),
               json_get_u64(page, 0, "interval-ms"));
    json_copy(page, json_get(page, 0, "series"), out, NULL, NULL);
    buf_append_text(out, ",\"samples\":[");
}

bool fetch_history(const struct fetch_source *from, const char *query, struct json *out,
                   struct http_answer *a)
{
    struct buf all = {0};
    char path[1024];
    bool ok;

    for (u64 after = 0, count = 0;;) {
        snprintf(path, sizeof path, "/v1/history?%s&after=%lu", query, after);
        ok = fetch_document(from, path, out, a);
        if (!ok) break;
        if (!all.len) begin_history(out, &all);
        u32 samples = json_get(out, 0, "samples");
        for (u32 s = json_each(out, samples, 0); s; s = json_each(out, samples, s)) {
            if (count++) buf_append_u8(&all, ',');
            json_copy(out, s, &all, NULL, NULL);
        }
        if (json_get_u64(out, 0, "next") <= after) break;
        after = json_get_u64(out, 0, "next");
    }
    buf_append_text(&all, "]}");
    if (ok && json_parse(out, buf_str(&all))) {
        snprintf(a->problem, sizeof a->problem, "the node's history is malformed");
        ok = false;
    }
    buf_done(&all);
    return ok;
}

bool fetch_since(const struct verb_call *call, u64 usual, u64 *seconds)
{
    const struct since_flags *flags = call->flags;
    nanos since = usual * NANOS_SEC;

    if (flags->since && !value_duration(flags->since, &since)) {
        call_fail(call, "USAGE", "--since %.80s is not a duration such as 90s, 10m or 7d",
                  flags->since);
        return false;
    }
    *seconds = u64_min(since / NANOS_SEC + (since % NANOS_SEC != 0), UINT32_MAX);
    return true;
}

double fetch_number(const struct json *j, u32 item)
{
    char text[40];

    if (!item || j->items[item].type != JSON_NUMBER) return NAN;
    snprintf(text, sizeof text, "%.*s", STR_ARG(json_str(j, item)));
    return strtod(text, NULL);
}
