/* `quorate subject purge`: first the partitions drop what they keep of erased subjects, then the
 * copies do (subject_copies.c). All nodes cut their logs, and then each replaces its data keys (server/node/purge.h). */
#include "cli/admin/subject_cmd.h"
#include "cli/common/ask.h"
#include "cli/common/listing.h"

#define CATCH_UP_TIME (60 * NANOS_SEC)

enum { TIMEOUT_MS = 10000, LOOK_MS = 200, BEGINNINGS_MAX = 3 };

/* ---- Nodes ---- */

/* With a body it is a POST. Returns whether the node is busy with another purge. */
static bool ask_node(struct purge_node *n, const char *path, const char *body)
{
    struct http_request q = cli_admin_request(&n->place, path, body, TIMEOUT_MS);
    struct http_answer a;

    bool ok = cli_admin_ask(&q, &n->report, &a), is_busy = strcmp(a.error, "BUSY") == 0;
    const char *failure = a.is_json ? a.reason : a.whole ? "its answer is malformed" : a.problem;
    str reason = ok ? json_get_str(&n->report, 0, "reason") : str_of(is_busy ? "" : failure);
    (void)snprintf(n->problem, sizeof n->problem, "%.*s", STR_ARG(reason));
    return is_busy;
}

bool purge_nodes_ask(struct purge_nodes *nodes, struct verb_call *call, const char *keyspace)
{
    const struct json *j = &call->answer;
    char name[300];

    *nodes = (struct purge_nodes){0};
    if (!url_put(name, sizeof name, keyspace) || !call_get(call, "/v1/nodes")) return false;
    (void)snprintf(nodes->path, sizeof nodes->path, "/v1/keyspaces/%s/purge", name);
    u32 all = json_get(j, 0, "nodes");
    nodes->all = mem_zalloc_array(json_count(j, all) + 1, sizeof *nodes->all);
    for (u32 at = json_each(j, all, 0); at; at = json_each(j, all, at)) {
        struct purge_node *n = &nodes->all[nodes->count++];
        n->id = json_get_u64(j, at, "id");
        if (cli_admin_place(j, at, "admin", &n->place))
            (void)ask_node(n, nodes->path, NULL);
        else
            (void)snprintf(n->problem, sizeof n->problem, "its admin address is not known");
    }
    return true;
}

void purge_nodes_done(struct purge_nodes *nodes)
{
    for (u32 i = 0; i < nodes->count; i++) json_done(&nodes->all[i].report);
    mem_free(nodes->all);
}

static bool has_reached(const struct purge_node *n, const char *member, u64 mark)
{
    return !n->problem[0] && json_get_u64(&n->report, 0, member) >= mark;
}

static bool is_complete(const struct purge_nodes *nodes, u64 mark)
{
    for (u32 i = 0; i < nodes->count; i++)
        if (!has_reached(&nodes->all[i], "complete-mark", mark)) return false;
    return !nodes->leaves_copy;
}

static str why_incomplete(const struct purge_nodes *nodes, u64 mark)
{
    for (u32 i = 0; i < nodes->count; i++)
        if (!has_reached(&nodes->all[i], "purged-mark", mark))
            return STR("in a purge that another node missed");
    return STR("in a purge that another node missed, or that left a copy");
}

bool purge_nodes_print(const struct purge_nodes *nodes, const struct verb_call *call, u64 mark)
{
    static const char *const headers[] = {"NODE", "PURGED", "REMARK"};
    struct buf list = {0};
    struct table t;

    if (!call->json) table_init(&t, headers, ARRAY_LEN(headers));
    buf_append_u8(&list, '[');
    for (const struct purge_node *n = nodes->all; n < nodes->all + nodes->count; n++) {
        bool is_purged = has_reached(n, "purged-mark", mark), first = true;
        str remark = is_purged && !has_reached(n, "complete-mark", mark)
                         ? why_incomplete(nodes, mark)
                         : str_of(n->problem);
        json_begin_element(&list);
        json_put_number(&list, &first, "node", n->id);
        json_put_bool(&list, &first, "purged", is_purged);
        json_put_text(&list, &first, "remark", remark);
        buf_append_u8(&list, '}');
        if (call->json) continue;
        table_cell(&t, "%lu", n->id);
        table_cell(&t, "%s", is_purged ? "yes" : "no");
        listing_put_cell(&t, remark);
    }
    if (call->json)
        printf("\"nodes\":%.*s],\"purged\":%s", STR_ARG(buf_str(&list)),
               is_complete(nodes, mark) ? "true" : "false");
    else
        table_print(&t, "", stdout);
    buf_done(&list);
    return is_complete(nodes, mark);
}

/* ---- The rounds ---- */

struct round {
    u64 mark;
    bool destroys, is_complete;
};

static bool is_at(const struct purge_node *n, const char *step)
{
    return str_equal(json_get_str(&n->report, 0, "step"), str_of(step));
}

/* Returns whether the node has finished the round, or has dropped out with a problem. A node that
 * has restarted, or was busy, is idle without a result, and is asked again. */
static bool advance(struct purge_node *n, const char *path, const struct round *r, u32 *beginnings)
{
    char body[96];

    if (!n->problem[0]) (void)ask_node(n, path, NULL);
    if (n->problem[0]) return true;
    bool is_own = *beginnings && json_get_u64(&n->report, 0, "mark") >= r->mark;
    if (is_own && is_at(n, "ready") && !r->destroys) return true;
    if (!is_at(n, "idle") && !is_at(n, "ready")) return false;
    str failure = is_own ? json_get_str(&n->report, 0, "problem") : STR("");
    if (is_own && r->destroys && !failure.len && is_at(n, "idle")) return true;
    if (!failure.len && *beginnings == BEGINNINGS_MAX)
        failure = STR("its purge is interrupted again and again");
    (void)snprintf(n->problem, sizeof n->problem, "%.*s", STR_ARG(failure));
    if (failure.len) return true;
    (void)snprintf(body, sizeof body, "mark=%lu&destroy=%d&complete=%d", r->mark, r->destroys,
                   r->is_complete);
    *beginnings += !ask_node(n, path, body);
    return n->problem[0];
}

/* Returns whether every node has finished it. */
static bool run_round(struct purge_nodes *nodes, const struct round *r)
{
    u32 *beginnings = mem_zalloc_array(nodes->count + 1, sizeof *beginnings);
    bool has_all = true;

    for (u32 left = nodes->count; left; tool_sleep_ms(NULL, left ? LOOK_MS : 0)) {
        left = 0;
        for (u32 i = 0; i < nodes->count; i++)
            left += !advance(&nodes->all[i], nodes->path, r, &beginnings[i]);
    }
    for (u32 i = 0; i < nodes->count; i++) has_all &= !nodes->all[i].problem[0];
    mem_free(beginnings);
    return has_all;
}

bool purge_is_complete(struct verb_call *call, const char *keyspace, u64 mark)
{
    struct purge_nodes nodes;
    bool ok = purge_nodes_ask(&nodes, call, keyspace) && is_complete(&nodes, mark);

    purge_nodes_done(&nodes);
    return ok;
}

bool purge_cut_logs(struct verb_call *call, const char *keyspace, u64 mark)
{
    struct purge_nodes nodes;
    bool ok = purge_nodes_ask(&nodes, call, keyspace) &&
              run_round(&nodes, &(struct round){.mark = mark});

    purge_nodes_done(&nodes);
    return ok;
}

/* ---- Partitions ---- */

static bool read_mark(struct verb_call *call, u64 *mark)
{
    i64 number;

    if (!call_redis(call, MAY_REPEAT, (const str[]){STR("Q.SUBJECT"), STR("MARK")}, 2))
        return false;
    if (!call_reply_integer(call, &number)) return false;
    *mark = (u64)number;
    return true;
}

bool purge_ask(struct cli_redis *c, const str *words, u32 count)
{
    for (nanos deadline = env_real_mono() + CATCH_UP_TIME;; tool_sleep_ms(NULL, LOOK_MS)) {
        if (cli_redis_ask(c, AT_MOST_ONCE, words, count)) return true;
        bool is_transient = !c->reply.len || resp_is_transient(buf_str(&c->reply), LOADER_RETRIES);
        if (!is_transient || env_real_mono() >= deadline) return false;
    }
}

static bool purge_partitions(struct verb_call *call, u64 mark)
{
    char number[24];

    (void)snprintf(number, sizeof number, "%lu", mark);
    const str words[] = {STR("Q.SUBJECT"), STR("PURGE"), str_of(number)};
    return purge_ask(&call->redis, words, ARRAY_LEN(words)) || call_fail_redis(call);
}

/* Without encryption a purge would cost the feed and the history, and achieve nothing. */
static bool can_purge(const struct purge_nodes *nodes, struct verb_call *call)
{
    for (const struct purge_node *n = nodes->all; n < nodes->all + nodes->count; n++)
        if (!n->problem[0] && !json_get_true(&n->report, 0, "encrypted"))
            return !call_fail(call, "PLAIN",
                              "node %lu does not encrypt its disk, so old files and free blocks "
                              "would keep their contents: start all nodes with --master-key-file",
                              n->id);
    return true;
}

static bool refuse_hidden(const struct verb_call *call, str name)
{
    return !call_fail(
        call, "REFUSED",
        "%.*s may still hold the erased subjects: run quorate ks drop %.*s --erase first",
        STR_ARG(name), STR_ARG(name));
}

/* A dropped predecessor may still have the erased subjects, or their keys. */
static bool has_no_hidden_copy(struct verb_call *call)
{
    const struct json *j = &call->answer;

    if (!call_get(call, "/v1/keyspaces")) return false;
    u32 all = json_get(j, 0, "hidden");
    for (u32 k = 0; all && (k = json_each(j, all, k));) {
        str name = json_get_str(j, k, "name");
        if (!json_get(j, k, "subjects") ||
            !str_equal(json_get_str(j, k, "public-name"), str_of(call->words[0])))
            continue;
        if (json_get(j, k, "backup-key") || json_get(j, k, "until-unix-s"))
            return refuse_hidden(call, name);
        if (str_equal(json_get_str(j, k, "state"), STR("deleting")))
            return !call_fail(call, "BUSY", "%.*s is still being deleted: try again",
                              STR_ARG(name));
    }
    return true;
}

/* The consumers of a dropped keyspace keep their subscriptions, and would never read the deletions. */
static bool has_no_dropped_reader(const struct verb_call *call, const struct data_copies *copies)
{
    for (u32 i = 0; i < copies->count; i++)
        if (!strcmp(copies->all[i].kind, "hidden") && !copies->all[i].is_excepted)
            return refuse_hidden(call, str_of(copies->all[i].name));
    return true;
}

/* A purge that leaves a copy is not complete, so the files are rewritten again once the copy is gone. */
static bool purge(struct verb_call *call, struct purge_nodes *nodes, struct data_copies *copies,
                  u64 mark)
{
    bool is_due = !is_complete(nodes, mark);
    struct purge_span span = {.mark = mark};

    if (!call_get(call, "/v1/nodes") || !copies_fetch(call, call->words[0], copies)) return false;
    if (is_due && (!can_purge(nodes, call) || !has_no_hidden_copy(call) ||
                   !has_no_dropped_reader(call, copies) || !purge_partitions(call, mark)))
        return false;
    for (const struct purge_node *n = nodes->all; n < nodes->all + nodes->count; n++)
        if (has_reached(n, "complete-mark", span.complete))
            span.complete = json_get_u64(&n->report, 0, "complete-mark");
    is_due |= purge_copies(call, copies, span);
    nodes->leaves_copy = purge_leaves_copy(copies);
    if (!is_due) return true;
    bool has_all = run_round(nodes, &(struct round){.mark = mark}) && !nodes->leaves_copy;
    (void)run_round(nodes, &(struct round){.mark = mark, .destroys = true, .is_complete = has_all});
    return true;
}

static bool print_verdict(const struct verb_call *call, const struct purge_nodes *nodes,
                          const struct data_copies *copies, u64 mark)
{
    if (!mark && !call->json) {
        printf("no subject of %s was erased\n", call->words[0]);
        return true;
    }
    if (call->json) printf("{");
    bool is_done = purge_nodes_print(nodes, call, mark);
    purge_print_copies(copies, call);
    if (call->json)
        printf("}\n");
    else if (is_done)
        printf("\nthe erased subjects of %s are purged on all nodes\n", call->words[0]);
    else if (nodes->leaves_copy)
        printf("\nthe purge is incomplete: remove each copy that remains, or name the copy in "
               "--except, and run the purge again\n");
    else
        printf("\nthe purge is incomplete: run it again when all nodes can take part\n");
    return is_done;
}

int subject_purge(struct verb_call *call)
{
    struct purge_nodes nodes = {0};
    struct data_copies copies = {0};
    u64 mark = 0;

    if (!call_open_redis(call, call->words[0])) return 1;
    bool ok = read_mark(call, &mark) && purge_nodes_ask(&nodes, call, call->words[0]) &&
              (!mark || purge(call, &nodes, &copies, mark)) &&
              print_verdict(call, &nodes, &copies, mark);
    mem_free(copies.all);
    purge_nodes_done(&nodes);
    return !ok;
}
