/* `quorate group recover ID --accept-loss`: all nodes are asked what they have of the group; the replica with the longest log
 * is told to lead, and makes sure by itself that no replica it reaches has more and that a majority answers. */
#include "cli/admin/recover.h"

#include "base/mem.h"
#include "cli/client/backoff.h"
#include "cli/common/ask.h"
#include "cli/common/values.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct recover_flags {
    bool accept_loss;
};

const struct flag_table group_recover_flags = FLAG_TABLE(
    struct recover_flags,
    FLAG_SWITCH("--accept-loss", struct recover_flags, accept_loss,
                "accept the loss of acknowledged writes that were only in memory or in lost rows"));

enum { LOOKS_MAX = 100, LOOK_MS = 100, ASK_MS = 5000 };

struct found { /* what there is of the group */
    u64 group, node, term, last; /* the longest log */
    u32 voters, heard, recovering;
    bool has_dropped;    /* a replica has dropped its damaged rows, and its log */
    u32 item;            /* in the survey's groups */
    u64 leader;          /* node; 0: none */
    const char *refusal; /* of a voter's node; NULL: none refuses */
};

static u32 replica_row(const struct json *local, u64 group)
{
    u32 groups = json_get(local, 0, "groups");

    for (u32 g = json_each(local, groups, 0); g; g = json_each(local, groups, g))
        if (json_get_u64(local, g, "id") == group) return g;
    return 0;
}

/* An older program does not tell it from one that is damaged. */
static bool has_crashed(const struct json *local, u32 row)
{
    return json_get_true(local, row, json_get(local, row, "crashed") ? "crashed" : "recovering");
}

static void see_replica(struct found *f, const struct survey *s, u64 node)
{
    const struct json *local = survey_local(s, node);
    u32 g = local ? replica_row(local, f->group) : 0;

    if (survey_refusal(s, node)) f->refusal = survey_refusal(s, node);
    if (!g) return;
    bool doubtful = json_get_true(local, g, "impaired"), counts = !doubtful || has_crashed(local, g);
    u64 term = json_get_u64(local, g, "last-term"), last = json_get_u64(local, g, "last");
    if (json_get_true(local, g, "leads")) f->leader = node;
    if (!counts) return; /* its votes may be lost as well */
    f->heard++;
    f->recovering += doubtful;
    f->has_dropped |= doubtful && !last && !str_equal(json_get_str(local, g, "durability"), STR("memory"));
    if (f->heard > 1 && (term < f->term || (term == f->term && last <= f->last))) return;
    f->node = node;
    f->term = term;
    f->last = last;
}

static bool look(struct found *f, const struct survey *s)
{
    const struct json *j = &s->groups;
    u32 groups = json_get(j, 0, "groups"), members = 0;

    for (u32 g = json_each(j, groups, 0); g; g = json_each(j, groups, g))
        if (json_get_u64(j, g, "id") == f->group) f->item = g;
    if (f->item) members = json_get(j, f->item, "members");
    for (u32 m = members ? json_each(j, members, 0) : 0; m; m = json_each(j, members, m)) {
        if (!str_equal(json_get_str(j, m, "role"), STR("voter"))) continue;
        f->voters++;
        see_replica(f, s, json_get_u64(j, m, "node"));
    }
    return members != 0;
}

static bool place_of(const struct survey *s, u64 node, struct http_place *out)
{
    u32 nodes = json_get(&s->nodes, 0, "nodes");

    for (u32 n = json_each(&s->nodes, nodes, 0); n; n = json_each(&s->nodes, nodes, n)) {
        if (json_get_u64(&s->nodes, n, "id") != node) continue;
        return cli_admin_place(&s->nodes, n, "admin", out);
    }
    return false;
}

static int refuse(const char *name, const char *text)
{
    fprintf(stderr, "quorate group recover: %s: %s\n", name, text);
    return 1;
}

/* What the replica says has come of it. */
static int await(const struct found *f, const struct http_place *place)
{
    struct backoff wait = {.pause_ms = LOOK_MS, .pauses_max = LOOKS_MAX};
    char state[40] = "";

    do {
        struct http_request q = {.place = *place, .method = "GET", .path = "/v1/local", .timeout_ms = ASK_MS};
        struct http_answer a;
        struct json j = {0};
        bool ok = cli_admin_ask(&q, &j, &a);
        u32 g = ok ? replica_row(&j, f->group) : 0;
        bool leads = g && json_get_true(&j, g, "leads");
        u64 heard = g ? json_get_u64(&j, g, "recovery-heard") : 0;
        snprintf(state, sizeof state, "%.*s", g ? (int)json_get_str(&j, g, "recovery").len : 0,
                 g ? (const char *)json_get_str(&j, g, "recovery").at : "");
        json_done(&j);
        if (leads || strcmp(state, "done") == 0) {
            printf("group %lu resumes with the log of node %lu, up to %lu; %s are lost (MEMORY_LOSS in its "
                   "log)\n",
                   f->group, f->node, f->last, f->has_dropped ? "any later writes" : "writes that were only in memory");
            return 0;
        }
        if (strcmp(state, "longer log elsewhere") == 0)
            return refuse("LONGERLOG", "a replica with a longer log has just started; run the command again");
        if (strcmp(state, "no majority") == 0) {
            fprintf(stderr, "quorate group recover: NOQUORUM: only %lu of %u voters answered the replica on node %lu\n", heard,
                    f->voters, f->node);
            return 1;
        }
    } while (backoff_wait(&wait));
    return refuse("TIMEOUT", "recovery was requested but has not finished yet; see quorate status");
}

static int post(struct verb_call *call, const struct survey *s, const struct found *f)
{
    char path[64];
    struct http_place place;

    if (!place_of(s, f->node, &place)) return refuse("NOSUCH", "the node with the longest log has no admin address");
    call->place = place;
    snprintf(path, sizeof path, "/v1/groups/%lu/recover", f->group);
    struct http_request q = {.place = place, .method = "POST", .path = path, .body = STR("accept-loss=1"), .timeout_ms = ASK_MS};
    struct http_answer a;
    struct json j = {0};
    bool ok = cli_admin_ask(&q, &j, &a);
    if (!ok) fprintf(stderr, "quorate group recover: %s: %s\n", a.error, a.whole ? a.reason : a.problem);
    json_done(&j);
    return !ok;
}

/* The largest replica that has lost rows, on none of the nodes that are `taken`. */
static u32 largest_damaged(struct survey *s, u64 group, const bool *taken)
{
    u32 best = s->count;
    u64 most = 0;

    for (u32 i = 0; i < s->count; i++) {
        const struct json *local = &s->each[i].local;
        u32 row = s->each[i].answers && !taken[i] ? replica_row(local, group) : 0;
        if (!row || !json_get_true(local, row, "impaired")) continue;
        if (json_get_u64(local, row, "bytes") < most) continue;
        most = json_get_u64(local, row, "bytes");
        best = i;
    }
    return best;
}

/* As few replicas as possible accept their loss, and resync the rest: a majority of registers, or a
 * single eventual replica. */
static int recover_leaderless(struct verb_call *call, struct survey *s, struct found *f,
                              const struct survey_voters *v)
{
    const struct recover_flags *flags = call->flags;
    u32 needed = v->crashed ? v->all / 2 + 1 : 1;
    int status = 0;

    if (f->refusal) return refuse("REFUSED", f->refusal);
    if (v->well >= needed) return refuse("NOTNEEDED", "the intact replicas will resync the others");
    if (v->silent)
        return refuse("NOQUORUM", "a replica that does not answer may have the lost rows");
    printf("group %lu: %u of %u replicas lost rows\n", f->group, v->lost, v->all);
    if (call->dry_run) return 0;
    if (!flags->accept_loss)
        return refuse("LOSS", "acknowledged writes may be lost; confirm with --accept-loss");
    bool *taken = mem_zalloc_array(s->count + 1, sizeof *taken);
    for (u32 well = v->well; well < needed && !status; well++) {
        u32 place = largest_damaged(s, f->group, taken);
        taken[place] = true;
        f->node = place < s->count ? s->each[place].id : 0;
        status = f->node ? post(call, s, f)
                         : refuse("NOTNEEDED", "no further replica has lost rows");
        if (!status) printf("the replica on node %lu continues with its remaining rows\n", f->node);
    }
    mem_free(taken);
    return status;
}

static int decide(struct verb_call *call, struct survey *s, struct found *f)
{
    const struct recover_flags *flags = call->flags;

    if (!look(f, s))
        return refuse("NOSUCH", "there is no such group; quorate group list shows them");
    struct survey_voters v = survey_voters_of(s, f->item);
    if (v.lost && str_equal(json_get_str(&s->groups, f->item, "leader"), STR("none")))
        return recover_leaderless(call, s, f, &v);
    if (f->leader)
        return refuse("HASLEADER", "the group has a leader: there is nothing to recover");
    if (f->heard <= f->voters / 2 && f->refusal) return refuse("REFUSED", f->refusal);
    if (f->heard <= f->voters / 2) {
        fprintf(stderr, "quorate group recover: NOQUORUM: only %u of %u voters are reachable and have kept their votes; recovery needs a "
                        "majority, or it could also lose writes that are on disk\n", f->heard, f->voters);
        return 1;
    }
    if (f->recovering == 0) return refuse("NOTNEEDED", "no replica has lost data: the group will elect a leader automatically");
    if (f->has_dropped && (v.silent || v.refusing))
        return refuse("NOQUORUM", "a replica that does not answer may have the lost rows");
    printf("group %lu: %u of %u voters answer, %u of them %s; the longest log is on node %lu, up to %lu\n",
           f->group, f->heard, f->voters, f->recovering, f->has_dropped ? "lost rows" : "crashed with entries in memory", f->node, f->last);
    if (call->dry_run) return 0;
    if (!flags->accept_loss && f->has_dropped)
        return refuse("LOSS", "acknowledged writes after that log will be lost; confirm with --accept-loss");
    if (!flags->accept_loss)
        return refuse(
            "LOSS",
            "acknowledged writes that were in memory only may be lost; confirm with --accept-loss");
    return post(call, s, f) || await(f, &call->place);
}

int group_recover(struct verb_call *call)
{
    struct found f = {.group = strtoull(call->words[0], NULL, 10)};
    struct survey *s = mem_zalloc(sizeof *s);
    int status = survey_take(s, &call->place) ? decide(call, s, &f) : refuse(s->error, s->problem);

    survey_done(s);
    mem_free(s);
    return status;
}
