/* Rules of splits and merges, one short case each. The long random runs are in split_test.c. */
#include "model/kv/redis/prepare.h"
#include "model/kv/redis/testing/split_fixture.h"

/* A fence goes, and another comes further up within the same piece: the cursor that named the first
 * must not name it. */
TEST(split, by_key_a_cursor_outlives_the_fence_it_named)
{
    struct set s;
    struct met m = {0};
    char key[16], line[64];
    u64 cursor, next;

    set_init(&s, 1, true);
    for (u32 i = 0; i < 1500; i++) {
        snprintf(line, sizeof line, "SET k%04u 1", i);
        snprintf(key, sizeof key, "k%04u", i);
        both(&s, 0, key, line);
    }
    const struct kv_db *d = &s.parts[0].f.kv->dbs[0];
    u32 fence = (u32)strtoul((const char *)d->pieces[1].from.at + 1, NULL, 10);
    CHECK_OK(kv_scan_db(s.parts[0].f.kv, 0, 0, 1, meet, &m, &cursor));
    CHECK_EQ(cursor, d->pieces[1].label);
    for (u32 i = 1; i < 1500; i++) { /* all but the first, and one behind the fence */
        if (i == fence + 5) continue;
        snprintf(line, sizeof line, "DEL k%04u", i);
        snprintf(key, sizeof key, "k%04u", i);
        both(&s, 0, key, line);
    }
    CHECK_EQ(d->piece_count, 1);
    for (u32 i = 0; i < 600; i++) {
        snprintf(key, sizeof key, "k%04u:%u", fence + 9, i);
        snprintf(line, sizeof line, "SET %s 1", key);
        both(&s, 0, key, line);
    }
    CHECK(d->piece_count > 1);
    for (; cursor; cursor = next)
        CHECK_OK(kv_scan_db(s.parts[0].f.kv, 0, cursor, 1, meet, &m, &next));
    CHECK(m.times[fence + 5] > 0);
    set_done(&s);
}

TEST(split, a_request_for_a_key_elsewhere_is_not_covered)
{
    struct kv_fixture f;
    struct buf child = {0};
    struct store_extents x = {0};

    fixture_init(&f);
    CHECK_OK(kv_split(f.kv, 8000, STR(""), 50000, 100, &child, &x));
    extents_done(&x);
    buf_done(&child);
    f.body.len = 0;
    fixture_add_command(&f, STR("SET foo 1")); /* slot 12182 */
    CHECK(!kv_covers(f.kv, ENTRY_COMMAND, buf_str(&f.body)));
    apply(&f, "SET {user1000} 1"); /* the machine remembers its last command */
    struct entry again = {.op = ENTRY_COMMAND, .body = buf_str(&f.body)};
    CHECK(machine_covers(f.machine, &again));
    buf_clear(&f.body);
    fixture_add_command(&f, STR("SET foo 1"));
    again.body = buf_str(&f.body);
    CHECK(!machine_covers(f.machine, &again));
    buf_clear(&f.body);
    fixture_add_command(&f, STR("MGET {user1000}.following foo"));
    CHECK(!kv_covers(f.kv, ENTRY_COMMAND, buf_str(&f.body)));
    buf_clear(&f.body);
    fixture_add_command(&f, STR("MGET {user1000}.following {user1000}.followers")); /* 3443 */
    CHECK(kv_covers(f.kv, ENTRY_COMMAND, buf_str(&f.body)));
    buf_clear(&f.body);
    fixture_add_command(&f, STR("DBSIZE"));
    CHECK(kv_covers(f.kv, ENTRY_COMMAND, buf_str(&f.body)));
    buf_clear(&f.body);
    buf_append_u32(&f.body, 0);
    buf_append_u32(&f.body, 2);
    fixture_add_command(&f, STR("GET {user1000}.following"));
    fixture_add_command(&f, STR("SET foo 1"));
    CHECK(!kv_covers(f.kv, ENTRY_EXEC, buf_str(&f.body)));
    fixture_done(&f);
}

/* What is asked of a whole database by an older map would be answered for half of it. */
TEST(split, a_command_about_all_is_for_the_span_it_names)
{
    for (u32 by_key = 0; by_key < 2; by_key++) {
        struct set s;
        struct kv_for before, now;
        struct span whole = {.from = STR(""), .to = STR("")};
        set_init(&s, 3, by_key);
        struct kv *kv = s.parts[0].f.kv;
        span_copy(&whole, kv_span(kv));
        kv_for_make(&whole, &before);
        for (u32 round = 0; round < 2; round++) {
            str words[KV_FOR_WORDS + 1] = {before.words[0], before.words[1], before.words[2],
                                           before.words[3], STR("DBSIZE")};
            struct buf body = {0};
            entry_encode_command(0, words, ARRAY_LEN(words), &body);
            CHECK_EQ(kv_covers(kv, ENTRY_COMMAND, buf_str(&body)), round == 0);
            if (round == 0) {
                char key[16], line[64];
                for (u32 i = 0; i < 50; i++) {
                    snprintf(key, sizeof key, "k%04u", i);
                    snprintf(line, sizeof line, "SET %s 1", key);
                    both(&s, 0, key, line);
                }
                while (s.count == 1) split_one(&s, 0);
            }
            kv_for_make(kv_span(kv), &now);
            for (u32 i = 0; i < KV_FOR_WORDS; i++) words[i] = now.words[i];
            buf_clear(&body);
            entry_encode_command(0, words, ARRAY_LEN(words), &body);
            CHECK(kv_covers(kv, ENTRY_COMMAND, buf_str(&body)));
            struct buf out = {0};
            bool need_tick;
            struct entry e = {.op = ENTRY_COMMAND, .body = buf_str(&body)};
            CHECK_OK(kv_read(s.parts[0].f.machine, &e, s.now_us, 1, &out, &need_tick));
            CHECK(buf_bytes(&out)[0] == ':');
            buf_done(&out);
            buf_done(&body);
        }
        span_done(&whole);
        set_done(&s);
    }
}

/* A log's index says nothing about another's: WATCH compares versions. */
TEST(split, versions_go_on_above_those_of_both_logs)
{
    struct set s;

    set_init(&s, 1, false);
    split_one(&s, 0);
    char key[16], line[64];
    u32 i = 0;
    do snprintf(key, sizeof key, "k%04u", i++);
    while (!kv_has_key(s.parts[1].f.kv, str_of(key)));
    s.ver = 1000; /* the right's log is long */
    snprintf(line, sizeof line, "SET %s 1", key);
    (void)apply_at(&s, &s.parts[1].f, 0, line);
    u64 before = s.parts[1].f.kv->applied_ver;
    CHECK(before >= 1000);
    s.ver = 5;
    merge_one(&s, 0);
    CHECK_EQ(s.count, 1);
    s.ver = 6;
    (void)apply_at(&s, &s.parts[0].f, 0, line);
    CHECK(s.parts[0].f.kv->applied_ver > before);
    set_done(&s);
}

TEST_MAIN(RUN(split, by_key_a_cursor_outlives_the_fence_it_named),
          RUN(split, a_request_for_a_key_elsewhere_is_not_covered),
          RUN(split, a_command_about_all_is_for_the_span_it_names),
          RUN(split, versions_go_on_above_those_of_both_logs))
