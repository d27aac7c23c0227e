/* See stalls.h. */
#include "runtime/env/stalls.h"

#include "base/mem.h"
#include "runtime/env/owners.h"

#include <dlfcn.h>
#include <errno.h>
#include <link.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/uio.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>

#define TICK         (5 * NANOS_MS)
#define REPORT_EVERY (10 * NANOS_SEC)

enum { FRAMES_MAX = 24, SAMPLED_TICK = 3 };

struct stall_detector {
    struct env *env;
    struct stall_stats stats;
    timer_t timer;
    bool has_timer;
    nanos began, report_at, reported;

    /* Written by the signal handler. */
    atomic_uint ticks, frame_count;
    void *frames[FRAMES_MAX];
    u32 owner;
};

struct stack_frame {
    void *next, *address;
};

static struct stack_frame interrupted_frame(const ucontext_t *context)
{
    struct stack_frame frame = {0};

#if defined(__x86_64__)
    mem_copy(&frame.next, &context->uc_mcontext.gregs[REG_RBP], sizeof frame.next);
    mem_copy(&frame.address, &context->uc_mcontext.gregs[REG_RIP], sizeof frame.address);
#elif defined(__aarch64__)
    mem_copy(&frame.next, &context->uc_mcontext.regs[29], sizeof frame.next);
    mem_copy(&frame.address, &context->uc_mcontext.pc, sizeof frame.address);
#else
    (void)context;
#endif
    return frame;
}

/* Libraries keep no frame pointers, so the kernel reads each frame: a bad address only fails. */
static void sample_stack(struct stall_detector *d, struct stack_frame frame)
{
    u32 count = 0;

    while (count < FRAMES_MAX && frame.address) {
        struct iovec to = {&frame, sizeof frame}, from = {frame.next, sizeof frame};
        d->frames[count++] = frame.address;
        if (process_vm_readv(getpid(), &to, 1, &from, 1, 0) != sizeof frame) break;
    }
    d->frame_count = count;
}

static void on_tick(int number, siginfo_t *info, void *context)
{
    struct stall_detector *d = info->si_value.sival_ptr;
    int saved = errno;

    (void)number;
    if (info->si_code != SI_TIMER) return;
    d->ticks += 1 + (u32)info->si_overrun;
    if (d->ticks < SAMPLED_TICK || d->frame_count) return;
    const struct owner *running = owner_running(d->env);
    d->owner = running ? running->id : OWNER_SYSTEM;
    sample_stack(d, interrupted_frame(context));
    errno = saved;
}

struct stall_detector *stall_detector_new(struct env *env)
{
    struct stall_detector *d = mem_zalloc(sizeof *d);
    struct sigaction action = {.sa_sigaction = on_tick, .sa_flags = SA_SIGINFO | SA_RESTART};
    struct sigevent event = {
        .sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGVTALRM, .sigev_value.sival_ptr = d};
    const struct itimerspec every = {{0, TICK}, {0, TICK}};

    d->env = env;
    env->stalls = &d->stats;
    event._sigev_un._tid = gettid();
    d->has_timer = !sigaction(SIGVTALRM, &action, NULL) &&
                   !timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &d->timer);
    if (d->has_timer) timer_settime(d->timer, 0, &every, NULL);
    return d;
}

void stall_detector_free(struct stall_detector *d)
{
    if (!d) return;
    if (d->has_timer) timer_delete(d->timer);
    signal(SIGVTALRM, SIG_IGN); /* discards a pending tick */
    d->env->stalls = NULL;
    mem_free(d);
}

void stall_detector_begin(struct stall_detector *d, nanos now)
{
    d->began = now;
    atomic_store_explicit(&d->ticks, 0, memory_order_relaxed);
    atomic_store_explicit(&d->frame_count, 0, memory_order_relaxed);
}

/* Offsets as addr2line takes them; those in a library follow its name. */
static void put_stack(const struct stall_detector *d, struct buf *out)
{
    for (u32 i = 0; i < d->frame_count; i++) {
        struct dl_find_object found;
        if (_dl_find_object(d->frames[i], &found)) return;
        const char *library = strrchr(found.dlfo_link_map->l_name, '/');
        if (i) buf_append_u8(out, ',');
        if (library) buf_printf(out, "%s+", library + 1);
        buf_printf(out, "0x%lx", (uintptr_t)d->frames[i] - found.dlfo_link_map->l_addr);
    }
}

static void report(const struct stall_detector *d, nanos took)
{
    struct buf sample = {0};

    if (d->frame_count) buf_printf(&sample, " owner=%u stack=", d->owner);
    put_stack(d, &sample);
    env_log(d->env, LOG_INFO, "the event loop stalled ms=%llu cpu_ms=%llu%.*s",
            (unsigned long long)(took / NANOS_MS),
            (unsigned long long)(u64_min(d->ticks * TICK, took) / NANOS_MS),
            STR_ARG(buf_str(&sample)));
    buf_done(&sample);
}

/* The limit on reports hides no stall that is twice as long as the last reported one. */
void stall_detector_end(struct stall_detector *d, nanos now)
{
    nanos took = now - d->began;

    timings_add(&d->stats.iterations, took / 1000);
    if (LIKELY(took < STALL_TIME)) return;
    d->stats.stalls++;
    if (now < d->report_at && took < 2 * d->reported) return;
    d->report_at = now + REPORT_EVERY;
    d->reported = took;
    report(d, took);
}
