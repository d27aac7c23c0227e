/* `quorate why-divergent`: what each replica of an eventual keyspace has of one key, and who wrote it. */
#include "base/mem.h"
#include "cli/common/commands.h"
#include "cli/common/machine.h"
#include "cli/common/values.h"
#include "cli/common/verbs.h"
#include "wire/json/bytes.h"

#include <stdio.h>

#define NODES_MAX 64

struct replica {
    u64 node;
    struct http_place place;
    struct buf text;            /* what it has, as lines */
    struct http_answer failure; /* why it gave no answer */
    bool answers, has_replica;
};

static void say_version(const struct json *j, u32 v, struct buf *out)
{
    str element = json_get_str(j, v, "element");

    buf_printf(out, "  %.*s", STR_ARG(json_get_str(j, v, "type")));
    if (element.len) buf_append_u8(out, ' ');
    buf_append_str(out, element);
    if (json_get(j, v, "added")) {
        buf_printf(out, ": added %.*s", STR_ARG(json_get_str(j, v, "added")));
    } else {
        buf_append_text(out, ": \"");
        buf_append_str(out, json_get_str(j, v, "value"));
        buf_append_u8(out, '"');
    }
    buf_printf(out, ", change %lu of node %lu\n", json_get_u64(j, v, "change"),
               json_get_u64(j, v, "node"));
}

static void ask(struct replica *r, const char *path)
{
    struct http_request q = {.place = r->place, .method = "GET", .path = path, .timeout_ms = 3000};
    struct json j = {0};

    r->answers = cli_admin_ask(&q, &j, &r->failure);
    r->has_replica = r->answers && json_get_true(&j, 0, "has-replica");
    u32 all = r->answers ? json_get(&j, 0, "versions") : 0;
    for (u32 v = all ? json_each(&j, all, 0) : 0; v; v = json_each(&j, all, v))
        say_version(&j, v, &r->text);
    json_done(&j);
}

static u32 list_nodes(struct verb_call *call, struct replica *out)
{
    const struct json *j = &call->answer;
    u32 all = json_get(j, 0, "nodes"), count = 0;

    for (u32 n = json_each(j, all, 0); n && count < NODES_MAX; n = json_each(j, all, n)) {
        struct replica *r = &out[count];
        r->node = json_get_u64(j, n, "id");
        count += cli_admin_place(j, n, "admin", &r->place);
    }
    return count;
}

static void print_text(const struct replica *all, u32 count, bool same)
{
    for (const struct replica *r = all; r < all + count; r++) {
        if (!r->answers && (r->failure.status || r->failure.refused))
            printf("node %lu: %s\n", r->node, r->failure.problem);
        else if (!r->answers)
            printf("node %lu does not answer\n", r->node);
        else if (r->has_replica)
            printf("node %lu has %s\n%.*s", r->node, r->text.len ? "" : "nothing",
                   STR_ARG(buf_str(&r->text)));
    }
    printf(
        same
            ? "all that answer have the same\n"
            : "they differ: the replicas converge within seconds once they can reach each other\n");
}

static void print_json(const struct replica *all, u32 count, bool same)
{
    struct buf out = {0};

    for (const struct replica *r = all; r < all + count; r++) {
        bool first = true;
        buf_append_text(&out, r == all ? "{" : ",{");
        json_put_number(&out, &first, "id", r->node);
        json_put_bool(&out, &first, "has-replica", r->has_replica);
        json_put_bytes(&out, &first, "versions", buf_str(&r->text));
        if (!r->answers) json_put_text(&out, &first, "problem", str_of(r->failure.problem));
        buf_append_u8(&out, '}');
    }
    printf("{\"same\":%s,\"nodes\":[%.*s]}\n", same ? "true" : "false", STR_ARG(buf_str(&out)));
    buf_done(&out);
}

static int report(const struct verb_call *call, const struct replica *all, u32 count)
{
    const struct replica *first = NULL, *refusing = NULL;
    bool same = true;

    for (const struct replica *r = all; r < all + count; r++) {
        if (r->failure.refused) refusing = r;
        if (!r->has_replica) continue;
        if (!first) first = r;
        same &= str_equal(buf_str(&r->text), buf_str(&first->text));
    }
    if (!first && refusing) return call_fail(call, "REFUSED", "%s", refusing->failure.problem);
    if (!first)
        return call_fail(call, "NOSUCH", "no node reports a replica of an eventual keyspace %s",
                         call->words[0]);
    (call->json ? print_json : print_text)(all, count, same);
    return !same;
}

static int divergent_run(struct verb_call *call)
{
    char path[1024], key[700], keyspace[256];
    struct replica *all = mem_zalloc_array(NODES_MAX, sizeof *all);
    u32 count = 0;
    int status;

    if (!url_put(keyspace, sizeof keyspace, call->words[0]) ||
        !url_put(key, sizeof key, call->words[1])) {
        status = call_fail(call, "ERR", "the key is too long");
    } else if (!call_get_addresses(call)) {
        status = call_status(call);
    } else {
        snprintf(path, sizeof path, "/v1/keyspaces/%s/versions?key=%s", keyspace, key);
        count = list_nodes(call, all);
        for (u32 i = 0; i < count; i++) ask(&all[i], path);
        status = report(call, all, count);
    }
    for (u32 i = 0; i < count; i++) buf_done(&all[i].text);
    mem_free(all);
    return status;
}

static const struct verb verbs[] = {
    {NULL, "KEYSPACE KEY", "", 2, 2, VERB_TELLS, divergent_run, NULL}};

const struct noun why_divergent_noun = {
    "why-divergent",
    "Compare the replicas of one key in an eventual keyspace: each value, the node that wrote it, "
    "and its increments.\n"
    "Exit status: 0 if all reachable replicas agree, 1 if they differ.",
    verbs, ARRAY_LEN(verbs),
    "  quorate why-divergent carts cart:7\n"
    "  quorate why-divergent carts cart:7 --node 10.0.0.2:8379\n"};
