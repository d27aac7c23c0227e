/* Pages of a partition in key order, for a user who may read few of its keys. */
#include "model/kv/redis/testing/search_fixture.h"

#include "model/kv/redis/testing/history_fixture.h"

static void init_with_hidden_keys(struct search_fixture *s)
{
    char line[64];

    *s = (struct search_fixture){.budget.bytes_max = 256 * MIB};
    fixture_init(&s->f);
    struct kv_options options = s->f.kv->options;
    options.span.by_key = true;
    options.walk_rows_max = 100;
    s->f.machine->ops->free(s->f.machine);
    store_free(s->f.store);
    s->f.store = store_new(s->f.kvs, &(struct store_options){
                                         .part = 1, .memory_bytes_max = 256 * MIB, .by_key = true});
    fixture_open(&s->f, &options);
    kv_machine_share_budget(s->f.machine, &s->budget);
    define(s, "SCHEMA n NUMERIC");
    keep(&s->f, HOUR_US, 64 * MIB);
    for (u32 i = 0; i < 1000; i++) {
        snprintf(line, sizeof line, "HSET k%03u n 1", i);
        apply(&s->f, line);
    }
}

static str next_cursor(struct search_fixture *s, str cursor)
{
    str argv[] = {STR("FT.SEARCH"), buf_str(&s->definition), STR("*"), STR("SCAN"), cursor,
                  STR("5")};
    str whole, page = {0}, share;

    buf_clear(&s->f.body);
    entry_encode_command(0, argv, ARRAY_LEN(argv), &s->f.body);
    entry_add_rights(&s->f.body, 0, STR("+@all ~k000 ~k700 ~k701 ~k900"));
    read_to_end(s);
    str reply = buf_str(&s->reply);
    CHECK(resp_take_bulk(&reply, &whole, &page));
    CHECK(search_page_split(page, &share, &cursor));
    return cursor;
}

static void delete_key(struct search_fixture *s) { CHECK_STR(apply(&s->f, "DEL k700"), ":1\r\n"); }

TEST(search_page, writes_go_on_while_a_page_passes_hidden_keys)
{
    for (u32 is_past = 0; is_past < 2; is_past++) {
        struct search_fixture s;

        init_with_hidden_keys(&s);
        s.past_us = is_past ? s.f.now_us : 0;
        apply(&s.f, "DEL k000 k900");
        s.meanwhile = delete_key;
        CHECK(str_equal(next_cursor(&s, STR("kk001")), STR("kk700\0")));
        CHECK(!s.meanwhile);
        CHECK(str_equal(next_cursor(&s, STR("kk001")), is_past ? STR("kk700\0") : STR("kk701\0")));
        CHECK(str_equal(next_cursor(&s, STR("kk702")), is_past ? STR("kk900\0") : STR("0")));
        search_done(&s);
    }
}

TEST_MAIN(RUN(search_page, writes_go_on_while_a_page_passes_hidden_keys))
