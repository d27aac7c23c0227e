/* `quorate logs`: the latest log lines of all nodes, merged by time. */
#include "base/escape.h"
#include "base/units.h"
#include "cli/common/commands.h"
#include "cli/observe/fetch.h"

enum { POLL_MS = 500, POLLS_PER_NODE_LIST = 10, USUAL_SECONDS = 600 };

struct source {
    u64 node;
    u64 boot, after; /* the position in its log; boot 0: it has not answered yet */
    bool is_failing; /* and that has been said */
    struct json page;
    u32 lines, line; /* the array in `page`, and its next line to print; 0: none */
};

struct follower {
    const struct verb_call *call;
    u64 seconds;
    struct json nodes;        /* GET /v1/addresses */
    struct http_place living; /* a node that has answered lately */
    struct source *sources;
    u32 count, cap;
};

static struct source *source_of(struct follower *f, u64 node)
{
    for (u32 i = 0; i < f->count; i++)
        if (f->sources[i].node == node) return &f->sources[i];
    f->sources = mem_grow(f->sources, f->count, &f->cap, sizeof *f->sources);
    f->sources[f->count] = (struct source){.node = node};
    return &f->sources[f->count++];
}

static void take_page(struct source *s)
{
    const struct json *j = &s->page;
    u64 boot = json_get_u64(j, 0, "boot"), next = json_get_u64(j, 0, "next");

    if (s->boot && boot != s->boot)
        fprintf(stderr, "quorate logs: node %lu has restarted; its last lines may be missing\n",
                s->node);
    else if (s->is_failing)
        fprintf(stderr, "quorate logs: node %lu answers again\n", s->node);
    if (json_get_true(j, 0, "gap"))
        fprintf(stderr, "quorate logs: node %lu has overwritten some of the lines\n", s->node);
    s->boot = boot;
    s->after = next;
    s->is_failing = false;
    s->lines = json_get(j, 0, "lines");
    s->line = s->lines ? json_each(j, s->lines, 0) : 0;
}

static bool ask_node(struct follower *f, u32 item, struct http_answer *a)
{
    struct fetch_source from = {.named = &f->living, .nodes = &f->nodes, .item = item};
    struct source *s = source_of(f, json_get_u64(&f->nodes, item, "id"));
    char path[96];

    if (s->boot)
        snprintf(path, sizeof path, "/v1/logs?boot=%lu&after=%lu", s->boot, s->after);
    else
        snprintf(path, sizeof path, "/v1/logs?seconds=%lu", f->seconds);
    if (fetch_document(&from, path, &s->page, a)) {
        take_page(s);
        cli_admin_place(&f->nodes, item, "admin", &f->living);
        return true;
    }
    if (!s->is_failing)
        fprintf(stderr, "quorate logs: node %lu is left out: %s\n", s->node, a->problem);
    s->is_failing = true;
    return false;
}

/* False: no node answered, and `a` says why the last one did not. */
static bool ask_nodes(struct follower *f, struct http_answer *a)
{
    u32 all = json_get(&f->nodes, 0, "nodes");
    bool has_answer = false;

    for (u32 n = json_each(&f->nodes, all, 0); n; n = json_each(&f->nodes, all, n))
        has_answer |= ask_node(f, n, a);
    return has_answer;
}

/* A failure keeps the old list. */
static bool list_nodes(struct follower *f, struct http_answer *a)
{
    struct json fresh = {0};

    if (!fetch_document(&(struct fetch_source){.named = &f->living}, "/v1/addresses", &fresh, a))
        return false;
    json_done(&f->nodes);
    f->nodes = fresh;
    return true;
}

static u64 time_of(const struct source *s) { return json_get_u64(&s->page, s->line, "at-ms"); }

static void print_line(const struct source *s, bool as_json)
{
    str level = json_get_str(&s->page, s->line, "level");
    str text = json_get_str(&s->page, s->line, "text");
    struct units_text at = units_utc(time_of(s));
    struct buf out = {0};
    bool first = true;

    if (as_json) {
        buf_append_u8(&out, '{');
        json_put_text(&out, &first, "time", str_of(at.at));
        json_put_number(&out, &first, "node", s->node);
        json_put_text(&out, &first, "level", level);
        json_put_text(&out, &first, "text", text);
        buf_append_u8(&out, '}');
    } else {
        buf_printf(&out, "%s  node %lu  %-5.*s ", at.at, s->node, STR_ARG(level));
        escape_append(&out, text); /* a newline in it must not forge a line */
    }
    printf("%.*s\n", STR_ARG(buf_str(&out)));
    buf_done(&out);
}

/* Keeps the order of each node's lines, whatever its clock did. */
static void print_merged(struct follower *f)
{
    for (;;) {
        struct source *earliest = NULL;
        for (struct source *s = f->sources; s < f->sources + f->count; s++)
            if (s->line && (!earliest || time_of(s) < time_of(earliest))) earliest = s;
        if (!earliest) return;
        print_line(earliest, f->call->json);
        earliest->line = json_each(&earliest->page, earliest->lines, earliest->line);
    }
}

/* Outlasts any outage, but not a refusal by every node. */
static int follow(struct follower *f)
{
    const struct since_flags *flags = f->call->flags;
    struct http_answer a;

    if (!list_nodes(f, &a))
        return call_fail(f->call, http_error(&a), "%s%s", a.problem, dial_remedy(a.problem));
    for (u64 round = 1;; round++) {
        if (!ask_nodes(f, &a) && (round == 1 || a.status == 401 || a.status == 403))
            return call_fail(f->call, http_error(&a), "no node gave its log");
        print_merged(f);
        if (fflush(stdout)) return 1;
        if (!flags->follow) return 0;
        tool_sleep_ms(NULL, POLL_MS);
        if (round % POLLS_PER_NODE_LIST == 0) list_nodes(f, &a);
    }
}

static int logs_run(struct verb_call *call)
{
    struct follower f = {.call = call, .living = call->place};

    if (!fetch_since(call, USUAL_SECONDS, &f.seconds)) return 2;
    int status = follow(&f);
    for (u32 i = 0; i < f.count; i++) json_done(&f.sources[i].page);
    mem_free(f.sources);
    json_done(&f.nodes);
    return status;
}

static const struct flag_table flag_table = FLAG_TABLE(
    struct since_flags,
    FLAG_SWITCH("--follow", struct since_flags, follow, "keep printing new lines"), FLAG_SINCE);
static const struct verb verbs[] = {{NULL, "", "", 0, 0, 0, logs_run, &flag_table}};

const struct noun logs_noun = {
    "logs",
    "Print the log lines of all nodes in the order of their time, by default those of the last 10 "
    "minutes.\n"
    "A node keeps its latest 256 KiB of lines in memory. The user needs +admin.logs.",
    verbs, ARRAY_LEN(verbs),
    "  quorate logs --since 1h\n"
    "  quorate logs --follow --json\n"};
