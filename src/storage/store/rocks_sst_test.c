/* A checkpoint waits for the disk without RocksDB's mutex, which the event loop takes for each scan.
 * This program replaces the calls that write and flush: at each, another thread has to get the mutex. */
#include "base/testing/test.h"
#include "storage/store/rocks_internal.h"
#include "storage/store/testing/test_dir.h"

#include <pthread.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { WATCHDOG_SECONDS = 60 };

static _Thread_local struct kvs *watched;
static u32 checks;

static void *take_mutex(void *context)
{
    struct kvs *k = context;

    k->ops->version(k);
    return NULL;
}

static void check_mutex_is_free(void)
{
    pthread_t reader;

    if (!watched) return;
    const struct timespec deadline = {.tv_sec = time(NULL) + WATCHDOG_SECONDS};
    CHECK_EQ(pthread_create(&reader, NULL, take_mutex, watched), 0);
    CHECK_EQ(pthread_timedjoin_np(reader, NULL, &deadline), 0);
    checks++;
}

#define CHECKED_CALL(...) (check_mutex_is_free(), syscall(__VA_ARGS__))

int fsync(int fd) { return (int)CHECKED_CALL(SYS_fsync, fd); }
int fdatasync(int fildes) { return (int)CHECKED_CALL(SYS_fdatasync, fildes); }
ssize_t write(int fd, const void *buf, size_t n) { return CHECKED_CALL(SYS_write, fd, buf, n); }

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    return CHECKED_CALL(SYS_pwrite64, fd, buf, n, offset);
}

TEST(rocks_sst, an_ingest_writes_nothing_while_it_holds_the_mutex)
{
    const struct kvs_rocks_options options = {.block_cache_bytes = MIB, .threads = 1};
    const struct kvs_row row = {.key = STR("0key"), .value = STR("value")};
    struct test_dir dir;
    struct kvs *k = NULL;
    char problem[256];

    test_dir_make(&dir);
    CHECK_OK(kvs_rocks_open(test_dir_path(&dir, "db"), &options, &k, problem, sizeof problem));
    watched = k;
    for (u32 i = 0; i < 2; i++) /* the second file overlaps, and needs a sequence number */
        CHECK_OK(k->ops->ingest(k, NULL, 0, &row, 1));
    watched = NULL;
    CHECK(checks > 0);
    k->ops->close(k);
    test_dir_remove(&dir);
}

TEST_MAIN(RUN(rocks_sst, an_ingest_writes_nothing_while_it_holds_the_mutex))
