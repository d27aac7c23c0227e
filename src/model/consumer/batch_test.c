#include "model/consumer/testing/batch_fixture.h"

static struct batch_fixture f;

#define SPEND "from=a/o: keys=s:$who sum=n"

TEST(totals, retract_the_old_row_and_add_the_new_one)
{
    fixture_define(&f, CONSUMER_VIEW, SPEND);
    CHECK(add_change(&f, "o:1", "-", "hash who ann n 0.1"));
    CHECK(add_change(&f, "o:2", "hash who bob n 5", "hash who ann n 0.2"));
    CHECK(add_change(&f, "o:3", "-", "hash n 9")); /* of no group */
    CHECK(add_change(&f, "o:4", "-", "hash who eve n 1"));
    CHECK(add_change(&f, "o:4", "hash who eve n 1", "-"));
    CHECK_EFFECTS(&f, "Q.CONSUMER ADD s:ann count 2 n 0.3; Q.CONSUMER ADD s:bob count -1 n -5");
    CHECK(f.batch.cursor.processed == 5 && f.batch.cursor.place.nth == 9);
    fixture_drop(&f);
}

TEST(totals, retract_a_row_that_becomes_a_dead_letter_once)
{
    fixture_define(&f, CONSUMER_VIEW, SPEND);
    struct record bad = change_of(&f.record, "hset", "o:1", "hash who ann n 1", "hash who ann n x");
    batch_add_dead_letter(&f.batch, &bad, "why");
    CHECK(str_begins(str_of(effects_of(&f)), STR("Q.CONSUMER ADD s:ann count -1 n -1; SELECT 2; "
                                                 "XADD c:dead MAXLEN 10000 * error why record {")));
    CHECK(add_change(&f, "o:1", "hash who ann n x", "hash who ann n 2"));
    CHECK_EFFECTS(&f, "Q.CONSUMER ADD s:ann count 1 n 2");
    CHECK_EQ(f.batch.cursor.dead_letters, 1);
    CHECK(!add_change(&f, "o:1", "-", "hash who ann n x"));
    assert_string_equal(f.batch.error, "ERR the field 'n' is not a number");
    fixture_drop(&f);
}

static void add_of_backfill(const char *event, const char *after, u32 backfill)
{
    struct record r = change_of(&f.record, event, "o:1", "-", after);

    r.backfill = backfill;
    CHECK(batch_add_record(&f.batch, &r));
}

TEST(build, gives_the_spare_only_what_its_backfill_has_passed)
{
    fixture_define(&f, CONSUMER_VIEW, "from=a keys=k sum=value");
    f.batch.cursor.backfill = 2;
    for (enum view_build build = BUILD_NONE; build <= BUILD_REPLACE; build++) {
        f.batch.cursor.build = build;
        add_of_backfill("set", "string 1", 0);
        add_of_backfill("set", "string 10", 1);
        add_of_backfill("set", "string 100", 2);
        add_of_backfill("backfill", "string 1000", 1);
        add_of_backfill("backfill", "string 10000", 2);
#define LIVE  "Q.CONSUMER ADD k count 3 value 111"
#define SPARE "SELECT 1; Q.CONSUMER ADD k count 2 value 10100; SELECT 0"
        CHECK_EFFECTS(&f, build == BUILD_NONE    ? LIVE
                          : build == BUILD_FIRST ? SPARE
                                                 : LIVE "; " SPARE);
    }
    fixture_drop(&f);
}

TEST(build, fails_at_a_trimmed_stream_and_at_an_omitted_value)
{
    fixture_define(&f, CONSUMER_VIEW, SPEND);
    struct record r = change_of(&f.record, "set", "o:1", "string s", "-");
    r.before.omitted = 2 * MIB; /* it was never added */
    CHECK(batch_add_record(&f.batch, &r));
    r.after = r.before;
    CHECK(!batch_add_record(&f.batch, &r) && strstr(f.batch.error, "TOOBIG"));
    f.batch.cursor.build = BUILD_FIRST;
    r = change_of(&f.record, "backfill-trimmed", "o:1", "-", "stream 1-1 f v");
    CHECK(!batch_add_record(&f.batch, &r) && strstr(f.batch.error, "lost entries"));
    fixture_drop(&f);
}

TEST(top, moves_a_key_between_sorted_sets)
{
    fixture_define(&f, CONSUMER_VIEW, "from=a keys=best:$team top=n");
    CHECK(add_change(&f, "p", "hash team red n 1", "hash team blue n 2"));
    CHECK(add_change(&f, "p", "hash team blue n 2", "hash team blue n 2"));
    CHECK(add_change(&f, "q", "hash team red n 1", "hash team red"));
    CHECK_EFFECTS(&f, "ZREM best:red p; ZADD best:blue 2 p; ZREM best:red q");
    fixture_drop(&f);
}

TEST(copy, replaces_values_and_edits_collections)
{
    fixture_define(&f, CONSUMER_VIEW, "from=a/p keys=$suffix copy=yes");
    CHECK(add_change(&f, "ph", "hash a 1 b 2", "hash a 3"));
    CHECK(add_change(&f, "pz", "zset m 1", "zset m 2"));
    CHECK(add_change(&f, "px", "stream", "stream 1-1 f v"));
    CHECK(add_change(&f, "px", "stream", "-"));
    CHECK_EFFECTS(&f, "DEL h; HSET h a 3; ZREM z m; ZADD z 2 m; XADD x 1-1 f v; DEL x");
    fixture_drop(&f);
}

TEST(function, is_called_twice_for_a_row_that_moves_to_other_keys)
{
    fixture_define(&f, CONSUMER_TRIGGER, "from=a keys=k:$g keys=all function=f");
    CHECK(add_change(&f, "o", "hash g 1", "hash g 1"));
    CHECK_EFFECTS(&f, "FCALL f 2 k:1 all <binary>");
    CHECK(add_change(&f, "o", "hash g 1", "hash g 2"));
    CHECK(add_change(&f, "o", "-", "hash other 1"));
    CHECK_EFFECTS(&f, "FCALL f 2 k:1 all <binary>; FCALL f 2 k:2 all <binary>");
    fixture_drop(&f);
}

TEST(function, of_a_trigger_is_called_for_each_row_and_for_a_change_without_rows)
{
    fixture_define(&f, CONSUMER_TRIGGER, "from=a keys=$key function=f");
    CHECK(add_change(&f, "l", "list", "list"));
    CHECK(add_change(&f, "s", "set a", "set b"));
    CHECK(add_change(&f, NULL, "-", "-"));
    CHECK_EFFECTS(&f, "FCALL f 1 l <binary>; FCALL f 1 s <binary>; FCALL f 1 s <binary>");
    fixture_drop(&f);
}

TEST(publish, sends_a_flush_to_each_partition_once)
{
    fixture_define(&f, CONSUMER_TRIGGER, "from=a publish=t");
    f.batch.topic_partitions = 2;
    for (u32 source_partition = 0; source_partition < 3; source_partition++)
        CHECK(add_change(&f, NULL, "-", "-"));
    CHECK_EQ(f.batch.live.commands.count, 2);
    CHECK(strstr(effects_of(&f), "PARTITION 1 NOKEY"));
    fixture_drop(&f);
}

TEST(join, gives_each_row_its_own_lookup_after_an_ignored_record)
{
    struct buf bytes[2] = {{0}, {0}}, replies = {0};
    const struct record records[] = {change_of(&bytes[0], "expire", "o", "hash id 1", "hash id 1"),
                                     change_of(&bytes[1], "hset", "p", "-", "hash id 2")};
    struct commands lookups = {0};

    fixture_define(&f, CONSUMER_PROCESSOR, "from=a keys=${joined.city} count=yes join=users/u:$id");
    for (u32 i = 0; i < 2; i++) batch_put_joins(&f.definition, &records[i], &lookups);
    commands_print(&lookups, &f.printed);
    for (const char *at = text_of(&f.printed); (at = strstr(at, "u:")); at++)
        buf_printf(&replies, "*1\r\n*2\r\n$4\r\ncity\r\n$5\r\ncity%c\r\n", at[2]);
    f.batch.joined = buf_str(&replies);
    for (u32 i = 0; i < 2; i++) CHECK(batch_add_record(&f.batch, &records[i]));
    CHECK_EFFECTS(&f, "Q.CONSUMER ADD city2 count 1");
    for (u32 i = 0; i < 2; i++) buf_done(&bytes[i]);
    buf_done(&replies);
    commands_done(&lookups);
    fixture_drop(&f);
}

TEST(build, begins_again_if_a_view_cannot_retract_the_old_rows)
{
    fixture_define(&f, CONSUMER_VIEW, SPEND);
    struct record r = change_of(&f.record, "del", "o:1", "set a", "-");
    CHECK(!batch_needs_rebuild(&f.definition, &f.batch.cursor, &f.batch.skipped, &r));
    r.before.omitted = 2 * MIB;
    CHECK(batch_needs_rebuild(&f.definition, &f.batch.cursor, &f.batch.skipped, &r));
    r.after = r.before;
    CHECK(batch_needs_rebuild(&f.definition, &f.batch.cursor, &f.batch.skipped, &r));
    r.after = (struct record_image){0};
    struct cursor building = {.build = BUILD_FIRST, .backfill = 1}; /* it has not passed the key */
    CHECK(!batch_needs_rebuild(&f.definition, &building, &f.batch.skipped, &r));
    r.before.type = HEAD_TYPE_HASH; /* it was never added */
    CHECK(!batch_needs_rebuild(&f.definition, &f.batch.cursor, &f.batch.skipped, &r));
    fixture_drop(&f);
}

static bool takes_message(const char *options, const char *value)
{
    const struct record r = {.event = STR("record"),
                             .key = STR("k"),
                             .after = {.type = HEAD_TYPE_STRING, .data = str_of(value)},
                             .is_of_topic = true};

    fixture_define(&f, CONSUMER_PROCESSOR, options);
    bool is_taken = batch_add_record(&f.batch, &r);
    fixture_drop(&f);
    return is_taken;
}

TEST(topic, record_fails_if_its_members_are_needed_and_it_is_no_object)
{
    CHECK(takes_message("from=topic:t keys=$page count=yes", "{}"));
    CHECK(!takes_message("from=topic:t keys=$page count=yes", "{\"page\":"));
    CHECK(!takes_message("from=topic:t keys=$key sum=n", "7"));
    CHECK(takes_message("from=topic:t keys=$key sum=value", "7"));
    CHECK(takes_message("from=topic:t keys=$value count=yes", "plain text"));
}

TEST(publish, gives_the_size_of_an_image_that_does_not_fit)
{
    char image[308] = "string ";

    memset(image + strlen(image), 'x', 300);
    fixture_define(&f, CONSUMER_TRIGGER, "from=a publish=t");
    f.batch.topic_bytes_max = 700;
    CHECK(add_change(&f, "k", image, image));
    CHECK(strstr(effects_of(&f), "\"bytes\":300},\"after\":{\"type\":\"string\",\"value\":\"xxx"));
    f.batch.topic_bytes_max = 400;
    CHECK(add_change(&f, "k", "-", image));
    CHECK(strstr(effects_of(&f), "null,\"after\":{\"type\":\"string\",\"bytes\":300}"));
    fixture_drop(&f);
}

TEST(skip, of_a_view_leaves_out_only_the_unreadable_rows)
{
    fixture_define(&f, CONSUMER_VIEW, "from=a keys=all sum=score");
    struct record r = change_of(&f.record, "zadd", "z", "-", "zset a 1 b inf c 2");
    CHECK(batch_add_readable_rows(&f.batch, &r, "why"));
    CHECK(strstr(effects_of(&f), "Q.CONSUMER ADD all count 2 score 3; SELECT 2; XADD c:dead"));
    CHECK(add_change(&f, "z", "zset a 1 b inf c 2", "-"));
    CHECK_EFFECTS(&f, "Q.CONSUMER ADD all count -2 score -3");
    fixture_drop(&f);
}

static void reload_cursor(void)
{
    struct buf state = {0};

    cursor_encode(&f.batch.cursor, &state);
    CHECK(cursor_decode(buf_str(&state), &f.batch.cursor));
    buf_done(&state);
}

TEST(skip, of_a_part_is_remembered_through_a_swap_until_the_row_leaves)
{
    fixture_define(&f, CONSUMER_VIEW, "from=a keys=$member function=f");
    struct record whole = change_of(&f.record, "backfill", "s", "-", "set a b c"), part;
    struct record_parts parts = record_parts_of(&whole);
    f.batch.remembers_skips = true;
    f.batch.cursor.build = BUILD_FIRST;
    CHECK(record_parts_next(&parts, &part) && batch_add_record(&f.batch, &part));
    CHECK(record_parts_next(&parts, &part) && batch_add_dead_letter(&f.batch, &part, "why"));
    reload_cursor();
    CHECK(f.batch.cursor.next_part == 3 && !f.batch.cursor.place.hlc);
    CHECK(record_parts_next(&parts, &part) && batch_add_record(&f.batch, &part));
    CHECK(!f.batch.cursor.next_part && f.batch.cursor.place.hlc);
    CHECK(strstr(effects_of(&f), "\"elements\":[\"b\"]"));

    f.batch.cursor.build = BUILD_NONE;
    skipped_swap_in_spare(&f.batch.cursor.skipped);
    reload_cursor();
    CHECK_EQ(f.batch.cursor.skipped.counts[f.batch.cursor.skipped.live], 1);
    u64 id = skipped_id(&f.batch.cursor.skipped, false, STR("s"),
                        &(struct row){HEAD_TYPE_SET, .value = STR("b")});
    char expected[200];
    snprintf(expected, sizeof expected, "SADD skipped:{0000000000000001}:%03x %lld;",
             (u32)(id >> 55), (long long)id);
    CHECK(strstr(text_of(&f.printed), expected));
    f.batch.skipped = (struct skipped_ids){&id, .count = 1};
    CHECK(add_change(&f, "s", "set a b", "set"));
    CHECK(add_change(&f, "s", "set", "set b"));
    CHECK(add_change(&f, "s", "set b", "set"));
    snprintf(expected, sizeof expected,
             "FCALL f 1 a <binary>; FCALL f 1 b <binary>; FCALL f 1 b <binary>; "
             "SELECT 3; SREM skipped:{0000000000000001}:%03x %lld; SELECT 0",
             (u32)(id >> 55), (long long)id);
    CHECK_EFFECTS(&f, expected);
    CHECK_EQ(f.batch.cursor.skipped.counts[1], 0);
    fixture_drop(&f);
}

static void add_erased(const char *before, const char *after)
{
    struct record r = change_of(&f.record, "set", "{a}", before, after);

    r.is_erased = r.is_marked = true;
    CHECK(batch_add_record(&f.batch, &r));
}

TEST(erasure, retracts_only_the_row_that_was_added_earlier)
{
    fixture_define(&f, CONSUMER_VIEW, "from=a keys=$value function=f");
    add_erased("string added", "string queued");
    add_erased("string queued", "string last");
    add_erased("string last", "-");
    CHECK_EFFECTS(&f, "FCALL f 1 added <binary>");
    add_erased("-", "set a b");
    CHECK(!strstr(effects_of(&f), "FCALL"));
    CHECK_EQ(f.batch.cursor.skipped.counts[0], 2);
    fixture_drop(&f);
}

TEST(erasure, leaves_no_value_in_a_topic_or_a_dead_letter)
{
    fixture_define(&f, CONSUMER_TRIGGER, "from=a publish=t");
    add_erased("string secret", "hash f secret");
    struct record r = change_of(&f.record, "set", "{a}", "string secret", "string secret");
    r.is_erased = r.is_marked = true;
    CHECK(batch_add_dead_letter(&f.batch, &r, "ERR secret"));
    CHECK(!strstr(effects_of(&f), "secret"));
    fixture_drop(&f);
}

TEST(skip, of_an_entry_keeps_the_copy_of_the_stream)
{
    fixture_define(&f, CONSUMER_VIEW, "from=a keys=$key copy=yes");
    struct record r = change_of(&f.record, "xadd", "x", "stream", "stream 1-1 f v");
    CHECK(batch_add_dead_letter(&f.batch, &r, "why"));
    CHECK(!strstr(effects_of(&f), "DEL"));
    fixture_drop(&f);
}

TEST(skip, stores_only_the_sizes_of_a_large_record)
{
    char key[301] = {0};

    memset(key, 'k', 300);
    fixture_define(&f, CONSUMER_PROCESSOR, "from=a keys=k count=yes");
    f.batch.stored_bytes_max = 100;
    struct record r = change_of(&f.record, "set", key, "-", "string large");
    CHECK(batch_add_dead_letter(&f.batch, &r, "why"));
    CHECK(strstr(effects_of(&f),
                 "\"key-bytes\":300,\"before\":null,\"after\":{\"type\":\"string\",\"bytes\":5}"));
    fixture_drop(&f);
}

TEST(publish, follows_a_removal_with_a_tombstone_and_a_flush_with_a_snapshot)
{
    fixture_define(&f, CONSUMER_TRIGGER, "from=a publish=t snapshot=yes tombstones=yes");
    add_of_backfill("backfill", "string 1", 1);
    CHECK(strstr(effects_of(&f), "\"event\":\"backfill\""));
    CHECK(add_change(&f, "k", "string 1", "-"));
    CHECK(strstr(effects_of(&f), "\"after\":null} HEADER keyspace a; Q.TOPIC ADD t k  TOMBSTONE"));
    CHECK(add_change(&f, NULL, "-", "-"));
    CHECK(f.batch.cursor.build == BUILD_FIRST && f.batch.cursor.backfill == 1);
    fixture_drop(&f);
}

TEST_MAIN(RUN(skip, of_a_view_leaves_out_only_the_unreadable_rows),
          RUN(skip, of_a_part_is_remembered_through_a_swap_until_the_row_leaves),
          RUN(erasure, retracts_only_the_row_that_was_added_earlier),
          RUN(erasure, leaves_no_value_in_a_topic_or_a_dead_letter),
          RUN(skip, of_an_entry_keeps_the_copy_of_the_stream),
          RUN(skip, stores_only_the_sizes_of_a_large_record),
          RUN(publish, follows_a_removal_with_a_tombstone_and_a_flush_with_a_snapshot),
          RUN(totals, retract_the_old_row_and_add_the_new_one),
          RUN(totals, retract_a_row_that_becomes_a_dead_letter_once),
          RUN(build, gives_the_spare_only_what_its_backfill_has_passed),
          RUN(build, fails_at_a_trimmed_stream_and_at_an_omitted_value),
          RUN(top, moves_a_key_between_sorted_sets),
          RUN(copy, replaces_values_and_edits_collections),
          RUN(function, is_called_twice_for_a_row_that_moves_to_other_keys),
          RUN(function, of_a_trigger_is_called_for_each_row_and_for_a_change_without_rows),
          RUN(publish, sends_a_flush_to_each_partition_once),
          RUN(join, gives_each_row_its_own_lookup_after_an_ignored_record),
          RUN(build, begins_again_if_a_view_cannot_retract_the_old_rows),
          RUN(topic, record_fails_if_its_members_are_needed_and_it_is_no_object),
          RUN(publish, gives_the_size_of_an_image_that_does_not_fit))
