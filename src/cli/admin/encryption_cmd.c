/* `quorate encryption`: the keys of the nodes' disks. Each node has its own. */
#include "cli/common/ask.h"
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/common/verbs.h"

#include <string.h>

enum { TIMEOUT_MS = 5000 };

/* False: it does not answer, or refuses; *reason says so. */
static bool ask_node(const struct http_place *place, const char *method, struct json *out,
                     char *reason, size_t size)
{
    struct http_request q = {
        .place = *place, .method = method, .path = "/v1/encryption", .timeout_ms = TIMEOUT_MS};
    struct http_answer a;

    bool ok = cli_admin_ask(&q, out, &a);
    snprintf(reason, size, "%s", ok ? "" : a.problem);
    return ok;
}

static void add_node(struct table *t, u64 id, const struct json *j, const char *reason)
{
    table_cell(t, "%lu", id);
    if (reason[0] || !json_get_true(j, 0, "encrypted")) {
        table_cell(t, "%s", reason[0] ? "?" : "plain");
        for (u32 i = 0; i < 3; i++) table_cell(t, "-");
        table_cell(t, "%s", reason);
        return;
    }
    table_str(t, json_get_str(j, 0, "master-key"));
    table_cell(t, "%lu", json_get_u64(j, 0, "newest"));
    table_cell(t, "%lu", json_get_u64(j, 0, "keys"));
    table_cell(t, "%lu", json_get_u64(j, 0, "files-left"));
    table_str(t, json_get_str(j, 0, "problem"));
}

/* All nodes, or the one that was named. */
static int each_node(struct verb_call *call, const char *method)
{
    static const char *const headers[] = {"NODE",  "MASTER KEY",  ">KEY",
                                          ">KEYS", ">FILES LEFT", "PROBLEM"};
    struct buf out = {0};
    struct table t;
    bool all = true;
    u32 count = 0;

    if (!call_get(call, "/v1/nodes")) return call_status(call);
    table_init(&t, headers, ARRAY_LEN(headers));
    u32 nodes = json_get(&call->answer, 0, "nodes");
    for (u32 n = json_each(&call->answer, nodes, 0); n; n = json_each(&call->answer, nodes, n)) {
        struct http_place place;
        struct json j = {0};
        char reason[400] = "the node's admin address is not known";
        bool first = true;
        u64 id = json_get_u64(&call->answer, n, "id");
        bool ok = cli_admin_place(&call->answer, n, "admin", &place) &&
                  ask_node(&place, method, &j, reason, sizeof reason);
        all &= ok;
        add_node(&t, id, &j, reason);
        buf_append_text(&out, count++ ? ",{" : "{");
        json_put_number(&out, &first, "node", id);
        json_put_bool(&out, &first, "encrypted", json_get_true(&j, 0, "encrypted"));
        json_put_text(&out, &first, "master-key", json_get_str(&j, 0, "master-key"));
        json_put_number(&out, &first, "newest", json_get_u64(&j, 0, "newest"));
        json_put_number(&out, &first, "keys", json_get_u64(&j, 0, "keys"));
        json_put_number(&out, &first, "files-left", json_get_u64(&j, 0, "files-left"));
        json_put_bool(&out, &first, "busy", json_get_true(&j, 0, "busy"));
        json_put_text(&out, &first, "problem",
                      reason[0] ? str_of(reason) : json_get_str(&j, 0, "problem"));
        buf_append_u8(&out, '}');
        json_done(&j);
    }
    if (call->json)
        printf("{\"nodes\":[%.*s]}\n", STR_ARG(buf_str(&out)));
    else
        table_print(&t, "", stdout);
    buf_done(&out);
    return all ? 0 : 1;
}

static int encryption_show(struct verb_call *call) { return each_node(call, "GET"); }

static int encryption_rotate(struct verb_call *call)
{
    int status = each_node(call, "POST");

    if (!call->json && status == 0)
        printf("\n"
               "key rotation has started; quorate encryption shows each node's key and the number "
               "of files left to re-encrypt\n");
    return status;
}

static const struct verb verbs[] = {
    {"rotate", "", "create a new data key on each node, and re-encrypt existing files", 0, 0,
     VERB_TELLS, encryption_rotate, NULL},
    {NULL, "", "", 0, 0, VERB_TELLS, encryption_show, NULL},
};

const struct noun encryption_noun = {"encryption",
                                     "Show or rotate the keys that encrypt each node's disk "
                                     "(--master-key-file). A changed master key takes effect on\n"
                                     "`rotate` or at the next start.",
                                     verbs, ARRAY_LEN(verbs),
                                     "  quorate encryption\n"
                                     "  quorate encryption rotate\n"};
