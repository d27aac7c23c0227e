/* For LD_PRELOAD: multiplies a thread's CPU time, so that a small share of a busy machine counts as
 * a saturated processor. */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { FACTOR = 50, SECOND_NS = 1000000000 };

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    int result = (int)syscall(SYS_clock_gettime, clock_id, tp);

    if (result || clock_id != CLOCK_THREAD_CPUTIME_ID) return result;
    long ns = (tp->tv_sec * SECOND_NS + tp->tv_nsec) * FACTOR;
    *tp = (struct timespec){ns / SECOND_NS, ns % SECOND_NS};
    return 0;
}
