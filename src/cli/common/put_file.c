#include "cli/common/put_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

enum { PATH_BYTES = 4096 };

bool write_whole(int fd, str bytes)
{
    while (bytes.len) {
        ssize_t written = write(fd, bytes.at, bytes.len);
        if (written < 0 && errno == EINTR) continue;
        if (written == 0) errno = ENOSPC;
        if (written <= 0) return false;
        bytes = str_from(bytes.at + written, bytes.len - (size_t)written);
    }
    return true;
}

bool create_file(const char *path, str text, mode_t mode)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);

    if (fd < 0) return false;
    bool ok = write_whole(fd, text) && fsync(fd) == 0;
    int why = errno;
    close(fd);
    if (!ok) unlink(path);
    errno = why;
    return ok;
}

bool put_file(const char *written, const char *path)
{
    const char *slash = strrchr(path, '/');
    char dir[PATH_BYTES];

    snprintf(dir, sizeof dir, "%.*s", slash ? (int)(slash - path) + 1 : 1, slash ? path : ".");
    if (rename(written, path)) return false;
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool ok = fd >= 0 && fsync(fd) == 0;
    int why = errno;
    if (fd >= 0) close(fd);
    errno = why;
    return ok;
}
