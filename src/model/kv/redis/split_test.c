/* A partition that is split and merged, beside one that never is: together the parts hold what the
 * whole holds. */
#include "base/testing/rounds.h"
#include "model/kv/redis/testing/split_fixture.h"

#include "base/hash.h"

#include <stdlib.h>

struct seen {
    u64 keys, hash;
};

static bool see(void *context, str key, str value)
{
    struct seen *n = context;
    (void)value;
    n->keys++;
    n->hash += hash64(key.at, key.len); /* the whole is in another order */
    return true;
}

/* All keys in order, a few at a time, over all parts. */
static struct seen walk(struct set *s, u8 db)
{
    struct seen n = {0};
    for (u32 i = 0; i < s->count; i++) {
        u64 cursor = 0;
        do
            CHECK_OK(kv_scan_db(s->parts[i].f.kv, db, cursor, 1 + prng_below(&s->prng, 5), see, &n,
                                &cursor));
        while (cursor);
    }
    return n;
}

static void check_all(struct set *s)
{
    for (u8 db = 0; db < 3; db++) {
        struct kv_db_stats st;
        struct seen want = {0};
        u64 next;
        kv_db_stats(s->whole.kv, db, &st);
        CHECK_EQ(dbsize(s, db), st.keys);
        CHECK_OK(kv_scan_db(s->whole.kv, db, 0, UINT64_MAX, see, &want, &next));
        struct seen got = walk(s, db);
        CHECK_EQ(got.keys, want.keys);
        CHECK_EQ(got.hash, want.hash);
    }
}

static void parts_hold_what_the_whole_holds(bool by_key)
{
    u32 keys = by_key ? KEYS : 200;
    static const char *const forms[] = {
        "SET %s v%u",    "INCR %s",    "DEL %s",    "APPEND %s %u",     "SET %s 1 PX %u",
        "EXPIRE %s 1%u", "PERSIST %s", "GETDEL %s", "SETRANGE %s %u x", "SET %s w"};
    for (u64 seed = 1; seed <= test_rounds(25); seed++) {
        struct set s;
        set_init(&s, seed, by_key);
        /* So that pieces are cut, with growth in various places. */
        for (u32 i = 0; i < 3000 && by_key; i++) {
            char key[16], line[64];
            u32 n = seed % 3 == 0   ? i % keys
                    : seed % 3 == 1 ? keys - 1 - i % keys
                                    : (u32)prng_below(&s.prng, keys);
            snprintf(key, sizeof key, "k%04u", n);
            snprintf(line, sizeof line, "SET %s 1", key);
            both(&s, (u8)(i % 10 == 0), key, line);
            if (i % 700 == 699) split_one(&s, (u32)prng_below(&s.prng, s.count));
        }
        for (u32 step = 0; step < 600; step++) {
            char key[16], line[64];
            u64 pick = prng_below(&s.prng, 100);
            u32 at = (u32)prng_below(&s.prng, s.count);
            u8 db = (u8)prng_below(&s.prng, 3);
            snprintf(key, sizeof key, "k%04u", (u32)prng_below(&s.prng, keys));
            if (pick < 2) {
                split_one(&s, at);
            } else if (pick < 4) {
                merge_one(&s, at);
            } else if (pick < 6) {
                restart_one(&s, at);
            } else if (pick < 7) {
                flush_all_of(&s, db);
            } else if (pick < 12) {
                check_all(&s);
            } else {
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
                snprintf(line, sizeof line, forms[pick % ARRAY_LEN(forms)], key,
                         (u32)prng_below(&s.prng, 30) + 1);
#pragma GCC diagnostic pop
                both(&s, db, key, line);
            }
        }
        while (s.count > 1) {
            u32 before = s.count;
            merge_one(&s, 0);
            if (s.count == before) break;
        }
        check_all(&s);
        set_done(&s);
    }
}

TEST(split, the_parts_hold_what_the_whole_holds) { parts_hold_what_the_whole_holds(false); }
TEST(split, by_key_the_parts_hold_what_the_whole_holds) { parts_hold_what_the_whole_holds(true); }

/* ---- SCAN's promise: what is there all the time is met, whatever happens between two calls
 * ---- */

static void churn(struct set *s)
{
    char key[16], line[64];
    for (u32 i = 0; i < 400; i++) { /* some crowded place, or all of it */
        u32 at = prng_below(&s->prng, 2) ? 1000 + (u32)prng_below(&s->prng, 300)
                                         : (u32)prng_below(&s->prng, KEYS);
        if (at % 5 == 0) continue; /* these stay */
        snprintf(key, sizeof key, "k%04u:%u", at, (u32)prng_below(&s->prng, 30));
        bool is_set = prng_below(&s->prng, 2);
        snprintf(line, sizeof line, "%s %s%s", is_set ? "SET" : "DEL", key, is_set ? " 1" : "");
        both(s, 0, key, line);
    }
    u32 at = (u32)prng_below(&s->prng, s->count);
    switch (prng_below(&s->prng, 6)) {
    case 0: split_one(s, at); break;
    case 1: merge_one(s, at); break;
    case 2: restart_one(s, at); break;
    default: break;
    }
}

TEST(split, by_key_a_scan_meets_what_is_there_all_the_time)
{
    for (u64 seed = 1; seed <= test_rounds(12); seed++) {
        struct set s;
        char key[16], line[64];
        set_init(&s, seed, true);
        for (u32 i = 0; i < KEYS; i += 5) {
            snprintf(key, sizeof key, "k%04u:", i);
            snprintf(line, sizeof line, "SET %s 1", key);
            both(&s, 0, key, line);
        }
        for (u32 round = 0; round < 30; round++) churn(&s);
        for (u32 scan = 0; scan < 3; scan++) {
            struct met m = {0};
            u64 cursor = 0, next;
            do {
                u32 i = 0; /* the first part whose cursors are not behind this one */
                while (s.parts[i].f.kv->dbs[0].label_end <= cursor) i++;
                const struct kv_db *d = &s.parts[i].f.kv->dbs[0];
                CHECK_OK(kv_scan_db(s.parts[i].f.kv, 0, cursor, 100, meet, &m, &next));
                if (!next && d->label_end < KV_LABELS) next = d->label_end;
                CHECK(!next || next > cursor);
                cursor = next;
                for (u32 j = 0; j < 3; j++) churn(&s);
            } while (cursor);
            for (u32 i = 0; i < KEYS; i += 5) CHECK(m.times[i] > 0);
        }
        check_all(&s);
        set_done(&s);
    }
}

static const char *next_line(char **at) { return strtok_r(NULL, "\r\n", at); }

/* Goes on as the answers say, at whoever has the key. Rows have all numbers from that of `from`
 * on. */
static u32 read_range(struct set *s, const char *from, const char *to, u32 count)
{
    u32 first = (u32)strtoul(from + 1, NULL, 10), rows = 0, calls = 0;
    char line[96], key[16];

    snprintf(key, sizeof key, "%s", from);
    do {
        snprintf(line, sizeof line, "Q.SCAN %s %s COUNT %u", key, to, count);
        str got = apply_at(s, &part_of(s, key)->f, 0, line);
        char *text = mem_zalloc(got.len + 1), *at;
        mem_copy((u8 *)text, got.at, got.len);
        CHECK(!strcmp(strtok_r(text, "\r\n", &at), "*2"));
        bool more = strcmp(next_line(&at), "$-1") != 0;
        snprintf(key, sizeof key, "%s", more ? next_line(&at) : "");
        u32 here = (u32)strtoul(next_line(&at) + 1, NULL, 10) / 2;
        CHECK(here <= count);
        for (u32 i = 0; i < here; i++, rows++) {
            char want[16];
            (void)next_line(&at);
            snprintf(want, sizeof want, "k%04u", first + rows);
            CHECK(!strcmp(next_line(&at), want));
            (void)next_line(&at);
            CHECK_EQ(next_line(&at)[0], '0' + (first + rows) % 10);
        }
        mem_free(text);
        s->now_us++;
        s->ver++;
        CHECK(++calls < 5000);
    } while (key[0]);
    return rows;
}

TEST(split, by_key_ranges_are_read_in_order_over_all_parts)
{
    struct set s;
    char key[16], line[64];

    set_init(&s, 7, true);
    for (u32 i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, "k%04u", i);
        snprintf(line, sizeof line, "SET %s %u", key, i % 10);
        both(&s, 0, key, line);
        if (i % 600 == 599) split_one(&s, (u32)prng_below(&s.prng, s.count));
    }
    CHECK(s.count > 2);
    CHECK_EQ(read_range(&s, "k0000", "z", 100), KEYS);
    CHECK_EQ(read_range(&s, "k0100", "k2000", 7), 1900);
    CHECK_EQ(read_range(&s, "k0500", "k0500", 7), 0);
    CHECK_EQ(read_range(&s, "k0511", "k0514", 1), 3);
    str refused = apply_at(&s, &s.whole, 0, "Q.SCAN a b");
    CHECK(memcmp(refused.at, "-ERR Q.SCAN reads ranges of keys", 32) == 0);
    set_done(&s);
}

/* Their words are keys alone, so nothing but the versions themselves can be looked at. */
TEST(split, versions_of_keys_elsewhere_are_not_told)
{
    struct store_extents x = {0};
    struct buf child = {0}, told = {0};
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_OK(kv_split(f.kv, 8000, STR(""), 50000, 100, &child, &x));
    for (u32 i = 0; i < 2; i++) {
        buf_clear(&f.body);
        buf_clear(&told);
        fixture_add_command(&f, i ? STR("{user1000}.following foo") : STR("{user1000}.following"));
        struct entry e = {
            .op = ENTRY_COMMAND, .apply_ver = ENTRY_APPLY_VER, .body = buf_str(&f.body)};
        CHECK_OK(f.machine->ops->reads.versions(f.machine, &e, f.now_us, &told));
        CHECK_EQ(told.len, i ? 0 : 9);
    }
    extents_done(&x);
    buf_done(&child);
    buf_done(&told);
    fixture_done(&f);
}

/* The expired keys a leader found before the split may stand in a TICK behind it. */
TEST(split, a_tick_passes_by_keys_that_are_elsewhere)
{
    struct kv_fixture f;
    struct buf child = {0};
    struct store_extents x = {0};

    fixture_init(&f);
    apply(&f, "SET foo 1 PX 10");
    CHECK_OK(kv_split(f.kv, 8000, STR(""), 50000, 100, &child, &x));
    extents_done(&x);
    buf_done(&child);
    f.now_us += 1000000;
    buf_clear(&f.body);
    buf_append_u32(&f.body, 1);
    buf_append_u8(&f.body, 0);
    buf_append_u32(&f.body, 3);
    buf_append_text(&f.body, "foo");
    fixture_apply(&f, ENTRY_TICK);
    CHECK_EQ(f.kv->dbs[0].keys, 0);
    fixture_done(&f);
}

TEST_MAIN(RUN(split, the_parts_hold_what_the_whole_holds),
          RUN(split, by_key_the_parts_hold_what_the_whole_holds),
          RUN(split, by_key_a_scan_meets_what_is_there_all_the_time),
          RUN(split, by_key_ranges_are_read_in_order_over_all_parts),
          RUN(split, versions_of_keys_elsewhere_are_not_told),
          RUN(split, a_tick_passes_by_keys_that_are_elsewhere))
