/* Whatever a writer asks for comes to an answer, and to the same one at a member that was restarted meanwhile: what one of them cannot run
 * would end all of them, and for ever, as it is in their logs. */
#include "model/ledger/testing/machine_fixture.h"

#include "base/prng.h"
#include "model/kv/redis/command.h"

#include <string.h>

enum { SEEDS = 12, STEPS = 150, ARGS = 12 };

static const char *const words[] = {
    "k",      "n",    "l",    "k2",     "a",      "",      "0",     "1",       "2",
    "-1",     "5",    "1.5",  "10",     "100000", "nan",   "+inf",  "(1",      "-",
    "+",      "*",    "$",    ">",      "0-1",    "ex",    "px",    "nx",      "xx",
    "get",    "set",  "u8",   "i64",    "#0",     "by",    "left",  "right",   "incrby",
    "maxlen", "~",    "=",    "count",  "match",  "limit", "store", "sum",     "load",
    "dump",   "list", "help", "string", "type",   "ids",   "async", "streams", "fields"};

static const char library[] =
    "#!lua name=l\n"
    "local function text(r) return type(r) == 'table' and cjson.encode(r) or tostring(r) end\n"
    "redis.register_function('any', function(k, a) return text(redis.pcall(unpack(a))) end)\n"
    "redis.register_function('keeps', function(k, a)\n"
    "  local r = text(redis.pcall(unpack(a))) redis.call('set', k[1], r) return r end)\n"
    "redis.register_function('elsewhere', function(k, a)\n"
    "  redis.call('select', 5) local r = redis.call('incr', k[1]) redis.call('select', 0)\n"
    "  return redis.call('set', k[1], r) end)\n";

struct call {
    str argv[ARGS];
    u32 argc;
};

static void add(struct call *c, const char *word) { c->argv[c->argc++] = str_of(word); }

/* Any command, by itself or in a function. */
static void choose(struct prng *p, struct call *c)
{
    static const char *const functions[] = {"any", "keeps", "elsewhere"};
    u64 function = prng_below(p, 2 * ARRAY_LEN(functions));

    *c = (struct call){0};
    if (function < ARRAY_LEN(functions)) {
        add(c, "fcall");
        add(c, functions[function]);
        add(c, "1");
        add(c, words[prng_below(p, 3)]);
    }
    add(c, kv_commands.rows[prng_below(p, kv_commands.count)].name);
    for (u64 more = prng_below(p, 6); more; more--) add(c, words[prng_below(p, ARRAY_LEN(words))]);
}

/* By a program of his own a writer may send anything. */
static void spoil(struct prng *p, struct buf *entries)
{
    for (u64 bytes = prng_below(p, 3) + 1; bytes; bytes--)
        buf_bytes(entries)[prng_below(p, size_min(entries->len, 120))] = (u8)prng_next(p);
}

static void run(struct fixture *f, const struct buf *entries)
{
    struct digest hash = add_request(f, ++f->number, entries);
    /* It CHECKs that the batch could be run. */
    run_batch(f, &hash, 1, PBFT_MARKED | (f->number % 3 ? PBFT_RULES_2 : 0));
}

TEST(requests, have_one_answer_whatever_they_are)
{
    const str load[] = {STR("function"), STR("load"), str_of(library)};

    for (u64 seed = 1; seed <= SEEDS; seed++) {
        struct fixture f[2];
        struct ledger_position at[2];
        struct prng p;
        struct call c;

        prng_init(&p, seed, 1);
        for (u32 i = 0; i < 2; i++) {
            setup(&f[i]);
            CHECK_STR(run_command(&f[i], ++f[i].number, load, 3), "$1\r\nl\r\n");
        }
        for (u32 step = 0; step < STEPS; step++) {
            struct buf entries = {0};
            choose(&p, &c);
            add_command(&entries, c.argv, c.argc);
            if (prng_below(&p, 4) == 0) spoil(&p, &entries);
            if (prng_below(&p, 8) == 0) restart(&f[1]);
            for (u32 i = 0; i < 2; i++) run(&f[i], &entries);
            CHECK(str_equal(buf_str(&f[0].reply), buf_str(&f[1].reply)));
            buf_done(&entries);
        }
        for (u32 i = 0; i < 2; i++) {
            ledger_position(f[i].machine, &at[i]);
            teardown(&f[i]);
        }
        CHECK(digest_equal(&at[0].state, &at[1].state));
    }
}

TEST(requests, run_by_the_apply_rules_of_their_batch)
{
    const str load[] = {
        STR("function"), STR("load"),
        STR("#!lua name=l\nserver.register_function('f', function() return 7 end)")};
    struct fixture f;

    setup(&f);
    CHECK_STR(run_words(&f, "set k v"), "+OK\r\n");
    CHECK(mem_equal(run_words(&f, "delex k").at, "-ONEKEY there is no such command", 32));
    CHECK_STR(run_words(&f, "set k w ifne x"), "-ERR syntax error\r\n");
    CHECK_STR(run_words(&f, "set k w ifeq v"), "+OK\r\n");
    CHECK_EQ(run_command(&f, ++f.number, load, 3).at[0], '-');
    f.rules = PBFT_RULES_2;
    CHECK_STR(run_words(&f, "delex k ifeq w"), ":1\r\n");
    CHECK_STR(run_command(&f, ++f.number, load, 3), "$1\r\nl\r\n");
    restart(&f);
    f.rules = 0; /* a primary that does not know the level yet */
    CHECK_EQ(run_words(&f, "fcall f 0").at[0], '-');
    f.rules = PBFT_RULES_2;
    CHECK_STR(run_words(&f, "fcall f 0"), ":7\r\n");
    f.rules = PBFT_RULES_3;
    CHECK_STR(run_words(&f, "fcall f 0"), ":7\r\n");
    teardown(&f);
}

/* As many as fit into what the members tell each other of them. */
TEST(libraries, that_are_too_many_are_refused)
{
    struct fixture f;
    struct buf code = {0};
    u32 taken = 0;

    setup(&f);
    for (bool is_taken = true; is_taken; taken += is_taken) {
        buf_clear(&code);
        buf_printf(&code,
                   "#!lua name=l%u\nredis.register_function('f%u', function() return 1 end)--",
                   taken, taken);
        memset(buf_reserve(&code, 900000), 'x', 900000);
        buf_extend(&code, 900000);
        const str load[] = {STR("function"), STR("load"), buf_str(&code)};
        is_taken = run_command(&f, ++f.number, load, 3).at[0] == '$';
        restart(&f);
        CHECK_STR(run_words(&f, "fcall f0 0"), ":1\r\n");
    }
    CHECK_EQ(taken, 6);
    CHECK_EQ(run_words(&f, "fcall f6 0").at[0], '-');
    buf_done(&code);
    teardown(&f);
}

TEST(answers, have_an_end)
{
    const str get[] = {STR("get"), STR("long")}, count[] = {STR("incr"), STR("n")};
    struct buf entries = {0}, text = {0};
    struct fixture f;

    setup(&f);
    memset(buf_reserve(&text, MIB), 'x', MIB);
    buf_extend(&text, MIB);
    const str set[] = {STR("set"), STR("long"), buf_str(&text)};
    CHECK_STR(run_command(&f, ++f.number, set, 3), "+OK\r\n");
    for (u32 i = 0; i < 40; i++) add_command(&entries, get, 2);
    add_command(&entries, count, 2);
    run(&f, &entries);
    CHECK(f.reply.len < LEDGER_REPLIES_MAX + 16 * KIB);
    CHECK(
        mem_equal(buf_bytes(&f.reply) + f.reply.len - 117, ":1\r\n", 4)); /* before the statement */
    buf_done(&entries);
    buf_done(&text);
    teardown(&f);
}

/* The first of those without an answer is sent again, when the writer has said that all before it have one. */
TEST(requests, run_once_also_when_those_before_are_forgotten)
{
    const str incr[] = {STR("incr"), STR("n")};
    struct fixture f;

    setup(&f);
    CHECK_STR(run_command(&f, 1, incr, 2), ":1\r\n");
    CHECK_STR(run_command(&f, 2, incr, 2), ":2\r\n");
    f.number = 1; /* answered */
    CHECK_STR(run_command(&f, 3, incr, 2), ":3\r\n");
    CHECK_EQ(run_command(&f, 2, incr, 2).len, 0);
    teardown(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {RUN(requests, have_one_answer_whatever_they_are),
                                       RUN(requests, run_by_the_apply_rules_of_their_batch),
                                       RUN(libraries, that_are_too_many_are_refused),
                                       RUN(requests, run_once_also_when_those_before_are_forgotten),
                                       RUN(answers, have_an_end)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
