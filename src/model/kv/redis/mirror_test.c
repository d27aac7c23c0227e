/* A source records real effects. The mirror gets each of them, and copies of its key get damaged ones.
 * The fixture fails if a command meets a corrupt value. */
#include "model/kv/redis/mirror.h"

#include "model/kv/effects.h"
#include "model/kv/element.h"
#include "model/kv/redis/testing/subscription_fixture.h"
#include "model/kv/tree_journal.h"
#include "model/kv/zset_order.h"

enum { EFFECT_HEAD_BYTES = 16, FLIPS_MAX = 100 };

#define DIVERGED      "-" KV_MIRROR_HAS_DIVERGED "\r\n"
#define GROW(command) /* the value gets trees */                                                   \
    ("EVAL \"for i = 1, 5 do local e = i .. string.rep('x', 420) redis.call(" command ") end\" 1 " \
     "k")

static struct kv_fixture source, mirror;
static char place[CHANGE_PLACE_TEXT];
static const char *const *uses; /* commands on the key `copy`, until NULL */
static u32 refusals;

static str run(struct kv_fixture *f, const str *argv, u32 argc)
{
    buf_clear(&f->body);
    entry_encode_command(f->db, argv, argc, &f->body);
    return fixture_apply(f, ENTRY_COMMAND);
}

static bool applies(const char *key, str effect)
{
    const str argv[] = {STR("Q.LINK"), STR("APPLY"), str_of(key), mirror.db ? STR("1") : STR("0"),
                        effect};
    str reply = run(&mirror, argv, ARRAY_LEN(argv));

    if (str_equal(reply, STR("+OK\r\n"))) return true;
    CHECK_STR(reply, DIVERGED);
    return false;
}

static void check_same_dump(struct kv_fixture *f, const char *line, const char *at_mirror)
{
    str wanted = str_copy(apply(f, line));

    CHECK(str_equal(apply(&mirror, at_mirror), wanted));
    str_free(&wanted);
}

/* A refused effect changes nothing. An accepted one leaves a value that all commands can use. */
static void try_on_copy(str effect)
{
    apply(&mirror, "DEL copy");
    apply(&mirror, "COPY k copy");
    if (applies("copy", effect)) {
        apply(&mirror, "DUMP copy");
        for (const char *const *use = uses; *use; use++) apply(&mirror, *use);
    } else {
        refusals++;
        check_same_dump(&mirror, "DUMP k", "DUMP copy");
    }
}

static void flip_bits(str effect)
{
    struct buf damaged = {0};
    u32 flips = 0;

    buf_append_str(&damaged, effect);
    for (size_t at = 0; at < effect.len && flips < FLIPS_MAX; at++) {
        u8 bit = (u8)BIT((at + source.ver) % 8);
        if (effect.at[at] == 'x') continue;
        buf_bytes(&damaged)[at] ^= bit;
        try_on_copy(buf_str(&damaged));
        buf_bytes(&damaged)[at] ^= bit;
        flips += effect.len > KIB;
    }
    buf_done(&damaged);
}

static void drop_operations(str effect)
{
    struct reader r = reader_of(effect);
    struct buf damaged = {0};
    struct tree_op op;

    if (effect.len < EFFECT_HEAD_BYTES || !(effect.at[2] & HEAD_PAGES)) return;
    (void)reader_str(&r, EFFECT_HEAD_BYTES);
    for (const u8 *from = r.at; tree_op_next(&r, &op); from = r.at) {
        buf_clear(&damaged);
        buf_append(&damaged, effect.at, (size_t)(from - effect.at));
        buf_append(&damaged, r.at, reader_left(&r));
        try_on_copy(buf_str(&damaged));
    }
    buf_done(&damaged);
}

static void try_damaged_copies(str effect)
{
    flip_bits(effect);
    drop_operations(effect);
}

/* Returns the number of records. */
static i64 fetch(str *rest)
{
    char line[128];
    str whole, text;
    i64 records = 0, number;

    (void)snprintf(line, sizeof line, "Q.FEED FETCH s %s", place);
    *rest = read_now(&source, line);
    CHECK(resp_take_number(*rest, '*', &number, rest) && resp_take_bulk(rest, &whole, &text) &&
          resp_take_number(*rest, '*', &records, rest));
    (void)snprintf(place, sizeof place, "%.*s", STR_ARG(text));
    return records;
}

/* Appends the next record's fragment. True: the effect is complete. */
static bool take_fragment(str *rest, struct buf *effect)
{
    str whole, text;
    i64 number;
    bool is_last = true;

    CHECK(resp_take_number(*rest, '*', &number, rest));
    for (u32 i = 0; i < 3; i++) {
        CHECK(resp_take_bulk(rest, &whole, &text));
        if (str_equal(text, STR(EFFECT_EVENT_MORE))) is_last = false;
    }
    CHECK(resp_take_number(*rest, '$', &number, rest) && resp_take_bulk(rest, &whole, &text) &&
          resp_take_number(*rest, ':', &number, rest));
    buf_append_str(effect, text);
    return is_last;
}

/* `before` sees each effect before the mirror does, unless it is NULL. */
static void follow_source(void (*before)(str effect))
{
    struct buf effect = {0};
    str rest;

    for (i64 records = fetch(&rest); records; records = records > 1 ? records - 1 : fetch(&rest)) {
        if (!take_fragment(&rest, &effect)) continue;
        if (before) before(buf_str(&effect));
        CHECK(applies("k", buf_str(&effect)));
        buf_clear(&effect);
    }
    buf_done(&effect);
}

static void check_type(const char *const *writes, const char *const *uses_of_type)
{
    fixture_init(&source);
    fixture_init(&mirror);
    uses = uses_of_type;
    refusals = 0;
    (void)snprintf(place, sizeof place, "0");
    CHECK_STR(apply(&source, "Q.FEED SUBSCRIBE s \"\" RECORD EFFECTS"), "+OK\r\n");
    for (; *writes; writes++) {
        CHECK(!str_begins(apply(&source, *writes), STR("-")));
        follow_source(try_damaged_copies);
        check_same_dump(&source, "DUMP k", "DUMP k");
    }
    CHECK(refusals > 0);
    fixture_done(&source);
    fixture_done(&mirror);
}

#define LINES(...) ((const char *const[]){__VA_ARGS__, NULL})

TEST(mirror, damaged_effects_corrupt_no_string_or_document)
{
    check_type(LINES("SET k 12", "PEXPIRE k 100000", "DEL k",
                     "JSON.SET k $ '{\"a\":[1,2.5,\"\\\\n\"],\"b\":{\"c\":null}}'"),
               LINES("INCR copy", "PTTL copy", "JSON.GET copy $..*", "JSON.ARRPOP copy $.a",
                     "JSON.DEL copy $.b.c", "JSON.GET copy INDENT 1"));
}

static void try_longer_number(str effect)
{
    struct buf longer = {0};

    buf_append_str(&longer, effect);
    buf_append_text(&longer, "00000000000000000000001");
    mirror.apply_ver = ENTRY_APPLY_VER_2;
    CHECK(!applies("long", buf_str(&longer)));
    mirror.apply_ver = ENTRY_APPLY_VER_3;
    CHECK(applies("long", buf_str(&longer)));
    buf_done(&longer);
}

TEST(mirror, accepts_a_long_number_from_rules_3_on)
{
    fixture_init(&source);
    fixture_init(&mirror);
    (void)snprintf(place, sizeof place, "0");
    apply(&source, "Q.FEED SUBSCRIBE s \"\" RECORD EFFECTS");
    apply(&source, "JSON.SET k $ 0.5");
    follow_source(try_longer_number);
    CHECK_STR(apply(&mirror, "JSON.GET long"), "$26\r\n0.500000000000000000000001\r\n");
    fixture_done(&source);
    fixture_done(&mirror);
}

TEST(mirror, damaged_effects_corrupt_no_list)
{
    check_type(LINES("RPUSH k a b c", GROW("'RPUSH', 'k', e"), "LSET k 1 d", "LTRIM k 1 -2"),
               LINES("LRANGE copy 0 -1", "LINSERT copy BEFORE c e", "RPOP copy 20"));
}

TEST(mirror, damaged_effects_corrupt_no_set)
{
    check_type(LINES("SADD k 1 2 3", "SADD k b c", GROW("'SADD', 'k', e"), "SADD k d", "SREM k b"),
               LINES("SSCAN copy 0", "SADD copy 2 0", "SREM copy c", "SPOP copy 3"));
}

TEST(mirror, damaged_effects_corrupt_no_sorted_set)
{
    check_type(LINES("ZADD k 1 b 2 c", GROW("'ZADD', 'k', i, e"), "ZADD k -0 d", "ZINCRBY k 9 b",
                     "ZPOPMIN k 2"),
               LINES("ZRANGE copy 0 -1 REV", "ZRANK copy b", "ZRANK copy d", "ZSCAN copy 0",
                     "ZINCRBY copy 1 c", "ZREMRANGEBYRANK copy 1 -1"));
}

TEST(mirror, damaged_effects_corrupt_no_hash)
{
    check_type(LINES("HSET k b 1 c 2", "HEXPIRE k 100 FIELDS 1 b", GROW("'HSET', 'k', e, i"),
                     "HEXPIRE k 200 FIELDS 2 b c", "HDEL k b", "HSET k c 3"),
               LINES("HGETALL copy", "HRANDFIELD copy -20", "HTTL copy FIELDS 2 b c",
                     "HEXPIRE copy 50 FIELDS 2 b c", "HDEL copy b c", "HSCAN copy 0"));
}

TEST(mirror, damaged_effects_corrupt_no_stream)
{
    check_type(LINES("XADD k 1 f v", "XADD k 2 f v", "XGROUP CREATE k g 0",
                     "XREADGROUP GROUP g b STREAMS k >", "XADD k IDMP p m * f v",
                     "XREADGROUP GROUP g c CLAIM 0 STREAMS k >", "XNACK k g FAIL IDS 1 1",
                     "XACK k g 2", "XGROUP DELCONSUMER k g c", "XDEL k 2", "XGROUP DESTROY k g"),
               LINES("XINFO STREAM copy FULL", "XPENDING copy g", "XPENDING copy g - + 9 b",
                     "XREADGROUP GROUP g b STREAMS copy 0", "XAUTOCLAIM copy g d 0 0 COUNT 1",
                     "XREADGROUP GROUP g e CLAIM 0 STREAMS copy >", "XADD copy IDMP p m * f v",
                     "XADD copy * f v", "XACK copy g 1 2", "XGROUP DELCONSUMER copy g b",
                     "XGROUP DESTROY copy g"));
}

/* A piece of a scan, with one element of a sorted set. */
static bool applies_piece(enum effect_kind kind, u16 flags, u8 tree, str key, str value)
{
    struct buf effect = {0};

    buf_append_u8(&effect, (u8)kind);
    buf_append_u8(&effect, HEAD_TYPE_ZSET);
    buf_append_u16(&effect, HEAD_PAGES | flags);
    buf_append_u32(&effect, 1);
    buf_append_u64(&effect, 0);
    tree_op_put(&(struct tree_op){.kind = TREE_OP_INSERT, .tree = tree, .key = key, .value = value},
                &effect);
    bool is_applied = applies("k", buf_str(&effect));
    buf_done(&effect);
    return is_applied;
}

TEST(mirror, the_pieces_of_a_scan_must_agree_with_each_other)
{
    u8 score[ZSET_SCORE_BYTES];
    struct buf key = {0};

    fixture_init(&mirror);
    mirror.db = 1;
    zset_put_score(5, score);
    element_key(STR("m"), &key);
    CHECK(applies_piece(EFFECT_PUT, HEAD_PARTIAL, SCORES, buf_str(&key),
                        str_from(score, sizeof score)));
    zset_order_key(6, STR("m"), &key);
    CHECK(!applies_piece(EFFECT_EDIT, 0, ORDER, buf_str(&key), STR("")));
    zset_order_key(5, STR("m"), &key);
    CHECK(applies_piece(EFFECT_EDIT, 0, ORDER, buf_str(&key), STR("")));
    CHECK_STR(apply(&mirror, "ZRANK k m"), ":0\r\n");
    buf_done(&key);
    fixture_done(&mirror);
}

TEST(mirror, gets_the_change_of_a_value_that_a_scan_has_copied_in_part)
{
    fixture_init(&source);
    fixture_init(&mirror);
    mirror.db = 1;
    (void)snprintf(place, sizeof place, "0");
    apply(&source,
          "EVAL \"for i = 1, 350 do redis.call('RPUSH', 'k', string.rep('x', 900)) end\" 1 k");
    CHECK_STR(apply(&source, "Q.FEED SUBSCRIBE s \"\" RECORD EFFECTS"), "+OK\r\n");
    CHECK_STR(apply(&source, "Q.FEED BACKFILL s 1"), ":1\r\n");
    CHECK_STR(apply(&source, "LSET k 0 changed"), "+OK\r\n");
    while (str_equal(apply(&source, "Q.FEED BACKFILL s 1"), STR(":1\r\n"))) continue;
    follow_source(NULL);
    CHECK_STR(apply(&mirror, "LINDEX k 0"), "$7\r\nchanged\r\n");
    check_same_dump(&source, "DUMP k", "DUMP k");
    fixture_done(&source);
    fixture_done(&mirror);
}

TEST_MAIN(RUN(mirror, damaged_effects_corrupt_no_string_or_document),
          RUN(mirror, accepts_a_long_number_from_rules_3_on),
          RUN(mirror, damaged_effects_corrupt_no_list), RUN(mirror, damaged_effects_corrupt_no_set),
          RUN(mirror, damaged_effects_corrupt_no_sorted_set),
          RUN(mirror, damaged_effects_corrupt_no_hash),
          RUN(mirror, damaged_effects_corrupt_no_stream),
          RUN(mirror, the_pieces_of_a_scan_must_agree_with_each_other),
          RUN(mirror, gets_the_change_of_a_value_that_a_scan_has_copied_in_part))
