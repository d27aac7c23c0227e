/* See copies.h. */
#include "cli/admin/copies.h"

#include "base/bytes.h"

#include <stdio.h>

enum { TIMEOUT_MS = 10000 };

struct copies_options {
    const char *except;
};

const struct flag_table copies_flags = FLAG_TABLE(
    struct copies_options,
    FLAG_TEXT("--except", "NAMES", struct copies_options, except,
              "copies that you have dealt with yourself, separated by commas"));

static bool is_excepted(const struct verb_call *call, str name)
{
    const char *list = ((const struct copies_options *)call->flags)->except;

    for (str rest = list ? str_of(list) : (str){0}; rest.at && name.len;)
        if (str_equal(str_cut(&rest, ','), name)) return true;
    return false;
}

static void read_text(const struct json *j, u32 item, const char *member, char *out, size_t size)
{
    (void)snprintf(out, size, "%.*s", STR_ARG(json_get_str(j, item, member)));
}

/* Nodes with different maps may disagree, and then the copy has a row for each answer. */
static void add_copy(const struct verb_call *call, const struct json *j, u32 item,
                     struct data_copies *out)
{
    struct data_copy c = {.is_excepted = is_excepted(call, json_get_str(j, item, "name")) ||
                                         is_excepted(call, json_get_str(j, item, "covered-by"))};

    read_text(j, item, "name", c.name, sizeof c.name);
    read_text(j, item, "kind", c.kind, sizeof c.kind);
    read_text(j, item, "made-by", c.made_by, sizeof c.made_by);
    read_text(j, item, "residency", c.residency, sizeof c.residency);
    read_text(j, item, "verify", c.verify, sizeof c.verify);
    for (u32 i = 0; i < out->count; i++)
        if (!strcmp(out->all[i].name, c.name) && !strcmp(out->all[i].kind, c.kind) &&
            !strcmp(out->all[i].residency, c.residency))
            return;
    out->all = mem_grow(out->all, out->count, &out->cap, sizeof c);
    out->all[out->count++] = c;
}

static bool are_all_silent(const struct json *j, u32 nodes, str silent)
{
    for (u32 n = 0; (n = json_each(j, nodes, n));) {
        bool is_silent = false;
        for (struct reader r = reader_of(silent); reader_left(&r);)
            is_silent |= reader_u64(&r) == json_u64(j, n);
        if (!is_silent) return false;
    }
    return true;
}

/* Only a replica can rule out a link without a copy record. `silent` has a u64 for each node. */
static void add_unchecked(const struct verb_call *call, const struct json *j, str silent,
                          struct data_copies *out)
{
    for (u32 all = json_get(j, 0, "possible"), c = 0; (c = json_each(j, all, c));)
        for (u32 parts = json_get(j, c, "replicas"), p = 0; (p = json_each(j, parts, p));)
            if (are_all_silent(j, p, silent)) add_copy(call, j, c, out);
}

bool copies_fetch(struct verb_call *call, const char *label, struct data_copies *out)
{
    const struct json *j = &call->answer;
    struct http_answer a = {.problem = "no node has an admin address"};
    bool has_answer = false, has_old_node = false;
    struct json last = {0};
    struct buf silent = {0};
    char name[800], path[900];

    if (!url_put(name, sizeof name, label)) return false;
    (void)snprintf(path, sizeof path, "/v1/keyspaces/%s/copies", name);
    for (u32 nodes = json_get(j, 0, "nodes"), n = 0; (n = json_each(j, nodes, n));) {
        struct http_request q = {.method = "GET", .path = path, .timeout_ms = TIMEOUT_MS};
        struct json report = {0};
        a.status = 0;
        if (cli_admin_place(j, n, "admin", &q.place) && cli_admin_ask(&q, &report, &a)) {
            has_answer = true;
            for (u32 all = json_get(&report, 0, "copies"), c = 0; (c = json_each(&report, all, c));)
                add_copy(call, &report, c, out);
            json_done(&last);
            last = report;
            continue;
        }
        if (a.status == 404)
            has_old_node = true;
        else
            buf_append_u64(&silent, json_get_u64(j, n, "id"));
        json_done(&report);
    }
    if (has_answer && silent.len) add_unchecked(call, &last, buf_str(&silent), out);
    json_done(&last);
    buf_done(&silent);
    if (!has_answer && has_old_node)
        (void)fprintf(stderr, "copies are not checked, because the nodes run an older release\n");
    return has_answer || has_old_node ||
           !call_fail(call, "UNREACHABLE", "no node lists the copies of %s: %s", label,
                      a.is_json ? a.reason : a.problem);
}
