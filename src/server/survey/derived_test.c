#include "server/survey/derived.h"

#include "base/mem.h"
#include "base/testing/test.h"
#include "server/survey/warnings.h"

#define ROW(name, state, more)                                                                     \
    "{\"keyspace\":\"shop\",\"name\":\"" name "\",\"state\":\"" state "\"" more "}"
#define INDEX(name, state) ROW(name, state, "")
#define VIEW(name, state)  ROW(name, state, ",\"type\":\"view\"")

/* Two nodes with these documents of /v1/local. */
static struct survey *survey_of(const char *first, const char *second)
{
    struct survey *s = mem_zalloc(sizeof *s);

    CHECK_OK(json_parse(&s->nodes, STR("{\"nodes\":[]}")));
    CHECK_OK(json_parse(&s->groups, STR("{\"groups\":[]}")));
    for (; s->count < 2; s->count++) {
        s->each[s->count] = (struct survey_node){.id = s->count + 1, .answers = true};
        CHECK_OK(json_parse(&s->each[s->count].local, str_of(s->count ? second : first)));
    }
    return s;
}

/* The warnings, and then the sentence about builds, one on each line. */
static void check_report(const char *first, const char *second, const char *expected)
{
    struct survey *s = survey_of(first, second);
    struct warnings *w = mem_zalloc(sizeof *w);
    struct buf report = {0};

    warnings_take(s, w);
    for (u32 i = 0; i < w->count; i++) buf_printf(&report, "%s\n", w->rows[i].text);
    (void)survey_say_index_builds(s, &report);
    buf_append_u8(&report, 0);
    assert_string_equal((const char *)buf_bytes(&report), expected);
    buf_done(&report);
    survey_done(s);
    mem_free(s);
    mem_free(w);
}

TEST(derived, healthy_consumers_and_older_nodes_cause_no_warning)
{
    check_report("{\"consumers\":[" VIEW("a", "running") "," VIEW("b", "building") "]}", "{}", "");
}

TEST(derived, a_paused_consumer_and_a_failing_origin_are_named)
{
    check_report(
        "{\"consumers\":[" VIEW("a", "paused") "],\"origins\":[" ROW("", "active", "") "]}",
        "{\"origins\":[" ROW("", "retrying", "") "]}",
        "view a is paused, so its backlog grows: run quorate consumer resume a into=shop\n"
        "the origin of keyspace shop does not accept pending writes: see quorate origin "
        "show shop\n");
}

TEST(derived, each_failing_consumer_is_named_once)
{
    check_report(
        "{\"consumers\":[" VIEW("c", "restored") "," VIEW("a", "starting") "]}",
        "{\"consumers\":[" VIEW("a", "stopped") "," VIEW("c", "restored") "," ROW(
            "b", "retrying", ",\"type\":\"trigger\",\"error\":\"NOPERM\"") "]}",
        "view a is stopped: see quorate consumer list a into=shop\n"
        "trigger b keeps retrying after the error NOPERM: see quorate consumer list b into=shop\n"
        "view c was restored and has no owner, so it does not run: run quorate consumer adopt c "
        "into=shop\n");
}

TEST(derived, an_index_has_the_worst_state_of_its_replicas)
{
    check_report("{\"indexes\":[" INDEX("a", "ready") "," INDEX("b\\u001b", "building") "]}",
                 "{\"indexes\":[" INDEX("a", "building") "," INDEX("b\\u001b", "over-limit") "]}",
                 "index \"b\\u001b\" (shop) is over the memory limit of a node, so its queries "
                 "scan there: raise --memory, or drop an index\n"
                 "indexes being built: a (shop); their queries scan until the build has finished");
}

TEST_MAIN(RUN(derived, healthy_consumers_and_older_nodes_cause_no_warning),
          RUN(derived, a_paused_consumer_and_a_failing_origin_are_named),
          RUN(derived, each_failing_consumer_is_named_once),
          RUN(derived, an_index_has_the_worst_state_of_its_replicas))
