#include "cli/common/ask.h"

#include "base/mem.h"
#include "cli/common/values.h"

#include <stdio.h>
#include <string.h>

enum { TIMEOUT_MS = 2000, LOCAL_TIMEOUT_MS = 1000, DEMO_NODES = 5 };

/* ---- the cluster ---- */

static bool get(const struct http_place *place, const char *path, u32 timeout_ms, struct json *out, struct http_answer *a)
{
    struct http_request q = {.place = *place, .method = "GET", .path = path, .timeout_ms = timeout_ms};

    *out = (struct json){0};
    return cli_admin_ask(&q, out, a);
}

bool survey_get(const struct http_place *place, const char *path, struct json *out, char *problem, size_t size)
{
    struct http_answer a;
    bool ok = get(place, path, TIMEOUT_MS, out, &a);

    if (!ok && problem) snprintf(problem, size, "%s", a.problem);
    return ok;
}

/* From the named node; sets the survey's error and problem. */
static bool get_named(struct survey *s, const struct http_place *named, const char *path, struct json *out)
{
    struct http_answer a;

    if (get(named, path, TIMEOUT_MS, out, &a)) return true;
    s->error = a.refused ? "REFUSED" : "UNREACHABLE";
    snprintf(s->problem, sizeof s->problem, "%s", a.problem);
    return false;
}

static bool get_relayed(const struct http_place *named, u64 node, const char *path, struct json *out)
{
    char relay[1024];

    return cli_admin_relay_path(node, path, relay, sizeof relay) && survey_get(named, relay, out, NULL, 0);
}

/* With the leader's facts where it is in reach; where it was not once, it is not waited for again. */
static bool get_facts(struct survey *s, const struct http_place *place, const char *path, struct json *out)
{
    struct http_answer a = {0};
    char with_leader[64];

    snprintf(with_leader, sizeof with_leader, "%s?leader=1", path);
    if (!s->leader_silent && get(place, with_leader, TIMEOUT_MS, out, &a)) return true;
    if (a.refused && get_relayed(place, 0, path, out)) return true;
    s->leader_silent = true;
    return get_named(s, place, path, out);
}

static bool get_of_node(const struct http_place *named, const struct json *nodes, u32 node, const char *path, u32 timeout_ms,
                        struct json *out, struct http_answer *a)
{
    struct http_place place;

    *a = (struct http_answer){.problem = "the node's admin address is not known"};
    if (!cli_admin_place(nodes, node, "admin", &place)) return false;
    if (get(&place, path, timeout_ms, out, a)) return true;
    return a->refused && get_relayed(named, json_get_u64(nodes, node, "id"), path, out);
}

bool survey_get_of_node(const struct http_place *named, const struct json *nodes, u32 node, const char *path, struct json *out,
                        struct http_answer *a)
{
    return get_of_node(named, nodes, node, path, TIMEOUT_MS, out, a);
}

/* Another node, perhaps of another cluster, may have taken over the address of a lost node. */
static bool is_other_node(const struct survey *s, const struct survey_node *n)
{
    str cluster = json_get_str(&n->local, 0, "cluster"); /* releases do not send it */

    return json_get_u64(&n->local, 0, "node") != n->id ||
           (cluster.len && !str_equal(cluster, json_get_str(&s->cluster, 0, "cluster")));
}

static void ask_node(struct survey *s, const struct http_place *named, u32 node, bool also_silent)
{
    struct survey_node *n = &s->each[s->count++];
    struct http_answer a;

    *n = (struct survey_node){.id = json_get_u64(&s->nodes, node, "id")};
    bool silent = json_get(&s->nodes, node, "alive") && !json_get_true(&s->nodes, node, "alive");
    if (silent && !also_silent) return;
    n->answers = get_of_node(named, &s->nodes, node, "/v1/local", LOCAL_TIMEOUT_MS, &n->local, &a);
    n->reached = a.reached;
    if (!n->answers && a.refused) snprintf(n->refusal, sizeof n->refusal, "%.199s", a.problem);
    if (!n->answers || !is_other_node(s, n)) return;
    json_done(&n->local);
    *n = (struct survey_node){.id = n->id};
}

static bool take(struct survey *s, const struct http_place *place, bool also_silent)
{
    *s = (struct survey){0};
    bool ok = get_named(s, place, "/v1/cluster", &s->cluster) &&
              get_facts(s, place, "/v1/nodes", &s->nodes) && get_facts(s, place, "/v1/groups", &s->groups) &&
              get_facts(s, place, "/v1/plan", &s->plan);
    if (!ok) {
        survey_done(s);
        return false;
    }
    u32 nodes = json_get(&s->nodes, 0, "nodes");
    for (u32 n = json_each(&s->nodes, nodes, 0); n && s->count < SURVEY_NODES_MAX;
         n = json_each(&s->nodes, nodes, n))
        ask_node(s, place, n, also_silent);
    survey_get(place, "/v1/tolerance", &s->tolerance, NULL, 0);
    return true;
}

bool survey_take(struct survey *s, const struct http_place *place)
{
    return take(s, place, false);
}

bool survey_take_all(struct survey *s, const struct http_place *place)
{
    return take(s, place, true);
}

void survey_print_title(const struct survey *s, FILE *to)
{
    u64 leader = json_get_u64(&s->cluster, 0, "core-leader");

    fprintf(to, "cluster %.*s, level %lu, map epoch %lu, ", STR_ARG(json_get_str(&s->cluster, 0, "cluster")),
           json_get_u64(&s->cluster, 0, "version"), json_get_u64(&s->cluster, 0, "epoch"));
    if (leader)
        fprintf(to, "core led by node %lu\n\n", leader);
    else
        fprintf(to, "no leader of the core is known to node %lu\n\n", json_get_u64(&s->cluster, 0, "self"));
}

/* ---- a keyspace ---- */

/* Whoever was not told whom to ask has perhaps a demo on this machine, whose first node may be the one that is down. */
static bool survey_somebody(struct look *l, struct verb_call *call, struct http_place *place)
{
    *place = call->place;
    if (survey_take_all(&l->survey, place)) return true;
    for (u16 i = 1; i < DEMO_NODES && !call->named && strcmp(l->survey.error, "REFUSED") != 0; i++) {
        struct survey *s = mem_zalloc(sizeof *s);
        place->port = (u16)(call->place.port + i);
        bool taken = survey_take_all(s, place);
        if (taken) {
            fprintf(stderr, "quorate %s: %s; asked %s:%u instead\n", call->noun->name, l->survey.problem, place->host,
                    place->port);
            l->survey = *s;
        }
        mem_free(s);
        if (taken) return true;
    }
    return !call_fail(call, l->survey.error, "%s%s", l->survey.problem, dial_remedy(l->survey.problem));
}

/* Of each node that answers: whom does it not hear? */
static void ask_who_hears_whom(struct look *l, const struct http_place *named)
{
    struct survey *s = &l->survey;
    u32 nodes = json_get(&s->nodes, 0, "nodes"), place = 0;

    for (u32 n = json_each(&s->nodes, nodes, 0); n && place < s->count; n = json_each(&s->nodes, nodes, n), place++) {
        struct http_answer a;
        struct json view = {0};
        if (!s->each[place].answers) continue;
        if (survey_get_of_node(named, &s->nodes, n, "/cluster", &view, &a)) look_hear(l, place, &view);
        json_done(&view);
    }
}

bool look_take(struct look *l, struct verb_call *call, bool takes_labels)
{
    char name[256], path[300];
    struct http_place place;

    *l = (struct look){0};
    call->status = 1;
    if (!url_put(name, sizeof name, call->words[0]) || !survey_somebody(l, call, &place)) return false;
    snprintf(path, sizeof path, "/v1/keyspaces/%s", name);
    if (takes_labels && strchr(call->words[0], ':')) look_at_groups(l, str_of(call->words[0]));
    if (!l->count && !survey_get(&place, path, &l->answer, l->survey.problem, sizeof l->survey.problem))
        return !call_fail(call, "FAILED", "%s", l->survey.problem);
    l->keyspace = json_get(&l->answer, 0, "keyspace");
    ask_who_hears_whom(l, &place);
    call->place = place;
    look_at_groups(l, l->keyspace ? json_get_str(&l->answer, l->keyspace, "name") : str_of(call->words[0]));
    call->status = 0;
    return true;
}
