#include "cli/admin/hot_keys.h"

#include "base/mem.h"
#include "cli/common/table.h"

#include <stdlib.h>

enum { KEYS_SHOWN = 10 };

struct row {
    str keyspace, key; /* an empty key: the user may not read it */
    u64 database, per_second;
};

struct rows {
    struct json answers[SURVEY_NODES_MAX]; /* the rows borrow from them */
    struct row *at;
    u32 count, cap;
};

static void add(struct rows *rows, struct row row)
{
    for (struct row *r = rows->at; row.key.len && r < rows->at + rows->count; r++) {
        if (!str_equal(r->key, row.key) || !str_equal(r->keyspace, row.keyspace) ||
            r->database != row.database)
            continue;
        r->per_second += row.per_second;
        return;
    }
    rows->at = mem_grow(rows->at, rows->count, &rows->cap, sizeof row);
    rows->at[rows->count++] = row;
}

static int hottest_first(const void *left, const void *right)
{
    const struct row *a = left, *b = right;

    return (a->per_second < b->per_second) - (a->per_second > b->per_second);
}

/* A node of an earlier release has no such route, and adds nothing. */
static void gather(struct rows *rows, const struct survey *s, const struct http_place *named)
{
    u32 nodes = json_get(&s->nodes, 0, "nodes");

    for (u32 n = json_each(&s->nodes, nodes, 0); n; n = json_each(&s->nodes, nodes, n)) {
        u64 id = json_get_u64(&s->nodes, n, "id");
        struct http_answer answer;
        if (!survey_local(s, id)) continue;
        struct json *j = &rows->answers[survey_place_of(s, id)];
        if (!survey_get_of_node(named, &s->nodes, n, "/v1/hot-keys", j, &answer)) continue;
        u32 keys = json_get(j, 0, "hot-keys");
        for (u32 k = keys ? json_each(j, keys, 0) : 0; k; k = json_each(j, keys, k))
            add(rows,
                (struct row){json_get_str(j, k, "keyspace"), json_get_str(j, k, "key"),
                             json_get_u64(j, k, "database"), json_get_u64(j, k, "per-second")});
    }
    if (rows->count) qsort(rows->at, rows->count, sizeof *rows->at, hottest_first);
    rows->count = (u32)u64_min(rows->count, KEYS_SHOWN);
}

static void rows_done(struct rows *rows)
{
    for (u32 i = 0; i < SURVEY_NODES_MAX; i++) json_done(&rows->answers[i]);
    mem_free(rows->at);
}

void hot_keys_print_table(const struct survey *s, const struct http_place *named)
{
    static const char *const headers[] = {"HOT KEY", "KEYSPACE", ">DB", ">REQUESTS"};
    struct rows rows = {0};
    struct table t;

    gather(&rows, s, named);
    if (rows.count) {
        table_init(&t, headers, ARRAY_LEN(headers));
        for (const struct row *r = rows.at; r < rows.at + rows.count; r++) {
            table_str(&t, r->key.len ? r->key : STR("(no right to read)"));
            table_str(&t, r->keyspace);
            table_cell(&t, "%lu", r->database);
            table_cell(&t, "%s/s", units_count(r->per_second).at);
        }
        printf("\n");
        table_print(&t, "", stdout);
    }
    rows_done(&rows);
}

void hot_keys_print_json(const struct survey *s, const struct http_place *named)
{
    struct rows rows = {0};
    struct buf out = {0};

    gather(&rows, s, named);
    buf_append_u8(&out, '[');
    for (u32 i = 0; i < rows.count; i++) {
        bool first = true;
        json_begin_element(&out);
        json_put_text(&out, &first, "keyspace", rows.at[i].keyspace);
        json_put_number(&out, &first, "database", rows.at[i].database);
        json_put_number(&out, &first, "per-second", rows.at[i].per_second);
        if (rows.at[i].key.len) json_put_text(&out, &first, "key", rows.at[i].key);
        buf_append_u8(&out, '}');
    }
    printf("%.*s]", STR_ARG(buf_str(&out)));
    buf_done(&out);
    rows_done(&rows);
}
