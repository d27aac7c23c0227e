/* See rocks_mend_internal.h. */
#include "storage/store/rocks_mend_internal.h"

#include "base/bytes.h"
#include "base/crc.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define PLAN_MAGIC "QRTMEND1"

enum { TABLES_MAX = 4096 };

static void write_plan(struct mend *m)
{
    struct buf *b = &m->plan;

    buf_append_text(b, PLAN_MAGIC);
    buf_append_u32(b, m->count);
    for (u32 i = 0; i < m->count; i++) {
        buf_append_u64(b, m->tables[i].number);
        buf_append_u32(b, m->tables[i].level);
    }
    buf_append_u32(b, m->loss.count);
    for (u32 i = 0; i < m->loss.count; i++) {
        struct kvs_range range = m->loss.ranges[i];
        buf_append_u32(b, (u32)range.lower.len);
        buf_append_u32(b, (u32)range.upper.len);
        buf_append_str(b, range.lower);
        buf_append_str(b, range.upper);
    }
    buf_append_u32(b, (u32)strlen(m->loss.what));
    buf_append_text(b, m->loss.what);
    buf_append_u32(b, crc32c(buf_bytes(b), b->len));
}

static bool read_plan(struct mend *m, str bytes)
{
    struct reader in = reader_of(bytes);

    if (bytes.len < 12 || get_u32(bytes.at + bytes.len - 4) != crc32c(bytes.at, bytes.len - 4))
        return false;
    if (!str_equal(reader_str(&in, 8), STR(PLAN_MAGIC))) return false;
    u32 count = reader_u32(&in);
    if (count > TABLES_MAX) return false;
    m->tables = mem_zalloc_array(count + 1, sizeof *m->tables);
    for (; m->count < count && !in.bad; m->count++) {
        m->tables[m->count].number = reader_u64(&in);
        m->tables[m->count].level = reader_u32(&in);
    }
    for (u32 gaps = reader_u32(&in); gaps && !in.bad; gaps--) {
        u32 lower_len = reader_u32(&in), upper_len = reader_u32(&in);
        str lower = reader_str(&in, lower_len), upper = reader_str(&in, upper_len);
        if (!in.bad) mend_add_gap(m, lower, upper);
    }
    str what = reader_str(&in, reader_u32(&in));
    snprintf(m->loss.what, sizeof m->loss.what, "%.*s", STR_ARG(what));
    return !in.bad;
}

bool mend_find_plan(struct rocks *r)
{
    char path[PATH_BYTES];
    struct crypt_file f;
    u64 size = 0;

    mend_path(r, PLAN, path);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return false;
    err e = rocks_look_into(r, fd, &f, &size);
    u8 *at = buf_reserve(&r->mend->plan, size + 1);
    ssize_t got = e ? -1 : pread(fd, at, size, (off_t)crypt_file_offset(&f));
    close(fd);
    if (got > 0) crypt_file_turn(&f, 0, at, at, (size_t)got);
    r->mend->is_planned = got == (ssize_t)size && read_plan(r->mend, str_from(at, size));
    return r->mend->is_planned;
}

/* It names keys of users, so it is encrypted as tables are. */
static void seal_plan(const struct rocks *r, str plan, struct buf *out)
{
    struct crypt_file f = {0};

    if (r->keys) {
        crypt_file_new(r->keys, &f, buf_reserve(out, CRYPT_FILE_HEADER));
        buf_extend(out, CRYPT_FILE_HEADER);
    }
    buf_append_str(out, plan);
    u8 *at = buf_bytes(out) + crypt_file_offset(&f);
    crypt_file_turn(&f, 0, at, at, plan.len);
}

/* Rows that a plan brought are named by how many tables the plan before it had: "3-1.sst"; those of
 * the first: "1.sst". */
static u32 find_rows(const struct rocks *r, u32 known, char ***files)
{
    char path[PATH_BYTES];
    u32 count = 0;

    mend_path(r, "", path);
    DIR *d = opendir(path);
    for (struct dirent *e; d && (e = readdir(d));) {
        char *end;
        unsigned long first = strtoul(e->d_name, &end, 10);
        if (!strstr(e->d_name, ".sst") || (*end == '-' ? first : 0) != known) continue;
        mend_path(r, e->d_name, path);
        *files = mem_resize_array(*files, count + 1, sizeof **files);
        (*files)[count++] = mem_strdup(path);
    }
    if (d) closedir(d);
    return count;
}

static void free_rows(char **files, u32 count)
{
    for (u32 i = 0; i < count; i++) mem_free(files[i]);
    mem_free(files);
}

static err keep_rows(struct rocks *r, struct kvs_stage *stage)
{
    char name[16] = "", prefix[PATH_BYTES];

    if (r->mend->known) snprintf(name, sizeof name, "%u-", r->mend->known);
    snprintf(prefix, sizeof prefix, "%s.mend/%s", r->dir, name);
    return rocks_stage_keep(stage, prefix);
}

/* The file exists once the database has the rows of the plans for this many tables. */
static void ingested_path(const struct rocks *r, u32 tables, char out[PATH_BYTES])
{
    char name[32];

    snprintf(name, sizeof name, "ingested-%u", tables);
    mend_path(r, name, out);
}

/* The writing or the removal of an earlier plan may have been interrupted. */
static err remove_stale_files(const struct rocks *r, const char *dir)
{
    char path[PATH_BYTES];
    err e = OK;

    for (u32 tables = r->mend->known; tables <= r->mend->count; tables++) {
        char **files = NULL;
        u32 count = find_rows(r, tables, &files);
        for (u32 i = 0; i < count; i++)
            if (unlink(files[i])) e = err_from_errno(errno);
        free_rows(files, count);
        ingested_path(r, tables + 1, path);
        if (unlink(path) && errno != ENOENT) e = err_from_errno(errno);
    }
    return e ? e : mend_sync_dir(dir);
}

/* The rows lie beside it, and then it is there. */
err mend_make_plan(struct rocks *r)
{
    char dir[PATH_BYTES], path[PATH_BYTES], made[PATH_BYTES];
    struct mend *m = r->mend;
    struct kvs_stage *stage = m->stage;
    struct buf sealed = {0};

    mend_path(r, "", dir);
    mend_path(r, PLAN, path);
    mend_path(r, "plan.new", made);
    m->stage = NULL;
    err e = mkdir(dir, 0700) && errno != EEXIST ? err_from_errno(errno) : OK;
    if (!e) e = remove_stale_files(r, dir);
    if (stage && e) rocks_stage_abort(stage);
    if (stage && !e) e = keep_rows(r, stage);
    write_plan(m);
    seal_plan(r, buf_str(&m->plan), &sealed);
    if (!e) e = mend_write_file(made, O_TRUNC, buf_str(&sealed));
    buf_done(&sealed);
    if (!e && rename(made, path)) e = err_from_errno(errno);
    if (!e) e = mend_sync_dir(dir);
    if (!e) e = rocks_sync_parent(dir);
    m->is_planned = !e;
    return e;
}

/* The newest first: a later plan read what it covers without what an earlier one brings, perhaps.
 * Copied: a crash before the mark takes them in once more. After the mark, replicas move and
 * delete rows, which another ingestion would undo in part. */
err mend_put_rows_in(struct rocks *r)
{
    char path[PATH_BYTES];
    err e = OK;

    for (u32 known = r->mend->count + 1; known-- && !e;) {
        char **files = NULL;
        u32 count = find_rows(r, known, &files);
        if (count) e = rocks_ingest_files(r, files, count, false);
        free_rows(files, count);
        ingested_path(r, known, path);
        if (access(path, F_OK) == 0) break;
    }
    ingested_path(r, r->mend->count, path);
    if (!e) e = mend_write_file(path, 0, (str){0});
    mend_path(r, "", path);
    return e ? e : mend_sync_dir(path);
}
