#include "base/testing/test.h"
#include "cli/observe/redact.h"

/* Replaces the digits of each hash by nothing. */
static void check_redacted(const char *document, const char *text, const char *expected)
{
    struct redactor r;
    struct json j = {0};
    struct buf out = {0}, plain = {0};

    redactor_init(&r);
    CHECK_OK(json_parse(&j, str_of(text)));
    redact_document(&r, document, &j, &out);
    for (size_t i = 0; i < out.len; i += buf_bytes(&out)[i] == '#' ? 17 : 1)
        buf_append_u8(&plain, buf_bytes(&out)[i]);
    buf_append_u8(&plain, 0);
    assert_string_equal((const char *)buf_bytes(&plain), expected);
    buf_done(&plain);
    buf_done(&out);
    json_done(&j);
}

TEST(redact, only_listed_members_keep_their_strings)
{
    check_redacted(
        "groups",
        "{\"groups\":[{\"id\":2,\"keyspace\":\"a\",\"from\":\"\",\"to\":\"k\",\"operation\":null},"
        "{\"new\":[\"x\",{\"kind\":\"split\"},[],true,-1.5]}],\"more\":{}}",
        "{\"groups\":[{\"id\":2,\"keyspace\":\"a\",\"from\":\"\",\"to\":\"#\",\"operation\":null},"
        "{\"new\":[\"#\",{\"kind\":\"split\"},[],true,-1.5]}],\"more\":{}}");
    check_redacted("plan", "{\"blocked\":[\"a\",\"b\"]}", "{\"blocked\":[\"a\",\"b\"]}");
    check_redacted("unknown", "{\"name\":\"a\"}", "{\"name\":\"#\"}");
}

TEST(redact, settings_of_free_text_are_hashed)
{
    check_redacted("config",
                   "[{\"name\":\"memory\",\"value\":\"1GB\"},{\"name\":\"new\",\"value\":\"x\"},"
                   "{\"name\":\"master-key-command\",\"value\":\"echo 1\"}]",
                   "[{\"name\":\"memory\",\"value\":\"1GB\"},{\"name\":\"new\",\"value\":\"#\"},"
                   "{\"name\":\"master-key-command\",\"value\":\"#\"}]");
}

TEST(redact, a_message_is_kept_whole_in_part_or_not_at_all)
{
    check_redacted("logs",
                   "[{\"text\":\"node 12 has a new disk\"},{\"text\":\"node x has a new disk\"},"
                   "{\"text\":\"partition 7 is not split or merged: k\"},{\"text\":\"wal\"}]",
                   "[{\"text\":\"node 12 has a new disk\"},{\"text\":\"#\"},"
                   "{\"text\":\"partition 7 is not split or merged: #\"},{\"text\":\"#\"}]");
}

TEST_MAIN(RUN(redact, only_listed_members_keep_their_strings),
          RUN(redact, settings_of_free_text_are_hashed),
          RUN(redact, a_message_is_kept_whole_in_part_or_not_at_all))
