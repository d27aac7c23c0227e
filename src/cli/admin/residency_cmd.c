/* `quorate residency check`: is all of a keyspace inside its datacentres now? The map says where the
 * replicas belong, and each node outside says whether it still stores one. */
#include "cli/admin/copies.h"
#include "cli/common/ask.h"
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/common/verbs.h"

enum { TIMEOUT_MS = 5000 };

enum verdict { VERDICT_OK, VERDICT_UNKNOWN, VERDICT_BREACH };
static const char *const verdict_names[] = {"ok", "unknown", "breach"};

struct check {
    const struct json *report;
    char path[400];
    struct table table;
    struct buf findings; /* the same rows as JSON */
    bool is_json;
    enum verdict worst;
};

static void add_finding(struct check *c, const char *what, enum verdict verdict, const char *detail)
{
    bool first = true;

    if (!c->is_json) {
        table_cell(&c->table, "%s", what);
        table_cell(&c->table, "%s", verdict_names[verdict]);
        table_cell(&c->table, "%s", detail);
    }
    json_begin_element(&c->findings);
    json_put_text(&c->findings, &first, "what", str_of(what));
    json_put_text(&c->findings, &first, "verdict", str_of(verdict_names[verdict]));
    json_put_text(&c->findings, &first, "detail", str_of(detail));
    buf_append_u8(&c->findings, '}');
    if (verdict > c->worst) c->worst = verdict;
}

static void check_node(struct check *c, u32 node)
{
    const struct json *j = c->report;
    struct http_request q = {.method = "GET", .path = c->path, .timeout_ms = TIMEOUT_MS};
    struct http_answer a = {.problem = "it has no admin address"};
    struct json own = {0};
    char what[128], detail[sizeof a.problem + 64];
    u64 replicas = json_get_u64(j, node, "replicas");
    bool is_inside = json_get_true(j, node, "inside");
    enum verdict verdict = VERDICT_OK;

    (void)snprintf(what, sizeof what, "node %lu (%.*s)", json_get_u64(j, node, "id"),
                   STR_ARG(json_get_str(j, node, "datacentre")));
    bool has_answered = is_inside || (cli_admin_place(j, node, "admin", &q.place) &&
                                      cli_admin_ask(&q, &own, &a));
    if (!is_inside && has_answered)
        replicas = u64_max(replicas, json_get_u64(&own, 0, "stored-here"));
    (void)snprintf(detail, sizeof detail, "%s, %lu replica%s", is_inside ? "inside" : "outside",
                   replicas, replicas == 1 ? "" : "s");
    if (!is_inside && replicas) {
        verdict = VERDICT_BREACH;
    } else if (!has_answered) {
        verdict = VERDICT_UNKNOWN;
        (void)snprintf(detail, sizeof detail, "outside, and not checked: %s", a.problem);
    }
    add_finding(c, what, verdict, detail);
    json_done(&own);
}

static void check_flow(struct check *c, u32 flow)
{
    const struct json *j = c->report;
    char what[300], detail[300];

    (void)snprintf(what, sizeof what, "%.*s %.*s", STR_ARG(json_get_str(j, flow, "kind")),
                   STR_ARG(json_get_str(j, flow, "name")));
    (void)snprintf(detail, sizeof detail, "of keyspace %.*s",
                   STR_ARG(json_get_str(j, flow, "into")));
    add_finding(c, what, json_get_true(j, flow, "breach") ? VERDICT_BREACH : VERDICT_OK, detail);
}

static void check_copy(struct check *c, const struct data_copy *copy)
{
    char what[sizeof copy->name + 8], detail[sizeof copy->made_by + 64];
    enum verdict verdict = VERDICT_UNKNOWN;

    for (u32 v = 0; v < ARRAY_LEN(verdict_names); v++)
        if (!strcmp(copy->residency, verdict_names[v])) verdict = v;
    if (!copy->residency[0] || (!verdict && !strcmp(copy->kind, "dead-letters"))) return;
    const char *place = !verdict            ? "within the residency"
                        : copy->is_excepted ? "excepted"
                        : !strcmp(copy->kind, "external")
                            ? (verdict == VERDICT_BREACH ? "on a node outside"
                                                         : "outside this cluster")
                            : "not within the residency";
    (void)snprintf(what, sizeof what, "copy %s", copy->name);
    (void)snprintf(detail, sizeof detail, "%s, made by %s", place, copy->made_by);
    add_finding(c, what, copy->is_excepted ? VERDICT_OK : verdict, detail);
}

static void print_check(struct check *c, const struct verb_call *call)
{
    static const char *const summaries[] = {"is inside", "could not be confirmed to be inside",
                                            "is NOT inside"};
    str residency = json_get_str(c->report, 0, "residency");

    if (call->json) {
        printf("{\"residency\":\"%.*s\",\"verdict\":\"%s\",\"findings\":%.*s]}\n",
               STR_ARG(residency), verdict_names[c->worst], STR_ARG(buf_str(&c->findings)));
        return;
    }
    table_print(&c->table, "", stdout);
    printf("\nkeyspace %s (residency=%.*s) %s %.*s\n", call->words[0], STR_ARG(residency),
           summaries[c->worst], STR_ARG(json_get_str(c->report, 0, "datacentres")));
}

static int check_keyspace(struct verb_call *call, struct data_copies *copies)
{
    static const char *const headers[] = {"WHAT", "VERDICT", "DETAIL"};
    const struct json *j = &call->answer;
    struct check c = {.report = j, .is_json = call->json};
    char name[300];

    if (!url_put(name, sizeof name, call->words[0]))
        return call_fail(call, "NOSUCH", "there is no keyspace of so long a name");
    (void)snprintf(c.path, sizeof c.path, "/v1/keyspaces/%s/residency", name);
    if (!call_get(call, c.path)) return call_status(call);
    if (str_equal(json_get_str(j, 0, "residency"), STR("none")))
        return call_fail(call, "NONE",
                         "keyspace %s has no residency: set datacentres= and residency= with "
                         "quorate ks set",
                         call->words[0]);
    if (!copies_fetch(call, call->words[0], copies)) return 1;
    table_init(&c.table, headers, ARRAY_LEN(headers));
    buf_append_u8(&c.findings, '[');
    u32 nodes = json_get(j, 0, "nodes"), flows = json_get(j, 0, "flows");
    for (u32 n = json_each(j, nodes, 0); n; n = json_each(j, nodes, n)) check_node(&c, n);
    for (u32 f = json_each(j, flows, 0); f; f = json_each(j, flows, f)) check_flow(&c, f);
    for (u32 i = 0; i < copies->count; i++) check_copy(&c, &copies->all[i]);
    print_check(&c, call);
    buf_done(&c.findings);
    return c.worst != VERDICT_OK;
}

static int residency_check(struct verb_call *call)
{
    struct data_copies copies = {0};
    int status = check_keyspace(call, &copies);

    mem_free(copies.all);
    return status;
}

static const struct verb verbs[] = {
    {"check", "KEYSPACE",
     "check every replica and copy, also of topic:NAME; exit with 1 if one may be outside, or a "
     "node does not answer",
     1, 1, VERB_TELLS, residency_check, &copies_flags},
};

const struct noun residency_noun = {
    "residency", "Check that a keyspace with residency=stored or strict is inside its datacentres.",
    verbs, ARRAY_LEN(verbs), "  quorate residency check eu-users\n"};
