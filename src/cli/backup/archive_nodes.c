/* See archive_nodes.h. */
#include "cli/backup/archive_nodes.h"

#include "base/mem.h"
#include "base/search.h"

#include <stdio.h>

#define SILENT_FOR (3 * NANOS_SEC)

enum { ANSWER_MS = 10000 };

struct archive_node *archive_nodes_get(struct archive_nodes *nodes, const struct core *map, u64 id)
{
    const struct core_node *row = core_node(map, (u32)id);
    char address[CORE_TEXT_BYTES_MAX + 1];
    u32 at;

    LOWER_BOUND(at, nodes->count, nodes->at[at]->id < id);
    if (at == nodes->count || nodes->at[at]->id != id) {
        nodes->at = mem_insert((void *)nodes->at, at, &nodes->count, &nodes->cap, sizeof(void *));
        nodes->at[at] = mem_zalloc(sizeof **nodes->at);
        nodes->at[at]->id = id;
    }
    struct archive_node *n = nodes->at[at];
    if (!row || n->is_dialling) return n;
    (void)snprintf(address, sizeof address, "%.*s",
                   STR_ARG(core_node_address(row, LISTENER_ADMIN)));
    if (!place_parse(address, &n->place)) n->place.port = 0;
    return n;
}

void archive_nodes_done(struct archive_nodes *nodes)
{
    for (u32 i = 0; i < nodes->count; i++) {
        struct archive_node *n = nodes->at[i];
        if (n->has_thread) pthread_join(n->thread, NULL);
        line_close(&n->session.line);
        http_answer_done(&n->answer);
        mem_free(n);
    }
    mem_free((void *)nodes->at);
}

struct http_request archive_node_request(struct archive_node *n, struct tool_env *env,
                                         const char *path, str body, u32 timeout_ms)
{
    return (struct http_request){.place = n->place,
                                 .method = "POST",
                                 .path = path,
                                 .body = body,
                                 .timeout_ms = timeout_ms,
                                 .session = &n->session,
                                 .env = env};
}

bool archive_answer_is_good(const struct archive_node *n, struct http_answer *a)
{
    struct json j = {0};

    if (!a->whole) return false;
    if (a->status / 100 == 2) return true;
    bool is_json = json_parse(&j, buf_str(&a->body)) == OK;
    (void)snprintf(a->reason, sizeof a->reason, "%.*s",
                   STR_ARG(is_json ? json_get_str(&j, 0, "reason") : STR("")));
    (void)snprintf(a->problem, sizeof a->problem, "node %lu answers %u: %.300s", n->id, a->status,
                   a->reason);
    json_done(&j);
    return false;
}

bool archive_node_ask(struct archive_node *n, struct tool_env *env, const char *path, str body,
                      struct http_answer *out)
{
    struct http_request q = archive_node_request(n, env, path, body, ANSWER_MS);

    *out = (struct http_answer){0};
    if (!n->place.port || tool_now(env) < n->retry_at) {
        (void)snprintf(out->problem, sizeof out->problem, "node %lu does not answer", n->id);
        return false;
    }
    http_ask(&q, out);
    if (!out->whole && out->reached) n->retry_at = tool_now(env) + SILENT_FOR;
    return archive_answer_is_good(n, out);
}
