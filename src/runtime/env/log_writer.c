/* See log_writer.h. */
#include "runtime/env/log_writer.h"

#include "base/assert.h"
#include "base/buf.h"
#include "base/mem.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

struct log_writer {
    int fd;
    uv_thread_t thread;
    uv_mutex_t mutex; /* guards all that follows */
    uv_cond_t changed;
    struct buf queue;
    u64 added, written; /* bytes */
    u64 dropped;
    nanos second_ends, waited;
    bool is_stopping;
};

/* One write for each line, so that the lines of processes that share a pipe do not mix. */
static void write_lines(int fd, str lines)
{
    for (const u8 *at = lines.at, *end = at + lines.len, *next; at < end; at = next) {
        next = (const u8 *)rawmemchr(at, '\n') + 1;
        (void)!write(fd, at, (size_t)(next - at));
    }
}

static void thread_main(void *context)
{
    struct log_writer *w = context;
    sigset_t all;

    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, NULL);
    uv_mutex_lock(&w->mutex);
    while (w->queue.len || !w->is_stopping) {
        if (!w->queue.len) {
            uv_cond_wait(&w->changed, &w->mutex);
            continue;
        }
        struct buf lines = w->queue;
        w->queue = (struct buf){0};
        uv_mutex_unlock(&w->mutex);
        write_lines(w->fd, buf_str(&lines));
        uv_mutex_lock(&w->mutex);
        w->written += lines.len;
        buf_done(&lines);
        uv_cond_broadcast(&w->changed);
    }
    uv_mutex_unlock(&w->mutex);
}

struct log_writer *log_writer_new(int fd)
{
    struct log_writer *w = mem_zalloc(sizeof *w);

    w->fd = fd;
    if (uv_mutex_init(&w->mutex) || uv_cond_init(&w->changed) ||
        uv_thread_create(&w->thread, thread_main, w))
        panic("cannot start the log thread; raise the limit of processes (ulimit -u)");
    return w;
}

void log_writer_free(struct log_writer *w)
{
    if (!w || !log_writer_flush(w)) return;
    uv_mutex_lock(&w->mutex);
    w->is_stopping = true;
    uv_cond_broadcast(&w->changed);
    uv_mutex_unlock(&w->mutex);
    uv_thread_join(&w->thread);
    uv_cond_destroy(&w->changed);
    uv_mutex_destroy(&w->mutex);
    mem_free(w);
}

/* The caller holds the mutex. Returns how long the wait took. */
static nanos wait_for_lines(struct log_writer *w, nanos timeout)
{
    nanos began = uv_hrtime(), waited = 0;

    for (u64 end = w->added; w->written < end && waited < timeout; waited = uv_hrtime() - began)
        uv_cond_timedwait(&w->changed, &w->mutex, timeout - waited);
    return waited;
}

void log_writer_add(struct log_writer *w, str line)
{
    nanos now = uv_hrtime();

    assert(line.len && line.at[line.len - 1] == '\n');
    uv_mutex_lock(&w->mutex);
    if (now >= w->second_ends && w->written == w->added) { /* a stuck writer earns no more time */
        w->second_ends = now + NANOS_SEC;
        w->waited = 0;
    }
    if (w->added - w->written >= LOG_QUEUE_BYTES) {
        w->dropped++;
    } else {
        buf_append_str(&w->queue, line);
        w->added += line.len;
        uv_cond_broadcast(&w->changed);
        nanos took = wait_for_lines(w, LOG_WAIT_PER_SECOND - w->waited);
        w->waited = u64_min(w->waited + took, LOG_WAIT_PER_SECOND);
    }
    uv_mutex_unlock(&w->mutex);
}

u64 log_writer_take_dropped(struct log_writer *w)
{
    uv_mutex_lock(&w->mutex);
    u64 dropped = w->added - w->written < LOG_QUEUE_BYTES / 2 ? w->dropped : 0;
    w->dropped -= dropped;
    uv_mutex_unlock(&w->mutex);
    return dropped;
}

bool log_writer_flush(struct log_writer *w)
{
    uv_mutex_lock(&w->mutex);
    bool is_written = wait_for_lines(w, LOG_FLUSH_TIMEOUT) < LOG_FLUSH_TIMEOUT;
    uv_mutex_unlock(&w->mutex);
    return is_written;
}
