#include "cli/backup/target.h"

#include "base/mem.h"
#include "cli/backup/backup_file.h"
#include "cli/backup/s3_client.h"
#include "cli/backup/target_store.h"
#include "runtime/env/env_real.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define CLAIM          "claim" /* an object that keeps two backups from beginning under one prefix */
#define PART_BYTES     (16 * MIB)
#define READ_BYTES     (8 * MIB)
#define COPY_BYTES_MAX (5120 * (u64)MIB) /* of CopyObject */

struct target_file {
    char path[BACKUP_PATH_MAX + 64];
    bool is_uncommitted, has_failed;
    FILE *local;
    size_t
        final_path_len; /* target_create_whole: `path` is temporary, and begins with the final one */

    /* Otherwise: */
    struct buf data; /* not sent yet, or not read yet */
    struct s3_upload upload;
    char object[BACKUP_PATH_MAX + 80]; /* the current one: PATH, then PATH.1, PATH.2, ... */
    u32 object_index;
    u64 fetched, size; /* of that object */
};

static _Thread_local const char *latest_target_problem = "";
static struct target_store *simulated_store;

#define REMOTE(request, ...)                                                                       \
    (simulated_store ? simulated_store->request(simulated_store, __VA_ARGS__)                      \
                     : s3_client_##request(__VA_ARGS__))

void target_simulate(struct target_store *store) { simulated_store = store; }

const char *target_problem(void) { return latest_target_problem; }

static bool local_result(bool ok)
{
    if (!ok) latest_target_problem = strerror(errno);
    return ok;
}

static bool remote_result(bool ok)
{
    if (!ok) latest_target_problem = simulated_store ? "a simulated fault" : s3_client_problem();
    return ok;
}

bool target_is_remote(const char *path) { return str_begins(str_of(path), STR(S3_CLIENT_SCHEME)); }

/* ---- Directories ---- */

bool target_make_dir(const char *dir)
{
    char claim[BACKUP_PATH_MAX + sizeof CLAIM];
    struct buf names = {0};

    if (!target_is_remote(dir)) return local_result(mkdir(dir, 0750) == 0);
    (void)snprintf(claim, sizeof claim, "%s/" CLAIM, dir);
    bool ok = remote_result(REMOTE(list, dir, &names)), is_taken = names.len;
    if (ok && !is_taken) ok = remote_result(s3_client_claim(claim, &is_taken));
    errno = EEXIST;
    ok = ok && local_result(!is_taken);
    buf_done(&names);
    return ok;
}

bool target_sync_dir(const char *dir)
{
    if (target_is_remote(dir)) return true;
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool ok = local_result(fd >= 0 && !fsync(fd));
    if (fd >= 0) close(fd);
    return ok;
}

bool target_ensure_dir(const char *dir)
{
    char parent[BACKUP_PATH_MAX];

    (void)snprintf(parent, sizeof parent, "%s/..", dir);
    return target_is_remote(dir) ||
           (local_result(!mkdir(dir, 0750) || errno == EEXIST) && target_sync_dir(parent));
}

bool target_exists(const char *path, bool *out)
{
    if (target_is_remote(path)) return remote_result(REMOTE(exists, path, out));
    *out = access(path, F_OK) == 0;
    return local_result(*out || errno == ENOENT);
}

static bool remove_file(const char *path)
{
    return target_is_remote(path) ? REMOTE(delete, path) : unlink(path) == 0;
}

void target_remove(const char *path) { (void)remove_file(path); }

bool target_remove_in(const char *dir, const char *name)
{
    char path[BACKUP_PATH_MAX + NAME_MAX];

    bool ok = (size_t)snprintf(path, sizeof path, "%s/%s", dir, name) < sizeof path &&
              remove_file(path);
    return target_is_remote(dir) ? remote_result(ok) : local_result(ok);
}

bool target_remove_first(const char *dir, const char *name)
{
    if (target_is_remote(dir)) return target_remove_in(dir, name);
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool ok = local_result(fd >= 0 && !unlinkat(fd, name, 0) && !fsync(fd));
    if (fd >= 0) close(fd);
    return ok;
}

bool target_list(const char *dir, enum target_entries entries, struct buf *names)
{
    struct stat about;

    if (target_is_remote(dir))
        return remote_result(REMOTE(list_level, dir, entries == TARGET_DIRS, names));
    DIR *local = opendir(dir);
    if (!local) return local_result(false);
    for (const struct dirent *e; errno = 0, (e = readdir(local));) {
        if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, "..")) continue;
        if (fstatat(dirfd(local), e->d_name, &about, AT_SYMLINK_NOFOLLOW)) {
            if (errno != ENOENT) break;
        } else if ((entries == TARGET_DIRS) == S_ISDIR(about.st_mode)) {
            buf_append(names, e->d_name, strlen(e->d_name) + 1);
        }
    }
    bool ok = local_result(!errno);
    closedir(local);
    return ok;
}

void target_empty_dir(const char *dir)
{
    DIR *local = target_is_remote(dir) ? NULL : opendir(dir);
    struct buf names = {0};
    bool ok = target_is_remote(dir);

    for (const struct dirent *e; local && (e = readdir(local));) target_remove_in(dir, e->d_name);
    if (local) closedir(local);
    while (ok && REMOTE(list, dir, &names) && names.len &&
           !str_equal(buf_str(&names), str_from(CLAIM, sizeof CLAIM))) {
        for (; ok && names.len; buf_consume(&names, strlen((const char *)buf_bytes(&names)) + 1)) {
            const char *name = (const char *)buf_bytes(&names);
            ok = !strcmp(name, CLAIM) || target_remove_in(dir, name);
        }
    }
    buf_done(&names);
}

bool target_remove_dir(const char *dir)
{
    struct buf names = {0};

    if (!target_is_remote(dir)) return rmdir(dir) == 0;
    bool ok = target_remove_in(dir, CLAIM) && REMOTE(list, dir, &names) && !names.len;
    buf_done(&names);
    return ok;
}

bool target_share(const char *from, const char *to, u64 bytes)
{
    struct stat about;

    if (!target_is_remote(from))
        return stat(from, &about) == 0 && (u64)about.st_size == bytes && link(from, to) == 0;
    return bytes <= COPY_BYTES_MAX && REMOTE(has_size, from, bytes) && REMOTE(copy, from, to);
}

bool target_put_last(const char *dir, const char *name, str bytes)
{
    char path[BACKUP_PATH_MAX], temporary[BACKUP_PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    if (target_is_remote(dir)) return remote_result(REMOTE(put, path, bytes));
    (void)snprintf(temporary, sizeof temporary, "%s/%s.tmp", dir, name);
    struct target_file *f = target_create(temporary);
    bool ok = f && target_write(f, bytes) && target_commit(f);
    target_close(f);
    int fd = ok ? open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    ok = ok && local_result(fd >= 0 && !fsync(fd) && !rename(temporary, path) && !fsync(fd));
    if (fd >= 0) close(fd);
    return ok;
}

/* ---- Files ---- */

/* A file's size is unknown in advance, parts must be equal (R2), and a part must fit in memory. So
 * a full object is followed by another object, which may be empty. Some stores allow fewer parts. */
static u64 full_object_bytes(void)
{
    const char *text = getenv("QUORATE_S3_PARTS_MAX");
    i64 parts;

    bool is_lower = text && str_to_i64(str_of(text), &parts) && parts > 0 &&
                    parts < S3_UPLOAD_PARTS_MAX;
    return (u64)PART_BYTES * (is_lower ? (u64)parts : S3_UPLOAD_PARTS_MAX);
}

static void select_object(struct target_file *f, u32 index)
{
    char suffix[12] = "";

    if (index) (void)snprintf(suffix, sizeof suffix, ".%u", index);
    size_t len = strlen(f->path);
    mem_copy(f->object, f->path, len);
    mem_copy(f->object + len, suffix, sizeof suffix);
    f->object_index = index;
    f->fetched = 0;
}

static struct target_file *new_file(const char *path, const char *mode)
{
    FILE *local = target_is_remote(path) ? NULL : fopen(path, mode);

    if (!local_result(local || target_is_remote(path))) return NULL;
    struct target_file *f = mem_zalloc(sizeof *f);
    (void)snprintf(f->path, sizeof f->path, "%s", path);
    select_object(f, 0);
    f->local = local;
    f->is_uncommitted = mode[0] == 'w';
    return f;
}

struct target_file *target_create(const char *path) { return new_file(path, "wxe"); }

struct target_file *target_create_whole(const char *path)
{
    char temporary[BACKUP_PATH_MAX + 32];

    if (target_is_remote(path)) return target_create(path);
    (void)snprintf(temporary, sizeof temporary, "%s.%016lx.tmp", path, env_real_random());
    struct target_file *f = target_create(temporary);
    if (f) f->final_path_len = strlen(path);
    return f;
}

static bool take_final_name(const struct target_file *f)
{
    char final[sizeof f->path];

    (void)snprintf(final, sizeof final, "%.*s", (int)f->final_path_len, f->path);
    return !f->final_path_len || !rename(f->path, final);
}

static bool send_part(struct target_file *f)
{
    if (!remote_result(s3_upload_add(&f->upload, f->object, buf_str(&f->data)))) return false;
    buf_clear(&f->data);
    if (f->upload.bytes < full_object_bytes()) return true;
    if (!remote_result(s3_upload_complete(&f->upload, f->object))) return false;
    s3_upload_done(&f->upload, f->object);
    select_object(f, f->object_index + 1);
    return true;
}

bool target_write(struct target_file *f, str bytes)
{
    if (f->local) return local_result(!bytes.len || fwrite(bytes.at, bytes.len, 1, f->local) == 1);
    for (size_t done = 0; done < bytes.len;) {
        size_t piece = size_min(bytes.len - done, PART_BYTES - f->data.len);
        buf_append(&f->data, bytes.at + done, piece);
        done += piece;
        if (f->data.len == PART_BYTES && !send_part(f)) return false;
    }
    return true;
}

bool target_commit(struct target_file *f)
{
    bool ok;

    if (f->local)
        ok = local_result(!fflush(f->local) && !fsync(fileno(f->local)) && take_final_name(f));
    else if (!f->upload.count)
        ok = remote_result(REMOTE(put, f->object, buf_str(&f->data)));
    else
        ok = (!f->data.len || send_part(f)) &&
             remote_result(s3_upload_complete(&f->upload, f->object));
    f->is_uncommitted = !ok;
    return ok;
}

static bool fetch(struct target_file *f)
{
    f->has_failed = !remote_result(
        REMOTE(read, f->object, f->fetched, READ_BYTES, &f->data, &f->size));
    f->fetched += f->data.len;
    if (f->data.len && f->fetched == f->size && f->size % PART_BYTES == 0) {
        bool continues; /* the writer's limit is unknown */
        select_object(f, f->object_index + 1);
        f->has_failed = !remote_result(REMOTE(exists, f->object, &continues));
        if (!continues) f->size = 0;
    }
    return f->data.len > 0;
}

struct target_file *target_open(const char *path)
{
    struct target_file *f = new_file(path, "re");

    if (!f || f->local || fetch(f) || !f->has_failed) return f;
    target_close(f);
    return NULL;
}

struct target_file *target_open_bytes(str bytes)
{
    struct target_file *f = mem_zalloc(sizeof *f);

    buf_append_str(&f->data, bytes);
    return f;
}

size_t target_read(struct target_file *f, void *to, size_t count)
{
    size_t done = 0;

    if (f->local) {
        done = fread(to, 1, count, f->local);
        f->has_failed = !local_result(!ferror(f->local));
        return done;
    }
    while (done < count && (f->data.len || (f->fetched < f->size && fetch(f)))) {
        size_t piece = size_min(count - done, f->data.len);
        mem_copy((u8 *)to + done, buf_bytes(&f->data), piece);
        buf_consume(&f->data, piece);
        done += piece;
    }
    return done;
}

bool target_has_failed(const struct target_file *f) { return f->has_failed; }

void target_close(struct target_file *f)
{
    if (!f) return;
    if (f->local) (void)fclose(f->local);
    if (f->local && f->is_uncommitted) unlink(f->path);
    s3_upload_done(&f->upload, f->object);
    while (f->is_uncommitted && f->object_index) {
        select_object(f, f->object_index - 1);
        target_remove(f->object);
    }
    buf_done(&f->data);
    mem_free(f);
}

/* ---- Whole files ---- */

/* False: the file cannot be read. */
static bool compare(const char *path, str bytes, bool *is_other)
{
    struct target_file *f = target_open(path);
    u8 *found = mem_alloc(bytes.len + 1);

    bool is_same = f && target_read(f, found, bytes.len + 1) == bytes.len &&
                   mem_equal(found, bytes.at, bytes.len);
    bool is_read = f && !target_has_failed(f);
    *is_other = is_read && !is_same;
    target_close(f);
    mem_free(found);
    return is_read;
}

static bool put_local(const char *dir, const char *path, str bytes, bool *exists)
{
    struct target_file *f = target_create_whole(path);

    if (f && exists) f->final_path_len = 0;
    bool ok = f && target_write(f, bytes) && target_sync_dir(dir) && target_commit(f);
    if (ok && exists) {
        ok = local_result(!link(f->path, path));
        *exists = !ok && errno == EEXIST;
        unlink(f->path);
    }
    target_close(f);
    return ok;
}

/* An earlier attempt may have succeeded although it seemed to fail. */
bool target_put(const char *dir, const char *name, str bytes, bool *is_taken)
{
    char path[BACKUP_PATH_MAX];
    bool ok, exists = false;

    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    if (!target_is_remote(dir))
        ok = put_local(dir, path, bytes, is_taken ? &exists : NULL);
    else
        ok = remote_result(is_taken ? REMOTE(replace, path, STR(""), bytes, &exists)
                                    : REMOTE(put, path, bytes));
    if (!ok && exists && is_taken) ok = compare(path, bytes, is_taken) && !*is_taken;
    return ok && target_sync_dir(dir);
}

bool target_get_version(const char *path, size_t bytes_max, struct buf *out, struct buf *etag)
{
    return remote_result(REMOTE(get, path, bytes_max, out, etag));
}

bool target_replace_version(const char *path, str etag, str bytes, bool *has_changed)
{
    return remote_result(REMOTE(replace, path, etag, bytes, has_changed));
}

bool target_fetch(const char *from, const char *to)
{
    char absolute[PATH_MAX];

    if (!target_is_remote(from))
        return local_result(realpath(from, absolute) && !symlink(absolute, to));
    struct target_file *source = target_open(from), *copy = source ? target_create(to) : NULL;
    u8 *piece = mem_alloc(MIB);
    bool ok = copy;
    for (size_t got = MIB; ok && got == MIB;) {
        got = target_read(source, piece, MIB);
        ok = !target_has_failed(source) && target_write(copy, str_from(piece, got));
    }
    ok = ok && target_commit(copy);
    mem_free(piece);
    target_close(source);
    target_close(copy);
    return ok;
}
