/* A pass gives space back, and changes nothing that a reader sees. */
#include "base/bytes.h"
#include "base/prng.h"
#include "base/testing/test.h"
#include "storage/store/rocks_internal.h"
#include "storage/store/testing/test_dir.h"

#include <sched.h>

enum { ROWS = 1000, VALUE_BYTES = 4000 };

static struct test_dir dir;
static u8 keys[ROWS + 1][4], values[256][VALUE_BYTES];
static u8 versions[ROWS]; /* 0: deleted */

static struct kvs *open_rocks(void)
{
    struct kvs_rocks_options options = {
        .block_cache_bytes = MIB, .disk_bytes = 128 * MIB, .threads = 1, .keys = test_keys()};
    struct kvs *k = NULL;
    char problem[256];

    CHECK_OK(kvs_rocks_open(test_dir_path(&dir, "db"), &options, &k, problem, sizeof problem));
    return k;
}

static str key(u32 i)
{
    put_u32be(keys[i], 0x30000000 + i);
    return str_from(keys[i], sizeof keys[i]);
}

static void write_every(struct kvs *k, u32 step, u8 version)
{
    static struct kvs_row rows[ROWS];
    u32 count = 0;

    values[version][0] = version;
    for (u32 i = 0; i < ROWS; i += step) {
        versions[i] = version;
        rows[count++] = (struct kvs_row){.key = key(i),
                                         .value = {values[version], version ? VALUE_BYTES : 0},
                                         .is_delete = !version};
    }
    CHECK_OK(k->ops->ingest(k, NULL, 0, rows, count));
}

static void delete_range(struct kvs *k, u32 from, u32 to)
{
    CHECK_OK(k->ops->ingest(k, &(struct kvs_range){key(from), key(to)}, 1, NULL, 0));
    memset(versions + from, 0, to - from);
}

static void run_pass(struct kvs *k)
{
    k->ops->begin_pass(k, 1);
    while (k->ops->pass_state(k, true, 1) == KVS_PASS_RUNS) sched_yield();
}

/* The end of a snapshot may start a compaction, whose tables a pass would have to leave. */
static void await_compactions(struct kvs *k)
{
    rocksdb_t *db = rocks_of(k)->db;

    for (uint64_t pending = 1, running = 0; pending || running; sched_yield()) {
        CHECK(!rocksdb_property_int(db, "rocksdb.compaction-pending", &pending));
        CHECK(!rocksdb_property_int(db, "rocksdb.num-running-compactions", &running));
    }
}

static void check_rows(struct kvs *k, struct kvs_snapshot *s)
{
    struct buf value = {0};
    bool found;

    for (u32 i = 0; i < ROWS; i++, buf_clear(&value)) {
        CHECK_OK(s ? k->ops->snapshot_get(k, s, key(i), &value, &found)
                   : k->ops->get(k, key(i), &value, &found));
        CHECK_EQ(found ? buf_bytes(&value)[0] : 0, s ? 1 : versions[i]);
    }
    buf_done(&value);
}

static void delete_under_snapshot(bool compacts)
{
    test_dir_make(&dir);
    struct kvs *k = open_rocks();
    write_every(k, 1, 1);
    struct kvs_snapshot *s = k->ops->snapshot_new(k);
    write_every(k, 2, 0);
    delete_range(k, 0, ROWS / 2);
    if (compacts) rocksdb_compact_range(rocks_of(k)->db, NULL, 0, NULL, 0);
    run_pass(k);
    check_rows(k, s);
    k->ops->snapshot_free(k, s);
    await_compactions(k);
    CHECK_EQ(k->ops->pass_state(k, true, 2 * NANOS_SEC), KVS_PASS_IS_DUE);
    run_pass(k);
    CHECK(k->ops->bytes_on_disk(k) < ROWS * VALUE_BYTES / 3);
    CHECK_EQ(k->ops->pass_state(k, true, 2 * NANOS_SEC), KVS_PASS_RESTS);
    check_rows(k, NULL);
    k->ops->close(k);
    test_dir_remove(&dir);
}

TEST(garbage, deleted_rows_go_once_no_snapshot_shows_them) { delete_under_snapshot(false); }

TEST(garbage, rows_in_the_table_of_their_tombstones_go_too) { delete_under_snapshot(true); }

TEST(garbage, passes_beside_ingests_and_compactions_keep_every_row)
{
    struct prng p;

    prng_init(&p, 1, 1);
    test_dir_make(&dir);
    struct kvs *k = open_rocks();
    write_every(k, 1, 1);
    for (u32 round = 1; round <= 60; round++) {
        u32 from = (u32)prng_below(&p, ROWS / 2);
        k->ops->begin_pass(k, 1);
        write_every(k, (u32)prng_between(&p, 1, 9), (u8)prng_below(&p, 4));
        if (round % 4 == 0) delete_range(k, from, 2 * from + 1);
        check_rows(k, NULL);
        if (round % 20) continue;
        k->ops->close(k);
        k = open_rocks();
        check_rows(k, NULL);
    }
    k->ops->close(k);
    test_dir_remove(&dir);
}

TEST_MAIN(RUN(garbage, deleted_rows_go_once_no_snapshot_shows_them),
          RUN(garbage, rows_in_the_table_of_their_tombstones_go_too),
          RUN(garbage, passes_beside_ingests_and_compactions_keep_every_row))
