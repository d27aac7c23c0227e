/* See status_owners.h. */
#include "cli/admin/status_owners.h"

#include "cli/common/table.h"
#include "server/self/memory_budget.h"

static const char *largest_kind(const struct json *j, u32 memory)
{
    const char *largest = "-";
    u64 most = 0;

    for (u32 kind = 0; kind < MEMORY_KINDS; kind++) {
        u64 bytes = json_get_u64(j, memory, memory_kind_name(kind));
        if (bytes > most) largest = memory_kind_name(kind);
        most = u64_max(most, bytes);
    }
    return largest;
}

static void add_line(struct table *t, u64 node, const struct json *j, u32 at)
{
    table_cell(t, "%lu", node);
    table_str(t, json_get_str(j, at, "owner"));
    table_cell(t, "%lu", json_get_u64(j, at, "weight"));
    table_cell(t, "%s", units_ms(json_get_u64(j, at, "cpu-us") / 1000).at);
    table_cell(t, "%s", units_ms(json_get_u64(j, at, "queued-us") / 1000).at);
    table_cell(t, "%s", units_bytes(json_get_u64(j, at, "disk-bytes")).at);
    table_cell(t, "%s", units_bytes(json_get_u64(j, at, "memory-bytes")).at);
    table_cell(t, "%s", largest_kind(j, json_get(j, at, "memory")));
}

static void put_element(struct buf *out, u64 node, const struct json *j, u32 at)
{
    static const char *const figures[] = {"weight", "cpu-us", "queued-us", "disk-bytes",
                                          "memory-bytes"};
    bool first = true;

    json_begin_element(out);
    json_put_number(out, &first, "node", node);
    json_put_text(out, &first, "owner", json_get_str(j, at, "owner"));
    for (u32 i = 0; i < ARRAY_LEN(figures); i++)
        json_put_number(out, &first, figures[i], json_get_u64(j, at, figures[i]));
    json_put_text(out, &first, "mostly", str_of(largest_kind(j, json_get(j, at, "memory"))));
    buf_append_u8(out, '}');
}

bool status_print_owners(const struct survey *s, const struct verb_call *call)
{
    static const char *const headers[] = {">NODE",   "OWNER", ">WEIGHT", ">CPU",
                                          ">QUEUED", ">DISK", ">MEMORY", "MOSTLY"};
    u32 nodes = json_get(&s->nodes, 0, "nodes");
    struct buf json = {0};
    bool is_whole = true;
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    buf_append_u8(&json, '[');
    for (u32 n = 0; (n = json_each(&s->nodes, nodes, n));) {
        u64 id = json_get_u64(&s->nodes, n, "id");
        struct http_answer a;
        struct json j = {0};
        if (str_equal(json_get_str(&s->nodes, n, "state"), STR("removed"))) continue;
        if (!survey_get_of_node(&call->place, &s->nodes, n, "/v1/owners", &j, &a)) {
            fprintf(stderr, "quorate status: node %lu is not listed: %s\n", id, a.problem);
            is_whole = false;
            continue;
        }
        for (u32 owners = json_get(&j, 0, "owners"), at = 0;
             owners && (at = json_each(&j, owners, at));) {
            if (call->json)
                put_element(&json, id, &j, at);
            else
                add_line(&t, id, &j, at);
        }
        json_done(&j);
    }
    if (call->json)
        printf("{\"owners\":%.*s]}\n", STR_ARG(buf_str(&json)));
    else
        table_print(&t, "", stdout);
    buf_done(&json);
    return is_whole;
}
