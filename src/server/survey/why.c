#include "server/survey/why.h"

#include "base/units.h"
#include "server/survey/etcd.h"
#include "server/survey/objects.h"
#include "server/survey/tolerance.h"
#include "server/survey/warnings_internal.h"
#include "wire/remedy/remedy.h"

#include <stdarg.h>
#include <stdio.h>

enum { IDS_SHOWN = 16, TEXT_MAX = 1024 };

struct why { /* who is told */
    struct look *look;
    why_fn say;
    void *context;
    bool fails_elsewhere; /* the verdict knows of an outage that the groups do not show */
    struct survey_tolerance verdict;
};

static void say(const struct why *y, enum why_part part, const char *format, ...) PRINTF_LIKE(3, 4);
static void say(const struct why *y, enum why_part part, const char *format, ...)
{
    char text[TEXT_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    y->say(y->context, part, text);
}

static const char *const states[VOTER_STATES] = {
    [VOTER_WELL] = "answers",
    [VOTER_DOWN] = "is down: its admin address accepts no connections",
    [VOTER_HANGS] =
        "hangs: it accepts connections but does not respond (stopped, or blocked on its disk)",
    [VOTER_RECOVERS] = "answers, but cannot vote until it has resynced",
    [VOTER_ABSENT] = "answers, but has no replica of the group yet",
    [VOTER_CUT] = "is cut off: it answers this client, but the leader cannot reach it",
    [VOTER_REFUSES] = REMEDY_WHY_NODE_REFUSES,
};

static u32 node_item(const struct survey *s, u64 id)
{
    u32 nodes = json_get(&s->nodes, 0, "nodes");

    for (u32 n = json_each(&s->nodes, nodes, 0); n; n = json_each(&s->nodes, nodes, n))
        if (json_get_u64(&s->nodes, n, "id") == id) return n;
    return 0;
}

/* ---- one group ---- */

static void say_missing(const struct why *y, const struct look_group *g)
{
    const struct survey *s = &y->look->survey;

    for (u32 i = 0; i < g->count; i++) {
        const struct look_voter *v = &g->voters[i];
        u32 n = node_item(s, v->node);
        bool is_joining = n && str_equal(json_get_str(&s->nodes, n, "state"), STR("joining"));
        if (v->state == VOTER_WELL) continue;
        str admin = n && (v->state == VOTER_DOWN || v->state == VOTER_HANGS)
                        ? json_get_str(&s->nodes, n, "admin")
                        : STR("");
        say(y, WHY_MEMBER, "node %lu %s%s%.*s%s%s", v->node, states[v->state],
            admin.len ? " (" : "", STR_ARG(admin), admin.len ? ")" : "",
            is_joining ? "; it has not joined the cluster yet" : "");
    }
}

/* Nobody is missed, and still nobody leads. */
static bool is_undecided(const struct look_group *g) { return look_well(g) >= look_majority(g); }

static void put_cause(const struct look_group *g, struct buf *out)
{
    u32 well = look_well(g);

    if (look_serves(g) && g->full)
        buf_append_text(out, "no disk space: reads work, writes fail");
    else if (look_serves(g))
        buf_printf(out, "%u of %u members are healthy, %u are needed; the quorum holds", well,
                   g->count, look_majority(g));
    else if (!is_undecided(g))
        buf_printf(out, "no quorum: %u of %u members are healthy, %u are needed", well, g->count,
                   look_majority(g));
    else if (g->leader)
        buf_append_text(out, "no majority confirms the leader: the nodes cannot reach each other, "
                             "or an election is in progress");
    else
        buf_printf(out,
                   "%u of %u members are healthy, but there is no leader: an election is in "
                   "progress, or the nodes cannot reach each other",
                   well, g->count);
}

static const char *works(const struct why *y, const struct look_group *g)
{
    if (look_serves(g) && g->full) return "reads at every level; writes are refused (-DISKFULL)";
    if (look_serves(g)) return y->fails_elsewhere ? "what needs only these groups" : "everything";
    if (!g->has_state)
        return "nothing: no reachable replica has loaded readable data since it started";
    return "reads AT local; AT stale:MS for MS after the quorum was lost; AT session, and "
           "sequential within one partition, if a reachable replica is recent enough.\n"
           "           Writes and linearizable reads are refused (-NOQUORUM) and have no effect";
}

/* ---- all of them ---- */

static bool deserves_a_look(const struct look_group *g)
{
    return !look_serves(g) || g->full || look_well(g) < g->count;
}

struct why_counts why_count(const struct look *l)
{
    struct why_counts c = {0};

    for (u32 i = 0; i < l->count; i++) {
        const struct look_group *g = &l->groups[i];
        c.unavailable += !look_serves(g);
        c.full += look_serves(g) && g->full;
        c.weak += look_serves(g) && !g->full && look_well(g) < g->count;
        c.serving += look_serves(g) && !g->full;
    }
    return c;
}

static bool is_missed_alike(const struct look_group *a, const struct look_group *b)
{
    for (u32 i = 0; i < a->count; i++) {
        const struct look_voter *v = &a->voters[i];
        bool found = v->state == VOTER_WELL;
        for (u32 k = 0; k < b->count; k++)
            found |= b->voters[k].node == v->node && b->voters[k].state == v->state;
        if (!found) return false;
    }
    return true;
}

/* The same is to be said of both. */
static bool are_alike(const struct look_group *a, const struct look_group *b)
{
    return look_serves(a) == look_serves(b) && a->full == b->full && a->has_state == b->has_state &&
           a->count == b->count && look_well(a) == look_well(b) &&
           (!a->leader == !b->leader || !is_undecided(a)) && is_missed_alike(a, b);
}

static bool was_said(const struct look *l, u32 group)
{
    for (u32 i = 0; i < group; i++)
        if (deserves_a_look(&l->groups[i]) && are_alike(&l->groups[i], &l->groups[group]))
            return true;
    return false;
}

static void put_ids(const struct look *l, u32 first, struct buf *out)
{
    u32 count = 0;

    for (u32 i = first; i < l->count; i++) count += are_alike(&l->groups[first], &l->groups[i]);
    buf_append_text(out, count == 1 ? "group" : "groups");
    for (u32 i = first, shown = 0; i < l->count && shown < IDS_SHOWN; i++) {
        if (!are_alike(&l->groups[first], &l->groups[i])) continue;
        buf_printf(out, "%s %lu", shown++ ? "," : "", l->groups[i].id);
    }
    if (count > IDS_SHOWN) buf_printf(out, " and %u more", count - IDS_SHOWN);
    buf_append_text(out, ": ");
}

static void say_groups(const struct why *y)
{
    const struct look *l = y->look;

    for (u32 i = 0; i < l->count; i++) {
        const struct look_group *g = &l->groups[i];
        struct buf text = {0};
        if (!deserves_a_look(g) || was_said(l, i)) continue;
        put_ids(l, i, &text);
        put_cause(g, &text);
        say(y, WHY_GROUPS, "%.*s", STR_ARG(buf_str(&text)));
        say_missing(y, g);
        say(y, WHY_WORKS, "%s", works(y, g));
        buf_done(&text);
    }
}

/* ---- what helps ---- */

/* Is a member of one of the groups in this state there? node 0: any. */
static bool has_member(const struct look *l, u64 node, enum voter_state state)
{
    for (u32 i = 0; i < l->count; i++)
        for (u32 v = 0; v < l->groups[i].count; v++) {
            const struct look_voter *at = &l->groups[i].voters[v];
            if ((at->node == node || node == 0) && at->state == state) return true;
        }
    return false;
}

/* Somebody is there who refills it. */
static bool is_refilled(const struct look *l, u64 node)
{
    for (u32 i = 0; i < l->count; i++)
        for (u32 v = 0; v < l->groups[i].count; v++) {
            const struct look_voter *at = &l->groups[i].voters[v];
            bool waits = at->state == VOTER_RECOVERS || at->state == VOTER_ABSENT;
            if (at->node == node && waits && look_serves(&l->groups[i])) return true;
        }
    return false;
}

static void say_cuts(const struct why *y)
{
    const struct look *l = y->look;
    const struct survey *s = &l->survey;

    for (u32 a = 0; a < s->count; a++)
        for (u32 b = a + 1; b < s->count; b++)
            if (look_are_cut(l, a, b))
                say(y, WHY_REMEDY, REMEDY_WHY_NETWORK_CUT, s->each[a].id, s->each[b].id);
}

static bool needs_leader(const struct look *l, const struct look_group *g)
{
    return !str_equal(json_get_str(&l->survey.groups, g->item, "leader"), STR("none"));
}

/* Also true if the keyspace's settings are unknown. */
static bool is_in_memory(const struct look *l)
{
    return !l->keyspace ||
           str_equal(json_get_str(&l->answer, l->keyspace, "durability"), STR("memory"));
}

/* Replicas that crashed while entries counted in memory stay down until they can be refilled, or somebody gives those entries up. */
static void say_recoveries(const struct why *y)
{
    struct look *l = y->look;
    bool is_memory = is_in_memory(l);

    for (u32 i = 0, shown = 0; i < l->count && shown < IDS_SHOWN; i++) {
        const struct look_group *g = &l->groups[i];
        struct survey_voters v = survey_voters_of(&l->survey, g->item);
        bool has_lost_rows = warnings_must_give_up_rows(&l->survey, g->item);
        if (look_serves(g) || !(has_lost_rows || (is_memory && survey_needs_loss(&v)))) continue;
        shown++;
        if (has_lost_rows)
            say(y, WHY_REMEDY, REMEDY_GROUP_LOST_ROWS, g->id,
                STR_ARG(json_get_str(&l->survey.groups, g->item, "keyspace")), v.lost, v.all,
                g->id);
        else
            say(y, WHY_REMEDY, REMEDY_WHY_NEEDS_RECOVER, g->id, v.crashed, v.all);
        if (has_lost_rows && needs_leader(l, g))
            say(y, WHY_REMEDY, REMEDY_INTACT_REPLICAS_MAY_LAG, g->id);
    }
}

static bool has_lost_all_replicas(struct look *l)
{
    for (const struct look_group *g = l->groups; g < l->groups + l->count; g++) {
        struct survey_voters v = survey_voters_of(&l->survey, g->item);
        if (v.lost == v.all && needs_leader(l, g) && !is_in_memory(l)) return true;
    }
    return false;
}

/* The peer address of a node that answers. */
static str join_address(const struct survey *s)
{
    for (u32 i = 0; i < s->count; i++) {
        str peer = json_get_str(&s->nodes, node_item(s, s->each[i].id), "peer");
        if (s->each[i].answers && peer.len) return peer;
    }
    return STR("HOST:PORT");
}

/* Nodes where nobody listens: one sentence for all of them. */
static void say_start(const struct why *y)
{
    const struct look *l = y->look;
    const struct json *j = &l->survey.nodes;
    u32 nodes = json_get(j, 0, "nodes"), count = 0;
    struct buf which = {0};
    u32 latest = 0;

    for (u32 n = json_each(j, nodes, 0); n; n = json_each(j, nodes, n)) {
        u32 place = survey_place_of(&l->survey, json_get_u64(j, n, "id"));
        bool is_down = place < l->survey.count && !l->survey.each[place].answers &&
                       !l->survey.each[place].reached;
        if (!has_member(l, json_get_u64(j, n, "id"), VOTER_DOWN) &&
            !(y->fails_elsewhere && is_down))
            continue;
        buf_printf(&which, "%s%lu (admin %.*s)", count++ ? ", " : "", json_get_u64(j, n, "id"),
                   STR_ARG(json_get_str(j, n, "admin")));
        latest = n;
    }
    str peer = join_address(&l->survey);
    if (count == 1)
        say(y, WHY_REMEDY, REMEDY_WHY_NODE_DOWN, json_get_u64(j, latest, "id"),
            STR_ARG(json_get_str(j, latest, "admin")), json_get_u64(j, latest, "id"),
            STR_ARG(peer));
    else if (count)
        say(y, WHY_REMEDY, REMEDY_WHY_NODES_DOWN, STR_ARG(buf_str(&which)), STR_ARG(peer));
    buf_done(&which);
}

static void say_of_nodes(const struct why *y)
{
    const struct look *l = y->look;
    const struct json *j = &l->survey.nodes;
    u32 nodes = json_get(j, 0, "nodes");

    say_start(y);
    for (u32 n = json_each(j, nodes, 0); n; n = json_each(j, nodes, n)) {
        u64 id = json_get_u64(j, n, "id");
        if (has_member(l, id, VOTER_HANGS)) say(y, WHY_REMEDY, REMEDY_WHY_NODE_HANGS, id);
        if (is_refilled(l, id)) say(y, WHY_REMEDY, REMEDY_WHY_NODE_BEHIND, id);
    }
}

static void say_remedies(const struct why *y, const struct why_counts *c)
{
    const struct look *l = y->look;
    bool undecided = false;

    for (u32 i = 0; i < l->count; i++)
        undecided |= !look_serves(&l->groups[i]) && is_undecided(&l->groups[i]);
    say_of_nodes(y);
    for (u32 i = 0; i < l->survey.count && c->full; i++)
        if (l->survey.each[i].answers && json_get_true(&l->survey.each[i].local, 0, "disk-full"))
            say(y, WHY_REMEDY, REMEDY_WHY_DISK_FULL, l->survey.each[i].id,
                units_bytes(json_get_u64(&l->survey.each[i].local, 0, "disk-free")).at);
    if (c->unavailable && !undecided &&
        (has_member(l, 0, VOTER_DOWN) || has_lost_all_replicas(y->look)))
        say(y, WHY_REMEDY, REMEDY_WHY_MAJORITY_LOST);
    say_recoveries(y);
    say_cuts(y);
    if (undecided) say(y, WHY_REMEDY, REMEDY_WHY_NO_LEADER);
}

static bool is_led_by_none(const struct look *l)
{
    return l->keyspace && str_equal(json_get_str(&l->answer, l->keyspace, "leader"), STR("none"));
}

static bool says(const struct look *l, u64 node, const char *what)
{
    const struct json *local = survey_local(&l->survey, node);
    return local && json_get_true(local, 0, what);
}

static bool is_full_member(const struct look *l, u64 node)
{
    for (u32 i = 0; i < l->count && says(l, node, "disk-full"); i++)
        for (u32 v = 0; v < l->groups[i].count; v++)
            if (l->groups[i].voters[v].node == node) return true;
    return false;
}

static bool has_full_member(const struct look *l)
{
    for (u32 i = 0; i < l->survey.count; i++)
        if (is_full_member(l, l->survey.each[i].id)) return true;
    return false;
}

static void say_full_members(const struct why *y)
{
    const struct survey *s = &y->look->survey;

    for (u32 i = 0; i < s->count; i++)
        if (is_full_member(y->look, s->each[i].id))
            say(y, WHY_REMEDY, REMEDY_WHY_MEMBER_FULL, s->each[i].id,
                units_bytes(json_get_u64(&s->each[i].local, 0, "disk-free")).at);
}

/* The share of its disk-quota that the keyspace uses, in percent. 0: below the quota. */
static u64 exceeded_quota(const struct survey *s, str keyspace)
{
    for (u32 i = 0; i < s->count; i++) {
        const struct json *j = &s->each[i].local;
        u32 all = s->each[i].answers ? json_get(j, 0, "disk-quotas") : 0;
        for (u32 q = 0; all && (q = json_each(j, all, q));) {
            u64 bytes = json_get_u64(j, q, "bytes"), quota = json_get_u64(j, q, "quota");
            if (quota && bytes >= quota && str_equal(json_get_str(j, q, "keyspace"), keyspace))
                return bytes * 100 / quota;
        }
    }
    return 0;
}

/* The start of the headline of a keyspace without a leader, if enough members answer. */
static const char *state_by_verdict(const struct why *y, bool lacks_member)
{
    if (y->verdict.stop_nodes < 0) return "some requests fail in";
    if (y->verdict.loss_nodes < 0) return "data may be missing in";
    return lacks_member || y->verdict.missing ? "redundancy is reduced in"
                                              : "nothing is wrong with";
}

static void say_verdict(const struct why *y)
{
    if (y->verdict.reason.len) say(y, WHY_GROUPS, "%.*s", STR_ARG(y->verdict.reason));
}

/* Its members go by their own wall clocks, as they believe nobody else's: one that is off votes for nothing. */
static void say_ledger(const struct why *y, str keyspace)
{
    const struct look *l = y->look;
    const struct look_group *g = &l->groups[0];
    u64 needed = 2 * json_get_u64(&l->answer, l->keyspace, "f") + 1;
    u32 well = look_well(g), timely = 0;

    for (u32 i = 0; i < g->count; i++) {
        u64 node = g->voters[i].node;
        timely += g->voters[i].state == VOTER_WELL && !says(l, node, "clock-wrong") &&
                  !says(l, node, "clock-disputed");
    }
    say(y, WHY_HEADLINE,
        "%s keyspace %.*s: %u of %u members take part; a request needs %lu of them",
        well < needed        ? "nothing works in"
        : timely < needed    ? "clocks may hold up"
        : has_full_member(l) ? "full disks may hold up"
                             : state_by_verdict(y, timely < g->count),
        STR_ARG(keyspace), well, g->count, needed);
    say_verdict(y);
    if (warnings_is_stopped_ledger(&y->look->survey, g->item)) {
        say(y, WHY_REMEDY, REMEDY_LEDGER_STOPPED, g->id, STR_ARG(keyspace));
        return;
    }
    say_missing(y, g);
    say_cuts(y);
    bool has_outsider = has_member(l, 0, VOTER_RECOVERS); /* waiting for it does not help */
    if (has_outsider)
        say_start(y);
    else
        say_of_nodes(y);
    say_full_members(y);
    if (has_outsider) say(y, WHY_REMEDY, REMEDY_WHY_LEDGER_OUTSIDER);
    if (timely < well) say(y, WHY_REMEDY, REMEDY_WHY_LEDGER_CLOCKS, needed);
}

/* Of a keyspace: a leader of one of its groups refuses writes for its clock. 0: none does. */
static u64 unsafe_leader(const struct look *l)
{
    if (!l->keyspace || !json_get(&l->answer, l->keyspace, "history") || l->count < 2) return 0;
    for (u32 i = 0; i < l->count; i++)
        if (says(l, l->groups[i].leader, "clock-unsafe")) return l->groups[i].leader;
    return 0;
}

/* An etcd keyspace with an active alarm: the one named, or any if none is named. Empty: none. */
static str alarmed_keyspace(const struct survey *s, str named)
{
    const struct json *j = &s->groups;
    u32 groups = json_get(j, 0, "groups");

    for (u32 g = json_each(j, groups, 0); g; g = json_each(j, groups, g)) {
        str keyspace = json_get_str(j, g, "keyspace");
        if ((!named.len || str_equal(keyspace, named)) && survey_etcd_has_alarms(s, keyspace))
            return keyspace;
    }
    return STR("");
}

/* Each replica takes part by itself: what counts is how many answer. */
static void say_eventual(const struct why *y, str keyspace)
{
    const struct look *l = y->look;
    u64 reads = json_get_u64(&l->answer, l->keyspace, "read"),
        writes = json_get_u64(&l->answer, l->keyspace, "write");
    u32 fewest = UINT32_MAX, of = 0;

    for (u32 i = 0; i < l->count; i++) {
        if (look_well(&l->groups[i]) >= fewest) continue;
        fewest = look_well(&l->groups[i]);
        of = l->groups[i].count;
    }
    u64 majority = of / 2 + 1;
    reads = reads ? reads : majority;
    writes = writes ? writes : majority;
    bool is_sloppy = str_equal(json_get_str(&l->answer, l->keyspace, "sloppy"), STR("on"));
    u32 answering = 0;
    for (u32 i = 0; i < l->survey.count; i++) answering += l->survey.each[i].answers;
    bool is_short = (is_sloppy ? answering : fewest) < writes || fewest < reads;
    say(y, WHY_HEADLINE,
        "%s keyspace %.*s: %u of %u replicas answer; a write needs %lu of them%s, a read %lu",
        is_short             ? "some requests fail in"
        : has_full_member(l) ? "full disks may hold up"
                             : state_by_verdict(y, fewest < of),
        STR_ARG(keyspace), fewest, of, writes, is_sloppy ? " (hinted handoff counts)" : "", reads);
    say_verdict(y);
    for (u32 i = 0; i < l->count; i++)
        if (look_well(&l->groups[i]) == fewest) {
            say_missing(y, &l->groups[i]);
            break;
        }
    u32 quorum = fewest ? fewest : 1;
    if (is_short && !is_led_by_none(l))
        say(y, WHY_WORKS, REMEDY_WHY_FEW_REPLICAS, quorum, quorum, STR_ARG(keyspace), quorum,
            quorum);
    if (fewest < of || y->verdict.missing) say_cuts(y);
    say_of_nodes(y);
    say_recoveries(y);
    say_full_members(y);
}

static bool may_have_unreadable_objects(const struct look *l)
{
    struct survey_objects o;

    if (l->keyspace && !str_equal(json_get_str(&l->answer, l->keyspace, "model"), STR("bucket")))
        return false;
    return survey_objects(&l->survey, &o) && survey_objects_are_unreadable(&o);
}

/* Of the keyspace. Consumer groups and transactions make a topic depend on the coordinator too. */
static struct survey_tolerance verdict_of(const struct survey *s, str keyspace)
{
    struct survey_tolerance own = {0}, coordinator = {0};

    survey_tolerance(s, keyspace, &own);
    if (str_begins(keyspace, STR("topic:")) && own.stop_nodes >= 0)
        survey_tolerance(s, STR("kafka:coordinator"), &coordinator);
    return coordinator.stop_nodes < 0 ? coordinator : own;
}

bool why_is_unavailable(const struct look *l, str keyspace)
{
    struct survey_tolerance t = verdict_of(&l->survey, keyspace);
    struct why_counts c = why_count(l);

    if (t.stop_nodes < 0 || unsafe_leader(l) || alarmed_keyspace(&l->survey, keyspace).len)
        return true;
    if (exceeded_quota(&l->survey, keyspace)) return true;
    if (t.name.len && !json_get(&l->survey.tolerance, 0, "unknown")) return false;
    return c.unavailable || c.full || !l->count;
}

void why_say(struct look *l, str keyspace, why_fn fn, void *context)
{
    struct survey_tolerance t = verdict_of(&l->survey, keyspace);
    struct why y = {l, fn, context, false, t};
    struct why_counts c = why_count(l);
    u32 answering = 0;
    struct buf name = {0};
    u64 quota_percent = exceeded_quota(&l->survey, keyspace);

    if (quota_percent && t.stop_nodes >= 0 && !c.unavailable) {
        say(&y, WHY_HEADLINE, REMEDY_DISK_QUOTA, STR_ARG(keyspace), quota_percent,
            ", and refuses writes that add data");
        say_verdict(&y);
        return;
    }
    if (l->keyspace && l->count && json_get(&l->answer, l->keyspace, "f")) {
        say_ledger(&y, keyspace);
        return;
    }
    if (l->keyspace && (is_led_by_none(l) || !str_equal(survey_consistency(&l->answer, l->keyspace),
                                                        STR("linearizable")))) {
        say_eventual(&y, keyspace);
        return;
    }
    for (u32 i = 0; i < l->survey.count; i++) answering += l->survey.each[i].answers;
    buf_printf(&name, keyspace.len ? "keyspace %.*s" : "the cluster%.*s", STR_ARG(keyspace));
    buf_append_u8(&name, 0);
    const char *what = (const char *)buf_bytes(&name);
    str alarmed = alarmed_keyspace(&l->survey, keyspace);
    y.fails_elsewhere = t.missing && t.stop_nodes < 0 && !c.unavailable && !c.full;
    if (c.unavailable)
        say(&y, WHY_HEADLINE, "%s: %u of %u groups unavailable; %u of %u nodes answer", what,
            c.unavailable, l->count, answering, l->survey.count);
    else if (c.full)
        say(&y, WHY_HEADLINE, "%s: %u of %u groups accept no writes; %u of %u nodes answer", what,
            c.full, l->count, answering, l->survey.count);
    else if (unsafe_leader(l))
        say(&y, WHY_HEADLINE, REMEDY_WHY_CLOCK_UNSAFE, what, unsafe_leader(l));
    else if (alarmed.len)
        say(&y, WHY_HEADLINE, REMEDY_WHY_ETCD_ALARM, STR_ARG(alarmed));
    else if (may_have_unreadable_objects(l))
        say(&y, WHY_HEADLINE, REMEDY_WHY_OBJECTS_UNREADABLE, answering, l->survey.count);
    else if (y.fails_elsewhere)
        say(&y, WHY_HEADLINE, "keyspace %.*s refuses some requests: %.*s", STR_ARG(t.name),
            STR_ARG(t.reason));
    else if (t.missing && !c.weak)
        say(&y, WHY_HEADLINE, "%s is available, with reduced redundancy: %.*s", what,
            STR_ARG(t.reason));
    else if (c.weak)
        say(&y, WHY_HEADLINE,
            "%s is available, with reduced redundancy: %u of %u groups lack a replica; %u of %u "
            "nodes answer",
            what, c.weak, l->count, answering, l->survey.count);
    else
        say(&y, WHY_HEADLINE,
            "nothing is wrong with %s: %u %s, each with a quorum and with all members\n"
            "alive and voting; %u of %u nodes answer, no disk is full",
            what, l->count, l->count == 1 ? "group" : "groups", answering, l->survey.count);
    buf_done(&name);
    if (!c.unavailable && !c.full && !c.weak && !t.missing) return;
    say_groups(&y);
    say_remedies(&y, &c);
}
