/* `quorate status`: nodes, groups, leaders, lag, disks, and what deserves a look. */
#include "base/mem.h"
#include "cli/admin/hot_keys.h"
#include "cli/admin/status_owners.h"
#include "cli/admin/status_stored.h"
#include "cli/admin/tolerance.h"
#include "cli/common/ask.h"
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/observe/bundle.h"
#include "cli/observe/json_copy.h"
#include "cli/proxy/service_status.h"
#include "server/survey/anomalies.h"
#include "server/survey/derived.h"
#include "server/survey/etcd.h"
#include "server/survey/objects.h"
#include "server/survey/rebalancing.h"
#include "server/survey/schedules.h"
#include "server/survey/tolerance.h"
#include "server/survey/topics.h"
#include "server/survey/warnings.h"

#include <stdlib.h>

struct status_flags {
    const char *bundle;
    bool owners, stored, tolerance;
};

static const struct flag_table flag_table = FLAG_TABLE(
    struct status_flags,
    FLAG_TEXT("--bundle", "FILE", struct status_flags, bundle,
                "read the state from this support bundle, and ask no node"),
    FLAG_SWITCH("--owners", struct status_flags, owners, "list the processor time, memory and disk of each keyspace, topic and bucket"),
    FLAG_SWITCH("--stored", struct status_flags, stored, "list each kind of data by owner, with its intact copies and bytes"),
    FLAG_SWITCH("--tolerance", struct status_flags, tolerance, "list how many more nodes and racks each keyspace, topic and bucket can lose"));

enum { GROUPS_SHOWN = 32 };

/* ---- nodes ---- */

/* With the share of row reads that missed memory, from 1% on. */
static void add_memory(struct table *t, const struct json *local)
{
    u64 reads = json_get_u64(local, 0, "row-reads"), misses = json_get_u64(local, 0, "row-misses");
    u64 percent = reads >= 1000 ? u64_min(misses * 100 / reads, 100) : 0;
    char rate[32] = "";

    if (percent) (void)snprintf(rate, sizeof rate, ", %lu%% misses", percent);
    table_cell(t, "%s of %s%s", units_bytes(json_get_u64(local, 0, "memory-used")).at,
               units_bytes(json_get_u64(local, 0, "memory-bytes")).at, rate);
}

static void print_nodes(const struct survey *s)
{
    static const char *const headers[] = {"NODE",    "STATE",  "REDIS",      "RACK",
                                          ">PHI", ">GROUPS", ">LEADS", ">CLIENTS",   ">UP",
                                          ">MEMORY", ">LOG",   ">LOG WRITE", ">DISK FREE"};
    const struct json *j = &s->nodes;
    u32 nodes = json_get(j, 0, "nodes");
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 n = json_each(j, nodes, 0); n; n = json_each(j, nodes, n)) {
        const struct json *l = survey_local(s, json_get_u64(j, n, "id"));
        bool is_silent = json_get(j, n, "alive") && !json_get_true(j, n, "alive");
        str rack = json_get_str(j, n, "rack");
        table_cell(&t, "%lu", json_get_u64(j, n, "id"));
        table_cell(&t, "%.*s%s", STR_ARG(json_get_str(j, n, "state")),
                   survey_refusal(s, json_get_u64(j, n, "id")) ? ", refuses"
                   : is_silent                                 ? ", silent"
                   : l                                         ? ""
                                                               : ", no answer");
        table_str(&t, json_get_str(j, n, "redis"));
        table_str(&t, rack.len ? rack : STR("-"));
        if (json_get(j, n, "phi-hundredths")) /* else its program does not say */
            table_cell(&t, "%.1f", (double)json_get_u64(j, n, "phi-hundredths") / 100);
        else
            table_cell(&t, "-");
        table_cell(&t, "%lu", json_get_u64(j, n, "replicas"));
        table_cell(&t, "%lu", json_get_u64(j, n, "leaders"));
        if (!l) {
            for (u32 i = 0; i < 6; i++) table_cell(&t, "-");
            continue;
        }
        table_cell(&t, "%lu", json_get_u64(l, 0, "clients"));
        table_cell(&t, "%s", units_ms(json_get_u64(l, 0, "uptime-ms")).at);
        add_memory(&t, l);
        table_cell(&t, "%s", units_bytes(json_get_u64(l, 0, "log-bytes")).at);
        table_cell(&t, "%.1f ms", (double)json_get_u64(l, 0, "log-write-us") / 1000);
        table_cell(&t, "%s of %s", units_bytes(json_get_u64(l, 0, "disk-free")).at,
                   units_bytes(json_get_u64(l, 0, "disk-bytes")).at);
    }
    table_print(&t, "", stdout);
}

/* Only the directories beside the data directory, whose figures are in the table of nodes. */
static void print_directories(const struct survey *s)
{
    static const char *const headers[] = {"NODE", "DIRECTORY", "KIND", "STATE", "DISK FREE"};
    struct table t;
    u32 rows = 0;

    for (u32 i = 0; i < s->count; i++) {
        const struct json *l = &s->each[i].local;
        u32 all = s->each[i].answers ? json_get(l, 0, "directories") : 0;
        for (u32 d = all ? json_each(l, all, 0) : 0; d; d = json_each(l, all, d)) {
            if (str_equal(json_get_str(l, d, "kind"), STR("data"))) continue;
            if (!rows++) table_init(&t, headers, ARRAY_LEN(headers));
            table_cell(&t, "%lu", (u64)s->each[i].id);
            table_str(&t, json_get_str(l, d, "path"));
            table_str(&t, json_get_str(l, d, "kind"));
            table_str(&t, json_get_str(l, d, "state"));
            table_cell(&t, "%s of %s", units_bytes(json_get_u64(l, d, "disk-free")).at,
                       units_bytes(json_get_u64(l, d, "disk-bytes")).at);
        }
    }
    if (!rows) return;
    putchar('\n');
    table_print(&t, "", stdout);
}

/* ---- groups ---- */

static void add_group(struct survey *s, u32 g, struct table *t)
{
    const struct json *j = &s->groups, *l = NULL;
    u64 id = json_get_u64(j, g, "id");
    u32 led = survey_led(s, id, &l), members = json_get(j, g, "members"),
        op = json_get(j, g, "operation");
    str kind = json_get_str(j, op, "kind"), step = json_get_str(j, op, "step");
    char nodes[128] = "";

    for (u32 m = json_each(j, members, 0); m; m = json_each(j, members, m)) {
        size_t used = strlen(nodes);
        bool learner = str_equal(json_get_str(j, m, "role"), STR("learner"));
        bool observer = str_equal(json_get_str(j, m, "role"), STR("observer"));
        snprintf(nodes + used, sizeof nodes - used, learner ? "%s[%lu]" : observer ? "%s(%lu)" : "%s%lu", used ? " " : "",
                 json_get_u64(j, m, "node"));
    }
    table_cell(t, "%lu", id);
    table_str(t, json_get_str(j, g, "keyspace"));
    group_put_leader(t, j, g, "none");
    table_cell(t, "%s", nodes);
    if (led) {
        table_cell(t, "%s", units_bytes(json_get_u64(l, led, "bytes")).at);
        u64 ms;
        bool has_leader = !str_equal(json_get_str(j, g, "leader"), STR("none"));
        table_cell(t, "%lu", has_leader ? survey_lag(l, led) : survey_lag_of_members(s, id, &ms));
    } else {
        table_cell(t, "-");
        table_cell(t, "-");
    }
    if (kind.len)
        table_cell(t, "%.*s, %.*s", STR_ARG(kind), STR_ARG(step));
    else
        table_cell(t, "-");
}

static void print_groups(struct survey *s)
{
    static const char *const headers[] = {"GROUP", "KEYSPACE", "LEADER",   "NODES",
                                          ">SIZE", ">LAG",     "UNDER WAY"};
    const struct json *j = &s->groups;
    u32 groups = json_get(j, 0, "groups"), count = json_count(j, groups), shown = 0;
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 g = json_each(j, groups, 0); g; g = json_each(j, groups, g)) {
        if (count > GROUPS_SHOWN && (shown >= GROUPS_SHOWN || !warnings_concern(s, g))) continue;
        add_group(s, g, &t);
        shown++;
    }
    if (shown) table_print(&t, "", stdout);
    if (shown < count)
        printf("%s%u more groups have no warning and no running operation; quorate group list shows all\n",
               shown ? "... " : "", count - shown);
}

/* ---- etcd keyspaces ---- */

static void add_etcd(struct table *t, str name, const struct survey_etcd *e)
{
    const u64 numbers[] = {e->revision, e->compacted, e->keys, e->leases};

    table_str(t, name);
    for (u32 i = 0; i < ARRAY_LEN(numbers); i++)
        if (e->has_replica)
            table_cell(t, "%lu", numbers[i]);
        else
            table_cell(t, "-");
    table_cell(t, "%lu", e->watchers);
    table_str(t, e->endpoints.len ? buf_str(&e->endpoints) : STR("none"));
}

static void print_etcd(const struct survey *s)
{
    static const char *const headers[] = {"ETCD KEYSPACE", ">REVISION", ">COMPACTED", ">KEYS", ">LEASES", ">WATCHERS", "ENDPOINTS"};
    const struct json *j = &s->groups;
    u32 groups = json_get(j, 0, "groups"), shown = 0;
    struct table t;

    for (u32 g = json_each(j, groups, 0); g && shown < GROUPS_SHOWN; g = json_each(j, groups, g)) {
        str name = json_get_str(j, g, "keyspace");
        struct survey_etcd e;
        if (survey_etcd(s, name, &e)) {
            if (!shown++) table_init(&t, headers, ARRAY_LEN(headers));
            add_etcd(&t, name, &e);
        }
        buf_done(&e.endpoints);
    }
    if (!shown) return;
    printf("\n");
    table_print(&t, "", stdout);
}

/* ---- topics ---- */

/* Those that need attention come first, and then the largest. */
static int compare_topics(const void *a, const void *b)
{
    const struct survey_topic *x = a, *y = b;
    bool x_lacks_leader = x->led < x->partitions, y_lacks_leader = y->led < y->partitions;

    if (x_lacks_leader != y_lacks_leader) return x_lacks_leader ? -1 : 1;
    if (x->is_holder_unusual != y->is_holder_unusual) return x->is_holder_unusual ? -1 : 1;
    if (x->bytes != y->bytes) return x->bytes > y->bytes ? -1 : 1;
    return str_compare(x->name, y->name);
}

static void add_topic(struct table *t, const struct survey_topic *topic)
{
    const char *at_least = topic->led < topic->partitions ? ">=" : "";

    table_str(t, topic->name);
    table_cell(t, "%u", topic->partitions);
    table_cell(t, "%u", topic->led);
    table_cell(t, "%s%lu", at_least, topic->offsets);
    table_cell(t, "%s%s", at_least, units_bytes(topic->bytes).at);
    if (topic->is_holder_unusual)
        table_cell(t, "%.*s, in partition %u", STR_ARG(topic->holder), topic->holder_partition);
    else
        table_str(t, topic->holder.len ? topic->holder : STR("?"));
}

static void print_topics(struct survey *s)
{
    static const char *const headers[] = {"TOPIC",    ">PARTITIONS", ">LED",
                                          ">OFFSETS", ">SIZE",       "LOW-WATER MARK HELD BY"};
    u32 count;
    struct survey_topic *topics = survey_topics(s, &count);
    struct table t;

    if (!count) return;
    qsort(topics, count, sizeof *topics, compare_topics);
    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 i = 0; i < count && i < GROUPS_SHOWN; i++) add_topic(&t, &topics[i]);
    printf("\n");
    table_print(&t, "", stdout);
    if (count > GROUPS_SHOWN)
        printf("... %u more topics; quorate topic list shows all\n", count - GROUPS_SHOWN);
    mem_free(topics);
}

/* ---- all of it ---- */

static void print_warnings(struct survey *s)
{
    struct warnings *w = mem_zalloc(sizeof *w);

    warnings_take(s, w);
    if (w->count)
        printf("\n%u %s\n", w->count, w->count == 1 ? "warning:" : "warnings:");
    else
        printf("\nno warnings\n");
    for (u32 i = 0; i < w->count; i++) printf("  %s\n", w->rows[i].text);
    if (w->left_out) printf("  ... and %u more\n", w->left_out);
    mem_free(w);
}

static void print_moves(struct survey *s)
{
    struct buf line = {0};

    if (survey_say_rebalancing(s, &line)) printf("%.*s\n", STR_ARG(buf_str(&line)));
    buf_done(&line);
}

static void print_line(const struct survey *s, bool (*say)(const struct survey *s, struct buf *out))
{
    struct buf line = {0};

    if (say(s, &line)) printf("%.*s\n", STR_ARG(buf_str(&line)));
    buf_done(&line);
}

static bool say_tolerance(const struct survey *s, struct buf *out)
{
    survey_say_tolerance(s, STR(""), out);
    return true;
}

/* The leader's document if it is to be had, or else the named node's. */
static void print_document(const struct verb_call *call, const char *path, bool of_leader)
{
    char direct[64], relayed[128];
    const char *const paths[] = {direct, relayed, path};
    struct http_answer a = {0};

    snprintf(direct, sizeof direct, "%s?leader=1", path);
    cli_admin_relay_path(0, path, relayed, sizeof relayed);
    for (u32 i = of_leader ? 0 : 2; i < ARRAY_LEN(paths) && a.status != 200; i++) {
        struct http_request q = {.place = call->place, .method = "GET", .path = paths[i], .timeout_ms = 2000};
        http_answer_done(&a);
        http_ask(&q, &a);
    }
    str body = a.status == 200 ? buf_str(&a.body) : STR("null");
    while (body.len && body.at[body.len - 1] == '\n') body.len--;
    printf("%.*s", STR_ARG(body));
    http_answer_done(&a);
}

static void print_json(const struct survey *s, const struct verb_call *call)
{
    static const char *const paths[] = {"/v1/cluster", "/v1/nodes", "/v1/groups", "/v1/plan"};

    for (u32 i = 0; i < ARRAY_LEN(paths); i++) {
        printf("%s\"%s\":", i ? "," : "{", strrchr(paths[i], '/') + 1);
        print_document(call, paths[i], i > 0);
    }
    printf(",\"tolerance\":");
    print_document(call, "/v1/tolerance", false);
    printf(",\"hot-keys\":");
    hot_keys_print_json(&call->place);
    printf(",\"services\":");
    service_status_print_json(s);
    printf("}\n");
}

static void print_all(struct survey *s, const struct verb_call *call)
{
    const struct status_flags *flags = call->flags;

    survey_print_title(s, stdout);
    print_nodes(s);
    print_directories(s);
    printf("\n");
    print_groups(s);
    print_etcd(s);
    print_topics(s);
    if (!flags->bundle) service_status_print_table(s);
    if (!flags->bundle) hot_keys_print_table(&call->place);
    print_moves(s);
    print_line(s, survey_say_objects);
    print_line(s, survey_say_conflicts);
    print_line(s, survey_say_index_builds);
    print_line(s, survey_say_anomalies);
    print_line(s, survey_say_schedules);
    print_line(s, say_tolerance);
    print_warnings(s);
}

static void print_bundle(struct survey *s, const struct verb_call *call, u64 created_ms)
{
    static const char *const names[] = {"cluster", "nodes", "groups", "plan"};
    const struct json *const documents[] = {&s->cluster, &s->nodes, &s->groups, &s->plan};

    if (!call->json) {
        printf("bundle of %s\n", units_utc(created_ms).at);
        print_all(s, call);
        return;
    }
    printf("{\"created-ms\":%lu", created_ms);
    for (u32 i = 0; i < ARRAY_LEN(names); i++) {
        printf(",\"%s\":", names[i]);
        json_copy_print(documents[i]);
    }
    printf("}\n");
}

static int status_run(struct verb_call *call)
{
    const struct status_flags *flags = call->flags;

    if (flags->owners && (flags->stored || flags->tolerance || flags->bundle)) return call_fail(call, "INVALID", "--owners cannot be combined with --stored, --tolerance or --bundle");
    if (flags->stored && flags->bundle) return call_fail(call, "INVALID", "--stored asks a running cluster, and cannot read a --bundle");
    if (flags->tolerance && (flags->stored || flags->bundle)) return call_fail(call, "INVALID", "--tolerance cannot be combined with --stored or --bundle");
    if (flags->tolerance) return tolerance_print_table(call);
    struct survey *s = mem_zalloc(sizeof *s);
    u64 created_ms = 0;
    bool taken = flags->bundle ? bundle_read_survey(flags->bundle, s, &created_ms) : survey_take(s, &call->place);

    if (!taken)
        call_fail(call, s->error, "%s%s", s->problem, dial_remedy(s->problem));
    else if (flags->bundle)
        print_bundle(s, call, created_ms);
    else if (flags->owners)
        taken = status_print_owners(s, call);
    else if (flags->stored)
        taken = status_print_stored(s, call);
    else if (call->json)
        print_json(s, call);
    else
        print_all(s, call);
    survey_done(s);
    mem_free(s);
    return taken ? 0 : 1;
}

static const struct verb verbs[] = {{NULL, "", "", 0, 0, 0, status_run, &flag_table}};

const struct noun status_noun = {"status",
                                 "Show the state of the cluster: nodes, groups (partitions), leaders, replication lag, topics, services, hot keys, disks and "
                                 "warnings.",
                                 verbs, ARRAY_LEN(verbs),
                                 "  quorate status\n"
                                 "  quorate status --node 10.0.0.2:8379\n"};
