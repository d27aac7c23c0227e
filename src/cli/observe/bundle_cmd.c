/* `quorate bundle`: what is needed to diagnose a cluster, without its data. */
#include "cli/common/commands.h"
#include "cli/observe/bundle.h"
#include "cli/observe/fetch.h"
#include "runtime/env/env_real.h"

#include <errno.h>

struct bundle_flags {
    const char *dir;
};

static const struct flag_table flag_table = FLAG_TABLE(
    struct bundle_flags,
    FLAG_TEXT("--dir", "DIR", struct bundle_flags, dir,
              "read this data directory, and ask nodes only if --node is given"));

static const struct {
    const char *name;
    const char *path, *history_query; /* one of them */
} node_documents[] = {
    {"config", "/v1/config", NULL},
    {"limits", "/v1/limits", NULL},
    {"events", "/v1/events", NULL},
    {"hot-keys", "/v1/hot-keys", NULL},
    {"logs", "/v1/logs", NULL},
    {"forecast", "/v1/forecast", NULL},
    {"history-fine", NULL, "resolution=fine"},
    {"history-coarse", NULL, "resolution=coarse"},
};

static void note_missing(struct bundle_writer *b, u64 node, const char *document,
                         const struct http_answer *a)
{
    bundle_note_missing(b, node, document, http_error(a));
    fprintf(stderr, "quorate bundle: node %lu gave no %s: %s\n", node, document, a->problem);
}

static void add_node(struct bundle_writer *b, const struct survey_node *n,
                     const struct fetch_source *from)
{
    struct json j = {0};
    struct http_answer a;
    char folder[32];

    if (!n->answers) {
        bundle_note_missing(b, n->id, "local", n->refusal[0] ? "REFUSED" : "UNREACHABLE");
        fprintf(stderr, "quorate bundle: node %lu is left out: %s\n", n->id,
                n->refusal[0] ? n->refusal : "it does not answer; on its machine, use --dir");
        return;
    }
    snprintf(folder, sizeof folder, "node-%lu/", n->id);
    bundle_add(b, folder, "local", &n->local);
    for (size_t i = 0; i < ARRAY_LEN(node_documents); i++) {
        const char *path = node_documents[i].path;
        if (path ? fetch_document(from, path, &j, &a)
                 : fetch_history(from, node_documents[i].history_query, &j, &a))
            bundle_add(b, folder, node_documents[i].name, &j);
        else
            note_missing(b, n->id, node_documents[i].name, &a);
    }
    json_done(&j);
}

static void add_cluster(struct bundle_writer *b, const struct survey *s, struct verb_call *call)
{
    struct fetch_source from = {.named = &call->place};
    u32 nodes = json_get(&s->nodes, 0, "nodes");
    struct http_answer a;

    bundle_add(b, "", "cluster", &s->cluster);
    bundle_add(b, "", "nodes", &s->nodes);
    bundle_add(b, "", "groups", &s->groups);
    bundle_add(b, "", "plan", &s->plan);
    if (s->tolerance.count) bundle_add(b, "", "tolerance", &s->tolerance);
    if (fetch_document(&from, "/v1/keyspaces?kafka=1", &call->answer, &a))
        bundle_add(b, "", "keyspaces", &call->answer);
    else
        note_missing(b, json_get_u64(&s->cluster, 0, "self"), "keyspaces", &a);
    from.nodes = &s->nodes;
    for (u32 i = 0; i < s->count; i++) {
        from.item = json_each(&s->nodes, nodes, from.item);
        add_node(b, &s->each[i], &from);
    }
}

/* Returns the exit status. */
static int collect(struct bundle_writer *b, struct survey *s, struct verb_call *call)
{
    const struct bundle_flags *flags = call->flags;
    char problem[1024];

    if (flags->dir && !bundle_add_directory(b, flags->dir, problem, sizeof problem))
        return call_fail(call, "INVALID", "%s", problem);
    if (flags->dir && !call->named) return 0;
    if (!survey_take_all(s, &call->place))
        return call_fail(call, s->error, "%s; name another node with --node, or use --dir",
                         s->problem);
    add_cluster(b, s, call);
    return 0;
}

static void print_result(const struct verb_call *call, const struct survey *s, str missing)
{
    const struct bundle_flags *flags = call->flags;
    struct buf out = {0};
    u32 answered = 0;

    for (u32 i = 0; i < s->count; i++) answered += s->each[i].answers;
    if (call->json) {
        buf_append_text(&out, "{\"file\":");
        json_put(&out, str_of(call->words[0]));
        buf_printf(&out, ",\"nodes\":%u,\"missing\":%.*s]}", answered, STR_ARG(missing));
    } else {
        buf_printf(&out, "wrote %s with ", call->words[0]);
        if (s->count) buf_printf(&out, "%u of %u nodes", answered, s->count);
        if (flags->dir) buf_printf(&out, "%sthe directory %s", s->count ? " and " : "", flags->dir);
    }
    printf("%.*s\n", STR_ARG(buf_str(&out)));
    buf_done(&out);
}

static int fail_to_write(const struct verb_call *call)
{
    if (errno == EEXIST)
        return call_fail(call, "EXISTS", "%s already exists: name another file, or remove it",
                         call->words[0]);
    return call_fail(call, "FAILED", "cannot write %s: %s", call->words[0], strerror(errno));
}

static int bundle_run(struct verb_call *call)
{
    struct bundle_writer b;

    if (!bundle_create(&b, call->words[0], env_real_wall_us() / 1000)) return fail_to_write(call);
    struct survey *s = mem_zalloc(sizeof *s);
    int status = collect(&b, s, call);
    if (!status && !bundle_finish(&b, s->leader_silent)) status = fail_to_write(call);
    if (!status) print_result(call, s, buf_str(&b.missing));
    bundle_done(&b);
    survey_done(s);
    mem_free(s);
    return status;
}

static const struct verb verbs[] = {{NULL, "FILE", "", 1, 1, 0, bundle_run, &flag_table}};

const struct noun bundle_noun = {
    "bundle",
    "Write a support bundle: the settings, cluster map, events, logs and metric history of every "
    "node that answers.\n"
    "The bundle has no values or secrets, and key names become salted hashes. It needs no quorum.",
    verbs, ARRAY_LEN(verbs),
    "  quorate bundle out.tar.gz\n"
    "  quorate bundle node3.tar.gz --dir /var/lib/quorate\n"
    "  quorate status --bundle out.tar.gz\n"};
