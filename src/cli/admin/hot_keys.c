#include "cli/admin/hot_keys.h"

#include "cli/client/admin.h"
#include "cli/common/table.h"
#include "wire/json/json.h"

enum { KEYS_SHOWN = 10, TIMEOUT_MS = 3000 };

/* The items of the hottest keys; how many. A node of an earlier release has no such route. */
static u32 fetch(const struct http_place *node, struct json *j, u32 out[KEYS_SHOWN])
{
    struct http_request q = {
        .method = "GET", .path = "/v1/hot-keys?all=1", .place = *node, .timeout_ms = TIMEOUT_MS};
    struct http_answer answer;
    u32 keys = cli_admin_ask(&q, j, &answer) ? json_get(j, 0, "hot-keys") : 0, count = 0;

    for (u32 k = 0; keys && count < KEYS_SHOWN && (k = json_each(j, keys, k));) out[count++] = k;
    return count;
}

void hot_keys_print_table(const struct http_place *node)
{
    static const char *const headers[] = {"HOT KEY", "KEYSPACE", ">DB", ">REQUESTS"};
    struct json j = {0};
    u32 keys[KEYS_SHOWN], count = fetch(node, &j, keys);
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    for (const u32 *k = keys; k < keys + count; k++) {
        str key = json_get_str(&j, *k, "key");
        table_str(&t, key.len ? key : STR("(no right to read)"));
        table_str(&t, json_get_str(&j, *k, "keyspace"));
        table_cell(&t, "%lu", json_get_u64(&j, *k, "database"));
        table_cell(&t, "%s/s", units_count(json_get_u64(&j, *k, "per-second")).at);
    }
    if (count) {
        printf("\n");
        table_print(&t, "", stdout);
    }
    json_done(&j);
}

void hot_keys_print_json(const struct http_place *node)
{
    struct json j = {0};
    u32 keys[KEYS_SHOWN], count = fetch(node, &j, keys);
    struct buf out = {0};

    buf_append_u8(&out, '[');
    for (const u32 *k = keys; k < keys + count; k++) {
        str key = json_get_str(&j, *k, "key");
        bool first = true;
        json_begin_element(&out);
        json_put_text(&out, &first, "keyspace", json_get_str(&j, *k, "keyspace"));
        json_put_number(&out, &first, "database", json_get_u64(&j, *k, "database"));
        json_put_number(&out, &first, "per-second", json_get_u64(&j, *k, "per-second"));
        if (key.len) json_put_text(&out, &first, "key", key);
        buf_append_u8(&out, '}');
    }
    printf("%.*s]", STR_ARG(buf_str(&out)));
    buf_done(&out);
    json_done(&j);
}
