/* Rows that workers read: what arrives is used only while it is current. */
#include "storage/store/testing/store_fixture.h"

#include <stdio.h>

enum { KEYS = 100 };

struct name {
    char text[16];
};

static struct name name_of(u32 i)
{
    struct name n;

    (void)snprintf(n.text, sizeof n.text, "key%u", i);
    return n;
}

/* The even keys are in the kvs alone, and the odd ones do not exist. */
static struct fixture open_cold(void)
{
    struct fixture f = fixture(MIB);

    for (u32 i = 0; i < KEYS; i += 2) put(&f, name_of(i).text, "old");
    checkpoint(&f);
    CHECK(!store_may_miss(f.store));
    CHECK(store_evict_clean(f.store));
    CHECK(store_may_miss(f.store));
    return f;
}

struct in_flight {
    struct env_job *jobs[KEYS];
    u32 count;
    u64 ticket;
};

/* Asks for all keys and runs the jobs. The store has not seen their results yet. */
static struct in_flight fetch_all(struct fixture *f)
{
    struct in_flight all = {0};

    for (u32 i = 0; i < KEYS; i++)
        all.ticket = u64_max(all.ticket, store_fetch(f->store, KS, str_of(name_of(i).text)));
    for (struct env_job *job; (job = store_next_fetch(f->store)); all.jobs[all.count++] = job)
        job->run(job);
    CHECK(all.count > 1);
    return all;
}

/* In reverse order: a ticket stands for all earlier ones. */
static void complete(struct fixture *f, struct in_flight *all)
{
    while (all->count) {
        CHECK(store_is_fetching(f->store, all->ticket));
        struct env_job *job = all->jobs[--all->count];
        while (!store_fetch_done(f->store, job)) job->run(job);
    }
    CHECK(!store_is_fetching(f->store, all->ticket));
}

TEST(fetch, fetched_rows_and_absent_keys_need_no_disk)
{
    struct fixture f = open_cold();
    struct in_flight all = fetch_all(&f);

    complete(&f, &all);
    CHECK_EQ(store_stats(f.store)->kvs_reads, KEYS);
    store_memory_only(f.store, true);
    for (u32 i = 0; i < KEYS; i++) CHECK(is(&f, name_of(i).text, i % 2 ? NULL : "old"));
    done(&f);
}

TEST(fetch, large_rows_take_several_runs_of_a_job)
{
    struct fixture f = open_cold();
    str large = str_from(mem_zalloc(MIB / 2), MIB / 2), value;
    bool found;

    for (u32 i = 0; i < KEYS; i++)
        store_put(f.store, KS, str_of(name_of(i).text), str_of(name_of(i).text), large);
    checkpoint(&f);
    CHECK(store_evict_clean(f.store));
    struct in_flight all = fetch_all(&f);
    complete(&f, &all);
    store_memory_only(f.store, true);
    for (u32 i = 0; i < KEYS; i++) {
        struct name name = name_of(i);
        CHECK_OK(store_get(f.store, KS, str_of(name.text), &value, &found));
        CHECK(found && value.len == strlen(name.text) + large.len);
        CHECK(str_equal(str_of((const char *)value.at), str_of(name.text)));
    }
    mem_free((void *)large.at);
    done(&f);
}

TEST(fetch, a_read_of_memory_alone_does_not_wait)
{
    struct fixture f = open_cold();
    u32 refused = 0;
    str value;
    bool found;

    store_memory_only(f.store, true);
    for (u32 i = 0; i < KEYS; i++) {
        err e = store_get(f.store, KS, str_of(name_of(i).text), &value, &found);
        CHECK(e == ERR_WOULD_BLOCK || (e == OK && found == (i % 2 == 0)));
        refused += e != OK;
    }
    CHECK(refused > 0);
    done(&f);
}

static void change_all(struct fixture *f)
{
    for (u32 i = 0; i < KEYS; i++) {
        if (i % 4)
            put(f, name_of(i).text, "new");
        else
            store_delete(f->store, KS, str_of(name_of(i).text));
    }
}

static void check_changed(struct fixture *f)
{
    for (u32 i = 0; i < KEYS; i++) CHECK(is(f, name_of(i).text, i % 4 ? "new" : NULL));
}

static void write_out(struct fixture *f)
{
    checkpoint(f);
    CHECK(store_evict_clean(f->store));
}

TEST(fetch, a_write_beats_a_fetch_at_every_stage)
{
    for (u32 stage = 0; stage < 4; stage++) {
        struct fixture f = open_cold();
        struct in_flight all = fetch_all(&f);
        if (stage == 0) complete(&f, &all);
        change_all(&f);
        if (stage == 1) complete(&f, &all);
        if (stage != 3) write_out(&f);
        complete(&f, &all);
        check_changed(&f);
        done(&f);
    }
}

TEST(fetch, rows_of_a_dropped_keyspace_stay_gone)
{
    struct fixture f = open_cold();
    struct in_flight all = fetch_all(&f);

    store_drop_keyspace(f.store, KS);
    complete(&f, &all);
    for (u32 i = 0; i < KEYS; i++) CHECK(is(&f, name_of(i).text, NULL));
    done(&f);
}

TEST_MAIN(RUN(fetch, fetched_rows_and_absent_keys_need_no_disk),
          RUN(fetch, large_rows_take_several_runs_of_a_job),
          RUN(fetch, a_read_of_memory_alone_does_not_wait),
          RUN(fetch, a_write_beats_a_fetch_at_every_stage),
          RUN(fetch, rows_of_a_dropped_keyspace_stay_gone))
