/* For LD_PRELOAD: while the file $HANG_SWITCH exists, the opening of a file below $HANG_PATH blocks. */
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int openat(int fd, const char *file, int oflag, ...)
{
    const char *hung = getenv("HANG_PATH"), *hang_switch = getenv("HANG_SWITCH");
    va_list args;

    va_start(args, oflag);
    unsigned mode = oflag & O_CREAT ? va_arg(args, unsigned) : 0;
    va_end(args);
    while (hung && hang_switch && strstr(file, hung) == file && access(hang_switch, F_OK) == 0)
        usleep(50000);
    return (int)syscall(SYS_openat, fd, file, oflag, mode);
}
