/* LD_PRELOAD for a node with `--io thread`: each write to its log is delayed by as many
 * milliseconds as the file named by SLOW_DISK_FILE has bytes. Emptying the file ends a delay. */
#include <dlfcn.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

enum { STEP_MS = 50 };

typedef ssize_t (*pwritev2_fn)(int, const struct iovec *, int, off_t, int);

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
ssize_t pwritev2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    const char *path = getenv("SLOW_DISK_FILE");
    struct stat delay;

    for (off_t ms = 0; path && stat(path, &delay) == 0 && ms < delay.st_size; ms += STEP_MS)
        usleep(STEP_MS * 1000);
    return ((pwritev2_fn)dlsym(RTLD_NEXT, "pwritev2"))(fd, parts, count, offset, flags);
}
