/* The table that stays in memory: its eviction, and its load beside writes and checkpoints. */
#include "storage/store/resident.h"

#include "base/prng.h"
#include "storage/store/testing/store_fixture.h"

enum { KEYS = 6000, OTHER = KS + 1, VALUE_BYTES = 40 }; /* three chunks, 400 KB in memory */

static void open_resident(struct fixture *f, size_t memory)
{
    struct store_options options = {.part = PART, .by_key = true, .memory_bytes_max = memory};

    f->kvs = kvs_memory_open(f->image);
    f->store = store_new(f->kvs, &options);
    store_keep_resident(f->store, KS);
}

/* Version 0 deletes the row. */
static void write_version(struct fixture *f, u32 table, u32 key, u32 version)
{
    u8 name[4], value[VALUE_BYTES] = {0};

    put_u32be(name, key);
    put_u32(value, version);
    if (version)
        store_put(f->store, table, str_from(name, 4), str_from(value, VALUE_BYTES), (str){0});
    else
        store_delete(f->store, table, str_from(name, 4));
}

static u32 read_version(struct fixture *f, u32 key)
{
    u8 name[4];
    str value;
    bool found;

    put_u32be(name, key);
    CHECK_OK(store_get(f->store, KS, str_from(name, 4), &value, &found));
    return found ? get_u32(value.at) : 0;
}

static void settle(struct fixture *f)
{
    checkpoint(f);
    while (store_tidy(f->store, 1000)) {
    }
}

/* After a restart, with all keys at version 1 in the kvs. */
static struct fixture restarted(size_t memory)
{
    struct fixture f = {.image = kvs_image_new()};

    open_resident(&f, 16 * MIB);
    for (u32 i = 0; i < KEYS; i++) write_version(&f, KS, i, 1);
    checkpoint(&f);
    close_store(&f);
    open_resident(&f, memory);
    return f;
}

/* Returns the number of chunks. */
static u32 load(struct fixture *f)
{
    u32 chunks = 0;

    for (struct env_job *job; (job = store_next_fetch(f->store)); chunks++) {
        job->run(job);
        CHECK(store_fetch_done(f->store, job));
        store_tidy(f->store, 1000);
    }
    return chunks;
}

static bool is_complete(struct fixture *f) { return store_keyspace(f->store, KS)->complete; }

TEST(resident, a_table_is_loaded_after_a_start_and_outlasts_other_rows)
{
    struct fixture f = restarted(2 * MIB);

    CHECK_EQ(load(&f), 3);
    for (u32 i = 0; i < 10 * KEYS; i++) write_version(&f, OTHER, i, 1);
    settle(&f);
    CHECK(store_stats(f.store)->evicted > KEYS);
    CHECK(store_memory_bytes(f.store) <= 2 * MIB);
    CHECK(is_complete(&f));
    for (u32 i = 0; i <= KEYS; i++) CHECK_EQ(read_version(&f, i), i < KEYS);
    CHECK_EQ(store_stats(f.store)->kvs_reads, 0);
    done(&f);
}

TEST(resident, a_table_that_is_too_large_is_loaded_again_only_when_it_has_shrunk)
{
    struct fixture f = restarted(600 * KIB);

    load(&f);
    for (u32 i = 0; i < KEYS; i++) write_version(&f, OTHER, i, 1);
    settle(&f);
    CHECK(store_memory_bytes(f.store) <= 600 * KIB);
    settle(&f);
    CHECK_EQ(load(&f), 0);
    CHECK(!is_complete(&f));

    for (u32 i = 100; i < KEYS; i++) write_version(&f, KS, i, 0);
    settle(&f);
    CHECK_EQ(load(&f), 1);
    CHECK(is_complete(&f));
    done(&f);
}

/* One job of each kind at a time. A step starts it, runs it, or takes its result. */
struct jobs {
    struct env_job *chunk;
    struct store_checkpoint *checkpoint;
    bool chunk_has_run, checkpoint_has_run;
};

static void step_chunk(struct fixture *f, struct jobs *j)
{
    if (!j->chunk) {
        j->chunk = store_next_fetch(f->store);
        j->chunk_has_run = false;
    } else if (!j->chunk_has_run) {
        j->chunk->run(j->chunk);
        j->chunk_has_run = true;
    } else {
        CHECK(store_fetch_done(f->store, j->chunk));
        j->chunk = NULL;
    }
}

static void step_checkpoint(struct fixture *f, struct jobs *j)
{
    if (!j->checkpoint) {
        j->checkpoint = store_freeze(f->store, NULL, 0);
        j->checkpoint_has_run = false;
    } else if (!j->checkpoint_has_run) {
        j->checkpoint->job.run(&j->checkpoint->job);
        j->checkpoint_has_run = true;
    } else {
        CHECK_OK(store_checkpoint_done(j->checkpoint));
        store_settle_all(f->store);
        j->checkpoint = NULL;
    }
}

static void race_a_load(u64 seed)
{
    static u32 versions[KEYS];
    struct fixture f = restarted(16 * MIB);
    struct jobs jobs = {0};
    struct prng prng;

    prng_init(&prng, seed, 1);
    for (u32 i = 0; i < KEYS; i++) versions[i] = 1;
    for (u32 step = 2; !store_keyspace_ensure(f.store, KS)->complete; step++) {
        u32 key = (u32)prng_below(&prng, KEYS), choice = (u32)prng_below(&prng, 64);
        versions[key] = step % 2 ? step : 0;
        write_version(&f, KS, key, versions[key]);
        if (choice == 0)
            CHECK(store_evict_clean(f.store));
        else if (choice < (jobs.checkpoint ? 40 : 12))
            step_checkpoint(&f, &jobs);
        else
            step_chunk(&f, &jobs);
        CHECK(step < 100000);
    }
    while (jobs.checkpoint) step_checkpoint(&f, &jobs);
    for (u32 i = 0; i < KEYS; i++) CHECK_EQ(read_version(&f, i), versions[i]);
    done(&f);
}

TEST(resident, a_load_beside_writes_checkpoints_and_evictions_ends_with_the_current_rows)
{
    for (u64 seed = 1; seed <= 20; seed++) race_a_load(seed);
}

TEST_MAIN(RUN(resident, a_table_is_loaded_after_a_start_and_outlasts_other_rows),
          RUN(resident, a_table_that_is_too_large_is_loaded_again_only_when_it_has_shrunk),
          RUN(resident, a_load_beside_writes_checkpoints_and_evictions_ends_with_the_current_rows))
