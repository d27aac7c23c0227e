#include "server/survey/warnings.h"

#include "base/escape.h"
#include "base/mem.h"
#include "base/units.h"
#include "server/survey/derived.h"
#include "server/survey/etcd.h"
#include "server/survey/objects.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum { LAG_WORTH_A_WORD = 10000, LOSS_WORTH_A_WORD_MS = 1000 };
enum { LAG_WORTH_A_WORD_MS = 10000 };   /* of a replica of an eventual keyspace */
enum { AHEAD_WORTH_A_WORD_MS = 60000 }; /* less is caught up with */
enum {
    SLOW_WRITE_US = 100000,
    SLOW_WRITE_SHOWN_MS = 5000
};                         /* an idle node's latest write is no news */
enum { BUSY_SHOWN = 900 }; /* thousandths of a processor */

static void warn(struct warnings *w, enum warning_kind kind, const char *format, ...)
    PRINTF_LIKE(3, 4);
static void warn(struct warnings *w, enum warning_kind kind, const char *format, ...)
{
    va_list args;

    if (!w) return;
    if (w->count == WARNINGS_MAX) {
        w->left_out++;
        return;
    }
    struct warning *row = &w->rows[w->count++];
    *row = (struct warning){.kind = kind};
    va_start(args, format);
    vsnprintf(row->text, sizeof row->text, format, args);
    va_end(args);
}

/* ---- nodes: what the map says, and what they say (l; NULL: nothing) ---- */

static void warn_of_silence(const struct json *j, u32 n, const struct json *l, struct warnings *w)
{
    u64 id = json_get_u64(j, n, "id");
    bool is_silent = json_get(j, n, "alive") && !json_get_true(j, n, "alive");
    str refused = json_get_str(j, n, "refused");

    if (refused.len)
        warn(w, WARNING_TROUBLE,
             "node %lu is refused by node %lu: %.*s; start all nodes with the same value", id,
             json_get_u64(j, 0, "self"), STR_ARG(refused));
    else if (is_silent && str_equal(json_get_str(j, n, "state"), STR("joining")))
        warn(w, WARNING_NOTE,
             "node %lu is joining and has not responded yet: if it is not running, restart it or "
             "run quorate node remove %lu",
             id, id);
    else if (is_silent)
        warn(w, WARNING_TROUBLE,
             "node %lu is silent for %s: restart it. After the replace-after time, its replicas "
             "will be rebuilt on other nodes, if there are spare nodes",
             id, units_ms(json_get_u64(j, n, "silent-ms")).at);
    else if (!l)
        warn(w, WARNING_TROUBLE, "node %lu does not answer at %.*s", id,
             STR_ARG(json_get_str(j, n, "admin")));
}

static void warn_of_disk(const struct json *j, u32 n, const struct json *l, struct warnings *w)
{
    u64 id = json_get_u64(j, n, "id");
    u64 free = l ? json_get_u64(l, 0, "disk-free") : 0,
        all = l ? json_get_u64(l, 0, "disk-bytes") : 0;
    bool is_full = json_get_true(j, n, "disk-full") || (l && json_get_true(l, 0, "disk-full"));

    if (is_full)
        warn(w, WARNING_TROUBLE,
             "node %lu has a full disk (%s free): other nodes lead its groups; free disk space, "
             "and the node resumes automatically",
             id, l ? units_bytes(free).at : "?");
    if (!l) return;
    if (all && free < all / 10 && !json_get_true(l, 0, "disk-full"))
        warn(w, WARNING_TROUBLE, "node %lu has %s of %s left on its disk", id, units_bytes(free).at,
             units_bytes(all).at);
    if (json_get(l, 0, "standins-bytes"))
        warn(w, WARNING_NOTE,
             "node %lu keeps %s of hinted writes for unreachable nodes: leave it running until "
             "they return",
             id, units_bytes(json_get_u64(l, 0, "standins-bytes")).at);
    str file = json_get_str(l, 0, "damaged-file");
    if (file.len)
        warn(w, WARNING_TROUBLE,
             "node %lu is resyncing unreadable replicas: %.*s of its store is damaged; check its "
             "disk",
             id, STR_ARG(file));
    if (json_get_true(l, 0, "disk-slow"))
        warn(w, WARNING_NOTE,
             "node %lu: writes to its log stall, so leadership moves to nodes with faster disks; "
             "check its disk",
             id);
    else if (json_get_u64(l, 0, "log-write-us") > SLOW_WRITE_US &&
             json_get_u64(l, 0, "log-write-age-ms") < SLOW_WRITE_SHOWN_MS)
        warn(w, WARNING_NOTE, "node %lu: its latest write to the log took %lu ms", id,
             json_get_u64(l, 0, "log-write-us") / 1000);
}

static void warn_of_resync(const struct json *l, u64 id, struct warnings *w)
{
    u64 count = json_get_u64(l, 0, "resyncing");
    str starting = json_get_str(l, 0, "starting");

    if (count)
        warn(w, WARNING_TROUBLE,
             "node %lu: %lu of its replicas lost data and are not resynced yet; until then, do not "
             "stop another node or replace another disk",
             id, count);
    else if (starting.len)
        warn(w, WARNING_NOTE, "node %lu is not ready: %.*s", id, STR_ARG(starting));
}

/* One warning for each node, because a bad disk damages many partitions. */
static void warn_of_segments(const struct json *l, u64 id, struct warnings *w)
{
    u32 groups = json_get(l, 0, "groups");
    u64 files = 0, first = 0;

    for (u32 g = groups ? json_each(l, groups, 0) : 0; g; g = json_each(l, groups, g)) {
        files += json_get_u64(l, g, "damaged-files");
        if (files && !first) first = json_get_u64(l, g, "id");
    }
    if (files)
        warn(w, WARNING_TROUBLE,
             "node %lu has %lu damaged segment file%s, beginning in group %lu: stop no other node "
             "until the repair ends, and check the disk; the node's log says what delays a repair",
             id, files, files == 1 ? "" : "s", first);
}

static void warn_of_clocks(const struct json *l, u64 id, struct warnings *w)
{
    u64 ahead = json_get_u64(l, 0, "clock-ahead-ms"),
        behind = json_get_u64(l, 0, "clock-behind-ms");
    u64 still = json_get_u64(l, 0, "clock-stood-still-ms"),
        outrun_by = json_get_u64(l, 0, "clock-outrun-by");

    if (json_get_true(l, 0, "clock-slow"))
        warn(w, WARNING_TROUBLE,
             "node %lu leads no group: its monotonic clock runs slower than another node's by more "
             "than leases allow; check the time synchronisation of its machine",
             id);
    else if (outrun_by)
        warn(w, WARNING_TROUBLE,
             "the monotonic clock of node %lu runs faster than that of node %lu by more than "
             "leases allow; check the time synchronisation of its machine",
             outrun_by, id);
    else if (still)
        warn(w, WARNING_NOTE,
             "the monotonic clock of node %lu stood still for %s within the last hour, as in a "
             "paused virtual machine: lease reads may have been stale; level=quorum does not "
             "depend on clocks",
             id, units_ms(still).at);
    if (json_get_true(l, 0, "clock-unsafe"))
        warn(w, WARNING_TROUBLE,
             "node %lu refuses writes to keyspaces with history (CLOCKUNSAFE): its clock may be "
             "off by %s, more than half of clock-bound; synchronise all clocks with NTP, or raise "
             "clock-bound",
             id,
             json_get(l, 0, "clock-error-us")
                 ? units_ms(json_get_u64(l, 0, "clock-error-us") / 1000 + 1).at
                 : "an unknown amount");
    if (json_get_true(l, 0, "clock-wrong"))
        warn(w, WARNING_TROUBLE,
             "node %lu leads no group: its wall clock is %s %s; correct the clock and run NTP", id,
             units_ms(ahead + behind).at, ahead ? "ahead" : "behind");
    else if (json_get_true(l, 0, "clock-disputed"))
        warn(w, WARNING_TROUBLE,
             "node %lu finds no majority of wall clocks that agree; correct the clocks and run NTP "
             "on all nodes",
             id);
}

static void warn_of_strangers(const struct json *l, u64 id, struct warnings *w)
{
    str remedy = json_get_str(l, 0, "anonymous-remedy"); /* releases send only "unguarded" */
    bool has_no_users = json_get_true(l, 0, "unguarded");
    str unproven = json_get_str(l, 0, "unproven-remedy");

    if (unproven.len)
        warn(w, WARNING_NOTE,
             "node %lu lets any host connect as a member, without authentication: %.*s", id,
             STR_ARG(unproven));
    if (!remedy.len && !has_no_users) return;
    warn(w, WARNING_NOTE,
         "node %lu serves other machines without a password, and %s; to fix this, %.*s", id,
         has_no_users ? "the cluster has no users, so every client has full access"
                      : "`quorate user list` shows the users that have no password",
         STR_ARG(remedy.len ? remedy : STR("upgrade the node")));
}

/* Of the groups that the node leads, one that takes most of the requests, if its keyspace has no other; 0: none does. */
static u32 lone_hot_group(const struct survey *s, u64 node)
{
    const struct json *j = &s->groups;
    u32 groups = json_get(j, 0, "groups"), hot = 0;
    u64 most = 0, all = 0;

    for (u32 g = json_each(j, groups, 0); g; g = json_each(j, groups, g)) {
        u64 load = json_get_u64(j, g, "leader-node") == node ? json_get_u64(j, g, "load") : 0;
        all += load;
        if (load <= most) continue;
        most = load;
        hot = g;
    }
    if (most <= all / 2) return 0;
    for (u32 g = json_each(j, groups, 0); g; g = json_each(j, groups, g))
        if (g != hot && str_equal(json_get_str(j, g, "keyspace"), json_get_str(j, hot, "keyspace")))
            return 0;
    return hot;
}

static void warn_of_reactors(const struct survey *s, const struct json *l, u64 id,
                             struct warnings *w)
{
    u32 all = json_get(l, 0, "reactors");
    u64 busy = 0;

    for (u32 r = all ? json_each(l, all, 0) : 0; r; r = json_each(l, all, r))
        busy = u64_max(busy, json_get_u64(l, r, "busy"));
    if (busy < BUSY_SHOWN) return;
    u32 hot = lone_hot_group(s, id);
    u64 group = hot ? json_get_u64(&s->groups, hot, "id") : 0;
    if (hot)
        warn(w, WARNING_NOTE,
             "node %lu: group %lu saturates one processor and holds all of keyspace %.*s: run "
             "quorate group split %lu%s to spread the load; commands over both halves then need a "
             "cross-partition transaction",
             id, group, STR_ARG(json_get_str(&s->groups, hot, "keyspace")), group,
             json_get(&s->groups, hot, "from") ? " at=KEY" : "");
    else
        warn(w, WARNING_NOTE,
             "node %lu: one processor is busy for %lu%% of the time, and its work cannot move to "
             "other processors: add nodes",
             id, busy / 10);
}

static void warn_of_certificates(const struct json *l, u64 id, struct warnings *w)
{
    u32 tls = json_get(l, 0, "tls");
    str problem = tls ? json_get_str(l, tls, "problem") : STR("");

    if (tls && json_get_true(l, tls, "ends-soon"))
        warn(w, WARNING_TROUBLE,
             "the certificate of node %lu expires soon: replace it and run quorate cert reload",
             id);
    if (problem.len)
        warn(w, WARNING_TROUBLE,
             "node %lu could not load its new certificates and still uses the previous ones: %.*s",
             id, STR_ARG(problem));
}

static void warn_of_dead_letters(const struct json *l, u64 id, struct warnings *w)
{
    u32 kafka = json_get(l, 0, "kafka");
    str text = kafka ? json_get_str(l, kafka, "dead-letter-warning") : STR("");

    if (text.len) warn(w, WARNING_TROUBLE, "node %lu: %.*s", id, STR_ARG(text));
}

static void warn_of_chunk_disk(const struct json *l, u64 id, struct warnings *w)
{
    u32 objects = json_get(l, 0, "objects");

    if (objects && json_get_true(l, objects, "full"))
        warn(w, WARNING_TROUBLE,
             "node %lu has no space for fragments of objects: delete objects, or add nodes", id);
}

static void warn_of_quotas(const struct json *l, u64 id, struct warnings *w)
{
    u32 all = json_get(l, 0, "quotas-reached");

    for (u32 q = all ? json_each(l, all, 0) : 0; q; q = json_each(l, all, q)) {
        str keyspace = json_get_str(l, q, "keyspace");
        warn(
            w, WARNING_NOTE,
            "node %lu: %s%.*s reached the quota %.*s in the last minute; quorate limits counts the "
            "requests that were refused or throttled",
            id, keyspace.len ? "keyspace " : "a user", STR_ARG(keyspace),
            STR_ARG(json_get_str(l, q, "limit")));
    }
}

static void warn_of_objects(const struct survey *s, struct warnings *w)
{
    struct survey_objects o;

    if (!survey_objects(s, &o)) return;
    if (survey_objects_are_unreadable(&o))
        warn(w, WARNING_OUTAGE,
             "some objects cannot be read, because too few of their fragments are in reach: start "
             "the missing nodes; quorate bucket check names the objects");
    else if (o.has_spare && !o.least_spare)
        warn(w, WARNING_TROUBLE,
             "some objects have no spare fragment: stop no other node until they are repaired");
    else if (o.groups_repairing)
        warn(w, WARNING_TROUBLE, "fragments of objects are being repaired");
}

/* Once: where one node's packets are lost, so are others'. */
static bool warn_of_packets(const struct json *l, u64 id, struct warnings *w)
{
    u64 port = json_get_u64(l, 0, "udp-blocked");

    if (port)
        warn(w, WARNING_NOTE,
             "node %lu: UDP packets between nodes are lost, so gossip falls back to TCP: allow UDP "
             "traffic to port %lu",
             id, port);
    return port;
}

/* Every node with --allow-chaos reports the run, so the first report of a fault suffices. */
static void warn_of_chaos(const struct survey *s, struct warnings *w)
{
    str run = {0};

    for (const struct survey_node *n = s->each; n < s->each + s->count; n++) {
        const struct json *l = &n->local;
        u32 chaos = n->answers ? json_get(l, 0, "chaos") : 0;
        u32 nodes = chaos ? json_get(l, chaos, "nodes") : 0;
        if (chaos) run = json_get_str(l, chaos, "run");
        if (!nodes) continue;
        for (u32 i = json_each(l, nodes, 0); i; i = json_each(l, nodes, i))
            warn(w, WARNING_TROUBLE,
                 "chaos run %.*s injects a %.*s fault into node %lu for another %s: quorate chaos "
                 "stop ends the run",
                 STR_ARG(run), STR_ARG(json_get_str(l, chaos, "fault")), json_u64(l, i),
                 units_ms(json_get_u64(l, chaos, "ms-left")).at);
        return;
    }
    if (run.len)
        warn(w, WARNING_NOTE, "chaos run %.*s is in progress: quorate chaos stop ends the run",
             STR_ARG(run));
}

static void warn_of_nodes(const struct survey *s, struct warnings *w)
{
    const struct json *j = &s->nodes;
    u32 nodes = json_get(j, 0, "nodes");
    bool are_packets_told = false;

    for (u32 n = json_each(j, nodes, 0); n; n = json_each(j, nodes, n)) {
        u64 id = json_get_u64(j, n, "id"), level = json_get_u64(j, n, "version-max"),
            now = json_get_u64(&s->cluster, 0, "version");
        const struct json *l = survey_local(s, id);
        if (survey_refusal(s, id))
            warn(w, WARNING_NOTE, "the state of node %lu is not shown: %s", id,
                 survey_refusal(s, id));
        else
            warn_of_silence(j, n, l, w);
        warn_of_disk(j, n, l, w);
        if (!l) continue;
        warn_of_resync(l, id, w);
        warn_of_segments(l, id, w);
        warn_of_clocks(l, id, w);
        warn_of_certificates(l, id, w);
        warn_of_dead_letters(l, id, w);
        warn_of_chunk_disk(l, id, w);
        warn_of_quotas(l, id, w);
        if (level > now)
            warn(w, WARNING_NOTE,
                 "node %lu supports format level %lu, and the cluster uses level %lu: after "
                 "upgrading all nodes, run quorate version raise",
                 id, level, now);
        warn_of_reactors(s, l, id, w);
        warn_of_strangers(l, id, w);
        if (!are_packets_told) are_packets_told = warn_of_packets(l, id, w);
    }
}

/* ---- groups ---- */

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
    warn(w, kind, "group %lu (%s) has no leader%s", id, said.keyspace, said.rest);
    if (place == w->count) return; /* no room */
    struct warning *row = &w->rows[place];
    row->group = id;
    mem_copy(row->keyspace, said.keyspace, sizeof row->keyspace);
    mem_copy(row->rest, said.rest, sizeof row->rest);
}

static void warn_of_no_leader(struct survey *s, u32 g, struct warnings *w)
{
    struct survey_voters v = survey_voters_of(s, g);
    u64 id = json_get_u64(&s->groups, g, "id");
    str keyspace = json_get_str(&s->groups, g, "keyspace");

    if (survey_needs_loss(&v)) /* each with its own number in the remedy */
        warn(w, WARNING_OUTAGE,
             "group %lu (%.*s) has no leader: %u of %u replicas crashed with durability=memory, "
             "and the rest are not a majority; to resume without the writes that were only in "
             "memory, run quorate group recover %lu --accept-loss",
             id, STR_ARG(keyspace), v.crashed, v.all, id);
    else if (v.silent)
        warn_of_leaderless(w, WARNING_OUTAGE, id, keyspace,
                           ": %u of %u replicas do not answer; start their nodes", v.silent, v.all);
    else if (!json_get_u64(&s->groups, g, "leader-term"))
        warn(w, WARNING_NOTE, "group %lu (%.*s) is new and has no leader yet", id,
             STR_ARG(keyspace));
    else if (v.all - v.lost < v.all / 2 + 1)
        warn_of_leaderless(w, WARNING_OUTAGE, id, keyspace,
                           ": %u of %u replicas lost their data, and the rest are not a majority, "
                           "so they cannot resync; restore a backup (quorate restore --help), or "
                           "read the remaining data with AT local",
                           v.lost, v.all);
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
        warn(w, WARNING_NOTE,
             "keyspace %.*s has %lu parked saga%s whose compensation failed: see quorate saga list "
             "state=parked keyspace=%.*s",
             STR_ARG(keyspace), parked, parked == 1 ? "" : "s", STR_ARG(keyspace));
    if (lag > LAG_WORTH_A_WORD)
        warn(w, WARNING_TROUBLE, "group %lu (%.*s): a replica is %s entries behind", id,
             STR_ARG(keyspace), units_count(lag).at);
    if (window > LOSS_WORTH_A_WORD_MS)
        warn(w, WARNING_TROUBLE,
             "group %lu (%.*s): writes of the last %s are in memory only; a power failure on all "
             "nodes would lose them",
             id, STR_ARG(keyspace), units_ms(window).at);
    if (obstacle.len)
        warn(w, WARNING_TROUBLE, "group %lu (%.*s): the running operation is blocked: %.*s", id,
             STR_ARG(keyspace), STR_ARG(obstacle));
    if (ahead > AHEAD_WORTH_A_WORD_MS)
        warn(w, WARNING_TROUBLE,
             "group %lu (%.*s): a wrong clock moved its log time %s into the future, so keys "
             "expire early; run quorate version raise to enable automatic repair",
             id, STR_ARG(keyspace), units_ms(ahead).at);
    return lag > LAG_WORTH_A_WORD || window > LOSS_WORTH_A_WORD_MS || ahead > AHEAD_WORTH_A_WORD_MS;
}

/* Where nobody leads, too few may be there all the same. */
static bool warn_of_few(struct survey *s, u32 g, struct warnings *w)
{
    struct survey_voters v = survey_voters_of(s, g);

    bool is_silent = v.silent && 2 * v.silent >= v.all,
         is_lost = !v.silent && v.all - v.lost < v.all / 2 + 1;

    if (is_silent || is_lost)
        warn(w, WARNING_OUTAGE, "group %lu (%.*s): %u of %u replicas %s",
             json_get_u64(&s->groups, g, "id"), STR_ARG(json_get_str(&s->groups, g, "keyspace")),
             is_silent ? v.silent : v.lost, v.all,
             is_silent
                 ? "do not answer; start their nodes"
                 : "lost their data and cannot serve until they are rebuilt from other replicas");
    return is_silent || is_lost;
}

static bool warn_of_slow_repair(struct survey *s, u32 g, struct warnings *w)
{
    u64 id = json_get_u64(&s->groups, g, "id"), ms = 0, lag = survey_lag_of_members(s, id, &ms);

    if (ms > LAG_WORTH_A_WORD_MS)
        warn(w, WARNING_TROUBLE,
             "group %lu (%.*s): a replica lacks %s changes, and has been behind for %s", id,
             STR_ARG(json_get_str(&s->groups, g, "keyspace")), units_count(lag).at,
             units_ms(ms).at);
    return ms > LAG_WORTH_A_WORD_MS || survey_voters_of(s, g).lost;
}

/* Members of a ledger are who its members say, so nothing mends this by itself. */
static bool warn_of_outsiders(struct survey *s, u32 g, struct warnings *w)
{
    const struct json *j = &s->groups;
    u32 members = json_get(j, g, "members");
    u64 id = json_get_u64(j, g, "id");
    bool any = false;

    for (u32 m = json_each(j, members, 0); m; m = json_each(j, members, m)) {
        u64 node = json_get_u64(j, m, "node");
        const struct json *l = survey_local(s, node);
        u32 row = l ? survey_replica(s, survey_place_of(s, node), id) : 0;
        if (!row || !json_get_true(l, row, "outside")) continue;
        bool comes = str_equal(json_get_str(j, m, "role"), STR("learner"));
        warn(w, comes ? WARNING_NOTE : WARNING_TROUBLE,
             "group %lu (%.*s): node %lu has no vote in the ledger; the members must admit it with "
             "quorate ledger propose, %s",
             id, STR_ARG(json_get_str(j, g, "keyspace")), node,
             comes ? "and the move waits until then"
                   : "and if its log is damaged or outdated, it must first restart with an empty "
                     "directory");
        any = true;
    }
    return any;
}

static bool warn_of_alarms(const struct survey *s, str keyspace, struct warnings *w)
{
    bool has_alarms = survey_etcd_has_alarms(s, keyspace);

    if (has_alarms)
        warn(w, WARNING_OUTAGE,
             "keyspace %.*s refuses writes, because a client has raised an alarm: see etcdctl "
             "alarm list, and run etcdctl alarm disarm",
             STR_ARG(keyspace));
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

static bool has_removed_voter(const struct survey *s, u32 g)
{
    const struct json *j = &s->groups;
    u32 members = json_get(j, g, "members");

    for (u32 m = members ? json_each(j, members, 0) : 0; m; m = json_each(j, members, m))
        if (survey_is_voter(j, m) && is_removed(s, json_get_u64(j, m, "node"))) return true;
    return false;
}

/* The leader counts an observer among its learners, whose lag is otherwise that of a move. */
static bool warn_of_observers(const struct json *groups, u32 g, const struct json *l, u32 led,
                              struct warnings *w)
{
    u32 peers = json_get(l, led, "peers");
    u64 coming = json_get_u64(groups, json_get(groups, g, "operation"), "to-node");

    for (u32 p = peers ? json_each(l, peers, 0) : 0; p; p = json_each(l, peers, p)) {
        u64 lag = json_get_u64(l, p, "behind"), node = json_get_u64(l, p, "node");
        if (!json_get_true(l, p, "learner") || node == coming || lag <= LAG_WORTH_A_WORD) continue;
        warn(w, WARNING_NOTE, "group %lu (%.*s): the observer on node %lu is %s entries behind",
             json_get_u64(groups, g, "id"), STR_ARG(json_get_str(groups, g, "keyspace")), node,
             units_count(lag).at);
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

/* ---- consumers, origins, subscriptions and indexes ---- */

static void warn_of_consumer(const struct derived_row *r, struct warnings *w)
{
    bool is_stopped = str_equal(r->state, STR("stopped"));

    if (str_equal(r->state, STR("restored")))
        warn(w, WARNING_TROUBLE,
             "%.*s %.*s was restored and has no owner, so it does not run: run quorate consumer "
             "adopt %.*s into=%.*s",
             STR_ARG(r->type), STR_ARG(r->name), STR_ARG(r->name), STR_ARG(r->keyspace));
    else if (is_stopped || str_equal(r->state, STR("retrying")))
        warn(w, WARNING_TROUBLE, "%.*s %.*s %s%s%.*s: see quorate consumer list %.*s into=%.*s",
             STR_ARG(r->type), STR_ARG(r->name), is_stopped ? "is stopped" : "keeps retrying",
             r->error.len ? " after the error " : "", STR_ARG(r->error), STR_ARG(r->name),
             STR_ARG(r->keyspace));
    else if (str_equal(r->state, STR("paused")))
        warn(w, WARNING_NOTE,
             "%.*s %.*s is paused, so its backlog grows: run quorate consumer resume %.*s "
             "into=%.*s",
             STR_ARG(r->type), STR_ARG(r->name), STR_ARG(r->name), STR_ARG(r->keyspace));
}

static void warn_of_link(const struct derived_row *r, struct warnings *w)
{
    if (str_equal(r->state, STR("restored")) || str_equal(r->state, STR("incomplete")))
        warn(w, WARNING_TROUBLE,
             "link %.*s is %.*s, so it does not dial and keyspace %.*s refuses writes: run quorate "
             "link create %.*s with its options, or quorate link drop %.*s",
             STR_ARG(r->name), STR_ARG(r->state), STR_ARG(r->keyspace), STR_ARG(r->name),
             STR_ARG(r->name));
    else if (str_equal(r->state, STR("retrying")) || str_equal(r->state, STR("partial")))
        warn(w, WARNING_TROUBLE, "link %.*s %s: see quorate link status %.*s", STR_ARG(r->name),
             str_equal(r->state, STR("partial")) ? "does not mirror all keys of its source"
                                                 : "keeps failing",
             STR_ARG(r->name));
    else if (str_equal(r->state, STR("scanning")))
        warn(w, WARNING_NOTE,
             "link %.*s has lost its position and begins again: see quorate link status %.*s",
             STR_ARG(r->name), STR_ARG(r->name));
}

static void warn_of_origin(const struct derived_row *r, struct warnings *w)
{
    if (str_equal(r->state, STR("restored")))
        warn(w, WARNING_TROUBLE,
             "keyspace %.*s was restored and refuses commands until its origin is confirmed: run "
             "quorate origin set %.*s",
             STR_ARG(r->keyspace), STR_ARG(r->keyspace));
    else if (str_equal(r->state, STR("retrying")))
        warn(w, WARNING_TROUBLE,
             "the origin of keyspace %.*s does not accept pending writes: see quorate origin show "
             "%.*s",
             STR_ARG(r->keyspace), STR_ARG(r->keyspace));
}

static void warn_of_dataset(const struct derived_row *r, struct warnings *w)
{
    if (str_equal(r->state, STR("locked")))
        warn(w, WARNING_TROUBLE,
             "data set %.*s is locked, and refuses queries until its budget is set: run quorate dp "
             "set %.*s keyspace=%.*s epsilon=TOTAL",
             STR_ARG(r->name), STR_ARG(r->name), STR_ARG(r->keyspace));
    else if (str_equal(r->state, STR("exhausted")))
        warn(w, WARNING_NOTE, "data set %.*s of keyspace %.*s has spent its privacy budget",
             STR_ARG(r->name), STR_ARG(r->keyspace));
}

static void warn_of_full_subscription(const struct derived_row *r, struct warnings *w)
{
    if (r->consumer.len)
        warn(w, WARNING_OUTAGE,
             "keyspace %.*s refuses writes to the keys that consumer %.*s reads, because its "
             "backlog is full: see quorate consumer list %.*s into=%.*s",
             STR_ARG(r->keyspace), STR_ARG(r->consumer), STR_ARG(r->consumer), STR_ARG(r->into));
    else
        warn(w, WARNING_OUTAGE,
             "keyspace %.*s refuses writes to the keys of subscription %.*s, because its backlog "
             "is full: start its reader, or remove it with Q.FEED UNSUBSCRIBE",
             STR_ARG(r->keyspace), STR_ARG(r->name));
}

static void warn_of_index(const struct derived_row *r, struct warnings *w)
{
    struct buf name = {0};

    if (!str_equal(r->state, STR("over-limit"))) return;
    escape_word(&name, r->name);
    warn(w, WARNING_NOTE,
         "index %.*s (%.*s) is over the memory limit of a node, so its queries scan there: raise "
         "--memory, or drop an index",
         STR_ARG(buf_str(&name)), STR_ARG(r->keyspace));
    buf_done(&name);
}

static void warn_of_each(const struct survey *s, const char *member, struct warnings *w,
                         void (*warn_of)(const struct derived_row *r, struct warnings *w))
{
    u32 count;
    struct derived_row *rows = survey_derived(s, member, &count);

    for (u32 i = 0; i < count; i++) warn_of(&rows[i], w);
    mem_free(rows);
}

bool warnings_concern(struct survey *s, u32 group)
{
    return warn_of_group(s, group, NULL) || has_removed_voter(s, group) ||
           has_damaged_files(s, group);
}

/* One warning for the adjacent groups of a keyspace. */
static void warn_of_residency(struct survey *s, struct warnings *w)
{
    u32 groups = json_get(&s->groups, 0, "groups");
    str warned = {0};

    for (u32 g = json_each(&s->groups, groups, 0); g; g = json_each(&s->groups, groups, g)) {
        str name = json_get_str(&s->groups, g, "keyspace");
        if (!json_get_true(&s->groups, g, "breaks-residency") || str_equal(name, warned)) continue;
        warned = name;
        warn(w, WARNING_TROUBLE,
             "keyspace %.*s has a residency, and replicas outside its datacentres: see quorate "
             "residency check %.*s",
             STR_ARG(name), STR_ARG(name));
    }
}

static void warn_of_unpurged(const struct survey *s, struct warnings *w)
{
    for (const struct survey_node *n = s->each; n < s->each + s->count; n++) {
        u32 all = n->answers ? json_get(&n->local, 0, "unpurged") : 0;
        if (!all) continue;
        str name = json_str(&n->local, json_each(&n->local, all, 0));
        warn(
            w, WARNING_NOTE,
            "erased subjects of keyspace %.*s are still in files of the nodes: run quorate subject "
            "purge %.*s",
            STR_ARG(name), STR_ARG(name));
        return;
    }
}

void warnings_take(struct survey *s, struct warnings *w)
{
    u32 groups = json_get(&s->groups, 0, "groups"), blocked = json_get(&s->plan, 0, "blocked");
    u32 short_groups = 0;

    warn_of_chaos(s, w);
    warn_of_nodes(s, w);
    warn_of_objects(s, w);
    warn_of_residency(s, w);
    warn_of_unpurged(s, w);
    for (u32 g = json_each(&s->groups, groups, 0); g; g = json_each(&s->groups, groups, g)) {
        warn_of_group(s, g, w);
        short_groups += has_removed_voter(s, g);
    }
    if (short_groups)
        warn(w, WARNING_TROUBLE,
             "%u group%s a replica on a removed node: stop no other node until the rebuild has "
             "finished; see quorate rebalance status",
             short_groups, short_groups == 1 ? " has" : "s have");
    warn_of_each(s, "full-subscriptions", w, warn_of_full_subscription);
    warn_of_each(s, "consumers", w, warn_of_consumer);
    warn_of_each(s, "origins", w, warn_of_origin);
    warn_of_each(s, "links", w, warn_of_link);
    warn_of_each(s, "datasets", w, warn_of_dataset);
    warn_of_each(s, "indexes", w, warn_of_index);
    for (u32 i = json_each(&s->plan, blocked, 0); i; i = json_each(&s->plan, blocked, i))
        warn(w, WARNING_NOTE, "%.*s", STR_ARG(json_str(&s->plan, i)));
    if (json_get_true(&s->plan, 0, "paused"))
        warn(w, WARNING_NOTE, "rebalancing is paused: run quorate rebalance resume to continue");
}
