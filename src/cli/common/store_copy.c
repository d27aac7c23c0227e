/* See store_copy.h. */
#include "cli/common/store_copy.h"

#include "base/types.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

static err copy_file(int from_dir, int to_dir, const char *name)
{
    const char *extension = strrchr(name, '.');
    struct stat file;
    ssize_t sent = -1;

    if (fstatat(from_dir, name, &file, 0)) return err_from_errno(errno);
    if (!S_ISREG(file.st_mode)) return OK;
    if (extension && !strcmp(extension, ".sst") && !linkat(from_dir, name, to_dir, name, 0))
        return OK;
    int from = openat(from_dir, name, O_RDONLY | O_CLOEXEC);
    int to = from < 0 ? -1 : openat(to_dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    while (to >= 0 && (sent = sendfile(to, from, NULL, 64 * MIB)) > 0) continue;
    err e = sent ? err_from_errno(errno) : OK;
    if (from >= 0) close(from);
    if (to >= 0) close(to);
    return e;
}

static err copy_folder(const char *dir, const char *name)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    DIR *from = opendir(path);
    if (!from) return errno == ENOENT ? OK : err_from_errno(errno);
    (void)snprintf(path, sizeof path, "%s/" STORE_COPY_DIR "/%s", dir, name);
    int to = mkdir(path, 0700) ? -1 : open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    err e = to < 0 ? err_from_errno(errno) : OK;
    for (struct dirent *entry; !e && (entry = readdir(from));)
        e = copy_file(dirfd(from), to, entry->d_name);
    if (to >= 0) close(to);
    closedir(from);
    return e;
}

err store_copy_make(const char *dir)
{
    static const char *const folders[] = {"store", "store.sst", "store.mend"};
    char path[PATH_MAX];

    store_copy_remove(dir);
    (void)snprintf(path, sizeof path, "%s/" STORE_COPY_DIR, dir);
    err e = mkdir(path, 0700) ? err_from_errno(errno) : OK;
    for (size_t i = 0; i < ARRAY_LEN(folders) && !e; i++) e = copy_folder(dir, folders[i]);
    return e;
}

static int remove_entry(const char *path, const struct stat *file, int kind, struct FTW *place)
{
    (void)file, (void)kind, (void)place;
    return remove(path);
}

void store_copy_remove(const char *dir)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/" STORE_COPY_DIR, dir);
    (void)nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
}
