/* A disk that finds no space for the k-th write or sync of RocksDB, whichever that is: what was acknowledged stays, and the
 * database goes on, or does when it is opened anew. The program's own write, pwrite, fsync and fdatasync go before the C
 * library's, for RocksDB too. */
#include "base/testing/test.h"
#include "storage/store/rocks_internal.h"
#include "storage/store/testing/test_dir.h"

#include <errno.h>
#include <pthread.h>
#include <sys/syscall.h>

enum { GENERATIONS = 14, ROWS = 40 };

static struct {
    _Atomic u64 calls;
    u64 from, to; /* these find no space */
    int with;
    const char *on; /* files whose path has this; NULL: all */
} full;

static bool finds_none(int fd)
{
    char link[64], path[512] = "";

    if (fd <= STDERR_FILENO || !full.from) return false;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 1) < 0 || !strstr(path, "quorate-store-")) return false;
    if (full.on && !strstr(path, full.on)) return false;
    u64 call = ++full.calls;
    errno = full.with;
    return call >= full.from && call <= full.to;
}

ssize_t write(int fd, const void *from, size_t bytes) { return finds_none(fd) ? -1 : syscall(SYS_write, fd, from, bytes); }
ssize_t pwrite(int fd, const void *from, size_t bytes, off_t at) { return finds_none(fd) ? -1 : syscall(SYS_pwrite64, fd, from, bytes, at); }
int fsync(int fd) { return finds_none(fd) ? -1 : (int)syscall(SYS_fsync, fd); }
int fdatasync(int fd) { return finds_none(fd) ? -1 : (int)syscall(SYS_fdatasync, fd); }

static struct kvs *open_rocks(struct test_dir *dir)
{
    struct kvs_rocks_options options = {.block_cache_bytes = 4 * MIB, .threads = 1, .keys = test_keys()};
    struct kvs *k = NULL;
    char problem[512];

    err e = kvs_rocks_open(test_dir_path(dir, "db"), &options, &k, problem, sizeof problem);
    if (e) fail_msg("%s (no space from %llu to %llu)", problem, (unsigned long long)full.from, (unsigned long long)full.to);
    return k;
}

static err write_generation(struct kvs *k, u32 generation)
{
    static char keys[ROWS][16], value[16];
    struct kvs_row rows[ROWS];

    str text = str_from(value, (size_t)snprintf(value, sizeof value, "%u", generation));
    for (u32 i = 0; i < ROWS; i++) {
        str key = str_from(keys[i], (size_t)snprintf(keys[i], sizeof keys[i], "row%03u", i));
        rows[i] = (struct kvs_row){.key = key, .value = text};
    }
    return k->ops->ingest(k, &(struct kvs_range){STR("row"), STR("rox")}, 1, rows, ROWS);
}

/* All rows say the same. */
static u32 generation_of(struct kvs *k)
{
    u32 shown = 0;

    for (u32 i = 0; i < ROWS; i++) {
        struct buf out = {0};
        char key[16];
        bool found;
        CHECK_OK(k->ops->get(k, str_from(key, (size_t)snprintf(key, sizeof key, "row%03u", i)), &out, &found));
        buf_append_u8(&out, 0);
        u32 says = found ? (u32)atoi((const char *)buf_bytes(&out)) : 0;
        buf_done(&out);
        if (i && says != shown) fail_msg("a mixture of generations %u and %u (no space from %llu)", shown, says, (unsigned long long)full.from);
        shown = says;
    }
    return shown;
}

/* The number of calls it took. */
static u64 run(u64 from, u64 to, int with, const char *on, u32 *restarts)
{
    struct test_dir dir;

    test_dir_make(&dir);
    full.from = 0;
    struct kvs *k = open_rocks(&dir);
    full.with = with;
    full.on = on;
    full.calls = 0;
    full.to = to;
    full.from = from;
    for (u32 g = 1; g <= GENERATIONS; g++) {
        for (err e; (e = write_generation(k, g)) != OK;) {
            if (e != ERR_NO_SPACE && e != ERR_START_AGAIN)
                fail_msg("%s (no space from %llu to %llu)", err_text(e), (unsigned long long)from, (unsigned long long)to);
            u32 shown = generation_of(k);
            CHECK(shown == g - 1);
            if (e == ERR_NO_SPACE) continue;
            k->ops->close(k);
            full.calls = to + 1; /* there is space again, and its start is told the truth */
            k = open_rocks(&dir);
            shown = generation_of(k);
            CHECK(shown == g - 1 || shown == g);
            ++*restarts;
        }
        CHECK_EQ(generation_of(k), g);
        if (g % 5 == 0) rocksdb_compact_range(rocks_of(k)->db, NULL, 0, NULL, 0);
    }
    u64 calls = full.calls;
    full.from = 0;
    k->ops->close(k);
    k = open_rocks(&dir);
    CHECK_EQ(generation_of(k), GENERATIONS);
    k->ops->close(k);
    test_dir_remove(&dir);
    return calls;
}

static void every_call(const char *on, u64 more, u64 step)
{
    u32 restarts = 0;
    u64 calls = run(UINT64_MAX, UINT64_MAX, ENOSPC, on, &restarts);

    CHECK(calls > GENERATIONS);
    for (u64 k = 1; k <= calls; k += step) run(k, k + more, ENOSPC, on, &restarts);
    print_message("%llu calls, %u starts anew\n", (unsigned long long)calls, restarts);
}

TEST(rocks, no_space_at_the_kth_write_or_sync_of_the_manifest_loses_nothing) { every_call("MANIFEST", 0, 1); }
TEST(rocks, no_space_at_the_kth_write_or_sync_of_any_file_loses_nothing) { every_call(NULL, 0, 5); }
TEST(rocks, no_space_for_a_while_loses_nothing) { every_call(NULL, 12, 17); }

static void read_current(struct test_dir *dir, char out[32])
{
    FILE *f = fopen(test_dir_path(dir, "db/CURRENT"), "r");

    CHECK(f != NULL);
    CHECK(fgets(out, 32, f) != NULL);
    fclose(f);
}

/* RocksDB refuses each write until its recovery has ended, even an empty one. */
static bool takes_writes(struct kvs *k)
{
    rocksdb_writeoptions_t *options = rocksdb_writeoptions_create();
    rocksdb_writebatch_t *nothing = rocksdb_writebatch_create();
    char *refusal = NULL;

    rocksdb_writeoptions_disable_WAL(options, 1);
    rocksdb_write(rocks_of(k)->db, options, nothing, &refusal);
    bool takes = !refusal;
    rocksdb_free(refusal);
    rocksdb_writebatch_destroy(nothing);
    rocksdb_writeoptions_destroy(options);
    return takes;
}

/* RocksDB recovers by itself from a compaction whose manifest found no space, and writes another one. */
static void write_after_recovery(bool is_first_write)
{
    struct test_dir dir;
    char before[32], now[32];

    test_dir_make(&dir);
    full.from = 0;
    struct kvs *k = open_rocks(&dir);
    for (u32 g = 1; g <= 3; g++) CHECK_OK(write_generation(k, g));
    if (is_first_write) {
        k->ops->close(k);
        k = open_rocks(&dir);
    }
    read_current(&dir, before);
    full.with = ENOSPC;
    full.on = "MANIFEST";
    full.calls = 0;
    full.from = full.to = 1;
    rocksdb_compact_range(rocks_of(k)->db, NULL, 0, NULL, 0);
    CHECK(full.calls > 0);
    do {
        usleep(1000);
        read_current(&dir, now);
    } while (!strcmp(now, before) || !takes_writes(k));
    for (u32 g = 4; g <= 6; g++) {
        err e = write_generation(k, g);
        if (e == ERR_START_AGAIN) {
            k->ops->close(k);
            k = open_rocks(&dir);
            e = write_generation(k, g);
        }
        CHECK_OK(e);
        CHECK_EQ(generation_of(k), g);
    }
    full.from = 0;
    k->ops->close(k);
    test_dir_remove(&dir);
}

TEST(rocks, after_a_compaction_without_space_no_rows_go_over_others) { write_after_recovery(false); }
TEST(rocks, a_compaction_without_space_may_precede_the_first_write) { write_after_recovery(true); }

/* In memory, where there is such a place: all of these are syncs. */
__attribute__((constructor)) static void work_in_memory(void)
{
    if (!access("/dev/shm", W_OK)) setenv("TMPDIR", "/dev/shm", 1);
}

TEST_MAIN(RUN(rocks, after_a_compaction_without_space_no_rows_go_over_others),
          RUN(rocks, a_compaction_without_space_may_precede_the_first_write),
          RUN(rocks, no_space_at_the_kth_write_or_sync_of_the_manifest_loses_nothing),
          RUN(rocks, no_space_at_the_kth_write_or_sync_of_any_file_loses_nothing),
          RUN(rocks, no_space_for_a_while_loses_nothing))
