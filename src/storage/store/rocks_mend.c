/* See rocks_mend.h. */
#include "storage/store/rocks_mend_internal.h"

#include "base/bytes.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOST_DIR ".unreadable"

/* ---- files ---- */

void mend_path(const struct rocks *r, const char *name, char out[PATH_BYTES])
{
    snprintf(out, PATH_BYTES, "%s.mend%s%s", r->dir, name[0] ? "/" : "", name);
}

err mend_sync_dir(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return err_from_errno(errno);
    err e = fsync(fd) ? err_from_errno(errno) : OK;
    close(fd);
    return e;
}

err mend_write_file(const char *path, int flags, str bytes)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | flags, 0600);
    if (fd < 0) return err_from_errno(errno);
    ssize_t put = write(fd, bytes.at, bytes.len);
    err e = put < 0 ? err_from_errno(errno) : put != (ssize_t)bytes.len ? ERR_NO_SPACE : OK;
    if (!e && fsync(fd)) e = err_from_errno(errno);
    close(fd);
    return e;
}

/* Whether it is there or not. */
static void remove_dir(const char *path)
{
    char name[PATH_BYTES];
    DIR *d = opendir(path);

    for (struct dirent *e; d && (e = readdir(d));) {
        if (e->d_name[0] == '.') continue;
        snprintf(name, sizeof name, "%.700s/%.255s", path, e->d_name);
        unlink(name);
    }
    if (d) closedir(d);
    rmdir(path);
}

/* ---- what is noted ---- */

/* "... in /var/lib/quorate/store/000012.sst offset ..." -> 12; 0: it names none of ours. */
static u64 table_named(const struct rocks *r, const char *text)
{
    size_t dir_len = strlen(r->dir);

    for (const char *at = text; (at = strstr(at, r->dir)); at += dir_len) {
        char *end;
        if (at[dir_len] != '/') continue;
        u64 number = strtoull(at + dir_len + 1, &end, 10);
        if (number && strncmp(end, ".sst", 4) == 0) return number;
    }
    return 0;
}

void mend_note(struct rocks *r, const char *text)
{
    char path[PATH_BYTES], name[32];
    u64 number = table_named(r, text);

    if (!number) return;
    mend_path(r, "", path);
    if (mkdir(path, 0700) && errno != EEXIST) return; /* the next start meets it again */
    snprintf(name, sizeof name, "%llu", (unsigned long long)number);
    char note[PATH_BYTES];
    mend_path(r, name, note);
    if (access(note, F_OK) == 0) return;
    if (!mend_write_file(note, 0, (str){0})) (void)!mend_sync_dir(path);
}

static bool has_file(const struct rocks *r, const char *name)
{
    char path[PATH_BYTES];

    mend_path(r, name, path);
    return access(path, F_OK) == 0;
}

bool mend_is_due(const struct rocks *r)
{
    return has_file(r, "");
}

bool kvs_rocks_is_damaged(const char *dir)
{
    char path[PATH_BYTES];

    snprintf(path, sizeof path, "%s.mend", dir);
    return access(path, F_OK) == 0;
}

static bool is_noted(const struct rocks *r, u64 number)
{
    char name[32];

    snprintf(name, sizeof name, "%llu", (unsigned long long)number);
    return has_file(r, name);
}

/* RocksDB does not say which table it is whose last bytes are wrong, or that is shorter than it
 * was. */
static bool has_footer(const struct rocks *r, u64 number, u64 size)
{
    enum { FOOTER = 12 }; /* version:u32 | magic:u64 */
    static const u64 magic = 0x88e241b785f4cff7;
    char path[PATH_BYTES];
    u8 end[FOOTER];
    struct crypt_file f;
    u64 has;

    snprintf(path, sizeof path, "%s/%06llu.sst", r->dir, (unsigned long long)number);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return errno != ENOENT && errno != EIO; /* refused: RocksDB will be, too, and says so */
    bool whole = !rocks_look_into(r, fd, &f, &has) && has == size && size > FOOTER &&
                 pread(fd, end, FOOTER, (off_t)(crypt_file_offset(&f) + size - FOOTER)) == FOOTER;
    close(fd);
    if (!whole) return false;
    crypt_file_turn(&f, size - FOOTER, end, end, FOOTER);
    return get_u32(end) <= 5 && get_u64(end + 4) == magic;
}

/* ---- which tables, and what they have ---- */

static bool is_readable(struct rocks *r, str from, str end)
{
    const struct kvs_ops *ops = r->base.ops;
    struct kvs_iter *i = ops->iter_new(&r->base, NULL, KVS_ALL, end);

    ops->iter_seek(i, from);
    bool readable = ops->iter_valid(i) || !ops->iter_error(i);
    ops->iter_free(i);
    return readable;
}

static int by_lower(const void *a, const void *b)
{
    const struct rocks_table *x = a, *y = b;
    return str_compare(x->range.lower, y->range.lower);
}

struct kvs_range rocks_table_range(const rocksdb_livefiles_t *live, int i)
{
    size_t lower_len, upper_len;
    const char *lower = rocksdb_livefiles_smallestkey(live, i, &lower_len);
    const char *upper = rocksdb_livefiles_largestkey(live, i, &upper_len);
    u8 *end = mem_alloc(upper_len + 1); /* the least key above */

    mem_copy(end, upper, upper_len);
    end[upper_len] = 0;
    return (struct kvs_range){str_from(mem_copy_of(lower, size_max(lower_len, 1)), lower_len),
                              str_from(end, upper_len + 1)};
}

static void range_free(struct kvs_range range)
{
    mem_free((void *)(uintptr_t)range.lower.at);
    mem_free((void *)(uintptr_t)range.upper.at);
}

u64 rocks_table_number(const rocksdb_livefiles_t *live, int i)
{
    return strtoull(rocksdb_livefiles_name(live, i) + 1, NULL, 10); /* "/000012.sst" */
}

/* Not every failure names its table: then it is one that cannot even be looked at. */
static bool is_suspect(struct rocks *r, const struct rocks_table *t, bool by_looking)
{
    return is_noted(r, t->number) || !has_footer(r, t->number, t->size) ||
           (by_looking && !is_readable(r, t->range.lower, t->range.upper));
}

static bool is_known(const struct mend *m, u64 number)
{
    for (u32 i = 0; i < m->known; i++)
        if (m->tables[i].number == number) return true;
    return false;
}

static void find_tables(struct rocks *r, bool by_looking)
{
    struct mend *m = r->mend;
    const rocksdb_livefiles_t *live = rocksdb_livefiles(r->db);
    int count = rocksdb_livefiles_count(live);

    m->tables = mem_resize_array(m->tables, (size_t)count + m->known + 1, sizeof *m->tables);
    for (int i = 0; i < count; i++) {
        struct rocks_table *t = &m->tables[m->count];
        *t = (struct rocks_table){.number = rocks_table_number(live, i),
                                  .size = rocksdb_livefiles_size(live, i),
                                  .level = (u32)rocksdb_livefiles_level(live, i),
                                  .range = rocks_table_range(live, i)};
        if (!is_known(m, t->number) && is_suspect(r, t, by_looking))
            m->count++;
        else
            range_free(t->range);
    }
    rocksdb_livefiles_destroy(live);
    qsort(m->tables + m->known, m->count - m->known, sizeof *m->tables, by_lower);
}

/* Tables of several levels may overlap: what they cover together, ascending. */
static u32 spans_of(const struct mend *m, struct kvs_range *out)
{
    u32 count = 0;

    for (u32 i = m->known; i < m->count; i++) {
        struct kvs_range t = m->tables[i].range, *last = count ? &out[count - 1] : NULL;
        if (!last || str_compare(last->upper, t.lower) < 0)
            out[count++] = t;
        else if (str_compare(last->upper, t.upper) < 0)
            last->upper = t.upper;
    }
    return count;
}

void mend_add_gap(struct mend *m, str lower, str upper)
{
    m->loss.ranges = mem_grow(m->loss.ranges, m->loss.count, &m->loss_cap, sizeof *m->loss.ranges);
    m->loss.ranges[m->loss.count++] = (struct kvs_range){
        str_from(mem_copy_of(lower.at, size_max(lower.len, 1)), lower.len),
        str_from(mem_copy_of(upper.at, upper.len), upper.len)};
}

/* About the middle of two keys: by the eight bytes behind what they have in common. False: there is
 * none. */
static bool middle_of(str low, str high, struct buf *out)
{
    size_t common = 0;
    u8 a[8] = {0}, b[8] = {0};

    while (common < low.len && common < high.len && low.at[common] == high.at[common]) common++;
    mem_copy(a, low.at + common, size_min(low.len - common, 8));
    mem_copy(b, high.at + common, size_min(high.len - common, 8));
    u64 from = get_u64be(a), to = get_u64be(b);
    if (to - from < 2) return false;
    buf_clear(out);
    buf_append(out, high.at, common);
    put_u64be(buf_reserve(out, 8), from + (to - from) / 2);
    buf_extend(out, 8);
    return true;
}

/* Lowers `end` to a readable place near `from`. A bisection alone could meet a second damaged
 * block, and would then give up all rows between the two blocks. */
static void approach_damage(struct rocks *r, str from, str limit, struct buf *end)
{
    enum { PROBES_MAX = 1024 };
    struct buf high = {0}, middle = {0};

    buf_append_str(&high, limit);
    for (u32 i = 0; i < PROBES_MAX && middle_of(from, buf_str(&high), &middle); i++) {
        buf_clear(&high);
        buf_append_str(&high, buf_str(&middle));
        if (!is_readable(r, buf_str(&middle), limit)) continue;
        buf_clear(end);
        buf_append_str(end, buf_str(&middle));
    }
    buf_done(&high);
    buf_done(&middle);
}

/* Where reading can go on behind a place where it cannot; at the latest at `end`. A handful of rows
 * before may be given up, too. */
static void find_readable(struct rocks *r, str from, str end, struct buf *out)
{
    struct buf low = {0}, middle = {0};

    buf_append_str(&low, from);
    buf_append_str(out, end);
    approach_damage(r, from, end, out);
    while (middle_of(buf_str(&low), buf_str(out), &middle)) {
        struct buf *to = is_readable(r, buf_str(&middle), end) ? out : &low;
        buf_clear(to);
        buf_append_str(to, buf_str(&middle));
    }
    buf_done(&low);
    buf_done(&middle);
}

/* Rows from `at` on, which moves, up to where something cannot be read: *stopped. A point read says
 * which are deleted; an iterator that knows is not to be had while a table does not open
 * (kvs_walk.c). */
static err read_on(struct rocks *r, struct buf *at, str end, bool *stopped)
{
    const struct kvs_ops *ops = r->base.ops;
    struct kvs_iter *i = ops->iter_new(&r->base, NULL, KVS_ALL, end);
    struct buf value = {0};
    err failed = OK;
    bool found;

    *stopped = false;
    for (ops->iter_seek(i, buf_str(at)); ops->iter_valid(i) && !failed && !*stopped;
         ops->iter_next(i)) {
        str key = ops->iter_key(i);
        buf_clear(&value);
        *stopped = ops->get(&r->base, key, &value, &found) != OK;
        if (*stopped) break;
        if (found) failed = rocks_stage_add(r->mend->stage, key, buf_str(&value));
        buf_clear(at);
        buf_append_str(at, key);
        buf_append_u8(at, 0);
    }
    *stopped |= !ops->iter_valid(i) && ops->iter_error(i);
    ops->iter_free(i);
    buf_done(&value);
    return failed;
}

/* All rows of the span that can be read go to the stage; what lies between is lost. */
static err read_out(struct rocks *r, struct kvs_range span)
{
    struct buf at = {0}, next = {0};
    bool stopped = true;
    err failed = OK;

    buf_append_str(&at, span.lower);
    while (!failed && str_compare(buf_str(&at), span.upper) < 0) {
        failed = read_on(r, &at, span.upper, &stopped);
        if (failed || !stopped) break;
        buf_clear(&next);
        find_readable(r, buf_str(&at), span.upper, &next);
        mend_add_gap(r->mend, buf_str(&at), buf_str(&next));
        buf_clear(&at);
        buf_append_str(&at, buf_str(&next));
    }
    buf_done(&at);
    buf_done(&next);
    return failed;
}

/* ---- from examination to the end ---- */

/* An empty database in memory stands for one of which nothing can be read. */
static err open_nothing(struct rocks *r)
{
    rocksdb_env_t *env = rocksdb_create_mem_env();
    rocksdb_options_t *o = rocksdb_options_create_copy(r->options);
    char *text = NULL;

    rocksdb_options_set_env(o, env);
    r->db = rocksdb_open(o, "/nothing", &text);
    rocksdb_options_destroy(o);
    r->nothing = env;
    r->mend->is_all = true;
    mend_add_gap(r->mend, STR(""), STR("\xff\xff"));
    return rocks_err(r, text);
}

static err open_for_reading(struct rocks *r)
{
    rocksdb_options_t *o = rocksdb_options_create_copy(r->options);
    char *text = NULL;

    rocksdb_options_set_paranoid_checks(o,
                                        0); /* tables that do not open are met when they are read */
    rocksdb_options_set_disable_auto_compactions(o, 1);
    rocksdb_options_set_create_if_missing(o, 0);
    r->db = rocksdb_open(o, r->dir, &text);
    rocksdb_options_destroy(o);
    return rocks_err(r, text);
}

static void close_database(struct rocks *r)
{
    if (r->db) rocksdb_close(r->db);
    if (r->nothing) rocksdb_env_destroy(r->nothing);
    r->db = NULL;
    r->nothing = NULL;
}

static err read_out_all(struct rocks *r)
{
    struct mend *m = r->mend;
    struct kvs_range *spans = mem_zalloc_array(m->count + 1, sizeof *spans);
    u32 count = spans_of(m, spans);

    err e = rocks_stage_new(&r->base, spans, count, &m->stage);
    for (u32 i = 0; i < count && !e; i++) e = read_out(r, spans[i]);
    mem_free(spans);
    return e;
}

err mend_examine(struct rocks *r)
{
    struct mend *m = r->mend = mem_zalloc(sizeof *m);

    err e = open_for_reading(r);
    snprintf(m->loss.what, sizeof m->loss.what, "%s", r->problem_is_set ? r->problem : "");
    if (e == ERR_LOCKED || e == ERR_NO_SPACE || e == ERR_DENIED) return e;
    err emptied = rocks_empty_sst_dir(r);
    if (emptied) return emptied;
    if (e) return open_nothing(r);
    if (mend_find_plan(r)) m->known = m->count;
    find_tables(r, false);
    if (!m->count && r->problem_is_set) find_tables(r, true);
    if (m->count == m->known) return OK; /* what was noted has been compacted away since */
    m->is_planned = false;
    e = read_out_all(r);
    if (r->was_refused) return ERR_DENIED; /* what could not be read may be whole */
    if (!m->loss.what[0])
        snprintf(m->loss.what, sizeof m->loss.what, "%s", r->problem_is_set ? r->problem : "");
    return e;
}

static void see_what_is_live(struct rocks *r)
{
    const rocksdb_livefiles_t *live = rocksdb_livefiles(r->db);

    for (int i = 0; i < rocksdb_livefiles_count(live); i++)
        for (u32 t = 0; t < r->mend->count; t++)
            r->mend->tables[t].is_live |= r->mend->tables[t].number == rocks_table_number(live, i);
    rocksdb_livefiles_destroy(live);
}

/* Kept until the next time, for whoever knows more than we do. */
static err set_aside(struct rocks *r)
{
    char path[PATH_BYTES];

    snprintf(path, sizeof path, "%s" LOST_DIR, r->dir);
    remove_dir(path);
    return rename(r->dir, path) && errno != ENOENT ? err_from_errno(errno) : OK;
}

err mend_carry_out(struct rocks *r)
{
    struct mend *m = r->mend;
    err e = m->is_planned ? OK : mend_make_plan(r);

    if (!e && !m->is_all) see_what_is_live(r);
    close_database(r);
    if (!e && m->is_all) e = set_aside(r);
    if (!e && !m->is_all) e = manifest_strike_off(r, m->tables, m->count);
    if (!e) e = rocks_open_database(r);
    return e ? e : mend_put_rows_in(r);
}

const struct kvs_loss *mend_loss(const struct rocks *r)
{
    return r->mend && r->mend->loss.count ? &r->mend->loss : NULL;
}

err mend_forget(struct rocks *r)
{
    char dir[PATH_BYTES], path[PATH_BYTES];

    mend_path(r, PLAN, path);
    mend_path(r, "", dir);
    err e = unlink(path) && errno != ENOENT ? err_from_errno(errno)
                                            : OK; /* from here on it is over */
    if (!e && mend_is_due(r)) e = mend_sync_dir(dir);
    remove_dir(dir);
    mend_free(r);
    return e;
}

void mend_free(struct rocks *r)
{
    struct mend *m = r->mend;

    if (!m) return;
    if (m->stage) rocks_stage_abort(m->stage);
    for (u32 i = 0; i < m->loss.count; i++) range_free(m->loss.ranges[i]);
    for (u32 i = 0; i < m->count; i++) range_free(m->tables[i].range);
    mem_free(m->loss.ranges);
    mem_free(m->tables);
    buf_done(&m->plan);
    mem_free(m);
    r->mend = NULL;
}
