/* Files that are deleted are cut off piece by piece, and only those. */
#include "base/testing/test.h"
#include "storage/store/rocks_internal.h"
#include "storage/store/rocks_sweep.h"
#include "storage/store/rocks_table.h"
#include "storage/store/testing/test_dir.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

static int make_file(struct test_dir *dir, const char *name, size_t bytes)
{
    static const char zeros[64 * KIB];
    int fd = open(test_dir_path(dir, name), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    CHECK(fd >= 0);
    for (size_t at = 0; at < bytes;) {
        ssize_t put = write(fd, zeros, size_min(sizeof zeros, bytes - at));
        CHECK(put > 0);
        at += (size_t)put;
    }
    CHECK_EQ(fsync(fd), 0);
    return fd;
}

static u64 size_of(int fd)
{
    struct stat st;
    CHECK_EQ(fstat(fd, &st), 0);
    return (u64)st.st_size;
}

/* Until as many are held, and nothing is left of what was deleted. */
static struct sweep_stats wait_until_held(struct sweep *s, u64 files)
{
    struct sweep_stats now;

    for (u32 tries = 0; tries < 120000; tries++) { /* a watchdog of two minutes */
        sweep_stats(s, &now);
        if (now.files == files && !now.bytes) return now;
        (void)poll(NULL, 0, 1);
    }
    fail_msg("%llu files are held, %llu bytes are left", (unsigned long long)now.files, (unsigned long long)now.bytes);
    return now;
}

static bool has_room(struct test_dir *dir)
{
    struct statvfs v;
    CHECK_EQ(statvfs(dir->root, &v), 0);
    if ((u64)v.f_bavail * v.f_frsize > 3 * SWEEP_BYTES_MAX) return true;
    print_message("skipped: %s has less than %llu bytes free, where files go at once\n", dir->root,
                  (unsigned long long)(3 * SWEEP_BYTES_MAX));
    return false;
}

TEST(sweep, a_deleted_file_goes_piece_by_piece)
{
    struct test_dir dir;
    test_dir_make(&dir);
    if (!has_room(&dir)) {
        test_dir_remove(&dir);
        skip();
    }
    int old = make_file(&dir, "000001.sst", 2 * SWEEP_PIECE_BYTES);
    struct sweep *s = sweep_begin(dir.root, 0);
    CHECK(s);
    int new = make_file(&dir, "000002.sst", 5 * SWEEP_PIECE_BYTES + 123), other = make_file(&dir, "LOG", 3 * SWEEP_PIECE_BYTES);
    wait_until_held(s, 2);
    CHECK_EQ(size_of(new), 5 * SWEEP_PIECE_BYTES + 123); /* nothing before it is deleted */
    CHECK_EQ(unlink(test_dir_path(&dir, "000002.sst")), 0);
    CHECK_EQ(unlink(test_dir_path(&dir, "LOG")), 0);
    CHECK_EQ(wait_until_held(s, 1).pieces, 6);
    CHECK_EQ(size_of(new), 123); /* the rest of it went with its descriptor there */
    CHECK_EQ(unlink(test_dir_path(&dir, "000001.sst")), 0);
    CHECK_EQ(wait_until_held(s, 0).pieces, 8);
    CHECK_EQ(size_of(old), SWEEP_PIECE_BYTES);
    CHECK_EQ(size_of(other), 3 * SWEEP_PIECE_BYTES); /* not a table */
    sweep_end(s);
    close(old);
    close(new);
    close(other);
    test_dir_remove(&dir);
}

TEST(sweep, what_has_another_name_stays_whole)
{
    struct test_dir dir;
    char from[400];
    test_dir_make(&dir);
    struct sweep *s = sweep_begin(dir.root, 0);
    CHECK(s);
    int fd = make_file(&dir, "000001.sst", 2 * SWEEP_PIECE_BYTES);
    wait_until_held(s, 1);
    snprintf(from, sizeof from, "%s", test_dir_path(&dir, "000001.sst"));
    CHECK_EQ(link(from, test_dir_path(&dir, "backup")), 0);
    CHECK_EQ(unlink(from), 0);
    CHECK_EQ(wait_until_held(s, 0).pieces, 0);
    CHECK_EQ(size_of(fd), 2 * SWEEP_PIECE_BYTES);
    sweep_end(s);
    close(fd);
    test_dir_remove(&dir);
}

TEST(sweep, the_oldest_is_let_go_when_there_are_too_many)
{
    struct test_dir dir;
    char name[32];
    test_dir_make(&dir);
    struct sweep *s = sweep_begin(dir.root, 0);
    CHECK(s);
    int first = make_file(&dir, "000000.sst", 2 * SWEEP_PIECE_BYTES);
    for (u32 i = 1; i <= SWEEP_FILES_MAX; i++) {
        snprintf(name, sizeof name, "%06u.sst", i);
        close(make_file(&dir, name, 1));
    }
    wait_until_held(s, SWEEP_FILES_MAX);
    CHECK_EQ(unlink(test_dir_path(&dir, "000000.sst")), 0);
    CHECK_EQ(unlink(test_dir_path(&dir, "000002.sst")), 0);
    CHECK_EQ(wait_until_held(s, SWEEP_FILES_MAX - 1).pieces, 1);
    CHECK_EQ(size_of(first), 2 * SWEEP_PIECE_BYTES);
    sweep_end(s);
    close(first);
    test_dir_remove(&dir);
}

struct reading {
    struct sweep *sweep;
    const char *path;
    u64 tables, rows;
};

/* As a compaction would, beside the scrubber. */
static bool delete_at_first_row(void *context, const char *key, size_t key_len, const char *value,
                                size_t value_len)
{
    struct reading *r = context;

    (void)key, (void)key_len, (void)value, (void)value_len;
    if (r->rows++) return true;
    wait_until_held(r->sweep, r->tables);
    CHECK_EQ(unlink(r->path), 0);
    wait_until_held(r->sweep, r->tables - 1);
    return true;
}

TEST(sweep, a_table_stays_whole_for_its_reader)
{
    static const u8 value[SWEEP_PIECE_BYTES];
    const struct kvs_rocks_options options = {.block_cache_bytes = MIB, .threads = 1};
    struct kvs_row rows[] = {{.key = STR("a")}, {.key = STR("b")}, {.key = STR("c")}};
    struct test_dir dir;
    struct kvs *k = NULL;
    char problem[256], path[1024] = "";

    test_dir_make(&dir);
    CHECK_OK(kvs_rocks_open(test_dir_path(&dir, "db"), &options, &k, problem, sizeof problem));
    struct rocks *rocks = rocks_of(k);
    for (u32 i = 0; i < ARRAY_LEN(rows); i++) rows[i].value = str_from(value, sizeof value);
    CHECK_OK(k->ops->ingest(k, NULL, 0, rows, ARRAY_LEN(rows)));
    rocksdb_cancel_all_background_work(rocks->db, true); /* the set of tables stays as it is */
    const rocksdb_livefiles_t *live = rocksdb_livefiles(rocks->db);
    struct reading r = {rocks->sweep, path, (u64)rocksdb_livefiles_count(live), 0};
    for (int i = 0; i < rocksdb_livefiles_count(live); i++)
        if (rocksdb_livefiles_size(live, i) > sizeof value)
            (void)snprintf(path, sizeof path, "%s%s", rocks->dir, rocksdb_livefiles_name(live, i));
    rocksdb_livefiles_destroy(live);

    CHECK(!rocks_table_read(rocks->db, path, delete_at_first_row, &r, &(uint64_t){0}));
    CHECK_EQ(r.rows, ARRAY_LEN(rows));
    k->ops->close(k);
    test_dir_remove(&dir);
}

TEST_MAIN(RUN(sweep, a_deleted_file_goes_piece_by_piece), RUN(sweep, what_has_another_name_stays_whole),
          RUN(sweep, the_oldest_is_let_go_when_there_are_too_many),
          RUN(sweep, a_table_stays_whole_for_its_reader))
