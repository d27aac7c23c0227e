/* See status_stored.h. */
#include "cli/admin/status_stored.h"

#include "cli/common/table.h"
#include "server/stored/stored.h"

#include <stdlib.h>

struct report { /* of one node, about one kind of data of one owner */
    str owner, kind;
    const struct json *document;
    u32 item;
};

struct reports {
    struct report *at;
    u32 count, cap;
};

struct total {
    u64 nodes, disk_bytes, memory_bytes;
    u64 intact; /* STORED_UNMEASURED: the data has no copies of its own */
};

/* ---- Sums ---- */

static int compare_reports(const void *left, const void *right)
{
    const struct report *a = left, *b = right;
    int order = str_compare(a->owner, b->owner);

    return order ? order : str_compare(a->kind, b->kind);
}

static int compare_ids(const void *left, const void *right)
{
    const u64 *a = left, *b = right;

    return (*a > *b) - (*a < *b);
}

/* `ids` has a group's id once for each intact copy. */
static u64 fewest_copies(u64 *ids, u32 count, u64 groups)
{
    u64 fewest = count, seen = 0;

    if (count) qsort(ids, count, sizeof *ids, compare_ids);
    for (u32 first = 0, end = 0; first < count; first = end, seen++) {
        while (end < count && ids[end] == ids[first]) end++;
        fewest = u64_min(fewest, end - first);
    }
    return seen < groups ? 0 : fewest;
}

static u64 figure_of(const struct report *r, const char *name)
{
    return json_get(r->document, r->item, name) ? json_get_u64(r->document, r->item, name)
                                                : STORED_UNMEASURED;
}

static struct total add_up(const struct report *r, const struct report *end)
{
    struct total total = {0};
    u64 *ids = NULL, groups = 0;
    u32 count = 0, cap = 0;

    for (; r < end; r++) {
        const struct json *j = r->document;
        u32 intact = json_get(j, r->item, "intact");
        for (u32 at = 0; intact && (at = json_each(j, intact, at));) {
            ids = mem_grow(ids, count, &cap, sizeof *ids);
            ids[count++] = json_u64(j, at);
        }
        groups = u64_max(groups, json_get_u64(j, r->item, "groups"));
        total.nodes += json_get_u64(j, r->item, "here") > 0;
        total.disk_bytes = stored_add_bytes(total.disk_bytes, figure_of(r, "disk-bytes"));
        total.memory_bytes = stored_add_bytes(total.memory_bytes, figure_of(r, "memory-bytes"));
    }
    total.intact = groups ? fewest_copies(ids, count, groups) : STORED_UNMEASURED;
    mem_free(ids);
    return total;
}

/* ---- Output ---- */

static void add_cell(struct table *t, u64 figure, struct units_text (*print)(u64))
{
    table_cell(t, "%s", figure == STORED_UNMEASURED ? "-" : print(figure).at);
}

static void add_line(struct table *t, const struct report *r, struct total total)
{
    table_str(t, r->owner.len ? r->owner : STR("-"));
    table_str(t, r->kind);
    add_cell(t, total.intact, units_count);
    add_cell(t, total.nodes, units_count);
    add_cell(t, total.disk_bytes, units_bytes);
    add_cell(t, total.memory_bytes, units_bytes);
}

static void put_element(struct buf *out, const struct report *r, struct total total)
{
    static const char *const names[] = {"intact", "nodes", "disk-bytes", "memory-bytes"};
    const u64 figures[] = {total.intact, total.nodes, total.disk_bytes, total.memory_bytes};
    bool first = true;

    json_begin_element(out);
    if (r->owner.len) json_put_text(out, &first, "owner", r->owner);
    json_put_text(out, &first, "kind", r->kind);
    for (u32 i = 0; i < ARRAY_LEN(names); i++)
        if (figures[i] != STORED_UNMEASURED) json_put_number(out, &first, names[i], figures[i]);
    buf_append_u8(out, '}');
}

static void print_totals(struct reports *all, str silent, bool is_json)
{
    static const char *const headers[] = {"OWNER", "DATA", ">INTACT", ">NODES", ">DISK", ">MEMORY"};
    struct buf json = {0};
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    buf_append_u8(&json, '[');
    if (all->count) qsort(all->at, all->count, sizeof *all->at, compare_reports);
    for (u32 first = 0, end = 0; first < all->count; first = end) {
        while (end < all->count && !compare_reports(&all->at[first], &all->at[end])) end++;
        struct total total = add_up(&all->at[first], &all->at[end]);
        if (is_json)
            put_element(&json, &all->at[first], total);
        else
            add_line(&t, &all->at[first], total);
    }
    if (is_json)
        printf("{\"stored\":%.*s],\"silent\":[%.*s]}\n", STR_ARG(buf_str(&json)), STR_ARG(silent));
    else
        table_print(&t, "", stdout);
    buf_done(&json);
}

/* ---- Requests ---- */

static void take_reports(struct reports *all, const struct json *j)
{
    u32 stored = json_get(j, 0, "stored");

    for (u32 at = 0; stored && (at = json_each(j, stored, at));) {
        all->at = mem_grow(all->at, all->count, &all->cap, sizeof *all->at);
        all->at[all->count++] = (struct report){json_get_str(j, at, "owner"),
                                                json_get_str(j, at, "kind"), j, at};
    }
}

bool status_print_stored(const struct survey *s, const struct verb_call *call)
{
    const struct json *j = &s->nodes;
    u32 nodes = json_get(j, 0, "nodes"), count = 0;
    struct json *documents = mem_zalloc_array(json_count(j, nodes) + 1, sizeof *documents);
    struct reports all = {0};
    struct buf silent = {0};

    for (u32 n = 0; (n = json_each(j, nodes, n));) {
        u64 id = json_get_u64(j, n, "id");
        struct http_answer a;
        if (str_equal(json_get_str(j, n, "state"), STR("removed"))) continue;
        if (survey_get_of_node(&call->place, j, n, "/v1/stored", &documents[count], &a)) {
            take_reports(&all, &documents[count++]);
            continue;
        }
        buf_printf(&silent, "%s%lu", silent.len ? "," : "", id);
        if (!call->json)
            fprintf(stderr, "quorate status: node %lu is not counted: %s\n", id, a.problem);
    }
    bool is_whole = !silent.len;
    print_totals(&all, is_whole ? STR("") : buf_str(&silent), call->json);
    while (count) json_done(&documents[--count]);
    mem_free(documents);
    mem_free(all.at);
    buf_done(&silent);
    return is_whole;
}
