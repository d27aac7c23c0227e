#include "cli/backup/keys_storage.h"

#include "cli/backup/s3_client.h"
#include "cli/backup/target.h"
#include "cli/common/put_file.h"
#include "cli/common/read_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

static bool read_object(const char *file, struct buf *out, struct problem *problem)
{
    bool exists;
    u64 size;

    if (!s3_client_exists(file, &exists)) return problem_set(problem, "%s", s3_client_problem());
    if (!exists) return problem_set_code(problem, "NOTFOUND", "there is no such object");
    if (!s3_client_read(file, 0, KEYS_FILE_BYTES_MAX, out, &size))
        return problem_set(problem, "%s", s3_client_problem());
    return out->len == size || problem_set(problem, "the server sent only a part of the object");
}

bool keys_storage_read(const char *file, struct buf *out, struct problem *problem)
{
    if (target_is_remote(file)) return read_object(file, out, problem);
    return read_file(file, KEYS_FILE_BYTES_MAX, out) ||
           problem_set_code(problem, errno == ENOENT ? "NOTFOUND" : "", "%m");
}

bool keys_storage_write(const char *file, str text, struct problem *problem)
{
    char temporary[1024];

    if (target_is_remote(file))
        return s3_client_put(file, text) || problem_set(problem, "%s", s3_client_problem());
    (void)snprintf(temporary, sizeof temporary, "%s.tmp", file);
    int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    bool ok = (fd >= 0 && write_whole(fd, text) && fsync(fd) == 0 && put_file(temporary, file)) ||
              problem_set(problem, "%m");
    if (fd >= 0) close(fd);
    return ok;
}
