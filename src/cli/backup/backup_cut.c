#include "cli/backup/backup_cut.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "cli/backup/backup_selection.h"
#include "cli/client/admin.h"
#include "cli/client/backoff.h"
#include "cli/common/progress.h"
#include "cli/common/values.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    ATTEMPTS_MS = 30000, /* for all of them */
    QUIET_MS = 1000,     /* attempts that fail before are not told */
    PAUSE_MS = 100,      /* after the first one; it grows, and so does the wait for transactions */
    DRAIN_MS = 150,
    GROWTH_MAX = 5,
    DRAIN_LEASE_MS = 500, /* a node ends a drain by itself that is not renewed */
    HOLD_MS = 1000,
    CUT_PATIENCE_MS = 60000,
    ASK_MS = 3000,
    KEEP_MS = 20000
};

static bool say(struct backup_cut *c, const char *format, ...) PRINTF_LIKE(2, 3);
static bool say(struct backup_cut *c, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(c->problem, sizeof c->problem, format, args);
    va_end(args);
    return false;
}

static bool note_result(struct backup_cut *c, bool ok, const struct http_answer *a)
{
    if (!ok) say(c, "%s", a->problem);
    c->status = a->status;
    c->is_final |= a->refused;
    c->is_refused |= a->refused;
    return ok;
}

static bool ask(struct backup_cut *c, const struct http_place *place, const char *method,
                const char *path, struct json *out)
{
    struct http_request q = {
        .place = *place, .method = method, .path = path, .timeout_ms = ASK_MS, .env = c->env};
    struct http_answer a;

    return note_result(c, cli_admin_ask(&q, out, &a), &a);
}

/* The other nodes may lead all groups, so an attempt goes on without one that fails. */
static bool note_silence(const struct backup_cut *c, struct backup_node *node, bool ok)
{
    node->is_silent = !ok;
    if (!ok) snprintf(node->why, sizeof node->why, "; %.250s", c->problem);
    return ok;
}

static bool ask_node(struct backup_cut *c, u32 n, const char *method, const char *path,
                     struct json *out)
{
    struct backup_node *node = &c->nodes[n];

    return !node->is_silent && note_silence(c, node, ask(c, &node->place, method, path, out));
}

static void ask_all(struct backup_cut *c, const char *method, const char *path)
{
    backup_cut_broadcast(c,
                         &(struct http_request){
                             .method = method, .path = path, .timeout_ms = ASK_MS, .env = c->env});
}

/* As ask_node, after ask_all. */
static bool take_answer(struct backup_cut *c, u32 n, struct json *out)
{
    struct backup_node *node = &c->nodes[n];

    json_done(out);
    *out = node->answer;
    node->answer = (struct json){0};
    return !node->is_silent &&
           note_silence(c, node, note_result(c, node->has_answer, &node->result));
}

/* The end of a sentence about a group that no node has named. */
static const char *why_silent(const struct backup_cut *c)
{
    for (u32 n = 0; n < c->node_count; n++)
        if (c->nodes[n].is_silent) return c->nodes[n].why;
    return "";
}

/* ---- what there is ---- */

static void free_nodes(struct backup_cut *c)
{
    for (u32 n = 0; n < c->node_count; n++) json_done(&c->nodes[n].answer);
    mem_free(c->nodes);
}

static bool list_nodes(struct backup_cut *c, const struct json *j)
{
    u32 all = json_get(j, 0, "nodes");
    char address[NODE_HOST_MAX + 8];

    free_nodes(c);
    c->nodes = mem_zalloc_array(json_count(j, all) + 1, sizeof *c->nodes);
    c->node_count = 0;
    for (u32 n = json_each(j, all, 0); n; n = json_each(j, all, n)) {
        struct backup_node *node = &c->nodes[c->node_count];
        if (json_get(j, n, "alive") && !json_get_true(j, n, "alive"))
            continue; /* it leads nothing */
        snprintf(address, sizeof address, "%.*s", STR_ARG(json_get_str(j, n, "admin")));
        node->id = json_get_u64(j, n, "id");
        if (!place_parse(address, &node->place))
            return say(c, "the admin address of node %lu is %s: it cannot be asked", node->id,
                       address);
        c->node_count++;
    }
    return true;
}

/* Another node may lack what was made just now. */
bool backup_cut_ask(struct backup_cut *c, const char *path, struct json *out)
{
    char at_leader[128];

    snprintf(at_leader, sizeof at_leader, "%s%cleader=1", path, strchr(path, '?') ? '&' : '?');
    return ask(c, &c->place, "GET", at_leader, out);
}

static void forget_groups(struct backup_cut *c)
{
    mem_free(c->groups);
    mem_free(c->others);
    c->groups = NULL;
    c->others = NULL;
    c->group_count = c->other_count = c->missing_count = 0;
}

/* A misspelt name must not make a backup that lacks the keyspace. */
static bool has_selection(struct backup_cut *c)
{
    str pattern = backup_unmatched_pattern(c->selection, &c->keyspaces);

    bool is_chosen = c->selection->include.count || c->selection->exclude.count || c->missing_count;
    if (!pattern.len && (c->group_count || !is_chosen)) return true;
    c->is_final = c->is_refused = true;
    if (!pattern.len) return say(c, "no readable partition is selected");
    return say(c, "--include %.*s matches no keyspace; a topic is topic:NAME", SHOWN(pattern));
}

/* A node that is cut off from the metadata service still answers from its old map. If any node has
 * a newer map than `epoch`, later questions go to the node with the newest. */
static bool switch_to_newest_map(struct backup_cut *c, u64 epoch)
{
    struct json j = {0};
    u64 newest = epoch;

    if (MUTANT(backup_trusts_old_map)) return false;
    ask_all(c, "GET", "/v1/cluster");
    for (u32 n = 0; n < c->node_count; n++) {
        if (!take_answer(c, n, &j) || json_get_u64(&j, 0, "epoch") <= newest) continue;
        newest = json_get_u64(&j, 0, "epoch");
        c->place = c->nodes[n].place;
    }
    json_done(&j);
    return newest > epoch;
}

/* A keyspace that is made meanwhile is known, and its groups are not: hold sees that. */
static bool read_map(struct backup_cut *c)
{
    return backup_cut_ask(c, "/v1/cluster", &c->cluster) &&
           backup_cut_ask(c, "/v1/groups", &c->map) &&
           backup_cut_ask(c, BACKUP_KEYSPACES_PATH, &c->keyspaces);
}

/* What there is to cut. After a failure the next attempt begins at another node. */
static bool look(struct backup_cut *c)
{
    struct json nodes = {0};

    forget_groups(c);
    c->advice[0] = 0;
    bool ok = read_map(c) && backup_cut_ask(c, "/v1/nodes", &nodes) && list_nodes(c, &nodes);
    if (ok && switch_to_newest_map(c, json_get_u64(&c->cluster, 0, "epoch"))) ok = read_map(c);
    if (ok) backup_cut_list_groups(c);
    ok = ok && (!c->selection || has_selection(c));
    if (!ok && c->node_count) c->place = c->nodes[tool_random(c->env) % c->node_count].place;
    json_done(&nodes);
    return ok;
}

/* The node that the operator named has to answer once. It may die afterwards. */
static bool meet_nodes(struct backup_cut *c)
{
    struct json nodes = {0};
    bool ok = ask(c, &c->place, "GET", "/v1/nodes", &nodes);

    if (ok) (void)list_nodes(c, &nodes); /* the leader may know their addresses better */
    json_done(&nodes);
    return ok;
}

void backup_cut_done(struct backup_cut *c)
{
    json_done(&c->cluster);
    json_done(&c->keyspaces);
    json_done(&c->map);
    forget_groups(c);
    free_nodes(c);
    mem_free(c->troubles);
    c->nodes = NULL;
    c->troubles = NULL;
    c->node_count = c->trouble_count = c->trouble_cap = 0;
}

/* ---- drain, hold, cut, wait ---- */

/* Of registers any so many replicas are enough, if all of them are held at one time. */
static void add_member(struct backup_group *g, u32 node)
{
    if (g->at_count < BACKUP_MEMBERS_MAX) g->at[g->at_count++] = node;
}

static bool is_cut_at(const struct backup_group *g, u32 node)
{
    for (u32 i = 0; i < g->at_count; i++)
        if (g->at[i] == node) return true;
    return !g->majority && g->node == node;
}

/* A faulty member must not spoil every backup, so each attempt draws among the confirmed members.
 * Without one, the newest checkpoint wins. */
static void add_ledger_member(struct backup_cut *c, struct backup_group *g, u32 node,
                              u64 unconfirmed_batch)
{
    if (unconfirmed_batch ? !g->may_be_stale || g->at_count ||
                                (g->held && unconfirmed_batch <= g->unconfirmed_batch)
                          : tool_random(c->env) % ++g->at_count != 0)
        return;
    g->held = true;
    g->node = node;
    g->unconfirmed_batch = unconfirmed_batch;
}

/* The answer to a drain or a hold: the groups that this node can cut. */
static bool take_held(struct backup_cut *c, u32 node, const struct json *j)
{
    u32 all = json_get(j, 0, "groups");

    for (u32 g = json_each(j, all, 0); g; g = json_each(j, all, g)) {
        u64 id = json_get_u64(j, g, "group");
        struct backup_group *group = backup_cut_group(c, id);
        if (!backup_cut_knows_group(c, id)) return say(c, "group %lu has just been created", id);
        if (!group) continue;
        c->draining += str_equal(json_get_str(j, g, "state"), STR("draining"));
        if (group->is_ledger) {
            add_ledger_member(c, group, node, json_get_u64(j, g, "unconfirmed-batch"));
            c->stamp = u64_max(c->stamp, json_get_u64(j, g, "hlc"));
            continue;
        }
        if (group->majority) {
            add_member(group, node);
            group->held = group->at_count >= group->majority;
            c->stamp = u64_max(c->stamp, json_get_u64(j, g, "hlc"));
            continue;
        }
        /* Two say that they lead it: the barrier of one will not commit, but whose? */
        if (group->held && group->is_eventual) continue;
        if (group->held) {
            group->node = UINT32_MAX;
            continue;
        }
        group->held = true;
        group->node = node;
        group->may_lack_writes = json_get_u64(j, g, "unheard-replicas") != 0;
        c->stamp = u64_max(c->stamp, json_get_u64(j, g, "hlc"));
    }
    return true;
}

static void request_hold(struct backup_cut *c)
{
    char path[128];

    snprintf(path, sizeof path, "/v1/backup/hold?id=%lu&for-ms=%d%s", c->id, HOLD_MS,
             c->undrained ? "&undrained=1" : "");
    ask_all(c, "POST", path);
}

/* A node of an older program drains when it is asked for a hold that it cannot give. */
static bool ask_drain(struct backup_cut *c, u32 n, int for_ms, struct json *out)
{
    struct backup_node *node = &c->nodes[n];
    char path[64];

    if (node->is_silent) return false;
    snprintf(path, sizeof path, "/v1/backup/drain?for-ms=%d%s", for_ms,
             c->has_begun ? "" : "&first=1");
    if (!node->is_older && ask_node(c, n, "POST", path, out)) return true;
    /* To a user who may only back up, an unknown route is a forbidden one. */
    if (!node->is_older && c->status != 404 && c->status != 403) return false;
    node->is_older = true;
    node->is_silent = c->is_final = false;
    snprintf(path, sizeof path, "/v1/backup/hold?id=%lu&for-ms=1", c->id);
    return ask_node(c, n, "POST", path, out);
}

/* Asks all nodes to drain for `drain_ms`, or to hold if that is 0. False: some group has no node
 * that does. */
static bool gather(struct backup_cut *c, int drain_ms)
{
    struct json j = {0};
    bool ok = true;

    c->stamp = c->draining = 0;
    for (u32 i = 0; i < c->group_count; i++) c->groups[i].held = false, c->groups[i].at_count = 0;
    if (!drain_ms) request_hold(c);
    for (u32 n = 0; n < c->node_count && ok; n++) {
        bool has_answer = drain_ms ? ask_drain(c, n, drain_ms, &j) : take_answer(c, n, &j);
        ok = has_answer ? take_held(c, n, &j) : !c->is_final;
    }
    json_done(&j);
    c->has_begun |= ok;
    if (ok) backup_cut_note_absent(c);
    for (u32 i = 0; i < c->group_count && ok; i++)
        if (!c->groups[i].held || c->groups[i].node == UINT32_MAX)
            ok = say(
                c,
                c->groups[i].is_eventual ? "group %lu has no replica that is fully up to date%s"
                : c->groups[i].is_ledger
                    ? "group %lu is a ledger whose members have not signed its latest writes%s"
                : c->groups[i].majority
                    ? "group %lu has no majority of replicas, or its membership is changing%s"
                    : "group %lu has no leader, has more than one, or is being split or merged%s",
                c->groups[i].id, why_silent(c));
    return ok;
}

/* Until no transaction over partitions is open. One whose coordinator has died takes longer than
 * others should wait, so the attempt fails then. A transaction with a missing partition never ends, so
 * a partial backup goes on after the longest wait. */
static bool drain(struct backup_cut *c)
{
    nanos until = tool_now(c->env) + u64_min(++c->drains, GROWTH_MAX) * DRAIN_MS * NANOS_MS;
    struct backoff wait = {.env = c->env, .pause_ms = 2, .deadline = until};

    while (gather(c, DRAIN_LEASE_MS)) {
        if (!c->draining) return true;
        if (backoff_wait(&wait)) continue;
        if (c->missing_count && c->drains >= GROWTH_MAX) c->undrained = c->draining;
        return c->undrained || say(c, "%u groups have unfinished transactions", c->draining);
    }
    return false;
}

static bool hold(struct backup_cut *c) { return gather(c, 0); }

static bool cut(struct backup_cut *c)
{
    struct json j = {0};
    char path[128];
    bool ok = true;

    snprintf(path, sizeof path, "/v1/backup/cut?id=%lu&stamp=%lu", c->id, c->stamp);
    for (u32 i = 0; i < c->group_count; i++) c->groups[i].at_count = 0;
    ask_all(c, "POST", path);
    for (u32 n = 0; n < c->node_count; n++) {
        u32 all = take_answer(c, n, &j) ? json_get(&j, 0, "groups") : 0;
        for (u32 g = all ? json_each(&j, all, 0) : 0; g; g = json_each(&j, all, g)) {
            struct backup_group *group = backup_cut_group(c, json_get_u64(&j, g, "group"));
            bool is_logged = str_equal(json_get_str(&j, g, "state"), STR("logged"));
            if (group && group->majority && is_logged)
                add_member(group, n);
            else if (group && !group->majority && group->node == n)
                group->cut = is_logged;
            if (group && group->majority) group->cut = group->at_count >= group->majority;
        }
    }
    json_done(&j);
    for (u32 i = 0; i < c->group_count && ok; i++)
        if (!c->groups[i].cut)
            ok = say(c, "the write pause of group %lu expired or was lost", c->groups[i].id);
    return ok;
}

static bool has_cuts(const struct backup_cut *c, u32 node)
{
    for (u32 i = 0; i < c->group_count; i++)
        if (is_cut_at(&c->groups[i], node)) return true;
    return false;
}

/* 1: all are ready; 0: not yet; -1: one is not, and will not be. A group that its node no longer
 * lists was merged or moved: reading its rows shows whether the node has kept them. */
static int readiness(struct backup_cut *c)
{
    struct json j = {0};
    int verdict = 1;

    for (u32 n = 0; n < c->node_count && verdict >= 0; n++) {
        if (!has_cuts(c, n)) continue;
        if (!ask_node(c, n, "GET", "/v1/backup", &j)) verdict = -1;
        u32 all = verdict < 0 ? 0 : json_get(&j, 0, "groups");
        for (u32 g = all ? json_each(&j, all, 0) : 0; g && verdict >= 0;
             g = json_each(&j, all, g)) {
            struct backup_group *group = backup_cut_group(c, json_get_u64(&j, g, "group"));
            str state = json_get_str(&j, g, "state");
            if (!group || !is_cut_at(group, n) || str_equal(state, STR("ready"))) continue;
            verdict = str_equal(state, STR("failed")) ? -1 : 0;
            if (verdict)
                say(c, "group %lu lost its leader, or has no room for a checkpoint", group->id);
        }
    }
    json_done(&j);
    return verdict;
}

static bool wait_for_cuts(struct backup_cut *c)
{
    nanos until = tool_now(c->env) + CUT_PATIENCE_MS * NANOS_MS;
    struct backoff wait = {.env = c->env, .pause_ms = 20, .deadline = until};
    int verdict;

    while ((verdict = readiness(c)) == 0) {
        if (!backoff_wait(&wait))
            return say(c, "the snapshot was not ready within %d s", CUT_PATIENCE_MS / 1000);
    }
    return verdict > 0;
}

/* Are the keyspaces cut into the same partitions as before the hold? A split or merge since would
 * be in one only. */
static bool is_same_cutting(struct backup_cut *c)
{
    static const char *const spans[] = {"id", "slot-first", "slot-last", "from", "to"};
    struct json now = {0};
    const struct json *was = &c->map;
    bool same = true;

    if (!switch_to_newest_map(c, json_get_u64(was, 0, "epoch"))) return true;
    if (!ask(c, &c->place, "GET", "/v1/groups", &now)) return false;
    u32 x = json_get(was, 0, "groups"), y = json_get(&now, 0, "groups");
    u32 i = json_each(was, x, 0), k = y ? json_each(&now, y, 0) : 0;
    for (; same && i && k; i = json_each(was, x, i), k = json_each(&now, y, k))
        for (size_t s = 0; s < ARRAY_LEN(spans); s++)
            same = same &&
                   str_equal(json_get_str(was, i, spans[s]), json_get_str(&now, k, spans[s]));
    if (i || k) same = false;
    json_done(&now);
    return same ? true : say(c, "partitions were split or merged meanwhile");
}

/* Ends the holds and the drains of an attempt that failed. Its problem stays. */
static void release(struct backup_cut *c)
{
    char problem[sizeof c->problem];
    struct json j = {0};

    memcpy(problem, c->problem, sizeof problem);
    backup_cut_end(c);
    for (u32 n = 0; n < c->node_count; n++) (void)ask_drain(c, n, 1, &j);
    json_done(&j);
    memcpy(c->problem, problem, sizeof problem);
}

/* The first round drains for no time. It finds silent nodes and groups without a leader before any
 * client waits, and tells replicas of eventual keyspaces to fetch what they lack. */
static bool agree(struct backup_cut *c)
{
    c->id = (tool_random(c->env) >> 2) + 1;
    c->has_ended = false;
    c->undrained = 0;
    if (!gather(c, 1)) return false;
    if (drain(c) && hold(c) && cut(c) && is_same_cutting(c) && wait_for_cuts(c)) return true;
    release(c);
    return false;
}

void backup_cut_keep(struct backup_cut *c)
{
    nanos now = tool_now(c->env);
    struct json j = {0};
    char path[64];

    if (c->is_kept_elsewhere) return;
    if (c->keep_more) c->keep_more(c->context);
    if (c->has_ended || now < c->kept_at + KEEP_MS * NANOS_MS) return;
    c->kept_at = now;
    snprintf(path, sizeof path, "/v1/backup?stamp=%lu", c->stamp);
    /* Who is gone is met when its rows are read. */
    for (u32 n = 0; n < c->node_count; n++)
        if (!c->nodes[n].is_silent) (void)ask(c, &c->nodes[n].place, "GET", path, &j);
    json_done(&j);
}

void backup_cut_end(struct backup_cut *c)
{
    for (u32 n = 0; n < c->node_count && !c->is_overtaken && !c->has_ended; n++) {
        if (c->nodes[n].is_silent) continue;
        struct http_request q = {.place = c->nodes[n].place,
                                 .method = "POST",
                                 .path = "/v1/backup/end",
                                 .timeout_ms = ASK_MS,
                                 .env = c->env};
        struct http_answer a;
        http_ask(&q, &a); /* who does not hear it gives up after two minutes */
        http_answer_done(&a);
    }
    c->has_ended = true;
}

bool backup_cut_abandon(struct backup_cut *c)
{
    struct json j = {0};

    for (u32 n = 0; n < c->node_count; n++) {
        u32 all = ask_node(c, n, "GET", "/v1/backup", &j) ? json_get(&j, 0, "groups") : 0;
        for (u32 g = all ? json_each(&j, all, 0) : 0; g; g = json_each(&j, all, g))
            c->is_overtaken |= json_get_u64(&j, g, "stamp") > c->stamp ||
                               str_equal(json_get_str(&j, g, "state"), STR("held"));
    }
    json_done(&j);
    backup_cut_end(c);
    return !c->is_overtaken || say(c, "another backup or export has begun meanwhile");
}

/* False: SIGINT or SIGTERM has come. */
static bool pause_after(u32 attempt)
{
    struct pollfd stop = {.fd = progress_signals(), .events = POLLIN};
    bool goes_on = poll(&stop, 1, (int)u64_min(attempt, GROWTH_MAX) * PAUSE_MS) <= 0;

    close(stop.fd);
    return goes_on;
}

bool backup_cut_try(struct backup_cut *c) { return look(c) && agree(c); }

static void warn_of_missing_writes(const struct backup_cut *c)
{
    u32 count = 0;

    if (c->undrained)
        fprintf(stderr,
                "%u groups have unfinished transactions, whose writes the backup may lack\n",
                c->undrained);
    for (u32 i = 0; i < c->group_count; i++) count += c->groups[i].may_lack_writes;
    if (count)
        fprintf(stderr,
                "%u groups of eventual keyspaces have unreachable or hung replicas; the backup "
                "lacks any write that only those replicas have\n",
                count);
}

bool backup_cut_make(struct backup_cut *c)
{
    nanos began = tool_now(c->env);
    char told[sizeof c->problem] = "";

    c->drains = 0;
    if (!c->node_count && !meet_nodes(c)) return false;
    for (u32 attempt = 1; !backup_cut_try(c); attempt++) {
        u64 ms = (tool_now(c->env) - began) / NANOS_MS;
        if (c->is_final || ms > (u64)ATTEMPTS_MS * (1 + c->skips_damaged)) return false;
        if (ms > QUIET_MS && !c->replayed && strcmp(told, c->problem) != 0) {
            fprintf(stderr, "no snapshot yet (%s); retrying\n", c->problem);
            memcpy(told, c->problem, sizeof told);
        }
        if (!pause_after(attempt)) return say(c, "stopped");
    }
    warn_of_missing_writes(c);
    return true;
}
