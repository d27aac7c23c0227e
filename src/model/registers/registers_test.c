/* A replica's rows, and clients' commands on one register. */
#include "base/mem.h"
#include "base/prng.h"
#include "base/testing/test.h"
#include "replica/machine/entry.h"
#include "model/registers/registers.h"

#include <stdio.h>

struct fixture {
    struct kvs_image *image;
    struct kvs *kvs;
    struct store *store;
    struct machine *machine;
    struct buf reply;
};

static struct paxos_said ask(struct fixture *f, const struct paxos_ask *what)
{
    struct paxos_ask told = *what;
    told.epoch = 1;
    struct rcbuf *bytes = register_entry(STR("k"), &told);
    struct paxos_said said;
    struct entry e;
    bool need_tick;

    buf_clear(&f->reply);
    CHECK_OK(entry_decode(rcbuf_str(bytes), &e));
    if (what->kind == PAXOS_READ)
        CHECK_OK(f->machine->ops->read(f->machine, &e, 1, 1, &f->reply, &need_tick));
    else
        CHECK_OK(f->machine->ops->apply(f->machine, &e, 1, &f->reply));
    rcbuf_unref(bytes);
    CHECK_OK(register_said_decode(buf_str(&f->reply), &said));
    return said;
}

static void setup(struct fixture *f)
{
    struct store_options so = {.part = 3, .by_key = true, .memory_bytes_max = MIB};

    *f = (struct fixture){.image = kvs_image_new()};
    f->kvs = kvs_memory_open(f->image);
    f->store = store_new(f->kvs, &so);
    f->machine = registers_machine_new(f->store, &(struct register_options){.keyspace_first = 7});
    (void)ask(f, &(struct paxos_ask){.kind = PAXOS_TELL});
}

static void teardown(struct fixture *f)
{
    f->machine->ops->free(f->machine);
    store_free(f->store);
    f->kvs->ops->close(f->kvs);
    kvs_image_free(f->image);
    buf_done(&f->reply);
}

static const struct ballot none, one = {1, 1}, two = {2, 1}, three = {3, 1};

TEST(commands, that_no_keyspace_has_are_refused)
{
    struct buf body = {0}, key = {0}, refusal = {0};
    const str words[] = {STR("no such command"), STR("a")};

    entry_encode_command(0, words, 2, &body);
    CHECK(
        !register_of(&(struct entry){.op = ENTRY_COMMAND, .body = buf_str(&body)}, &key, &refusal));
    CHECK_EQ(memcmp(refusal.data, "-ONEKEY", 7), 0);
    buf_done(&body);
    buf_done(&key);
    buf_done(&refusal);
}

TEST(replica, keeps_what_it_promised_and_accepted)
{
    static const u8 bytes[10] = {'a'}, others[10] = {'b'}; /* of two times, and deleted */
    const str a = str_from(bytes, sizeof bytes), b = str_from(others, sizeof others);
    struct fixture f;

    setup(&f);
    struct paxos_said said = ask(&f, &(struct paxos_ask){.kind = PAXOS_READ});
    CHECK(said.agrees && ballot_equal(said.accepted, none) && !said.state.len);
    CHECK(ask(&f, &(struct paxos_ask){.kind = PAXOS_PREPARE, .ballot = two}).agrees);
    CHECK(!ask(&f, &(struct paxos_ask){.kind = PAXOS_ACCEPT, .ballot = one, .state = a}).agrees);
    CHECK(
        ask(&f, &(struct paxos_ask){.kind = PAXOS_ACCEPT, .ballot = two, .next = three, .state = b})
            .agrees);
    said = ask(&f, &(struct paxos_ask){.kind = PAXOS_READ});
    CHECK(ballot_equal(said.accepted, two) && ballot_equal(said.promised, three));
    CHECK(str_equal(said.state, b));
    said = ask(&f, &(struct paxos_ask){.kind = PAXOS_READ, .have = two});
    CHECK_EQ(said.state.len, 0); /* who has it is not told again */
    teardown(&f);
}

/* Asks for these one-byte keys, and returns the number of answers. Borrowed from the fixture. */
static u32 read_together(struct fixture *f, const char *keys, struct paxos_said *out)
{
    struct buf reads = {0};
    struct entry e;
    bool need_tick;
    u32 count = 0;

    for (; *keys; keys++) register_reads_add(&reads, str_from(keys, 1), none);
    struct rcbuf *bytes = register_reads_entry(1, buf_str(&reads));
    buf_clear(&f->reply);
    CHECK_OK(entry_decode(rcbuf_str(bytes), &e));
    CHECK_OK(f->machine->ops->read(f->machine, &e, 1, 1, &f->reply, &need_tick));
    for (struct reader in = reader_of(buf_str(&f->reply)); reader_left(&in);)
        CHECK_OK(register_said_decode(reader_str(&in, reader_u32(&in)), &out[count++]));
    rcbuf_unref(bytes);
    buf_done(&reads);
    return count;
}

static void accept_text(struct fixture *f, struct ballot ballot, size_t bytes)
{
    struct register_state *s = mem_zalloc(sizeof *s);
    u8 *text = mem_zalloc(bytes);
    struct buf state = {0};

    s->is_there = true;
    s->text = str_from(text, bytes);
    register_encode(s, &state);
    struct paxos_ask accept = {.kind = PAXOS_ACCEPT, .ballot = ballot, .state = buf_str(&state)};
    CHECK(ask(f, &accept).agrees);
    buf_done(&state);
    mem_free(text);
    mem_free(s);
}

TEST(replica, answers_several_reads_in_order_up_to_the_reply_limit)
{
    struct paxos_said said[3];
    struct fixture f;

    setup(&f);
    accept_text(&f, one, REGISTER_READS_REPLY_BYTES / 2);
    CHECK_EQ(read_together(&f, "xkk", said), 2);
    CHECK(said[0].agrees && ballot_equal(said[0].accepted, none) && !said[0].state.len);
    CHECK(said[1].agrees && ballot_equal(said[1].accepted, one));
    accept_text(&f, two, REGISTER_BYTES_MAX);
    CHECK_EQ(read_together(&f, "kx", said), 1);
    CHECK(said[0].state.len > REGISTER_BYTES_MAX);
    f.machine->ops->loss.lost(f.machine, 1);
    CHECK_EQ(read_together(&f, "kx", said), 2);
    CHECK(!said[0].agrees && !said[1].agrees);
    teardown(&f);
}

/* It is in the log, and would come again at each start. */
TEST(replica, goes_on_behind_what_is_no_message)
{
    static const char *const bodies[] = {"", "x", "\0\3\0\0\0\377\377\377\377"};
    struct paxos_ask broken = {
        .kind = PAXOS_ACCEPT, .epoch = 1, .ballot = one, .state = STR("no state")};
    struct rcbuf *bytes = register_entry(STR("k"), &broken);
    struct fixture f;
    struct entry e;

    setup(&f);
    for (u32 i = 0; i < ARRAY_LEN(bodies); i++) {
        e = (struct entry){.op = ENTRY_COMMAND, .body = str_from(bodies[i], i ? 8 * i - 7 : 0)};
        CHECK_OK(f.machine->ops->apply(f.machine, &e, 1, &f.reply));
    }
    CHECK_OK(entry_decode(rcbuf_str(bytes), &e));
    CHECK_OK(f.machine->ops->apply(f.machine, &e, 1, &f.reply));
    CHECK(!ask(&f, &(struct paxos_ask){.kind = PAXOS_READ}).accepted.time);
    rcbuf_unref(bytes);
    teardown(&f);
}

TEST(replica, takes_part_in_nothing_after_it_lost_its_promises)
{
    struct fixture f;

    setup(&f);
    f.machine->ops->loss.lost(f.machine, 5);
    CHECK(!ask(&f, &(struct paxos_ask){.kind = PAXOS_READ}).agrees);
    CHECK(!ask(&f, &(struct paxos_ask){.kind = PAXOS_PREPARE, .ballot = two}).agrees);
    teardown(&f);
}

static void note_found(void *context, const struct register_found *found)
{
    *(enum register_past *)context = found->is;
}

static enum register_past find_past(struct fixture *f, u64 now_us)
{
    enum register_past found = 0;
    struct register_look look = {.now_us = now_us, .rows = 10, .fn = note_found, .context = &found};

    CHECK_OK(registers_machine_find_past(f->machine, &look));
    return found;
}

/* One insane clock must not use up the numbers that ballots have. */
TEST(replica, promises_nothing_that_is_hours_ahead)
{
    struct ballot far = {hlc_from_us(2 * 3600 * 1000000ULL), 1};
    struct fixture f;

    setup(&f);
    CHECK(!ask(&f, &(struct paxos_ask){.kind = PAXOS_PREPARE, .ballot = far}).agrees);
    CHECK(!ask(&f, &(struct paxos_ask){.kind = PAXOS_ACCEPT, .ballot = one, .next = far}).agrees);
    far.time /= 4;
    CHECK(ask(&f, &(struct paxos_ask){.kind = PAXOS_PREPARE, .ballot = far}).agrees);
    teardown(&f);
}

TEST(replica, forgets_by_itself_a_promise_that_nobody_used)
{
    struct ballot late = {hlc_from_us(1000), 1};
    struct fixture f;
    struct register_stats stats;

    setup(&f);
    ask(&f, &(struct paxos_ask){.kind = PAXOS_PREPARE, .ballot = late});
    CHECK_EQ(find_past(&f, 1000 + REGISTER_LIFE_US), 0);
    CHECK_EQ(find_past(&f, 1001 + REGISTER_LIFE_US), REGISTER_BLANK);
    CHECK(ask(&f, &(struct paxos_ask){.kind = PAXOS_FORGET}).agrees);
    CHECK(registers_machine_stats(f.machine, &stats) && !stats.rows && !stats.passing);
    CHECK(!ask(&f, &(struct paxos_ask){.kind = PAXOS_ACCEPT, .ballot = late}).agrees);
    teardown(&f);
}

TEST(replica, finds_registers_whose_time_has_ended)
{
    struct register_state *s = mem_zalloc(sizeof *s);
    struct buf bytes = {0};
    struct fixture f;

    setup(&f);
    s->is_there = true;
    s->end_us = 50;
    register_encode(s, &bytes);
    ask(&f, &(struct paxos_ask){.kind = PAXOS_ACCEPT, .ballot = one, .state = buf_str(&bytes)});
    CHECK_EQ(find_past(&f, 50), 0);
    CHECK_EQ(find_past(&f, 51), REGISTER_ENDED);
    CHECK(!ask(&f, &(struct paxos_ask){.kind = PAXOS_FORGET, .ballot = one}).agrees);
    teardown(&f);
    mem_free(s);
    buf_done(&bytes);
}

/* Requests that were made before it was deleted may come again until the floor that all are told. */
TEST(replica, that_missed_a_deletion_has_the_floor_of_the_others)
{
    struct paxos_ask forget = {.kind = PAXOS_FORGET, .ballot = one, .next = three};
    struct fixture f;

    setup(&f);
    CHECK(ask(&f, &forget).agrees);
    CHECK(!ask(&f, &(struct paxos_ask){.kind = PAXOS_PREPARE, .ballot = two}).agrees);
    forget.next.time = hlc_from_us(2 * 3600 *
                                   1000000ULL); /* whose clock is insane is not believed */
    CHECK(!ask(&f, &forget).agrees);
    teardown(&f);
}

TEST(replica, forgets_a_deleted_register_but_not_its_promise)
{
    struct fixture f;
    struct register_state *s = mem_zalloc(sizeof *s);
    struct buf gone = {0};
    struct register_stats stats;

    setup(&f);
    s->time_us = 50;
    register_encode(s, &gone);
    ask(&f, &(struct paxos_ask){
                .kind = PAXOS_ACCEPT, .ballot = one, .next = two, .state = buf_str(&gone)});
    CHECK_EQ(find_past(&f, 50), 0);
    CHECK_EQ(find_past(&f, 60), REGISTER_GONE);
    CHECK(!ask(&f, &(struct paxos_ask){.kind = PAXOS_FORGET, .ballot = two}).agrees);
    CHECK(ask(&f, &(struct paxos_ask){.kind = PAXOS_FORGET, .ballot = one, .next = three}).agrees);
    CHECK(registers_machine_stats(f.machine, &stats) && !stats.rows && !stats.passing);
    CHECK(!ask(&f, &(struct paxos_ask){.kind = PAXOS_ACCEPT, .ballot = two}).agrees);
    CHECK(!ask(&f, &(struct paxos_ask){.kind = PAXOS_PREPARE, .ballot = three}).agrees);
    teardown(&f);
    mem_free(s);
    buf_done(&gone);
}

/* ---- commands ---- */

struct table {
    struct runner *runner;
    struct register_state *state;
    struct buf reply;
    u64 now_us;
};

/* Words are parted by spaces. */
static str say(struct table *t, const char *line, bool *changes)
{
    str argv[12];
    struct buf name = {0}, refusal = {0}, body = {0};
    u32 argc = 0;

    for (const char *at = line; *at; argc++) {
        size_t len = strcspn(at, " ");
        argv[argc] = str_from(at, len);
        at += len + (at[len] == ' ');
    }
    entry_encode_command(0, argv, argc, &body);
    struct entry e = {.op = ENTRY_COMMAND, .body = buf_str(&body)};
    buf_clear(&t->reply);
    *changes = register_of(&e, &name, &refusal) &&
               runner_run(t->runner, t->state, t->now_us, &e, &t->reply);
    buf_append_str(&t->reply, buf_str(&refusal));
    buf_done(&name);
    buf_done(&refusal);
    buf_done(&body);
    return buf_str(&t->reply);
}

TEST(commands, run_on_one_register)
{
    static const struct {
        const char *line, *reply;
        bool changes;
    } told[] = {
        {"GET k", "$-1\r\n", false},
        {"SETNX k a", ":1\r\n", true},
        {"SETNX k b", ":0\r\n", false},
        {"SET k a", "+OK\r\n", false},
        {"SET k b IFEQ x", "$-1\r\n", false},
        {"SET k b IFEQ a", "+OK\r\n", true},
        {"SET k c GET IFEQ x", "$1\r\nb\r\n", false},
        {"Q.CAS k x c", ":0\r\n", false},
        {"Q.CAS k b 10", ":1\r\n", true},
        {"INCRBY k 5", ":15\r\n", true},
        {"APPEND k 0", ":3\r\n", true},
        {"GETSET k z", "$3\r\n150\r\n", true},
        {"EXPIRE k 100", ":1\r\n", true},
        {"TTL k", ":100\r\n", false},
        {"DEL k", ":1\r\n", true},
        {"SET k z XX", "$-1\r\n", false},
        {"SET k b IFEQ a", "$-1\r\n", false},
        {"SET k ifeq IFNE ifeq EX 5", "+OK\r\n", true},
        {"SET k v XX IFEQ ifeq", "+OK\r\n", true},
        {"DIGEST k", "$16\r\nf7042be43fb80714\r\n", false},
        {"DELIFEQ k x", ":0\r\n", false},
        {"DELEX k IFDEQ f7042be43fb80714", ":1\r\n", true},
        {"INCREX k BYINT 5 UBOUND 3 SATURATE", "*2\r\n:3\r\n:3\r\n", true},
        {"SETBIT k 100000000 1",
         "-ERR bit offset is not an integer or out of range: a register holds at most 1 MiB\r\n",
         false},
    };
    struct table t = {.runner = runner_new(), .state = mem_zalloc(sizeof *t.state)};

    t.now_us = 1000000;
    for (u32 i = 0; i < ARRAY_LEN(told); i++) {
        bool changes;
        str reply = say(&t, told[i].line, &changes);
        if (!str_equal(reply, str_of(told[i].reply)) || changes != told[i].changes)
            fail_msg("%s: %.*s", told[i].line, STR_ARG(reply));
    }
    runner_free(t.runner);
    mem_free(t.state);
    buf_done(&t.reply);
}

/* Those that need no keyspace end as they do in one, which the longer key has. */
TEST(commands, that_are_plain_end_as_all_others)
{
    static const char *const lines[] = {"set K a",        "set K a",      "get K",     "set K b",
                                        "del K",          "get K",        "SET K 5",   "incr K",
                                        "Get K",          "expire K 100", "get K",     "set K 6",
                                        "pexpire K 1000", "get K",        "append K x"};
    struct table t[2] = {{.now_us = 1000000}, {.now_us = 1000000}};
    char keys[2][1200] = {"k"};
    struct prng p;

    prng_init(&p, 1, 1);
    memset(keys[1], 'k', sizeof keys[1] - 1);
    for (u32 i = 0; i < 2; i++) {
        t[i].runner = runner_new();
        t[i].state = mem_zalloc(sizeof *t[i].state);
    }
    for (u32 step = 0; step < 3000; step++) {
        const char *line = lines[prng_below(&p, ARRAY_LEN(lines))], *at = strchr(line, 'K');
        bool changes[2];
        for (u32 i = 0; i < 2; i++) {
            char text[1300];
            snprintf(text, sizeof text, "%.*s%s%s", (int)(at - line), line, keys[i], at + 1);
            t[i].now_us += 100000;
            (void)say(&t[i], text, &changes[i]);
        }
        CHECK(str_equal(buf_str(&t[0].reply), buf_str(&t[1].reply)));
        CHECK_EQ(changes[0], changes[1]);
        CHECK_EQ(t[0].state->is_there, t[1].state->is_there);
        CHECK_EQ(t[0].state->end_us, t[1].state->end_us);
        CHECK(!t[0].state->is_there || str_equal(t[0].state->text, t[1].state->text));
    }
    for (u32 i = 0; i < 2; i++) {
        runner_free(t[i].runner);
        mem_free(t[i].state);
        buf_done(&t[i].reply);
    }
}

TEST(commands, find_a_register_gone_behind_its_end)
{
    struct table t = {.runner = runner_new(), .state = mem_zalloc(sizeof *t.state)};
    bool changes;

    t.now_us = 1000000;
    say(&t, "SET k a PX 50", &changes);
    t.now_us += 49999;
    CHECK_STR(say(&t, "GET k", &changes), "$1\r\na\r\n");
    CHECK(!changes);
    t.now_us += 2;
    CHECK_STR(say(&t, "GET k", &changes), "$-1\r\n");
    CHECK(changes); /* that has to be chosen before it is told */
    runner_free(t.runner);
    mem_free(t.state);
    buf_done(&t.reply);
}

/* A kept text is where the one before the latest was put: a refused one must not take its place. */
TEST(commands, that_make_a_text_too_long_leave_it_as_it_was)
{
    struct table t = {.runner = runner_new(), .state = mem_zalloc(sizeof *t.state)};
    char far[64];
    bool changes;

    t.now_us = 1000000;
    snprintf(far, sizeof far, "SETRANGE k %llu x", (unsigned long long)REGISTER_BYTES_MAX);
    say(&t, "SET k begun", &changes);
    for (u32 i = 0; i < 3; i++) {
        CHECK(mem_equal(say(&t, far, &changes).at, "-ERR a register", 15));
        CHECK(!changes);
        CHECK_STR(t.state->text, "begun");
    }
    CHECK_STR(say(&t, "GET k", &changes), "$5\r\nbegun\r\n");
    runner_free(t.runner);
    mem_free(t.state);
    buf_done(&t.reply);
}

/* A majority of clocks was months ahead when it was written. */
TEST(commands, run_at_the_time_there_is_and_not_at_that_of_the_register)
{
    struct table t = {.runner = runner_new(),
                      .state = mem_zalloc(sizeof *t.state),
                      .now_us = 90ULL * 86400 * 1000000};
    bool changes;

    say(&t, "SET k wrong", &changes);
    t.state->time_us = t.now_us;
    t.now_us = 1000000;
    say(&t, "SET k a EX 100", &changes);
    CHECK_STR(say(&t, "TTL k", &changes), ":100\r\n");
    t.now_us += 101 * 1000000;
    CHECK_STR(say(&t, "SET k b NX", &changes), "+OK\r\n");
    runner_free(t.runner);
    mem_free(t.state);
    buf_done(&t.reply);
}

TEST(commands, of_several_keys_are_refused_by_name)
{
    static const char *const lines[] = {"MSET a 1 b 2", "DEL a b", "MGET a b", "FLUSHDB", "DBSIZE"};
    struct table t = {0};
    bool changes;

    for (u32 i = 0; i < ARRAY_LEN(lines); i++) {
        str reply = say(&t, lines[i], &changes);
        CHECK(mem_equal(reply.at, "-ONEKEY ", 8));
    }
    str reply = say(&t, "LPUSH l x", &changes);
    CHECK(mem_equal(reply.at, "-ERR 'lpush' is not offered", 26));
    buf_done(&t.reply);
}

TEST_MAIN(RUN(commands, that_no_keyspace_has_are_refused),
          RUN(replica, answers_several_reads_in_order_up_to_the_reply_limit),
          RUN(replica, goes_on_behind_what_is_no_message),
          RUN(replica, keeps_what_it_promised_and_accepted),
          RUN(replica, takes_part_in_nothing_after_it_lost_its_promises),
          RUN(replica, promises_nothing_that_is_hours_ahead),
          RUN(replica, forgets_by_itself_a_promise_that_nobody_used),
          RUN(replica, finds_registers_whose_time_has_ended),
          RUN(replica, that_missed_a_deletion_has_the_floor_of_the_others),
          RUN(replica, forgets_a_deleted_register_but_not_its_promise),
          RUN(commands, run_on_one_register), RUN(commands, that_are_plain_end_as_all_others),
          RUN(commands, find_a_register_gone_behind_its_end),
          RUN(commands, that_make_a_text_too_long_leave_it_as_it_was),
          RUN(commands, run_at_the_time_there_is_and_not_at_that_of_the_register),
          RUN(commands, of_several_keys_are_refused_by_name))
