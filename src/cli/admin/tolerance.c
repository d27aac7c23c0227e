/* See tolerance.h. */
#include "cli/admin/tolerance.h"

#include "cli/client/backoff.h"
#include "cli/common/table.h"
#include "server/survey/tolerance.h"

enum { REFUSALS_SHOWN = 20, TIMEOUT_MS = 10000 };

struct check_flags {
    const char *except;
    nanos timeout;
    bool waits;
};

const struct flag_table tolerance_flags = FLAG_TABLE(
    struct check_flags,
    FLAG_SWITCH("--wait", struct check_flags, waits, "ask again until the answer is yes"),
    {"--timeout", OPTION_DURATION(struct check_flags, timeout, 1, NANOS_SEC, OPTION_DURATION_MAX),
     .expected = "a duration like 10m", .placeholder = "DURATION",
     .help = "wait, but give up after this time"},
    FLAG_TEXT("--except", "NAMES", struct check_flags, except,
              "accept the harm to these keyspaces, like scratch,topic:logs"));

/* ---- ok-to-stop and ok-to-wipe ---- */

static bool is_excepted(const struct check_flags *flags, str name)
{
    for (str list = flags->except ? str_of(flags->except) : (str){0}; list.at;)
        if (str_equal(str_cut(&list, ','), name)) return true;
    return false;
}

/* Appends a line for each reason. None: the answer is yes. */
static void list_refusals(const struct verb_call *call, struct buf *out)
{
    const struct json *j = &call->answer;
    u32 all = json_get(j, 0, "keyspaces"), count = 0;
    str doubt = all ? json_get_str(j, 0, "unknown") : STR("the node gave no verdict");

    if (doubt.len) buf_printf(out, "the state is unknown: %.*s\n", STR_ARG(doubt));
    for (u32 at = 0; all && (at = json_each(j, all, at));) {
        str name = json_get_str(j, at, "name"), refusal = json_get_str(j, at, "refusal");
        if (refusal.len && !is_excepted(call->flags, name) && count++ < REFUSALS_SHOWN)
            buf_printf(out, "%.*s %.*s\n", STR_ARG(name), STR_ARG(refusal));
    }
    if (count > REFUSALS_SHOWN) buf_printf(out, "and %u more\n", count - REFUSALS_SHOWN);
}

static void print_answer(const struct verb_call *call, const char *action, str nodes, str refusals)
{
    struct buf out = {0};

    if (call->json)
        buf_printf(&out, "{\"ok\":%s,\"reasons\":[", refusals.len ? "false" : "true");
    else
        buf_printf(&out, "%sok to %s node%s %.*s%s", refusals.len ? "not " : "", action,
                   call->word_count > 1 ? "s" : "", STR_ARG(nodes), refusals.len ? ":" : "");
    while (refusals.len) {
        str line = str_cut(&refusals, '\n');
        if (!call->json) {
            buf_printf(&out, "\n  %.*s", STR_ARG(line));
            continue;
        }
        json_put(&out, line);
        if (refusals.len) buf_append_u8(&out, ',');
    }
    printf("%.*s%s\n", STR_ARG(buf_str(&out)), call->json ? "]}" : "");
    buf_done(&out);
}

/* False: the node has refused the question itself, which no waiting changes. */
static bool ask(struct verb_call *call, const char *path, struct buf *refusals)
{
    struct http_request q = cli_admin_request(&call->place, path, NULL, TIMEOUT_MS);
    struct http_answer a;

    buf_clear(refusals);
    if (cli_admin_ask(&q, &call->answer, &a))
        list_refusals(call, refusals);
    else if (a.refused || a.status / 100 == 4)
        return !call_fail(call, a.refused ? "REFUSED" : "FAILED", "%s", a.problem);
    else
        buf_printf(refusals, "the state is unknown: %s\n", a.problem);
    return true;
}

static int check(struct verb_call *call, const char *action)
{
    const struct check_flags *flags = call->flags;
    struct backoff retry = {.pause_ms = 250, .pause_ms_max = 1000, .timeout = flags->timeout};
    struct buf nodes = {0}, refusals = {0};
    char path[1024];
    bool is_answered;

    for (u32 i = 0; i < call->word_count; i++)
        buf_printf(&nodes, "%s%s", i ? "," : "", call->words[i]);
    (void)snprintf(path, sizeof path, "/v1/tolerance?%s=%.*s", action, STR_ARG(buf_str(&nodes)));
    while ((is_answered = ask(call, path, &refusals)) && refusals.len &&
           (flags->waits || flags->timeout)) {
        str rest = buf_str(&refusals), reason = str_cut(&rest, '\n');
        if (retry.pauses % 30 == 0 && !call->json)
            (void)fprintf(stderr, "waiting: %.*s\n", STR_ARG(reason));
        if (!backoff_wait(&retry)) break;
    }
    if (is_answered) print_answer(call, action, buf_str(&nodes), buf_str(&refusals));
    int status = !is_answered || refusals.len;
    buf_done(&nodes);
    buf_done(&refusals);
    return status;
}

int tolerance_ok_to_stop(struct verb_call *call) { return check(call, "stop"); }

int tolerance_ok_to_wipe(struct verb_call *call) { return check(call, "wipe"); }

/* ---- status --tolerance ---- */

static void add_margin(struct table *t, i64 nodes, i64 racks, bool has_racks)
{
    if (nodes < 0)
        table_cell(t, "exceeded");
    else if (has_racks)
        table_cell(t, "%ld node%s or %ld rack%s", nodes, nodes == 1 ? "" : "s", racks,
                   racks == 1 ? "" : "s");
    else
        table_cell(t, "%ld node%s", nodes, nodes == 1 ? "" : "s");
}

int tolerance_print_table(struct verb_call *call)
{
    static const char *const headers[] = {"KEYSPACE", "WITHOUT OUTAGE", "WITHOUT LOSS", "WEAKEST"};
    const struct json *j = &call->answer;
    struct table table;

    if (!call_get_here(call, "/v1/tolerance")) return call_status(call);
    table_init(&table, headers, ARRAY_LEN(headers));
    for (u32 all = json_get(j, 0, "keyspaces"), at = 0; all && (at = json_each(j, all, at));) {
        struct survey_tolerance t = survey_tolerance_at(j, at);
        table_str(&table, t.name);
        add_margin(&table, t.stop_nodes, t.stop_racks, t.has_racks);
        add_margin(&table, t.loss_nodes, t.loss_racks, t.has_racks);
        table_str(&table, t.reason.len ? t.reason : STR("-"));
    }
    table_print(&table, "", stdout);
    str doubt = json_get_str(j, 0, "unknown");
    return doubt.len ? call_fail(call, "UNKNOWN", "%.*s", STR_ARG(doubt)) : 0;
}
