#include "model/consumer/definition.h"

#include "model/consumer/testing/batch_fixture.h"

static struct batch_fixture f;

TEST(definition, has_the_values_of_its_options)
{
    const struct consumer_definition *d = &f.definition;

    fixture_define(
        &f, CONSUMER_PROCESSOR,
        "FROM=shop/a/b: keys=k:$x sum=p,q count=yes window=1m hop=600ms grace=2s idle=1h "
        "time=at emit=stream:out join=users/u:$id on-error=skip backlog=2mb");
    CHECK_STR(d->source, "shop");
    CHECK_STR(d->prefix, "a/b:");
    CHECK_EQ(d->action, ACTION_TOTALS);
    CHECK_EQ(d->sum_count, 2);
    CHECK_STR(d->sums[1], "q");
    CHECK(d->window_ms == 60000 && d->hop_ms == 600 && d->grace_ms == 2000 &&
          d->idle_ms == 3600000);
    CHECK_STR(d->emit_stream, "out");
    CHECK_STR(d->join_keyspace, "users");
    CHECK_STR(d->join_key, "u:$id");
    CHECK(d->skips_errors && !d->is_from_topic && d->backlog_bytes == 2 * MIB);
    fixture_drop(&f);
}

TEST(definition, that_is_wrong_gets_a_sentence_about_the_option)
{
    static const struct {
        enum consumer_type type;
        const char *options, *words;
    } cases[] = {
        {CONSUMER_VIEW, "keys=k count=yes", "from= is missing"},
        {CONSUMER_VIEW, "from=/p keys=k count=yes", "from= takes"},
        {CONSUMER_VIEW, "from=a from=b", "from= is given twice"},
        {CONSUMER_VIEW, "from=a keys=k", "an action is missing"},
        {CONSUMER_VIEW, "from=a count=yes", "keys= is missing"},
        {CONSUMER_VIEW, "from=a keys=${k count=yes", "keys= takes"},
        {CONSUMER_VIEW, "from=a keys=k keys=l count=yes", "only function="},
        {CONSUMER_VIEW, "from=a keys=k count", "count= takes yes"},
        {CONSUMER_VIEW, "from=a keys=k sum=x,x", "sum= takes"},
        {CONSUMER_VIEW, "from=a keys=k sum=x,", "sum= takes"},
        {CONSUMER_VIEW, "from=a keys=k sum=count", "sum= takes"},
        {CONSUMER_VIEW, "from=a keys=k sum=a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q", "sum= takes"},
        {CONSUMER_VIEW, "from=a keys=k count=yes top=x", "second action"},
        {CONSUMER_VIEW, "from=a keys=k copy=yes", "$key or $suffix"},
        {CONSUMER_VIEW, "from=topic:t keys=k count=yes", "a view needs a keyspace"},
        {CONSUMER_VIEW, "from=a keys=k count=yes backlog=1kb", "backlog= takes"},
        {CONSUMER_TRIGGER, "from=a keys=k count=yes", "a trigger has no option 'count'"},
        {CONSUMER_TRIGGER, "from=a keys=k publish=t", "takes no keys="},
        {CONSUMER_TRIGGER, "from=a keys=$key copy=yes snapshot=yes", "need publish="},
        {CONSUMER_TRIGGER, "from=topic:t publish=t", "publish= needs a keyspace"},
        {CONSUMER_PROCESSOR, "from=a keys=k count=yes grace=1s", "grace= needs window="},
        {CONSUMER_PROCESSOR, "from=a keys=k function=f window=1s", "window= needs count="},
        {CONSUMER_PROCESSOR, "from=a keys=k count=yes window=0s", "window= takes"},
        {CONSUMER_PROCESSOR, "from=a keys=k count=yes window=10", "window= takes"},
        {CONSUMER_PROCESSOR, "from=a keys=k count=yes window=9223372036854775807d",
         "window= takes"},
        {CONSUMER_PROCESSOR, "from=a keys=k count=yes window=1s hop=2s", "hop= is between"},
        {CONSUMER_PROCESSOR, "from=a keys=k count=yes window=1s hop=9ms", "hop= is between"},
        {CONSUMER_PROCESSOR, "from=a keys=k count=yes window=1s emit=out", "emit= takes"},
        {CONSUMER_PROCESSOR, "from=a keys=k count=yes join=users", "join= takes"},
    };
    struct consumer_definition d;
    struct problem problem;
    struct buf text = {0};

    for (u32 i = 0; i < ARRAY_LEN(cases); i++) {
        encode_options(cases[i].type, cases[i].options, &text);
        CHECK(!consumer_parse(buf_str(&text), &d, &problem));
        if (!strstr(problem.text, cases[i].words))
            fail_msg("%s: %s", cases[i].options, problem.text);
    }
    buf_done(&text);
}

TEST(definition, keeps_its_controls_and_is_refused_if_cut_short)
{
    struct consumer_definition again;
    struct problem problem;
    struct buf text = {0};

    fixture_define(&f, CONSUMER_VIEW, "from=a keys=k count=yes");
    f.definition.controls = (struct consumer_controls){
        .is_paused = true, .token = 5, .requests = {1, 2, 3, 4}};
    consumer_encode_changed(&f.definition, &text);
    for (size_t len = 0; len < text.len; len++)
        CHECK(!consumer_parse(str_from(buf_bytes(&text), len), &again, &problem));
    CHECK(consumer_parse(buf_str(&text), &again, &problem));
    CHECK(again.controls.is_paused && again.controls.token == 5 &&
          consumer_token_of(buf_str(&text)) == 5);
    CHECK(again.controls.requests.rebuilds == 1 && again.controls.requests.verifications == 2 &&
          again.controls.requests.skips == 3 && again.controls.requests.adoptions == 4);
    CHECK(str_equal(again.options, f.definition.options));
    buf_done(&text);
    fixture_drop(&f);
}

static void print_field(void *out, str field) { buf_printf(out, "%.*s ", STR_ARG(field)); }

TEST(definition, names_the_fields_that_it_reads)
{
    fixture_define(&f, CONSUMER_PROCESSOR,
                   "from=a keys=$key:$x sum=.key window=1s time=at join=u/$id");
    CHECK(consumer_each_field(&f.definition, print_field, &f.printed));
    CHECK_TEXT(&f.printed, "key x id at ");
    fixture_drop(&f);
    fixture_define(&f, CONSUMER_TRIGGER, "from=a keys=$x function=f");
    CHECK(!consumer_each_field(&f.definition, print_field, &f.printed));
    fixture_drop(&f);
}

TEST(definition, tells_which_prefixes_it_may_write)
{
    static const char *const written[] = {"", "hi", "hits:x", "out", "c:dead", "c:late", "c:w"};
    static const char *const others[] = {"hat", "outer", "c:x", "c:deadly"};

    fixture_define(&f, CONSUMER_PROCESSOR,
                   "from=a keys=hits:$p count=yes window=1s emit=stream:out");
    for (u32 i = 0; i < ARRAY_LEN(written); i++)
        CHECK(consumer_may_write(&f.definition, STR("c"), str_of(written[i])));
    for (u32 i = 0; i < ARRAY_LEN(others); i++)
        CHECK(!consumer_may_write(&f.definition, STR("c"), str_of(others[i])));
    fixture_drop(&f);
}

/* Otherwise a processor could read the keys of its own windows, and count them without end. */
TEST(definition, knows_that_the_key_of_a_window_ends_with_its_start)
{
    fixture_define(&f, CONSUMER_PROCESSOR, "from=a keys=hits count=yes window=1s");
    CHECK(consumer_may_write(&f.definition, STR("c"), STR("hits:")));
    CHECK(consumer_may_write(&f.definition, STR("c"), STR("hits:18")));
    CHECK(!consumer_may_write(&f.definition, STR("c"), STR("hitsx")));
    fixture_drop(&f);
}

TEST_MAIN(RUN(definition, has_the_values_of_its_options),
          RUN(definition, that_is_wrong_gets_a_sentence_about_the_option),
          RUN(definition, keeps_its_controls_and_is_refused_if_cut_short),
          RUN(definition, names_the_fields_that_it_reads),
          RUN(definition, tells_which_prefixes_it_may_write),
          RUN(definition, knows_that_the_key_of_a_window_ends_with_its_start))
