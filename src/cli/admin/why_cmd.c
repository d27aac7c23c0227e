/* `quorate why-unavailable`: for each group of a keyspace what is missing, what works nevertheless, and what would help. It asks every
 * node by itself, so that it works where no majority does. survey/why.c has the words. */
#include "base/mem.h"
#include "cli/common/ask.h"
#include "cli/common/commands.h"
#include "server/survey/tolerance.h"
#include "server/survey/why.h"

#include <stdio.h>

static void print_part(void *context, enum why_part part, const char *text)
{
    static const char *const before[] = {
        [WHY_HEADLINE] = "", [WHY_GROUPS] = "  ", [WHY_MEMBER] = "    ", [WHY_WORKS] = "    works: ", [WHY_REMEDY] = "  "};
    enum why_part *latest = context;

    if (part == WHY_REMEDY && *latest != WHY_REMEDY) printf("\nwhat to do:\n");
    printf("%s%s\n", before[part], text);
    *latest = part;
}

static void print_text(struct look *l, str name)
{
    enum why_part latest = WHY_HEADLINE;
    struct buf line = {0};

    why_say(l, name, print_part, &latest);
    survey_say_tolerance(&l->survey, name, &line);
    printf("%s%.*s\n", latest == WHY_HEADLINE ? "" : "\n", STR_ARG(buf_str(&line)));
    buf_done(&line);
}

static void print_json(const struct look *l, const char *name, const struct survey_tolerance *t)
{
    static const char *const words[VOTER_STATES] = {"well", "down", "hangs", "recovers", "absent", "cut", "refuses"};

    printf("{\"keyspace\":\"%s\",\"groups\":[", name);
    for (u32 i = 0; i < l->count; i++) {
        const struct look_group *g = &l->groups[i];
        printf("%s{\"id\":%lu,\"available\":%s,\"full\":%s,\"leader\":%lu,\"lease\":%s,\"well\":%u,\"needed\":%u,\"members\":[", i ? "," : "",
               g->id, look_serves(g) ? "true" : "false", g->full ? "true" : "false", g->leader, g->has_lease ? "true" : "false",
               look_well(g), look_majority(g));
        for (u32 v = 0; v < g->count; v++)
            printf("%s{\"node\":%lu,\"state\":\"%s\"}", v ? "," : "", g->voters[v].node, words[g->voters[v].state]);
        printf("]}");
    }
    printf("]");
    if (t->name.len) printf(",\"stop-nodes\":%ld,\"loss-nodes\":%ld", t->stop_nodes, t->loss_nodes);
    printf("}\n");
}

static int why_run(struct verb_call *call)
{
    struct look *l = mem_zalloc(sizeof *l);
    struct survey_tolerance t = {0};

    if (look_take(l, call, true)) {
        survey_tolerance(&l->survey, str_of(call->words[0]), &t);
        if (call->json)
            print_json(l, call->words[0], &t);
        else
            print_text(l, str_of(call->words[0]));
        call->status = why_is_unavailable(l, str_of(call->words[0]));
    }
    look_done(l);
    mem_free(l);
    return call_status(call);
}

static const struct verb verbs[] = {{NULL, "KEYSPACE", "", 1, 1, 0, why_run, NULL}};

const struct noun why_unavailable_noun = {
    "why-unavailable",
    "Diagnose an unavailable keyspace: the leader and quorum of each group, missing replicas, operations that still work,\n"
    "and remedies. The command asks every node, so it works while a majority is down.\n"
    "Exit status: 0 if available, 1 if not.",
    verbs, ARRAY_LEN(verbs),
    "  quorate why-unavailable default\n"
    "  quorate why-unavailable orders --node 10.0.0.2:8379     ask a node that is still up\n"
    "  quorate why-unavailable topic:clicks\n"
    "  quorate why-unavailable orders --json\n"};
