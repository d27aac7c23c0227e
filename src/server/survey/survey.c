#include "server/survey/survey.h"

#include "base/mem.h"
#include "base/mutant.h"

#include <stdlib.h>

enum { LEADER_CHANGE_MS_MAX = 1000 }; /* a transfer takes a few round trips */

void survey_done(struct survey *s)
{
    json_done(&s->cluster);
    json_done(&s->nodes);
    json_done(&s->groups);
    json_done(&s->plan);
    json_done(&s->tolerance);
    for (u32 i = 0; i < s->count; i++) json_done(&s->each[i].local);
    mem_free(s->rows);
    s->rows = NULL;
    s->count = s->row_count = 0;
}

u32 survey_place_of(const struct survey *s, u64 node)
{
    u32 i = 0;

    while (i < s->count && s->each[i].id != node) i++;
    return i;
}

const struct json *survey_local(const struct survey *s, u64 node)
{
    u32 i = survey_place_of(s, node);
    return i < s->count && s->each[i].answers ? &s->each[i].local : NULL;
}

const char *survey_refusal(const struct survey *s, u64 node)
{
    u32 i = survey_place_of(s, node);
    return i < s->count && s->each[i].refusal[0] ? s->each[i].refusal : NULL;
}

/* ---- replicas ---- */

static int by_group_and_node(const void *a, const void *b)
{
    const struct survey_row *x = a, *y = b;

    if (x->group != y->group) return x->group < y->group ? -1 : 1;
    return (x->node > y->node) - (x->node < y->node);
}

static void index_rows(struct survey *s)
{
    u32 cap = 0;

    for (u32 i = 0; i < s->count; i++) {
        const struct json *j = &s->each[i].local;
        u32 groups = s->each[i].answers ? json_get(j, 0, "groups") : 0;
        for (u32 g = groups ? json_each(j, groups, 0) : 0; g; g = json_each(j, groups, g)) {
            s->rows = mem_grow(s->rows, s->row_count, &cap, sizeof *s->rows);
            s->rows[s->row_count++] = (struct survey_row){json_get_u64(j, g, "id"), i, g};
        }
    }
    if (s->row_count) qsort(s->rows, s->row_count, sizeof *s->rows, by_group_and_node);
}

/* The first row that is not before this one. */
static u32 rows_from(struct survey *s, u64 group, u32 node)
{
    struct survey_row key = {.group = group, .node = node};
    u32 from = 0;

    if (!s->rows) index_rows(s);
    for (u32 to = s->row_count; from < to;) {
        u32 middle = from + (to - from) / 2;
        if (by_group_and_node(&s->rows[middle], &key) < 0)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

u32 survey_replica(struct survey *s, u32 place, u64 group)
{
    u32 i = rows_from(s, group, place);
    return i < s->row_count && s->rows[i].group == group && s->rows[i].node == place ? s->rows[i].item : 0;
}

/* Two may say so for a moment: the one of the higher term is right. */
u32 survey_led(struct survey *s, u64 group, const struct json **local)
{
    u64 term = 0;
    u32 found = 0;

    for (u32 i = rows_from(s, group, 0); i < s->row_count && s->rows[i].group == group; i++) {
        const struct json *j = &s->each[s->rows[i].node].local;
        u32 item = s->rows[i].item;
        if (!json_get_true(j, item, "leads") || (found && json_get_u64(j, item, "term") <= term)) continue;
        term = json_get_u64(j, item, "term");
        found = item;
        *local = j;
    }
    return found;
}

u64 survey_lag(const struct json *local, u32 group)
{
    u32 peers = json_get(local, group, "peers");
    u64 most = 0;

    for (u32 p = json_each(local, peers, 0); peers && p; p = json_each(local, peers, p))
        if (!json_get_true(local, p, "learner"))
            most = u64_max(most, json_get_u64(local, p, "behind"));
    return most;
}

u64 survey_lag_of_members(struct survey *s, u64 group, u64 *ms)
{
    u64 most = 0, first = 0, last = UINT64_MAX; /* batches that members of a ledger have executed */

    *ms = 0;
    for (u32 i = rows_from(s, group, 0); i < s->row_count && s->rows[i].group == group; i++) {
        const struct json *j = &s->each[s->rows[i].node].local;
        u32 peers = json_get(j, s->rows[i].item, "peers");
        most = u64_max(most, survey_lag(j, s->rows[i].item));
        first = u64_max(first, json_get_u64(j, s->rows[i].item, "executed"));
        last = u64_min(last, json_get_u64(j, s->rows[i].item, "executed"));
        for (u32 p = peers ? json_each(j, peers, 0) : 0; p; p = json_each(j, peers, p))
            if (!json_get_true(j, p, "learner") && survey_local(s, json_get_u64(j, p, "node")))
                *ms = u64_max(*ms, json_get_u64(j, p, "behind-ms"));
    }
    return first ? first - last : most;
}

/* Each replica counts a conflict; a value is overwritten at one. */
bool survey_say_conflicts(const struct survey *s, struct buf *out)
{
    u64 conflicts = 0, overwritten = 0;

    for (u32 i = 0; i < s->count; i++) {
        if (!s->each[i].answers) continue;
        conflicts = u64_max(conflicts, json_get_u64(&s->each[i].local, 0, "conflicts"));
        overwritten += json_get_u64(&s->each[i].local, 0, "overwritten");
    }
    if (conflicts || overwritten)
        buf_printf(out, "eventual keyspaces, since the nodes started: up to %lu conflicts at a node, %lu concurrent values overwritten "
                        "unread",
                   conflicts, overwritten);
    return conflicts || overwritten;
}

bool survey_is_voter(const struct json *groups, u32 member)
{
    str role = json_get_str(groups, member, "role");

    return !str_equal(role, STR("learner")) && !str_equal(role, STR("observer"));
}

struct survey_voters survey_voters_of(struct survey *s, u32 group)
{
    const struct json *j = &s->groups;
    u32 members = json_get(j, group, "members");
    struct survey_voters v = {0};

    for (u32 m = json_each(j, members, 0); m; m = json_each(j, members, m)) {
        if (!survey_is_voter(j, m)) continue;
        u32 place = survey_place_of(s, json_get_u64(j, m, "node"));
        const struct json *local = place < s->count && s->each[place].answers ? &s->each[place].local : NULL;
        u32 row = local ? survey_replica(s, place, json_get_u64(j, group, "id")) : 0;
        v.all++;
        bool refuses = survey_refusal(s, json_get_u64(j, m, "node")) != NULL;
        v.refusing += refuses;
        v.silent += !local && !refuses;
        v.well += row && !json_get_true(local, row, "recovering");
        v.lost += row && json_get_true(local, row, "recovering");
        v.crashed += row && json_get_true(local, row, "crashed");
    }
    return v;
}

static bool has_recent_leader(const struct survey *s, const struct json *local, u32 row)
{
    u64 leader = json_get_u64(local, row, "leader");

    if (leader) return survey_local(s, leader) != NULL;
    return json_get(local, row, "leaderless-ms") &&
           json_get_u64(local, row, "leaderless-ms") < LEADER_CHANGE_MS_MAX;
}

bool survey_changes_leader(struct survey *s, u32 group)
{
    const struct json *j = &s->groups;
    u32 members = json_get(j, group, "members"), voters = 0, recent = 0;
    u64 mapped = json_get_u64(j, group, "leader-node");

    if (mapped && !survey_local(s, mapped)) return false;
    for (u32 m = json_each(j, members, 0); m; m = json_each(j, members, m)) {
        if (!survey_is_voter(j, m)) continue;
        u64 node = json_get_u64(j, m, "node");
        const struct json *local = survey_local(s, node);
        u32 row = local ? survey_replica(s, survey_place_of(s, node), json_get_u64(j, group, "id"))
                        : 0;
        voters++;
        if (!row || json_get_true(local, row, "recovering")) continue;
        if (!has_recent_leader(s, local, row)) return false;
        recent++;
    }
    return recent > voters / 2;
}

bool survey_needs_loss(const struct survey_voters *v)
{
    u32 majority = v->all / 2 + 1, others = v->well + v->silent + v->refusing;

    if (MUTANT(loss_advised_too_early)) return v->well < v->all;
    return others < majority && others + v->crashed >= majority; /* else nothing but a backup helps */
}

str survey_consistency(const struct json *j, u32 keyspace)
{
    str consistency = json_get_str(j, keyspace, "consistency");

    return consistency.len ? consistency : STR("linearizable");
}
