/* An index, its cache and the rows stay in step, whatever changes the rows. */
#include "model/kv/redis/testing/search_fixture.h"

#include "base/prng.h"
#include "model/kv/redis/testing/history_fixture.h"
#include "model/kv/redis/testing/prepare_fixture.h"

#define SCHEMA "SCHEMA n NUMERIC t TAG"
#define ALL    "FT.SEARCH * NOCONTENT"

static void write_line(struct search_fixture *s, const char *line)
{
    CHECK(!str_begins(apply(&s->f, line), STR("-")));
    work_off(s);
}

static void fill(struct search_fixture *s, u32 count)
{
    char line[64];

    for (u32 i = 0; i < count; i++) {
        snprintf(line, sizeof line, "HSET k%u n %u t v%u", i, i, i % 7);
        apply(&s->f, line);
    }
}

TEST(search, follows_every_way_to_change_a_key)
{
    static const char *const steps[][2] = {
        {"HSET a n 1", "1 a"},   {"COPY a b", "2 a b"},
        {"RENAME a c", "2 b c"}, {"HINCRBY b n 5", "1 c"},
        {"SET c text", "0"},     {"HSET b n 2", "1 b"},
        {"MOVE b 1", "0"},       {"SWAPDB 0 1", "1 b"},
        {"HSET b n x", "0"},     {"HSET b n 0", "1 b"},
        {"HDEL b n", "0"},       {"HSET d n 1", "1 d"},
        {"FLUSHDB", "0"},        {"EVAL \"redis.call('hset', 'e', 'n', 1)\" 0", "1 e"},
    };
    struct search_fixture s;

    search_init(&s, SCHEMA);
    for (u32 i = 0; i < ARRAY_LEN(steps); i++) {
        apply(&s.f, steps[i][0]);
        expect(&s, "FT.SEARCH '@n:[0 2]' NOCONTENT",
               steps[i][1]); /* before the index has followed */
        work_off(&s);
        expect(&s, "FT.SEARCH '@n:[0 2]' NOCONTENT", steps[i][1]);
    }
    search_done(&s);
}

TEST(search, the_cache_answers_until_a_write_or_an_expiry)
{
    struct search_fixture s;

    search_init(&s, SCHEMA);
    write_line(&s, "HSET a n 1");
    write_line(&s, "HSET b n 1");
    write_line(&s, "PEXPIRE a 1000");
    expect(&s, ALL, "2 a b");
    expect(&s, ALL, "2 a b");
    CHECK_EQ(s.budget.cache_hits, 1);
    s.later_us = 2000000;
    (void)ask(&s, ALL);
    CHECK(s.needs_tick); /* the log decides when a key has expired */
    s.f.now_us += s.later_us;
    s.f.db = 1;
    write_line(&s, "SET elsewhere 1");
    expect(&s, ALL, "1 b");
    search_done(&s);
}

TEST(search, an_expired_field_can_make_a_hash_match)
{
    struct search_fixture s;

    search_init(&s, "SCHEMA n NUMERIC INDEXMISSING t TAG");
    fill(&s, 5);
    write_line(&s, "HPEXPIRE k1 1000 FIELDS 1 n");
    expect(&s, "FT.SEARCH ismissing(@n) NOCONTENT", "0");
    s.f.now_us += 2000000;
    write_line(&s, "SET other 1");
    expect(&s, "FT.SEARCH ismissing(@n) NOCONTENT", "1 k1");
    expect(&s, "FT.SEARCH @n==1 NOCONTENT", "0");
    search_done(&s);
}

TEST(search, hits_and_counts_obey_key_rules)
{
    struct search_fixture s;

    search_init(&s, SCHEMA);
    fill(&s, 3);
    work_off(&s);
    expect(&s, ALL, "3 k0 k1 k2");
    s.rights = "+@all ~k1 %W~k2";
    expect(&s, ALL, "1 k1");
    expect(&s, "FT.TAGVALS t", "v1");
    s.rights = "+@all ~k0";
    expect(&s, ALL, "1 k0");
    search_done(&s);
}

TEST(search, scans_while_the_index_is_built_or_too_large)
{
    struct search_fixture s;
    bool more = false;

    search_init(&s, "SCHEMA other TAG");
    fill(&s, 5000);
    define(&s, SCHEMA);
    CHECK_OK(s.f.machine->ops->derive(s.f.machine, &more));
    CHECK(more && s.budget.building == 1);
    expect(&s, "FT.SEARCH '@n:[10 +inf]' LIMIT 0 0", "4990");
    s.budget.bytes_max = 200 * KIB;
    work_off(&s);
    CHECK(s.budget.over_limit == 1 && s.budget.bytes == 0);
    expect(&s, "FT.SEARCH '@n:[10 +inf]' LIMIT 0 0", "4990");
    CHECK_EQ(s.budget.scans, 2);
    s.budget.bytes_max = 64 * MIB;
    work_off(&s);
    expect(&s, "FT.SEARCH '@n:[10 +inf]' LIMIT 0 0", "4990");
    CHECK_EQ(s.budget.scans, 2);
    search_done(&s);
}

TEST(search, a_build_finds_a_hash_that_has_pages)
{
    struct search_fixture s;
    struct buf line = {0};

    search_init(&s, "SCHEMA other TAG");
    buf_append_text(&line, "HSET paged n 1");
    for (u32 i = 0; i < 600; i++) buf_printf(&line, " f%u v", i);
    CHECK_STR(apply_str(&s.f, buf_str(&line)), ":601\r\n");
    work_off(&s);
    define(&s, SCHEMA);
    work_off(&s);
    expect(&s, "FT.SEARCH @n==1 NOCONTENT", "1 paged");
    CHECK_EQ(s.budget.scans, 0);
    buf_done(&line);
    search_done(&s);
}

TEST(search, a_split_takes_keys_out_of_the_index)
{
    struct search_fixture s;
    struct store_extents extents = {0};
    struct buf child = {0};
    char left[16];

    search_init(&s, SCHEMA);
    fill(&s, 100);
    work_off(&s);
    CHECK_OK(s.f.machine->ops->sharding->split(s.f.machine, 8000, STR(""), 1000, 1000, &child,
                                               &extents));
    work_off(&s);
    CHECK(kv_key_count(s.f.kv) < 100);
    snprintf(left, sizeof left, "%u", (u32)kv_key_count(s.f.kv));
    expect(&s, "FT.SEARCH * LIMIT 0 0", left);
    extents_done(&extents);
    buf_done(&child);
    search_done(&s);
}

TEST(search, the_past_has_keys_that_have_changed_since)
{
    struct search_fixture s;

    search_init(&s, SCHEMA);
    keep(&s.f, HOUR_US, 64 * MIB);
    fill(&s, 4);
    u64 then = s.f.now_us;
    write_line(&s, "DEL k1");
    write_line(&s, "HSET k2 n 50");
    write_line(&s, "HSET k3 n 1");
    write_line(&s, "HSET new n 1");
    s.past_us = then;
    expect(&s, "FT.SEARCH '@n:[0 2]' RETURN 1 n", "3 k0 [n 0] k1 [n 1] k2 [n 2]");
    CHECK_EQ(s.budget.scans, 0);
    search_done(&s);
}

static void count_key(void *count, str key) { *(u32 *)count += key.len > 0; }

TEST(search, a_past_moment_costs_only_the_changes_since)
{
    struct search_fixture s;
    struct view view;
    u32 changed = 0;

    search_init(&s, SCHEMA);
    keep(&s.f, HOUR_US, 64 * MIB);
    fill(&s, 10000);
    u64 then = s.f.now_us;
    fill(&s, 1500);
    fill(&s, 500);
    CHECK_EQ(history_enter(s.f.kv, hlc_from_us(then)), HISTORY_HAS_IT);
    view_begin_read(&view, s.f.kv, 0, 0);
    history_each_changed(&view, 0, count_key, &changed);
    CHECK_EQ(changed, 1500);
    CHECK(view.steps < 2100);
    view_end(&view);
    history_leave(s.f.kv);
    search_done(&s);
}

TEST(search, waits_for_a_prepared_transaction)
{
    struct search_fixture s;
    u64 since = 0;

    search_init(&s, SCHEMA);
    CHECK_EQ(prepare(&s.f, 1, 1, 0, "HSET a n 1"), TXN_YES);
    work_off(&s);
    buf_clear(&s.f.body);
    fixture_add_command(&s.f, STR("FT.SEARCH definition *"));
    CHECK(machine_waits(s.f.machine,
                        &(struct entry){.op = ENTRY_COMMAND, .body = buf_str(&s.f.body)},
                        MACHINE_ADMITS, &since));
    expect(&s, ALL, "0"); /* the trial run has left nothing */
    tell(&s.f, ENTRY_RESOLVE, 1, TXN_COMMITTED);
    expect(&s, ALL, "1 a");
    search_done(&s);
}

static void change_everything(struct search_fixture *s)
{
    write_line(s, "DEL k999");
    write_line(s, "HSET k998 n 0 t changed");
    drop_index(s);
}

TEST(search, a_long_query_sees_one_state_while_writes_go_on)
{
    struct search_fixture s;

    search_init(&s, SCHEMA);
    fill(&s, 1000);
    work_off(&s);
    s.meanwhile = change_everything;
    expect(&s, "FT.SEARCH * SORTBY n DESC LIMIT 0 2", "1000 k999 [n 999 t v5] k998 [n 998 t v4]");
    CHECK(!s.meanwhile);
    expect(&s, "FT.SEARCH * SORTBY n DESC LIMIT 0 1 NOCONTENT", "999 k997");
    search_done(&s);
}

static void replace_keys(struct search_fixture *s)
{
    char line[64];

    for (u32 i = 0; i < 100; i++) {
        snprintf(line, sizeof line, "RENAME k%u new%u", i, i);
        write_line(s, line);
    }
}

TEST(search, a_scan_sees_one_state_while_writes_go_on)
{
    struct search_fixture s;

    search_init(&s, SCHEMA);
    drop_index(&s);
    fill(&s, 3000);
    s.meanwhile = replace_keys;
    expect(&s, "FT.SEARCH '@n:[0 99]' LIMIT 99 5 NOCONTENT", "100 k99");
    CHECK(!s.meanwhile);
    search_done(&s);
}

TEST(search, a_document_too_large_for_one_turn_is_found)
{
    struct search_fixture s;
    struct buf line = {0};

    search_init(&s, "SCHEMA text TEXT");
    buf_append_text(&line, "HSET big text '");
    for (u32 i = 0; i < 9000; i++) buf_printf(&line, "w%u ", i);
    buf_append_text(&line, "'");
    CHECK_STR(apply_str(&s.f, buf_str(&line)), ":1\r\n");
    write_line(&s, "HSET small text w1");
    expect(&s, "FT.SEARCH w8999 NOCONTENT", "1 big");
    expect(&s, "FT.SEARCH -w8999 NOCONTENT", "1 small");
    buf_done(&line);
    search_done(&s);
}

/* The tree grows and shrinks by several levels, and its pages are reused. */
TEST(search, counts_equal_a_model_through_random_changes)
{
    enum { DOCUMENTS = 3000 };
    static i32 numbers[DOCUMENTS];
    struct search_fixture s;
    struct prng prng;
    char line[96], count[16];

    prng_init(&prng, 1, 1);
    search_init(&s, SCHEMA);
    for (u32 step = 0; step < 30000; step++) {
        u32 at = (u32)prng_below(&prng, DOCUMENTS), low = (u32)prng_below(&prng, 500), matches = 0;
        numbers[at] = prng_below(&prng, 10) < (step / 10000 == 1 ? 9 : 1)
                          ? 0
                          : 1 + (i32)prng_below(&prng, 500);
        snprintf(line, sizeof line, numbers[at] ? "HSET k%u n %d t v%d" : "DEL k%u", at,
                 numbers[at], numbers[at] % 7);
        write_line(&s, line);
        if (step % 100) continue;
        for (u32 i = 0; i < DOCUMENTS; i++)
            matches += numbers[i] > (i32)low && numbers[i] <= (i32)low + 60 && numbers[i] % 7 < 2;
        snprintf(line, sizeof line, "FT.SEARCH '@n:[(%u %u] @t:{v0|v1}' LIMIT 0 0", low, low + 60);
        snprintf(count, sizeof count, "%u", matches);
        expect(&s, line, count);
    }
    search_done(&s);
}

TEST_MAIN(RUN(search, follows_every_way_to_change_a_key),
          RUN(search, the_cache_answers_until_a_write_or_an_expiry),
          RUN(search, an_expired_field_can_make_a_hash_match),
          RUN(search, hits_and_counts_obey_key_rules),
          RUN(search, scans_while_the_index_is_built_or_too_large),
          RUN(search, a_split_takes_keys_out_of_the_index),
          RUN(search, the_past_has_keys_that_have_changed_since),
          RUN(search, a_past_moment_costs_only_the_changes_since),
          RUN(search, waits_for_a_prepared_transaction),
          RUN(search, a_long_query_sees_one_state_while_writes_go_on),
          RUN(search, a_scan_sees_one_state_while_writes_go_on),
          RUN(search, a_document_too_large_for_one_turn_is_found),
          RUN(search, counts_equal_a_model_through_random_changes),
          RUN(search, a_build_finds_a_hash_that_has_pages))
