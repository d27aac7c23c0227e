#include "cli/observe/bundle.h"

#include "cli/common/commands.h"

#include <stdio.h>
#include <stdlib.h>

#define TOP_FOLDER "quorate-bundle/"

enum { FORMAT = 1 };

/* ---- writing ---- */

bool bundle_create(struct bundle_writer *b, const char *path, u64 now_ms)
{
    *b = (struct bundle_writer){.created_ms = now_ms};
    if (!archive_create(&b->archive, path, now_ms / 1000)) return false;
    redactor_init(&b->redactor);
    buf_append_u8(&b->missing, '[');
    return true;
}

void bundle_add(struct bundle_writer *b, const char *folder, const char *document,
                const struct json *j)
{
    char name[TAR_NAME_BYTES];
    struct buf text = {0};

    snprintf(name, sizeof name, TOP_FOLDER "%s%s.json", folder, document);
    redact_document(&b->redactor, document, j, &text);
    buf_append_u8(&text, '\n');
    archive_add(&b->archive, name, buf_str(&text));
    buf_done(&text);
}

void bundle_note_missing(struct bundle_writer *b, u64 node, const char *document, const char *error)
{
    json_begin_element(&b->missing);
    buf_printf(&b->missing, "\"node\":%lu,\"document\":\"%s\",\"error\":\"%s\"}", node, document,
               error);
}

bool bundle_finish(struct bundle_writer *b, bool leader_silent)
{
    struct buf text = {0};

    buf_printf(&text,
               "{\"format\":%d,\"version\":\"%s\",\"created-ms\":%lu,\"leader-silent\":%s,"
               "\"missing\":%.*s]}\n",
               FORMAT, QUORATE_VERSION, b->created_ms, leader_silent ? "true" : "false",
               STR_ARG(buf_str(&b->missing)));
    archive_add(&b->archive, TOP_FOLDER "manifest.json", buf_str(&text));
    buf_done(&text);
    return archive_finish(&b->archive);
}

void bundle_done(struct bundle_writer *b)
{
    buf_done(&b->missing);
    archive_done(&b->archive);
}

/* ---- reading ---- */

enum { MANIFEST, CLUSTER, NODES, GROUPS, PLAN, TOLERANCE, SHARED_DOCUMENTS };

/* A parsed value takes 24 bytes, and its text may take two. The documents of a cluster with the
 * most partitions have about 20 million names and values. */
enum { VALUES_MAX = 30 * 1000 * 1000 };

struct texts {
    struct buf shared[SHARED_DOCUMENTS], locals[SURVEY_NODES_MAX];
    u64 ids[SURVEY_NODES_MAX];
    u32 count;
};

static struct buf *select_text(void *context, const char *path)
{
    static const char *const names[SHARED_DOCUMENTS] = {"manifest.json", "cluster.json",
                                                        "nodes.json",    "groups.json",
                                                        "plan.json",     "tolerance.json"};
    const char *top = strstr(path, TOP_FOLDER);
    struct texts *t = context;
    char *rest;

    if (!top) return NULL;
    const char *name = top + strlen(TOP_FOLDER);
    for (u32 i = 0; i < SHARED_DOCUMENTS; i++)
        if (strcmp(name, names[i]) == 0) return &t->shared[i];
    if (strncmp(name, "node-", 5) != 0 || t->count == SURVEY_NODES_MAX) return NULL;
    t->ids[t->count] = strtoull(name + 5, &rest, 10);
    return strcmp(rest, "/local.json") == 0 ? &t->locals[t->count++] : NULL;
}

/* An upper bound: each name or value but the first follows one of these bytes. */
static u64 count_values(str text)
{
    u64 count = 0;

    for (const u8 *at = text.at, *end = at + text.len; at < end; at++)
        count += *at == ',' || *at == ':' || *at == '[' || *at == '{';
    return count;
}

static bool has_too_many_values(const struct texts *t)
{
    u64 count = 0;

    for (u32 i = 0; i < SHARED_DOCUMENTS; i++) count += count_values(buf_str(&t->shared[i]));
    for (u32 i = 0; i < t->count; i++) count += count_values(buf_str(&t->locals[i]));
    return count > VALUES_MAX;
}

static bool was_refused(const struct json *manifest, u64 node)
{
    u32 all = json_get(manifest, 0, "missing");

    for (u32 m = json_each(manifest, all, 0); m; m = json_each(manifest, all, m))
        if (json_get_u64(manifest, m, "node") == node &&
            str_equal(json_get_str(manifest, m, "document"), STR("local")))
            return str_equal(json_get_str(manifest, m, "error"), STR("REFUSED"));
    return false;
}

static bool parse_nodes(const struct texts *t, const struct json *manifest, struct survey *s)
{
    u32 all = json_get(&s->nodes, 0, "nodes");

    for (u32 item = json_each(&s->nodes, all, 0); item && s->count < SURVEY_NODES_MAX;
         item = json_each(&s->nodes, all, item)) {
        struct survey_node *n = &s->each[s->count++];
        u32 i = 0;
        n->id = json_get_u64(&s->nodes, item, "id");
        while (i < t->count && t->ids[i] != n->id) i++;
        n->answers = n->reached = i < t->count;
        if (n->answers && json_parse(&n->local, buf_str(&t->locals[i]))) return false;
        if (was_refused(manifest, n->id))
            snprintf(n->refusal, sizeof n->refusal, "it refused the command that made the bundle");
    }
    return true;
}

static const char *parse_survey(const struct texts *t, struct json *manifest, struct survey *s)
{
    struct json *const into[SHARED_DOCUMENTS] = {manifest,   &s->cluster, &s->nodes,
                                                 &s->groups, &s->plan,    &s->tolerance};

    if (has_too_many_values(t)) return "its documents exceed 30 million values";
    if (json_parse(manifest, buf_str(&t->shared[MANIFEST]))) return "it has no bundle's manifest";
    if (json_get_u64(manifest, 0, "format") != FORMAT) return "a newer program has written it";
    if (!t->shared[CLUSTER].len) return "it was made with --dir, and has no cluster state";
    for (u32 i = CLUSTER; i < SHARED_DOCUMENTS; i++)
        if (json_parse(into[i], buf_str(&t->shared[i])) && (i != TOLERANCE || t->shared[i].len))
            return "a document is missing or damaged";
    s->leader_silent = json_get_true(manifest, 0, "leader-silent");
    return parse_nodes(t, manifest, s) ? NULL : "a node's document is damaged";
}

bool bundle_read_survey(const char *path, struct survey *s, u64 *created_ms)
{
    struct json manifest = {0};
    struct texts t = {0};

    *s = (struct survey){.error = "INVALID"};
    const char *problem = archive_read(path, select_text, &t);
    if (!problem) problem = parse_survey(&t, &manifest, s);
    if (problem) snprintf(s->problem, sizeof s->problem, "cannot read %.200s: %s", path, problem);
    *created_ms = json_get_u64(&manifest, 0, "created-ms");
    json_done(&manifest);
    for (u32 i = 0; i < SHARED_DOCUMENTS; i++) buf_done(&t.shared[i]);
    for (u32 i = 0; i < t.count; i++) buf_done(&t.locals[i]);
    return !problem;
}
