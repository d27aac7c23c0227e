/* Warnings about replication groups: leaders, quorums and lag. */
#include "server/survey/warnings_internal.h"

#include "base/mem.h"
#include "base/units.h"
#include "server/survey/etcd.h"
#include "wire/remedy/remedy.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { LAG_SHOWN = 10000, LOSS_SHOWN_MS = 1000 };
enum { LAG_SHOWN_MS = 10000 };   /* of a replica of an eventual keyspace */
enum { AHEAD_SHOWN_MS = 60000 }; /* less is caught up with */

/* Said once for all groups of a keyspace of which the same is to be said: there may be hundreds. */
static void warn_of_leaderless(struct warnings *w, enum warning_kind kind, u64 id, str keyspace,
                               const char *format, ...) PRINTF_LIKE(5, 6);
static void warn_of_leaderless(struct warnings *w, enum warning_kind kind, u64 id, str keyspace,
                               const char *format, ...)
{
    struct warning said = {.group = id};
    va_list args;

    if (!w) return;
    va_start(args, format);
    vsnprintf(said.rest, sizeof said.rest, format, args);
    va_end(args);
    snprintf(said.keyspace, sizeof said.keyspace, "%.*s", STR_ARG(keyspace));
    for (u32 i = 0; i < w->count; i++) {
        struct warning *row = &w->rows[i];
        if (!row->group || strcmp(row->keyspace, said.keyspace) != 0 ||
            strcmp(row->rest, said.rest) != 0)
            continue;
        if (snprintf(row->text, sizeof row->text, "group %lu and %u more (%s) have no leader%s",
                     row->group, ++row->more, said.keyspace, said.rest) < 0)
            row->text[0] = 0;
        return;
    }
    u32 place = w->count;
    warnings_add(w, kind, "group %lu (%s) has no leader%s", id, said.keyspace, said.rest);
    if (place == w->count) return; /* no room */
    struct warning *row = &w->rows[place];
    row->group = id;
    mem_copy(row->keyspace, said.keyspace, sizeof row->keyspace);
    mem_copy(row->rest, said.rest, sizeof row->rest);
}

/* A replica that has dropped its rows has its votes, and no log. */
static bool has_dropped_replica(struct survey *s, u64 id)
{
    for (u32 i = 0; i < s->count; i++) {
        const struct json *l = &s->each[i].local;
        u32 row = s->each[i].answers ? survey_replica(s, i, id) : 0;
        if (row && json_get_true(l, row, "crashed") && json_get(l, row, "last") &&
            !json_get_u64(l, row, "last") &&
            !str_equal(json_get_str(l, row, "durability"), STR("memory")))
            return true;
    }
    return false;
}

bool warnings_must_give_up_rows(struct survey *s, u32 group)
{
    struct survey_voters v = survey_voters_of(s, group);

    if (v.silent || v.refusing || !v.lost) return false;
    if (str_equal(json_get_str(&s->groups, group, "leader"), STR("none")))
        return v.lost == v.all || survey_needs_loss(&v);
    return v.well && survey_needs_loss(&v) &&
           has_dropped_replica(s, json_get_u64(&s->groups, group, "id"));
}

static bool has_log_entries(struct survey *s, u64 id)
{
    for (u32 i = 0; i < s->count; i++) {
        u32 row = s->each[i].answers ? survey_replica(s, i, id) : 0;
        if (row && json_get_u64(&s->each[i].local, row, "last")) return true;
    }
    return false;
}

static void warn_of_no_leader(struct survey *s, u32 g, struct warnings *w)
{
    struct survey_voters v = survey_voters_of(s, g);
    u64 id = json_get_u64(&s->groups, g, "id");
    str keyspace = json_get_str(&s->groups, g, "keyspace");
    bool has_dropped = has_dropped_replica(s, id);
    /* The map lags: a group may take writes before the map names its first leader. */
    bool is_new_in_map = !json_get_u64(&s->groups, g, "leader-term");

    if (warnings_must_give_up_rows(s, g)) {
        warnings_add(w, WARNING_OUTAGE, REMEDY_GROUP_LOST_ROWS, id, STR_ARG(keyspace), v.lost,
                     v.all, id);
        warnings_add(w, WARNING_OUTAGE, REMEDY_INTACT_REPLICAS_MAY_LAG, id);
        return;
    }
    if (survey_needs_loss(&v) && !has_dropped) /* each with its own number in the remedy */
        warnings_add(w, WARNING_OUTAGE, REMEDY_GROUP_NEEDS_RECOVER, id, STR_ARG(keyspace),
                     v.crashed, v.all, id);
    else if (v.silent)
        warn_of_leaderless(w, WARNING_OUTAGE, id, keyspace, REMEDY_MAJORITY_SILENT, v.silent,
                           v.all);
    else if (v.all - v.lost < v.all / 2 + 1 && (!is_new_in_map || has_log_entries(s, id)))
        warn_of_leaderless(w, WARNING_OUTAGE, id, keyspace, REMEDY_MAJORITY_LOST, v.lost, v.all);
    else if (is_new_in_map)
        warnings_add(w, WARNING_NOTE, "group %lu (%.*s) is new and has no leader yet", id,
                     STR_ARG(keyspace));
    else
        warn_of_leaderless(w, WARNING_OUTAGE, id, keyspace,
                           " that answers: its keys cannot be read or written");
}

/* Of one that is led, by what its leader says. */
static bool warn_of_led(const struct json *l, u32 led, u64 id, str keyspace, struct warnings *w)
{
    u64 lag = survey_lag(l, led), window = json_get_u64(l, led, "loss-window-ms"),
        ahead = json_get_u64(l, led, "time-ahead-ms");
    u64 parked = json_get_u64(l, led, "sagas-parked");
    str obstacle = json_get_str(l, led, "obstacle");

    if (parked)
        warnings_add(w, WARNING_NOTE, REMEDY_SAGAS_PARKED, STR_ARG(keyspace), parked,
                     parked == 1 ? "" : "s", STR_ARG(keyspace));
    if (lag > LAG_SHOWN)
        warnings_add(w, WARNING_TROUBLE, "group %lu (%.*s): a replica is %s entries behind", id,
                     STR_ARG(keyspace), units_count(lag).at);
    if (window > LOSS_SHOWN_MS)
        warnings_add(
            w, WARNING_TROUBLE,
            "group %lu (%.*s): writes of the last %s are in memory only; a power failure on all "
            "nodes would lose them",
            id, STR_ARG(keyspace), units_ms(window).at);
    if (obstacle.len)
        warnings_add(w, WARNING_TROUBLE, "group %lu (%.*s): the running operation is blocked: %.*s",
                     id, STR_ARG(keyspace), STR_ARG(obstacle));
    if (ahead > AHEAD_SHOWN_MS)
        warnings_add(w, WARNING_TROUBLE, REMEDY_LOG_TIME_AHEAD, id, STR_ARG(keyspace),
                     units_ms(ahead).at);
    return lag > LAG_SHOWN || window > LOSS_SHOWN_MS || ahead > AHEAD_SHOWN_MS;
}

/* A leaderless group can lack a quorum too. */
static bool warn_of_few(struct survey *s, u32 g, struct warnings *w)
{
    struct survey_voters v = survey_voters_of(s, g);
    u64 id = json_get_u64(&s->groups, g, "id");
    str keyspace = json_get_str(&s->groups, g, "keyspace");
    bool is_silent = v.silent && 2 * v.silent >= v.all;
    bool is_lost = !v.silent && v.all - v.lost < v.all / 2 + 1;

    if (is_silent)
        warnings_add(w, WARNING_OUTAGE, REMEDY_REPLICAS_SILENT, id, STR_ARG(keyspace), v.silent,
                     v.all);
    if (is_lost && warnings_must_give_up_rows(s, g))
        warnings_add(w, WARNING_OUTAGE, REMEDY_GROUP_LOST_ROWS, id, STR_ARG(keyspace), v.lost,
                     v.all, id);
    else if (is_lost)
        warnings_add(w, WARNING_OUTAGE,
                     "group %lu (%.*s): %u of %u replicas lost their data and cannot serve until "
                     "they are rebuilt from other replicas",
                     id, STR_ARG(keyspace), v.lost, v.all);
    return is_silent || is_lost;
}

static bool warn_of_slow_repair(struct survey *s, u32 g, struct warnings *w)
{
    u64 id = json_get_u64(&s->groups, g, "id"), ms = 0, lag = survey_lag_of_members(s, id, &ms);

    if (ms > LAG_SHOWN_MS)
        warnings_add(w, WARNING_TROUBLE,
                     "group %lu (%.*s): a replica lacks %s changes, and has been behind for %s", id,
                     STR_ARG(json_get_str(&s->groups, g, "keyspace")), units_count(lag).at,
                     units_ms(ms).at);
    return ms > LAG_SHOWN_MS || survey_voters_of(s, g).lost;
}

static bool is_outsider(struct survey *s, u64 node, u64 group_id)
{
    const struct json *l = survey_local(s, node);
    u32 row = l ? survey_replica(s, survey_place_of(s, node), group_id) : 0;

    return row && json_get_true(l, row, "outside");
}

/* Only a ledger's members can admit a node, so the cluster cannot repair the group. */
static bool warn_of_outsiders(struct survey *s, u32 g, struct warnings *w)
{
    const struct json *j = &s->groups;
    u32 members = json_get(j, g, "members");
    u64 id = json_get_u64(j, g, "id");
    bool any = false;

    for (u32 m = json_each(j, members, 0); m; m = json_each(j, members, m)) {
        u64 node = json_get_u64(j, m, "node");
        if (!is_outsider(s, node, id)) continue;
        bool comes = str_equal(json_get_str(j, m, "role"), STR("learner"));
        warnings_add(
            w, comes ? WARNING_NOTE : WARNING_TROUBLE, REMEDY_LEDGER_OUTSIDER, id,
            STR_ARG(json_get_str(j, g, "keyspace")), node,
            comes ? "and the move waits until then"
                  : "and if its log is damaged or outdated, it must first restart with an empty "
                    "directory, and with other nodes in --peers or --join");
        any = true;
    }
    return any;
}

static bool warn_of_alarms(const struct survey *s, str keyspace, struct warnings *w)
{
    bool has_alarms = survey_etcd_has_alarms(s, keyspace);

    if (has_alarms) warnings_add(w, WARNING_OUTAGE, REMEDY_ETCD_ALARM, STR_ARG(keyspace));
    return has_alarms;
}

/* The list of nodes leaves out those that were removed. */
static bool is_removed(const struct survey *s, u64 node)
{
    u32 nodes = json_get(&s->nodes, 0, "nodes");

    if (survey_place_of(s, node) < s->count) return false;
    for (u32 n = json_each(&s->nodes, nodes, 0); n; n = json_each(&s->nodes, nodes, n))
        if (json_get_u64(&s->nodes, n, "id") == node) return false;
    return true;
}

static u32 count_removed_voters(const struct survey *s, u32 g)
{
    const struct json *j = &s->groups;
    u32 members = json_get(j, g, "members"), count = 0;

    for (u32 m = members ? json_each(j, members, 0) : 0; m; m = json_each(j, members, m))
        count += survey_is_voter(j, m) && is_removed(s, json_get_u64(j, m, "node"));
    return count;
}

static bool is_uncovered(struct survey *s, u32 g)
{
    u32 removed = count_removed_voters(s, g);

    return removed && removed == survey_voters_of(s, g).all;
}

/* A forced recovery takes the votes of a ledger's surviving members. */
bool warnings_is_stopped_ledger(struct survey *s, u32 group)
{
    const struct json *j = &s->groups;
    u32 members = json_get(j, group, "members"), outsiders = 0;

    for (u32 m = json_each(j, members, 0); m; m = json_each(j, members, m))
        outsiders += str_equal(json_get_str(j, m, "role"), STR("voter")) &&
                     is_outsider(s, json_get_u64(j, m, "node"), json_get_u64(j, group, "id"));
    return outsiders &&
           outsiders + count_removed_voters(s, group) >= survey_voters_of(s, group).all;
}

/* The leader counts an observer among its learners, whose lag is otherwise that of a move. */
static bool warn_of_observers(const struct json *groups, u32 g, const struct json *l, u32 led,
                              struct warnings *w)
{
    u32 peers = json_get(l, led, "peers");
    u64 coming = json_get_u64(groups, json_get(groups, g, "operation"), "to-node");

    for (u32 p = peers ? json_each(l, peers, 0) : 0; p; p = json_each(l, peers, p)) {
        u64 lag = json_get_u64(l, p, "behind"), node = json_get_u64(l, p, "node");
        if (!json_get_true(l, p, "learner") || node == coming || lag <= LAG_SHOWN) continue;
        warnings_add(w, WARNING_NOTE,
                     "group %lu (%.*s): the observer on node %lu is %s entries behind",
                     json_get_u64(groups, g, "id"), STR_ARG(json_get_str(groups, g, "keyspace")),
                     node, units_count(lag).at);
        return true;
    }
    return false;
}

static bool warn_of_group(struct survey *s, u32 g, struct warnings *w)
{
    const struct json *j = &s->groups, *l = NULL;
    u64 id = json_get_u64(j, g, "id");
    bool has_leader = !str_equal(json_get_str(j, g, "leader"), STR("none"));
    u32 led = survey_led(s, id, &l);

    if (is_uncovered(s, g)) {
        warn_of_leaderless(w, WARNING_OUTAGE, id, json_get_str(j, g, "keyspace"),
                           REMEDY_GROUP_UNCOVERED);
        return true;
    }
    if (warnings_is_stopped_ledger(s, g)) {
        warnings_add(w, WARNING_OUTAGE, REMEDY_LEDGER_STOPPED, id,
                     STR_ARG(json_get_str(j, g, "keyspace")));
        return true;
    }
    bool has_outsiders = !has_leader && warn_of_outsiders(s, g, w);
    if ((!has_leader && warn_of_few(s, g, w)) || has_outsiders) return true;
    if (!has_leader && warn_of_slow_repair(s, g, w)) return true;
    u64 leader = json_get_u64(j, g, "leader-node");
    bool was_asked = s->count < SURVEY_NODES_MAX && !survey_refusal(s, leader);
    if (has_leader && (!leader || (!led && was_asked)) && !survey_changes_leader(s, g)) {
        warn_of_no_leader(s, g, w);
        return true;
    }
    str keyspace = json_get_str(j, g, "keyspace");
    bool is_moving = json_get_str(j, json_get(j, g, "operation"), "kind").len > 0;
    bool has_alarms = warn_of_alarms(s, keyspace, w);
    bool has_late_observer = has_leader && led && warn_of_observers(j, g, l, led, w);
    return (led && warn_of_led(l, led, id, keyspace, w)) || is_moving || has_alarms ||
           has_late_observer;
}

static bool has_damaged_files(struct survey *s, u32 g)
{
    for (u32 place = 0; place < s->count; place++) {
        u32 row = survey_replica(s, place, json_get_u64(&s->groups, g, "id"));
        if (row && json_get_u64(&s->each[place].local, row, "damaged-files")) return true;
    }
    return false;
}

bool warnings_concern(struct survey *s, u32 group)
{
    return warn_of_group(s, group, NULL) || count_removed_voters(s, group) ||
           has_damaged_files(s, group);
}

void warnings_of_groups(struct survey *s, struct warnings *w)
{
    u32 groups = json_get(&s->groups, 0, "groups"), short_groups = 0;

    for (u32 g = json_each(&s->groups, groups, 0); g; g = json_each(&s->groups, groups, g)) {
        warn_of_group(s, g, w);
        short_groups += count_removed_voters(s, g) && !is_uncovered(s, g) &&
                        !warnings_is_stopped_ledger(s, g);
    }
    if (short_groups)
        warnings_add(w, WARNING_TROUBLE, REMEDY_REPLICA_ON_REMOVED_NODE, short_groups,
                     short_groups == 1 ? " has" : "s have");
}
