/* Scripts in a keyspace: what stays of one that ends early, where their bodies are, and that two
 * replicas come to the same. */
#include "model/kv/redis/testing/kv_fixture.h"
#include "replica/machine/parcel.h"

#include "base/hash.h"

/* ---- a replica beside another ---- */

struct rows { /* of a store, as checkpoints left them */
    struct kept kept;
    u32 written;
};

static void write_row(void *context, str key, str value)
{
    struct rows *r = context;

    r->written++;
    if (value.at)
        kept_put(&r->kept, key, value);
    else
        kept_remove(&r->kept, key);
}

static u32 checkpoint(struct kv_fixture *f, struct rows *r)
{
    r->written = 0;
    f->machine->ops->local_rows->each(f->machine, MACHINE_ROWS_CHANGED, write_row, r);
    return r->written;
}

static void restore(void *context, str key, str value)
{
    struct kv_fixture *f = context;
    CHECK_OK(f->machine->ops->local_rows->restore(f->machine, key, value));
}

static void start_again(struct kv_fixture *f, struct rows *r)
{
    struct buf state = {0};

    f->machine->ops->state_encode(f->machine, &state);
    CHECK_OK(f->machine->ops->state_decode(f->machine, buf_str(&state)));
    kept_each(&r->kept, MACHINE_ROWS_ALL, restore, f);
    buf_done(&state);
}

static u64 digest(struct kv_fixture *f)
{
    u64 out;

    CHECK_OK(f->machine->ops->digest(f->machine, &out));
    return out;
}

static const char sha_of_one[] = "EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0";

/* ---- what stays ---- */

TEST(scripts, keep_what_they_wrote_before_an_error)
{
    struct kv_fixture f;

    fixture_init(&f);
    apply(&f, "EVAL \"redis.call('set','a','1') redis.call('incr','a') error('x')\" 0");
    CHECK_STR(apply(&f, "GET a"), "$1\r\n2\r\n");
    fixture_done(&f);
}

TEST(scripts, see_replies_of_each_type)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_STR(
        apply(&f, "EVAL \"redis.setresp(3) return redis.call('debug','protocol','attrib')\" 0"),
        "$39\r\nSome real reply following the attribute\r\n");
    CHECK_STR(
        apply(&f, "EVAL \"redis.setresp(3) return redis.call('debug','protocol','bignum')\" 0"),
        "$37\r\n1234567999999999999999999999999999999\r\n");
    CHECK_STR(apply(&f, "EVAL \"return {big_number='1\\\\r\\\\n2'}\" 0"), "$4\r\n1  2\r\n");
    str refusal = apply(&f, "EVAL \"return redis.call('debug','object','a')\" 0");
    CHECK(memmem(refusal.at, refusal.len, "not allowed from script", 23));
    fixture_done(&f);
}

/* Libraries hide commands in scripts: their user must learn which one is missing. */
TEST(scripts, name_the_command_that_they_cannot_use)
{
    struct kv_fixture f;

    fixture_init(&f);
    str refusal = apply(&f, "EVAL \"return redis.call('PUBSUB','NUMPAT')\" 0");
    CHECK(memmem(refusal.at, refusal.len, "'pubsub' would differ", 21));
    f.apply_ver = ENTRY_APPLY_VER;
    refusal = apply(&f, "EVAL \"return redis.call('PUBSUB','NUMPAT')\" 0");
    CHECK(memmem(refusal.at, refusal.len, "'PUBSUB': not supported yet", 27));
    fixture_done(&f);
}

static void check_message(struct reader *r, u32 command, const char *channel, const char *text)
{
    struct parcel_message m = {0};

    CHECK(parcel_next(r, &m));
    CHECK_EQ(m.command, command);
    CHECK(str_equal(m.channel, str_of(channel)) && str_equal(m.text, str_of(text)));
}

TEST(scripts, publish_with_their_reply)
{
    static const char *const lines[] = {"SET k v", "EVAL \"redis.call('publish', 'c', '2')\" 0"};
    struct kv_fixture f;
    str messages;

    fixture_init(&f);
    str reply = parcel_open(
        apply(&f,
              "EVAL \"redis.call('PUBLISH', 'a', '1') return redis.call('SPUBLISH', 'b', '')\" 0"),
        &messages);
    struct reader r = reader_of(messages);
    CHECK(str_equal(reply, STR(":0\r\n")));
    check_message(&r, 0, "a", "1");
    check_message(&r, 0, "b", "");
    CHECK_EQ(reader_left(&r), 0);

    reply = parcel_open(exec(&f, NULL, 0, lines, 2), &messages);
    r = reader_of(messages);
    CHECK(str_equal(reply, STR("*2\r\n+OK\r\n$-1\r\n")));
    check_message(&r, 1, "c", "2");

    /* Undone, and one that may not write: nothing leaves. */
    CHECK(apply(&f, "EVAL \"redis.call('PUBLISH', 'a', '1') while true do end\" 0").at[0] == '-');
    CHECK(apply(&f, "EVAL_RO \"redis.call('PUBLISH', 'a', '1')\" 0").at[0] == '-');
    CHECK(apply(&f, "GET k").at[0] == '$');
    fixture_done(&f);
}

TEST(scripts, see_no_time_pass)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_STR(apply(&f, "EVAL \"redis.call('set','a','1','px','1') redis.call('debug','sleep','1') "
                        "return redis.call('exists','a')\" 0"),
              ":1\r\n");
    f.now_us += 1000;
    CHECK_STR(apply(&f, "EXISTS a"), ":0\r\n");
    fixture_done(&f);
}

static void expect_undone(struct kv_fixture *f, const char *line)
{
    u64 before;

    apply(f, "SET a 1 PX 100000000");
    apply(f, "DEL b");
    apply(f, "RPUSH l x y");
    before = f->kv->dbs[0].keys;
    str reply = apply(f, line);
    if (reply.len < 7 || memcmp(reply.at, "-TOOBIG", 7)) fail_msg("%s: %.*s", line, STR_ARG(reply));
    CHECK_STR(apply(f, "GET a"), "$1\r\n1\r\n");
    CHECK_STR(apply(f, "EXISTS b c"), ":0\r\n");
    CHECK_STR(apply(f, "LRANGE l 0 -1"), "*2\r\n$1\r\nx\r\n$1\r\ny\r\n");
    CHECK_EQ(f->kv->dbs[0].keys, before);
    CHECK_STR(apply(f, "DEL l"), ":1\r\n");
}

#define WRITES                                                                                     \
    "redis.call('set','a','2') redis.call('set','b','3') redis.call('lpush','l','z') "             \
    "redis.call('rpush','c','1') "

TEST(scripts, leave_nothing_when_they_do_not_end)
{
    struct kv_fixture f;

    fixture_init(&f);
    expect_undone(&f, "EVAL \"" WRITES "while true do end\" 0");
    expect_undone(&f, "EVAL \"" WRITES "while true do pcall(redis.call,'incr','d') end\" 0");
    expect_undone(&f, "EVAL \"" WRITES "while true do redis.call('lpush','l','z') end\" 0");
    expect_undone(&f, "EVAL \"" WRITES "local s='x' for i=1,40 do s=s..s end\" 0");
    expect_undone(&f, "EVAL \"" WRITES
                      "local t={} for i=1,50 do t[i]=string.rep('x',1000000) end return t\" 0");
    fixture_done(&f);
}

TEST(scripts, say_what_stays_when_they_have_emptied_a_database)
{
    struct kv_fixture f;

    fixture_init(&f);
    f.apply_ver = ENTRY_APPLY_VER;
    apply(&f, "SET a 1");
    str reply = apply(
        &f, "EVAL \"redis.call('flushdb') redis.call('set','b','1') while true do end\" 0");
    CHECK(memmem(reply.at, reply.len, "up to its last FLUSHALL", 23));
    CHECK_STR(apply(&f, "EXISTS a b"), ":0\r\n");
    fixture_done(&f);
}

TEST(scripts, of_a_transaction_share_its_steps)
{
    static const char *const lines[] = {"SET before 1", "EVAL \"while true do end\" 0",
                                        "EVAL \"return 1\" 0", "SET behind 1"};
    struct kv_fixture f;

    fixture_init(&f);
    str reply = exec(&f, NULL, 0, lines, 4);
    CHECK(reply.len > 7 && !memcmp(reply.at, "-TOOBIG", 7));
    CHECK_STR(apply(&f, "GET before"), "$-1\r\n");
    fixture_done(&f);
}

TEST(scripts, compute_by_the_rules_of_their_entry)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_STR(apply(&f, "EVAL \"return 1e17 % 3\" 0"), ":0\r\n");
    CHECK_STR(read_now(&f, "EVAL_RO \"return 1e17 % 3\" 0"), ":0\r\n");
    f.apply_ver = ENTRY_APPLY_VER_2;
#ifdef __aarch64__
    CHECK_STR(apply(&f, "EVAL \"return 1e17 % 3\" 0"), ":4\r\n");
#else
    CHECK_STR(apply(&f, "EVAL \"return 1e17 % 3\" 0"), ":0\r\n");
#endif
    fixture_done(&f);
}

TEST(scripts, that_read_change_nothing)
{
    struct kv_fixture f;
    bool need_tick;

    fixture_init(&f);
    apply(&f, "SET a 1 PX 5");
    u64 before = digest(&f);
    CHECK_STR(read_now(&f, "EVAL_RO \"return redis.call('get',KEYS[1])\" 1 a"), "$1\r\n1\r\n");
    (void)read_at(&f, "EVAL_RO \"return redis.call('get',KEYS[1])\" 1 a", 10000, &need_tick);
    CHECK(need_tick); /* whether it has expired is the log's to say */
    CHECK(digest(&f) == before);
    fixture_done(&f);
}

/* ---- bodies ---- */

TEST(bodies, are_there_after_a_start)
{
    struct kv_fixture f;
    struct rows rows = {0};

    fixture_init(&f);
    apply(&f, "EVAL \"return 1\" 0");
    apply(&f,
          "FUNCTION LOAD \"#!lua name=l\\nredis.register_function('f',function() return 5 end)\"");
    apply(&f, "SCRIPT LOAD \"return 2\"");
    CHECK_EQ(checkpoint(&f, &rows), 3);
    CHECK_EQ(checkpoint(&f, &rows), 0); /* only what has changed */
    u64 before = digest(&f);
    start_again(&f, &rows);
    CHECK(digest(&f) == before);
    CHECK_STR(apply(&f, sha_of_one), ":1\r\n");
    CHECK_STR(apply(&f, "FCALL f 0"), ":5\r\n");

    apply(&f, "SCRIPT FLUSH");
    CHECK_EQ(checkpoint(&f, &rows), 2);
    f.machine->ops->local_rows->each(f.machine, MACHINE_ROWS_FAILED, NULL,
                                     NULL); /* the disk was full */
    apply(&f, "FUNCTION DELETE l");
    CHECK_EQ(checkpoint(&f, &rows), 3);
    CHECK_EQ(checkpoint(&f, &rows), 0);
    start_again(&f, &rows);
    CHECK_STR(apply(&f, sha_of_one), "-NOSCRIPT No matching script. Please use EVAL.\r\n");
    CHECK_STR(apply(&f, "FCALL f 0"), "-ERR Function not found\r\n");
    kept_done(&rows.kept);
    fixture_done(&f);
}

TEST(bodies, count_in_digests)
{
    struct kv_fixture a, b;

    fixture_init(&a);
    fixture_init(&b);
    apply(&a, "EVAL \"return 1\" 0");
    apply(&b, "EVAL \"return 2\" 0");
    CHECK(digest(&a) != digest(&b));
    fixture_done(&a);
    fixture_done(&b);
}

TEST(bodies, that_came_with_an_eval_are_forgotten_in_time)
{
    struct kv_fixture f;
    char line[64];

    fixture_init(&f);
    apply(&f, "SCRIPT LOAD \"return 'loaded'\"");
    for (int i = 0; i < 600; i++) {
        snprintf(line, sizeof line, "EVAL \"return %d\" 0", i);
        apply(&f, line);
    }
    CHECK_STR(apply(&f, sha_of_one), "-NOSCRIPT No matching script. Please use EVAL.\r\n");
    CHECK_STR(apply(&f, "EVALSHA 4ca238f611c9d0ae4e9a75a5dbac22aedc1e44d0 0"), /* return 599 */
              "-NOSCRIPT No matching script. Please use EVAL.\r\n");
    CHECK_EQ(f.machine ? kv_machine_of(f.machine)->kept.count : 0, 601);
    fixture_done(&f);
}

static str load_long(struct kv_fixture *f, u32 number)
{
    struct buf text = {0};

    buf_printf(&text, "return %u --", number);
    memset(buf_reserve(&text, 1000 * 1000), 'x', 1000 * 1000);
    buf_extend(&text, 1000 * 1000);
    str words[] = {STR("SCRIPT"), STR("LOAD"), buf_str(&text)};
    buf_clear(&f->body);
    entry_encode_command(0, words, 3, &f->body);
    str reply = fixture_apply(f, ENTRY_COMMAND);
    buf_done(&text);
    return reply;
}

/* As many as there is room for, and an error with a name behind that. */
TEST(bodies, have_a_limit)
{
    struct kv_fixture f;
    u32 taken = 0;

    fixture_init(&f);
    while (load_long(&f, taken).at[0] == '$') taken++;
    CHECK_EQ(taken, 16);
    CHECK(!memcmp(f.out.data, "-TOOBIG limit=scripts.bytes", 27));
    apply(&f, "SCRIPT FLUSH");
    CHECK(load_long(&f, taken).at[0] == '$');
    fixture_done(&f);
}

/* ---- replicas ---- */

/* One has run other scripts before and has started again in between. */
TEST(scripts, come_to_the_same_on_all_replicas)
{
    static const char *const lines[] = {
        "EVAL \"return redis.call('set',KEYS[1],math.random(1000000))\" 1 a",
        "EVAL \"return redis.call('set',KEYS[1],tostring({})..tostring(redis.call('time')[2]))\" 1 "
        "b",
        "EVAL \"local t={} for i=1,99 do t['k'..i]=i end for k in pairs(t) do "
        "redis.call('append','c',k) end\" 0",
        "EVAL \"local n=0 while true do n=n+1 redis.call('set','d',n) end\" 0",
        "EVAL \"for i=1,100 do redis.call('zadd','e',math.sin(i),i) end return "
        "redis.call('zrange','e',0,-1)\" 0",
        "EVAL \"redis.call('set','f',cjson.encode({a=1,b={2,3}})) return "
        "cmsgpack.pack({1,2,{x=1}})\" 0",
    };
    struct kv_fixture a, b;
    struct rows rows = {0};

    fixture_init(&a);
    fixture_init(&b);
    for (int i = 0; i < 30; i++)
        (void)read_now(&b, "EVAL_RO \"return tostring({})..math.random()\" 0");
    for (int round = 0; round < 3; round++) {
        for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
            str reply = apply(&a, lines[i]);
            CHECK(str_equal(apply(&b, lines[i]), reply));
            CHECK(digest(&a) == digest(&b));
            (void)read_now(&b, "EVAL_RO \"cjson.encode_max_depth(1) return tostring({})\" 0");
        }
        checkpoint(&b, &rows);
        start_again(&b, &rows);
    }
    kept_done(&rows.kept);
    fixture_done(&a);
    fixture_done(&b);
}

TEST_MAIN(RUN(scripts, keep_what_they_wrote_before_an_error),
          RUN(scripts, compute_by_the_rules_of_their_entry), RUN(scripts, see_replies_of_each_type),
          RUN(scripts, name_the_command_that_they_cannot_use),
          RUN(scripts, publish_with_their_reply), RUN(scripts, see_no_time_pass),
          RUN(scripts, leave_nothing_when_they_do_not_end),
          RUN(scripts, say_what_stays_when_they_have_emptied_a_database),
          RUN(scripts, of_a_transaction_share_its_steps), RUN(scripts, that_read_change_nothing),
          RUN(scripts, come_to_the_same_on_all_replicas), RUN(bodies, are_there_after_a_start),
          RUN(bodies, count_in_digests), RUN(bodies, that_came_with_an_eval_are_forgotten_in_time),
          RUN(bodies, have_a_limit))
