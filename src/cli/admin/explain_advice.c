#include "cli/admin/explain_advice.h"

#include "cli/admin/level_words.h"
#include "cli/common/read_file.h"

#include <stdio.h>

struct advice {
    struct tolerance tolerance;
    bool is_etcd, is_in_memory;
    struct level level;
};

static const char *add_words(struct tolerance *t, const char *list)
{
    for (;; list++) {
        size_t length = strcspn(list, ",");
        const char *problem = tolerance_add(t, without_blanks(str_from(list, length)));
        list += length;
        if (problem || !*list) return problem;
    }
}

/* Each word stands between two `quote`s. */
static void put_anomalies(struct buf *out, u32 set, const char *quote, bool needs_bound)
{
    const char *between = "";

    for (u32 kind = 0; kind < ANOMALY_KINDS; kind++) {
        if (!(set & BIT(kind))) continue;
        buf_printf(out, "%s%s%s%s%s", between, quote, anomaly_word(kind),
                   kind == ANOMALY_OLD && needs_bound ? ":MS" : "", quote);
        between = ", ";
    }
}

static void put_json(const struct advice *a, str level, struct buf *out)
{
    buf_printf(out, "{\"level\":\"%.*s\",\"allows\":[", STR_ARG(level));
    put_anomalies(out, level_anomalies(a->level.kind), "\"", false);
    buf_printf(out, "],\"may-lose-writes\":%s}\n", a->is_in_memory ? "true" : "false");
}

static void put_cheaper(const struct advice *a, struct buf *out)
{
    for (const enum level_kind *kind = advised_levels; *kind != a->level.kind; kind++) {
        struct level level = {(u8)*kind, 0};
        if (a->is_etcd && level_has_memory(level)) continue;
        buf_append_text(out, kind == advised_levels ? "\nCheaper levels:\n  " : "  ");
        if (*kind == LEVEL_STALE)
            buf_append_text(out, "stale:MS");
        else
            level_print(level, out);
        buf_append_text(out, " also needs ");
        put_anomalies(out, tolerance_lacks(a->tolerance, *kind), "", *kind == LEVEL_STALE);
        buf_append_u8(out, '\n');
    }
}

static void put_text(const struct advice *a, const char *keyspace, str level, struct buf *out)
{
    static const char *const conditions[LEVEL_KINDS] = {
        [LEVEL_LEASE] =
            "  Use quorum if a VM may be suspended, and follower to spare the leader.\n",
        [LEVEL_STALE] = "  A read fails if no reachable replica can prove the bound.\n",
        [LEVEL_SESSION] = "  The application must pass Q.TOKEN from one connection to the next.\n"};
    u8 kind = a->level.kind;

    buf_printf(out, "level %.*s\n  A read sees %s.\n%s  Possible anomalies: %s", STR_ARG(level),
               level_words[kind].promise, conditions[kind] ? conditions[kind] : "",
               level_anomalies(kind) ? "" : "none");
    put_anomalies(out, level_anomalies(kind), "", false);
    buf_append_u8(out, '\n');
    if (a->is_in_memory)
        buf_append_text(out, "  With durability=memory, a crash of a majority can lose "
                             "acknowledged writes at any level.\n");
    if (a->is_etcd)
        buf_printf(out, "\nSet it with the gRPC metadata quorate-level: %.*s\n", STR_ARG(level));
    else
        buf_printf(out,
                   "\nSet it for one read:      AT %.*s GET key\n"
                   "       for a connection:  CLIENT LEVEL %.*s\n"
                   "       for the keyspace:  quorate ks set %s level=%.*s\n",
                   STR_ARG(level), STR_ARG(level), keyspace, STR_ARG(level));
    put_cheaper(a, out);
}

static bool is_raft_of_redis(const struct json *j, u32 keyspace)
{
    return str_equal(json_get_str(j, keyspace, "consistency"), STR("linearizable")) &&
           !str_equal(json_get_str(j, keyspace, "leader"), STR("none")) &&
           !str_equal(json_get_str(j, keyspace, "model"), STR("bucket"));
}

int explain_advise(struct verb_call *call, const char *name)
{
    static const struct verb with_own_json = {.traits = VERB_TELLS};
    struct buf level = {0}, out = {0};
    struct advice a = {0};
    char path[300];

    const char *problem = add_words(&a.tolerance, strchr(call->rows[0], '=') + 1);
    if (problem) {
        (void)call_fail(call, "INVALID", "%s", problem);
        return 2;
    }
    call->verb = &with_own_json;
    (void)snprintf(path, sizeof path, "/v1/keyspaces/%s", name);
    if (!call_get(call, path)) return call_status(call);
    const struct json *j = &call->answer;
    u32 keyspace = json_get(j, 0, "keyspace");
    a.is_etcd = str_equal(json_get_str(j, keyspace, "model"), STR("etcd"));
    if (!a.is_etcd && !is_raft_of_redis(j, keyspace))
        return call_fail(call, "INVALID",
                         "the advice is for Raft keyspaces of Redis and etcd; quorate explain %s "
                         "describes the reads of this one",
                         call->words[0]);
    a.is_in_memory = str_equal(json_get_str(j, keyspace, "durability"), STR("memory"));
    a.level = level_advise(a.tolerance, !a.is_etcd);
    level_print(a.level, &level);
    if (call->json)
        put_json(&a, buf_str(&level), &out);
    else
        put_text(&a, call->words[0], buf_str(&level), &out);
    printf("%.*s", STR_ARG(buf_str(&out)));
    buf_done(&level);
    buf_done(&out);
    return 0;
}
