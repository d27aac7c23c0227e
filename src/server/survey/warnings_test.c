#include "server/survey/warnings.h"

#include "base/mem.h"
#include "base/testing/test.h"
#include "server/survey/why.h"

#define GROUP(id, keyspace, load)                                                                  \
    "{\"id\":" #id ",\"keyspace\":\"" keyspace "\",\"leader-node\":1,\"load\":" #load "}"

/* What is said of node 1, which has two reactors, the second of them busy for 95% of the time. */
static bool tells(const char *groups, const char *what)
{
    struct survey *s = mem_zalloc(sizeof *s);
    struct warnings *w = mem_zalloc(sizeof *w);
    bool found = false;

    CHECK_OK(json_parse(&s->nodes, STR("{\"nodes\":[{\"id\":1,\"alive\":true}]}")));
    CHECK_OK(json_parse(&s->groups, str_of(groups)));
    s->each[s->count++] = (struct survey_node){.id = 1, .answers = true, .reached = true};
    CHECK_OK(json_parse(&s->each[0].local,
                        STR("{\"reactors\":[{\"busy\":500},{\"busy\":950}],\"groups\":[]}")));
    warnings_take(s, w);
    for (u32 i = 0; i < w->count; i++) found |= strstr(w->rows[i].text, what) != NULL;
    survey_done(s);
    mem_free(s);
    mem_free(w);
    return found;
}

TEST(warnings, name_the_command_that_splits_a_hot_group)
{
    CHECK(tells("{\"groups\":[" GROUP(2, "0", 9000) "," GROUP(3, "b", 100) "]}",
                "quorate group split 2 "));
}

TEST(warnings, advise_no_split_where_groups_can_share_processors)
{
    CHECK(!tells("{\"groups\":[" GROUP(2, "a", 9000) "," GROUP(3, "a", 8000) "]}", "group split"));
    CHECK(!tells(
        "{\"groups\":[" GROUP(2, "a", 900) "," GROUP(3, "b", 900) "," GROUP(4, "c", 900) "]}",
        "group split"));
    CHECK(
        tells("{\"groups\":[" GROUP(2, "a", 900) "," GROUP(3, "b", 900) "," GROUP(4, "c", 900) "]}",
              "other processors: add nodes"));
}

#define MEMBERS                                                                                    \
    "\"members\":[{\"replica\":1,\"node\":1,\"role\":\"voter\"},{\"replica\":2,\"node\":2,"        \
    "\"role\":\"voter\"},{\"replica\":3,\"node\":3,\"role\":\"voter\"}]"
#define LEADERLESS(id, keyspace)                                                                   \
    "{\"id\":" #id ",\"keyspace\":\"" keyspace "\",\"leader-node\":0,\"leader-term\":3," MEMBERS "}"

/* Three nodes, of which the first alone answers. */
static void open_look(struct look *l)
{
    struct survey *s = &l->survey;

    CHECK_OK(json_parse(
        &s->nodes,
        STR("{\"nodes\":[{\"id\":1,\"state\":\"up\",\"admin\":\"a:1\"},{\"id\":2,\"state\":\"up\","
            "\"admin\":\"b:1\",\"alive\":false,\"silent-ms\":3000},"
            "{\"id\":3,\"state\":\"up\",\"admin\":\"c:1\",\"alive\":false,\"silent-ms\":3000}]}")));
    CHECK_OK(
        json_parse(&s->groups, STR("{\"groups\":[" LEADERLESS(4, "a") "," LEADERLESS(
                                   5, "a") "," LEADERLESS(6, "b") "," LEADERLESS(7, "a") "]}")));
    for (u32 id = 1; id <= 3; id++)
        s->each[s->count++] = (struct survey_node){
            .id = id, .answers = id == 1, .reached = id == 1};
    CHECK_OK(json_parse(&s->each[0].local,
                        STR("{\"node\":1,\"groups\":[{\"id\":4,\"leads\":false,\"applied\":9}]}")));
}

TEST(warnings, groups_of_a_keyspace_that_fail_alike_are_one)
{
    struct look *l = mem_zalloc(sizeof *l);
    struct warnings *w = mem_zalloc(sizeof *w);

    open_look(l);
    warnings_take(&l->survey, w);
    CHECK_EQ(w->count, 4);
    CHECK_STR(str_of(w->rows[0].text),
              "node 2 is silent for 3.0 s: restart it. After the replace-after time, its replicas "
              "will be rebuilt on other nodes, if there are spare nodes");
    CHECK_STR(
        str_of(w->rows[2].text),
        "group 4 and 2 more (a) have no leader: 2 of 3 replicas do not answer; start their nodes"
        ", or if those are lost for ever, see quorate recover --help");
    CHECK_STR(str_of(w->rows[3].text),
              "group 6 (b) has no leader: 2 of 3 replicas do not answer; start their nodes"
              ", or if those are lost for ever, see quorate recover --help");
    CHECK_EQ(w->rows[2].kind, WARNING_OUTAGE);
    CHECK_EQ(w->rows[0].kind, WARNING_TROUBLE);
    look_done(l);
    mem_free(l);
    mem_free(w);
}

/* Nodes 2 and 3 have empty disks, and the map has never named a leader of group 4. */
static bool is_outage(const char *first_node)
{
    struct look *l = mem_zalloc(sizeof *l);
    struct warnings *w = mem_zalloc(sizeof *w);
    const char *empty = "{\"groups\":[{\"id\":4,\"recovering\":true,\"last\":0}]}";
    bool found = false;

    open_look(l);
    json_done(&l->survey.groups);
    CHECK_OK(json_parse(&l->survey.groups, STR("{\"groups\":[{\"id\":4," MEMBERS "}]}")));
    for (u32 i = 0; i < 3; i++) {
        struct survey_node *n = &l->survey.each[i];
        json_done(&n->local);
        n->answers = true;
        CHECK_OK(json_parse(&n->local, str_of(i ? empty : first_node)));
    }
    warnings_take(&l->survey, w);
    for (u32 i = 0; i < w->count; i++)
        found |= w->rows[i].group == 4 && w->rows[i].kind == WARNING_OUTAGE;
    look_done(l);
    mem_free(l);
    mem_free(w);
    return found;
}

TEST(warnings, a_group_with_a_log_is_not_new)
{
    CHECK(is_outage("{\"groups\":[{\"id\":4,\"last\":3}]}"));
    CHECK(!is_outage("{\"groups\":[{\"id\":4,\"last\":0}]}"));
}

/* Is there a warning that group 4 has no leader? The map names node `mapped`. A row is what a node
 * says of its replica; NULL: the node does not answer. */
static bool lacks_leader(u32 mapped, const char *first, const char *second, const char *third)
{
    const char *rows[] = {first, second, third};
    struct look *l = mem_zalloc(sizeof *l);
    struct warnings *w = mem_zalloc(sizeof *w);
    struct buf texts[4] = {0};
    bool found = false;

    open_look(l);
    json_done(&l->survey.groups);
    buf_printf(&texts[3], "{\"groups\":[{\"id\":4,\"leader-node\":%u,\"leader-term\":3,%s}]}",
               mapped, MEMBERS);
    CHECK_OK(json_parse(&l->survey.groups, buf_str(&texts[3])));
    for (u32 i = 0; i < 3; i++) {
        struct survey_node *n = &l->survey.each[i];
        json_done(&n->local);
        n->answers = rows[i] != NULL;
        buf_printf(&texts[i], "{\"groups\":[{\"id\":4,%s}]}", rows[i] ? rows[i] : "\"leader\":0");
        CHECK_OK(json_parse(&n->local, buf_str(&texts[i])));
    }
    warnings_take(&l->survey, w);
    for (u32 i = 0; i < w->count; i++) found |= strstr(w->rows[i].text, "has no leader") != NULL;
    look_done(l);
    for (u32 i = 0; i < 4; i++) buf_done(&texts[i]);
    mem_free(l);
    mem_free(w);
    return found;
}

#define FOLLOWS(node) "\"leader\":" #node
#define LOST(ms)      "\"leader\":0,\"leaderless-ms\":" #ms

TEST(warnings, a_change_of_leader_is_no_outage)
{
    CHECK(!lacks_leader(2, FOLLOWS(2), FOLLOWS(1), FOLLOWS(1)));
    CHECK(!lacks_leader(2, LOST(0), LOST(3), LOST(3)));
    CHECK(!lacks_leader(2, FOLLOWS(2), LOST(3), NULL));
    CHECK(!lacks_leader(0, FOLLOWS(1) ",\"leads\":true", FOLLOWS(1), FOLLOWS(1)));
}

TEST(warnings, an_election_that_lasts_or_lacks_a_majority_is_an_outage)
{
    CHECK(lacks_leader(2, FOLLOWS(2), LOST(1000), FOLLOWS(2)));
    CHECK(lacks_leader(2, FOLLOWS(0), FOLLOWS(0), FOLLOWS(0))); /* since their start */
    CHECK(lacks_leader(3, LOST(3), LOST(3), NULL));
    CHECK(lacks_leader(2, FOLLOWS(3), FOLLOWS(3), NULL));
    CHECK(lacks_leader(1, LOST(3), NULL, NULL));
    CHECK(lacks_leader(1, LOST(3), LOST(3) ",\"recovering\":true", NULL));
}

/* Each of its replicas leads itself, and says so. */
TEST(warnings, tell_that_too_few_are_there_where_nobody_leads)
{
    struct look *l = mem_zalloc(sizeof *l);
    struct warnings *w = mem_zalloc(sizeof *w);

    open_look(l);
    json_done(&l->survey.groups);
    CHECK_OK(json_parse(&l->survey.groups,
                        STR("{\"groups\":[{\"id\":4,\"keyspace\":\"a\",\"leader-node\":1,"
                            "\"leader-term\":3,\"leader\":\"none\"," MEMBERS "}]}")));
    warnings_take(&l->survey, w);
    CHECK_EQ(w->count, 3);
    CHECK_STR(str_of(w->rows[2].text),
              "group 4 (a): 2 of 3 replicas do not answer; start their nodes");
    look_done(l);
    mem_free(l);
    mem_free(w);
}

/* All nodes answer, and two have lost what their replicas promised. */
TEST(warnings, tell_that_too_few_have_kept_what_they_had)
{
    struct look *l = mem_zalloc(sizeof *l);
    struct warnings *w = mem_zalloc(sizeof *w);

    open_look(l);
    for (u32 i = 0; i < 3; i++) {
        struct survey_node *n = &l->survey.each[i];
        json_done(&n->local);
        n->answers = n->reached = true;
        CHECK_OK(json_parse(
            &n->local,
            i ? STR("{\"groups\":[{\"id\":4,\"recovering\":true},{\"id\":6,\"recovering\":true}]}")
              : STR("{\"groups\":[{\"id\":4},{\"id\":6}]}")));
    }
    json_done(&l->survey.groups);
    CHECK_OK(json_parse(&l->survey.groups,
                        STR("{\"groups\":[{\"id\":4,\"keyspace\":\"a\",\"leader\":\"none\"," MEMBERS
                            "}," LEADERLESS(6, "b") "]}")));
    warnings_take(&l->survey, w);
    CHECK_STR(str_of(w->rows[w->count - 2].text),
              "group 4 (a): 2 of 3 replicas lost their data and cannot serve until they are "
              "rebuilt from other replicas");
    CHECK(strstr(w->rows[w->count - 1].text,
                 "group 6 (b) has no leader: 2 of 3 replicas lost their data"));
    look_done(l);
    mem_free(l);
    mem_free(w);
}

static void collect(void *context, enum why_part part, const char *text)
{
    if (part == WHY_REMEDY || part == WHY_HEADLINE) buf_printf(context, "%s|", text);
}

TEST(why, nodes_to_start_are_told_together)
{
    struct look *l = mem_zalloc(sizeof *l);
    struct buf said = {0};

    open_look(l);
    look_at_groups(l, (str){0});
    why_say(l, (str){0}, collect, &said);
    buf_append_u8(&said, 0);
    CHECK(strstr((const char *)buf_bytes(&said),
                 "the cluster: 4 of 4 groups unavailable; 1 of 3 nodes answer|"));
    CHECK(strstr((const char *)buf_bytes(&said), "start nodes 2 (admin b:1), 3 (admin c:1) again"));
    buf_done(&said);
    look_done(l);
    mem_free(l);
}

/* All three nodes answer, the first with `first`; keyspace a has groups 4 and 5. */
static bool is_said(const char *keyspace, const char *first, const char *what)
{
    struct look *l = mem_zalloc(sizeof *l);
    struct warnings *w = mem_zalloc(sizeof *w);
    struct buf said = {0};

    open_look(l);
    for (u32 i = 0; i < 3; i++) {
        struct survey_node *n = &l->survey.each[i];
        json_done(&n->local);
        n->answers = n->reached = true;
        CHECK_OK(json_parse(&n->local, str_of(i ? "{\"groups\":[{\"id\":4},{\"id\":5}]}" : first)));
    }
    json_done(&l->survey.groups);
    CHECK_OK(json_parse(&l->survey.groups,
                        STR("{\"groups\":[{\"id\":4,\"keyspace\":\"a\",\"leader\":\"none\"," MEMBERS
                            "}," LEADERLESS(5, "a") "]}")));
    CHECK_OK(json_parse(&l->answer, str_of(keyspace)));
    l->keyspace = json_get(&l->answer, 0, "keyspace");
    look_at_groups(l, STR("a"));
    why_say(l, STR("a"), collect, &said);
    warnings_take(&l->survey, w);
    for (u32 i = 0; i < w->count; i++) buf_printf(&said, "%s|", w->rows[i].text);
    buf_append_u8(&said, 0);
    bool is = strstr((const char *)buf_bytes(&said), what) != NULL;
    buf_done(&said);
    look_done(l);
    mem_free(l);
    mem_free(w);
    return is;
}

#define LEDGER "{\"keyspace\":{\"consistency\":\"byzantine\",\"f\":1}}"

TEST(why, a_ledger_counts_who_has_a_vote)
{
    const char *outside = "{\"groups\":[{\"id\":4,\"recovering\":true,\"outside\":true}]}";

    CHECK(is_said(LEDGER, outside, "2 of 3 members take part; a request needs 3"));
    CHECK(is_said(LEDGER, outside, "group 4 (a): node 1 has no vote in the ledger"));
    CHECK(is_said(LEDGER, "{\"groups\":[{\"id\":4}]}", "nothing is wrong with"));
}

TEST(why, a_topic_depends_on_the_coordinator)
{
    struct look *l = mem_zalloc(sizeof *l);

    open_look(l);
    CHECK_OK(json_parse(&l->survey.tolerance,
                        STR("{\"keyspaces\":[{\"name\":\"t\",\"stop-nodes\":0},"
                            "{\"name\":\"topic:t\",\"stop-nodes\":0},"
                            "{\"name\":\"kafka:coordinator\",\"stop-nodes\":-1}]}")));
    CHECK(why_is_unavailable(l, STR("topic:t")));
    CHECK(!why_is_unavailable(l, STR("t")));
    look_done(l);
    mem_free(l);
}

TEST(why, clocks_are_named_where_they_stop_a_keyspace)
{
    CHECK(is_said(LEDGER, "{\"clock-wrong\":true,\"groups\":[{\"id\":4}]}", "clocks may hold up"));
    CHECK(is_said("{\"keyspace\":{\"consistency\":\"linearizable\",\"history\":\"1h\"}}",
                  "{\"clock-unsafe\":true,\"groups\":[{\"id\":4,\"leads\":true,\"lease\":true},"
                  "{\"id\":5,\"leads\":true,\"lease\":true}]}",
                  "keyspace a refuses writes (CLOCKUNSAFE)"));
}

TEST(why, full_disks_are_named_where_nobody_leads)
{
    const char *full = "{\"disk-full\":true,\"groups\":[{\"id\":4},{\"id\":5}]}";
    const char *eventual = "{\"keyspace\":{\"consistency\":\"eventual\"}}";

    CHECK(is_said(LEDGER, full, "full disks may hold up"));
    CHECK(is_said(eventual, full, "full disks may hold up"));
    CHECK(is_said(eventual, full, "free disk space at node 1"));
}

TEST(warnings, tell_that_a_ledgers_move_waits_for_its_members)
{
    struct look *l = mem_zalloc(sizeof *l);
    struct warnings *w = mem_zalloc(sizeof *w);

    open_look(l);
    json_done(&l->survey.groups);
    json_done(&l->survey.each[0].local);
    CHECK_OK(
        json_parse(&l->survey.groups, STR("{\"groups\":[{\"id\":4,\"leader\":\"none\",\"members\":["
                                          "{\"node\":1,\"role\":\"learner\"}]}]}")));
    CHECK_OK(
        json_parse(&l->survey.each[0].local, STR("{\"groups\":[{\"id\":4,\"outside\":true}]}")));
    warnings_take(&l->survey, w);
    bool is_told = false;
    for (u32 i = 0; i < w->count; i++)
        is_told |= strstr(w->rows[i].text, "the move waits until then") != NULL;
    CHECK(is_told);
    look_done(l);
    mem_free(l);
    mem_free(w);
}

TEST(warnings, tell_of_a_replica_that_resyncs_or_stays_behind)
{
    static const char *const locals[] = {
        "{\"groups\":[{\"id\":4,\"peers\":[{\"node\":2,\"behind\":7,\"behind-ms\":20000}]}]}",
        "{\"conflicts\":3,\"overwritten\":2,\"groups\":[{\"id\":4},{\"id\":5,\"executed\":9}]}",
        "{\"resyncing\":1,\"groups\":[{\"id\":4,\"recovering\":true},{\"id\":5,\"executed\":4}]}"};
    struct survey *s = mem_zalloc(sizeof *s);
    struct warnings *w = mem_zalloc(sizeof *w);

    CHECK_OK(json_parse(&s->nodes, STR("{\"nodes\":[{\"id\":1},{\"id\":2},{\"id\":3}]}")));
    CHECK_OK(json_parse(&s->groups, STR("{\"groups\":[{\"id\":4,\"keyspace\":\"a\","
                                        "\"leader\":\"none\"," MEMBERS "}]}")));
    for (u32 i = 0; i < ARRAY_LEN(locals); i++) {
        s->each[s->count++] = (struct survey_node){.id = i + 1, .answers = true};
        CHECK_OK(json_parse(&s->each[i].local, str_of(locals[i])));
    }
    warnings_take(s, w);
    CHECK_EQ(w->count, 2);
    CHECK(strstr(w->rows[0].text, "node 3: 1 of its replicas lost data"));
    CHECK(strstr(w->rows[1].text, "group 4 (a): a replica lacks 7 changes"));
    u64 ms;
    CHECK_EQ(survey_lag_of_members(s, 5, &ms), 5); /* of a ledger */
    struct buf line = {0};
    CHECK(survey_say_conflicts(s, &line) && memmem(buf_bytes(&line), line.len, "3 conflicts", 11));
    buf_done(&line);
    survey_done(s);
    mem_free(s);
    mem_free(w);
}

TEST_MAIN(RUN(warnings, a_group_with_a_log_is_not_new),
          RUN(warnings, tell_of_a_replica_that_resyncs_or_stays_behind),
          RUN(warnings, tell_that_a_ledgers_move_waits_for_its_members),
          RUN(why, full_disks_are_named_where_nobody_leads),
          RUN(why, a_ledger_counts_who_has_a_vote), RUN(why, a_topic_depends_on_the_coordinator),
          RUN(why, clocks_are_named_where_they_stop_a_keyspace),
          RUN(warnings, name_the_command_that_splits_a_hot_group),
          RUN(warnings, advise_no_split_where_groups_can_share_processors),
          RUN(warnings, groups_of_a_keyspace_that_fail_alike_are_one),
          RUN(warnings, a_change_of_leader_is_no_outage),
          RUN(warnings, an_election_that_lasts_or_lacks_a_majority_is_an_outage),
          RUN(warnings, tell_that_too_few_are_there_where_nobody_leads),
          RUN(warnings, tell_that_too_few_have_kept_what_they_had),
          RUN(why, nodes_to_start_are_told_together))
