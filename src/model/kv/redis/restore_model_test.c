/* Which requests a node takes for a restore, and what it makes of the replies. */
#include "model/kv/redis/backup_format.h"

#include "base/testing/test.h"
#include "model/kv/redis/restore_rows.h"
#include "replica/machine/entry.h"
#include "security/auth/auth.h"

static struct decoded {
    struct restore_sink sink;
    struct restore_policy policy;
    struct restore_entry entry;
    struct buf request, reason;
} d;

static void forget(void)
{
    buf_done(&d.entry.body);
    buf_done(&d.entry.audit);
    buf_done(&d.request);
    buf_done(&d.reason);
}

static bool decode_bytes(struct restore_sink *sink, u8 db, str request)
{
    (void)sink;
    forget();
    buf_append_str(&d.request, request);
    return kv_restore_model.decode(db, buf_str(&d.request), &d.policy, &d.entry, &d.reason);
}

/* Words with blanks between them. */
static bool decode(u8 db, const char *line)
{
    str words[8];
    u32 count = 0;

    for (; *line; line += *line == ' ') {
        words[count] = str_from(line, strcspn(line, " "));
        line += words[count++].len;
    }
    d.sink.send = decode_bytes;
    return restore_send_words(&d.sink, db, words, count);
}

static void reset(void) { d.policy = (struct restore_policy){.level = 3, .value_bytes_max = 64}; }
static bool reason_begins(const char *text) { return str_begins(buf_str(&d.reason), str_of(text)); }

TEST(restore_model, places_a_request_by_its_key_or_at_every_partition)
{
    reset();
    CHECK(decode(2, "EVAL script 1 list 0"));
    CHECK(d.entry.place == RESTORE_AT_KEY && d.entry.is_write && !d.entry.audit.len);
    CHECK_STR(d.entry.key, "list");
    CHECK(decode(0, "DBSIZE") && d.entry.place == RESTORE_AT_ALL && !d.entry.is_write);
    CHECK(decode(0, "FUNCTION LIST") && d.entry.place == RESTORE_AT_ANY);
    CHECK(decode(0, "SCRIPT LOAD text") && d.entry.place == RESTORE_AT_ALL && !d.entry.audit.len);
    CHECK(decode(0, "FUNCTION LOAD REPLACE first\nsecond") && d.entry.place == RESTORE_AT_ALL);
    CHECK_STR(buf_str(&d.entry.audit), "FUNCTION LOAD REPLACE first (12 bytes)");
    forget();
}

TEST(restore_model, refuses_what_no_restorer_sends)
{
    static const char *const lines[] = {
        "", "FLUSHALL", "GET k", "SET k", "EVAL script 0", "FUNCTION FLUSH", "nonsense"};

    reset();
    for (size_t i = 0; i < ARRAY_LEN(lines); i++) CHECK(!decode(0, lines[i]) && d.reason.len);
    CHECK(!decode(16, "SET k v"));
    CHECK(!decode_bytes(NULL, 0, STR("SET k v\r\n")));
    CHECK(!decode_bytes(NULL, 0, STR("*1\r\n$6\r\nDBSIZE\r\nmore")));
    forget();
}

TEST(restore_model, holds_the_level_and_both_value_limits)
{
    reset();
    d.policy.level = 1;
    CHECK(decode(0, "SET k v"));
    CHECK(!decode(0, "HSET k f v") && reason_begins("ERR 'hset' needs level 2"));
    d.policy.keyspace_value_bytes_max = 4;
    CHECK(!decode(0, "SET k 12345") && reason_begins("TOOBIG"));
    reset();
    d.policy.value_bytes_max = 4;
    CHECK(!decode(0, "SET k 12345") && reason_begins("TOOBIG"));
    CHECK(decode(0, "Q.CONSUMER RESTORE key 12345")); /* a piece of a subscription */
    forget();
}

static bool may_write_a(void *context, struct auth_request *request)
{
    (void)context;
    return request->key_count == 1 && str_equal(request->keys[0].name, STR("a"));
}

TEST(restore_model, asks_for_the_right_to_each_key_and_gives_scripts_the_rules)
{
    struct entry_command c;

    reset();
    d.policy.may = may_write_a;
    d.policy.rights = STR("~a +@all");
    CHECK(decode(0, "SET a v"));
    CHECK(!decode(0, "SET b v") && reason_begins("NOPERM"));
    CHECK(decode(0, "EVAL script 1 a"));
    struct reader r = reader_of(buf_str(&d.entry.body));
    CHECK_OK(entry_decode_command(&r, &c));
    CHECK_STR(c.rights, "~a +@all");
    entry_command_done(&c);
    forget();
}

TEST(restore_model, tells_replies_that_pass_from_refusals)
{
    const str xadd = STR("*5\r\n$4\r\nXADD\r\n"), eval = STR("*5\r\n$4\r\nEVAL\r\n");
    const str taken = STR("-ERR The ID specified in XADD is equal or smaller than the top\r\n");

    CHECK_EQ(kv_restore_model.judge(eval, STR(":3\r\n"), &d.reason), RESTORE_DONE);
    CHECK_EQ(kv_restore_model.judge(xadd, taken, &d.reason), RESTORE_DONE);
    CHECK_EQ(kv_restore_model.judge(eval, STR("-TRYAGAIN soon\r\n"), &d.reason), RESTORE_RETRY);
    CHECK_STR(buf_str(&d.reason), "TRYAGAIN soon");
    CHECK_EQ(kv_restore_model.judge(eval, taken, &d.reason), RESTORE_REFUSED);
    forget();
}

TEST_MAIN(RUN(restore_model, places_a_request_by_its_key_or_at_every_partition),
          RUN(restore_model, refuses_what_no_restorer_sends),
          RUN(restore_model, holds_the_level_and_both_value_limits),
          RUN(restore_model, asks_for_the_right_to_each_key_and_gives_scripts_the_rules),
          RUN(restore_model, tells_replies_that_pass_from_refusals))
