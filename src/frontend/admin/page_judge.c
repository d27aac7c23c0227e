/* What the page is told of the cluster: survey/ judges, this puts it into one document (docs/reference/admin-api.md has its members). */
#include "base/mem.h"
#include "base/search.h"
#include "frontend/admin/page.h"
#include "model/core/definition_kinds.h"
#include "server/survey/anomalies.h"
#include "server/survey/derived.h"
#include "server/survey/etcd.h"
#include "server/survey/moves.h"
#include "server/survey/objects.h"
#include "server/survey/rebalancing.h"
#include "server/survey/schedules.h"
#include "server/survey/tolerance.h"
#include "server/survey/topics.h"
#include "server/survey/warnings.h"
#include "server/survey/why.h"

#include <stdio.h>

enum { GROUPS_SHOWN = 4096 };

struct work { /* of a node, in a keyspace: counters since its start */
    u64 writes, reads;
};

struct judge {
    struct look look;
    struct json keyspaces;
    u32 keyspace_count;
    const u32 *keyspace_items; /* their places in `keyspaces` */
    struct buf *out;
};

/* ---- reading ---- */

static void read_answer(struct look *l, struct judge *j, const struct page_question *q)
{
    struct json parsed = {0}, *to = NULL;
    struct survey *s = &l->survey;

    if (q->what == PAGE_VIEW || !q->body.len) return;
    if (json_parse(&parsed, buf_str(&q->body))) {
        json_done(&parsed);
        return;
    }
    switch (q->what) {
    case PAGE_CLUSTER: to = &s->cluster; break;
    case PAGE_KEYSPACES: to = &j->keyspaces; break;
    case PAGE_NODES: to = &s->nodes; break;
    case PAGE_GROUPS: to = &s->groups; break;
    case PAGE_PLAN: to = &s->plan; break;
    default: {
        struct survey_node *n = &s->each[survey_place_of(s, q->node)];
        n->answers = true;
        to = &n->local;
    }
    }
    json_done(to); /* the leader's word comes after the own */
    *to = parsed;
}

static void read_all(struct judge *j, const struct page_evidence *e)
{
    struct survey *s = &j->look.survey;
    struct json view = {0};

    for (u32 i = 0; i < e->count; i++)
        if (e->all[i].what == PAGE_LOCAL) s->each[s->count++].id = e->all[i].node;
    for (u32 i = 0; i < e->reached_count; i++) {
        u32 place = survey_place_of(s, e->reached[i]);
        if (place < s->count) s->each[place].reached = true;
    }
    for (u32 i = 0; i < e->count; i++) read_answer(&j->look, j, &e->all[i]);
    for (u32 i = 0; i < e->count; i++) {
        const struct page_question *q = &e->all[i];
        if (q->what != PAGE_VIEW || !q->body.len || json_parse(&view, buf_str(&q->body))) continue;
        look_hear(&j->look, survey_place_of(s, q->node), &view);
    }
    json_done(&view);
    if (json_parse(&s->tolerance, buf_str(&e->tolerance))) json_done(&s->tolerance);
    look_at_groups(&j->look, (str){0});
}

/* ---- members of the document ---- */

static void copy_number(struct buf *out, bool *first, const char *name, const struct json *from,
                        u32 item)
{
    if (json_get(from, item, name))
        json_put_number(out, first, name, json_get_u64(from, item, name));
}

static void copy_text(struct buf *out, bool *first, const char *name, const struct json *from,
                      u32 item)
{
    json_put_text(out, first, name, json_get_str(from, item, name));
}

static void put_next(struct buf *out, u32 *count)
{
    if ((*count)++) buf_append_u8(out, ',');
}

/* Each line becomes a note. */
static void add_notes(struct warnings *w, const struct survey *s,
                      bool (*say)(const struct survey *s, struct buf *out))
{
    struct buf text = {0};

    for (str rest = say(s, &text) ? buf_str(&text) : STR(""); rest.len;) {
        const u8 *end = memchr(rest.at, '\n', rest.len);
        str line = str_from(rest.at, end ? (size_t)(end - rest.at) : rest.len);
        size_t taken = line.len + (end != NULL);
        rest = str_from(rest.at + taken, rest.len - taken);
        if (w->count == WARNINGS_MAX) {
            w->left_out++;
            continue;
        }
        struct warning *note = &w->rows[w->count++];
        note->kind = WARNING_NOTE;
        snprintf(note->text, sizeof note->text, "%.*s", STR_ARG(line));
    }
    buf_done(&text);
}

static void put_warnings(struct judge *j, bool *first)
{
    static const char *const kinds[] = {
        [WARNING_NOTE] = "note", [WARNING_TROUBLE] = "trouble", [WARNING_OUTAGE] = "outage"};
    struct warnings *w = mem_zalloc(sizeof *w);
    struct buf *out = j->out;
    u32 count = 0;

    warnings_take(&j->look.survey, w);
    add_notes(w, &j->look.survey, survey_say_objects);
    add_notes(w, &j->look.survey, survey_say_conflicts);
    add_notes(w, &j->look.survey, survey_say_anomalies);
    json_put_name(out, first, "warnings");
    buf_append_u8(out, '[');
    for (u32 i = 0; i < w->count; i++) {
        bool of_it = true;
        put_next(out, &count);
        buf_append_u8(out, '{');
        json_put_text(out, &of_it, "kind", str_of(kinds[w->rows[i].kind]));
        json_put_text(out, &of_it, "text", str_of(w->rows[i].text));
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, ']');
    json_put_number(out, first, "warnings-left-out", w->left_out);
    mem_free(w);
}

struct why_writer {
    struct buf *out;
    u32 count;
};

/* Line breaks are for terminals: they and the spaces behind them become one. */
static void put_part(void *context, enum why_part part, const char *text)
{
    static const char *const names[] = {[WHY_HEADLINE] = "headline",
                                        [WHY_GROUPS] = "groups",
                                        [WHY_MEMBER] = "member",
                                        [WHY_WORKS] = "works",
                                        [WHY_REMEDY] = "remedy"};
    struct why_writer *w = context;
    struct buf line = {0};
    bool first = true;

    for (const char *at = text; *at; at++) {
        buf_append_u8(&line, *at == '\n' ? ' ' : (u8)*at);
        while (*at == '\n' && at[1] == ' ') at++;
    }
    put_next(w->out, &w->count);
    buf_append_u8(w->out, '{');
    json_put_text(w->out, &first, "part", str_of(names[part]));
    json_put_text(w->out, &first, "text", buf_str(&line));
    buf_append_u8(w->out, '}');
    buf_done(&line);
}

static void put_why(struct judge *j, bool *first)
{
    struct why_counts c = why_count(&j->look);
    struct why_writer w = {.out = j->out};

    json_put_number(j->out, first, "groups-serving", c.serving);
    json_put_number(j->out, first, "groups-weak", c.weak);
    json_put_number(j->out, first, "groups-full", c.full);
    json_put_number(j->out, first, "groups-unavailable", c.unavailable);
    json_put_name(j->out, first, "why");
    buf_append_u8(j->out, '[');
    why_say(&j->look, (str){0}, put_part, &w);
    buf_append_u8(j->out, ']');
}

static void put_tolerance(struct judge *j, str document, bool *first)
{
    struct buf text = {0};

    json_put_name(j->out, first, "tolerance");
    buf_append_str(j->out, document.len ? str_cut(&document, '\n') : STR("null"));
    survey_say_tolerance(&j->look.survey, STR(""), &text);
    json_put_text(j->out, first, "tolerance-text", buf_str(&text));
    buf_clear(&text);
    if (survey_say_schedules(&j->look.survey, &text))
        json_put_text(j->out, first, "schedules-text", buf_str(&text));
    buf_done(&text);
}

/* ---- nodes ---- */

/* Groups mostly come in the order of their keyspaces, so the search begins at the previous one. */
static u32 keyspace_place(const struct judge *j, str name, u32 previous)
{
    for (u32 step = 0; step < j->keyspace_count; step++) {
        u32 i = (previous + step) % j->keyspace_count;
        if (str_equal(json_get_str(&j->keyspaces, j->keyspace_items[i], "name"), name)) return i;
    }
    return j->keyspace_count;
}

/* The keyspace of each group, by the place of the group in `look`. */
static u32 *places_of_groups(const struct judge *j)
{
    const struct look *l = &j->look;
    u32 *places = mem_zalloc_array(l->count + 1, sizeof *places), latest = 0;

    for (u32 i = 0; i < l->count; i++) {
        str name = json_get_str(&l->survey.groups, l->groups[i].item, "keyspace");
        latest = keyspace_place(j, name, latest);
        places[i] = latest;
    }
    return places;
}

/* [keyspace's place, writes, reads] since the node started. */
static void put_work(struct judge *j, u32 node, const u32 *places, bool *first)
{
    struct work *all = mem_zalloc_array(j->keyspace_count + 1, sizeof *all);
    struct look *l = &j->look;
    const struct json *local = &l->survey.each[node].local;
    u32 count = 0;

    for (u32 i = 0; i < l->count; i++) {
        u32 row = survey_replica(&l->survey, node, l->groups[i].id);
        if (!row) continue;
        all[places[i]].writes += json_get_u64(local, row, "writes");
        all[places[i]].reads += json_get_u64(local, row, "reads");
    }
    json_put_name(j->out, first, "work");
    buf_append_u8(j->out, '[');
    for (u32 i = 0; i < j->keyspace_count; i++) {
        if (!all[i].writes && !all[i].reads) continue;
        put_next(j->out, &count);
        buf_printf(j->out, "[%u,%lu,%lu]", i, all[i].writes, all[i].reads);
    }
    buf_append_u8(j->out, ']');
    mem_free(all);
}

static void put_node(struct judge *j, u32 item, const u32 *places)
{
    static const char *const numbers[] = {
        "uptime-ms",    "clients",   "commands",     "bytes-in",  "bytes-out", "memory-used",
        "memory-bytes", "log-bytes", "log-write-us", "disk-free", "disk-bytes"};
    struct survey *s = &j->look.survey;
    const struct json *nodes = &s->nodes;
    u32 place = survey_place_of(s, json_get_u64(nodes, item, "id"));
    bool first = true, answers = place < s->count && s->each[place].answers;

    buf_append_u8(j->out, '{');
    copy_number(j->out, &first, "id", nodes, item);
    copy_text(j->out, &first, "state", nodes, item);
    copy_text(j->out, &first, "rack", nodes, item);
    copy_text(j->out, &first, "redis", nodes, item);
    copy_text(j->out, &first, "admin", nodes, item);
    copy_number(j->out, &first, "silent-ms", nodes, item);
    copy_number(j->out, &first, "version-min", nodes, item);
    copy_number(j->out, &first, "version-max", nodes, item);
    if (answers) copy_text(j->out, &first, "version", &s->each[place].local, 0);
    json_put_bool(j->out, &first, "answers", answers);
    json_put_bool(j->out, &first, "reached",
                  place < s->count && (answers || s->each[place].reached));
    for (u32 i = 0; i < ARRAY_LEN(numbers) && answers; i++)
        copy_number(j->out, &first, numbers[i], &s->each[place].local, 0);
    if (answers) put_work(j, place, places, &first);
    buf_append_u8(j->out, '}');
}

static void put_nodes(struct judge *j, const u32 *places, bool *first)
{
    const struct json *nodes = &j->look.survey.nodes;
    u32 all = json_get(nodes, 0, "nodes"), count = 0;

    json_put_name(j->out, first, "nodes");
    buf_append_u8(j->out, '[');
    for (u32 n = all ? json_each(nodes, all, 0) : 0; n; n = json_each(nodes, all, n)) {
        put_next(j->out, &count);
        put_node(j, n, places);
    }
    buf_append_u8(j->out, ']');
}

/* Every node with --allow-chaos reports the fault, so the first report suffices. */
static void put_fault(struct judge *j, bool *first)
{
    const struct survey *s = &j->look.survey;

    for (const struct survey_node *n = s->each; n < s->each + s->count; n++) {
        const struct json *l = &n->local;
        u32 chaos = n->answers ? json_get(l, 0, "chaos") : 0, count = 0;
        u32 nodes = chaos ? json_get(l, chaos, "nodes") : 0;
        bool inner = true;
        if (!nodes) continue;
        json_put_name(j->out, first, "chaos");
        buf_append_u8(j->out, '{');
        copy_text(j->out, &inner, "fault", l, chaos);
        copy_number(j->out, &inner, "ms-left", l, chaos);
        buf_append_text(j->out, ",\"nodes\":[");
        for (u32 i = json_each(l, nodes, 0); i; i = json_each(l, nodes, i)) {
            put_next(j->out, &count);
            buf_printf(j->out, "%lu", json_u64(l, i));
        }
        buf_append_text(j->out, "]}");
        return;
    }
}

/* ---- keyspaces and groups ---- */

static str engine_of(const struct json *keyspaces, u32 item)
{
    str consistency = json_get_str(keyspaces, item, "consistency");

    if (str_equal(json_get_str(keyspaces, item, "leader"), STR("none"))) return STR("registers");
    if (!consistency.len || str_equal(consistency, STR("linearizable"))) return STR("raft");
    return str_equal(consistency, STR("byzantine")) ? STR("ledger") : STR("ring");
}

static void put_etcd(struct judge *j, u32 item, bool *first)
{
    struct survey_etcd e;
    bool inner = true;

    if (!str_equal(json_get_str(&j->keyspaces, item, "model"), STR("etcd"))) return;
    (void)survey_etcd(&j->look.survey, json_get_str(&j->keyspaces, item, "name"), &e);
    json_put_name(j->out, first, "etcd");
    buf_append_u8(j->out, '{');
    json_put_text(j->out, &inner, "endpoints", buf_str(&e.endpoints));
    json_put_number(j->out, &inner, "watchers", e.watchers);
    if (e.has_replica) {
        json_put_number(j->out, &inner, "revision", e.revision);
        json_put_number(j->out, &inner, "compacted", e.compacted);
        json_put_number(j->out, &inner, "keys", e.keys);
        json_put_number(j->out, &inner, "leases", e.leases);
    }
    buf_append_u8(j->out, '}');
    buf_done(&e.endpoints);
}

static void put_topic(struct buf *out, const struct survey_topic *t, bool *first)
{
    bool inner = true;

    json_put_name(out, first, "topic");
    buf_append_u8(out, '{');
    json_put_text(out, &inner, "name", t->name);
    json_put_number(out, &inner, "partitions", t->partitions);
    json_put_number(out, &inner, "led", t->led);
    json_put_number(out, &inner, "offsets", t->offsets);
    json_put_number(out, &inner, "bytes", t->bytes);
    json_put_text(out, &inner, "held-by", t->holder);
    buf_append_u8(out, '}');
}

/* The settings of placement and the quotas, as far as the keyspace has them. */
static void put_rules(struct judge *j, u32 keyspace, bool *first)
{
    static const char *const texts[] = {"datacentres", "leaders", "observers"};
    static const char *const quotas[] = {"max-requests", "max-connections", "disk-quota"};

    for (u32 i = 0; i < ARRAY_LEN(texts); i++)
        if (json_get(&j->keyspaces, keyspace, texts[i]))
            copy_text(j->out, first, texts[i], &j->keyspaces, keyspace);
    for (u32 i = 0; i < ARRAY_LEN(quotas); i++)
        if (json_get_u64(&j->keyspaces, keyspace, quotas[i]))
            copy_number(j->out, first, quotas[i], &j->keyspaces, keyspace);
}

static void put_keyspaces(struct judge *j, bool *first)
{
    static const char *const texts[] = {"name", "model", "level", "durability", "partitions"};
    u32 count = 0, topic_count, at;
    struct survey_topic *topics = survey_topics(&j->look.survey, &topic_count);

    json_put_name(j->out, first, "keyspaces");
    buf_append_u8(j->out, '[');
    for (u32 i = 0; i < j->keyspace_count; i++) {
        bool of_it = true;
        put_next(j->out, &count);
        buf_append_u8(j->out, '{');
        copy_number(j->out, &of_it, "id", &j->keyspaces, j->keyspace_items[i]);
        for (u32 t = 0; t < ARRAY_LEN(texts); t++)
            copy_text(j->out, &of_it, texts[t], &j->keyspaces, j->keyspace_items[i]);
        copy_number(j->out, &of_it, "replicas", &j->keyspaces, j->keyspace_items[i]);
        put_rules(j, j->keyspace_items[i], &of_it);
        str engine = engine_of(&j->keyspaces, j->keyspace_items[i]);
        json_put_text(j->out, &of_it, "engine", engine);
        json_put_bool(j->out, &of_it, "leaderless", !str_equal(engine, STR("raft")));
        put_etcd(j, j->keyspace_items[i], &of_it);
        u64 id = json_get_u64(&j->keyspaces, j->keyspace_items[i], "id");
        LOWER_BOUND(at, topic_count, topics[at].keyspace_id < id);
        if (at < topic_count && topics[at].keyspace_id == id)
            put_topic(j->out, &topics[at], &of_it);
        buf_append_u8(j->out, '}');
    }
    buf_append_u8(j->out, ']');
    mem_free(topics);
}

/* `noun` is the type of a row that names none. */
static void put_derived(struct judge *j, const char *name, const char *noun, bool *first)
{
    u32 count, written = 0;
    struct derived_row *rows = survey_derived(&j->look.survey, name, &count);

    json_put_name(j->out, first, name);
    buf_append_u8(j->out, '[');
    for (u32 i = 0; i < count; i++) {
        bool inner = true;
        put_next(j->out, &written);
        buf_append_u8(j->out, '{');
        json_put_text(j->out, &inner, "keyspace", rows[i].keyspace);
        json_put_text(j->out, &inner, "name", rows[i].name);
        json_put_text(j->out, &inner, "type", rows[i].type.len ? rows[i].type : str_of(noun));
        json_put_text(j->out, &inner, "state", rows[i].state);
        buf_append_u8(j->out, '}');
    }
    buf_append_u8(j->out, ']');
    mem_free(rows);
}

/* A member for each kind, and in `derived` the names of these members. */
static void put_definitions(struct judge *j, bool *first)
{
    struct buf names = {0};

    for (u8 kind = 1; core_kind(kind); kind++) {
        const char *member = core_kind(kind)->status;
        for (u8 earlier = 1; member && earlier < kind; earlier++)
            if (core_kind(earlier)->status && !strcmp(core_kind(earlier)->status, member))
                member = NULL;
        if (!member) continue;
        put_derived(j, member, core_kind(kind)->noun, first);
        buf_printf(&names, "\"%s\",", member);
    }
    put_derived(j, "rounds", "round", first);
    buf_printf(j->out, ",\"derived\":[%.*s\"rounds\"]", STR_ARG(buf_str(&names)));
    buf_done(&names);
}

static void put_members(struct buf *out, const struct json *groups, u32 item, const char *role)
{
    u32 members = json_get(groups, item, "members"), count = 0;

    buf_append_text(out, ",[");
    for (u32 m = members ? json_each(groups, members, 0) : 0; m;
         m = json_each(groups, members, m)) {
        if (!str_equal(json_get_str(groups, m, "role"), str_of(role))) continue;
        put_next(out, &count);
        buf_printf(out, "%lu", json_get_u64(groups, m, "node"));
    }
    buf_append_u8(out, ']');
}

static const char *state_of(const struct look_group *g)
{
    if (!look_serves(g)) return "unavailable";
    if (g->full) return "full";
    return look_well(g) < g->count ? "weak" : "serves";
}

/* [id, keyspace's place, leader's node, state, bytes, entries behind, [voters' nodes], [learners' nodes], [observers' nodes]] */
static void put_groups(struct judge *j, const u32 *places, bool *first)
{
    const struct look *l = &j->look;
    u32 shown = l->count < GROUPS_SHOWN ? l->count : GROUPS_SHOWN;

    json_put_name(j->out, first, "groups");
    buf_append_u8(j->out, '[');
    for (u32 i = 0; i < shown; i++) {
        const struct look_group *g = &l->groups[i];
        str leader = json_get_str(&l->survey.groups, g->item, "leader");
        bool is_led = g->has_lease && !str_equal(leader, STR("none"));
        u64 ms, lag = g->led ? survey_lag(g->local, g->led) : 0;
        if (str_equal(leader, STR("none")))
            lag = survey_lag_of_members(&j->look.survey, g->id, &ms);
        buf_printf(j->out, "%s[%lu,%u,%lu,\"%s\",%lu,%lu", i ? "," : "", g->id, places[i],
                   is_led ? g->leader : 0, state_of(g),
                   g->led ? json_get_u64(g->local, g->led, "bytes") : 0, lag);
        put_members(j->out, &l->survey.groups, g->item, "voter");
        put_members(j->out, &l->survey.groups, g->item, "learner");
        put_members(j->out, &l->survey.groups, g->item, "observer");
        buf_append_u8(j->out, ']');
    }
    buf_append_u8(j->out, ']');
    json_put_number(j->out, first, "groups-left-out", l->count - shown);
}

static void put_moves(struct judge *j, bool *first)
{
    struct survey *s = &j->look.survey;
    struct survey_move m;
    struct buf summary = {0};
    u32 count = 0;

    json_put_name(j->out, first, "moves");
    buf_append_u8(j->out, '[');
    for (u32 i = 0; i < j->look.count; i++) {
        bool of_it = true;
        if (!survey_move_of(s, j->look.groups[i].item, &m)) continue;
        put_next(j->out, &count);
        buf_append_u8(j->out, '{');
        json_put_number(j->out, &of_it, "group", m.group);
        json_put_text(j->out, &of_it, "kind", m.kind);
        json_put_text(j->out, &of_it, "step", m.step);
        json_put_number(j->out, &of_it, "from", m.from);
        json_put_number(j->out, &of_it, "to", m.to);
        json_put_number(j->out, &of_it, "behind", m.behind);
        if (m.by_snapshot) json_put_number(j->out, &of_it, "sent", m.sent);
        if (m.by_snapshot) json_put_number(j->out, &of_it, "all", m.all);
        buf_append_u8(j->out, '}');
    }
    buf_append_u8(j->out, ']');
    json_put_number(j->out, first, "bytes-wanted", json_get_u64(&s->plan, 0, "bytes-wanted"));
    if (survey_say_rebalancing(s, &summary))
        json_put_text(j->out, first, "rebalancing", buf_str(&summary));
    buf_done(&summary);
}

void page_judge(const struct page_evidence *e, struct buf *out)
{
    struct judge *j = mem_zalloc(sizeof *j);
    struct json *k = &j->keyspaces;
    bool first = true;

    j->out = out;
    read_all(j, e);
    u32 all = json_get(k, 0, "keyspaces"),
        *items = mem_zalloc_array(json_count(k, all) + 1, sizeof *items);
    for (u32 i = all ? json_each(k, all, 0) : 0; i; i = json_each(k, all, i))
        items[j->keyspace_count++] = i;
    j->keyspace_items = items;
    u32 *places = places_of_groups(j);

    buf_append_u8(out, '{');
    json_put_number(out, &first, "self", e->self);
    copy_number(out, &first, "epoch", &j->look.survey.cluster, 0);
    copy_text(out, &first, "cluster", &j->look.survey.cluster, 0);
    copy_number(out, &first, "version", &j->look.survey.cluster, 0);
    copy_number(out, &first, "core-leader", &j->look.survey.cluster, 0);
    put_warnings(j, &first);
    put_why(j, &first);
    put_tolerance(j, buf_str(&e->tolerance), &first);
    put_nodes(j, places, &first);
    put_fault(j, &first);
    put_keyspaces(j, &first);
    put_definitions(j, &first);
    put_groups(j, places, &first);
    put_moves(j, &first);
    buf_append_text(out, "}\n");

    mem_free(places);
    mem_free(items);
    json_done(k);
    look_done(&j->look);
    mem_free(j);
}
