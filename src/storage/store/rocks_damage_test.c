/* Files of a real RocksDB with a bit flipped, at every kind of block: whoever reads gets all there
 * is, or an error. */
#include "base/hash.h"
#include "base/testing/test.h"
#include "storage/store/kvs_walk.h"
#include "storage/store/rocks_internal.h"
#include "storage/store/testing/test_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

enum { FILES = 4, ROWS = 1500, VALUE = 60 };

static struct kvs *open_rocks(struct test_dir *dir, char *problem, size_t size)
{
    struct kvs_rocks_options options = {.block_cache_bytes = 4 * MIB, .threads = 1, .keys = test_keys()};
    struct kvs *k = NULL;

    problem[0] = 0;
    err e = kvs_rocks_open(test_dir_path(dir, "db"), &options, &k, problem, size);
    return e ? NULL : k;
}

static str key_text(u32 i, char out[16])
{
    return str_from(out, (size_t)snprintf(out, 16, "key%06u", i));
}

/* Neighbours in one level, and over all of them a range deleted and some rows written again. */
static void fill(struct test_dir *dir)
{
    static char keys[ROWS][16];
    static struct kvs_row rows[ROWS];
    char problem[512], lower[16], upper[16], value[VALUE];
    struct kvs *k = open_rocks(dir, problem, sizeof problem);

    memset(value, 'v', sizeof value);
    for (u32 file = 0; file < FILES; file++) {
        for (u32 i = 0; i < ROWS; i++)
            rows[i] = (struct kvs_row){.key = key_text(file * ROWS + i, keys[i]), .value = str_from(value, VALUE)};
        CHECK_OK(k->ops->ingest(k, NULL, 0, rows, ROWS));
    }
    struct kvs_range gone = {key_text(ROWS + 100, lower), key_text(ROWS + 200, upper)};
    for (u32 i = 0; i < FILES; i++)
        rows[i] = (struct kvs_row){.key = key_text(i * ROWS + 150, keys[i]), .value = STR("again")};
    CHECK_OK(k->ops->ingest(k, &gone, 1, rows, FILES));
    k->ops->close(k);
}

static u32 count_rows(struct kvs *k, err *e)
{
    struct kvs_walk w;
    u32 count = 0;

    for (kvs_walk_begin(&w, k, NULL, STR("key"), STR("kez")); kvs_walk_valid(&w); kvs_walk_next(&w))
        count += !kvs_walk_is_dead(&w);
    *e = kvs_walk_end(&w);
    return count;
}

static void flip(const char *path, off_t at)
{
    u8 byte;
    int fd = open(path, O_RDWR);

    CHECK(fd >= 0);
    CHECK_EQ(pread(fd, &byte, 1, at), 1);
    byte ^= 4;
    CHECK_EQ(pwrite(fd, &byte, 1, at), 1);
    close(fd);
}

/* The tables, by name. */
static u32 tables(struct test_dir *dir, char out[][32], u32 max)
{
    DIR *d = opendir(test_dir_path(dir, "db"));
    u32 count = 0;

    CHECK(d != NULL);
    for (struct dirent *e; (e = readdir(d)) && count < max;)
        if (strstr(e->d_name, ".sst")) snprintf(out[count++], 32, "%.31s", e->d_name);
    closedir(d);
    return count;
}

enum { WHOLE = FILES * ROWS - 99 };

static void shell(struct test_dir *dir, const char *what)
{
    char command[512];

    snprintf(command, sizeof command, "cd '%.300s' && %.180s", dir->root, what);
    CHECK_EQ(system(command), 0);
}

/* Whoever reads gets all there is, or an error that names the table. */
static bool look(struct test_dir *dir, const char *table)
{
    char problem[512];
    struct kvs *k = open_rocks(dir, problem, sizeof problem);
    err e = OK;

    if (!k) print_message("%s: %s\n", table, problem);
    CHECK(k != NULL);
    if (k->ops->loss(k)) { /* it did not even open */
        k->ops->close(k);
        return true;
    }
    u32 rows = count_rows(k, &e);
    if (!e) CHECK_EQ(rows, WHOLE);
    if (e) CHECK(strstr(k->ops->problem(k), table));
    k->ops->close(k);
    return e != OK;
}

static bool is_lost(const struct kvs_loss *loss, str key)
{
    for (u32 i = 0; i < loss->count; i++)
        if (str_compare(loss->ranges[i].lower, key) <= 0 && str_compare(key, loss->ranges[i].upper) < 0) return true;
    return false;
}

/* The next start loses what cannot be read and nothing else, and from then on all is well. */
static void mend(struct test_dir *dir, u32 *lost)
{
    char problem[512], text[16];
    struct kvs *k = open_rocks(dir, problem, sizeof problem);
    const struct kvs_loss *loss = k ? k->ops->loss(k) : NULL;
    struct buf value = {0};

    CHECK(loss != NULL);
    CHECK(loss->what[0]);
    CHECK_OK(k->ops->mend(k));
    *lost = 0;
    for (u32 i = 0; i < FILES * ROWS; i++) {
        str key = key_text(i, text);
        bool found, was_there = i <= ROWS + 100 - 1 || i >= ROWS + 200 || i == ROWS + 150;
        buf_clear(&value);
        CHECK_OK(k->ops->get(k, key, &value, &found));
        CHECK(found ? was_there : !was_there || is_lost(loss, key));
        *lost += was_there && !found;
    }
    CHECK_OK(k->ops->forget_loss(k));
    CHECK(!k->ops->loss(k));
    rocksdb_compact_range(rocks_of(k)->db, NULL, 0, NULL, 0);
    k->ops->close(k);
    k = open_rocks(dir, problem, sizeof problem);
    CHECK(k && !k->ops->loss(k));
    err e;
    CHECK_EQ(count_rows(k, &e), WHOLE - *lost);
    CHECK_OK(e);
    k->ops->close(k);
    buf_done(&value);
}

TEST(rocks, a_flipped_bit_is_an_error_and_costs_no_more_than_its_block)
{
    char names[FILES + 8][32], path[360];
    struct test_dir dir;
    struct stat st;
    u32 errors = 0, looks = 0, lost = 0, most = 0;

    test_dir_make(&dir);
    fill(&dir);
    shell(&dir, "cp -r db kept");
    u32 count = tables(&dir, names, ARRAY_LEN(names));
    CHECK(count > FILES);
    CHECK(!look(&dir, ""));
    for (u32 i = 0; i < count; i++) {
        snprintf(path, sizeof path, "%.300s/%.31s", test_dir_path(&dir, "db"), names[i]);
        CHECK(!stat(path, &st));
        /* From the end in growing steps: footer, index, properties, filter, the last rows; then the first ones. */
        for (off_t back = 9; back < st.st_size + st.st_size / 2; back += 2 + back) {
            off_t at = back < st.st_size ? st.st_size - back : 40;
            flip(path, at);
            bool matters = look(&dir, names[i]);
            errors += matters;
            looks++;
            if (matters && looks % 4 == 0) {
                mend(&dir, &lost);
                most = lost > most ? lost : most;
                shell(&dir, "rm -r db && cp -r kept db");
            } else {
                flip(path, at);
            }
            shell(&dir, "rm -rf db.mend"); /* what was noted is not for the next look */
        }
    }
    print_message("%u of %u places matter, up to %u rows lost\n", errors, looks, most);
    CHECK(errors > looks / 2);
    test_dir_remove(&dir);
}

/* The table it had just put in has a second name, under which the next process builds its first file. */
TEST(rocks, what_a_killed_process_was_building_is_not_written_over)
{
    char names[FILES + 8][32], path[360], link_it[100];
    struct test_dir dir;
    struct stat st;
    u32 lost, large[2] = {0}, found = 0;

    test_dir_make(&dir);
    fill(&dir);
    u32 count = tables(&dir, names, ARRAY_LEN(names));
    for (u32 i = 0; i < count && found < 2; i++) {
        snprintf(path, sizeof path, "%.300s/%.31s", test_dir_path(&dir, "db"), names[i]);
        CHECK(!stat(path, &st));
        if (st.st_size > 50000) large[found++] = i;
    }
    CHECK_EQ(found, 2);
    flip(path, 9000);
    CHECK(look(&dir, names[large[1]]));
    snprintf(link_it, sizeof link_it, "ln db/%.31s db.sst/1.sst", names[large[0]]);
    shell(&dir, link_it);
    mend(&dir, &lost);
    CHECK(lost > 0 && lost < 200);
    test_dir_remove(&dir);
}

/* One bit, in the middle of its rows, and a reader has met it. */
static void damage_a_large_table(struct test_dir *dir)
{
    char names[FILES + 8][32], path[360];
    u32 count = tables(dir, names, ARRAY_LEN(names));

    for (u32 i = 0; i < count; i++) {
        struct stat st;
        snprintf(path, sizeof path, "%.300s/%.31s", test_dir_path(dir, "db"), names[i]);
        CHECK(!stat(path, &st));
        if (st.st_size > 50000) break;
    }
    flip(path, 9000);
    CHECK(look(dir, strrchr(path, '/')));
}

/* A child begins to mend and is killed at some moment; whoever comes next does the rest, or all of it. */
TEST(rocks, a_kill_while_it_mends_is_no_loss)
{
    char problem[512];
    struct test_dir dir;
    u32 lost, first_lost = 0;

    test_dir_make(&dir);
    fill(&dir);
    damage_a_large_table(&dir);
    shell(&dir, "cp -r db kept && cp -r db.mend kept.mend");
    shell(&dir, "touch db.mend/ingested-1"); /* of an earlier plan */
    for (u32 round = 0; round < 8; round++) {
        pid_t child = round ? fork() : 0;
        if (round && !child) {
            struct kvs *k = open_rocks(&dir, problem, sizeof problem);
            if (k && k->ops->loss(k)) (void)!k->ops->mend(k);
            _exit(0);
        }
        if (child) {
            usleep(round * 6000);
            kill(child, SIGKILL);
            waitpid(child, NULL, 0);
        }
        mend(&dir, &lost);
        CHECK(lost > 0 && lost < 200);
        if (round == 0) first_lost = lost;
        CHECK_EQ(lost, first_lost);
        shell(&dir, "rm -rf db db.mend && cp -r kept db && cp -r kept.mend db.mend");
    }
    test_dir_remove(&dir);
}

TEST(rocks, a_repeated_repair_does_not_undo_later_writes)
{
    char problem[512];
    struct test_dir dir;
    err e;

    test_dir_make(&dir);
    fill(&dir);
    damage_a_large_table(&dir);
    for (u32 starts = 0; starts < 2; starts++) {
        struct kvs *k = open_rocks(&dir, problem, sizeof problem);
        CHECK(k && k->ops->loss(k));
        CHECK_OK(k->ops->mend(k));
        CHECK_EQ(count_rows(k, &e) == 0, starts);
        CHECK_OK(k->ops->ingest(k, &(struct kvs_range){STR("\0"), STR("\xff")}, 1, NULL, 0));
        k->ops->close(k);
    }
    shell(&dir, "rm db.mend/plan"); /* a kill in forget_loss */
    struct kvs *k = open_rocks(&dir, problem, sizeof problem);
    CHECK(k && !k->ops->loss(k));
    CHECK_EQ(count_rows(k, &e), 0);
    k->ops->close(k);
    test_dir_remove(&dir);
}

TEST(rocks, the_rows_between_two_damaged_blocks_stay)
{
    enum { COUNT = 200, BYTES = 20000 };
    static u8 keys[COUNT][4], values[COUNT * BYTES];
    struct kvs_row rows[COUNT];
    char problem[512], names[2][32], path[80];
    struct test_dir dir;
    err e;

    test_dir_make(&dir);
    for (u32 i = 0; i < sizeof values; i++) values[i] = (u8)hash64(&i, sizeof i);
    for (u32 i = 0; i < COUNT; i++) {
        mem_copy(keys[i], (u8[]){'k', 'e', 'y', (u8)i}, 4);
        rows[i] = (struct kvs_row){.key = str_from(keys[i], 4), .value = str_from(values + (size_t)i * BYTES, BYTES)};
    }
    struct kvs *k = open_rocks(&dir, problem, sizeof problem);
    CHECK_OK(k->ops->ingest(k, NULL, 0, rows, COUNT));
    k->ops->close(k);
    CHECK_EQ(tables(&dir, names, 2), 2); /* a new database has a table */
    const char *name = names[strcmp(names[0], names[1]) < 0];
    snprintf(path, sizeof path, "db/%s", name);
    for (off_t row = 0; row < COUNT; row++) /* a bisection from row 10 probes row 104 first */
        if (row == 10 || row == 104 || row == 105)
            flip(test_dir_path(&dir, path), row * BYTES + BYTES * 3 / 4);
    CHECK(look(&dir, name));
    k = open_rocks(&dir, problem, sizeof problem);
    CHECK_OK(k->ops->mend(k));
    CHECK(count_rows(k, &e) >= COUNT - 10);
    k->ops->close(k);
    test_dir_remove(&dir);
}

/* What one start mends lets it read on, and meet the next. */
TEST(rocks, each_start_may_find_another_table_that_it_cannot_read)
{
    static const int places[] = {40, 9000, -60, -300}; /* rows; what is read to open it */
    char names[FILES + 8][32], path[360], problem[512];
    struct test_dir dir;
    struct stat st;
    err e;

    test_dir_make(&dir);
    fill(&dir);
    shell(&dir, "cp -r db kept");
    for (u32 i = 0; i < ARRAY_LEN(places); i++) {
        u32 lost, starts = 0, count = tables(&dir, names, ARRAY_LEN(names));
        for (u32 t = 0; t < count; t++) {
            snprintf(path, sizeof path, "%.300s/%.31s", test_dir_path(&dir, "db"), names[t]);
            CHECK(!stat(path, &st));
            if (st.st_size > 50000) flip(path, places[i] < 0 ? st.st_size + places[i] : places[i]);
        }
        do { /* none comes to the end that forgets what was lost */
            CHECK(starts++ <= FILES);
            struct kvs *k = open_rocks(&dir, problem, sizeof problem);
            CHECK(k != NULL);
            e = k->ops->loss(k) ? k->ops->mend(k) : OK;
            if (!e) count_rows(k, &e);
            k->ops->close(k);
        } while (e);
        mend(&dir, &lost);
        CHECK(lost > FILES);
        shell(&dir, "rm -rf db db.mend && cp -r kept db");
    }
    test_dir_remove(&dir);
}

static _Thread_local const char *root; /* a directory is opened to make names in it durable */
static bool root_is_kept, manifest_came_first;
static _Atomic int refusal; /* of each table that is opened */

int open(const char *path, int flags, ...)
{
    va_list more;

    va_start(more, flags);
    int mode = flags & O_CREAT ? va_arg(more, int) : 0;
    va_end(more);
    if (refusal && strstr(path, ".sst")) {
        errno = refusal;
        return -1;
    }
    if (root && strcmp(path, root) == 0) root_is_kept = true;
    if (root && strstr(path, "MANIFEST") && flags & O_APPEND) manifest_came_first = !root_is_kept;
    return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}

/* Else a power cut leaves a database without its tables, and nothing that says so. */
TEST(rocks, the_place_of_the_rows_is_durable_before_their_table_goes)
{
    char problem[512];
    struct test_dir dir;

    test_dir_make(&dir);
    fill(&dir);
    damage_a_large_table(&dir);
    struct kvs *k = open_rocks(&dir, problem, sizeof problem);
    CHECK(k && k->ops->loss(k));
    root = dir.root;
    CHECK_OK(k->ops->mend(k));
    root = NULL;
    CHECK(root_is_kept && !manifest_came_first);
    k->ops->close(k);
    test_dir_remove(&dir);
}

/* Files that were copied back as another user, or too many of them: nothing is known of what they have. */
TEST(rocks, a_table_that_the_system_refuses_is_not_damaged)
{
    static const int refusals[] = {EACCES, EPERM, EMFILE, ENFILE, ENOMEM};
    char problem[512];
    struct test_dir dir;

    test_dir_make(&dir);
    fill(&dir);
    for (u32 is_mended = 0; is_mended < 2; is_mended++) {
        for (u32 i = 0; i < ARRAY_LEN(refusals); i++) {
            refusal = refusals[i];
            CHECK(!open_rocks(&dir, problem, sizeof problem));
            refusal = 0;
            CHECK(strstr(problem, strerror(refusals[i])));
        }
        CHECK(!look(&dir, "none"));
        shell(&dir, "mkdir -p db.mend && touch db.mend/1"); /* and the same while another one is looked at */
    }
    test_dir_remove(&dir);
}

/* Without the list of tables nothing is known of any. */
TEST(rocks, a_manifest_that_cannot_be_read_loses_all_and_is_kept)
{
    static const char *const damages[] = {"echo nonsense > db/CURRENT", "rm db/CURRENT",
                                          "for f in db/MANIFEST-*; do printf 'xxxxxxxx' | dd of=$f conv=notrunc; done 2>/dev/null"};
    char problem[512];
    struct test_dir dir;
    err e;

    test_dir_make(&dir);
    fill(&dir);
    shell(&dir, "cp -r db kept");
    for (u32 i = 0; i < ARRAY_LEN(damages); i++) {
        shell(&dir, damages[i]);
        struct kvs *k = open_rocks(&dir, problem, sizeof problem);
        if (!k || !k->ops->loss(k)) print_message("%u %s\n", i, problem);
        CHECK(k && k->ops->loss(k) && is_lost(k->ops->loss(k), STR("key")));
        k->ops->close(k); /* who does not go on finds it as it was */
        k = open_rocks(&dir, problem, sizeof problem);
        CHECK(k && k->ops->loss(k));
        CHECK_OK(k->ops->mend(k));
        CHECK_EQ(count_rows(k, &e), 0);
        CHECK_OK(e);
        CHECK_OK(k->ops->forget_loss(k));
        k->ops->close(k);
        shell(&dir, "test -d db.unreadable && rm -rf db && cp -r kept db");
    }
    test_dir_remove(&dir);
}

TEST_MAIN(RUN(rocks, the_rows_between_two_damaged_blocks_stay),
          RUN(rocks, a_repeated_repair_does_not_undo_later_writes),
          RUN(rocks, a_flipped_bit_is_an_error_and_costs_no_more_than_its_block),
          RUN(rocks, what_a_killed_process_was_building_is_not_written_over), RUN(rocks, a_kill_while_it_mends_is_no_loss),
          RUN(rocks, each_start_may_find_another_table_that_it_cannot_read), RUN(rocks, the_place_of_the_rows_is_durable_before_their_table_goes), RUN(rocks, a_table_that_the_system_refuses_is_not_damaged), RUN(rocks, a_manifest_that_cannot_be_read_loses_all_and_is_kept))
