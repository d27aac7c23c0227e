/* After its fetches, a command on a cold collection reads nothing from the kvs itself. */
#include "model/kv/redis/testing/kv_fixture.h"

#define ELEMENTS 5000

static void fill(struct kv_fixture *f)
{
    static const char *const commands[] = {"HSET h field%u %u", "SADD s member%u other%u",
                                           "RPUSH l element%u %u", "ZADD z %u member%u",
                                           "XADD x * field%u %u"};
    char line[100];

    for (u32 i = 0; i < ELEMENTS; i++) {
        for (u32 k = 0; k < ARRAY_LEN(commands); k++) {
            (void)snprintf(line, sizeof line, commands[k], i, i);
            apply(f, line);
        }
        (void)snprintf(line, sizeof line, "HSET small field%u value", i % 600);
        apply(f, line);
    }
}

static void evict_all(struct kv_fixture *f)
{
    struct store_checkpoint *c = store_freeze(f->store, NULL, 0);

    c->job.run(&c->job);
    CHECK_OK(store_checkpoint_done(c));
    CHECK(store_evict_clean(f->store));
}

/* Starts one round of fetches. False: the command has all its rows. */
static bool start_fetches(struct kv_fixture *f, const char *line)
{
    buf_clear(&f->body);
    fixture_add_command(f, str_of(line));
    struct entry e = {.op = ENTRY_COMMAND, .body = buf_str(&f->body)};
    return f->machine->ops->requests.fetch(f->machine, &e) != 0;
}

static void finish_fetches(struct kv_fixture *f)
{
    for (struct env_job *job; (job = store_next_fetch(f->store));) {
        do job->run(job);
        while (!store_fetch_done(f->store, job));
    }
}

/* Returns the number of reads of the kvs that the command made on its own. */
static u64 run_cold(struct kv_fixture *f, const char *line, bool writes, const char *reply)
{
    u32 rounds = 0;

    evict_all(f);
    for (; start_fetches(f, line); rounds++) finish_fetches(f);
    CHECK(rounds <= 12);
    u64 before = store_stats(f->store)->kvs_reads;
    str got = writes ? apply(f, line) : read_now(f, line);
    CHECK(got.len >= strlen(reply) && mem_equal(got.at, reply, strlen(reply)));
    return store_stats(f->store)->kvs_reads - before;
}

TEST(probe, commands_find_their_pages_in_memory)
{
    static const struct {
        const char *line;
        bool writes;
        const char *reply;
    } cases[] = {
        {"HGET h field77", false, "$2\r\n77"},
        {"HGETALL small", false, "*1200"},
        {"SISMEMBER s member4000", false, ":1"},
        {"LINDEX l 5000", false, "$11\r\nelement2500"},
        {"ZRANGE z 3000 3019", false, "*20\r\n$10\r\nmember3000"},
        {"XRANGE x - + COUNT 3", false, "*3"},
        {"HSET h field78 xx field3000 xxxx", true, ":0"},
        {"HDEL h field79 field2000", true, ":2"},
        {"SREM s member1 other4999", true, ":2"},
        {"LPOP l", true, "$8\r\nelement0"},
        {"RPUSH l last", true, ":10000"},
        {"ZADD z CH 4000.5 member10", true, ":1"},
        {"ZREM z member2000", true, ":1"},
        {"XADD x * field value", true, "$"},
    };
    struct kv_fixture f;

    fixture_init(&f);
    fill(&f);
    for (u32 i = 0; i < ARRAY_LEN(cases); i++)
        if (run_cold(&f, cases[i].line, cases[i].writes, cases[i].reply))
            fail_msg("%s waited for the kvs", cases[i].line);
    fixture_done(&f);
}

TEST(probe, pages_of_a_value_that_was_deleted_meanwhile_are_discarded)
{
    struct kv_fixture f;
    char line[100];

    fixture_init(&f);
    for (u32 i = 0; i < 600; i++) {
        (void)snprintf(line, sizeof line, "HSET h field%u value", i);
        apply(&f, line);
    }
    evict_all(&f);
    (void)read_now(&f, "HLEN h");
    CHECK(start_fetches(&f, "HGETALL h"));
    apply(&f, "DEL h");
    while (store_tidy(f.store, 100)) continue;
    u64 resident = store_stats(f.store)->rows_resident;
    finish_fetches(&f);
    CHECK(store_stats(f.store)->rows_fetched > 0);
    CHECK_EQ(store_stats(f.store)->rows_resident, resident);
    fixture_done(&f);
}

TEST_MAIN(RUN(probe, commands_find_their_pages_in_memory),
          RUN(probe, pages_of_a_value_that_was_deleted_meanwhile_are_discarded))
