#include "cli/common/progress.h"

#include "cli/common/table.h"
#include "cli/common/output.h"
#include "runtime/env/env_real.h"

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

#define REDRAW (250 * NANOS_MS)
#define RETELL (5 * NANOS_SEC)

static sigset_t stopping(void)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGTERM);
    return set;
}

void progress_hold_signals(void)
{
    sigset_t set = stopping();

    sigprocmask(SIG_BLOCK, &set, NULL);
}

int progress_signals(void)
{
    sigset_t set = stopping();

    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

bool progress_is_stopped(void)
{
    sigset_t pending;

    return !sigpending(&pending) && (sigismember(&pending, SIGINT) || sigismember(&pending, SIGTERM));
}

static bool is_asked_to_stop(const struct progress *p)
{
    struct pollfd asked = {.fd = p->stop_fd, .events = POLLIN};

    return p->stop_fd > 0 && poll(&asked, 1, 0) > 0;
}

void progress_begin(struct progress *p, const char *what, u64 all)
{
    *p = (struct progress){
        .what = what, .all = all, .begun = env_real_mono(), .is_screen = isatty(STDERR_FILENO), .stop_fd = progress_signals()};
}

static void show(struct progress *p, nanos now, const char *end)
{
    u64 all = p->all > p->done ? p->all : p->done;
    double seconds = (double)(now - p->begun) / 1e9;
    double speed = seconds > 0 ? (double)p->done / seconds : 0;

    if (p->is_screen) output_erase_line();
    fprintf(stderr, "%s: %s of about %s, %lu%%, %s/s", p->what,
            units_bytes(p->done).at, units_bytes(all).at, all ? p->done * 100 / all : 100,
            units_bytes((u64)speed).at);
    if (speed > 0 && all > p->done)
        fprintf(stderr, ", %s left", units_ms((u64)((double)(all - p->done) / speed * 1000)).at);
    fputs(end, stderr);
    p->shown_at = now;
}

bool progress_add(struct progress *p, u64 bytes)
{
    nanos now = env_real_mono();

    pthread_mutex_lock(&p->lock);
    p->done += bytes;
    if (p->is_screen) {
        if (now >= p->shown_at + REDRAW) show(p, now, "");
    } else if (now >= (p->shown_at ? p->shown_at : p->begun) + RETELL) {
        show(p, now, "\n");
    }
    pthread_mutex_unlock(&p->lock);
    return !is_asked_to_stop(p);
}

void progress_end(struct progress *p)
{
    p->all = p->done;
    if (p->is_screen) show(p, env_real_mono(), "\n");
    if (p->stop_fd > 0) close(p->stop_fd);
    p->stop_fd = 0;
}
