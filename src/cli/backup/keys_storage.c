#include "cli/backup/keys_storage.h"

#include "cli/backup/target.h"
#include "cli/common/put_file.h"
#include "cli/common/read_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

static bool read_object(const char *file, struct buf *out, struct buf *etag,
                        struct problem *problem)
{
    if (!target_get_version(file, KEYS_FILE_BYTES_MAX, out, etag))
        return problem_set(problem, "%s", target_problem());
    return etag->len || problem_set_code(problem, "NOTFOUND", "there is no such object");
}

static bool write_object(const char *file, str etag, str text, struct problem *problem)
{
    bool has_changed = false;

    return target_replace_version(file, etag, text, &has_changed) ||
           problem_set_code(problem, has_changed ? "CHANGED" : "", "%s", target_problem());
}

bool keys_storage_read(const char *file, struct buf *out, struct buf *etag, struct problem *problem)
{
    if (target_is_remote(file)) return read_object(file, out, etag, problem);
    return read_file(file, KEYS_FILE_BYTES_MAX, out) ||
           problem_set_code(problem, errno == ENOENT ? "NOTFOUND" : "", "%m");
}

bool keys_storage_write(const char *file, str etag, str text, struct problem *problem)
{
    char temporary[1024];

    if (target_is_remote(file)) return write_object(file, etag, text, problem);
    (void)snprintf(temporary, sizeof temporary, "%s.tmp", file);
    int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    bool ok = (fd >= 0 && write_whole(fd, text) && fsync(fd) == 0 && put_file(temporary, file)) ||
              problem_set(problem, "%m");
    if (fd >= 0) close(fd);
    return ok;
}
